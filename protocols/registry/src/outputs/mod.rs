//! The `outputs` assertion, which matches the indications of any port by their fields.

mod checker;
mod converter;
mod matcher;
mod node_outputs;
mod pattern;

use kernel::id::NodeId;
use kernel::property::RunEnd;
use kernel::time::{SimDuration, SimTime};

pub(crate) use checker::OutputChecker;
pub(crate) use converter::Converter;
pub use pattern::Pattern;

/// The operands of an `outputs` assertion.
#[derive(Clone, Debug, PartialEq)]
pub struct OutputExpectation {
    /// The nodes whose outputs the assertion is about.
    pub subject: Subject,
    /// The output to look for.
    pub pattern: Pattern,
    /// The exact number of matching outputs at each node. By default, there must be at least one.
    pub times: Option<u64>,
    /// The deadline, measured from the start of the run.
    pub within: Option<SimDuration>,
    /// The time after which outputs do not count. Only an assertion that forbids an output has one.
    pub limit: Option<TimeLimit>,
}

/// The nodes whose outputs count.
#[derive(Clone, Debug, PartialEq)]
pub enum Subject {
    /// Each of these nodes, in ascending order, even if it is faulty.
    Listed(Vec<NodeId>),
    /// Each node. A faulty one needs no output.
    Every,
    /// At least one node.
    Some,
}

/// A period from the start of the run. Unlike a deadline, it is never extended by a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeLimit {
    /// The period up to and including this time.
    Within(SimTime),
    /// The period up to, but not including, this time.
    Before(SimTime),
}

impl TimeLimit {
    fn includes(self, at: SimTime) -> bool {
        match self {
            TimeLimit::Within(limit) => at <= limit,
            TimeLimit::Before(limit) => at < limit,
        }
    }

    /// Returns whether no more output can occur in the period.
    fn is_over(self, end: &RunEnd) -> bool {
        let has_passed = match self {
            TimeLimit::Within(limit) => end.has_passed(limit),
            TimeLimit::Before(limit) => end.at >= limit,
        };
        has_passed || end.idle_since.is_some()
    }
}
