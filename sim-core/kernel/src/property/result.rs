//! The results of checkers.

use core::fmt::Display;

use super::{Delayer, Measurement, Moment, Waiver};
use crate::id::NodeId;
use crate::spelling::Spelling;
use crate::summary::{pluralize, summary};
use crate::time::SimTime;

/// The result of a checker at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum CheckResult {
    /// The property held. The string summarizes the evidence:
    /// `4 of 4 correct nodes delivered {"hello"}`.
    Held(String),
    /// The property was violated.
    Violated(Violation),
    /// The result is inconclusive: the run ended before the deadline of a pending obligation.
    Pending(String),
    /// The run contained no event that the property applies to. The string is the reason:
    /// `no correct node delivered a message`.
    NotExercised(String),
    /// A fault removed the premise of every obligation.
    DoesNotApply(Waiver),
    /// The measurements of an observer that collects metrics instead of checking a property. Empty
    /// if there was nothing to measure.
    Measured(Vec<Measurement>),
}

impl CheckResult {
    /// Returns `Held` with a count such as `2 deliveries`, or `NotExercised` if `count` is 0.
    /// `noun` is the singular form.
    #[must_use]
    pub fn held(count: u64, noun: &str) -> CheckResult {
        match count {
            0 => CheckResult::NotExercised(format!("there was no {noun} to check")),
            count => CheckResult::Held(pluralize(count, noun)),
        }
    }
}

/// A gap in the evidence for a property that held, such as `writes were not tested after the last
/// fault`. The text is constant, so that a search can count the runs that have the gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Caveat(pub &'static str);

/// A violation of a property.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Violation {
    /// The way in which the property was violated. A search groups failures by property and kind,
    /// never by message.
    pub kind: ViolationKind,
    /// The affected messages, operations or values, as traces show them. A report shows the steps
    /// that mention one, and a rerun has the same failure only if they are equal.
    pub subjects: Vec<String>,
    /// The event that violated the property, or that created the obligation that was not met.
    pub since: Moment,
    /// An earlier event that conflicts with this one, such as the first of two executions of the
    /// same call.
    pub conflicts_with: Option<Moment>,
    /// A short description, such as `node 1 delivered {"hello"}`.
    pub message: String,
    /// The nodes that violated the property or were affected by the violation.
    pub nodes: Vec<NodeId>,
    /// The wait for the result, if an obligation was not met in time.
    pub wait: Option<Box<Wait>>,
}

/// The course of an obligation that was not met in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Wait {
    /// The trigger, or [`Moment::START`] if the obligation existed from the start.
    pub start: Moment,
    /// The deadline. `None` if only an idle system could violate the obligation.
    pub deadline: Option<Deadline>,
    /// The event that met the obligation after its deadline, if there was one.
    pub met: Option<Moment>,
    /// The later event at which a condition that must stay true was false.
    pub lapse: Option<Moment>,
}

/// The deadline of an obligation, and its origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Deadline {
    /// The last time at which a result counts.
    pub at: SimTime,
    /// The time from which the limit counts. It is after the trigger if a fault moved the deadline.
    pub calm_since: SimTime,
    /// The fault that ended at `calm_since`, if it is known.
    pub delayer: Option<Delayer>,
}

impl Violation {
    /// Creates a violation by `nodes`. `since` is the violating event, or the event that created
    /// the unmet obligation.
    #[must_use]
    pub fn new(since: Moment, nodes: &[NodeId], description: impl Into<Description>) -> Self {
        let Description { message, subjects } = description.into();
        Violation {
            kind: ViolationKind::default(),
            subjects,
            since,
            conflicts_with: None,
            message,
            nodes: nodes.to_vec(),
            wait: None,
        }
    }

    /// Returns whether an obligation was met after its deadline, rather than never.
    #[must_use]
    pub fn is_late(&self) -> bool {
        self.wait.as_ref().is_some_and(|wait| wait.met.is_some())
    }

    /// Sets the [kind](ViolationKind).
    #[must_use]
    pub const fn with_kind(mut self, name: &'static str) -> Self {
        self.kind = ViolationKind(name);
        self
    }
}

/// One of the ways in which a safety property can be violated, such as
/// `ViolationKind("aborted_read")`. Distinguish kinds only if they indicate different bugs. The
/// default kind has an empty name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ViolationKind(pub &'static str);

/// The message and the subjects of a [`Violation`]. A string converts into a description with only a
/// message.
#[derive(Clone, Debug)]
pub struct Description {
    pub(super) message: String,
    subjects: Vec<String>,
}

impl Description {
    /// Describes a violation that affects `subject`, which is a value or the ID of an operation.
    /// See [`Violation::subjects`].
    pub fn about(subject: impl Display, message: String) -> Description {
        Description::from(message).and_about(subject)
    }

    /// Adds another subject.
    #[must_use]
    pub fn and_about(mut self, subject: impl Display) -> Description {
        self.subjects.push(Spelling::Named.apply(|| summary(&subject)));
        self
    }
}

impl From<String> for Description {
    fn from(message: String) -> Description {
        Description { message, subjects: Vec::new() }
    }
}

impl From<&str> for Description {
    fn from(message: &str) -> Description {
        message.to_owned().into()
    }
}
