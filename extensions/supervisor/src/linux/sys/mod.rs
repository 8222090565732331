//! Safe wrappers for the system calls that the supervisor makes.

#![allow(unsafe_code)]

mod descriptor;
pub mod namespaces;
pub mod vdso;

use std::ffi::{c_int, c_long, c_uint};
use std::fs::File;
use std::io;
use std::mem::zeroed;
use std::os::fd::OwnedFd;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};

use libc::{pid_t, user_regs_struct};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

pub use descriptor::{Descriptor, path_of, poll, while_forking};

/// Converts the result of a C function.
fn check(result: impl Into<c_long>) -> io::Result<()> {
    match result.into() {
        -1 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}

/// The ID of a traced thread. The first thread of a process has the ID of that process.
///
/// A thread can be killed at any time, so failed requests are ignored. The next [`wait`] reports
/// the exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tid(pub pid_t);

impl Tid {
    /// Makes a ptrace request whose argument is an integer.
    fn request(self, request: c_uint, value: c_int) {
        // SAFETY: The callers' requests do not interpret their arguments as pointers.
        unsafe { libc::ptrace(request as _, self.0, 0_usize, c_long::from(value)) };
    }

    /// Resumes the stopped thread, and delivers `signal` unless it is 0.
    pub fn resume(self, signal: c_int) {
        self.request(libc::PTRACE_CONT as _, signal);
    }

    /// Resumes the stopped thread until the next entry to or exit from a system call.
    pub fn resume_until_call(self) {
        self.request(libc::PTRACE_SYSCALL as _, 0);
    }

    pub fn single_step(self) {
        self.request(libc::PTRACE_SINGLESTEP as _, 0);
    }

    /// Stops the running thread with `SIGSTOP`.
    pub fn interrupt(self) {
        // SAFETY: The call has no pointer arguments.
        unsafe { libc::syscall(libc::SYS_tkill, self.0, libc::SIGSTOP) };
    }

    /// Traces all future threads and children, and kills them if the supervisor dies.
    pub fn trace_descendants(self) {
        let options = libc::PTRACE_O_TRACESECCOMP
            | libc::PTRACE_O_TRACESYSGOOD
            | libc::PTRACE_O_TRACECLONE
            | libc::PTRACE_O_TRACEFORK
            | libc::PTRACE_O_TRACEVFORK
            | libc::PTRACE_O_TRACEEXEC
            | libc::PTRACE_O_EXITKILL;
        self.request(libc::PTRACE_SETOPTIONS as _, options);
    }

    pub fn registers(self) -> user_regs_struct {
        // SAFETY: The struct consists of integers, and the request writes one such struct.
        unsafe {
            let mut registers: user_regs_struct = zeroed();
            libc::ptrace(libc::PTRACE_GETREGS, self.0, 0_usize, &raw mut registers);
            registers
        }
    }

    pub fn set_registers(self, registers: &user_regs_struct) {
        // SAFETY: The request reads one `user_regs_struct`.
        unsafe { libc::ptrace(libc::PTRACE_SETREGS, self.0, 0_usize, &raw const *registers) };
    }

    pub fn vector_registers(self) -> [u32; 64] {
        // SAFETY: The struct consists of integers, and the request writes one such struct.
        unsafe {
            let mut registers: libc::user_fpregs_struct = zeroed();
            libc::ptrace(libc::PTRACE_GETFPREGS, self.0, 0_usize, &raw mut registers);
            registers.xmm_space
        }
    }

    /// Sets the blocked signals, and returns the previous ones.
    pub fn replace_signal_mask(self, mask: u64) -> u64 {
        let mut previous = 0_u64;
        // SAFETY: The requests write and read eight bytes.
        unsafe {
            libc::ptrace(libc::PTRACE_GETSIGMASK as _, self.0, 8_usize, &raw mut previous);
            libc::ptrace(libc::PTRACE_SETSIGMASK as _, self.0, 8_usize, &raw const mask);
        }
        previous
    }

    /// Returns the last number of some fields of `proc_pid_status(5)`.
    pub fn status<const N: usize>(self, names: [&str; N], radix: u32) -> [u64; N] {
        let text = std::fs::read(format!("/proc/{}/status", self.0)).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        names.map(|name| {
            let value =
                text.lines().find(|it| it.starts_with(name)).and_then(|it| it.rsplit('\t').next());
            value.and_then(|it| u64::from_str_radix(it, radix).ok()).unwrap_or(0)
        })
    }

    /// Returns the thread that the last ptrace event refers to.
    pub fn event_subject(self) -> Tid {
        let mut message: libc::c_ulong = 0;
        // SAFETY: The request writes one `c_ulong`.
        unsafe { libc::ptrace(libc::PTRACE_GETEVENTMSG, self.0, 0_usize, &raw mut message) };
        Tid(message as pid_t)
    }

    /// Reads the thread's memory. Unmapped bytes are zero.
    pub fn read(self, address: u64, length: usize) -> Vec<u8> {
        let mut bytes = vec![0_u8; length];
        self.read_into(address, &mut bytes);
        bytes
    }

    /// Fills `bytes` from the thread's memory. Returns whether all of that memory was readable.
    pub fn read_into(self, address: u64, bytes: &mut [u8]) -> bool {
        let local = span(bytes.as_mut_ptr(), bytes.len());
        let remote = span(address as _, bytes.len());
        // SAFETY: `local` describes `bytes`. `remote` refers to another address space.
        let count = unsafe { libc::process_vm_readv(self.0, &local, 1, &remote, 1, 0) };
        usize::try_from(count) == Ok(bytes.len())
    }

    pub fn read_word(self, address: u64) -> u64 {
        u64::from_ne_bytes(self.read(address, 8).try_into().unwrap_or_default())
    }

    pub fn read_words<const N: usize>(self, address: u64) -> [u64; N] {
        let bytes = self.read(address, 8 * N);
        std::array::from_fn(|index| u64::from_ne_bytes(bytes.as_chunks().0[index]))
    }

    pub fn write_words(self, address: u64, words: &[u64]) {
        self.write(address, Vec::from_iter(words.iter().map(|it| it.to_ne_bytes())).as_flattened());
    }

    /// Writes one word, even to read-only memory.
    pub fn write_code(self, address: u64, word: u64) {
        // SAFETY: The address refers to another address space.
        unsafe { libc::ptrace(libc::PTRACE_POKETEXT, self.0, address, word) };
    }

    /// Writes to the thread's memory. Does nothing if `address` is null.
    pub fn write(self, address: u64, bytes: &[u8]) {
        if address == 0 {
            return;
        }
        let local = span(bytes.as_ptr().cast_mut(), bytes.len());
        let remote = span(address as _, bytes.len());
        // SAFETY: `local` describes `bytes` and is only read. `remote` refers to another address
        // space.
        unsafe { libc::process_vm_writev(self.0, &local, 1, &remote, 1, 0) };
    }

    /// Sends a signal to the process, and returns whether the process exists. Signal 0 has no
    /// effect.
    pub fn signal(self, signal: c_int) -> bool {
        // SAFETY: The call has no pointer arguments.
        unsafe { libc::kill(self.0, signal) == 0 }
    }

    /// Kills the process group that this process leads.
    pub fn kill_group(self) {
        Tid(-self.0).signal(libc::SIGKILL);
    }
}

const fn span(start: *mut u8, length: usize) -> libc::iovec {
    libc::iovec { iov_base: start.cast(), iov_len: length }
}

/// Waits until a thread in the process group of `leader` stops or exits. Returns `None` if the
/// group is empty.
pub fn wait(leader: Tid) -> Option<(Tid, ExitStatus)> {
    loop {
        let mut status = 0;
        // SAFETY: The call writes one `c_int`.
        let id =
            unsafe { libc::waitpid(-leader.0, &raw mut status, libc::__WALL | libc::__WNOTHREAD) };
        if id > 0 {
            return Some((Tid(id), ExitStatus::from_raw(status)));
        }
        if io::Error::last_os_error().kind() != io::ErrorKind::Interrupted {
            return None;
        }
    }
}

/// A handle through which the supervisor borrows the file descriptors of a process.
#[derive(Debug)]
pub struct PidFd(OwnedFd);

impl PidFd {
    /// Opens a process. Returns `None` if `id` is not the first thread of its process.
    pub fn open(id: Tid) -> Option<PidFd> {
        pidfd_open(Pid::from_raw(id.0)?, PidfdFlags::empty()).ok().map(PidFd)
    }

    /// Duplicates one of the process's file descriptors.
    pub fn file(&self, descriptor: c_int) -> Option<Descriptor> {
        let file =
            (descriptor >= 0).then(|| pidfd_getfd(&self.0, descriptor, PidfdGetfdFlags::empty()));
        file?.ok().map(Descriptor::from)
    }
}

/// Converts one end of a pipe to a nonblocking file.
pub fn nonblocking(pipe: impl Into<OwnedFd>) -> File {
    let file = File::from(pipe.into());
    let _ = rustix::io::ioctl_fionbio(&file, true);
    file
}

/// Returns the host's result of the instruction `cpuid`.
#[allow(unused_unsafe, reason = "the function is safe only in recent versions of Rust")]
pub fn cpuid(leaf: u32, subleaf: u32) -> std::arch::x86_64::CpuidResult {
    // SAFETY: Every x86-64 processor has the instruction.
    unsafe { std::arch::x86_64::__cpuid_count(leaf, subleaf) }
}

/// Configures `command` to stop before its first instruction, traced by the calling thread.
/// Disables address space randomization and the time stamp counter, and closes inherited
/// descriptors.
pub fn trace_on_exec(command: &mut Command) {
    let prepare = || {
        // SAFETY: None of the calls has pointer arguments.
        unsafe {
            let prctl = |option, value: c_int| {
                check(libc::prctl(option, c_long::from(value), 0_usize, 0_usize, 0_usize))
            };
            // This signal covers the time until `trace_descendants` is called.
            prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL)?;
            libc::syscall(libc::SYS_close_range, 3, c_uint::MAX, libc::CLOSE_RANGE_CLOEXEC);
            check(libc::personality(libc::ADDR_NO_RANDOMIZE as _))?;
            check(libc::ptrace(libc::PTRACE_TRACEME, 0, 0_usize, 0_usize))?;
            prctl(libc::PR_SET_NO_NEW_PRIVS, 1)?;
            prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV)
        }
    };
    // SAFETY: The closure makes only system calls, which are safe between `fork` and `exec`.
    unsafe { command.pre_exec(prepare) };
}
