//! Safe wrappers for the system calls that the supervisor makes.

#![allow(unsafe_code)]

use std::ffi::{c_int, c_long, c_uint};
use std::fs::File;
use std::io;
use std::mem::{size_of, zeroed};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};

use libc::{pid_t, sock_filter, user_regs_struct};

/// The ID of a traced thread. The first thread of a process has the ID of that process.
///
/// A thread can be killed at any time, so failed requests are ignored. The next [`wait`] reports the exit.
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

    /// Traces all future threads and children, and kills them if the supervisor dies.
    pub fn trace_descendants(self) {
        let options = libc::PTRACE_O_TRACESECCOMP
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
        let (local, remote) = (span(bytes.as_mut_ptr(), length), span(address as _, length));
        // SAFETY: `local` describes `bytes`. `remote` refers to another address space.
        unsafe { libc::process_vm_readv(self.0, &local, 1, &remote, 1, 0) };
        bytes
    }

    pub fn read_word(self, address: u64) -> u64 {
        u64::from_ne_bytes(self.read(address, 8).try_into().unwrap_or_default())
    }

    /// Writes to the thread's memory. Does nothing if `address` is null.
    pub fn write(self, address: u64, bytes: &[u8]) {
        let local = span(bytes.as_ptr().cast_mut(), bytes.len());
        let remote = span(address as _, bytes.len());
        // SAFETY: `local` describes `bytes` and is only read. `remote` refers to another address space.
        unsafe { libc::process_vm_writev(self.0, &local, 1, &remote, 1, 0) };
    }

    /// Sends a signal to the process, and returns whether the process exists. Signal 0 has no effect.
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
    libc::iovec {
        iov_base: start.cast(),
        iov_len: length,
    }
}

/// Waits until a thread in the process group of `leader` stops or exits. Returns `None` if the group is empty.
pub fn wait(leader: Tid) -> Option<(Tid, ExitStatus)> {
    loop {
        let mut status = 0;
        // SAFETY: The call writes one `c_int`.
        let id = unsafe { libc::waitpid(-leader.0, &raw mut status, libc::__WALL) };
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
        // SAFETY: The call has no pointer arguments, and returns a new descriptor or -1.
        unsafe { own(libc::syscall(libc::SYS_pidfd_open, id.0, 0)).map(PidFd) }
    }

    /// Duplicates one of the process's file descriptors.
    pub fn file(&self, descriptor: c_int) -> Option<File> {
        let process = self.0.as_raw_fd();
        // SAFETY: The call has no pointer arguments, and returns a new descriptor or -1.
        unsafe { own(libc::syscall(libc::SYS_pidfd_getfd, process, descriptor, 0)).map(File::from) }
    }
}

/// Takes ownership of the descriptor that a system call returned.
///
/// # Safety
/// `result` must be negative, or an open descriptor that has no other owner.
unsafe fn own(result: c_long) -> Option<OwnedFd> {
    // SAFETY: The caller guarantees exclusive ownership.
    (result >= 0).then(|| unsafe { OwnedFd::from_raw_fd(result as c_int) })
}

/// Returns whether any of the files has one of its `poll` events now.
pub fn is_any_ready(files: &[(File, i16)]) -> bool {
    let entry = |(file, events): &(File, i16)| libc::pollfd {
        fd: file.as_raw_fd(),
        events: *events,
        revents: 0,
    };
    let mut entries: Vec<_> = files.iter().map(entry).collect();
    loop {
        // SAFETY: The pointer and the length describe `entries`.
        let count = unsafe { libc::poll(entries.as_mut_ptr(), entries.len() as _, 0) };
        if count >= 0 || io::Error::last_os_error().kind() != io::ErrorKind::Interrupted {
            return count > 0;
        }
    }
}

pub fn is_nonblocking(file: &File) -> bool {
    // SAFETY: The command has no argument.
    unsafe { libc::fcntl(file.as_raw_fd(), libc::F_GETFL) & libc::O_NONBLOCK != 0 }
}

/// Converts one end of a pipe to a nonblocking file.
pub fn nonblocking(pipe: impl Into<OwnedFd>) -> File {
    let file = File::from(pipe.into());
    // SAFETY: The command has an integer argument.
    unsafe { libc::fcntl(file.as_raw_fd(), libc::F_SETFL, libc::O_NONBLOCK) };
    file
}

/// Returns the CPUs on which the calling thread may run, starting with the current one.
pub fn allowed_cpus() -> Vec<usize> {
    // SAFETY: The set consists of integers, the call writes at most its size, and all indices are within the set.
    unsafe {
        let mut set: libc::cpu_set_t = zeroed();
        libc::sched_getaffinity(0, size_of::<libc::cpu_set_t>(), &raw mut set);
        let all = 0..libc::CPU_SETSIZE as usize;
        let mut cpus: Vec<usize> = all.filter(|cpu| libc::CPU_ISSET(*cpu, &set)).collect();
        let current = libc::sched_getcpu() as usize;
        cpus.sort_by_key(|cpu| *cpu != current);
        cpus
    }
}

/// Restricts the calling thread and its future children to some of the [`allowed_cpus`].
pub fn set_allowed_cpus(cpus: &[usize]) {
    // SAFETY: The set consists of integers, `CPU_SET` checks its index, and the call reads at most the size of the set.
    unsafe {
        let mut set: libc::cpu_set_t = zeroed();
        cpus.iter().for_each(|cpu| libc::CPU_SET(*cpu, &mut set));
        libc::sched_setaffinity(0, size_of::<libc::cpu_set_t>(), &raw const set);
    }
}

/// Configures `command` to stop before its first instruction, traced by the calling thread and subject to `filter`.
/// Disables address space randomization and the time stamp counter.
pub fn trace_on_exec(command: &mut Command, mut filter: Vec<sock_filter>) {
    let check = |result: c_long| match result {
        -1 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    };
    let prctl = move |option: c_int, first: c_long, second: usize| {
        // SAFETY: The only pointer that is passed below refers to a live `sock_fprog`.
        check(unsafe { libc::prctl(option, first, second, 0_usize, 0_usize) }.into())
    };
    let prepare = move || {
        let program = libc::sock_fprog {
            len: filter.len() as u16,
            filter: filter.as_mut_ptr(),
        };
        // This signal covers the time until `trace_descendants` is called.
        prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL.into(), 0)?;
        // SAFETY: Neither call has pointer arguments.
        unsafe {
            check(libc::personality(libc::ADDR_NO_RANDOMIZE as _).into())?;
            check(libc::ptrace(libc::PTRACE_TRACEME, 0, 0_usize, 0_usize))?;
        }
        prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0)?;
        prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV.into(), 0)?;
        let mode = libc::SECCOMP_MODE_FILTER.into();
        prctl(libc::PR_SET_SECCOMP, mode, (&raw const program) as usize)
    };
    // SAFETY: The closure makes only system calls, which are safe between `fork` and `exec`.
    unsafe { command.pre_exec(prepare) };
}
