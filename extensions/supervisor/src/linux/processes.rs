//! The creation and exit of threads and processes.

use std::ffi::c_int;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::rc::Rc;

use super::sys::vdso::{self, Vdso};
use super::sys::{self, PidFd, Tid};
use super::thread::{Process, State, Thread};
use super::{Supervisor, cpuid, signals};

impl Supervisor {
    /// Returns whether a process has a thread other than the running one.
    pub(super) fn has_threads(&self, process: Tid) -> bool {
        self.threads.iter().any(|it| it.process.id == process)
    }

    /// Waits for the threads of a dying process. The order in which they exit must not influence
    /// the schedule.
    pub(super) fn collect(&mut self, process: Tid) {
        while self.has_threads(process) && self.wait().is_some() {}
    }

    /// Returns whether `parent` can wait for `child`, or for any child, without blocking.
    pub(super) fn can_reap(&self, parent: Tid, child: Option<c_int>) -> bool {
        let is_match =
            |it: &Process| it.parent == Some(parent) && child.is_none_or(|id| id == it.local_id);
        self.zombies.iter().any(|it| is_match(it) && it.id.signal(0))
            || !self.threads.iter().any(|it| is_match(&it.process))
    }

    /// Waits until the running thread stops. Returns `None` if it has exited.
    pub(super) fn wait_for_stop(&mut self, thread: &mut Thread) -> Option<ExitStatus> {
        loop {
            let (id, status) = self.wait()?;
            // A thread that calls `exec` takes the ID of its process.
            if id == thread.id || status.into_raw() >> 16 == libc::PTRACE_EVENT_EXEC {
                thread.id = id;
                if status.stopped_signal().is_none() {
                    let ends_process =
                        matches!(thread.state, State::Exiting) || status.signal().is_some();
                    self.on_exit(thread, status);
                    if ends_process {
                        self.collect(thread.process.id);
                    }
                    return None;
                }
                return Some(status);
            }
            if status.stopped_signal().is_some() {
                self.unreported_threads.push(id);
            }
        }
    }

    /// Waits for the next stop or exit, and handles the exit of a thread that is not running.
    fn wait(&mut self) -> Option<(Tid, ExitStatus)> {
        let Some((id, status)) = sys::wait(self.group) else {
            self.exit_status.get_or_insert(ExitStatus::from_raw(libc::SIGKILL));
            return None;
        };
        if status.stopped_signal().is_none()
            && let Some(index) = self.threads.iter().position(|it| it.id == id)
            && let Some(thread) = self.threads.remove(index)
        {
            self.on_exit(&thread, status);
        }
        Some((id, status))
    }

    fn on_exit(&mut self, thread: &Thread, status: ExitStatus) {
        self.turn += 1;
        self.polling_loops.remove(&thread.id.0);
        if thread.id == thread.process.id
            && let Some(signal) = status.signal()
        {
            self.crashes.extend(signals::find_crash(&thread.process, signal));
        }
        if thread.id == self.leader {
            self.exit_status = Some(status);
        } else if thread.id == thread.process.id {
            self.resume_vfork_parent(thread.id);
            self.zombies.retain(|it| it.id.signal(0));
            self.zombies.push(Rc::clone(&thread.process));
            self.remove_timers(thread.id);
            self.note_signal(thread.process.parent);
        }
        self.wake_changed_futexes();
    }

    /// Wakes the waiters of the futexes that the kernel changes when a thread ends: its robust
    /// mutexes, and the one on which others join it (`CLONE_CHILD_CLEARTID`).
    pub(super) fn wake_changed_futexes(&mut self) {
        self.wake_futex_waiters(usize::MAX, |waiter, address, value| {
            waiter.id.read(address, value.len()) != value
        });
    }

    /// Adds the thread or process that `parent` has created, and returns its ID.
    pub(super) fn on_clone(&mut self, parent: &Thread) -> Tid {
        let child = parent.id.event_subject();
        while !self.unreported_threads.contains(&child) {
            match self.wait() {
                Some((id, status)) if status.stopped_signal().is_some() => {
                    self.unreported_threads.push(id)
                }
                // Only the watchdog or another process can have killed a thread.
                _ => return child,
            }
        }
        self.unreported_threads.retain(|id| *id != child);
        let process = self.new_process(child, Some(&parent.process));
        self.threads
            .push_back(Thread::new(child, process.unwrap_or_else(|| Rc::clone(&parent.process))));
        child
    }

    /// Returns a new process, or `None` if `id` is a thread of an existing one.
    pub(super) fn new_process(&mut self, id: Tid, parent: Option<&Process>) -> Option<Rc<Process>> {
        let descriptors = PidFd::open(id)?;
        self.next_virtual_pid += 1;
        Some(Rc::new(Process {
            id,
            virtual_id: self.next_virtual_pid,
            local_id: id.status(["NSpid"], 10)[0] as c_int,
            parent: parent.map(|it| it.id),
            started_at: parent.map(|_| self.clock(libc::CLOCK_REALTIME)),
            group: self.group,
            local_group: parent.map_or(1.into(), |it| it.local_group.clone()),
            signalfd_mask: parent.map(|it| it.signalfd_mask.clone()).unwrap_or_default(),
            vdso: parent.map(|it| it.vdso.clone()).unwrap_or_default(),
            name: parent.map(|it| it.name.clone()).unwrap_or_default(),
            received_signals: 0.into(),
            descriptors,
        }))
    }

    fn resume_vfork_parent(&mut self, child: Tid) {
        for thread in &mut self.threads {
            if matches!(thread.state, State::Vforking(id) if id == child) {
                thread.state = State::Ready;
            }
        }
    }

    /// Prepares a new program: traps `cpuid`, replaces its vDSO and seeds its `AT_RANDOM` bytes.
    pub(super) fn on_exec(&mut self, thread: &mut Thread) {
        self.threads.retain(|it| it.process.id != thread.id);
        self.resume_vfork_parent(thread.id);
        self.wake_changed_futexes();
        let name = std::fs::read(format!("/proc/{}/comm", thread.id.0)).unwrap_or_default();
        thread.process.name.replace(String::from_utf8_lossy(name.trim_ascii_end()).into_owned());
        thread.before_start(cpuid::trap);
        // Without a vDSO, every clock read is a system call.
        let vdso = thread
            .before_start(map_vdso)
            .map_or([libc::AT_IGNORE, 0], |address| [libc::AT_SYSINFO_EHDR, address]);
        let thread = thread.id;
        // The stack holds `argc`, the arguments, a null pointer, the environment, a null pointer
        // and the vector.
        let stack = thread.registers().rsp;
        let mut address = stack + 8 * (thread.read_word(stack) + 2);
        while thread.read_word(address) != 0 {
            address += 8;
        }
        for entry in (address + 8..).step_by(16) {
            match thread.read_word(entry) {
                libc::AT_NULL => return,
                libc::AT_SYSINFO_EHDR => thread.write_words(entry, &vdso),
                libc::AT_RANDOM => _ = self.random_bytes(thread, thread.read_word(entry + 8), 16),
                _ => (),
            }
        }
    }
}

/// Maps the replacement vDSO into a program that has not executed an instruction. Returns its
/// address.
fn map_vdso(thread: &Thread) -> Option<u64> {
    // The upper half of `argc` serves as an empty name.
    let file =
        thread.execute_next(libc::SYS_memfd_create, &[thread.registers.rsp + 4, 0]).cast_unsigned();
    let vdso = thread.file(file).and_then(|it| Vdso::new(&it));
    let access = (libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC) as u64;
    let address = thread
        .execute_next(libc::SYS_mmap, &[0, vdso::SIZE, access, libc::MAP_SHARED as u64, file, 0]);
    thread.execute_next(libc::SYS_close, &[file]);
    let address = vdso.as_ref().and(address.try_into().ok());
    thread.process.vdso.replace(vdso.map(Rc::new));
    address
}
