//! The port of Maelstrom's clients, and its requests.

use kernel::prelude::*;
use macros::payload;

use super::generator::Generator;
use super::{Indication, Operation, Workload};

/// The port between Maelstrom's clients and the property checkers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MaelstromPort;

impl Port for MaelstromPort {
    type Request = Request;
    type Indication = Indication;
}

/// An operation, with the parameters from which its repetitions are generated.
#[payload]
#[display("{operation}")]
pub struct Request {
    /// The operation.
    pub operation: Operation,
    /// The number of the repetition.
    pub(super) number: u64,
    /// The parameters of the random arguments.
    pub(super) generator: Generator,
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
