//! Properties and metrics of a service graph. Each client node is one session.

mod metrics;
mod poll_delay;
mod session;
mod workload_rate;
mod write_order;

use base::property_table::properties;
use kernel::property::{
    CheckResult, Checker, Judge, Moment, Observation, Property, RunEnd, Violation, eventually,
};
use rpc::Rpc;
use rpc::property::{AtMostOnceEffect, EveryCallAnswered};

use super::{Indication, Rows, ServiceGraph};
use session::{Guarantee, Session};

pub use metrics::{CALL_METRICS, METRICS, Scope, Telemetry};

properties! {
    /// The properties that a scenario can assert for a service graph.
    pub const ASSERTABLE;
    pub fn checker() -> ServiceGraph;

    Liveness every_call_answered => OnRpc(eventually(EveryCallAnswered::<Rows>::new())),
        "Every call that starts at a correct client eventually ends with some outcome.";
    Safety at_most_once_effect [cross_node] => OnRpc(AtMostOnceEffect::default()),
        "No `Write` step takes effect twice for one call of a client.";
    Safety read_your_writes => Session::new(Guarantee::ReadYourWrites),
        "A read returns a version at least as recent as the client's writes to that key that \
         succeeded before the read began.";
    Safety monotonic_reads => Session::new(Guarantee::MonotonicReads),
        "A read returns a version at least as recent as the client's reads of that key that \
         succeeded before the read began.";
}

/// An RPC checker that observes the calls of the clients and the operations on tables.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OnRpc<C>(pub C);

impl<C: Checker<Rpc<Rows>>> Property<ServiceGraph> for OnRpc<C> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, ServiceGraph>,
    ) -> Result<(), Violation> {
        let projected = observation.project(
            |_| None,
            |indication| match indication {
                Indication::Rpc(event) => Some(event),
                _ => None,
            },
        );
        projected.map_or(Ok(()), |projected| self.0.observe(moment, &projected))
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.0.finish(end)
    }

    fn judge(&mut self) -> Option<&mut Judge> {
        self.0.judge()
    }
}
