//! Aggregates the results of a search and groups related failures.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use scenarios::search::Failure;

/// Number of runs that are shrunk per failure. The smallest result is kept.
pub(super) const MAX_SHRINK_CANDIDATES: usize = 4;

/// The aggregated results of a search.
#[derive(Default)]
pub(super) struct SearchStats {
    pub(super) runs: u64,
    /// Number of runs that were skipped because their faults conflict.
    pub(super) skipped: u64,
    pub(super) inconclusive: u64,
    /// The first inconclusive run, and the reason.
    pub(super) first_inconclusive: Option<(u64, String)>,
    pub(super) failures: BTreeMap<Failure, Occurrences>,
    /// The goals (`sometimes` assertions and expected violations) that at least one run reached.
    pub(super) reached_goals: BTreeSet<String>,
    pub(super) marks: BTreeSet<&'static str>,
    /// The scenario's faults that never fired. `None` before the first run.
    pub(super) unfired_faults: Option<Vec<String>>,
}

/// The runs in which a given failure occurred.
#[derive(Default)]
pub(super) struct Occurrences {
    /// Run numbers, in ascending order.
    pub(super) runs: Vec<u64>,
    /// The shortest runs, as pairs of event count and run number.
    pub(super) shortest_runs: Vec<(u64, u64)>,
    /// Number of other failures that occurred earlier in the same run, summed over all of `runs`.
    pub(super) preceding_failures: usize,
}

impl Occurrences {
    /// Returns the lowest run number.
    pub(super) fn first_run(&self) -> u64 {
        self.runs.first().copied().unwrap_or_default()
    }

    /// Returns a summary such as `in 3 of 100 runs (the first is run 5)`.
    pub(super) fn summary(&self, all: u64) -> String {
        let first = match self.runs.len() {
            1 => "it is",
            _ => "the first is",
        };
        let (count, run) = (self.runs.len(), self.first_run());
        format!("in {count} of {all} runs ({first} run {run})")
    }
}

/// A main failure, together with the failures that occurred only in runs that also had the main failure. All of them
/// usually have the same cause.
pub(super) struct FailureGroup {
    pub(super) failure: Failure,
    pub(super) occurrences: Occurrences,
    pub(super) related_failures: Vec<(Failure, Occurrences)>,
}

impl FailureGroup {
    /// Returns the runs to shrink, each with its failure. The shortest runs of the main failure come first. If there
    /// are too few, adds the shortest runs of each related failure that occurred in exactly the same runs as the main
    /// one.
    pub(super) fn shrink_candidates(&self) -> Vec<(u64, &Failure)> {
        let is_as_common =
            |occurrences: &&Occurrences| occurrences.runs.len() == self.occurrences.runs.len();
        let others = self
            .related_failures
            .iter()
            .map(|(failure, occurrences)| (occurrences, failure));
        let all = std::iter::once((&self.occurrences, &self.failure)).chain(others);
        let all = all.filter(|(occurrences, _)| is_as_common(occurrences));
        let runs = all.flat_map(|(occurrences, failure)| {
            let shortest_runs = occurrences.shortest_runs.iter();
            shortest_runs.map(move |(_, run)| (*run, failure))
        });
        runs.take(MAX_SHRINK_CANDIDATES).collect()
    }

    /// Makes `failure` the main failure of the group.
    pub(super) fn set_main_failure(&mut self, failure: &Failure) {
        let mut others = self.related_failures.iter_mut();
        if let Some((other, occurrences)) = others.find(|(other, _)| other == failure) {
            std::mem::swap(other, &mut self.failure);
            std::mem::swap(occurrences, &mut self.occurrences);
        }
    }
}

/// Groups failures that occur in the same runs. Sorts the groups by frequency, then by how early the failure occurs in
/// a run.
pub(super) fn group_failures(failures: BTreeMap<Failure, Occurrences>) -> Vec<FailureGroup> {
    let mut all: Vec<(Failure, Occurrences)> = failures.into_iter().collect();
    all.sort_by_key(|(_, occurrences)| {
        (
            Reverse(occurrences.runs.len()),
            occurrences.preceding_failures,
        )
    });
    let mut groups: Vec<FailureGroup> = Vec::new();
    for (failure, occurrences) in all {
        let is_superset = |group: &&mut FailureGroup| {
            let contains_run = |run| group.occurrences.runs.binary_search(run).is_ok();
            // A failed metric assertion does not explain a property violation, so the two kinds are never grouped.
            group.failure.is_metric == failure.is_metric
                && occurrences.runs.iter().all(contains_run)
        };
        match groups.iter_mut().find(is_superset) {
            Some(group) => group.related_failures.push((failure, occurrences)),
            None => groups.push(FailureGroup {
                failure,
                occurrences,
                related_failures: Vec::new(),
            }),
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(property: &str, is_metric: bool) -> Failure {
        Failure::from_name(property, is_metric)
    }

    /// One bug often violates several properties, but is reported once.
    #[test]
    fn failures_in_the_same_runs_are_grouped() {
        let occurrences = |runs: &[u64], preceding_failures| Occurrences {
            runs: runs.to_vec(),
            preceding_failures,
            ..Occurrences::default()
        };
        let all = BTreeMap::from([
            (failure("effect", false), occurrences(&[2, 5, 9], 3)),
            (failure("cause", false), occurrences(&[2, 5, 9], 0)),
            (failure("seldom", false), occurrences(&[5], 2)),
            (failure("another", false), occurrences(&[3], 0)),
            (failure("messages <= 5", true), occurrences(&[9], 0)),
        ]);
        let groups = group_failures(all);
        let sizes: Vec<_> = groups
            .iter()
            .map(|group| {
                (
                    group.failure.property.as_str(),
                    group.related_failures.len(),
                )
            })
            .collect();
        assert_eq!(sizes, [("cause", 2), ("another", 0), ("messages <= 5", 0)]);
    }
}
