//! Replacements for glibc's functions. The linker prefers the executable's definitions to those of
//! a shared library.

use std::cell::Cell;
use std::ffi::{CStr, c_int, c_long, c_uint, c_void};
use std::sync::atomic::{AtomicPtr, Ordering};
use std::{io, mem, ptr};

use kernel::driver::ReadCounts;
use kernel::interposer::SystemInputs;
use kernel::time::LocalTime;
use libc::{clockid_t, timespec};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

const NANOS_PER_SECOND: i64 = 1_000_000_000;
/// The wall clock at the start of a run, in seconds since 1970: 2025-01-01 00:00:00 UTC.
const WALL_CLOCK_START: i64 = 1_735_689_600;
/// The monotonic clock at the start of a run, in seconds. It is not zero, so that code can subtract
/// from an `Instant`.
const MONOTONIC_CLOCK_START: i64 = 1_000_000;

/// The futex operation with which the standard library waits for a deadline.
const WAIT_UNTIL: c_int = libc::FUTEX_WAIT_BITSET | libc::FUTEX_PRIVATE_FLAG;

type Syscall = unsafe extern "C" fn(c_long, ...) -> c_long;

/// The inputs of the running handler, and its use of them so far.
#[derive(Clone, Copy)]
struct Scope {
    inputs: SystemInputs,
    entropy_requests: u64,
    reads: ReadCounts,
}

thread_local! {
    // This variable needs neither lazy initialization nor a destructor, so it is accessible at any
    // time, including in a signal handler or while the thread exits.
    static SCOPE: Cell<Option<Scope>> = const { Cell::new(None) };
}

/// Calls `handler` with virtual inputs, and returns its clock reads.
pub(crate) fn call(inputs: SystemInputs, handler: &mut dyn FnMut()) -> ReadCounts {
    struct RestoreOnDrop(Option<Scope>);

    impl Drop for RestoreOnDrop {
        fn drop(&mut self) {
            SCOPE.set(self.0);
        }
    }

    let _guard = RestoreOnDrop(SCOPE.replace(Some(Scope {
        inputs,
        entropy_requests: 0,
        reads: ReadCounts::default(),
    })));
    handler();
    SCOPE.get().map(|scope| scope.reads).unwrap_or_default()
}

/// Returns the address of glibc's own definition of a function.
///
/// The cache is an atomic rather than a `OnceLock`, because waiting for a lock calls [`syscall`].
fn original(name: &CStr, cache: &AtomicPtr<c_void>) -> *mut c_void {
    let mut address = cache.load(Ordering::Relaxed);
    if address.is_null() {
        // SAFETY: `name` is a C string.
        address = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) };
        assert!(!address.is_null(), "glibc should define {name:?}");
        cache.store(address, Ordering::Relaxed);
    }
    address
}

/// Fills a buffer with seeded bytes. Returns `false` outside a handler.
///
/// # Safety
/// `buffer` must be valid for writes of `length` bytes. It may be uninitialized.
unsafe fn fill(buffer: *mut u8, length: usize) -> bool {
    let Some(mut scope) = SCOPE.get() else {
        return false;
    };
    // Libraries probe for `getrandom` with an empty request, once per process. That must not affect
    // later requests.
    if length > 0 {
        // SAFETY: The caller guarantees that the range is writable, and it is initialized before it
        // becomes a slice.
        let buffer = unsafe {
            ptr::write_bytes(buffer, 0, length);
            std::slice::from_raw_parts_mut(buffer, length)
        };
        let mut rng = ChaCha8Rng::seed_from_u64(scope.inputs.seed);
        rng.set_stream(scope.entropy_requests);
        rng.fill_bytes(buffer);
        scope.entropy_requests += 1;
        SCOPE.set(Some(scope));
    }
    true
}

/// The source of entropy for `HashMap`, and for the `getrandom` crate since version 0.3.
///
/// # Safety
/// See getrandom(2).
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
    // SAFETY: The caller provides a writable buffer, which is all that the system call requires.
    unsafe {
        syscall(libc::SYS_getrandom, buffer as c_long, length as c_long, flags.into(), 0, 0, 0)
            as isize
    }
}

/// The source of entropy for version 0.2 of the `getrandom` crate, and thus for `rand` 0.8.
///
/// The C function is variadic. On x86-64 and aarch64 Linux, integer arguments are passed in the
/// same way regardless, and glibc's own definition also forwards all six.
///
/// # Safety
/// See syscall(2).
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: c_long,
    a: c_long,
    b: c_long,
    c: c_long,
    d: c_long,
    e: c_long,
    f: c_long,
) -> c_long {
    static ORIGINAL: AtomicPtr<c_void> = AtomicPtr::new(ptr::null_mut());
    // SAFETY: The first two arguments of `getrandom` are a writable buffer and its length.
    if number == libc::SYS_getrandom && unsafe { fill(a as *mut u8, b as usize) } {
        return b;
    }
    // SAFETY: This is the signature of `syscall`.
    let original: Syscall = unsafe { mem::transmute(original(c"syscall", &ORIGINAL)) };
    let is_timed_wait = number == libc::SYS_futex && b as c_int == WAIT_UNTIL && d != 0;
    // SAFETY: The arguments are the caller's. The fourth argument of a timed wait points to its
    // deadline.
    unsafe {
        match SCOPE.get() {
            Some(scope) if is_timed_wait => {
                wait_until(original, (a, c), *(d as *const timespec), scope)
            }
            _ => original(number, a, b, c, d, e, f),
        }
    }
}

/// Waits on a futex until a deadline on the virtual clock. The kernel would interpret that deadline
/// as real time. After a timeout, the handler's monotonic clock reads the deadline, so that the
/// caller does not wait again.
///
/// # Safety
/// `address` must point to a futex word.
unsafe fn wait_until(
    syscall: Syscall,
    (address, expected): (c_long, c_long),
    deadline: timespec,
    mut scope: Scope,
) -> c_long {
    let seconds = deadline.tv_sec.saturating_sub(MONOTONIC_CLOCK_START);
    let deadline = seconds.saturating_mul(NANOS_PER_SECOND).saturating_add(deadline.tv_nsec);
    let deadline = LocalTime::from_nanos(deadline).max(scope.inputs.monotonic);
    let timeout =
        to_timespec(0, deadline.as_nanos().saturating_sub(scope.inputs.monotonic.as_nanos()));
    let operation = libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG;
    // SAFETY: The address is valid, and `timeout` outlives the call.
    let result =
        unsafe { syscall(libc::SYS_futex, address, operation, expected, &raw const timeout) };
    if result < 0 && io::Error::last_os_error().raw_os_error() == Some(libc::ETIMEDOUT) {
        scope.inputs.monotonic = deadline;
        SCOPE.set(Some(scope));
    }
    result
}

const fn to_timespec(seconds: i64, nanos: i64) -> timespec {
    timespec {
        tv_sec: seconds + nanos.div_euclid(NANOS_PER_SECOND),
        tv_nsec: nanos.rem_euclid(NANOS_PER_SECOND),
    }
}

/// The source of time for `Instant` and `SystemTime`.
///
/// # Safety
/// See clock_gettime(2).
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: clockid_t, result: *mut timespec) -> c_int {
    static ORIGINAL: AtomicPtr<c_void> = AtomicPtr::new(ptr::null_mut());
    let Some(mut scope) = SCOPE.get() else {
        // SAFETY: This is the signature of `clock_gettime`, and the arguments are the caller's.
        return unsafe {
            let original: unsafe extern "C" fn(clockid_t, *mut timespec) -> c_int =
                mem::transmute(original(c"clock_gettime", &ORIGINAL));
            original(clock, result)
        };
    };
    let (start, time) = match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => {
            scope.reads.wall += 1;
            (WALL_CLOCK_START, scope.inputs.wall)
        }
        _ => {
            scope.reads.monotonic += 1;
            (MONOTONIC_CLOCK_START, scope.inputs.monotonic)
        }
    };
    SCOPE.set(Some(scope));
    // SAFETY: The caller provides a writable `timespec`.
    unsafe { result.write(to_timespec(start, time.as_nanos())) };
    0
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::panic::catch_unwind;
    use std::thread;
    use std::time::{Duration, Instant, SystemTime};

    use kernel::interposer::Interposer;

    use super::*;
    use crate::LibcInterposer;

    /// Calls `work` on a new thread, as a handler with the given seed and clocks.
    fn in_handler<T: Send>(seed: u64, nanos: i64, work: impl Fn() -> T + Sync) -> (T, ReadCounts) {
        let wall = LocalTime::from_nanos(-nanos);
        let monotonic = LocalTime::from_nanos(nanos);
        let run = || {
            let mut result = None;
            let reads = call(SystemInputs { seed, wall, monotonic }, &mut || result = Some(work()));
            (result.unwrap(), reads)
        };
        thread::scope(|scope| scope.spawn(run).join().unwrap())
    }

    fn hash_order() -> Vec<u64> {
        (0..32).collect::<HashSet<u64>>().into_iter().collect()
    }

    fn from_crate() -> Vec<u64> {
        vec![getrandom::u64().unwrap(), getrandom::u64().unwrap()]
    }

    fn from_system_call() -> Vec<u64> {
        let mut value = 0_u64;
        // SAFETY: The buffer has eight writable bytes.
        let count = unsafe { libc::syscall(libc::SYS_getrandom, &raw mut value, 8_usize, 0) };
        assert_eq!(count, 8);
        vec![value]
    }

    #[test]
    fn entropy_depends_only_on_the_seed() {
        for source in [hash_order, from_crate, from_system_call] {
            let [first, again, other] = [1, 1, 2].map(|seed| in_handler(seed, 0, source).0);
            assert_eq!(first, again);
            assert_ne!(first, other);
            assert_ne!(source(), source(), "entropy should be real outside a handler");
        }
        let (values, _) = in_handler(1, 0, from_crate);
        assert_ne!(values[0], values[1]);
    }

    #[test]
    fn clocks_are_those_of_the_node() {
        assert!(LibcInterposer.is_supported());
        let read = || (Instant::now(), Instant::now(), SystemTime::now());
        let ((start, _, wall_start), _) = in_handler(0, 0, read);
        let ((first, second, wall), reads) = in_handler(0, 1_500, read);
        assert_eq!(
            (first - start, second - start),
            (Duration::from_nanos(1_500), Duration::from_nanos(1_500))
        );
        assert_eq!(wall_start.duration_since(wall).unwrap(), Duration::from_nanos(1_500));
        assert_eq!((reads.monotonic, reads.wall), (2, 1));
    }

    #[test]
    fn timed_wait_ends_at_its_deadline() {
        let wait = || {
            let (_sender, receiver) = std::sync::mpsc::channel::<()>();
            let start = Instant::now();
            assert!(receiver.recv_timeout(Duration::from_millis(1)).is_err());
            start.elapsed()
        };
        assert_eq!(in_handler(0, 5, wait).0, Duration::from_millis(1));
    }

    #[test]
    fn real_clock_returns_after_a_panic() {
        assert!(
            catch_unwind(|| call(SystemInputs::default(), &mut || panic!("expected"))).is_err()
        );
        let start = Instant::now();
        thread::sleep(Duration::from_millis(1));
        assert!(start.elapsed() >= Duration::from_millis(1));
    }
}
