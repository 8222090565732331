//! `Swim`: group membership with probe-based failure detection and gossip dissemination.

use protocols::detectors::{Detector, EventuallyAccurate};
use protocols::gossip::swim::{Message, ProbeOrder, Refutation, Settings, Swim as Layer};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo, Template, flag, integer, one_of,
    positive_time, time,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `Swim`.
#[derive(Clone, Copy, Debug)]
pub struct Swim {
    settings: Settings,
}

impl ProtocolSpec for Swim {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Swim",
        description: "gossip-based membership and failure detection (SWIM)",
        messages: MessageComplexity::Approximate("2*n per period"),
        source: "Das et al. 2002",
        layers: &["Swim"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "probe_failed",
            description: "a member did not respond to a direct or indirect probe within the period",
        },
        MarkInfo {
            name: "member_suspected",
            description: "a node learned that a member is suspected",
        },
        MarkInfo {
            name: "suspicion_refuted",
            description: "a member refuted a suspicion or failure report about itself",
        },
        MarkInfo {
            name: "swim_message_dropped",
            description: "an acknowledgment was late, or a message was unexpected",
        },
    ];
    const TEMPLATE: Template = Template {
        parameters: "suspicion_timeout: \"2s\", reconnect: \"1s\"",
        ..Template::LONG_DEADLINE
    };
    type Port = Detector<EventuallyAccurate>;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        use ProbeOrder::{Random, RoundRobin};
        let ms = SimDuration::from_millis;
        let number = || integer(0..=1_000);
        let doc = "Protocol period: the interval between probes";
        let period = args.field(
            "period",
            positive_time().or(ms(1_000)).vary(&[r#""500ms""#]),
            doc,
        );
        let doc = "Timeout of a direct probe, after which indirect probes are sent";
        let ping_timeout = args.field(
            "timeout",
            positive_time().or(ms(300)).vary(&[r#""100ms""#]),
            doc,
        );
        let proxies = args.field(
            "proxies",
            number().or(3).vary(&["1", "5"]),
            "Number of members that are asked to probe indirectly",
        );
        let doc = "Choice of the probe target: random, or round-robin over a shuffled list";
        let probe_order = args.field(
            "probe",
            one_of([Random, RoundRobin])
                .or(RoundRobin)
                .vary(&["Random"]),
            doc,
        );
        let doc = "Time that a suspected member has to refute the suspicion; 0s declares a failure immediately";
        let suspicion_timeout = args.field(
            "suspicion_timeout",
            time().or(ms(5_000)).vary(&[r#""3s""#]),
            doc,
        );
        let doc = "Initial suspicion timeout, which falls to `suspicion_timeout` after three independent confirmations (Lifeguard). \
            Default: `suspicion_timeout`.";
        let max_suspicion_timeout = args.optional(
            "max_suspicion_timeout",
            time().vary(&[r#""8s""#]).forfeits(&["strong_completeness"]),
            doc,
        );
        let refute = args.field(
            "refute",
            flag().or(true),
            "Whether a falsely suspected member refutes the suspicion",
        );
        let doc = "Retransmission multiplier: each update is gossiped lambda * log(n) times";
        let lambda = args.field("lambda", number().or(3).vary(&["2", "5"]), doc);
        let doc = "Maximum number of updates piggybacked on a message";
        let max_piggyback = args.field("max_piggyback", number().or(8).vary(&["2", "16"]), doc);
        let doc = "Interval between attempts to contact failed members; 0s disables them";
        let reconnect_interval = args.field(
            "reconnect",
            time().or(ms(10_000)).vary(&[r#""1s""#, r#""2s""#]),
            doc,
        );
        let doc = "Maximum local health multiplier: each failed probe lengthens the node's own timeouts (Lifeguard). Default: disabled.";
        let health = args.optional(
            "max_health_multiplier",
            number()
                .vary(&["1", "2"])
                .forfeits(&["strong_completeness"]),
            doc,
        );
        Swim {
            settings: Settings {
                period,
                ping_timeout,
                proxies,
                probe_order,
                suspicion_timeout,
                max_suspicion_timeout: max_suspicion_timeout.unwrap_or(SimDuration::ZERO),
                refutation: if refute {
                    Refutation::On
                } else {
                    Refutation::Off
                },
                lambda,
                max_piggyback,
                reconnect_interval,
                max_health_multiplier: health.unwrap_or(0),
            },
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Message, FairLoss>> {
        Layer::new(self.settings)
    }
}
