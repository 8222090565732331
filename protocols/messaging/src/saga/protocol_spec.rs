//! The scenario parameters and roles of `Saga`.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use base::MAX_COUNT;
use kernel::prelude::*;
use kernel::property::Metric;

use super::{Bug, Coordinator, CoordinatorSettings, SagaCluster, SagaService, ServiceSettings};

/// The settings of `Saga`.
#[derive(Clone, Debug, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(saga_message_rejected = "a node received an unexpected message")]
pub struct SagaSettings {
    /// Number of services, starting at node 1; each executes one step of a saga, in order. The
    /// other nodes are coordinators.
    #[setting(default = 2, range = 1..=MAX_COUNT)]
    services: u32,
    /// Number of sagas that each service can accept, in order; services without an entry are
    /// unlimited.
    #[setting(range = 0..=MAX_COUNT)]
    capacity: Vec<u32>,
    /// Interval at which services advertise spare capacity; coordinators then reject sagas based on
    /// the last report.
    /// Default: services reject steps themselves.
    #[setting(positive)]
    report_every: Option<SimDuration>,
    /// Time after which a coordinator retransmits an unanswered request.
    #[setting(name = "retry_every", default = "1s", positive, vary = ["100ms", "500ms"])]
    retry_interval: SimDuration,
    /// Bug to plant in the protocol.
    bug: Option<Bug>,
}

impl ProtocolSpec for SagaSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Saga",
        description: "distributed transaction with compensating actions",
        messages: MessageComplexity::Approximate("2*s for s services"),
        source: "Garcia-Molina, Salem 1987",
        layers: &["Coordinator or Service"],
        fault_model: FaultModel::CrashRecovery,
        metrics: &[Metric::gauge(
            "used_capacity",
            "steps that a service has executed and not compensated",
        )],
        template: Template::LONG_DEADLINE,
        disk_settings: &["services"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = SagaCluster;
    type Links = FairLoss;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::ALL_RESTART.into()
    }

    fn roles(&self) -> Vec<Role> {
        vec![
            Role::exactly(1, "coordinator").numbered().takes_requests(),
            Role::exactly(self.services, "service").numbered(),
            Role::at_least(0, "coordinator").numbered().takes_requests(),
        ]
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        if !(1..=self.services).contains(&node.0) {
            return Either::Left(Coordinator::new(CoordinatorSettings {
                services: self.services,
                retry_interval: self.retry_interval,
                bug: self.bug,
            }))
            .offering();
        }
        let index = node.index() - 1;
        Either::Right(SagaService::new(ServiceSettings {
            capacity: self.capacity.get(index).copied(),
            report_interval: self.report_every,
            bug: self.bug,
        }))
        .offering()
    }
}

impl SagaSettings {
    fn validate(&mut self, reader: &dyn Reader) {
        let services = self.services;
        let entries = self.capacity.len();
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
