//! Establishes the causes of a failure by experiment: reruns the scenario with subsets of its
//! faults.
//!
//! The search is delta debugging (Zeller and Hildebrandt 2002, section 3). The result is 1-minimal:
//! the failure occurs with only these faults, and does not occur if any one of them is also removed.

use std::collections::BTreeSet;

use engine::sim::StopReason;
use engine::trace::FaultNumber;
use format::{Scenario, Timing};

use super::trials::{Budget, Trials};
use crate::execute::{CheckSelection, FaultSelection, Variation, own_marks};
use crate::explanation::{CitedFault, ExplanationNote};
use crate::judge::{AssertionResult, Run};
use crate::plan::FaultReport;
use crate::policy::Policy;

/// Number of events that the search can simulate.
const EVENTS_MAX: u64 = 1_000_000;
/// Number of reruns that the search can afford, however long the run is.
const RERUNS_MIN: u64 = 8;

/// The part of a run that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// The enabled assertion with this index.
    Assertion(usize),
    Panic,
}

impl Target {
    pub(super) fn result(self, run: &Run) -> Option<&AssertionResult> {
        match self {
            Target::Assertion(index) => run.assertions.get(index),
            Target::Panic => None,
        }
    }

    /// Returns the variation of `run` that checks only this target. A panic may come from any
    /// checker.
    pub(super) fn variation(self, scenario: &Scenario, run: &Run) -> Variation {
        let checks = self.result(run).map(|result| {
            let subject = [result.subject.as_str()];
            if result.outlasts_run || result.violating_event().is_some() {
                CheckSelection::with_continuation(scenario, subject)
            } else {
                CheckSelection::only(subject)
            }
        });
        Variation { checks: checks.unwrap_or_default(), ..Variation::default() }
    }

    /// Returns whether this part of a run has failed in any way.
    pub(super) fn has_failed(self, run: &Run) -> bool {
        match self {
            Target::Assertion(_) => self.result(run).is_some_and(AssertionResult::is_violation),
            Target::Panic => run.panicked.is_some(),
        }
    }

    /// Returns whether `rerun` fails in the same way as `original`.
    pub(super) fn recurs(self, original: &Run, rerun: &Run) -> bool {
        let kind = |run| {
            let result = self.result(run).filter(|it| it.is_violation())?;
            Some(result.violation.as_ref().map(|it| (it.kind, &it.subjects)))
        };
        let panics = [original, rerun].map(|run| run.panicked.as_ref().map(|it| it.identity()));
        kind(original) == kind(rerun) && panics[0] == panics[1]
    }
}

/// Returns the faults of a run in the order of their first effects.
fn faults_by_first_effect(run: &Run) -> Vec<&FaultReport> {
    let mut faults = Vec::from_iter(&run.faults);
    faults.sort_by_key(|it| it.first.map_or(u64::MAX, |moment| moment.event));
    faults
}

/// The result of the experiments on a failure.
pub(super) struct Causes {
    /// The numbers of the faults with which alone the failure occurs.
    pub(super) faults: BTreeSet<FaultNumber>,
    pub(super) notes: Vec<ExplanationNote>,
}

/// The result of a rerun with fewer faults.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rerun {
    FailsEqually,
    /// The assertion is violated, but for another message or in another way.
    FailsDifferently,
    DoesNotFail,
}

/// Finds the faults that a failure of `run` needs. Returns `None` if no fault had an effect.
pub(super) fn find(trials: &mut Trials<'_>, run: &Run, target: Target) -> Option<Causes> {
    let scenario = trials.scenario;
    let events = EVENTS_MAX.max(run.metrics.events.saturating_mul(RERUNS_MIN));
    let mut budget = Budget { runs: Policy::of(scenario).reruns_max, events };
    let mut rerun_with = |faults: &[&FaultReport]| {
        let faults = FaultSelection::Only(faults.iter().map(|it| it.number).collect());
        let variation = Variation { faults, ..target.variation(scenario, run) };
        let rerun = trials.get_within(&variation, &mut budget)?;
        if target.recurs(run, rerun) {
            Some(Rerun::FailsEqually)
        } else if target.has_failed(rerun) {
            Some(Rerun::FailsDifferently)
        } else {
            // A run that another violation has ended shows nothing.
            (rerun.stop_reason != StopReason::Violation).then_some(Rerun::DoesNotFail)
        }
    };
    let marks = own_marks(scenario);
    let mut all = faults_by_first_effect(run);
    all.retain(|fault| !marks.contains(&fault.number));
    let fired = Vec::from_iter(all.iter().copied().filter(|it| it.has_fired()));
    if fired.is_empty() {
        return None;
    }
    // A fault that never fired could otherwise take the place of the one that caused the failure.
    let are_enough = fired.len() == all.len() || rerun_with(&fired) == Some(Rerun::FailsEqually);
    let mut causes = if are_enough { fired } else { all.clone() };
    let is_minimal =
        minimize(&mut causes, &mut |it| Some(rerun_with(it)? == Rerun::FailsEqually)).is_some();
    let mut removals = Vec::new();
    for cause in run.faults.iter().filter(|it| causes.contains(it)) {
        let rest = Vec::from_iter(all.iter().copied().filter(|it| it.number != cause.number));
        let result = if is_minimal { rerun_with(&rest) } else { None };
        removals.push((CitedFault { id: cause.id.clone(), ..CitedFault::default() }, result));
    }
    let faults = causes.iter().map(|it| it.number).collect();
    Some(Causes { faults, notes: describe(scenario, &removals) })
}

/// Describes the causes, given the result of removing each one from the scenario, if it is known.
fn describe(scenario: &Scenario, removals: &[(CitedFault, Option<Rerun>)]) -> Vec<ExplanationNote> {
    let having =
        |result| Vec::from_iter(removals.iter().filter(|it| it.1 == result).map(|it| it.0.clone()));
    let faults = Vec::from_iter(removals.iter().map(|it| it.0.clone()));
    if faults.is_empty() {
        return vec![ExplanationNote::NoFaultNeeded { kept: kept_disturbances(scenario) }];
    }
    if !having(None).is_empty() {
        return vec![ExplanationNote::CandidateFaults { faults }];
    }
    if !having(Some(Rerun::FailsEqually)).is_empty() {
        return vec![ExplanationNote::SufficientFaults { faults }];
    }
    let mut notes = Vec::new();
    let necessary = having(Some(Rerun::DoesNotFail));
    if !necessary.is_empty() {
        notes.push(ExplanationNote::NecessaryFaults { faults: necessary });
    }
    let incidental = having(Some(Rerun::FailsDifferently));
    if !incidental.is_empty() {
        notes.push(ExplanationNote::IncidentalFaults { faults: incidental });
    }
    notes
}

/// Names the disturbances that no rerun removes.
fn kept_disturbances(scenario: &Scenario) -> Vec<String> {
    let is_unstable = matches!(scenario.timing, Timing::PartiallySynchronous { .. });
    let latencies = is_unstable.then_some("the latencies before the network stabilizes");
    let attackers = (!own_marks(scenario).is_empty()).then_some("the attacker's own behavior");
    latencies.into_iter().chain(attackers).map(str::to_owned).collect()
}

/// Removes items while `fails` holds, the last ones first. Returns `None` as soon as `fails` does.
fn minimize<T: Clone>(
    items: &mut Vec<T>,
    fails: &mut dyn FnMut(&[T]) -> Option<bool>,
) -> Option<()> {
    let mut size = items.len();
    while !items.is_empty() {
        let before = items.len();
        let mut end = items.len();
        while end > 0 {
            let start = end.saturating_sub(size);
            let rest = [&items[..start], &items[end..]].concat();
            if fails(&rest)? {
                *items = rest;
            }
            end = start;
        }
        if size == 1 && items.len() == before {
            break;
        }
        size = size.min(items.len()).div_ceil(2);
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::minimize;

    /// Tests every predicate over the subsets of four items that holds for the whole set.
    #[test]
    fn result_is_sufficient_and_has_no_redundant_item() {
        for table in 0x8000..=u16::MAX {
            let fails = |set: u8| table >> set & 1 == 1;
            let mut items = vec![1_u8, 2, 4, 8];
            minimize(&mut items, &mut |it| Some(fails(it.iter().sum()))).unwrap();
            let set = items.iter().sum();
            assert!(fails(set) && items.iter().all(|item| !fails(set - item)));
        }
    }
}
