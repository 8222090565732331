//! What the runs of a search have shown, and which failures belong together.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use scenarios::search::Failure;

/// So many runs with the same failure are made small; the smallest stays.
pub(super) const BEST: usize = 4;

/// What the runs of a search have shown.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) runs: u64,
    /// So many more could not be.
    pub(super) senseless: u64,
    pub(super) undecided: u64,
    /// The first run that was undecided, and why.
    pub(super) open: Option<(u64, String)>,
    pub(super) failures: BTreeMap<Failure, Found>,
    /// The goals of the search that some run has reached.
    pub(super) reached: BTreeSet<String>,
    pub(super) marks: BTreeSet<&'static str>,
    /// Faults of the scenario that never made a difference; none before the first run.
    pub(super) idle: Option<Vec<String>>,
}

/// The runs in which a failure was.
#[derive(Default)]
pub(super) struct Found {
    /// In their order.
    pub(super) runs: Vec<u64>,
    /// A few of them, those in which something broke soonest: after how many events, and the run.
    pub(super) best: Vec<(u64, u64)>,
    /// How much was broken before it, in all of them.
    pub(super) before: usize,
}

impl Found {
    /// The first run.
    pub(super) fn first(&self) -> u64 {
        self.runs.first().copied().unwrap_or_default()
    }

    /// `in 3 of 100 runs (the first is run 5)`
    pub(super) fn told(&self, all: u64) -> String {
        let first = match self.runs.len() {
            1 => "it is",
            _ => "the first is",
        };
        let (times, run) = (self.runs.len(), self.first());
        format!("in {times} of {all} runs ({first} run {run})")
    }
}

/// A failure, and others that were only where it was: most often they have the same cause.
pub(super) struct Group {
    pub(super) failure: Failure,
    pub(super) found: Found,
    pub(super) others: Vec<(Failure, Found)>,
}

impl Group {
    /// The runs to make small, each with how it fails. If they are few, other failures may do as well that all of them have.
    pub(super) fn best(&self) -> Vec<(u64, &Failure)> {
        let is_as_common = |found: &&Found| found.runs.len() == self.found.runs.len();
        let others = self.others.iter().map(|(failure, found)| (found, failure));
        let all = std::iter::once((&self.found, &self.failure)).chain(others);
        let all = all.filter(|(found, _)| is_as_common(found));
        let runs = all.flat_map(|(found, failure)| {
            let best = found.best.iter();
            best.map(move |(_, run)| (*run, failure))
        });
        runs.take(BEST).collect()
    }

    /// Lets this failure of the group stand for all.
    pub(super) fn stands_for_all(&mut self, failure: &Failure) {
        let mut others = self.others.iter_mut();
        if let Some((other, found)) = others.find(|(other, _)| other == failure) {
            std::mem::swap(other, &mut self.failure);
            std::mem::swap(found, &mut self.found);
        }
    }
}

/// Puts the failures of the same runs together. What breaks most often comes first, and then what breaks earlier in a run.
pub(super) fn together(failures: BTreeMap<Failure, Found>) -> Vec<Group> {
    let mut all: Vec<(Failure, Found)> = failures.into_iter().collect();
    all.sort_by_key(|(_, found)| (Reverse(found.runs.len()), found.before));
    let mut groups: Vec<Group> = Vec::new();
    for (failure, found) in all {
        let is_with = |group: &&mut Group| {
            let has = |run| group.found.runs.binary_search(run).is_ok();
            // A figure that is too high explains no broken promise.
            group.failure.is_figure == failure.is_figure && found.runs.iter().all(has)
        };
        match groups.iter_mut().find(is_with) {
            Some(group) => group.others.push((failure, found)),
            None => groups.push(Group {
                failure,
                found,
                others: Vec::new(),
            }),
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(promise: &str, is_figure: bool) -> Failure {
        Failure::named(promise, is_figure)
    }

    /// One mistake often breaks several promises: it is reported once.
    #[test]
    fn failures_of_the_same_runs_are_together() {
        let found = |runs: &[u64], before| Found {
            runs: runs.to_vec(),
            before,
            ..Found::default()
        };
        let all = BTreeMap::from([
            (failure("effect", false), found(&[2, 5, 9], 3)),
            (failure("cause", false), found(&[2, 5, 9], 0)),
            (failure("seldom", false), found(&[5], 2)),
            (failure("another", false), found(&[3], 0)),
            (failure("messages <= 5", true), found(&[9], 0)),
        ]);
        let groups = together(all);
        let told: Vec<_> = groups
            .iter()
            .map(|group| (group.failure.promise.as_str(), group.others.len()))
            .collect();
        assert_eq!(told, [("cause", 2), ("another", 0), ("messages <= 5", 0)]);
    }
}
