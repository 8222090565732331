//! The results of checkers.

use super::{Measurement, Moment};
use crate::id::NodeId;
use crate::summary::pluralize;

/// The result of a checker at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum CheckResult {
    /// The property held. The string summarizes the evidence: `4 of 4 correct nodes delivered {"hello"}`.
    Held(String),
    /// The property was violated.
    Violated(Violation),
    /// The result is inconclusive: the run ended before the deadline of a pending obligation.
    Pending(String),
    /// The run contained no event that the property applies to.
    NotExercised,
    /// The measurements of an observer that collects metrics instead of checking a property. Empty if there was nothing
    /// to measure.
    Measured(Vec<Measurement>),
}

impl CheckResult {
    /// Returns `Held` with a count such as `2 deliveries`, or `NotExercised` if `count` is 0. `noun` is the singular
    /// form.
    #[must_use]
    pub fn held(count: u64, noun: &str) -> CheckResult {
        match count {
            0 => CheckResult::NotExercised,
            count => CheckResult::Held(pluralize(count, noun)),
        }
    }
}

/// A violation of a property.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Violation {
    /// The event that violated the property, or that created the obligation that was not met.
    pub since: Moment,
    /// An earlier event that conflicts with this one, such as the first of two executions of the same call.
    pub conflicts_with: Option<Moment>,
    /// The event that introduced the affected item, such as the publication of a record. Explanations use this event
    /// when the causal chain of the violation does not include it, for example because records are batched.
    pub origin: Option<Moment>,
    /// A short description, such as `node 1 delivered {"hello"}`.
    pub message: String,
    /// The nodes that violated the property or were affected by the violation.
    pub nodes: Vec<NodeId>,
    /// Whether the obligation was met after its deadline, rather than never.
    pub is_late: bool,
}

impl Violation {
    /// Creates a violation by `nodes`. `since` is the violating event, or the event that created the unmet obligation.
    #[must_use]
    pub fn new(since: Moment, nodes: &[NodeId], message: String) -> Self {
        Violation {
            since,
            conflicts_with: None,
            origin: None,
            message,
            nodes: nodes.to_vec(),
            is_late: false,
        }
    }
}
