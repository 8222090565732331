//! The scenario parameters and layers of `Raft`.

use kernel::prelude::*;
use kernel::protocol_spec::Instrumentation;
use kernel::settings::Variation;
use kernel::text::Text;

use super::{Raft, Settings};
use crate::replicated_log::{LogRequest, ReplicatedLog, SAMPLE_COMMANDS};
use crate::request_ids::RequestIds;

/// The settings of `Raft`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    ..Settings::MARKS,
    membership_changed = "the leader appended a membership change",
    learner_added = "the leader started to replicate its log to a non-voting learner",
    transfer_started = "the leader stopped accepting requests to transfer its leadership",
    transfer_aborted = "a leadership transfer timed out, and the leader resumed accepting requests",
)]
pub struct RaftSettings {
    /// Number of initial members, starting at node 0. Default: all nodes.
    #[setting(range = 1..=u32::MAX)]
    #[setting(map = members.filter(|count| reader.has_nodes("members", u64::from(*count))))]
    members: Option<u32>,
    /// Whether `Add` makes a node a non-voting learner first, and a voter only after it has caught
    /// up.
    #[setting(default = false)]
    learners: bool,
    #[setting(flatten)]
    settings: Settings,
}

impl ProtocolSpec for RaftSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Raft",
        description: "leader-based consensus on a replicated log",
        main_settings: &["timeout", "heartbeat_every", "members", "pre_vote"],
        messages: MessageComplexity::Approximate("2*(n-1) per command, plus heartbeats"),
        source: "Ongaro, Ousterhout 2014",
        layers: &["Raft"],
        fault_model: FaultModel::CrashRecovery,
        warning_marks: &["change_postponed", "membership_changed"],
        template: Template {
            workload: &[r#"(at: "1s", every: "30ms", count: 10, node: 0, do: Append("hello"))"#],
            ..Template::LONG_DEADLINE
        },
        disk_settings: &["members"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = ReplicatedLog<Text>;
    type Links = FairLoss;

    /// Returns the operations that `--vary-settings` may add. Membership changes forfeit liveness,
    /// because they can leave the cluster without a live majority. Commands forfeit it too if some
    /// nodes may not be members, because only members are guaranteed to reach the leader.
    fn sample_operations(&self, workload: &[LogRequest<Text>]) -> Option<&'static [Variation]> {
        const LIVENESS: &[&str] = &["no_lost_command", "log_convergence"];
        const CHANGES: Variation =
            Variation::of(&["Add({node})", "Remove({node})"]).forfeits(LIVENESS);
        const WITH_ALL_MEMBERS: &[Variation] = &[SAMPLE_COMMANDS, CHANGES];
        const WITH_NON_MEMBERS: &[Variation] = &[SAMPLE_COMMANDS.forfeits(LIVENESS), CHANGES];
        let removes = workload.iter().any(|it| matches!(it, LogRequest::Remove(_)));
        if removes || self.members.is_some() {
            Some(WITH_NON_MEMBERS)
        } else {
            Some(WITH_ALL_MEMBERS)
        }
    }

    /// A node that is not an initial member may never join, because an `Add` can be lost.
    fn instrumentation(&self) -> Instrumentation {
        let property_scopes =
            self.members.map(|count| ("log_convergence", count)).into_iter().collect();
        Instrumentation { property_scopes, ..Instrumentation::default() }
    }

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        FaultTolerance::majority(self.members.unwrap_or(nodes)).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        RequestIds::default().over(Raft::new(Settings {
            members: self.members,
            learners: self.learners,
            ..self.settings
        }))
    }
}
