//! Generates runs whose workload has another size, or another mix of operations.

use format::{RequestInterval, RequestSchedule, Scenario, WorkloadEntry};
use kernel::time::SimDuration;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use run::percentile;

use super::relaxed::{has_relaxed_runs, is_safety, progress_needs_workload};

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
    progress_needs_workload: bool,
    /// The positions of the entries that a run can omit.
    optional: Vec<usize>,
    entries: usize,
}

/// The changes that one run makes to the workload.
#[derive(Clone, Debug, Default)]
pub(crate) struct WorkloadChange {
    /// The size of each repeated entry.
    pub(crate) size: Option<WorkloadSize>,
    /// The positions of the omitted entries.
    pub(crate) omitted: Vec<usize>,
    /// Whether the run checks only safety. Progress may need every entry, or one that follows the
    /// others, such as a final flush.
    pub(crate) excuses_progress: bool,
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
        let stated = schedules(scenario);
        let has_safety = scenario.expect.iter().any(|assertion| is_safety(scenario, assertion));
        let progress_needs_workload = progress_needs_workload(scenario);
        if progress_needs_workload && !has_safety {
            return None;
        }
        let sizes =
            Vec::from_iter(SIZES.into_iter().filter(|size| size.resize(scenario) != stated));
        let is_optional = |position: &usize| {
            let is_repeated =
                matches!(workload[*position].schedule, RequestSchedule::Repeated { .. });
            is_repeated && has_safety && workload.len() > 1
        };
        let optional = Vec::from_iter((0..workload.len()).filter(is_optional));
        let is_possible = has_relaxed_runs(scenario) && !(sizes.is_empty() && optional.is_empty());
        is_possible.then_some(Workloads {
            sizes,
            progress_needs_workload,
            optional,
            entries: workload.len(),
        })
    }

    /// Generates the change of a run, unless it keeps the workload.
    pub(super) fn generate(&self, rng: &mut ChaCha8Rng) -> Option<WorkloadChange> {
        let choice = rng.random_range(0..100);
        if choice < RESIZED_PERCENT {
            let size = *self.sizes.choose(rng)?;
            let excuses_progress = self.progress_needs_workload;
            return Some(WorkloadChange {
                size: Some(size),
                omitted: Vec::new(),
                excuses_progress,
            });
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
        Some(WorkloadChange { size: is_larger.then_some(LARGER), omitted, excuses_progress: true })
    }
}

/// Returns whether the workload of a saved `run` has another size than that of `base`, as one of a
/// search can.
pub(crate) fn is_resized(base: &Scenario, run: &Scenario) -> bool {
    let (stated_counts, stated_ends) = counts_and_ends(&schedules(base));
    let (counts, ends) = counts_and_ends(&schedules(run));
    let has_counts_of = |size: &WorkloadSize| {
        let mut pairs = counts.iter().zip(&stated_counts);
        pairs.all(|(count, stated)| count == stated || *count == size.count(*stated))
    };
    let is_longer = ends.iter().zip(&stated_ends).any(|(end, stated)| end > stated);
    has_relaxed_runs(base)
        && counts.len() == stated_counts.len()
        && (counts != stated_counts || is_longer)
        && SIZES.iter().any(has_counts_of)
}

fn schedules(scenario: &Scenario) -> Vec<RequestSchedule> {
    Vec::from_iter(scenario.workload.iter().map(|entry| entry.schedule.clone()))
}

/// Returns the `count` and the `until` of each repeated entry.
fn counts_and_ends(schedules: &[RequestSchedule]) -> (Vec<Option<u64>>, Vec<Option<SimDuration>>) {
    let limits = schedules.iter().filter_map(|schedule| match schedule {
        RequestSchedule::Repeated { count, until, .. } => Some((*count, *until)),
        RequestSchedule::Once { .. } => None,
    });
    limits.unzip()
}

/// Returns the time of the last request that the `count` of an entry allows, if responses take no
/// time and each interval is a typical one.
pub(super) fn last_counted_request(schedule: &RequestSchedule) -> Option<SimDuration> {
    let (every, from, count) = match schedule {
        RequestSchedule::Once { at } => return Some(*at),
        RequestSchedule::Repeated { every, from, count, .. } => (every, from, (*count)?),
    };
    let interval = match every {
        RequestInterval::Period(interval) | RequestInterval::Poisson(interval) => *interval,
        RequestInterval::Random(delay) | RequestInterval::ClosedLoop { think: delay, .. } => {
            delay.sampler().map_or(SimDuration::ZERO, |sampler| percentile(&sampler, 50))
        }
    };
    Some(from.saturating_add(interval.saturating_mul(count.saturating_sub(1))))
}

/// Returns the estimated end of an entry.
fn end(schedule: &RequestSchedule) -> SimDuration {
    let until = match schedule {
        RequestSchedule::Once { .. } => None,
        RequestSchedule::Repeated { until, .. } => *until,
    };
    until.into_iter().chain(last_counted_request(schedule)).min().unwrap_or(SimDuration::MAX)
}

const fn start(schedule: &RequestSchedule) -> SimDuration {
    match schedule {
        RequestSchedule::Once { at } | RequestSchedule::Repeated { from: at, .. } => *at,
    }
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
        if let Some(size) = self.size {
            for (entry, schedule) in workload.iter_mut().zip(size.resize(base)) {
                entry.schedule = schedule;
            }
        }
        for position in self.omitted.iter().rev() {
            workload.remove(*position);
        }
    }
}

impl WorkloadSize {
    /// Returns the schedules of the entries of `base` at this size.
    fn resize(self, base: &Scenario) -> Vec<RequestSchedule> {
        let mut resized = schedules(base);
        let mut starts = Vec::from_iter(resized.iter().map(start));
        starts.sort();
        let latest_end = if base.has_default_end() { SimDuration::MAX } else { base.stop.at };
        for schedule in &mut resized {
            let stated_end = end(schedule);
            let RequestSchedule::Repeated { from, until, count, .. } = schedule else { continue };
            if let WorkloadSize::Times(factor) = self {
                // A later phase, such as a final flush, can rely on the pause before it.
                let later_starts = starts.len() - starts.partition_point(|at| *at < stated_end);
                if later_starts > usize::from(*from >= stated_end) {
                    continue;
                }
                *until = until.map(|until| {
                    let length = until.saturating_sub(*from).saturating_mul(factor);
                    from.saturating_add(length).min(latest_end).max(until)
                });
            }
            *count = self.count(*count);
        }
        resized
    }

    fn count(self, stated: Option<u64>) -> Option<u64> {
        match self {
            WorkloadSize::AtMost(limit) => Some(stated.unwrap_or(limit).min(limit)),
            WorkloadSize::Times(factor) => stated.map(|count| count.saturating_mul(factor)),
        }
    }
}
