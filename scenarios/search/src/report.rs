//! The counts of a search, and its distinct failures.
//!
//! Merging the reports of the shards of a search gives the report of the unsharded search.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use format::{Assertion, AssertionKind};
use run::report::NoteCounts;
use serde::{Deserialize, Serialize};

use super::{Coverage, Doubt, DoubtKind, Failure, Goal, Search, Trial};

/// Number of runs that are shrunk before a failure counts as the same as a known one.
const MAX_SHRINK_CANDIDATES: usize = 4;

/// The number of runs below which a pass is weak evidence.
pub(super) const FEW_RUNS: u64 = 50;

/// The aggregated results of the runs of one scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchReport {
    /// Number of executed runs.
    pub runs: u64,
    /// Number of runs without random faults.
    pub fault_free_runs: u64,
    /// Number of runs that ended once they had settled, or before the late end of a fault.
    pub settled_runs: u64,
    /// Number of runs with longer deadlines or none, such as random walks.
    pub relaxed_runs: u64,
    /// Number of those runs that ended before an assertion was decided.
    pub undecided_relaxed_runs: u64,
    /// Number of runs with the fault that the scenario's `fault_model` names.
    #[serde(default)]
    pub stated_fault_runs: u64,
    /// Number of runs with at least one failure.
    pub failed_runs: u64,
    /// Number of runs that had no failure, but did not decide some assertion.
    pub inconclusive_runs: u64,
    /// Number of the inconclusive runs that decided every assertion that they exercised.
    pub unexercised_runs: u64,
    /// Number of those runs in which a random fault crashed a node.
    pub unexercised_runs_with_crash: u64,
    /// Number of runs that were skipped because their scenarios are invalid.
    pub skipped_runs: u64,
    /// The lowest number of a skipped run.
    pub first_skipped_run: Option<u64>,
    /// The fingerprint of all runs that took the full time, if they are identical.
    pub common_fingerprint: Option<u64>,
    /// The reasons why runs were inconclusive, in ascending order.
    #[doc(hidden)]
    pub doubts: Vec<(Doubt, Occurrences)>,
    /// The lowest number of a run with a failure.
    pub first_failing_run: Option<u64>,
    /// The first inconclusive run, and the reason.
    pub first_inconclusive: Option<(u64, String)>,
    /// The first run whose third-party code could not run to the end, and the reason. Such a search
    /// never passes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_hosting_error: Option<(u64, String)>,
    /// The first run that left the protocol's implied property undecided, and the reason. Such a
    /// search never passes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_suspect: Option<(u64, String)>,
    /// Whether the runs with the search's faults check at least one assertion.
    pub has_assertions: bool,
    /// The enabled assertions, in the order of the scenario.
    #[doc(hidden)]
    pub assertions: Vec<CheckedAssertion>,
    /// The goals that no run reached.
    pub unreached_goals: Vec<Goal>,
    /// The assertions that programs have declared, each with whether some run has satisfied it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parts: BTreeMap<String, bool>,
    /// The notes of the runs, without those that the search's own faults make routine.
    #[doc(hidden)]
    pub notes: NoteCounts,
    /// The number of runs that reached each fault family, message kind and mark.
    #[doc(hidden)]
    pub coverage: Coverage,
    /// Each distinct sequence of failures within one run, in ascending order.
    failure_patterns: Vec<(Vec<Failure>, Occurrences)>,
}

/// An assertion of a search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedAssertion {
    /// The name of the property, or the text of any other assertion.
    pub name: String,
    /// Whether it held or was violated in some run.
    pub is_decided: bool,
}

impl CheckedAssertion {
    /// Returns an assertion before the first run.
    #[must_use]
    pub fn new(assertion: &Assertion) -> CheckedAssertion {
        let name = match &assertion.kind {
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                property
            }
            _ => &assertion.text,
        };
        CheckedAssertion { name: name.clone(), is_decided: false }
    }
}

/// The runs in which a failure or a doubt occurred.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occurrences {
    /// Number of runs.
    pub runs: u64,
    /// The lowest run number.
    pub first_run: u64,
    /// The shortest runs, as pairs of event count and run number.
    shortest_runs: Vec<(u64, u64)>,
}

/// A main failure, and the failures that occurred only in runs that also had the main failure. All
/// of them usually have the same cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureGroup {
    /// The main failure.
    pub failure: Failure,
    /// The runs that had the main failure.
    pub occurrences: Occurrences,
    /// The other failures.
    pub related_failures: Vec<(Failure, Occurrences)>,
}

impl SearchReport {
    /// Returns the report of a search before its first run.
    #[must_use]
    #[doc(hidden)]
    pub fn new(search: &Search<'_>) -> SearchReport {
        let scenario = search.scenario;
        let enabled = scenario.expect.iter().filter(|it| it.is_enabled());
        SearchReport {
            has_assertions: scenario.expect.iter().any(|it| search.checks(it)),
            assertions: enabled.map(CheckedAssertion::new).collect(),
            unreached_goals: search.goals(),
            coverage: Coverage::new(search),
            ..SearchReport::default()
        }
    }

    /// Adds the result of a run. The order of the runs does not matter.
    #[doc(hidden)]
    pub fn add(&mut self, run: u64, trial: Trial) {
        if !trial.is_settled {
            self.add_fingerprint(Some(trial.fingerprint));
        }
        self.runs += 1;
        self.fault_free_runs += u64::from(!trial.has_random_faults);
        self.settled_runs += u64::from(trial.is_settled);
        self.stated_fault_runs += u64::from(trial.has_stated_fault);
        self.add_decided(trial.decided);
        self.relaxed_runs += u64::from(trial.is_relaxed);
        let is_undecided = trial.doubts.iter().any(|it| it.kind == DoubtKind::Undecided);
        self.undecided_relaxed_runs += u64::from(trial.is_relaxed && is_undecided);
        let occurrence = || Occurrences {
            runs: 1,
            first_run: run,
            shortest_runs: vec![(trial.events_to_failure, run)],
        };
        if let Some(reason) = trial.inconclusive
            && trial.failures.is_empty()
        {
            self.inconclusive_runs += 1;
            let is_unexercised = trial.doubts.iter().all(|it| it.kind == DoubtKind::NotExercised);
            if is_unexercised && !trial.has_hosting_error {
                self.unexercised_runs += 1;
                self.unexercised_runs_with_crash += u64::from(trial.has_random_crash);
            }
            if trial.has_hosting_error {
                keep_lowest(&mut self.first_hosting_error, (run, reason.clone()));
            }
            if trial.is_suspect {
                keep_lowest(&mut self.first_suspect, (run, reason.clone()));
            }
            keep_lowest(&mut self.first_inconclusive, (run, reason));
            for doubt in &trial.doubts {
                self.add_doubt(doubt, &occurrence());
            }
        }
        self.unreached_goals.retain(|it| !trial.reached_goals.contains(&it.assertion));
        self.add_parts(&trial.parts);
        self.notes.merge(&trial.notes);
        self.coverage.add(&trial.reached);
        if !trial.failures.is_empty() {
            self.add_pattern(&trial.failures, &occurrence());
        }
    }

    /// Returns the number of runs that were not relaxed. Only they can be inconclusive.
    #[must_use]
    pub const fn full_runs(&self) -> u64 {
        self.runs.saturating_sub(self.relaxed_runs)
    }

    /// Returns an assertion that only a few full runs exercised, and less than a tenth of them.
    pub(super) fn rarely_exercised(&self) -> Option<&str> {
        let is_rare = |(doubt, it): &&(Doubt, Occurrences)| {
            let exercising = self.full_runs().saturating_sub(it.runs);
            doubt.kind == DoubtKind::NotExercised
                && exercising < FEW_RUNS
                && exercising.saturating_mul(10) < self.full_runs()
        };
        self.doubts.iter().find(is_rare).map(|(doubt, _)| doubt.subject.as_str())
    }

    /// Adds a run whose scenario is invalid.
    pub(super) fn skip(&mut self, run: u64) {
        self.skipped_runs += 1;
        keep_lowest(&mut self.first_skipped_run, run);
    }

    /// Adds the report of another shard of the same search. The order of the shards does not
    /// matter.
    pub fn merge(&mut self, other: &SearchReport) {
        let skipped_runs = self.skipped_runs.saturating_add(other.skipped_runs);
        let first_skipped_run = lowest(&self.first_skipped_run, &other.first_skipped_run);
        if self.runs == 0 {
            self.clone_from(other);
        } else if other.runs > 0 {
            if other.runs > other.settled_runs {
                self.add_fingerprint(other.common_fingerprint);
            }
            for (own, other) in [
                (&mut self.runs, other.runs),
                (&mut self.fault_free_runs, other.fault_free_runs),
                (&mut self.settled_runs, other.settled_runs),
                (&mut self.stated_fault_runs, other.stated_fault_runs),
                (&mut self.relaxed_runs, other.relaxed_runs),
                (&mut self.undecided_relaxed_runs, other.undecided_relaxed_runs),
                (&mut self.inconclusive_runs, other.inconclusive_runs),
                (&mut self.unexercised_runs, other.unexercised_runs),
                (&mut self.unexercised_runs_with_crash, other.unexercised_runs_with_crash),
            ] {
                *own = own.saturating_add(other);
            }
            self.add_decided(other.assertions.iter().map(|it| it.is_decided));
            self.first_inconclusive = lowest(&self.first_inconclusive, &other.first_inconclusive);
            self.first_hosting_error =
                lowest(&self.first_hosting_error, &other.first_hosting_error);
            self.first_suspect = lowest(&self.first_suspect, &other.first_suspect);
            for (doubt, occurrences) in &other.doubts {
                self.add_doubt(doubt, occurrences);
            }
            self.unreached_goals.retain(|it| other.unreached_goals.contains(it));
            self.add_parts(&other.parts);
            self.notes.merge(&other.notes);
            self.coverage.merge(&other.coverage);
            for (failures, occurrences) in &other.failure_patterns {
                self.add_pattern(failures, occurrences);
            }
        }
        self.skipped_runs = skipped_runs;
        self.first_skipped_run = first_skipped_run;
    }

    /// Replaces a failure in all runs with the `new` ones, because shrinking has shown that it
    /// needs other classes of fault.
    pub fn reclassify(&mut self, old: &Failure, new: &[Failure]) {
        self.failed_runs = 0;
        for (failures, occurrences) in std::mem::take(&mut self.failure_patterns) {
            let replaced = failures
                .iter()
                .flat_map(|it| if it == old { new } else { std::slice::from_ref(it) });
            self.add_pattern(&Vec::from_iter(replaced.cloned()), &occurrences);
        }
    }

    fn add_pattern(&mut self, failures: &[Failure], occurrences: &Occurrences) {
        self.failed_runs = self.failed_runs.saturating_add(occurrences.runs);
        let first = self.first_failing_run.unwrap_or(u64::MAX);
        self.first_failing_run = Some(first.min(occurrences.first_run));
        let patterns = &mut self.failure_patterns;
        match patterns.binary_search_by(|(it, _)| it[..].cmp(failures)) {
            Ok(index) => patterns[index].1.merge(occurrences),
            Err(index) => patterns.insert(index, (failures.to_vec(), occurrences.clone())),
        }
    }

    /// Adds the common fingerprint of full runs that have not been counted yet.
    fn add_fingerprint(&mut self, fingerprint: Option<u64>) {
        let is_first = self.runs == self.settled_runs;
        let is_common = is_first || fingerprint == self.common_fingerprint;
        self.common_fingerprint = if is_common { fingerprint } else { None };
    }

    fn add_decided(&mut self, decided: impl IntoIterator<Item = bool>) {
        for (assertion, is_decided) in self.assertions.iter_mut().zip(decided) {
            assertion.is_decided |= is_decided;
        }
    }

    fn add_parts(&mut self, parts: &BTreeMap<String, bool>) {
        for (name, is_satisfied) in parts {
            *self.parts.entry(name.clone()).or_default() |= is_satisfied;
        }
    }

    /// Returns the declared assertions that no run has satisfied.
    pub fn unsatisfied_parts(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter(|it| !it.1).map(|it| it.0.as_str())
    }

    /// Returns whether every run so far has ended with an error.
    pub(super) fn has_only_errors(&self) -> bool {
        self.doubts.iter().any(|(doubt, it)| doubt.kind == DoubtKind::Error && it.runs == self.runs)
    }

    fn add_doubt(&mut self, doubt: &Doubt, occurrences: &Occurrences) {
        match self.doubts.binary_search_by(|(it, _)| it.cmp(doubt)) {
            Ok(index) => self.doubts[index].1.merge(occurrences),
            Err(index) => self.doubts.insert(index, (doubt.clone(), occurrences.clone())),
        }
    }

    /// Groups the failures that occur in the same runs. The groups are sorted by frequency, and
    /// then by how early their failure occurs within a run.
    #[must_use]
    pub fn failure_groups(&self) -> Vec<FailureGroup> {
        let mut totals: BTreeMap<&Failure, (Occurrences, u64)> = BTreeMap::new();
        for (failures, occurrences) in &self.failure_patterns {
            // Two assertions of one property have the same failure, which counts once per run.
            let mut seen = BTreeSet::new();
            for (position, failure) in (0..).zip(failures.iter().filter(|it| seen.insert(*it))) {
                let (_, preceding) = totals
                    .entry(failure)
                    .and_modify(|(total, _)| total.merge(occurrences))
                    .or_insert_with(|| (occurrences.clone(), 0));
                *preceding = preceding.saturating_add(occurrences.runs.saturating_mul(position));
            }
        }
        let mut totals: Vec<_> = totals.into_iter().collect();
        totals.sort_by_key(|(_, (total, preceding))| (Reverse(total.runs), *preceding));
        let mut groups: Vec<FailureGroup> = Vec::new();
        for (failure, (occurrences, _)) in totals {
            let failure = failure.clone();
            // A run that needs the faults of several known failures shows no new class of fault.
            let is_known = |class| {
                groups.iter().any(|it| {
                    it.failure.needs_less_than(&failure) && it.failure.needs.contains(class)
                })
            };
            let is_combination = failure.needs.iter().all(is_known);
            match groups.iter_mut().find(|it| {
                self.explains(&it.failure, &failure)
                    || is_combination && it.failure.needs_less_than(&failure)
            }) {
                Some(group) => group.related_failures.push((failure, occurrences)),
                None => {
                    groups.push(FailureGroup { failure, occurrences, related_failures: Vec::new() })
                }
            }
        }
        groups
    }

    /// Returns whether every run with `effect` also had `cause`. A violated metric bound and a
    /// violated property never explain each other.
    fn explains(&self, cause: &Failure, effect: &Failure) -> bool {
        let mut patterns = self.failure_patterns.iter();
        cause.is_metric() == effect.is_metric()
            && patterns.all(|(it, _)| it.contains(cause) || !it.contains(effect))
    }
}

fn keep_lowest<T: Ord>(lowest: &mut Option<T>, value: T) {
    if lowest.as_ref().is_none_or(|it| value < *it) {
        *lowest = Some(value);
    }
}

fn lowest<T: Clone + Ord>(first: &Option<T>, second: &Option<T>) -> Option<T> {
    first.iter().chain(second).min().cloned()
}

impl Occurrences {
    fn merge(&mut self, other: &Occurrences) {
        self.runs = self.runs.saturating_add(other.runs);
        self.first_run = self.first_run.min(other.first_run);
        self.shortest_runs.extend(&other.shortest_runs);
        self.shortest_runs.sort();
        self.shortest_runs.truncate(MAX_SHRINK_CANDIDATES);
    }
}

impl FailureGroup {
    /// Returns the main failure, followed by the related ones.
    pub fn failures(&self) -> impl Iterator<Item = (&Failure, &Occurrences)> {
        let related = self.related_failures.iter().map(|(it, runs)| (it, runs));
        [(&self.failure, &self.occurrences)].into_iter().chain(related)
    }

    /// Returns the numbers of the shortest runs of the main failure, which are the ones to shrink.
    pub fn shrink_candidates(&self) -> impl Iterator<Item = u64> {
        self.occurrences.shortest_runs.iter().map(|(_, run)| *run)
    }

    /// Returns whether a minimized scenario with this failure shows the group's bug: the failure is
    /// the main one, or the violation of another property in some of the same runs.
    #[must_use]
    pub fn is_shown_by(&self, failure: &Failure) -> bool {
        *failure == self.failure
            || self
                .related_failures
                .iter()
                .any(|(it, _)| it == failure && !self.failure.needs_less_than(it))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use run::report::Note;

    use super::*;
    use crate::FailureKind;

    /// Each letter is a failure, and `m` is that of a metric.
    fn report<'a>(runs: impl Iterator<Item = (u64, &'a str)>) -> SearchReport {
        let mut report = SearchReport::default();
        for (seed, letters) in runs {
            let kind = |it| {
                if it == 'm' { FailureKind::Metric } else { FailureKind::Liveness }
            };
            let failures = letters.chars().map(|it| Failure::new(&it.to_string(), kind(it)));
            report.add(
                seed,
                Trial {
                    seed,
                    fingerprint: seed / 9,
                    is_settled: seed % 4 == 1,
                    failures: failures.collect(),
                    events_to_failure: seed % 7,
                    inconclusive: (seed % 5 == 0).then(String::new),
                    notes: NoteCounts::of_run(
                        (seed % 3 == 0).then_some(Note::TooLarge { messages: seed }).as_slice(),
                    ),
                    doubts: vec![Doubt {
                        subject: (seed % 2).to_string(),
                        kind: crate::DoubtKind::Undecided,
                    }],
                    ..Trial::default()
                },
            );
        }
        report
    }

    /// One bug often violates several properties, but is reported once.
    #[test]
    fn failures_in_the_same_runs_are_grouped() {
        let groups = report((1..).zip(["cb", "aa", "cbd", "", "cbm"])).failure_groups();
        let summary: Vec<_> = groups
            .iter()
            .map(|it| (&*it.failure.property, it.occurrences.runs, it.related_failures.len()))
            .collect();
        assert_eq!(summary, [("c", 3, 2), ("a", 1, 0), ("m", 1, 0)]);
    }

    proptest! {
        #[test]
        fn merged_shards_equal_the_unsharded_search(
            runs in prop::collection::vec("[abcm]{0,3}", 0..30),
            shards in 1..9_u64,
        ) {
            let runs = (1..).zip(runs.iter().map(String::as_str));
            let mut merged = SearchReport::default();
            for shard in 0..shards {
                merged.merge(&report(runs.clone().filter(|(run, _)| run % shards == shard)));
            }
            prop_assert_eq!(merged, report(runs));
        }
    }
}
