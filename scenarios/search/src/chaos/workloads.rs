//! Generates runs whose workload has another size, or another mix of operations.

use format::{RequestSchedule, Scenario, WorkloadEntry};
use kernel::time::SimDuration;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::relaxed::{has_relaxed_runs, is_safety};

/// The percentages of the timed runs whose workload has another size, and another mix.
const RESIZED_PERCENT: u32 = 15;
const MIXED_PERCENT: u32 = 10;
/// The size at which a bug that needs many requests has the best chance.
const LARGER: WorkloadSize = WorkloadSize::Times(4);
/// The sizes of a workload.
const SIZES: [WorkloadSize; 4] =
    [WorkloadSize::AtMost(1), WorkloadSize::AtMost(2), WorkloadSize::AtMost(4), LARGER];

/// The changes that a search can make to the repeated entries of a workload. It never omits a single
/// request, on which the others often rely, as on one that opens a session.
#[derive(Clone, Debug)]
pub(crate) struct Workloads {
    /// The sizes that change some entry.
    sizes: Vec<WorkloadSize>,
    /// The positions of the entries that a run can omit.
    optional: Vec<usize>,
    entries: usize,
}

/// The changes that one run makes to the workload.
#[derive(Clone, Debug, Default)]
pub(crate) struct WorkloadChange {
    /// The size of each repeated entry.
    pub(crate) size: Option<WorkloadSize>,
    /// The positions of the omitted entries. Progress may need them, so such a run checks only
    /// safety.
    pub(crate) omitted: Vec<usize>,
}

/// A change to the number of requests per node of a workload entry. It keeps their rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WorkloadSize {
    AtMost(u64),
    Times(u64),
}

impl Workloads {
    /// Returns the changes that the scenario's assertions allow, if there are any.
    pub(crate) fn new(scenario: &Scenario) -> Option<Workloads> {
        let workload = &scenario.workload;
        let changes = |size: &WorkloadSize| {
            workload.iter().any(|entry| size.apply(&entry.schedule, scenario) != entry.schedule)
        };
        let sizes = Vec::from_iter(SIZES.into_iter().filter(changes));
        let has_safety = scenario.expect.iter().any(|assertion| is_safety(scenario, assertion));
        let is_optional = |position: &usize| {
            let is_repeated =
                matches!(workload[*position].schedule, RequestSchedule::Repeated { .. });
            is_repeated && has_safety && workload.len() > 1
        };
        let optional = Vec::from_iter((0..workload.len()).filter(is_optional));
        let is_possible = has_relaxed_runs(scenario) && !(sizes.is_empty() && optional.is_empty());
        is_possible.then_some(Workloads { sizes, optional, entries: workload.len() })
    }

    /// Returns whether the workload of a saved `run` has one of the other sizes of that of `base`.
    pub(crate) fn has_resized(&self, base: &Scenario, run: &Scenario) -> bool {
        let schedules = |scenario: &Scenario| {
            Vec::from_iter(scenario.workload.iter().map(|entry| entry.schedule.clone()))
        };
        let stated = schedules(base);
        let (stated_counts, stated_ends) = counts_and_ends(&stated);
        let (counts, ends) = counts_and_ends(&schedules(run));
        let has_counts_of = |size: &WorkloadSize| {
            let resized = Vec::from_iter(stated.iter().map(|schedule| size.apply(schedule, base)));
            counts_and_ends(&resized).0 == counts
        };
        let is_longer = ends.iter().zip(&stated_ends).any(|(end, stated)| end > stated);
        (counts != stated_counts || is_longer) && self.sizes.iter().any(has_counts_of)
    }

    /// Generates the change of a run, unless it keeps the workload.
    pub(super) fn generate(&self, rng: &mut ChaCha8Rng) -> Option<WorkloadChange> {
        let choice = rng.random_range(0..100);
        if choice < RESIZED_PERCENT {
            let size = *self.sizes.choose(rng)?;
            return Some(WorkloadChange { size: Some(size), omitted: Vec::new() });
        }
        if choice >= RESIZED_PERCENT + MIXED_PERCENT || self.optional.is_empty() {
            return None;
        }
        // As in swarm testing (Groce et al. 2012), an operation that undoes another is then absent.
        let mut omitted = Vec::new();
        while omitted.is_empty() || omitted.len() == self.entries {
            omitted.clone_from(&self.optional);
            omitted.retain(|_| rng.random_ratio(1, 2));
        }
        let is_larger = self.sizes.contains(&LARGER) && rng.random_ratio(1, 2);
        Some(WorkloadChange { size: is_larger.then_some(LARGER), omitted })
    }
}

/// Returns the `count` and the `until` of each repeated entry.
fn counts_and_ends(schedules: &[RequestSchedule]) -> (Vec<Option<u64>>, Vec<Option<SimDuration>>) {
    let limits = schedules.iter().filter_map(|schedule| match schedule {
        RequestSchedule::Repeated { count, until, .. } => Some((*count, *until)),
        RequestSchedule::Once { .. } => None,
    });
    limits.unzip()
}

impl WorkloadChange {
    /// Returns whether the run has another workload.
    pub(crate) const fn is_some(&self) -> bool {
        self.size.is_some() || !self.omitted.is_empty()
    }

    /// Returns whether the result is surely valid. A larger workload can be too large.
    pub(super) const fn is_always_valid(&self) -> bool {
        !matches!(self.size, Some(WorkloadSize::Times(_)))
    }

    /// Replaces `workload` with that of `base` plus the changes.
    pub(super) fn apply(&self, base: &Scenario, workload: &mut Vec<WorkloadEntry>) {
        if *workload != base.workload {
            workload.clone_from(&base.workload);
        }
        for position in self.omitted.iter().rev() {
            workload.remove(*position);
        }
        if let Some(size) = self.size {
            for entry in workload {
                entry.schedule = size.apply(&entry.schedule, base);
            }
        }
    }
}

impl WorkloadSize {
    fn apply(self, schedule: &RequestSchedule, base: &Scenario) -> RequestSchedule {
        let mut resized = schedule.clone();
        let RequestSchedule::Repeated { from, until, count, .. } = &mut resized else {
            return resized;
        };
        match self {
            WorkloadSize::AtMost(limit) => *count = Some(count.unwrap_or(limit).min(limit)),
            WorkloadSize::Times(factor) => {
                *count = count.map(|count| count.saturating_mul(factor));
                *until = until.map(|until| {
                    let length = until.saturating_sub(*from).saturating_mul(factor);
                    from.saturating_add(length).min(latest_end(base, until)).max(until)
                });
            }
        }
        resized
    }
}

/// Returns the time to which an entry that ends at `until` can be extended.
fn latest_end(base: &Scenario, until: SimDuration) -> SimDuration {
    let starts_later = |entry: &WorkloadEntry| match entry.schedule {
        RequestSchedule::Once { at } | RequestSchedule::Repeated { from: at, .. } => at >= until,
    };
    if base.workload.iter().any(starts_later) {
        // A later phase, such as a final flush, can rely on the pause before it.
        until
    } else if base.has_default_end() {
        SimDuration::MAX
    } else {
        base.stop.at
    }
}
