//! `Raft`: leader-based consensus on a replicated log.

use protocols::consensus::raft::{Bug, Message, Raft as Layer, ReadMode, Settings};
use protocols::replicated_log::{LogRequest, ReplicatedLog};
use protocols::request_ids::{CommandWithId, RequestIds};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use super::bugs;
use super::underlying_broadcast::majority;
use scenarios::format::{
    Code, Diagnostic, FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo,
    Template, Variation, flag, integer, one_of, positive_time,
};
use scenarios::port_spec::PortSpec;
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `Raft`.
#[derive(Clone, Copy, Debug)]
pub struct Raft {
    settings: Settings,
}

impl ProtocolSpec for Raft {
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Raft",
        description: "leader-based consensus on a replicated log",
        messages: MessageComplexity::Approximate("2*(n-1) per command, plus heartbeats"),
        source: "Ongaro, Ousterhout 2014",
        layers: &["Raft"],
    };
    const WARNING_MARKS: &'static [&'static str] = &["change_postponed", "membership_changed"];
    const MARKS: &'static [MarkInfo] = &MARKS;
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = ReplicatedLog<Text>;
    type Message = Message<CommandWithId<Text>>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Number of initial members, starting at node 0. Default: all nodes.";
        let members = args.optional("members", integer(1..=u32::MAX), doc);
        let members = members.filter(|members| args.has_nodes("members", u64::from(*members)));
        Raft {
            settings: Settings {
                members,
                ..settings(args)
            },
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        Some(majority(self.settings.members.unwrap_or(nodes)))
    }

    /// Returns the operations that `--vary-settings` may add. Membership changes forfeit `no_lost_command`, because
    /// they can leave the cluster without a live majority. Commands forfeit it too if some nodes may not be members,
    /// because only members are guaranteed to reach the leader.
    fn sample_operations(&self, workload: &[LogRequest<Text>]) -> &'static [Variation] {
        const COMMANDS: Variation = <ReplicatedLog<Text> as PortSpec>::SAMPLE_OPERATIONS[0];
        const CHANGES: Variation =
            Variation::of(&["Add({node})", "Remove({node})"]).forfeits(&["no_lost_command"]);
        const WITH_ALL_MEMBERS: &[Variation] = &[COMMANDS, CHANGES];
        const WITH_NON_MEMBERS: &[Variation] = &[COMMANDS.forfeits(&["no_lost_command"]), CHANGES];
        let removes = workload
            .iter()
            .any(|it| matches!(it, LogRequest::Remove(_)));
        match removes || self.settings.members.is_some() {
            true => WITH_NON_MEMBERS,
            false => WITH_ALL_MEMBERS,
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, FairLoss>> {
        RequestIds::default().over(Layer::new(self.settings))
    }
}

/// The marks that Raft emits.
pub const MARKS: [MarkInfo; 8] = [
    MarkInfo {
        name: "election",
        description: "a node's election timeout fired and it became a candidate",
    },
    MarkInfo {
        name: "leader_elected",
        description: "a candidate received votes from a majority and became the leader",
    },
    MarkInfo {
        name: "quorum_lost",
        description: "the leader lost contact with a majority and stepped down",
    },
    MarkInfo {
        name: "log_conflict",
        description: "a follower replaced entries that conflict with the leader's log",
    },
    MarkInfo {
        name: "snapshot_installed",
        description: "a follower installed a snapshot because the leader had compacted the entries that it needed",
    },
    MarkInfo {
        name: "change_postponed",
        description: "the leader postponed a membership change",
    },
    MarkInfo {
        name: "raft_message_rejected",
        description: "a node received an unexpected message",
    },
    MarkInfo {
        name: "membership_changed",
        description: "the leader appended a membership change",
    },
];

/// Parses all Raft settings except the initial membership.
pub fn settings(f: &mut Fields<'_>) -> Settings {
    let ms = |ms| positive_time().or(SimDuration::from_millis(ms));
    let doc = "Minimum election timeout";
    let election_timeout_min = f.field("timeout", ms(150).vary(&[r#""200ms""#, r#""300ms""#]), doc);
    let doc = "Maximum election timeout; each timeout is sampled from this range. Default: twice `timeout`.";
    let election_timeout_max = f.optional("timeout_max", positive_time(), doc);
    let election_timeout_max =
        election_timeout_max.unwrap_or(election_timeout_min.saturating_mul(2));
    if !f.is_describing() && election_timeout_max < election_timeout_min {
        let span = f.span_of("timeout_max");
        let diagnostic = Diagnostic::error(
            Code::S105,
            span,
            "the maximum election timeout is less than the minimum",
        );
        f.report(diagnostic.label(format!("less than {election_timeout_min}")));
    }
    let doc = "Heartbeat interval of the leader";
    let heartbeat_interval = f.field("heartbeat", ms(50).vary(&[r#""20ms""#, r#""40ms""#]), doc);
    let doc = "Whether a node runs a Pre-Vote round before it starts a new term";
    let pre_vote = f.field("pre_vote", flag().or(true).vary(&["false"]), doc);
    let doc = "Whether a leader steps down without a quorum, and followers of an active leader reject votes (CheckQuorum)";
    let check_quorum = f.field("check_quorum", flag().or(true).vary(&["false"]), doc);
    let count = |count| integer(1..=1_000_000).or(count);
    let doc = "Maximum number of entries per AppendEntries message";
    let max_batch_size = f.field("batch", count(64).vary(&["1", "2"]), doc);
    let doc = "Maximum number of unacknowledged entries per follower (pipelining)";
    let window = f.field("window", count(1024).vary(&["1", "2", "8"]), doc);
    let doc = "Maximum size of a snapshot chunk, in bytes";
    let chunk_size = f.field("chunk_size", count(16_384).vary(&["16", "64"]), doc);
    let doc = "Bug to plant in the protocol; each has occurred in a real implementation";
    Settings {
        members: None,
        election_timeout_min,
        election_timeout_max,
        heartbeat_interval,
        pre_vote,
        check_quorum,
        max_batch_size,
        window,
        chunk_size,
        read_mode: ReadMode::ReadIndex,
        lease_margin: SimDuration::ZERO,
        bug: f.optional("bug", one_of(Bug::ALL).with_vocabulary(&bugs::RAFT), doc),
    }
}
