//! The scheduler, which runs one thread at a time.

#![allow(non_upper_case_globals)] // `libc` spells system call numbers like `SYS_read`.

mod contention;
mod cpuid;
mod durations;
mod filter;
mod futex;
mod guarded;
mod io;
mod machine;
mod outcome;
mod polling;
mod process_status;
mod processes;
mod schedule;
mod signals;
mod spin;
mod stepping;
mod synced_part;
mod sys;
mod system_calls;
mod thread;
mod time;
mod watchdog;

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{Error, PipeReader, Read, Result, Write, pipe};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::LazyLock;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use crate::{Clocks, Crash, Options, SYSTEM_CALLS, Step, StepEnd, WriteGuard};
use affinity::{PinnedThread, pin_thread};
pub use machine::{Image, Machine};
use polling::PollingLoop;
use schedule::Schedule;
use sys::Tid;
use system_calls::{Rejections, SPIN_PAUSE};
use thread::{Process, State, Thread};
use watchdog::Watchdog;

/// A step ends when clock reads have taken this many nanoseconds, even if threads keep waking each
/// other.
const LEAD_MAX: u64 = 10_000_000;
/// Timers that expire within this many nanoseconds fire in the current step. Go's runtime sleeps
/// for 20 µs several times per message, and each of these sleeps would otherwise be an event.
const LOOKAHEAD: u64 = 200_000;
/// The number of system calls in a time slice, and its duration in nanoseconds. A step that needs
/// fewer calls takes no time.
const SLICE_CALLS: u32 = 512;
const SLICE_TIME: u64 = 1_000_000;
/// The first virtual process ID. It exceeds every real ID, so a system call that is not translated
/// affects no process.
const FIRST_VIRTUAL_PID: u64 = 5_000_000;
/// The distance between the virtual process IDs of two instances.
const PIDS_PER_INSTANCE: u64 = 1_009;

/// Returns whether this machine can supervise programs. A container or a debugger can prevent it.
#[must_use]
pub fn is_available() -> bool {
    static IS_AVAILABLE: LazyLock<bool> = LazyLock::new(|| {
        let options =
            Options { seed: 0, instance: 0, step_timeout: Duration::from_secs(1), output_limit: 0 };
        // The shell is killed before its first instruction.
        Supervisor::spawn(Command::new("/bin/sh"), options).is_ok()
    });
    *IS_AVAILABLE
}

/// A supervised program with all its threads and child processes. Dropping it kills them.
pub struct Supervisor {
    options: Options,
    machine: Option<Machine>,
    guard: Option<Arc<dyn WriteGuard>>,
    /// The process group, which no process can leave.
    group: Tid,
    /// The first process.
    leader: Tid,
    /// The threads in round-robin order.
    threads: VecDeque<Thread>,
    /// New threads that stopped before their parent reported them.
    unreported_threads: Vec<Tid>,
    /// Processes that have exited, but that their parent may not have waited for.
    zombies: Vec<Rc<Process>>,
    timers: Vec<time::Timer>,
    next_virtual_pid: u64,
    exit_status: Option<ExitStatus>,
    /// The monotonic clock in nanoseconds. It can be slightly ahead of the caller's clock.
    now: u64,
    /// The wall clock at the first step, in nanoseconds.
    started_at: Option<u64>,
    /// The wall clock minus the monotonic clock, in nanoseconds and modulo 2⁶⁴.
    wall_offset: u64,
    entropy: ChaCha8Rng,
    /// The choices of the scheduler. Without a machine, threads take turns and are preempted only
    /// at the end of a time slice.
    schedule: Option<Schedule>,
    /// The number of system calls in the current time slice, which all threads share.
    slice_calls: u32,
    /// A number that grows whenever a thread may have released a lock.
    turn: u64,
    /// The processes that have crashed with a signal in the current step.
    crashes: Vec<Crash>,
    stdin: File,
    /// Input that does not fit in the pipe yet.
    pending_input: VecDeque<u8>,
    /// Standard output and standard error.
    outputs: [Output; 2],
    /// The bytes that the program has written to [`ASSERTIONS`](crate::ASSERTIONS) in the current
    /// step.
    assertions: Vec<u8>,
    sync_delay: u64,
    syncs: u64,
    rejections: Rejections,
    /// The system call in which the watchdog last found the running thread.
    blocking_call: Option<String>,
    /// The place at which the watchdog last found a thread that had run for a long time.
    busy_thread: Option<String>,
    /// The latest loop in which a thread has polled and counted, by the ID of that thread.
    polling_loops: BTreeMap<i32, Option<PollingLoop>>,
    watchdog: Option<Watchdog>,
    /// Also makes this type `!Send`, because only the thread that started a program can trace it.
    _pinned: Rc<PinnedThread>,
}

struct Output {
    pipe: File,
    /// The device and the inode of the pipe.
    identity: (u64, u64),
    /// The bytes of the current step.
    bytes: Vec<u8>,
}

impl Output {
    fn new(pipe: PipeReader) -> Result<Output> {
        let pipe = sys::nonblocking(pipe);
        let metadata = pipe.metadata()?;
        Ok(Output { pipe, identity: (metadata.dev(), metadata.ino()), bytes: Vec::new() })
    }

    /// Returns the bytes of the current step, including those from calls that are not emulated.
    fn take(&mut self) -> Vec<u8> {
        // The call fails with `WouldBlock` after it has appended all available bytes. `take` avoids
        // the two system calls with which a `File` estimates its size.
        let _ = (&self.pipe).take(u64::MAX).read_to_end(&mut self.bytes);
        std::mem::take(&mut self.bytes)
    }
}

impl Supervisor {
    /// Starts a program with pipes as its standard streams. It runs only during
    /// [`Supervisor::step`].
    ///
    /// # Errors
    /// Fails if the program cannot be executed or traced.
    pub fn spawn(command: Command, options: Options) -> Result<Supervisor> {
        Supervisor::start(command, options, None)
    }

    /// Makes `guard` decide on the program's changes to the files of the host.
    pub fn set_guard(&mut self, guard: Arc<dyn WriteGuard>) {
        self.guard = Some(guard);
    }

    fn start(
        mut command: Command,
        options: Options,
        machine: Option<Machine>,
    ) -> Result<Supervisor> {
        let pinned = pin_thread();
        let input = pipe()?;
        let output = pipe()?;
        let errors = pipe()?;
        let outputs = [Output::new(output.0)?, Output::new(errors.0)?];
        command.stdin(input.0).stdout(output.1).stderr(errors.1);
        sys::trace_on_exec(command.process_group(0));
        let (group, leader) = sys::while_forking(|| {
            let mut child = command.spawn()?;
            if machine.is_some() {
                child.wait()?;
            }
            let group = Tid(child.id().cast_signed());
            Result::Ok((group, sys::wait(group).ok_or_else(Error::last_os_error)?.0))
        })?;
        let mut supervisor = Supervisor {
            schedule: machine.as_ref().map(|_| Schedule::new(options.seed)),
            slice_calls: 0,
            turn: 0,
            crashes: Vec::new(),
            assertions: Vec::new(),
            rejections: machine.as_ref().map(Machine::rejections).unwrap_or_default(),
            options,
            machine,
            guard: None,
            group,
            leader,
            threads: VecDeque::new(),
            unreported_threads: Vec::new(),
            zombies: Vec::new(),
            timers: Vec::new(),
            next_virtual_pid: FIRST_VIRTUAL_PID + u64::from(options.instance) * PIDS_PER_INSTANCE,
            exit_status: None,
            now: 0,
            started_at: None,
            wall_offset: 0,
            entropy: ChaCha8Rng::seed_from_u64(options.seed),
            stdin: sys::nonblocking(input.1),
            pending_input: VecDeque::new(),
            outputs,
            sync_delay: 0,
            syncs: 0,
            blocking_call: None,
            busy_thread: None,
            polling_loops: BTreeMap::new(),
            watchdog: None,
            _pinned: pinned,
        };
        supervisor.watchdog = Some(Watchdog::new(group, options.step_timeout)?);
        leader.trace_descendants();
        let process = supervisor.new_process(leader, None);
        let process = process.filter(|process| process.descriptors.file(0).is_some());
        let mut thread = Thread::new(
            leader,
            process.ok_or_else(|| Error::other("`pidfd_getfd` is unavailable"))?,
        );
        thread.before_start(|it| filter::install(it, supervisor.machine.is_some()))?;
        supervisor.on_exec(&mut thread);
        supervisor.threads.push_back(thread);
        Ok(supervisor)
    }

    /// Advances the clocks, appends `input` to the program's standard input, and runs it until all
    /// threads are blocked.
    pub fn step(&mut self, clocks: Clocks, input: &[u8]) -> Step {
        self.now = self.now.max(clocks.monotonic);
        self.wall_offset = clocks.wall.wrapping_sub(clocks.monotonic);
        self.started_at.get_or_insert(clocks.wall);
        self.sync_delay = clocks.sync_delay;
        self.pending_input.extend(input);
        self.slice_calls = 0;
        self.watchdog.iter().for_each(|it| it.start(clocks.monotonic / durations::SECOND));
        let mut end = self.run_until_idle(clocks.monotonic.saturating_add(LOOKAHEAD));
        if self.watchdog.iter().any(Watchdog::stop) {
            end = StepEnd::TimedOut;
        }
        let [stdout, stderr] = self.outputs.each_mut().map(Output::take);
        Step {
            stdout,
            stderr,
            end,
            assertions: std::mem::take(&mut self.assertions),
            syncs: std::mem::take(&mut self.syncs),
            crashes: std::mem::take(&mut self.crashes),
            busy_thread: self.busy_thread.take().filter(|_| end == StepEnd::TimedOut),
            unsupported_call: match end {
                StepEnd::TimedOut => self.blocking_call.take(),
                StepEnd::Exited(status) if !status.success() => self.fatal_rejection(),
                _ => None,
            },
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
            if self.now.saturating_sub(horizon) > LEAD_MAX {
                self.pump();
                return StepEnd::Idle(Some(self.now));
            }
            self.fire_timers();
            if self.run_next() || self.pump() {
                continue;
            }
            let deadlines = self.threads.iter().filter_map(|it| it.wait.deadline);
            match deadlines.chain(self.timers.iter().filter_map(|it| it.deadline)).min() {
                Some(deadline) if deadline <= horizon => self.now = deadline,
                deadline => return StepEnd::Idle(deadline),
            }
        }
    }

    fn pump(&self) -> bool {
        self.machine.as_ref().is_some_and(|it| it.network().pump())
    }

    /// Runs a thread that can continue. Returns `false` if there is none.
    fn run_next(&mut self) -> bool {
        let count = self.threads.len();
        let first = match &mut self.schedule {
            Some(schedule) if self.slice_calls < SLICE_CALLS => schedule.first_candidate(count),
            // A new slice starts with the thread that has waited longest.
            _ => 0,
        };
        self.slice_calls %= SLICE_CALLS;
        let woken =
            (first..count).chain(0..first).find_map(|index| Some((index, self.try_wake(index)?)));
        let Some((index, wakeup)) = woken else {
            return false;
        };
        let Some(mut thread) = self.threads.remove(index) else {
            return false;
        };
        let state = std::mem::replace(&mut thread.state, State::Ready);
        let wait = std::mem::take(&mut thread.wait);
        let retries = wakeup == Wakeup::Event && matches!(state, State::Retrying(..))
            || matches!(state, State::Preempted);
        let is_spinning = matches!(state, State::Spinning);
        if matches!(state, State::Contending(_)) {
            match wakeup {
                Wakeup::Event => thread.restart_call(),
                Wakeup::Signal | Wakeup::Timeout => thread.contention = None,
            }
        }
        if wakeup == Wakeup::Timeout {
            self.time_out(&mut thread, &state);
        }
        if let Some(((address, unit), deadline)) = wait.remainder.zip(wait.deadline)
            && (wakeup == Wakeup::Signal || matches!(state, State::Polling(..)))
        {
            if wakeup == Wakeup::Event {
                thread.execute();
            }
            time::write_time(thread.id, address, deadline.saturating_sub(self.now), unit);
        }
        // The program must hold the only references to its files.
        drop(state);
        // This thread may end the loops of others. The pause keeps two spinning threads from
        // stopping the clock.
        for other in self.threads.iter_mut().filter(|it| matches!(it.state, State::Spinning)) {
            other.wait.deadline.get_or_insert(self.now + if is_spinning { SPIN_PAUSE } else { 0 });
        }
        if retries && !self.on_system_call(&mut thread) {
            self.threads.push_back(thread)
        } else {
            self.run(thread, is_spinning)
        }
        true
    }

    fn try_wake(&mut self, index: usize) -> Option<Wakeup> {
        let thread = &self.threads[index];
        if matches!(thread.state, State::Reaping(child) if self.can_reap(thread.process.id, child))
        {
            return Some(Wakeup::Event);
        }
        let thread = &mut self.threads[index];
        if signals::interrupt(thread) {
            return Some(Wakeup::Signal);
        }
        match &thread.state {
            State::Ready => Some(Wakeup::Event),
            State::Contending(turn) if *turn != self.turn => Some(Wakeup::Event),
            State::Polling(files, _) if io::is_any_ready(files) => Some(Wakeup::Event),
            State::Retrying(file, events) if file.is_ready(*events) => Some(Wakeup::Event),
            _ => (thread.wait.deadline? <= self.now).then_some(Wakeup::Timeout),
        }
    }

    /// Completes a call that has reached its deadline.
    fn time_out(&self, thread: &mut Thread, state: &State) {
        let result = match state {
            State::Throttled | State::Preempted | State::Spinning => return,
            State::Polling(_, writes) => {
                writes.iter().for_each(|(address, bytes)| thread.id.write(*address, bytes));
                0
            }
            State::Syncing(parts, end) => {
                if let Some(machine) = &self.machine {
                    parts.iter().for_each(|part| machine.cache().persist(part.clone(), *end));
                }
                0
            }
            State::Futex(..) => -libc::ETIMEDOUT,
            State::Retrying(..) if thread.transferred > 0 => {
                std::mem::take(&mut thread.transferred) as i32
            }
            State::Retrying(..) if thread.call().0 == libc::SYS_connect => -libc::EINPROGRESS,
            State::Retrying(..) | State::Suspended(_) | State::Contending(_) => -libc::EAGAIN,
            _ => 0,
        };
        thread.set_result(result.into());
    }

    /// Runs a thread until it blocks, yields or exits.
    fn run(&mut self, mut thread: Thread, mut is_spinning: bool) {
        let mut signal = 0;
        while let Some(stop) =
            self.resume(&mut thread, std::mem::take(&mut signal), std::mem::take(&mut is_spinning))
        {
            let continues = match stop.into_raw() >> 16 {
                libc::PTRACE_EVENT_SECCOMP => {
                    SYSTEM_CALLS.set(SYSTEM_CALLS.get() + 1);
                    *thread.registers = thread.id.registers();
                    self.observe(&thread)
                        || !self.preempt(&mut thread) && self.on_system_call(&mut thread)
                }
                libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK => {
                    self.on_clone(&thread);
                    true
                }
                libc::PTRACE_EVENT_VFORK => {
                    thread.state = State::Vforking(self.on_clone(&thread));
                    false
                }
                libc::PTRACE_EVENT_EXEC => {
                    thread.execute();
                    self.on_exec(&mut thread);
                    true
                }
                _ if matches!(thread.state, State::Spinning) => false,
                _ => {
                    signal = stop.stopped_signal().unwrap_or(0);
                    if signal == libc::SIGSEGV
                        && (cpuid::emulate(thread.id) || self.emulate_rdtsc(thread.id))
                    {
                        signal = 0;
                    }
                    true
                }
            };
            if !continues || self.has_too_much_output() {
                self.blocking_call = None;
                return self.threads.push_back(thread);
            }
        }
    }

    /// Returns whether a thread is suspended before its system call is handled, because the time
    /// slice has ended or by a choice of the schedule.
    fn preempt(&mut self, thread: &mut Thread) -> bool {
        // The repetition of a call is not a new one.
        if thread.contention.is_some() {
            return false;
        }
        self.slice_calls += 1;
        let deadline = if self.slice_calls == SLICE_CALLS {
            // The thread may be waiting for another one that sleeps.
            self.now += SLICE_TIME;
            self.now
        } else if let Some(deadline) = self.schedule.as_mut().and_then(|it| it.preempt(self.now)) {
            deadline
        } else {
            return false;
        };
        thread.state = State::Preempted;
        thread.wait.deadline = Some(deadline);
        true
    }

    /// Lets a thread execute until it stops or is found to be spinning. Returns `None` if it has
    /// exited.
    fn resume(
        &mut self,
        thread: &mut Thread,
        mut signal: i32,
        mut may_spin: bool,
    ) -> Option<ExitStatus> {
        let vdso = thread.process.vdso.borrow().clone();
        let clocks = vdso.as_ref().map(|it| it.clocks());
        if let Some(clocks) = clocks {
            clocks.now.store(self.now, Relaxed);
            clocks.wall_offset.store(self.wall_offset, Relaxed);
        }
        self.watchdog.iter().for_each(|it| it.resume(thread.id, thread.process.id));
        let mut busy = None;
        let stop = loop {
            if may_spin && self.has_threads(thread.process.id) {
                let known = self.polling_loops.entry(thread.id.0).or_default();
                let Err(pending) = spin::find_loop(thread, known, busy) else {
                    thread.state = State::Spinning;
                    break Some(ExitStatus::default());
                };
                signal = pending;
            }
            thread.id.resume(std::mem::take(&mut signal));
            let stop = self.wait_for_stop(thread);
            if stop.and_then(|it| it.stopped_signal()) != Some(libc::SIGSTOP) {
                break stop;
            }
            let call = thread.id.registers().orig_rax.try_into().ok();
            self.blocking_call = call.and_then(filter::name).map(str::to_owned);
            busy = self.watchdog.as_ref().map(Watchdog::running_time);
            if busy >= Some(spin::NEW_LOOP_TIME) {
                self.busy_thread = Some(spin::describe_place(thread));
            }
            may_spin = true;
        };
        self.watchdog.iter().for_each(Watchdog::suspend);
        self.now = clocks.map_or(self.now, |it| it.now.load(Relaxed));
        stop
    }

    fn has_too_much_output(&self) -> bool {
        self.outputs[0].bytes.len() + self.outputs[1].bytes.len() + self.assertions.len()
            > self.options.output_limit
    }
}

/// The reason why a wait ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wakeup {
    Event,
    Signal,
    Timeout,
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        // If every process has been reaped, the ID of the group may have been reused.
        if self.exit_status.is_none() || !self.threads.is_empty() {
            self.group.kill_group();
            while sys::wait(self.group).is_some() {}
        }
        // The machine closes the program's connections.
        self.threads.clear();
        while self.pump() {}
    }
}
