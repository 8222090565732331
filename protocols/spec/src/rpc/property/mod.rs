//! Properties of remote calls, and their checkers.
//!
//! Checkers identify a call by its [`IdempotencyKey`](super::IdempotencyKey). A node is *untrusted* if it is Byzantine
//! or excluded from the assertion. A client is *correct* for a call if it is trusted and has not crashed since the call
//! started. Checkers ignore the indications of untrusted clients, and never report an execution on an untrusted server
//! as a violation.
//!
//! The checkers assume a well-formed history. A call starts once, at the client that its key identifies, before any
//! server executes it. It ends at most once, in the same incarnation of that client.

mod at_most_once_effect;
mod availability;
mod call_metrics;
mod call_set;
mod deadline_respected;
mod every_call_answered;
mod exactly_once_effect;
#[cfg(test)]
mod harness;
mod honest_outcome;
mod latency;
mod linearizability;
mod no_lost_call;
mod observer;
mod single_writer;

use alloc::boxed::Box;

use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::Rpc;
use super::service::Service;
pub use at_most_once_effect::AtMostOnceEffect;
pub use availability::Availability;
pub use call_metrics::CallMetrics;
pub use deadline_respected::DeadlineRespected;
pub use every_call_answered::EveryCallAnswered;
pub use exactly_once_effect::ExactlyOnceEffect;
pub use honest_outcome::HonestOutcome;
pub use latency::Latency;
pub use linearizability::{
    IllegalResponse, Linearizability, Operation, Response, STEPS, STEPS_PER_CALL, Verdict, check,
    check_within,
};
pub use no_lost_call::NoLostCall;
pub use single_writer::SingleWriter;

/// The properties that a scenario can assert for remote calls.
pub const ASSERTABLE: &[PropertyInfo] = &[
    PropertyInfo {
        name: "at_most_once_effect",
        number: "",
        kind: PropertyKind::Safety,
        description: "No call takes effect twice, on any server. Repeating a logged effect at recovery does not count.",
    },
    PropertyInfo {
        name: "exactly_once_effect",
        number: "",
        kind: PropertyKind::Liveness,
        description: "Every call that succeeds or starts at a correct client eventually takes effect exactly once, and no server loses an effect.",
    },
    PropertyInfo {
        name: "no_lost_call",
        number: "",
        kind: PropertyKind::Liveness,
        description: "Every call that starts at a correct client is eventually executed.",
    },
    PropertyInfo {
        name: "every_call_answered",
        number: "",
        kind: PropertyKind::Liveness,
        description: "Every call that is submitted to a correct client starts and eventually ends with some outcome.",
    },
    PropertyInfo {
        name: "honest_outcome",
        number: "",
        kind: PropertyKind::Safety,
        description: "If a call succeeds, a server executed it and sent that response. If it is rejected or fails, no correct \
            server ever executes it.",
    },
    PropertyInfo {
        name: "deadline_respected",
        number: "",
        kind: PropertyKind::Safety,
        description: "A call ends by its deadline, provided that the client's clock is accurate.",
    },
    PropertyInfo {
        name: "single_writer",
        number: "",
        kind: PropertyKind::Safety,
        description: "No write under an older lease takes effect after one under a later lease.",
    },
    PropertyInfo {
        name: "linearizability",
        number: "",
        kind: PropertyKind::Safety,
        description: "Each call appears to take effect atomically between its invocation and its response.",
    },
];

/// Returns the checker for the property `name`, or `None` if the name is unknown. No RPC checker depends on the number
/// of nodes.
#[must_use]
pub fn checker<S: Service>(name: &str, _nodes: u32) -> Option<Box<dyn Property<Rpc<S>>>> {
    Some(match name {
        "at_most_once_effect" => Box::new(AtMostOnceEffect::new()),
        "exactly_once_effect" => Box::new(ExactlyOnceEffect::<S>::new()),
        "no_lost_call" => Box::new(NoLostCall::<S>::new()),
        "every_call_answered" => Box::new(EveryCallAnswered::<S>::new()),
        "honest_outcome" => Box::new(HonestOutcome::<S>::new()),
        "deadline_respected" => Box::new(DeadlineRespected::<S>::new()),
        "single_writer" => Box::new(SingleWriter::new()),
        "linearizability" => Box::new(Linearizability::<S>::new()),
        _ => return None,
    })
}
