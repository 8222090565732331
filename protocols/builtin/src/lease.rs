//! `LeaseManager`: a distributed lock with time-limited leases.

use protocols::coordination::lease::{Lease, LeaseManager as Layer, Message, Settings};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    Code, Diagnostic, FaultFamily, FaultTolerance, Fields, Form, MarkInfo, MessageComplexity,
    ProtocolInfo, Template, flag, integer, node, positive_time, time,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `LeaseManager`.
#[derive(Clone, Copy, Debug)]
pub struct LeaseManager {
    settings: Settings,
}

impl ProtocolSpec for LeaseManager {
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LeaseManager",
        description: "distributed lock with time-limited leases",
        messages: MessageComplexity::Approximate("2 per lease, 4 after queueing"),
        source: "Gray, Cheriton 1989",
        layers: &["LeaseManager"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "lease_expired",
            description: "a lease expired at the manager without being released",
        },
        MarkInfo {
            name: "grant_expired",
            description: "a lease expired before its grant arrived",
        },
        MarkInfo {
            name: "lease_queue_full",
            description: "the manager rejected a request because its queue was full",
        },
        MarkInfo {
            name: "manager_grace_period",
            description: "the manager restarted and waits one term before it grants a lease",
        },
        MarkInfo {
            name: "lease_message_rejected",
            description: "a node received an unexpected message",
        },
    ];
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = Lease;
    type Message = Message;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let manager = args.field("manager", node().or(NodeId(0)), "Node that grants leases");
        let doc = "Lease duration, on the manager's clock";
        let term = args.field("term", positive_time().or(SimDuration::from_secs(1)), doc);
        let doc =
            "How long before expiry the holder gives up the lease, measured on the holder's clock";
        let margin = args.field("margin", time().or(SimDuration::from_millis(10)), doc);
        if !args.is_describing() && margin >= term {
            let span = args.span_of("margin");
            let title = "the margin leaves no time to hold the lease";
            let diagnostic = Diagnostic::error(Code::S105, span, title);
            args.report(diagnostic.label(format!("must be shorter than the term, {term}")));
        }
        let queue = integer(1..=1_000_000).or(64);
        let max_queue_length = args.field(
            "queue",
            queue.vary(&["1", "2"]),
            "Maximum number of waiting clients",
        );
        let doc = "Whether a lease expires at a wall-clock time, which requires synchronized clocks. Otherwise each node \
            measures the term on its monotonic clock.";
        let use_wall_clock = args.field("wall_clock", flag().or(false), doc);
        let doc = "Whether the manager accepts a release only from the current holder";
        let checks_owner = args.field("check_owner", flag().or(true), doc);
        LeaseManager {
            settings: Settings {
                manager,
                term,
                margin,
                max_queue_length,
                use_wall_clock,
                checks_owner,
            },
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        let manager = self.settings.manager.0;
        Some(FaultTolerance {
            max_faulty: nodes.saturating_sub(1),
            rule: "all but the manager",
            faultable_nodes: if manager == 0 {
                (1, u32::MAX)
            } else {
                (0, manager - 1)
            },
        })
    }

    fn exclusion_reason(&self, family: FaultFamily) -> Option<&'static str> {
        let Settings {
            term,
            margin,
            use_wall_clock,
            ..
        } = self.settings;
        match family {
            FaultFamily::Pauses => Some("a paused holder can outlive its lease"),
            FaultFamily::Clocks if use_wall_clock => {
                Some("`wall_clock` assumes synchronized clocks")
            }
            // Fault injection makes each clock up to 10% fast or slow, so two clocks can drift apart by 20% of the
            // lease term. The margin must cover that difference.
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
