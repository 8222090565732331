//! `LeaseManager`: at most one holder at a time, for a limited time.

use protocols::lease::{Lease, LeaseManager as Layer, Message, Settings};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use scenarios::format::{
    About, Beginning, Code, FaultFamily, Fields, Form, Mark, Messages, Problem, Resilience, flag,
    node, time, time_above_zero, whole,
};
use scenarios::recipe::Recipe;

/// Parameters of `LeaseManager`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct LeaseManager {
    settings: Settings,
}

impl Recipe for LeaseManager {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "LeaseManager",
        what: "one holder at a time, until its lease ends",
        messages: Messages::About("2 a lease, 4 after waiting"),
        source: "Gray, Cheriton 1989",
        layers: &["LeaseManager"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "lease_ran_out",
            what: "the manager took a lease for ended, and nobody had told it so",
        },
        Mark {
            name: "grant_came_too_late",
            what: "a lease was over before its grant arrived",
        },
        Mark {
            name: "lease_queue_full",
            what: "too many waited, so the manager sent one away",
        },
        Mark {
            name: "manager_waits",
            what: "the manager recovered, and waits a term before it grants anything",
        },
        Mark {
            name: "lease_message_refused",
            what: "a message made no sense to who received it",
        },
    ];
    const BEGINNING: Beginning = Beginning::PATIENT;
    type Port = Lease;
    type Message = Message;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let manager = args.field("manager", node().or(NodeId(0)), "who grants the lease");
        let doc = "how long it is granted for, on the manager's clock";
        let term = args.field("term", time_above_zero().or(Span::from_secs(1)), doc);
        let doc = "how long before its end a holder gives it up, on its own clock";
        let margin = args.field("margin", time().or(Span::from_millis(10)), doc);
        if !args.describing() && margin >= term {
            let place = args.place_of("margin");
            let title = "a holder would give the lease up before it has it";
            let problem = Problem::error(Code::S105, place, title);
            args.report(problem.label(format!("as long as the term, {term}, or longer")));
        }
        let queue = whole(1..=1_000_000).or(64);
        let queue_max = args.field("queue", queue.vary(&["1", "2"]), "how many may wait");
        let doc = "a grant lasts until a time on wall clocks, which have to agree; else each counts the term on its monotonic clock";
        let by_wall_clock = args.field("wall_clock", flag().or(false), doc);
        let doc = "the manager frees the lease only for who holds it";
        let checks_owner = args.field("check_owner", flag().or(true), doc);
        LeaseManager {
            settings: Settings {
                manager,
                term,
                margin,
                queue_max,
                by_wall_clock,
                checks_owner,
            },
        }
    }

    fn bears(&self, nodes: u32) -> Option<Resilience> {
        let manager = self.settings.manager.0;
        Some(Resilience {
            faulty: nodes.saturating_sub(1),
            rule: "all but the manager",
            among: if manager == 0 {
                (1, u32::MAX)
            } else {
                (0, manager - 1)
            },
        })
    }

    fn excludes(&self, family: FaultFamily) -> Option<&'static str> {
        let Settings {
            term,
            margin,
            by_wall_clock,
            ..
        } = self.settings;
        match family {
            FaultFamily::Pauses => Some("a paused holder can outlive its lease"),
            FaultFamily::Clocks if by_wall_clock => {
                Some("`wall_clock` assumes synchronized clocks")
            }
            // A search makes each clock up to 10% fast or slow.
            FaultFamily::Clocks if margin.saturating_mul(5) < term => {
                Some("the injected drift would exceed `margin`")
            }
            _ => None,
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Message, Perfect>> {
        Layer::new(self.settings)
    }
}
