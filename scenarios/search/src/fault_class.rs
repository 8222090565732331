//! Determines which classes of fault a failure needs, so that a frequent bug does not hide a rare
//! one.
//!
//! Lost and delayed messages have no class. A protocol cannot distinguish a partition from a pause
//! or from random loss, so one bug usually has all of these causes.

use engine::sim::InterleavingStep;
use format::Scenario;
use run::{CheckSelection, FaultClass, FaultSelection, Run, Trials, Variation, Weakening};

use super::policy::Policy;
use super::{Failure, FailureKind};

/// Sets [`Failure::needs`] for the failures of a run, by rerunning it without each class of faults.
pub(super) fn classify(scenario: &Scenario, run: &Run, failures: &mut [Failure]) {
    let is_classified = |it: &Failure| !it.is_metric() && it.kind != FailureKind::Nondeterminism;
    let properties = failures.iter().filter(|it| is_classified(it)).map(|it| it.property.as_str());
    // A panic may come from any checker.
    let checks = if run.panicked.is_some() {
        CheckSelection::All
    } else if run.late_failure().is_some() {
        CheckSelection::with_continuation(scenario, properties)
    } else {
        CheckSelection::only(properties)
    };
    let mut trials = Trials::new(scenario);
    for failure in failures.iter_mut().filter(|it| is_classified(it)) {
        let mut applied: Vec<Weakening> = Vec::new();
        let mut survives = |weakening| {
            let faults = FaultSelection::Without([&applied[..], &[weakening]].concat());
            let variation = Variation { faults, checks: checks.clone(), ..Variation::default() };
            let fails = failure.occurs_in(trials.get(&variation));
            applied.extend(fails.then_some(weakening));
            fails
        };
        let has_restarts = run.metrics.counters.recoveries > 0 || run.late_failure().is_some();
        // A permanent fault could itself violate a liveness property.
        let can_isolate = !failure.is_liveness() || run.crashed.is_empty();
        let needed = |class| match class {
            _ if survives(Weakening::Remove(class)) => None,
            FaultClass::Crash if can_isolate && survives(Weakening::IsolateInsteadOfCrash) => None,
            FaultClass::Crash
                if has_restarts
                    && (failure.is_liveness() && run.crashed.is_empty()
                        || !survives(Weakening::Remove(FaultClass::Restart))) =>
            {
                Some(FaultClass::Restart)
            }
            class => Some(class),
        };
        failure.needs = classes_in(scenario, run).into_iter().filter_map(needed).collect();
    }
}

/// Returns the classes of the faults that fired in a run.
fn classes_in(scenario: &Scenario, run: &Run) -> Vec<FaultClass> {
    let fired = run.faults.iter().filter(|it| it.has_fired());
    let mut classes: Vec<_> = fired.filter_map(|it| FaultClass::of(scenario, it.number)).collect();
    let mut steps = scenario.interleaving.iter().flat_map(|it| &it.steps);
    classes.extend(steps.any(InterleavingStep::crashes).then_some(FaultClass::Crash));
    classes.extend((run.metrics.counters.duplicated > 0).then_some(FaultClass::Duplication));
    classes.extend((!scenario.network.checksum).then_some(FaultClass::Corruption));
    classes.sort();
    classes.dedup();
    classes
}

/// Returns whether a run has `failure` and still needs its classes of fault, so that shrinking
/// cannot turn a rare bug into a frequent one.
pub(super) fn fails_for_same_reason(scenario: &Scenario, run: &Run, failure: &Failure) -> bool {
    failure.occurs_in(run) && remaining_needs(scenario, run, failure) == failure.needs
}

/// Returns those of the classes of fault of `failure` that a run with this failure still needs.
pub(super) fn remaining_needs(
    scenario: &Scenario,
    run: &Run,
    failure: &Failure,
) -> Vec<FaultClass> {
    // Any fault changes the timing of a black box, so its failure can appear to need more than it
    // does.
    if failure.needs.is_empty() || Policy::of(scenario).uses_only_timed_faults {
        return failure.needs.clone();
    }
    let mut found = [failure.clone()];
    classify(scenario, run, &mut found);
    failure.needs.iter().copied().filter(|it| found[0].needs.contains(it)).collect()
}
