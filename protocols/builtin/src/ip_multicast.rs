//! `IpMulticast`: sends one packet to the group and repairs losses with NACKs or ACKs.

use protocols::broadcast::ip::{
    IpMulticast as Layer, IpMulticastMessage, RepairMode, RepairSource, Settings,
};
use protocols::broadcast::{BestEffort, Multicast};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    Fields, Form, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo, Template, integer,
    one_of_named, positive_time,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `IpMulticast`.
#[derive(Clone, Copy, Debug)]
pub struct IpMulticast {
    settings: Settings,
}

impl ProtocolSpec for IpMulticast {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "IpMulticast",
        description: "reliable IP multicast with NACK or ACK repair",
        messages: MessageComplexity::Exact(&[
            MessageCost {
                arguments: "repair: Nacks",
                to_others: "n-1",
                with_self: "n-1",
                steps: "1",
                kinds: &["Data", "Nack"],
            },
            MessageCost {
                arguments: "repair: Peers",
                to_others: "n-1",
                with_self: "n-1",
                steps: "1",
                kinds: &["Data", "Nack", "Request", "Repair"],
            },
            MessageCost {
                arguments: "repair: Acks",
                to_others: "2*(n-1)",
                with_self: "2*(n-1)",
                steps: "1",
                kinds: &[],
            },
        ]),
        source: "CDK 15.4.2; SRM, Floyd et al. 1997",
        layers: &["IpMulticast"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "sender_retransmitted",
            description: "the sender retransmitted a message",
        },
        MarkInfo {
            name: "history_exceeded",
            description: "the sender no longer had a requested message",
        },
        MarkInfo {
            name: "gap_skipped",
            description: "a receiver skipped a missing message that is older than the history",
        },
        MarkInfo {
            name: "peer_retransmitted",
            description: "a receiver retransmitted a message on behalf of the sender",
        },
    ];
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = Multicast<Text, BestEffort>;
    type Message = IpMulticastMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let repair = one_of_named([
            ("Nacks", RepairMode::Nacks(RepairSource::Sender)),
            ("Peers", RepairMode::Nacks(RepairSource::AnyMember)),
            ("Acks", RepairMode::Acks),
        ]);
        let repair = repair.or(RepairMode::Nacks(RepairSource::Sender));
        let doc =
            "Repair method: NACKs to the sender, NACKs to all peers, or positive acknowledgments";
        let repair = args.field("repair", repair.vary(&["Peers", "Acks"]), doc);
        let doc = "Interval at which retransmissions, NACKs and announcements of the sender's last sequence number are repeated";
        let period = args.field(
            "every",
            positive_time()
                .or(SimDuration::from_secs(1))
                .vary(&[r#""200ms""#, r#""500ms""#]),
            doc,
        );
        let doc = "Number of recent messages per sender that are kept for retransmission";
        let history = args.field("history", integer(1..=1_024).or(256), doc);
        IpMulticast {
            settings: Settings {
                repair,
                period,
                history,
            },
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<IpMulticastMessage<Text>, FairLoss>> {
        Layer::new(self.settings)
    }
}
