//! The system calls that the supervisor intercepts, and their emulation. See `syscalls(2)` for their arguments.

#![allow(non_upper_case_globals)] // `libc` spells system call numbers like `SYS_read`.

use std::ffi::{c_int, c_long};
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::{FileTypeExt, MetadataExt};

use libc::*;

use super::sys::{self, Tid};
use super::{State, Supervisor, Thread};

const NANOS_PER_SECOND: u64 = 1_000_000_000;
/// The monotonic clock at the start of a run, in nanoseconds. Some runtimes treat zero as "no time".
const UPTIME: u64 = 1_000 * NANOS_PER_SECOND;
/// The time that a clock read takes, in nanoseconds. Programs expect successive readings to differ.
const CLOCK_READ_TIME: u64 = 1_000;
/// A sleep of fewer nanoseconds than this is a form of spinning.
const SHORT_SLEEP: u64 = 50_000;
/// A longer timeout is treated as infinite. The value is one year, in nanoseconds.
const TIMEOUT_MAX: u64 = 365 * 86_400 * NANOS_PER_SECOND;
/// A thread is spinning after this many consecutive calls without progress.
const SPIN_THRESHOLD: u32 = 2_048;
/// The number of such calls that one write offsets. A logger reads the clock for each line.
const CALLS_PER_WRITE: u32 = 16;
/// A spinning thread is suspended after every this many calls.
const SPIN_BURST: u32 = 8;
/// The time for which a spinning thread is suspended, in nanoseconds.
const SPIN_PAUSE: u64 = 2_000_000;
/// Maximum number of bytes that one emulated call transfers.
const TRANSFER_MAX: u64 = 1 << 24;
/// Maximum number of descriptors in one `poll` or `select`, and of buffers in one `writev`.
const ENTRIES_MAX: u64 = 1_024;
/// The device numbers of `/dev/random` and `/dev/urandom`.
const RANDOM_DEVICES: [u64; 2] = [makedev(1, 8), makedev(1, 9)];

/// Calls that fail with `ENOSYS`, because they expose real time or the real CPU. Most runtimes have a fallback.
const UNSUPPORTED: [c_long; 6] = [
    SYS_io_uring_setup,
    SYS_timerfd_create,
    SYS_timer_create,
    SYS_setitimer,
    SYS_rseq,
    SYS_futex_waitv,
];
/// Calls that succeed without an effect. A program must stay on its CPU and in its process group.
const IGNORED: [c_long; 4] = [SYS_sched_setaffinity, SYS_setpgid, SYS_setsid, SYS_alarm];
const EMULATED: [c_long; 32] = [
    SYS_futex,
    SYS_clock_gettime,
    SYS_gettimeofday,
    SYS_time,
    SYS_nanosleep,
    SYS_clock_nanosleep,
    SYS_sched_yield,
    SYS_read,
    SYS_readv,
    SYS_recvfrom,
    SYS_recvmsg,
    SYS_accept,
    SYS_accept4,
    SYS_poll,
    SYS_ppoll,
    SYS_select,
    SYS_pselect6,
    SYS_epoll_wait,
    SYS_epoll_pwait,
    SYS_epoll_pwait2,
    SYS_getrandom,
    SYS_getpid,
    SYS_getcpu,
    SYS_sched_getaffinity,
    SYS_kill,
    SYS_tgkill,
    SYS_pause,
    SYS_rt_sigsuspend,
    SYS_wait4,
    SYS_waitid,
    SYS_exit,
    SYS_exit_group,
];

/// Returns a seccomp filter that stops the thread at the calls above, and at writes to the standard streams.
pub fn filter() -> Vec<sock_filter> {
    let instruction = |code: u32, k: u32, jt: usize, jf: usize| sock_filter {
        code: code as u16,
        jt: jt as u8,
        jf: jf as u8,
        k,
    };
    // The offsets of the call number and the first argument in `seccomp_data`.
    let [load_number, load_descriptor] =
        [0, 16].map(|offset| instruction(BPF_LD | BPF_W | BPF_ABS, offset, 0, 0));
    let if_equal = |call: c_long, then, otherwise| {
        instruction(BPF_JMP | BPF_JEQ, call as u32, then, otherwise)
    };
    let [allow, stop] =
        [SECCOMP_RET_ALLOW, SECCOMP_RET_TRACE].map(|action| instruction(BPF_RET, action, 0, 0));
    let mut filter = vec![load_number];
    for call in [&EMULATED[..], &UNSUPPORTED, &IGNORED].concat() {
        filter.extend([if_equal(call, 0, 1), stop]);
    }
    let if_other_descriptor = instruction(BPF_JMP | BPF_JGT, STDERR_FILENO as u32, 1, 0);
    filter.extend([if_equal(SYS_write, 1, 0), if_equal(SYS_writev, 0, 3)]);
    filter.extend([load_descriptor, if_other_descriptor, stop, allow]);
    filter
}

/// Makes the system call at which a thread is stopped return `result` without being executed.
pub fn skip(thread: Tid, mut registers: user_regs_struct, result: i64) {
    (registers.orig_rax, registers.rax) = (u64::MAX, result.cast_unsigned());
    thread.set_registers(&registers);
}

/// The handling of one system call.
enum Outcome {
    /// The kernel executes the call.
    Execute,
    /// The call returns this value, which is a negated error number if it fails.
    Return(i64),
    /// The call returns this value, or is executed, but makes no progress. A thread that repeats it is spinning.
    Idle(Option<i64>),
    /// The thread waits for at most this many nanoseconds.
    Block(State, Option<u64>),
}

const fn error(number: c_int) -> Outcome {
    Outcome::Return(-number as i64)
}

impl Supervisor {
    /// Handles the system call at which a thread is stopped. Returns whether the thread keeps running.
    pub(super) fn on_system_call(&mut self, thread: &mut Thread) -> bool {
        let registers = thread.id.registers();
        match self.emulate(thread, registers) {
            Outcome::Execute => (),
            Outcome::Return(result) => skip(thread.id, registers, result),
            Outcome::Block(state, timeout) => {
                let mut timeout = timeout.filter(|timeout| *timeout < TIMEOUT_MAX);
                thread.idle_calls = match timeout {
                    Some(..SHORT_SLEEP) => thread.idle_calls.wrapping_add(1),
                    _ => 0,
                };
                if thread.idle_calls >= SPIN_THRESHOLD {
                    timeout = Some(SPIN_PAUSE);
                }
                thread.deadline = timeout.map(|timeout| self.now + timeout.max(CLOCK_READ_TIME));
                thread.state = state;
                return false;
            }
            Outcome::Idle(result) => {
                result.inspect(|result| skip(thread.id, registers, *result));
                thread.idle_calls = thread.idle_calls.wrapping_add(1);
                if thread.idle_calls >= SPIN_THRESHOLD
                    && thread.idle_calls.is_multiple_of(SPIN_BURST)
                {
                    (thread.state, thread.deadline) =
                        (State::Throttled, Some(self.now + SPIN_PAUSE));
                    return false;
                }
                return registers.orig_rax != SYS_sched_yield as u64;
            }
        }
        true
    }

    fn emulate(&mut self, thread: &mut Thread, mut registers: user_regs_struct) -> Outcome {
        let (id, number) = (thread.id, registers.orig_rax.cast_signed());
        let arguments = [
            registers.rdi,
            registers.rsi,
            registers.rdx,
            registers.r10,
            registers.r8,
        ];
        let [first, second, third, fourth, fifth] = arguments;
        let milliseconds = |count: u64| u64::try_from(count as c_int).ok().map(|it| it * 1_000_000);
        let readable = |descriptor: u64| vec![(descriptor as c_int, POLLIN)];
        match number {
            SYS_futex => self.futex(
                thread,
                first,
                second as c_int,
                third as u32,
                read_time(id, fourth, 1),
            ),
            SYS_clock_gettime => self.write_time(id, second, first as c_int, 1),
            SYS_gettimeofday => self.write_time(id, first, CLOCK_REALTIME, 1_000),
            SYS_time => {
                let seconds = self.read_clock(CLOCK_REALTIME) / NANOS_PER_SECOND;
                id.write(first, &seconds.to_ne_bytes());
                Outcome::Idle(Some(seconds.cast_signed()))
            }
            SYS_nanosleep => Outcome::Block(State::Sleeping, read_time(id, first, 1)),
            SYS_clock_nanosleep => {
                let start = match second as c_int & TIMER_ABSTIME {
                    0 => 0,
                    _ => self.clock(first as c_int),
                };
                let timeout = read_time(id, third, 1).map(|time| time.saturating_sub(start));
                Outcome::Block(State::Sleeping, timeout)
            }
            SYS_sched_yield => Outcome::Idle(Some(0)),
            SYS_pause => Outcome::Block(State::Sleeping, None),
            SYS_rt_sigsuspend => {
                self.signaled.push(thread.process.id);
                Outcome::Block(State::Suspended(id.read_word(first)), None)
            }
            SYS_recvfrom if fourth as c_int & MSG_DONTWAIT != 0 => Outcome::Idle(None),
            SYS_recvmsg if third as c_int & MSG_DONTWAIT != 0 => Outcome::Idle(None),
            SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg | SYS_accept | SYS_accept4 => {
                let buffer = (number == SYS_read).then_some((second, third));
                self.read(thread, first as c_int, buffer)
            }
            SYS_write => self.write(thread, first as c_int, &[(second, third)]),
            SYS_writev => {
                let entries = (0..third.min(ENTRIES_MAX)).map(|index| second + 16 * index);
                let buffers: Vec<_> = entries
                    .map(|it| (id.read_word(it), id.read_word(it + 8)))
                    .collect();
                self.write(thread, first as c_int, &buffers)
            }
            SYS_epoll_wait | SYS_epoll_pwait => {
                wait_for_files(thread, readable(first), Vec::new(), milliseconds(fourth))
            }
            SYS_epoll_pwait2 => wait_for_files(
                thread,
                readable(first),
                Vec::new(),
                read_time(id, fourth, 1),
            ),
            SYS_poll => emulate_poll(thread, first, second, milliseconds(third)),
            SYS_ppoll => emulate_poll(thread, first, second, read_time(id, third, 1)),
            SYS_select => emulate_select(
                thread,
                first,
                [second, third, fourth],
                read_time(id, fifth, 1_000),
            ),
            SYS_pselect6 => emulate_select(
                thread,
                first,
                [second, third, fourth],
                read_time(id, fifth, 1),
            ),
            SYS_getrandom => self.random_bytes(id, first, second),
            SYS_getpid => Outcome::Return(thread.process.virtual_id.cast_signed()),
            SYS_getcpu => {
                [first, second]
                    .into_iter()
                    .for_each(|address| id.write(address, &[0; 4]));
                Outcome::Return(0)
            }
            // The program sees one CPU, whose number is 0.
            SYS_sched_getaffinity if second < 8 => error(EINVAL),
            SYS_sched_getaffinity => {
                id.write(third, &1_u64.to_ne_bytes());
                Outcome::Return(8)
            }
            SYS_kill | SYS_tgkill => {
                if u64::from(first as u32) == thread.process.virtual_id {
                    registers.rdi = thread.process.id.0 as u64;
                    id.set_registers(&registers);
                }
                let target = Tid(registers.rdi as pid_t);
                self.signaled.push(target);
                if number == SYS_kill && second as c_int == SIGKILL {
                    // Running a killed thread collects its exit.
                    let killed = self.threads.iter_mut().filter(|it| it.process.id == target);
                    killed.for_each(|it| it.state = State::Ready);
                }
                Outcome::Execute
            }
            SYS_wait4 => wait_for_child(first as pid_t, third as c_int),
            SYS_waitid if first as idtype_t == P_PID => {
                wait_for_child(second as pid_t, fourth as c_int)
            }
            SYS_waitid => wait_for_child(-1, fourth as c_int),
            // The kernel would not report the exit of the first thread until all others have exited.
            SYS_exit
                if id == thread.process.id && self.threads.iter().any(|it| it.process.id == id) =>
            {
                Outcome::Block(State::Exiting, None)
            }
            SYS_exit_group => {
                thread.state = State::Exiting;
                Outcome::Execute
            }
            _ if UNSUPPORTED.contains(&number) => error(ENOSYS),
            _ if IGNORED.contains(&number) => Outcome::Return(0),
            _ => Outcome::Execute,
        }
    }

    /// Returns the value of a clock in nanoseconds. CPU-time clocks follow the monotonic clock.
    const fn clock(&self, clock: clockid_t) -> u64 {
        match clock {
            CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_TAI => {
                self.now.wrapping_add(self.wall_offset)
            }
            _ => self.now + UPTIME,
        }
    }

    pub(super) const fn read_clock(&mut self, clock: clockid_t) -> u64 {
        self.now += CLOCK_READ_TIME;
        self.clock(clock)
    }

    /// Writes a clock reading as a `timespec` if `unit` is 1, or as a `timeval` if it is 1,000.
    fn write_time(&mut self, thread: Tid, address: u64, clock: clockid_t, unit: u64) -> Outcome {
        let time = self.read_clock(clock);
        let fields = [time / NANOS_PER_SECOND, time % NANOS_PER_SECOND / unit];
        thread.write(address, fields.map(u64::to_ne_bytes).as_flattened());
        Outcome::Idle(Some(0))
    }

    fn random_bytes(&mut self, thread: Tid, address: u64, length: u64) -> Outcome {
        let length = length.min(TRANSFER_MAX);
        self.write_entropy(thread, address, length as usize);
        Outcome::Return(length.cast_signed())
    }

    fn futex(
        &mut self,
        thread: &Thread,
        address: u64,
        operation: c_int,
        value: u32,
        time: Option<u64>,
    ) -> Outcome {
        let timeout = match operation & FUTEX_CMD_MASK {
            FUTEX_WAIT => time,
            FUTEX_WAIT_BITSET => {
                let is_wall_clock = operation & FUTEX_CLOCK_REALTIME != 0;
                let now = self.clock(if is_wall_clock {
                    CLOCK_REALTIME
                } else {
                    CLOCK_MONOTONIC
                });
                time.map(|time| time.saturating_sub(now))
            }
            command @ (FUTEX_WAKE | FUTEX_WAKE_BITSET | FUTEX_REQUEUE | FUTEX_CMP_REQUEUE) => {
                // Spurious wakeups are allowed, so waking all threads can replace moving them to another futex. A shared
                // futex has the same address in processes that were forked from each other.
                let is_requeue = matches!(command, FUTEX_REQUEUE | FUTEX_CMP_REQUEUE);
                let is_shared = operation & FUTEX_PRIVATE_FLAG == 0;
                let limit = if is_requeue || is_shared {
                    usize::MAX
                } else {
                    value as usize
                };
                let count = self.wake_futex_waiters(limit, |waiter, other, _| {
                    other == address && (is_shared || waiter.process.id == thread.process.id)
                });
                return Outcome::Return(count);
            }
            _ => return error(ENOSYS),
        };
        match thread.id.read(address, 4) {
            current if current == value.to_ne_bytes() => {
                Outcome::Block(State::Futex(address, current), timeout)
            }
            _ => error(EAGAIN),
        }
    }

    /// Wakes up to `limit` selected futex waiters, longest waiting first, and returns their number.
    pub(super) fn wake_futex_waiters(
        &mut self,
        limit: usize,
        is_selected: impl Fn(&Thread, u64, &[u8]) -> bool,
    ) -> i64 {
        let waiters = self.threads.iter_mut().filter(|it| {
            matches!(&it.state, State::Futex(address, value) if is_selected(it, *address, value))
        });
        let mut count = 0;
        for waiter in waiters.take(limit) {
            skip(waiter.id, waiter.id.registers(), 0);
            (waiter.state, waiter.deadline) = (State::Ready, None);
            count += 1;
        }
        count
    }

    fn read(&mut self, thread: &Thread, descriptor: c_int, buffer: Option<(u64, u64)>) -> Outcome {
        let Some(file) = thread.process.descriptors.file(descriptor) else {
            return Outcome::Execute;
        };
        if let Some((address, length)) = buffer
            && file
                .metadata()
                .is_ok_and(|it| RANDOM_DEVICES.contains(&it.rdev()))
        {
            return self.random_bytes(thread.id, address, length);
        }
        let files = vec![(file, POLLIN)];
        if sys::is_any_ready(&files) {
            Outcome::Execute
        } else if sys::is_nonblocking(&files[0].0) {
            Outcome::Idle(None)
        } else {
            Outcome::Block(State::Polling(files, Vec::new()), None)
        }
    }

    /// Copies a write to the program's output directly, so that a full pipe cannot block the thread.
    fn write(&mut self, thread: &mut Thread, descriptor: c_int, buffers: &[(u64, u64)]) -> Outcome {
        thread.idle_calls = thread
            .idle_calls
            .min(SPIN_THRESHOLD)
            .saturating_sub(CALLS_PER_WRITE);
        let Some(file) = thread.process.descriptors.file(descriptor) else {
            return Outcome::Execute;
        };
        let mut bytes = Vec::new();
        for (address, length) in buffers {
            let length = (TRANSFER_MAX - bytes.len() as u64).min(*length);
            bytes.extend(thread.id.read(*address, length as usize));
        }
        let target = identity(&file);
        match self.output_identities.iter().position(|it| *it == target) {
            Some(stream) => {
                self.outputs[stream].1.extend(&bytes);
                Outcome::Return(bytes.len() as i64)
            }
            None => write_to_pipe(file, &bytes),
        }
    }
}

/// Writes as much to a pipe between two of the program's processes as fits, or waits until it has room.
fn write_to_pipe(file: File, bytes: &[u8]) -> Outcome {
    if sys::is_nonblocking(&file) || !file.metadata().is_ok_and(|it| it.file_type().is_fifo()) {
        return Outcome::Execute;
    }
    let files = vec![(file, POLLOUT)];
    if !sys::is_any_ready(&files) {
        return Outcome::Block(State::Writing(files), None);
    }
    // A writable pipe has room for `PIPE_BUF` bytes. If it is broken, the thread's own call raises the signal.
    let fits = |chunk: &&[u8]| sys::is_any_ready(&files) && (&files[0].0).write_all(chunk).is_ok();
    match bytes
        .chunks(PIPE_BUF)
        .take_while(fits)
        .map(<[u8]>::len)
        .sum::<usize>()
    {
        0 => Outcome::Execute,
        length => Outcome::Return(length as i64),
    }
}

/// Returns the device and the inode of a file.
pub fn identity(file: &File) -> Option<(u64, u64)> {
    file.metadata().ok().map(|it| (it.dev(), it.ino()))
}

/// Reads a `timespec` if `unit` is 1, or a `timeval` if it is 1,000, as nanoseconds. Returns `None` if `address` is null.
fn read_time(thread: Tid, address: u64, unit: u64) -> Option<u64> {
    (address != 0).then(|| {
        let [seconds, fraction] =
            [address, address.wrapping_add(8)].map(|field| thread.read_word(field));
        seconds
            .saturating_mul(NANOS_PER_SECOND)
            .saturating_add(fraction.saturating_mul(unit))
    })
}

fn wait_for_child(id: pid_t, options: c_int) -> Outcome {
    match options & WNOHANG {
        0 => Outcome::Block(State::Reaping((id > 0).then_some(Tid(id))), None),
        _ => Outcome::Idle(None),
    }
}

fn emulate_poll(thread: &Thread, address: u64, count: u64, timeout: Option<u64>) -> Outcome {
    let mut bytes = thread.id.read(
        address,
        count.min(ENTRIES_MAX) as usize * size_of::<pollfd>(),
    );
    let mut events = Vec::new();
    for entry in bytes.as_chunks_mut::<8>().0 {
        let [a, b, c, d, low, high, ..] = *entry;
        events.push((
            c_int::from_ne_bytes([a, b, c, d]),
            i16::from_ne_bytes([low, high]),
        ));
        // A timeout clears `revents`.
        entry[6..].fill(0);
    }
    events.retain(|(descriptor, _)| *descriptor >= 0);
    wait_for_files(thread, events, vec![(address, bytes)], timeout)
}

fn emulate_select(thread: &Thread, count: u64, sets: [u64; 3], timeout: Option<u64>) -> Outcome {
    let count = (count as u32 as usize).min(ENTRIES_MAX as usize);
    let (mut events, mut cleared_sets) = (Vec::new(), Vec::new());
    for (address, event) in sets.into_iter().zip([POLLIN, POLLOUT, POLLPRI]) {
        let bits = thread.id.read(address, count.div_ceil(8));
        let members = (0..count).filter(|index| bits[index / 8] >> (index % 8) & 1 == 1);
        events.extend(members.map(|descriptor| (descriptor as c_int, event)));
        cleared_sets.push((address, vec![0; bits.len()]));
    }
    wait_for_files(thread, events, cleared_sets, timeout)
}

/// Blocks a thread until its call can return immediately. The kernel then executes the call.
fn wait_for_files(
    thread: &Thread,
    events: Vec<(c_int, i16)>,
    timeout_writes: Vec<(u64, Vec<u8>)>,
    timeout: Option<u64>,
) -> Outcome {
    let open = |(descriptor, events)| Some((thread.process.descriptors.file(descriptor)?, events));
    match events.into_iter().map(open).collect::<Option<Vec<_>>>() {
        None => Outcome::Execute,
        Some(_) if timeout == Some(0) => Outcome::Idle(None),
        Some(files) if sys::is_any_ready(&files) => Outcome::Execute,
        Some(files) => Outcome::Block(State::Polling(files, timeout_writes), timeout),
    }
}
