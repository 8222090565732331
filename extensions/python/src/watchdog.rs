//! Enforces the [`Limits`] of an interpreter from outside, so that they also hold for code in C.
//!
//! Beyond a limit, SIGUSR2 makes the interpreter count the lines of its handler (`_loops.py`). If
//! that decides nothing in time, SIGUSR1 asks for its stack, and then it is killed. Code in C delays
//! both, so SIGURG finally makes `faulthandler` write the stack.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use kernel::time::SimDuration;
use sysinfo::{Pid, Process, ProcessRefreshKind, ProcessesToUpdate, Signal, System};

use crate::channel::Limits;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The CPU time for which an interpreter may count lines.
const COUNTING_TIME: Duration = Duration::from_secs(10);
/// The CPU time in which it must start to do so.
const REACTION_TIME: Duration = Duration::from_millis(300);
/// The number of polls for which a request may continue after a signal to stop.
const STOPPING_POLLS: u32 = 25;
/// The time without any use of the CPU after which an interpreter can count as blocked.
const BLOCKED_TIME_MIN: Duration = Duration::from_secs(5);
/// The number of polls for which an interrupted interpreter may still report its stack.
const GRACE_POLLS: u32 = 50;
/// The number of those polls after which `faulthandler` reports it instead.
const DUMP_POLLS: u32 = 15;

/// A thread that measures one process while it handles a request. It ends with this value.
pub struct Watchdog(Arc<Mutex<State>>);

struct State {
    system: System,
    pid: Pid,
    /// The memory after the first request, which loads the program.
    baseline: Option<u64>,
    /// The limits of the latest request, unless it had ended before the latest poll.
    limits: Option<Limits>,
    request: Option<Request>,
    /// The limit that the process has exceeded.
    violation: Option<String>,
}

/// The measurements of the request in progress.
#[derive(Default)]
struct Request {
    is_paused: bool,
    /// The CPU time of the process at the first and at the latest poll.
    cpu_times: Option<[Duration; 2]>,
    has_been_polled: bool,
    /// The number of polls since the process last used the CPU.
    idle_polls: u32,
    /// The number of polls since a signal to stop.
    stopping_polls: u32,
    /// Whether the interpreter has confirmed that it counts lines.
    is_counting: bool,
    stage: Stage,
}

/// The progress of ending a request that has exceeded a limit.
#[derive(Clone, Copy, Default)]
enum Stage {
    #[default]
    Running,
    Counting {
        since: Duration,
    },
    Interrupted {
        polls: u32,
    },
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Watchdog {
    /// Watches a child, or the interpreter that it has started if it is only a launcher.
    pub fn start(child: u32, interpreter: u32) -> Result<Watchdog, sysinfo::Error> {
        let mut state = State {
            system: System::new()?,
            pid: Pid::from_u32(interpreter),
            baseline: None,
            limits: None,
            request: None,
            violation: None,
        };
        let child = Pid::from_u32(child);
        if state.pid != child && state.measure(false).and_then(Process::parent) != Some(child) {
            state.pid = child;
        }
        let state = Arc::new(Mutex::new(state));
        let weak = Arc::downgrade(&state);
        std::thread::spawn(move || watch(&weak));
        Ok(Watchdog(state))
    }

    pub fn begin_request(&self, limits: Limits) {
        let mut state = lock(&self.0);
        state.limits = Some(limits);
        state.request = Some(Request::default());
    }

    /// Calls `work`, for which the process waits.
    pub fn while_paused<T>(&self, work: impl FnOnce() -> T) -> T {
        let pause = |flag| lock(&self.0).request.iter_mut().for_each(|it| it.is_paused = flag);
        pause(true);
        let result = work();
        pause(false);
        result
    }

    /// Records that the process has started to count lines.
    pub fn confirm_counting(&self) {
        lock(&self.0).request.iter_mut().for_each(|request| request.is_counting = true);
    }

    /// Returns the limit that the process has exceeded, if any.
    pub fn end_request(&self) -> Option<String> {
        let mut state = lock(&self.0);
        state.request = None;
        if state.baseline.is_none() {
            state.baseline = Some(state.measure(false).map_or(0, Process::memory));
        }
        state.violation.clone()
    }

    /// Forgets the exceeded limit, and the memory that the process has taken so far.
    pub fn reset(&self) {
        let mut state = lock(&self.0);
        state.violation = None;
        state.baseline = Some(state.measure(false).map_or(0, Process::memory));
    }

    /// Returns the ID of the interpreter.
    pub fn process(&self) -> u32 {
        lock(&self.0).pid.as_u32()
    }
}

#[expect(clippy::disallowed_methods, reason = "the limits are in real time")]
fn watch(state: &Weak<Mutex<State>>) {
    while let Some(strong) = state.upgrade() {
        lock(&strong).poll();
        drop(strong);
        std::thread::sleep(POLL_INTERVAL);
    }
}

impl State {
    fn measure(&mut self, needs_cpu_time: bool) -> Option<&Process> {
        let kind = ProcessRefreshKind::nothing().without_tasks().with_memory();
        let kind = if needs_cpu_time { kind.with_cpu() } else { kind };
        self.system.refresh_processes_specifics(ProcessesToUpdate::Some(&[self.pid]), true, kind);
        self.system.process(self.pid)
    }

    fn poll(&mut self) -> Option<()> {
        let limits = if self.request.is_some() { self.limits } else { self.limits.take() }?;
        let is_slow = self.request.as_ref().is_some_and(|it| it.has_been_polled);
        let process = self.measure(is_slow)?;
        let memory = process.memory();
        let cpu_time = Duration::from_millis(process.accumulated_cpu_time());
        let growth = memory.saturating_sub(self.baseline.unwrap_or(memory));
        if self.violation.is_none() && growth > limits.memory {
            self.violation = Some(format!(
                "the Python nodes use more than {} MiB; look for state that keeps growing, or \
                 increase `stop.memory`",
                limits.memory >> 20
            ));
        }
        let request = self.request.as_mut()?;
        request.has_been_polled = true;
        if !is_slow {
            return None;
        }
        let timeout = request.check_time(cpu_time, limits.busy_timeout);
        request.stopping_polls += u32::from(kernel::interrupt::REQUESTED.load(Ordering::Relaxed));
        let is_stopping = request.stopping_polls > STOPPING_POLLS;
        let stop = is_stopping.then(|| "the command was stopped while Python was busy".to_owned());
        self.violation = self.violation.take().or(timeout).or(stop);
        self.violation.as_ref()?;
        let process = self.system.process(self.pid)?;
        let can_count =
            request.idle_time() <= BLOCKED_TIME_MIN && growth / 2 <= limits.memory && !is_stopping;
        let counting_time = if request.is_counting { COUNTING_TIME } else { REACTION_TIME };
        request.stage = match request.stage {
            Stage::Running if can_count && process.kill_with(Signal::User2).is_some() => {
                Stage::Counting { since: cpu_time }
            }
            Stage::Counting { since } if can_count && cpu_time < since + counting_time => {
                Stage::Counting { since }
            }
            Stage::Running | Stage::Counting { .. } => {
                process.kill_with(Signal::User1);
                Stage::Interrupted { polls: 1 }
            }
            Stage::Interrupted { polls } => {
                if polls == DUMP_POLLS {
                    process.kill_with(Signal::Urgent);
                } else if polls == GRACE_POLLS {
                    process.kill();
                }
                Stage::Interrupted { polls: polls + 1 }
            }
        };
        Some(())
    }
}

impl Request {
    fn idle_time(&self) -> Duration {
        POLL_INTERVAL * self.idle_polls
    }

    /// Returns the reason if the request takes too long. The load of the machine does not matter.
    fn check_time(&mut self, now: Duration, limit: Duration) -> Option<String> {
        let [first, latest] = self.cpu_times.get_or_insert([now; 2]);
        self.idle_polls = if *latest == now && !self.is_paused { self.idle_polls + 1 } else { 0 };
        *latest = now;
        let shown = SimDuration::from_nanos(u64::try_from(limit.as_nanos()).unwrap_or(u64::MAX));
        if now.saturating_sub(*first) > limit {
            Some(format!(
                "Python was busy for more than {shown} (`busy_timeout`); look for an endless loop"
            ))
        } else if self.idle_time() > limit.max(BLOCKED_TIME_MIN) {
            Some(format!(
                "Python was blocked for more than {shown} (`busy_timeout`); a handler must not wait \
                 for a lock, a queue or a socket"
            ))
        } else {
            None
        }
    }
}
