//! Supervised threads, and the ways to complete the system call at which one is stopped.

use std::cell::{Cell, RefCell};
use std::ffi::{c_int, c_long};
use std::os::unix::process::ExitStatusExt;
use std::rc::Rc;

use libc::user_regs_struct;

use super::synced_part::SyncedPart;
use super::sys::vdso::Vdso;
use super::sys::{self, Descriptor, PidFd, Tid};

/// The machine code of `syscall`.
pub const SYSCALL: [u8; 2] = [0x0f, 0x05];

#[derive(Debug)]
pub struct Process {
    pub id: Tid,
    /// The ID by which the program's other processes know this one.
    pub local_id: c_int,
    /// The result of `getpid` for a program without its own PID namespace.
    pub virtual_id: u64,
    pub parent: Option<Tid>,
    /// The wall clock at its creation, in nanoseconds, or `None` for the first process.
    pub started_at: Option<u64>,
    /// The real process group, which all processes share.
    pub group: Tid,
    /// The process group that the program has requested.
    pub local_group: Cell<c_int>,
    /// The signals that the process reads from a `signalfd`.
    pub signalfd_mask: Cell<u64>,
    /// The name of the executable.
    pub name: RefCell<String>,
    /// The signals that another process has sent to this one.
    pub received_signals: Cell<u64>,
    pub descriptors: PidFd,
    pub vdso: RefCell<Option<Rc<Vdso>>>,
}

pub struct Thread {
    pub id: Tid,
    pub process: Rc<Process>,
    /// The registers at the entry of the current system call.
    pub registers: Box<user_regs_struct>,
    pub state: State,
    pub wait: Wait,
    /// The number of consecutive system calls that made no progress, such as clock reads.
    pub idle_calls: u32,
    /// The number of bytes that the current blocking read or write has transferred.
    pub transferred: usize,
    /// Whether a signal may be pending.
    pub is_signaled: bool,
    /// The wait of the current call, if an earlier attempt would have blocked.
    pub contention: Option<Contention>,
}

/// A wait for another process, which lasts for several attempts of a call.
#[derive(Clone, Copy, Debug)]
pub struct Contention {
    pub deadline: Option<u64>,
}

/// One end of a named pipe.
#[derive(Clone, Copy, Debug)]
pub struct PipeEnd {
    /// The device and the inode.
    pub pipe: (u64, u64),
    /// `O_RDONLY` or `O_WRONLY`.
    pub mode: c_int,
    pub descriptor: u64,
}

/// The details of a blocked system call.
#[derive(Debug, Default)]
pub struct Wait {
    /// The time at which the call times out.
    pub deadline: Option<u64>,
    /// The signals that are blocked during the call, if it replaces the thread's mask.
    pub mask: Option<u64>,
    /// The address that receives the unused part of the timeout, and the nanoseconds per unit of
    /// its fraction.
    pub remainder: Option<(u64, u64)>,
}

/// The reason why a thread is not running. A waiting thread is stopped at the entry of its system
/// call.
#[derive(Debug)]
pub enum State {
    Ready,
    /// The thread waits for its deadline, after which its call returns 0.
    Sleeping,
    /// The call is complete, but the thread continues only at its deadline.
    Throttled,
    /// The call has not been handled yet, and the thread continues at its deadline.
    Preempted,
    /// The thread is in a loop that only another thread can end.
    Spinning,
    /// The thread waits on the futex at this address, which had this value.
    Futex(u64, Vec<u8>),
    /// The thread waits for events on files. A timeout writes the listed bytes to the listed
    /// addresses.
    Polling(Vec<(Descriptor, i16)>, Vec<(u64, Vec<u8>)>),
    /// The thread waits for an event on a file. Its call is then handled again.
    Retrying(Descriptor, i16),
    /// The thread has attempted its call in this turn, and repeats it in a later one. Unlike other
    /// waiting threads, it is stopped at the exit of that call.
    Contending(u64),
    /// The thread has opened a named pipe, and waits for the other end. It is stopped at the exit
    /// of its call.
    Opening(PipeEnd),
    /// The thread waits until these files have persisted the writes before this number.
    Syncing(Vec<SyncedPart>, u64),
    /// The thread waits to accept one of these signals, or to handle any other.
    Suspended(u64),
    /// The thread waits for this child, or any child, to exit.
    Reaping(Option<c_int>),
    /// The thread is suspended until the child of its `vfork` calls `exec` or exits.
    Vforking(Tid),
    /// The thread has called `exit_group`, or is the first thread and has called `exit`.
    Exiting,
}

impl Thread {
    pub fn new(id: Tid, process: Rc<Process>) -> Thread {
        Thread {
            id,
            process,
            registers: Box::new(id.registers()),
            state: State::Ready,
            wait: Wait::default(),
            idle_calls: 0,
            transferred: 0,
            is_signaled: false,
            contention: None,
        }
    }

    /// Returns the number and the arguments of the current system call.
    pub fn call(&self) -> (c_long, [u64; 6]) {
        let it = &self.registers;
        (it.orig_rax.cast_signed(), [it.rdi, it.rsi, it.rdx, it.r10, it.r8, it.r9])
    }

    /// Duplicates one of the thread's file descriptors.
    pub fn file(&self, descriptor: u64) -> Option<Descriptor> {
        self.process.descriptors.file(descriptor as c_int)
    }

    /// Returns the address of 256 unused bytes on the stack, below the red zone.
    pub fn scratch(&self) -> u64 {
        self.registers.rsp.wrapping_sub(384)
    }

    /// Makes the current call return `result`. Unless the call has been executed, the kernel skips
    /// it.
    pub fn set_result(&self, result: i64) {
        self.id.set_registers(&user_regs_struct {
            orig_rax: u64::MAX,
            rax: result.cast_unsigned(),
            ..*self.registers
        });
    }

    /// Executes the current call, which must not block, and returns its result.
    pub fn execute(&self) -> i64 {
        self.run_to_call_boundary();
        self.id.registers().rax.cast_signed()
    }

    /// Executes another call instead of the current one. [`Thread::set_result`] must follow.
    pub fn execute_instead(&self, number: c_long, arguments: &[u64]) -> i64 {
        self.id.set_registers(&user_regs_struct {
            orig_rax: number.cast_unsigned(),
            ..self.with_arguments(arguments)
        });
        self.execute()
    }

    /// Executes a further call after the current one. [`Thread::set_result`] must follow.
    pub fn execute_next(&self, number: c_long, arguments: &[u64]) -> i64 {
        let rip = self.registers.rip.wrapping_sub(SYSCALL.len() as u64);
        self.id.set_registers(&user_regs_struct {
            rip,
            rax: number.cast_unsigned(),
            ..self.with_arguments(arguments)
        });
        let mask = self.id.replace_signal_mask(u64::MAX);
        self.run_to_call_boundary();
        let result = self.execute();
        self.id.replace_signal_mask(mask);
        result
    }

    /// Makes the thread repeat its current call, after others have been executed in its place.
    pub fn restart_call(&self) {
        let rip = self.registers.rip.wrapping_sub(SYSCALL.len() as u64);
        let rax = self.registers.orig_rax;
        self.id.set_registers(&user_regs_struct { rip, rax, ..*self.registers });
    }

    /// Lets `work` use [`Thread::execute_next`] on a new program that has not executed an
    /// instruction.
    pub fn before_start<T>(&mut self, work: impl FnOnce(&Thread) -> T) -> T {
        let entry = self.id.registers();
        let code = self.id.read_word(entry.rip);
        self.id.write_code(entry.rip, u16::from_ne_bytes(SYSCALL).into());
        *self.registers = user_regs_struct { rip: entry.rip + SYSCALL.len() as u64, ..entry };
        let result = work(self);
        self.id.write_code(entry.rip, code);
        self.id.set_registers(&entry);
        result
    }

    fn with_arguments(&self, arguments: &[u64]) -> user_regs_struct {
        let mut all = self.call().1;
        all[..arguments.len()].copy_from_slice(arguments);
        let [rdi, rsi, rdx, r10, r8, r9] = all;
        user_regs_struct { rdi, rsi, rdx, r10, r8, r9, ..*self.registers }
    }

    fn run_to_call_boundary(&self) {
        loop {
            self.id.resume_until_call();
            let signal =
                sys::wait(self.process.group).and_then(|(_, status)| status.stopped_signal());
            if signal.is_none_or(|it| it == libc::SIGTRAP | 0x80) {
                return;
            }
        }
    }
}
