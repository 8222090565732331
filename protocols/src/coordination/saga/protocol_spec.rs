//! The scenario parameters and roles of `Saga`.

use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use sim_core::kernel::property::Metric;

use super::{
    Bug, Coordinator, CoordinatorSettings, Message, SagaCluster, SagaService, ServiceSettings,
};
use crate::MAX_COUNT;

/// The settings of `Saga`.
#[derive(Clone, Debug, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(saga_message_rejected = "a node received an unexpected message")]
pub struct SagaSettings {
    /// Number of services, starting at node 1; each executes one step of a saga, in order. The other nodes are
    /// coordinators.
    #[setting(default = 2, range = 1..=MAX_COUNT)]
    services: u32,
    /// Number of sagas that each service can accept, in order; services without an entry are unlimited.
    #[setting(range = 0..=MAX_COUNT)]
    capacity: Vec<u32>,
    /// Interval at which services advertise spare capacity; coordinators then reject sagas based on the last report.
    /// Default: services reject steps themselves.
    #[setting(positive)]
    report_interval: Option<SimDuration>,
    /// Time after which a coordinator retransmits an unanswered request.
    #[setting(name = "retry", default = "1s", positive, vary = ["100ms", "500ms"])]
    retry_interval: SimDuration,
    /// Bug to plant in the protocol.
    bug: Option<Bug>,
}

impl ProtocolSpec for SagaSettings {
    const FAULT_MODEL: FaultModel = FaultModel::CrashRecovery;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Saga",
        description: "distributed transaction with compensating actions",
        messages: MessageComplexity::Approximate("2*s for s services"),
        source: "Garcia-Molina, Salem 1987",
        layers: &["Coordinator or Service"],
    };
    const GAUGES: &'static [Metric] = &[Metric::gauge(
        "used_capacity",
        "steps that a service has executed and not compensated",
    )];
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = SagaCluster;
    type Message = Message;
    type Links = FairLoss;

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(FaultTolerance::ALL_RESTART)
    }

    /// Returns whether `node` is a coordinator.
    fn accepts_requests(&self, node: NodeId) -> bool {
        node.0 == 0 || node.0 > self.services
    }

    fn role(&self, node: NodeId) -> &'static str {
        match self.accepts_requests(node) {
            true => "coordinator",
            false => "service",
        }
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        if self.accepts_requests(node) {
            return Either::Left(Coordinator::new(CoordinatorSettings {
                services: self.services,
                retry_interval: self.retry_interval,
                bug: self.bug,
            }));
        }
        let index = node.index() - 1;
        Either::Right(SagaService::new(ServiceSettings {
            capacity: self.capacity.get(index).copied(),
            report_interval: self.report_interval,
            bug: self.bug,
        }))
    }
}

impl SagaSettings {
    fn validate(&mut self, reader: &dyn Reader) {
        let (services, entries) = (self.services, self.capacity.len());
        if !reader.has_nodes_excluding("a coordinator", "services", services.into()) {
            self.services = 1;
        }
        if entries > services as usize {
            let title =
                format!("`capacity` has {entries} entries, but there are {services} services");
            let label = "expected at most one entry per service";
            reader.error(ErrorKind::Unsupported, "capacity", title, label);
        }
    }
}
