//! Signals. The kernel queues and delivers them, and the supervisor interrupts the calls that it
//! emulates.

use std::rc::Rc;

use libc::*;

use super::Supervisor;
use super::outcome::{Outcome, error};
use super::sys::{Descriptor, Tid, path_of};
use super::thread::{Process, State, Thread};
use crate::Crash;

/// The kernel's internal result of a call that restarts after a handler with `SA_RESTART`.
const ERESTARTSYS: i64 = 512;

/// The signals that indicate a crash of a process, and their names.
const CRASH_SIGNALS: [(c_int, &str); 7] = [
    (SIGILL, "SIGILL"),
    (SIGTRAP, "SIGTRAP"),
    (SIGABRT, "SIGABRT"),
    (SIGBUS, "SIGBUS"),
    (SIGFPE, "SIGFPE"),
    (SIGSEGV, "SIGSEGV"),
    (SIGSYS, "SIGSYS"),
];

/// Returns the crash of a process that `signal` has ended, unless another process sent that signal.
pub fn find_crash(process: &Process, signal: c_int) -> Option<Crash> {
    let (_, name) = CRASH_SIGNALS.iter().find(|it| it.0 == signal)?;
    let is_own = process.received_signals.get() & bit(signal) == 0;
    is_own.then(|| Crash { process: process.name.borrow().clone(), signal: name })
}

/// Records that another process sends a signal to this one.
fn note_sender(receiver: &Process, signal: c_int) {
    if (1..=64).contains(&signal) {
        receiver.received_signals.update(|it| it | bit(signal));
    }
}

const fn bit(signal: c_int) -> u64 {
    1 << (signal - 1)
}

impl Supervisor {
    /// Returns the process with an ID that `thread` has passed to a call. 0 stands for its own
    /// process.
    fn find_process(&self, thread: &Thread, id: c_int) -> Option<Rc<Process>> {
        let mut processes = [thread].into_iter().chain(&self.threads).map(|it| &it.process);
        processes.find(|it| [0, it.local_id, it.virtual_id as c_int].contains(&id)).cloned()
    }

    /// Emulates process groups, because the supervisor needs all processes in one real group.
    pub(super) fn group_call(&self, thread: &Thread) -> Outcome {
        let (number, [target, group, ..]) = match thread.call() {
            (number @ (SYS_setsid | SYS_getpgrp), _) => (number, [0; 6]),
            (number, arguments) => (number, arguments.map(|it| it as c_int)),
        };
        let Some(process) = self.find_process(thread, target) else {
            return error(ESRCH);
        };
        if matches!(number, SYS_setsid | SYS_setpgid) {
            process.local_group.set(if group == 0 { process.local_id } else { group });
        }
        Outcome::Return(if number == SYS_setpgid { 0 } else { process.local_group.get().into() })
    }

    /// Handles a call that sends a signal.
    pub(super) fn send_signal(&mut self, thread: &mut Thread) -> Outcome {
        let (number, arguments) = thread.call();
        let [target, second, third, ..] = arguments.map(|it| it as c_int);
        let signal =
            if matches!(number, SYS_tgkill | SYS_rt_tgsigqueueinfo) { third } else { second };
        thread.is_signaled = true;
        let receiver = if target > 0 { self.find_process(thread, target) } else { None };
        self.note_signal(receiver.as_ref().map(|it| it.id));
        if let Some(other) = receiver.as_ref().filter(|it| it.id != thread.process.id) {
            note_sender(other, signal);
        }
        if number == SYS_kill && target <= 0 {
            let group =
                if target == 0 { thread.process.local_group.get() } else { target.wrapping_neg() };
            return self.signal_group(thread, group, signal);
        }
        match receiver {
            Some(it) if (number, signal) == (SYS_kill, SIGKILL) && it.id != thread.process.id => {
                self.signal_process(it.id, signal);
                return Outcome::Return(0);
            }
            Some(it) if it.local_id != target => thread
                .id
                .set_registers(&user_regs_struct { rdi: it.local_id as u64, ..*thread.registers }),
            _ => (),
        }
        Outcome::Execute
    }

    fn signal_group(&mut self, thread: &Thread, group: c_int, signal: c_int) -> Outcome {
        let processes =
            self.threads.iter().filter(|it| it.id == it.process.id).map(|it| &it.process);
        // Process 1 of a machine stands for its kernel.
        let others = Vec::from_iter(
            processes
                .filter(|it| {
                    it.local_group.get() == group && it.local_id != 1 && it.id != thread.process.id
                })
                .cloned(),
        );
        for other in &others {
            note_sender(other, signal);
            self.signal_process(other.id, signal);
        }
        if thread.process.local_group.get() == group {
            thread.id.set_registers(&user_regs_struct {
                rdi: thread.process.local_id as u64,
                ..*thread.registers
            });
            return Outcome::Execute;
        }
        if others.is_empty() { error(ESRCH) } else { Outcome::Return(0) }
    }

    fn signal_process(&mut self, id: Tid, signal: c_int) {
        // A killed process exits on its own, so nothing else may run until it has.
        if id.signal(signal) && signal == SIGKILL {
            self.collect(id);
        }
    }

    /// Records that a process, or any process, may have a pending signal.
    pub(super) fn note_signal(&mut self, process: Option<Tid>) {
        for thread in &mut self.threads {
            thread.is_signaled |= process.is_none_or(|id| id == thread.process.id);
        }
    }
}

/// Ends a thread's wait if it has a signal to handle. Returns whether it did.
pub fn interrupt(thread: &mut Thread) -> bool {
    let (accepted, restarts) = match thread.state {
        _ if !thread.is_signaled => return false,
        State::Suspended(signals) => (signals, false),
        State::Sleeping | State::Polling(..) | State::Spinning => (0, false),
        // The calls of System V never restart.
        State::Contending(_) => (0, matches!(thread.call().0, SYS_flock | SYS_fcntl)),
        State::Futex(..) | State::Retrying(..) | State::Reaping(_) | State::Opening(..) => {
            (0, thread.wait.deadline.is_none())
        }
        _ => return false,
    };
    let sets = thread.id.status(["SigPnd", "ShdPnd", "SigBlk", "SigIgn", "SigCgt"], 16);
    let [private, shared, blocked, ignored, caught] = sets;
    let harmless =
        [SIGCHLD, SIGCONT, SIGURG, SIGWINCH, SIGSTOP].map(bit).iter().sum::<u64>() & !caught;
    let pending = private | shared;
    let blocked = thread.wait.mask.unwrap_or(blocked);
    if pending & (accepted | !(ignored | harmless | blocked)) == 0 {
        // The thread may poll a `signalfd` in a later call.
        thread.is_signaled = pending & blocked & thread.process.signalfd_mask.get() != 0;
        return thread.is_signaled && poll_signalfd(thread);
    }
    match thread.state {
        State::Spinning => (),
        // The kernel installs the call's mask, and returns immediately.
        State::Suspended(_) | State::Polling(..) => _ = thread.execute(),
        _ if thread.transferred > 0 => {
            let written = std::mem::take(&mut thread.transferred);
            thread.set_result(written as i64);
        }
        _ if restarts => {
            match thread.state {
                State::Contending(_) => (),
                State::Opening(end) => _ = thread.execute_next(SYS_close, &[end.descriptor]),
                _ => _ = thread.execute_instead(SYS_gettid, &[]),
            }
            thread.id.set_registers(&user_regs_struct {
                rax: (-ERESTARTSYS).cast_unsigned(),
                ..*thread.registers
            });
        }
        _ => thread.set_result((-EINTR).into()),
    }
    true
}

/// Lets a thread poll its own files once, because a `signalfd` is ready only for the owner of the
/// signal.
fn poll_signalfd(thread: &mut Thread) -> bool {
    let (number, mut arguments) = thread.call();
    let is_signalfd = |file: &Descriptor| {
        path_of(file).read_link().is_ok_and(|it| it.ends_with("anon_inode:[signalfd]"))
    };
    match (&thread.state, number) {
        (State::Retrying(file, _), _) if is_signalfd(file) => (),
        (State::Polling(files, _), _) if files.iter().any(|it| is_signalfd(&it.0)) => (),
        (State::Polling(..), SYS_epoll_wait | SYS_epoll_pwait) => arguments[3] = 0,
        _ => return false,
    }
    let count = thread.execute_instead(number, &arguments);
    thread.is_signaled = count > 0;
    thread.set_result(if count == 0 { (-EINTR).into() } else { count });
    true
}
