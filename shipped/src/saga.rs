//! `Saga`: steps at several services, which are compensated if one of them is refused.

use protocols::saga::{
    Bug, Cluster, Coordinator, CoordinatorSettings, Message, Service, ServiceSettings,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use super::bugs;
use super::queue::{ALL_COME_BACK, MANY};
use scenarios::format::{
    About, Beginning, Code, Fields, Form, Mark, Messages, Problem, Resilience, list, one_of,
    time_above_zero, whole,
};
use scenarios::recipe::Recipe;

/// Parameters of `Saga`, as scenarios write them.
#[derive(Clone, Debug)]
pub struct Saga {
    settings: CoordinatorSettings,
    /// Those of the first services.
    capacity: Vec<u32>,
    tells: Option<Span>,
}

impl Recipe for Saga {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "Saga",
        what: "a step at each service, or all are compensated",
        messages: Messages::About("2*s for s services"),
        source: "Garcia-Molina, Salem 1987",
        layers: &["Coordinator or Service"],
    };
    const MARKS: &'static [Mark] = &[Mark {
        name: "saga_message_refused",
        what: "a message made no sense to who received it",
    }];
    const LEVELS: &'static [Metric] = &[Metric::level(
        "taken",
        "steps at a service that are done and not compensated",
    )];
    const BEGINNING: Beginning = Beginning::PATIENT;
    type Port = Cluster;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "how many nodes are services, from node 1 on: each does one step of a saga, in this order; all others coordinate sagas";
        let services = args.field("services", whole(1..=MANY).or(2), doc);
        let is_there = args.has_nodes_beside("a coordinator", "services", services.into());
        let doc = "for how many sagas each service has room, in their order; those that are not named have room for all";
        let capacity = args.field("capacity", list(whole(0..=MANY)), doc);
        if capacity.len() > services as usize && !args.describing() {
            let title = format!(
                "`capacity` has room for {} services, and there are {services}",
                capacity.len()
            );
            let problem = Problem::error(Code::S101, args.place_of("capacity"), title);
            args.report(problem.label("one number for each service"));
        }
        let doc = "services do every step, and tell coordinators so often whether they have room: these refuse sagas by what they have heard last; \
                   without it, services refuse steps";
        let tells = args.optional("tells", time_above_zero(), doc);
        let doc = "how long a coordinator waits for an answer before it asks again";
        let retry = args.field(
            "retry",
            time_above_zero()
                .or(Span::from_secs(1))
                .vary(&[r#""100ms""#, r#""500ms""#]),
            doc,
        );
        let mistakes = one_of([Bug::KeepsLogInMemory, Bug::CompensatesAgain]);
        let bug = mistakes.explained(&bugs::SAGA);
        Saga {
            settings: CoordinatorSettings {
                services: if is_there { services } else { 1 },
                retry,
                bug: args.optional("bug", bug, "a mistake to be made"),
            },
            capacity,
            tells,
        }
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        Some(ALL_COME_BACK)
    }

    /// Coordinators do.
    fn takes_requests(&self, node: NodeId) -> bool {
        node.0 == 0 || node.0 > self.settings.services
    }

    fn role(&self, node: NodeId) -> &'static str {
        match self.takes_requests(node) {
            true => "coordinator",
            false => "service",
        }
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Cluster, Needs = Link<Message, FairLoss>> {
        if self.takes_requests(node) {
            return Either::Left(Coordinator::new(self.settings));
        }
        let place = node.index() - 1;
        Either::Right(Service::new(ServiceSettings {
            capacity: self.capacity.get(place).copied(),
            tells: self.tells,
            bug: self.settings.bug,
        }))
    }
}
