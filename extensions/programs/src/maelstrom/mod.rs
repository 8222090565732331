//! Maelstrom's workloads and services, written from its
//! [documentation](https://github.com/jepsen-io/maelstrom/tree/main/doc).
//!
//! All nodes except the last run the program. Each has its own clients, so requests and responses
//! are never delayed or lost. The last node hosts the services, and faults do not affect it.

mod check;
mod clients;
mod final_operations;
mod generator;
mod operation;
mod outcome;
mod port;
mod port_spec;
mod services;
mod session;
mod workload;

use hosted_rust::{Context, StateMachine, host};
use kernel::prelude::*;
use kernel::protocol_spec::{FinalPhase, Permit, RecoverySchedule};
use macros::Settings;

use crate::message::Message;
use crate::program::ProgramSettings;
pub(crate) use check::assertions;
use clients::{Server, Timer};
pub(crate) use final_operations::FinalOperations;
use services::Services;
pub(crate) use session::Session;

pub use operation::{MicroOp, Operation};
pub use outcome::{
    Assertion, AssertionKind, AssertionStatus, Completion, Indication, Outcome, Reply,
};
pub use port::{MaelstromPort, Request};
pub use workload::{Topology, Workload};

/// The workload and the assertions of a new scenario for a broadcast or a set.
pub(crate) const SET_TEMPLATE: Template = Template {
    workload: &[
        r#"(every: "500ms", at: "2s", until: "10s", node: All, do: Broadcast)"#,
        r#"(every: "1s", at: "2s", until: "10s", node: All, do: Read)"#,
    ],
    assertions: &[
        "always valid_responses",
        "always no_creation",
        "eventually availability within 10s",
        "eventually convergence within 10s",
    ],
    ..Template::LONG_DEADLINE
};

/// The settings of the protocol `Maelstrom`.
#[derive(Clone, Debug, Settings)]
#[settings(validate = MaelstromSettings::validate)]
#[marks(client_message_relayed = "a client's request or response was passed to another node")]
pub struct MaelstromSettings {
    /// Interface that the program implements.
    workload: Workload,
    #[setting(flatten)]
    program: ProgramSettings,
    /// Neighbors that the `topology` message of the broadcast workload suggests. All nodes can
    /// still communicate.
    #[setting(default = "Grid")]
    topology: Topology,
    /// Time after which a client stops waiting for a response.
    #[setting(default = "5s", positive)]
    timeout: SimDuration,
    /// The number of nodes that run the program.
    #[setting(value = reader.nodes().saturating_sub(1))]
    servers: u32,
}

impl MaelstromSettings {
    fn validate(&mut self, reader: &dyn Reader) {
        if self.servers == 0 {
            let title =
                "`Maelstrom` needs at least 2 nodes, because the last one hosts the services";
            reader.error(ErrorKind::OutOfRange, "workload", title, "no node runs the program");
        }
    }
}

impl ProtocolSpec for MaelstromSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        source: "Kingsbury, Maelstrom",
        fault_free_only: &["total_availability"],
        has_own_transport: true,
        has_final_phase: true,
        fixed_settings: &["workload"],
        template: Template {
            parameters: r#"workload: Broadcast, program: "./node""#,
            comment: &[
                "The last node hosts lin-kv and the other services. All others run your program.",
                "The guide's page `external-nodes.md` describes its messages.",
            ],
            ..SET_TEMPLATE
        },
        ..ProtocolInfo::new(
            "Maelstrom",
            "an external program that implements one of Maelstrom's workloads",
        )
    };
    type Port = MaelstromPort;
    type Links = FairLoss;

    fn check(&self, reader: &dyn Reader, request: &Request) {
        request.check(reader, self.workload);
    }

    fn final_phase(
        &self,
        schedule: RecoverySchedule,
    ) -> Option<Box<dyn FinalPhase<MaelstromPort>>> {
        Some(Box::new(FinalOperations::new(self.workload, 0..self.servers, schedule)))
    }

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultAssumptions::default()
            .exclude(
                FaultFamily::Crashes,
                "Maelstrom's nodes have no disk (`--chaos crashes` injects them anyway)",
            )
            .exclude(
                FaultFamily::Losses,
                "Maelstrom loses messages only in partitions (`--chaos losses` injects them anyway)",
            )
            .exclude(
                FaultFamily::Clocks,
                "Maelstrom's nodes share one clock (`--chaos clocks` injects them anyway)",
            )
    }

    fn roles(&self) -> Vec<Role> {
        vec![
            Role::exactly(self.servers, "server").numbered().takes_requests(),
            Role::exactly(1, "services").numbered().exempt_from_faults(),
        ]
    }

    fn hosting(&self) -> Hosting {
        let hosting = Hosting::external(self.program.describe());
        Hosting { system_calls: Some(supervisor::system_calls), ..hosting }
    }

    fn grant(&mut self, permit: Permit) {
        self.program.permit = Some(permit);
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<MaelstromNode>(self)
    }
}

/// A node of the protocol `Maelstrom`.
pub struct MaelstromNode(Part);

enum Part {
    Server(Box<Server>),
    Services(Services),
}

impl StateMachine for MaelstromNode {
    type Settings = MaelstromSettings;
    type Message = Message;
    type Timer = Timer;

    fn start(settings: &MaelstromSettings, cx: &Context<Self>) -> Self {
        MaelstromNode(if cx.me().0 < settings.servers {
            Part::Server(Box::new(Server::start(settings, cx)))
        } else {
            Part::Services(Services::default())
        })
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match &mut self.0 {
            Part::Server(server) => server.on_message(&message, cx),
            Part::Services(services) => {
                let mut pick = |count| cx.pick("service", count);
                if let Some(response) = services.respond(from, &message, cx.elapsed(), &mut pick) {
                    response.send(from, cx);
                }
            }
        }
    }

    fn on_request(&mut self, request: Request, cx: &Context<Self>) {
        if let Part::Server(server) = &mut self.0 {
            server.on_request(request, cx);
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &Context<Self>) {
        if let Part::Server(server) = &mut self.0 {
            server.on_timer(&timer, cx);
        }
    }

    fn on_tick(&mut self, _: &Context<Self>) {
        if let Part::Server(server) = &mut self.0 {
            server.on_tick();
        }
    }

    fn poll(&mut self, cx: &Context<Self>) {
        if let Part::Server(server) = &mut self.0 {
            server.poll(cx);
        }
    }
}
