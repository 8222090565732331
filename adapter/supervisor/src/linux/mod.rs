//! The scheduler, which runs one thread at a time and tracks the creation and exit of threads and processes.

mod affinity;
mod sys;
mod system_calls;
mod watchdog;

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};
use std::rc::Rc;
use std::sync::LazyLock;
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use crate::{Clocks, Options, Step, StepEnd};
use affinity::{PinnedThread, pin_thread};
use sys::{PidFd, Tid};
use watchdog::Watchdog;

/// Timers that expire within this many nanoseconds fire in the current step. Go's runtime sleeps for 20 µs several times
/// per message, and each of these sleeps would otherwise be an event.
const LOOKAHEAD: u64 = 200_000;
/// The first virtual process ID. It exceeds every real ID, so a system call that is not translated affects no process.
const FIRST_VIRTUAL_PID: u64 = 5_000_000;
/// The distance between the virtual process IDs of two instances.
const PIDS_PER_INSTANCE: u64 = 1_009;

/// Returns whether this machine can supervise programs. A container or a debugger can prevent it.
#[must_use]
pub fn is_available() -> bool {
    static IS_AVAILABLE: LazyLock<bool> = LazyLock::new(|| {
        let options = Options {
            seed: 0,
            instance: 0,
            step_timeout: Duration::from_secs(1),
            output_limit: 0,
        };
        // The shell is killed before its first instruction.
        Supervisor::spawn(Command::new("/bin/sh"), options).is_ok()
    });
    *IS_AVAILABLE
}

/// A supervised program with all its threads and child processes. Dropping it kills them.
#[derive(Debug)]
pub struct Supervisor {
    options: Options,
    /// The first process, which leads the process group.
    leader: Tid,
    /// The threads in round-robin order.
    threads: VecDeque<Thread>,
    /// New threads that stopped before their parent reported them.
    unreported_threads: Vec<Tid>,
    /// Processes that have exited, but that their parent may not have waited for.
    zombies: Vec<Rc<Process>>,
    /// Processes that may have a pending signal.
    signaled: Vec<Tid>,
    next_virtual_pid: u64,
    exit_status: Option<ExitStatus>,
    /// The monotonic clock in nanoseconds. It can be slightly ahead of the caller's clock.
    now: u64,
    /// The wall clock minus the monotonic clock, in nanoseconds and modulo 2⁶⁴.
    wall_offset: u64,
    entropy: ChaCha8Rng,
    stdin: File,
    /// Input that does not fit in the pipe yet.
    pending_input: VecDeque<u8>,
    /// The pipes for standard output and standard error, with the bytes of the current step.
    outputs: [(File, Vec<u8>); 2],
    output_identities: [Option<(u64, u64)>; 2],
    watchdog: Option<Watchdog>,
    /// Also makes this type `!Send`, because only the thread that started a program can trace it.
    _pinned: Rc<PinnedThread>,
}

#[derive(Debug)]
struct Process {
    id: Tid,
    virtual_id: u64,
    parent: Option<Tid>,
    descriptors: PidFd,
}

#[derive(Debug)]
struct Thread {
    id: Tid,
    process: Rc<Process>,
    state: State,
    /// The time at which the wait times out.
    deadline: Option<u64>,
    /// The number of consecutive system calls that made no progress, such as clock reads.
    idle_calls: u32,
}

/// The reason why a thread is not running. A waiting thread is stopped at the entry of its system call.
#[derive(Debug)]
enum State {
    Ready,
    /// The thread waits for its deadline, after which its call returns 0.
    Sleeping,
    /// The thread has been spinning. It continues at its deadline.
    Throttled,
    /// The thread waits on the futex at this address, which had this value.
    Futex(u64, Vec<u8>),
    /// The thread waits for events on files. A timeout writes the listed bytes to the listed addresses.
    Polling(Vec<(File, i16)>, Vec<(u64, Vec<u8>)>),
    /// The thread waits until a pipe has room. Its write is then handled again.
    Writing(Vec<(File, i16)>),
    /// The thread waits for a signal that is not in this mask.
    Suspended(u64),
    /// The thread waits for this child, or any child, to exit.
    Reaping(Option<Tid>),
    /// The thread is suspended until the child of its `vfork` calls `exec` or exits.
    Vforking(Tid),
    /// The thread has called `exit_group`, or is the first thread and has called `exit`.
    Exiting,
}

impl Supervisor {
    /// Starts a program with pipes as its standard streams. It runs only during [`Supervisor::step`].
    ///
    /// # Errors
    /// Fails if the program cannot be executed or traced.
    pub fn spawn(mut command: Command, options: Options) -> io::Result<Supervisor> {
        let pinned = pin_thread();
        let (input, output, errors) = (io::pipe()?, io::pipe()?, io::pipe()?);
        command.stdin(input.0).stdout(output.1).stderr(errors.1);
        sys::trace_on_exec(command.process_group(0), system_calls::filter());
        let leader = Tid(command.spawn()?.id().cast_signed());
        let outputs = [output.0, errors.0].map(sys::nonblocking);
        let mut supervisor = Supervisor {
            options,
            leader,
            threads: VecDeque::new(),
            unreported_threads: Vec::new(),
            zombies: Vec::new(),
            signaled: Vec::new(),
            next_virtual_pid: FIRST_VIRTUAL_PID + u64::from(options.instance) * PIDS_PER_INSTANCE,
            exit_status: None,
            now: 0,
            wall_offset: 0,
            entropy: ChaCha8Rng::seed_from_u64(options.seed),
            stdin: sys::nonblocking(input.1),
            pending_input: VecDeque::new(),
            output_identities: outputs.each_ref().map(system_calls::identity),
            outputs: outputs.map(|pipe| (pipe, Vec::new())),
            watchdog: None,
            _pinned: pinned,
        };
        supervisor.watchdog = Some(Watchdog::new(leader, options.step_timeout)?);
        sys::wait(leader);
        leader.trace_descendants();
        let process = supervisor.new_process(leader, None);
        let process = process.filter(|process| process.descriptors.file(0).is_some());
        let process = process.ok_or_else(io::Error::last_os_error)?;
        supervisor.add_thread(leader, process);
        supervisor.patch_auxiliary_vector(leader);
        Ok(supervisor)
    }

    /// Advances the clocks, appends `input` to the program's standard input, and runs it until all threads are blocked.
    pub fn step(&mut self, clocks: Clocks, input: &[u8]) -> Step {
        self.now = self.now.max(clocks.monotonic);
        self.wall_offset = clocks.wall.wrapping_sub(clocks.monotonic);
        self.pending_input.extend(input);
        self.watchdog.iter().for_each(Watchdog::start);
        let mut end = self.run_until_idle(clocks.monotonic.saturating_add(LOOKAHEAD));
        if self.watchdog.iter().any(Watchdog::stop) {
            end = StepEnd::TimedOut;
        }
        self.drain_pipes();
        let [stdout, stderr] = [0, 1].map(|stream| std::mem::take(&mut self.outputs[stream].1));
        Step {
            stdout,
            stderr,
            end,
        }
    }

    fn run_until_idle(&mut self, horizon: u64) -> StepEnd {
        loop {
            if let Some(status) = self.exit_status {
                return StepEnd::Exited(status);
            }
            if self.has_too_much_output() {
                return StepEnd::TooMuchOutput;
            }
            if !self.pending_input.is_empty() {
                let written = self.stdin.write(self.pending_input.make_contiguous());
                self.pending_input.drain(..written.unwrap_or(0));
            }
            let runnable = (0..self.threads.len()).find(|index| self.try_wake(*index));
            let runnable = runnable.or_else(|| self.find_interrupted());
            if let Some(mut thread) = runnable.and_then(|index| self.threads.remove(index)) {
                let is_writing = matches!(thread.state, State::Writing(_));
                (thread.state, thread.deadline) = (State::Ready, None);
                match is_writing && !self.on_system_call(&mut thread) {
                    true => self.threads.push_back(thread),
                    false => self.run(thread),
                }
                continue;
            }
            match self.threads.iter().filter_map(|it| it.deadline).min() {
                Some(deadline) if deadline <= horizon => self.now = deadline,
                deadline => return StepEnd::Idle(deadline),
            }
        }
    }

    /// Returns whether a thread can run. If its wait has timed out, sets the result of its system call.
    fn try_wake(&self, index: usize) -> bool {
        let thread = &self.threads[index];
        let has_expired = thread.deadline.is_some_and(|deadline| deadline <= self.now);
        let result = match &thread.state {
            State::Ready => return true,
            State::Throttled => return has_expired,
            State::Reaping(child) => return self.can_reap(thread.process.id, *child),
            State::Polling(files, _) | State::Writing(files) if sys::is_any_ready(files) => {
                return true;
            }
            _ if !has_expired => return false,
            State::Polling(_, timeout_writes) => {
                for (address, bytes) in timeout_writes {
                    thread.id.write(*address, bytes);
                }
                0
            }
            State::Futex(..) => -libc::ETIMEDOUT,
            _ => 0,
        };
        system_calls::skip(thread.id, thread.id.registers(), result.into());
        true
    }

    /// Returns the index of a waiting thread that has a signal to handle. The kernel interrupts its call immediately.
    fn find_interrupted(&mut self) -> Option<usize> {
        let index = self.threads.iter().position(|thread| {
            let mask = match thread.state {
                State::Suspended(mask) => Some(mask),
                State::Sleeping | State::Futex(..) | State::Polling(..) | State::Reaping(_) => None,
                _ => return false,
            };
            self.signaled.contains(&thread.process.id) && has_signal(thread.id, mask)
        });
        if index.is_none() {
            self.signaled.clear();
        }
        index
    }

    /// Returns whether `parent` can wait for `child`, or for any child, without blocking.
    fn can_reap(&self, parent: Tid, child: Option<Tid>) -> bool {
        let is_match =
            |it: &Process| it.parent == Some(parent) && child.is_none_or(|id| id == it.id);
        self.zombies
            .iter()
            .any(|it| is_match(it) && it.id.signal(0))
            || !self.threads.iter().any(|it| is_match(&it.process))
    }

    /// Runs a thread until it blocks, yields or exits.
    fn run(&mut self, mut thread: Thread) {
        let mut signal = 0;
        loop {
            thread.id.resume(std::mem::take(&mut signal));
            let Some(status) = self.wait_for_stop(&mut thread) else {
                return;
            };
            let continues = match status.into_raw() >> 16 {
                libc::PTRACE_EVENT_SECCOMP => self.on_system_call(&mut thread),
                libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK => {
                    self.on_clone(&thread);
                    true
                }
                libc::PTRACE_EVENT_VFORK => {
                    thread.state = State::Vforking(self.on_clone(&thread));
                    false
                }
                libc::PTRACE_EVENT_EXEC => {
                    self.threads.retain(|it| it.process.id != thread.id);
                    self.resume_vfork_parent(thread.id);
                    self.patch_auxiliary_vector(thread.id);
                    true
                }
                _ => {
                    signal = status.stopped_signal().unwrap_or(0);
                    if signal == libc::SIGSEGV && self.emulate_rdtsc(thread.id) {
                        signal = 0;
                    }
                    true
                }
            };
            if !continues || self.has_too_much_output() {
                return self.threads.push_back(thread);
            }
        }
    }

    /// Waits until the running thread stops. Returns `None` if it has exited.
    fn wait_for_stop(&mut self, thread: &mut Thread) -> Option<ExitStatus> {
        loop {
            let (id, status) = self.wait()?;
            // A thread that calls `exec` takes the ID of its process.
            if id == thread.id || status.into_raw() >> 16 == libc::PTRACE_EVENT_EXEC {
                thread.id = id;
                if status.stopped_signal().is_none() {
                    let ends_process =
                        matches!(thread.state, State::Exiting) || status.signal().is_some();
                    self.on_exit(thread, status);
                    // The order in which the other threads exit must not influence the schedule.
                    while ends_process
                        && self
                            .threads
                            .iter()
                            .any(|it| it.process.id == thread.process.id)
                    {
                        self.wait()?;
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
        let Some((id, status)) = sys::wait(self.leader) else {
            self.exit_status
                .get_or_insert(ExitStatus::from_raw(libc::SIGKILL));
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
        if thread.id == self.leader {
            self.exit_status = Some(status);
        } else if thread.id == thread.process.id {
            self.resume_vfork_parent(thread.id);
            self.zombies.retain(|it| it.id.signal(0));
            self.zombies.push(Rc::clone(&thread.process));
            self.signaled.extend(thread.process.parent);
        } else {
            // The kernel has cleared the futex on which other threads join this one (`CLONE_CHILD_CLEARTID`).
            self.wake_futex_waiters(usize::MAX, |waiter, address, value| {
                waiter.id.read(address, value.len()) != value
            });
        }
    }

    /// Adds the thread or process that `parent` has created, and returns its ID.
    fn on_clone(&mut self, parent: &Thread) -> Tid {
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
        let process = self.new_process(child, Some(parent.process.id));
        self.add_thread(child, process.unwrap_or_else(|| Rc::clone(&parent.process)));
        child
    }

    /// Returns a new process, or `None` if `id` is a thread of an existing one.
    fn new_process(&mut self, id: Tid, parent: Option<Tid>) -> Option<Rc<Process>> {
        let descriptors = PidFd::open(id)?;
        self.next_virtual_pid += 1;
        Some(Rc::new(Process {
            id,
            virtual_id: self.next_virtual_pid,
            parent,
            descriptors,
        }))
    }

    fn add_thread(&mut self, id: Tid, process: Rc<Process>) {
        self.threads.push_back(Thread {
            id,
            process,
            state: State::Ready,
            deadline: None,
            idle_calls: 0,
        });
    }

    fn resume_vfork_parent(&mut self, child: Tid) {
        for thread in &mut self.threads {
            if matches!(thread.state, State::Vforking(id) if id == child) {
                thread.state = State::Ready;
            }
        }
    }

    /// Hides the vDSO from a new program, so that reading a clock is a system call, and seeds its `AT_RANDOM` bytes.
    fn patch_auxiliary_vector(&mut self, thread: Tid) {
        // The stack holds `argc`, the arguments, a null pointer, the environment, a null pointer and the vector.
        let stack = thread.registers().rsp;
        let mut address = stack + 8 * (thread.read_word(stack) + 2);
        while thread.read_word(address) != 0 {
            address += 8;
        }
        for entry in (address + 8..).step_by(16) {
            match thread.read_word(entry) {
                libc::AT_NULL => return,
                libc::AT_SYSINFO_EHDR => thread.write(entry, &libc::AT_IGNORE.to_ne_bytes()),
                libc::AT_RANDOM => self.write_entropy(thread, thread.read_word(entry + 8), 16),
                _ => (),
            }
        }
    }

    fn write_entropy(&mut self, thread: Tid, address: u64, length: usize) {
        let mut bytes = vec![0; length];
        self.entropy.fill_bytes(&mut bytes);
        thread.write(address, &bytes);
    }

    /// Emulates a faulting `rdtsc` or `rdtscp` with a counter of 1 GHz. Returns `false` for any other instruction.
    fn emulate_rdtsc(&mut self, thread: Tid) -> bool {
        let mut registers = thread.registers();
        match thread.read(registers.rip, 3)[..] {
            [0x0f, 0x31, _] => registers.rip += 2,
            [0x0f, 0x01, 0xf9] => (registers.rip, registers.rcx) = (registers.rip + 3, 0),
            _ => return false,
        }
        let count = self.read_clock(libc::CLOCK_MONOTONIC);
        (registers.rax, registers.rdx) = (count & u64::from(u32::MAX), count >> 32);
        thread.set_registers(&registers);
        true
    }

    /// Collects the output that the program wrote with calls that are not emulated.
    fn drain_pipes(&mut self) {
        for (pipe, bytes) in &mut self.outputs {
            // The call fails with `WouldBlock` after it has appended all available bytes. `take` avoids the two system
            // calls with which a `File` estimates its size.
            let _ = pipe.take(u64::MAX).read_to_end(bytes);
        }
    }

    fn has_too_much_output(&self) -> bool {
        self.outputs[0].1.len() + self.outputs[1].1.len() > self.options.output_limit
    }
}

/// Returns whether a thread has a pending signal with an effect. `mask` replaces its mask of blocked signals.
fn has_signal(thread: Tid, mask: Option<u64>) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{}/status", thread.0)).unwrap_or_default();
    let set = |name: &str| {
        let text = status.lines().find_map(|line| line.strip_prefix(name));
        text.and_then(|text| u64::from_str_radix(text.trim(), 16).ok())
            .unwrap_or(0)
    };
    let harmless = [libc::SIGCHLD, libc::SIGCONT, libc::SIGURG, libc::SIGWINCH]
        .map(|signal| 1 << (signal - 1));
    let ignored = set("SigIgn:") | harmless.iter().sum::<u64>() & !set("SigCgt:");
    (set("SigPnd:") | set("ShdPnd:")) & !ignored & !mask.unwrap_or_else(|| set("SigBlk:")) != 0
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        // If every process has been reaped, the ID of the group may have been reused.
        if self.exit_status.is_none() || !self.threads.is_empty() {
            self.leader.kill_group();
            while sys::wait(self.leader).is_some() {}
        }
    }
}
