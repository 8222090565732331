//! The identity of a failure, which determines whether two runs fail in the same way.

use serde::{Deserialize, Serialize};

use crate::format::AssertionClass;
use crate::run::{AssertionResult, Run, Verdict};

/// One way in which a run can fail. It does not depend on the wording of any message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Failure {
    /// The name of the property, the text of the metric assertion, `panic` or `determinism`.
    pub property: String,
    /// The kind of failure.
    pub kind: FailureKind,
}

/// The kind of a [`Failure`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    /// An event violated the property. Holds the name of the violation's kind, which is empty if the checker has only one.
    Safety(String),
    /// An obligation was not met by its deadline.
    Liveness,
    /// A metric violated its bound. Such a bound is set by the scenario and is not a protocol guarantee.
    Metric,
    /// The protocol panicked. Holds the source location, if it is known.
    Panic(Option<String>),
    /// Two runs with the same seed differed.
    Nondeterminism,
}

impl Failure {
    /// Creates a failure of a property.
    #[must_use]
    pub fn new(property: &str, kind: FailureKind) -> Failure {
        Failure {
            property: property.to_owned(),
            kind,
        }
    }

    /// Returns the unexpected violations of a run, earliest first, because an earlier violation may cause later ones.
    #[must_use]
    pub fn from_run(run: &Run) -> Vec<Failure> {
        if run.verdict == Verdict::Nondeterministic {
            return vec![Failure::new("determinism", FailureKind::Nondeterminism)];
        }
        if let Some(panicked) = &run.panicked {
            return vec![Failure::new(
                "panic",
                FailureKind::Panic(panicked.location.clone()),
            )];
        }
        let results = run.assertions.iter();
        let mut violated: Vec<_> = results
            .filter(|it| it.is_violation() && !it.expects_violation)
            .collect();
        violated.sort_by_key(|it| it.violating_event().map_or(u64::MAX, |moment| moment.event));
        violated.into_iter().map(Failure::from_result).collect()
    }

    fn from_result(result: &AssertionResult) -> Failure {
        let violation = result.violation.as_ref();
        match violation.filter(|_| result.class != AssertionClass::Metric) {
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
