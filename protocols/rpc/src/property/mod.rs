//! Properties of remote calls, and their checkers.
//!
//! Checkers identify a call by its [`IdempotencyKey`](super::IdempotencyKey). A crash waives
//! the open calls of a client. Checkers ignore the indications of Byzantine clients, and never
//! report an execution on a Byzantine server as a violation.
//!
//! The checkers assume a well-formed history. A call starts once, at the client that its key
//! identifies, before any server executes it. It ends at most once, in the same incarnation of that
//! client.

mod at_most_once_effect;
mod call_counts;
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

use super::port::Rpc;
use super::service::Service;
pub use at_most_once_effect::AtMostOnceEffect;
use base::property_table::properties;
pub use call_counts::CallCounts;
pub use call_metrics::CallMetrics;
use deadline_respected::DeadlineRespected;
pub use every_call_answered::EveryCallAnswered;
use exactly_once_effect::ExactlyOnceEffect;
use honest_outcome::HonestOutcome;
use kernel::property::eventually;
pub use latency::Latency;
pub use linearizability::Linearizability;
use no_lost_call::NoLostCall;
pub use single_writer::SingleWriter;

properties! {
    /// The properties that a scenario can assert for remote calls.
    pub const ASSERTABLE;
    pub fn checker<S: Service>(_nodes: u32) -> Rpc<S>;

    Safety at_most_once_effect [cross_node] => AtMostOnceEffect::default(),
        "No call takes effect twice, on any server. Repeating a logged effect at recovery does not \
         count.";
    Liveness exactly_once_effect [cross_node] => eventually(ExactlyOnceEffect::<S>::new()),
        "Every call that succeeds or starts at a correct client eventually takes effect exactly \
         once, and no server loses an effect.";
    Liveness no_lost_call => eventually(NoLostCall::<S>::new()),
        "Every call that starts at a correct client is eventually executed.";
    Liveness every_call_answered => eventually(EveryCallAnswered::<S>::new()),
        "Every call that is submitted to a correct client starts and eventually ends with some \
         outcome.";
    Safety honest_outcome [cross_node] => HonestOutcome::<S>::new(),
        "If a call succeeds, a server executed it and sent that response. If it is rejected or \
         fails, no correct server ever executes it.";
    Safety deadline_respected [timed] => DeadlineRespected::<S>::new(),
        "A call ends by its deadline, provided that the client's clock is accurate.";
    Safety single_writer [cross_node] => SingleWriter::default(),
        "No write under an older lease takes effect after one under a later lease.";
    Safety linearizability [cross_node] => Linearizability::<S>::new(),
        "Each call appears to take effect atomically between its invocation and its response.";
}
