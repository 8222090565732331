//! The identity of a failure, which determines whether two runs fail in the same way.

use format::AssertionClass;
use kernel::time::Moment;
use run::{AssertionResult, Run, Verdict};
use serde::{Deserialize, Serialize};

use super::FaultClass;

/// One way in which a run can fail. It does not depend on the wording of any message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Failure {
    /// The name of the property, the text of the metric assertion, `panic`, `determinism` or
    /// `test`.
    pub property: String,
    /// The kind of failure.
    pub kind: FailureKind,
    /// The classes of fault that the failure needs, in ascending order. Only a search determines
    /// them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<FaultClass>,
}

/// The kind of a [`Failure`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    /// An event violated the property. Holds the name of the violation's kind, which is empty if
    /// the checker has only one.
    Safety(String),
    /// An obligation was not met by its deadline.
    Liveness,
    /// A metric violated its bound. Such a bound is set by the scenario and is not a protocol
    /// guarantee.
    Metric,
    /// The protocol panicked. Holds its [identity](run::ProtocolPanic::identity), if it has one.
    Panic(Option<String>),
    /// Two runs with the same seed differed.
    Nondeterminism,
    /// The code of a scripted test failed, for example in an `assert!`.
    Test,
}

impl Failure {
    /// Creates a failure of a property.
    #[must_use]
    pub fn new(property: &str, kind: FailureKind) -> Failure {
        Failure { property: property.to_owned(), kind, needs: Vec::new() }
    }

    /// Returns the unexpected violations of a run, earliest first, because an earlier violation may
    /// cause later ones.
    #[must_use]
    pub fn from_run(run: &Run) -> Vec<Failure> {
        Failure::from_results(run, run.assertions.iter())
    }

    /// Returns the failure of two runs with the same seed that differ.
    pub(super) fn nondeterminism() -> Failure {
        Failure::new("determinism", FailureKind::Nondeterminism)
    }

    /// Like [`Failure::from_run`], for some of the run's assertions.
    pub(super) fn from_results<'r>(
        run: &Run,
        results: impl Iterator<Item = &'r AssertionResult>,
    ) -> Vec<Failure> {
        if run.verdict == Verdict::Nondeterministic {
            return vec![Failure::nondeterminism()];
        }
        if let Some(panicked) = run.panicked.as_ref().filter(|it| !it.is_hosting_error) {
            let name = if panicked.is_exception { "exception" } else { "panic" };
            return vec![Failure::new(
                name,
                FailureKind::Panic(panicked.identity().map(str::to_owned)),
            )];
        }
        let mut violated: Vec<_> =
            results.filter(|it| it.is_violation() && !it.expects_violation).collect();
        violated.sort_by_key(|it| it.violating_event().map_or(u64::MAX, |moment| moment.event));
        violated.into_iter().map(Failure::from_result).collect()
    }

    /// Returns whether a run has this failure, for any cause.
    #[must_use]
    pub fn occurs_in(&self, run: &Run) -> bool {
        Failure::from_run(run)
            .iter()
            .any(|it| (&it.property, &it.kind) == (&self.property, &self.kind))
    }

    /// Returns whether an event after `stop.at` causes this failure in a run.
    pub(super) fn is_late_in(&self, run: &Run) -> bool {
        let is_after_stop = |event: Moment| event.at.as_nanos() > run.metrics.virtual_time_ns;
        let is_late = |it: &AssertionResult| {
            it.outlasts_run
                && (it.violating_event().is_some()
                    || it.decisive_event().is_some_and(is_after_stop))
                && Failure::from_result(it).property == self.property
        };
        run.late_failure().is_some()
            && (run.panicked.is_some() || run.assertions.iter().any(is_late))
    }

    /// Returns whether `other` is the same failure, and needs all of its classes of fault and more.
    #[must_use]
    pub fn needs_less_than(&self, other: &Failure) -> bool {
        (&self.property, &self.kind) == (&other.property, &other.kind)
            && self.needs.len() < other.needs.len()
            && self.needs.iter().all(|it| other.needs.contains(it))
    }

    /// Describes the failure as a predicate of its run, such as `violates agreement`.
    #[must_use]
    pub fn describe(&self) -> String {
        let action = match self.kind {
            FailureKind::Panic(_) => "ends with an error".to_owned(),
            FailureKind::Nondeterminism => "differs from its repetition".to_owned(),
            FailureKind::Test => "fails the test".to_owned(),
            _ => format!("violates {}", self.property),
        };
        action + &self.describe_needs()
    }

    /// Describes [`Failure::needs`] as a suffix, such as `, triggered by a restart`. It is empty if
    /// there are none.
    #[must_use]
    pub fn describe_needs(&self) -> String {
        let prefixes = std::iter::once(", triggered by").chain(std::iter::repeat(" and"));
        prefixes.zip(&self.needs).map(|(prefix, class)| format!("{prefix} {class}")).collect()
    }

    pub(super) fn from_result(result: &AssertionResult) -> Failure {
        let violation = result.violation.as_ref();
        let violation = if result.class != AssertionClass::Metric { violation } else { None };
        match violation {
            None => Failure::new(&result.text, FailureKind::Metric),
            Some(it) if result.violating_event().is_some() => {
                Failure::new(&result.subject, FailureKind::Safety(it.kind.0.to_owned()))
            }
            Some(_) => Failure::new(&result.subject, FailureKind::Liveness),
        }
    }

    /// Returns whether a metric violated its bound.
    #[must_use]
    pub fn is_metric(&self) -> bool {
        self.kind == FailureKind::Metric
    }

    pub(super) fn is_liveness(&self) -> bool {
        self.kind == FailureKind::Liveness
    }
}
