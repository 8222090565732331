//! Searches for a different, shorter run that fails in the same way.
//!
//! In a long run, every message may depend on all earlier ones. Nothing can then be removed, even
//! though a short failing run exists. Scott et al. (2016) explore alternative schedules for the
//! same reason.

use format::{Environment, RequestInterval, RequestSchedule, Scenario, TriggerSpec};

use super::Shrinker;

/// The number of received messages above which a run counts as long.
const LONG_RUN_MESSAGES: u64 = 30;

/// The number of alternative seeds to try.
const SEEDS: u64 = 200;
const SINGLE_FAULT_SEEDS: u64 = 30;

impl Shrinker<'_> {
    /// Searches for a seed that reproduces the failure of a long run with fewer messages. Tries
    /// halving the request rate first.
    pub(super) fn with_another_seed(&mut self, current: &Scenario) -> Option<Scenario> {
        if self.count_deliveries(current) <= LONG_RUN_MESSAGES {
            return None;
        }
        let slower = (0..current.workload.len()).filter_map(|entry| halve_rate(current, entry));
        let mut candidates = slower.chain([current.environment.clone()]);
        candidates.find_map(|candidate| self.find_shorter_run(current, candidate))
    }

    /// Searches for a seed with which one of the faults suffices. The others may only have shifted
    /// the timing.
    pub(super) fn with_single_fault(&mut self, current: &Scenario) -> Option<Scenario> {
        if current.faults.len() < 2 {
            return None;
        }
        let faults = (0..current.faults.len()).rev().cycle();
        (0..SINGLE_FAULT_SEEDS).zip(faults).find_map(|(seed, kept)| {
            let mut candidate = current.with_edited_faults(|position, _| position == kept);
            candidate.seed = seed;
            candidate.stop.at = self.duration;
            self.test(current, candidate)
        })
    }

    /// Replaces the link layer with an assumed link, which has no acknowledgments or
    /// retransmissions. Returns `None` unless the failure still occurs, and after fewer messages.
    pub(super) fn with_assumed_links(&mut self, current: &Scenario) -> Option<Scenario> {
        let guarantee = current.assumable_guarantee()?;
        // Convert event triggers to times, because a fault may be triggered by an acknowledgment,
        // which an assumed link never sends.
        let timed =
            self.replace_triggers_with_times(current, |it| matches!(it, TriggerSpec::When(_)));
        let mut candidate = timed.unwrap_or_else(|| current.environment.clone());
        candidate.assume_links(guarantee);
        self.find_shorter_run(current, candidate)
    }

    /// Returns `candidate` with the seed that fails after the fewest messages, or `None` if no seed
    /// needs fewer messages than `current`.
    fn find_shorter_run(
        &mut self,
        current: &Scenario,
        mut candidate: Environment,
    ) -> Option<Scenario> {
        // Liveness and metric failures have no violating event that could occur earlier.
        if self.failure.is_liveness() || self.failure.is_metric() {
            return None;
        }
        let mut fewest = self.count_deliveries(current);
        let mut best = None;
        for seed in [current.seed].into_iter().chain(0..SEEDS) {
            if self.should_stop() {
                break;
            }
            candidate.seed = seed;
            let Some(failed) = self.test(current, candidate.clone()) else { continue };
            let count = self.count_deliveries(&failed);
            if count < fewest {
                let shorter = self.stop_after_violation(&failed).unwrap_or(failed);
                candidate.stop = shorter.stop;
                fewest = count;
                best = Some(shorter);
            }
        }
        best
    }
}

/// Doubles the period of a workload entry. Returns `None` if the entry has no fixed period.
fn halve_rate(environment: &Environment, entry: usize) -> Option<Environment> {
    let mut slower = environment.clone();
    let RequestSchedule::Repeated { every: RequestInterval::Period(period), .. } =
        &mut slower.workload[entry].schedule
    else {
        return None;
    };
    *period = period.saturating_mul(2);
    Some(slower)
}
