//! Recognizes the time at which a run that never goes idle has nothing left to show.
//!
//! A run has _settled_ when no input is due, nothing is open, and no node has output or written
//! anything for a quiet period. A later violation is still possible, so `run` never ends there.

use engine::sim::{AnyRunner, Breakpoint};
use kernel::time::{SimDuration, SimTime};
use registry::metrics::OPEN_OPERATIONS;

use crate::metrics::{has_open, split_tables};

/// The quiet period is at least this long, and at least this multiple of the longest timer.
const QUIET_PERIOD_MIN: SimDuration = SimDuration::from_secs(1);
const QUIET_TIMERS: u64 = 3;
/// The time between two polls is the silence so far, divided by this number.
const POLL_DIVISOR: u32 = 4;

/// The reaction of an execution to having settled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Settling {
    /// It does not notice.
    #[default]
    Ignored,
    /// It records the time, and continues.
    Observed,
    /// It ends.
    Ends(Patience),
}

/// The waits that show the work which a protocol does after a quiet period, such as an expiry that
/// it counts in ticks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Patience {
    /// The time before which no run has settled.
    duration: SimDuration,
    /// The addition to the quiet period.
    silence: SimDuration,
}

/// The facts about a run that has not [ignored](Settling::Ignored) settling.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settled {
    /// The time since which the run has been settled at its end, if it was.
    pub at: Option<SimTime>,
    /// The time of the last input, output or write before that.
    pub last_progress: SimTime,
    /// The patience with which a run would not have ended before any of its outputs and writes.
    pub patience: Patience,
}

impl Settled {
    /// Runs until the stop time, which is the time of settling if that ends the run.
    pub(super) fn run(runner: &mut AnyRunner<'_>, settling: Settling) -> Settled {
        let mut settled = Settled::default();
        let patience = match settling {
            Settling::Ignored => return settled,
            Settling::Observed => Patience::default(),
            Settling::Ends(patience) => patience,
        };
        let mut now = SimTime::ZERO.after(QUIET_PERIOD_MIN);
        while runner.run_until(Breakpoint::at(now)).is_none() {
            settled.update(runner.last_progress());
            let earliest = earliest_end(runner, patience);
            if settled.at.is_none() && earliest <= now && !has_work(runner, now) {
                settled.at = Some(now);
                if settling != Settling::Observed {
                    runner.stop_at(now);
                    return settled;
                }
            }
            let silence = now.since(settled.last_progress.min(now));
            let next_poll =
                if earliest > now { earliest } else { now.after(silence / POLL_DIVISOR) };
            now = next_poll.max(runner.next_at().unwrap_or(Breakpoint::NONE.at));
        }
        settled.update(runner.last_progress());
        settled
    }

    fn update(&mut self, progress: SimTime) {
        if progress > self.last_progress && self.at.take().is_some() {
            let silence = progress.since(self.last_progress).max(self.patience.silence);
            self.patience = Patience { duration: progress.since(SimTime::ZERO), silence };
        }
        self.last_progress = progress;
    }
}

/// Returns the end of the current quiet period.
fn earliest_end(runner: &AnyRunner<'_>, patience: Patience) -> SimTime {
    let quiet_period = QUIET_PERIOD_MIN.max(runner.longest_timer().saturating_mul(QUIET_TIMERS));
    let end = runner.last_progress().after(quiet_period.saturating_add(patience.silence));
    end.max(runner.time_origin().after(patience.duration))
}

fn has_work(runner: &mut AnyRunner<'_>, now: SimTime) -> bool {
    if runner.has_due_input() || !runner.has_only_repeating_timers() {
        return true;
    }
    let end = runner.end_at(now);
    let checkers = runner.checkers();
    let (_, tables) = split_tables(checkers.measure(&end));
    has_open(&tables, |name| name == OPEN_OPERATIONS) || checkers.has_pending_deadline(&end)
}
