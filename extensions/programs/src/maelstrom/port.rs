//! The port of Maelstrom's clients, and its requests.

use std::collections::BTreeMap;
use std::fmt;

use kernel::prelude::*;
use macros::payload;

use super::generator::Generator;
use super::{Indication, Operation, Workload};

/// The number of attempts at each final operation. One can fail because of a stale connection.
pub(super) const ATTEMPTS: u8 = 3;

/// The port between Maelstrom's clients and the property checkers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MaelstromPort;

impl Port for MaelstromPort {
    type Request = Request;
    type Indication = Indication;
}

/// An operation, with the parameters from which its repetitions are generated.
#[payload(Display)]
pub struct Request {
    /// The operation.
    pub operation: Operation,
    /// The number of the repetition.
    pub(super) number: u64,
    /// The parameters of the random arguments.
    pub(super) generator: Generator,
    /// The attempt, if this is a final operation.
    pub(super) attempt: Option<Attempt>,
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.attempt {
            None => write!(f, "{}", self.operation),
            Some(attempt) => write!(f, "{} ({attempt})", self.operation),
        }
    }
}

/// An attempt at a final operation.
#[payload]
#[display("final, attempt {number}")]
pub(super) struct Attempt {
    /// The number, from 1 to [`ATTEMPTS`].
    pub number: u8,
    /// Whether a success lets the client finish.
    pub is_last_operation: bool,
    /// For a poll, the first offset of each log. The default is 0.
    pub offsets: BTreeMap<u64, i64>,
    /// A fault that is still in effect, so that a failure proves nothing.
    pub permanent_fault: Option<String>,
}

impl Request {
    /// Reports a request that does not belong to `workload`.
    pub(crate) fn check(&self, reader: &dyn Reader, workload: Workload) {
        if self.generator.mix.is_some_and(|it| it != workload) {
            reader.error(
                ErrorKind::Conflict,
                "workload",
                "this is not the protocol's workload",
                format!("expected `{workload}`"),
            );
        } else if !workload.accepts(&self.operation) {
            let title = format!("the workload `{workload:?}` has no operation `{self}`");
            let label = format!("expected {}", workload.operations().join(", "));
            reader.error(ErrorKind::Unsupported, "do", title, label);
        }
    }
}
