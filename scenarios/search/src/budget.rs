//! The amount of work from which the default number of runs of a search follows.
//!
//! The work of a run is estimated from its events, and never measured, so that a search has the
//! same runs on every machine. The costs are fitted to the templates of all protocols. A fast core
//! takes about two thirds of the estimate, and a slow one twice as much.

use format::Scenario;
use kernel::time::SimDuration;
use run::Run;

const MICROSECOND: u64 = 1_000;
const MILLISECOND: u64 = 1_000 * MICROSECOND;
const SECOND: u64 = 1_000 * MILLISECOND;

/// Minimum number of runs of a default search of programs.
pub const PROGRAM_RUNS_MIN: u64 = 50;

/// Maximum number of runs of a default search.
const RUNS_MAX: u64 = 200_000;

/// The budget of one kind of nodes and the costs of its work, in nanoseconds of a typical core.
#[derive(Clone, Copy, Default)]
pub(super) struct Costs {
    pub(super) budget: u64,
    /// The cost of generating the faults of a run, and of checking and counting its results.
    pub(super) trial: u64,
    /// The cost of starting one node.
    node: u64,
    event: u64,
    /// The cost of one intercepted system call, with the computation since the previous one.
    pub(super) system_call: u64,
    /// The cost of one second of virtual time.
    second: u64,
    /// Maximum number of runs from which the mean cost is estimated.
    pub(super) samples: u64,
    /// Minimum number of runs.
    pub(super) runs_min: u64,
}

impl Costs {
    pub(super) const NATIVE: Costs = Costs {
        budget: 10 * SECOND,
        trial: 25 * MICROSECOND,
        node: 8 * MICROSECOND,
        event: 550,
        system_call: 0,
        second: 0,
        samples: 64,
        runs_min: 10,
    };
    pub(super) const HOSTED: Costs =
        Costs { node: 100 * MICROSECOND, event: 2 * MICROSECOND, ..Costs::NATIVE };
    pub(super) const INTERPRETED: Costs = Costs {
        budget: 20 * SECOND,
        trial: 0,
        node: 200 * MICROSECOND,
        event: 15 * MICROSECOND,
        samples: 32,
        ..Costs::NATIVE
    };
    pub(super) const PROGRAM: Costs = Costs {
        budget: 60 * SECOND,
        trial: 0,
        node: 20 * MILLISECOND,
        event: 50 * MICROSECOND,
        system_call: 40 * MICROSECOND,
        second: 0,
        samples: 1,
        runs_min: PROGRAM_RUNS_MIN,
    };
    pub(super) const REAL_TIME: Costs = Costs { second: SECOND, runs_min: 10, ..Costs::PROGRAM };
    pub(super) const BLACK_BOX: Costs =
        Costs { budget: 120 * SECOND, node: 300 * MILLISECOND, ..Costs::PROGRAM };

    /// Returns the number of runs that use up the budget, if `runs` runs have cost `work`.
    pub(super) fn affordable_runs(self, runs: u64, work: u64) -> u64 {
        self.rounded(self.budget * runs / work.max(1))
    }

    /// Returns a number of runs within the limits, with two significant digits.
    pub(super) fn rounded(self, runs: u64) -> u64 {
        let count = runs.clamp(self.runs_min, RUNS_MAX);
        let unit = 10_u64.pow(count.ilog10() - 1);
        count / unit * unit
    }

    /// Returns the estimated cost of a run with its continuation, apart from real time.
    pub(super) fn of_whole(self, scenario: &Scenario, run: &Run) -> u64 {
        let events = run.continuation.map_or(run.metrics.events, |end| end.events);
        self.of_run(scenario, events, SimDuration::ZERO)
    }

    /// Returns the estimated cost of one simulation.
    pub(super) fn of_run(self, scenario: &Scenario, events: u64, duration: SimDuration) -> u64 {
        let parts = [
            self.node.saturating_mul(scenario.nodes.into()),
            self.event.saturating_mul(events),
            (self.second / 1_000).saturating_mul(duration.as_nanos() / MILLISECOND),
        ];
        parts.into_iter().fold(0, u64::saturating_add)
    }
}
