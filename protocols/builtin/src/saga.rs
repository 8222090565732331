//! `Saga`: a transaction with one step at each of several services. If a service rejects its step, the earlier steps
//! are compensated.

use protocols::coordination::saga::{
    Bug, Coordinator, CoordinatorSettings, Message, SagaCluster, SagaService, ServiceSettings,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use super::bugs;
use super::queue::{ALL_RESTART, MAX_COUNT};
use scenarios::format::{
    Code, Diagnostic, FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo,
    Template, integer, list, one_of, positive_time,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `Saga`.
#[derive(Clone, Debug)]
pub struct Saga {
    settings: CoordinatorSettings,
    /// The capacity of each service, in order. Services without an entry are unlimited.
    capacity: Vec<u32>,
    advertise_interval: Option<SimDuration>,
}

impl ProtocolSpec for Saga {
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Saga",
        description: "distributed transaction with compensating actions",
        messages: MessageComplexity::Approximate("2*s for s services"),
        source: "Garcia-Molina, Salem 1987",
        layers: &["Coordinator or Service"],
    };
    const MARKS: &'static [MarkInfo] = &[MarkInfo {
        name: "saga_message_rejected",
        description: "a node received an unexpected message",
    }];
    const GAUGES: &'static [Metric] = &[Metric::gauge(
        "used_capacity",
        "steps that a service has executed and not compensated",
    )];
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = SagaCluster;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Number of services, starting at node 1; each executes one step of a saga, in order. The other nodes are coordinators.";
        let services = args.field("services", integer(1..=MAX_COUNT).or(2), doc);
        let has_enough_nodes =
            args.has_nodes_excluding("a coordinator", "services", services.into());
        let doc = "Number of sagas that each service can accept, in order; services without an entry are unlimited";
        let capacity = args.field("capacity", list(integer(0..=MAX_COUNT)), doc);
        if capacity.len() > services as usize && !args.is_describing() {
            let title = format!(
                "`capacity` has {} entries, but there are {services} services",
                capacity.len()
            );
            let diagnostic = Diagnostic::error(Code::S101, args.span_of("capacity"), title);
            args.report(diagnostic.label("expected at most one entry per service"));
        }
        let doc = "Interval at which services advertise spare capacity; coordinators then reject sagas based on the last \
            report. Default: services reject steps themselves.";
        let advertise_interval = args.optional("report_interval", positive_time(), doc);
        let doc = "Time after which a coordinator retransmits an unanswered request";
        let retry_interval = args.field(
            "retry",
            positive_time()
                .or(SimDuration::from_secs(1))
                .vary(&[r#""100ms""#, r#""500ms""#]),
            doc,
        );
        let variants = one_of([Bug::KeepsLogInMemory, Bug::CompensatesTwice]);
        let bug = variants.with_vocabulary(&bugs::SAGA);
        Saga {
            settings: CoordinatorSettings {
                services: if has_enough_nodes { services } else { 1 },
                retry_interval,
                bug: args.optional("bug", bug, "Bug to plant in the protocol"),
            },
            capacity,
            advertise_interval,
        }
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(ALL_RESTART)
    }

    /// Returns whether `node` is a coordinator.
    fn accepts_requests(&self, node: NodeId) -> bool {
        node.0 == 0 || node.0 > self.settings.services
    }

    fn role(&self, node: NodeId) -> &'static str {
        match self.accepts_requests(node) {
            true => "coordinator",
            false => "service",
        }
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = SagaCluster, Needs = Link<Message, FairLoss>> {
        if self.accepts_requests(node) {
            return Either::Left(Coordinator::new(self.settings));
        }
        let index = node.index() - 1;
        Either::Right(SagaService::new(ServiceSettings {
            capacity: self.capacity.get(index).copied(),
            report_interval: self.advertise_interval,
            bug: self.settings.bug,
        }))
    }
}
