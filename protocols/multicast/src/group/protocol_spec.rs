//! The scenario settings of process groups.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use base::seen::SeenSet;
use kernel::prelude::*;
use kernel::settings::Named;

use super::{Algorithm, Election, ProcessGroup};
use crate::group::{GroupCommunication, GroupRequest};

/// The settings of `ProcessGroup`.
#[derive(Clone, Debug, macros::Settings)]
#[marks(coordinator_suspected = "the coordinator did not acknowledge a message within `timeout`")]
#[settings(validate = Self::validate)]
pub struct ProcessGroupSettings {
    /// Named groups and their members, such as `{"workers": [1, 2, 3]}`.
    groups: Named<Vec<NodeId>>,
    /// Algorithm that elects a coordinator, which then relays all messages. Default: none (an
    /// egalitarian group).
    election: Option<Algorithm>,
    /// Timeout for a response from the coordinator or from a higher candidate. Must exceed every
    /// round trip.
    #[setting(default = "100ms", positive, vary = ["50ms", "200ms"])]
    timeout: SimDuration,
}

impl ProcessGroupSettings {
    fn validate(&self, reader: &dyn Reader) {
        for (name, _) in self.groups.0.iter().filter(|(_, it)| it.is_empty()) {
            let title = format!("group `{}` has no members", name.as_str());
            reader.error(ErrorKind::OutOfRange, name.span, title, "list at least one node");
        }
    }
}

impl ProtocolSpec for ProcessGroupSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "ProcessGroup",
        description: "multicast and anycast to named groups, with an optional elected coordinator",
        messages: MessageComplexity::Approximate("1 per receiver, +2 with a coordinator"),
        source: "Garcia-Molina 1982; Chang and Roberts 1979",
        layers: &["ProcessGroup"],
        not_guaranteed: &["group_delivery", "group_order", "single_receiver"],
        warning_marks: &["coordinator_suspected"],
        warning_settings: &[("coordinator_suspected", "timeout")],
        template: Template { parameters: "election: Bully", ..Template::LONG_DEADLINE },
        ..ProtocolInfo::DEFAULT
    };
    type Port = GroupCommunication;
    type Links = Fifo;

    fn check(&self, operation: &dyn Reader, request: &GroupRequest) {
        match request {
            GroupRequest::Send(message) => {
                let known: Vec<&str> = self.groups.0.iter().map(|(it, _)| it.as_str()).collect();
                if let Some(name) = &message.group {
                    operation.check_name("group".into(), "group", name.as_str(), &known);
                }
            }
            GroupRequest::Elect if self.election.is_none() => operation.error(
                ErrorKind::Conflict,
                "election",
                "an egalitarian group has no coordinator to elect",
                "needs a protocol such as `ProcessGroup(election: Bully)`",
            ),
            GroupRequest::Elect => (),
        }
    }

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        use FaultFamily::{Delays, Losses, Partitions, Pauses, TargetedDelays};
        let is_ring = matches!(self.election, Some(Algorithm::ChangRoberts { .. }));
        let is_bully = self.election == Some(Algorithm::Bully);
        let mut assumptions = FaultAssumptions::from(is_ring.then_some(FaultTolerance::NO_CRASH));
        for family in [Delays, Losses, Partitions, Pauses, TargetedDelays] {
            let reason = "the bully algorithm assumes bounded delays";
            assumptions = assumptions.exclude_if(is_bully, family, reason);
        }
        assumptions
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        let groups = self.groups.0.into_iter();
        ProcessGroup {
            groups: groups
                .map(|(name, members)| (name.text, members.into_iter().collect()))
                .collect(),
            election: self.election.map(|it| Election::new(it, self.timeout)),
            timeout: self.timeout,
            coordinator: None,
            ids: MsgIdGenerator::new(),
            unacknowledged: BTreeMap::new(),
            relayed: SeenSet::new(),
            anycasts: BTreeMap::new(),
            delivered: SeenSet::new(),
        }
    }
}
