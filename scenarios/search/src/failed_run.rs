//! A failed run as the search found it, before any shrinking.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use format::{Scenario, StopConditions};
use kernel::time::SimDuration;
use run::report::wrap;
use run::{AssertionResult, Run};

use crate::failure::Failure;
use crate::steps::run_without_explanations;

/// The factor of the deadlines in a random walk or with a resized workload. It is a heuristic, and
/// equals the factor of the largest workload.
pub(crate) const DEADLINE_FACTOR: u64 = 4;

/// The extension of a run that is the regression test in place of its minimized scenario.
pub const ORIGINAL_EXTENSION: &str = "original.ron";

/// A difference between a run and its scenario, other than a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunChange {
    /// Each repeated workload entry has at most this many requests per node.
    FewerRequests(u64),
    /// Each repeated workload entry has this multiple of its `count` and of its duration.
    MoreRequests(u64),
    /// Some repeated workload entries are absent.
    OmittedEntries,
    /// A random walk has selected the requests.
    ReorderedRequests,
    /// A random walk has kept the requests and their order, but not their times.
    UntimedRequests,
    /// The deadlines are longer.
    LongerDeadlines,
}

impl RunChange {
    /// Makes the report of a changed run name the deadlines of the user's file too.
    pub fn note_in(self, scenario: &mut Scenario) {
        if self == RunChange::LongerDeadlines {
            for assertion in &mut scenario.environment.expect {
                let stated = |checked: SimDuration| checked.as_nanos() / DEADLINE_FACTOR;
                assertion.stated_deadline =
                    assertion.deadline().map(stated).map(SimDuration::from_nanos);
            }
        }
    }
}

impl fmt::Display for RunChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the search ")?;
        match self {
            RunChange::FewerRequests(limit) => {
                write!(f, "limited each `count` in the workload to {limit}")?
            }
            RunChange::MoreRequests(factor) => {
                write!(f, "made each repeated entry of the workload up to {factor} times as long")?
            }
            RunChange::OmittedEntries => f.write_str("omitted some entries of the workload")?,
            RunChange::ReorderedRequests => {
                f.write_str("may have reordered or omitted requests of the workload")?
            }
            RunChange::UntimedRequests => {
                return f.write_str(
                    "ignored the times of the requests, as after a long pause; if the protocol \
                     need not tolerate that, add `chaos: (except: [Pauses])`",
                );
            }
            RunChange::LongerDeadlines => {
                return write!(f, "multiplied each deadline of this run by {DEADLINE_FACTOR}");
            }
        }
        f.write_str(
            "; if the protocol needs the stated workload, add `chaos: (except: [Workloads])` \
             and delete this failure",
        )
    }
}

/// A run with a failure.
#[derive(Debug)]
pub struct FailedRun {
    /// The failure.
    pub failure: Failure,
    /// The search's changes that can matter for this failure.
    pub(crate) changes: Vec<RunChange>,
    /// The scenario, whose `stop.at` includes the violation.
    pub(crate) scenario: Scenario,
    pub(crate) run: Run,
    /// Whether `stop.at` had to be extended.
    pub(crate) is_extended: bool,
}

impl FailedRun {
    /// Runs a scenario that has `failure`.
    pub(crate) fn new(
        scenario: Scenario,
        failure: &Failure,
        mut changes: Vec<RunChange>,
    ) -> FailedRun {
        changes.retain(|change| match change {
            RunChange::FewerRequests(_)
            | RunChange::MoreRequests(_)
            | RunChange::OmittedEntries => true,
            RunChange::ReorderedRequests => {
                failure.is_liveness() || operations(&scenario).len() > 1
            }
            RunChange::UntimedRequests | RunChange::LongerDeadlines => failure.is_liveness(),
        });
        let mut run = run_without_explanations(&scenario, false);
        let extended =
            if failure.is_late_in(&run) { run.extend_to_failure(&scenario) } else { None };
        if let Some(extended) = &extended {
            run = run_without_explanations(extended, false);
        }
        FailedRun {
            failure: failure.clone(),
            changes,
            is_extended: extended.is_some(),
            scenario: extended.unwrap_or(scenario),
            run,
        }
    }

    /// Returns the first line of the violation or the panic.
    #[must_use]
    pub fn message(&self) -> &str {
        failure_message(&self.run, |it| self.is_violated(it)).unwrap_or_default()
    }

    /// Returns the contents of a scenario file that will be saved in `directory`, which must exist.
    #[must_use]
    pub fn text_in(&self, directory: &Path) -> String {
        header(ORIGINAL, &self.failure, &self.changes) + &self.regression_test().text_in(directory)
    }

    fn is_violated(&self, result: &AssertionResult) -> bool {
        result.is_violation() && Failure::from_result(result).property == self.failure.property
    }

    /// Returns the scenario with only the violated assertion, and those on which its events depend.
    pub(crate) fn regression_test(&self) -> Scenario {
        let mut test = self.scenario.clone().without_annotations();
        // A panic may come from any checker.
        if self.run.assertions.iter().any(|it| self.is_violated(it)) {
            let mut results = self.run.assertions.iter();
            test.environment.expect.retain(|assertion| {
                results.next().is_some_and(|it| self.is_violated(it))
                    || self.scenario.is_timed_by(assertion)
            });
            test.environment.expect_violation.clear();
        }
        // A corrected protocol may need more events than the search allowed.
        let default = StopConditions::default_for(test.protocol.nodes);
        if !self.run.stop_reason.is_cut_short() && test.stop.events < default.events {
            let StopConditions { at, when, memory, .. } = test.stop;
            test.environment.stop = StopConditions { at, when, memory, ..default };
        }
        test
    }

    /// Like [`FailedRun::regression_test`], without the faults that had no effect. A replay can then
    /// warn of each fault that no longer fires.
    pub(crate) fn without_unfired_faults(&self) -> Scenario {
        let mut test = self.regression_test();
        let is_same = |candidate: &Scenario| {
            let run = run_without_explanations(candidate, false);
            self.failure.occurs_in(&run)
                && run.metrics.counters.messages == self.run.metrics.counters.messages
        };
        let fired = test.with_edited_faults(|position, _| {
            !self.run.faults.iter().any(|it| it.number.index() == position && it.is_vacuous())
        });
        if fired.faults.len() < test.faults.len() && fired.follows_upgrades_of(&test) {
            test = test.with(fired).ok().filter(is_same).unwrap_or(test);
        }
        for position in (0..test.network.delayed_messages.len()).rev() {
            let candidate = test.edited(|it| drop(it.network.delayed_messages.remove(position)));
            test = candidate.ok().filter(is_same).unwrap_or(test);
        }
        test
    }
}

/// Returns the first line of the first selected violation of a run, or else of its panic.
pub(crate) fn failure_message(
    run: &Run,
    is_selected: impl Fn(&AssertionResult) -> bool,
) -> Option<&str> {
    let violated = run.assertions.iter().find(|it| it.is_violation() && is_selected(it));
    let message = violated.map(|it| it.violation.as_ref().map_or(&it.detail, |it| &it.message));
    message.or(run.panicked.as_ref().map(|it| &it.message))?.lines().next()
}

/// Returns the names of the operations in a workload.
pub(crate) fn operations(scenario: &Scenario) -> BTreeSet<&str> {
    scenario.workload.iter().map(|it| it.operation.name).collect()
}

/// The title of a run that has not been shrunk.
pub(crate) const ORIGINAL: &str = "Original run";

/// Returns the comment that starts a saved failure.
pub(crate) fn header(title: &str, failure: &Failure, changes: &[RunChange]) -> String {
    let mut header = format!("// {title} that violates: {}\n", failure.property);
    header.extend(changes.iter().map(|it| wrap("// ", &format!("note: {it}"), "//   ")));
    header
}
