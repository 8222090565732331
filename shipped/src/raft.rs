//! `Raft`: a replicated log.

use protocols::raft::{Bug, Message, Raft as Layer, Reads, Settings};
use protocols::replicated_log::{Demand, ReplicatedLog};
use protocols::request_ids::{Identified, RequestIds};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::Span;

use super::bugs;
use super::over::majority;
use scenarios::family::Family;
use scenarios::format::{
    About, Beginning, Code, Fields, Form, Mark, Messages, Problem, Resilience, Variation, flag,
    one_of, time_above_zero, whole,
};
use scenarios::recipe::Recipe;

/// Parameters of `Raft`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct Raft {
    settings: Settings,
}

impl Recipe for Raft {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "Raft",
        what: "a replicated log: a leader, and a majority that remembers",
        messages: Messages::About("2*(n-1) a command, and heartbeats"),
        source: "Ongaro, Ousterhout 2014",
        layers: &["Raft"],
    };
    const WARNINGS: &'static [&'static str] = &["change_postponed", "membership_changed"];
    const MARKS: &'static [Mark] = &MARKS;
    const BEGINNING: Beginning = Beginning::PATIENT;
    type Port = ReplicatedLog<Text>;
    type Message = Message<Identified<Text>>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "how many nodes are members at first, from node 0 on; all, if it is not written";
        let members = args.optional("members", whole(1..=u32::MAX), doc);
        let members = members.filter(|members| args.has_nodes("members", u64::from(*members)));
        Raft {
            settings: Settings {
                members,
                ..settings(args)
            },
        }
    }

    fn bears(&self, nodes: u32) -> Option<Resilience> {
        Some(majority(self.settings.members.unwrap_or(nodes)))
    }

    /// Only a member is guaranteed to reach the leader, and a membership change can leave no live majority.
    fn sample_operations(&self, workload: &[Demand<Text>]) -> &'static [Variation] {
        const COMMANDS: Variation = <ReplicatedLog<Text> as Family>::SAMPLE_OPERATIONS[0];
        const CHANGES: Variation =
            Variation::of(&["Add({node})", "Remove({node})"]).forfeits(&["no_lost_command"]);
        const WITH_ALL_MEMBERS: &[Variation] = &[COMMANDS, CHANGES];
        const WITH_NON_MEMBERS: &[Variation] = &[COMMANDS.forfeits(&["no_lost_command"]), CHANGES];
        let removes = workload.iter().any(|it| matches!(it, Demand::Remove(_)));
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

/// What it marks.
pub const MARKS: [Mark; 8] = [
    Mark {
        name: "election",
        what: "a node heard of no leader, and became a candidate",
    },
    Mark {
        name: "leader_elected",
        what: "a candidate got the votes of a majority",
    },
    Mark {
        name: "quorum_lost",
        what: "a leader heard from no majority, and stepped down",
    },
    Mark {
        name: "log_conflict",
        what: "a follower replaced entries that are not the leader's",
    },
    Mark {
        name: "snapshot_installed",
        what: "a follower got a snapshot, as the leader did not have the entries any more",
    },
    Mark {
        name: "change_postponed",
        what: "the leader postponed a membership change",
    },
    Mark {
        name: "raft_message_refused",
        what: "a message between members made no sense",
    },
    Mark {
        name: "membership_changed",
        what: "the leader appended a membership change",
    },
];

/// How Raft runs, whoever its members are.
pub fn settings(f: &mut Fields<'_>) -> Settings {
    let ms = |ms| time_above_zero().or(Span::from_millis(ms));
    let doc = "a follower that hears of no leader for so long wants to lead, but waits a little longer ..";
    let election_min = f.field("timeout", ms(150).vary(&[r#""200ms""#, r#""300ms""#]), doc);
    let doc = ".. up to this, drawn each time; twice the timeout, if it is not written";
    let election_max = f.optional("timeout_max", time_above_zero(), doc);
    let election_max = election_max.unwrap_or(election_min.saturating_mul(2));
    if !f.describing() && election_max < election_min {
        let place = f.place_of("timeout_max");
        let problem = Problem::error(
            Code::S105,
            place,
            "the longest timeout is shorter than the shortest",
        );
        f.report(problem.label(format!("shorter than {election_min}")));
    }
    let doc = "how often a leader says that it is there";
    let heartbeat = f.field("heartbeat", ms(50).vary(&[r#""20ms""#, r#""40ms""#]), doc);
    let doc =
        "who wants to lead asks first whether it would be elected, and begins a new term only then";
    let pre_vote = f.field("pre_vote", flag().or(true).vary(&["false"]), doc);
    let doc = "a leader that hears from no majority steps down, and who hears from a leader elects no other";
    let check_quorum = f.field("check_quorum", flag().or(true).vary(&["false"]), doc);
    let many = |many| whole(1..=1_000_000).or(many);
    let doc = "how many entries a message has at the most";
    let batch = f.field("batch", many(64).vary(&["1", "2"]), doc);
    let doc = "how many entries are sent before the first of them is acknowledged (pipelining)";
    let window = f.field("window", many(1024).vary(&["1", "2", "8"]), doc);
    let doc = "how many bytes of a snapshot a message has at the most";
    let piece = f.field("piece", many(16_384).vary(&["16", "64"]), doc);
    let doc = "a mistake to be made, as people have made it";
    Settings {
        members: None,
        election_min,
        election_max,
        heartbeat,
        pre_vote,
        check_quorum,
        batch,
        window,
        piece,
        reads: Reads::ReadIndex,
        lease_margin: Span::ZERO,
        bug: f.optional("bug", one_of(Bug::ALL).explained(&bugs::RAFT), doc),
    }
}
