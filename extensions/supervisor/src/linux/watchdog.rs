//! Interrupts a thread that runs for a long time, and kills a program that uses too much CPU time.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fs, io, thread};

use super::sys::Tid;

/// The time between two checks.
const PERIOD: Duration = Duration::from_millis(40);
/// The unit of the CPU times in `/proc`.
const CLOCK_TICK: Duration = Duration::from_millis(10);

/// A timer on a separate thread, which ends when this value is dropped.
#[derive(Debug)]
pub struct Watchdog {
    progress: Arc<Mutex<Progress>>,
    _keep_alive: Sender<()>,
}

#[derive(Debug, Default)]
struct Progress {
    /// Whether a step is in progress, and has not timed out.
    is_in_step: bool,
    /// The current second of virtual time, and the time that its steps have taken.
    busy: (u64, Duration),
    /// The running thread, and the number of checks since it was resumed.
    running: Option<(Tid, u32)>,
    /// The CPU time of those checks, apart from the first.
    running_time: Duration,
    /// The thread that ran last. The supervisor may be executing a call in it.
    latest: Option<Tid>,
    processes: BTreeSet<i32>,
    /// The CPU time of the processes at the last check, including the children that they have
    /// waited for.
    program_time: Duration,
    /// The CPU time of the supervisor at the last check, if that was in a step.
    supervisor_time: Option<Duration>,
}

fn lock(progress: &Mutex<Progress>) -> MutexGuard<'_, Progress> {
    progress.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns whether a task is running or waits for a CPU or a disk, its CPU time, and that of its
/// children. See `proc_pid_stat(5)`.
fn read_status(directory: &Path) -> Option<(bool, Duration, Duration)> {
    let bytes = fs::read(directory.join("stat")).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let fields = Vec::from_iter(text.rsplit_once(") ")?.1.split(' '));
    let ticks = |index: usize| fields.get(index)?.parse::<u32>().ok();
    let time = |index: usize| Some(CLOCK_TICK * ticks(index)?.saturating_add(ticks(index + 1)?));
    Some((matches!(fields[0], "R" | "D"), time(11)?, time(13)?))
}

fn directory_of(id: i32) -> PathBuf {
    format!("/proc/{id}").into()
}

impl Progress {
    /// Returns the CPU time since the last check. A program that is blocked in the kernel uses
    /// none, so it is charged the real time.
    fn charge(&mut self, supervisor: &Path) -> Duration {
        let mut total = Duration::ZERO;
        self.processes.retain(|id| {
            read_status(&directory_of(*id)).inspect(|it| total += it.1 + it.2).is_some()
        });
        let own = read_status(supervisor).map(|it| it.1);
        let emulation = own
            .zip(std::mem::replace(&mut self.supervisor_time, own))
            .map(|(now, earlier)| now.saturating_sub(earlier));
        let used = total.saturating_sub(std::mem::replace(&mut self.program_time, total))
            + emulation.unwrap_or_default();
        let is_active = |task: &Path| read_status(task).is_some_and(|it| it.0);
        let is_thread_active = || self.latest.is_some_and(|it| is_active(&directory_of(it.0)));
        // The two take turns, so one of them is read again.
        let is_blocked = used.is_zero()
            && !is_active(supervisor)
            && !is_thread_active()
            && !is_active(supervisor);
        if is_blocked { PERIOD } else { used }
    }
}

impl Watchdog {
    /// Creates a stopped timer for a process group that the calling thread supervises. `timeout`
    /// applies to each virtual second, because a runtime with a garbage collector interrupts even
    /// an endless loop.
    pub fn new(group: Tid, timeout: Duration) -> io::Result<Watchdog> {
        let (sender, receiver) = channel();
        let progress = Arc::<Mutex<Progress>>::default();
        let shared = Arc::clone(&progress);
        let supervisor = fs::canonicalize("/proc/thread-self")?;
        thread::Builder::new().spawn(move || {
            while receiver.recv_timeout(PERIOD) == Err(RecvTimeoutError::Timeout) {
                let mut progress = lock(&shared);
                if !progress.is_in_step {
                    progress.supervisor_time = None;
                    continue;
                }
                let used = progress.charge(&supervisor);
                progress.busy.1 += used;
                if progress.busy.1 > timeout {
                    progress.is_in_step = false;
                    group.kill_group();
                }
                if progress.running.is_some_and(|(_, checks)| checks > 0) {
                    progress.running_time += used;
                }
                if let Some((thread, checks)) = &mut progress.running {
                    *checks += 1;
                    // Looking for a cycle is slow, so a long computation is interrupted less and
                    // less often.
                    if *checks > 1 && checks.is_power_of_two() {
                        thread.interrupt();
                    }
                }
            }
        })?;
        Ok(Watchdog { progress, _keep_alive: sender })
    }

    /// Starts a step in this second of virtual time.
    pub fn start(&self, second: u64) {
        let mut progress = lock(&self.progress);
        progress.is_in_step = true;
        if progress.busy.0 != second {
            progress.busy = (second, Duration::ZERO);
        }
    }

    /// Records that a thread of a process is about to run.
    pub fn resume(&self, thread: Tid, process: Tid) {
        let mut progress = lock(&self.progress);
        progress.running = Some((thread, 0));
        progress.running_time = Duration::ZERO;
        progress.latest = Some(thread);
        progress.processes.insert(process.0);
    }

    /// Returns the CPU time for which the running thread has run at least.
    pub fn running_time(&self) -> Duration {
        lock(&self.progress).running_time
    }

    pub fn suspend(&self) {
        lock(&self.progress).running = None;
    }

    /// Ends the step, and returns whether it has timed out.
    pub fn stop(&self) -> bool {
        !std::mem::take(&mut lock(&self.progress).is_in_step)
    }
}
