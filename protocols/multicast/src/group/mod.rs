//! Process groups: multicast and anycast to named groups, with or without a coordinator.
//!
//! Source: flat and hierarchical groups in Tanenbaum and van Steen 2007, §8.2.1. Requires FIFO
//! links. Membership is static, and the failure model is crash-stop.
//!
//! * In an *egalitarian* group, the sender transmits directly: to each of the k members for a
//!   multicast (k messages), or to a random member for an anycast (1 message). A crash affects no
//!   other process, but members can deliver concurrent multicasts in different orders.
//! * In a *coordinator-based* group, the sender forwards each message to the coordinator, which
//!   relays and acknowledges it. That takes 2 more messages. The coordinator orders multicasts, and
//!   assigns anycasts round-robin. A sender starts an election if it knows no coordinator or if an
//!   acknowledgment is overdue, and then forwards its unacknowledged messages again. All groups
//!   share one coordinator.
//!
//! Limitations: an anycast to a crashed member is lost. If the coordinator crashes while it relays
//! a message, its successor can relay a multicast in another order, or an anycast to another
//! member. A message is lost if the coordinator acknowledges it and crashes before the members have
//! received it.

mod election;
mod port;
mod port_spec;
pub mod property;
mod protocol_spec;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use base::seen::SeenSet;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use election::Election;
pub use election::{Algorithm, Identifier, RingOrder};
pub use port::{GroupCommunication, GroupIndication, GroupMessage, GroupRequest, Mode};
pub use protocol_spec::ProcessGroupSettings;

/// A message between the processes of a group.
#[payload]
pub enum Message {
    /// An application message for a member.
    #[display("Data {_0} {_1}")]
    Data(MsgId, GroupMessage),
    /// An application message for the coordinator to relay.
    #[display("Forward {_0} {_1}")]
    Forward(MsgId, GroupMessage),
    /// The coordinator has relayed the message.
    #[display("Relayed {_0}")]
    Relayed(MsgId),
    /// A candidacy, in both election algorithms.
    #[display("Election {_0}")]
    Election(Identifier),
    /// Bully algorithm: a process with a higher ID is alive and takes over the election.
    Answer,
    /// Bully algorithm: the sender has won.
    Coordinator,
    /// Chang-Roberts algorithm: the given process has won.
    #[display("Elected {_0}")]
    Elected(NodeId),
}

/// A timeout of a process in a coordinator-based group.
#[payload(Copy)]
pub enum Timer {
    /// The coordinator has not acknowledged the message.
    #[display("relay timeout {_0}")]
    Relay(MsgId),
    /// Bully algorithm: no `Answer` or no `Coordinator` message has arrived.
    #[display("election timeout")]
    Election,
}

/// One process of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ProcessGroup {
    groups: BTreeMap<Text, BTreeSet<NodeId>>,
    /// The election state, or `None` in an egalitarian group.
    election: Option<Election>,
    timeout: SimDuration,
    coordinator: Option<NodeId>,
    ids: MsgIdGenerator,
    /// This process's messages that no coordinator has acknowledged.
    unacknowledged: BTreeMap<MsgId, GroupMessage>,
    /// Coordinator state: the messages that this process has relayed.
    relayed: SeenSet,
    /// Coordinator state: the number of anycasts to each group.
    anycasts: BTreeMap<Option<Text>, usize>,
    delivered: SeenSet,
}

impl Protocol for ProcessGroup {
    type Offers = GroupCommunication;
    type Needs = Link<Message, Fifo>;
    type Timer = Timer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.ids.boot(boot.incarnation);
                for (name, members) in &self.groups {
                    if members.contains(&fx.me()) {
                        fx.indicate(GroupIndication::Member(name.clone()));
                    }
                }
            }
            Event::Request(GroupRequest::Send(message)) => self.on_send(message, fx),
            Event::Request(GroupRequest::Elect) => self.start_election(fx),
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
            Event::Timer(Timer::Relay(_)) => {
                fx.mark("coordinator_suspected");
                self.coordinator = None;
                self.start_election(fx);
            }
            Event::Timer(Timer::Election) => {
                let winner = self.election.as_mut().and_then(|it| it.on_timeout(fx));
                self.on_election_result(winner, fx);
            }
        }
    }
}

impl ProcessGroup {
    fn on_send(&mut self, message: GroupMessage, fx: &mut impl Effects<Self>) {
        let id = self.ids.next(fx.me());
        if self.election.is_none() {
            return self.send_to_members(id, &message, fx);
        }
        self.unacknowledged.insert(id, message);
        match self.coordinator {
            Some(coordinator) => self.forward(coordinator, id, fx),
            None => self.start_election(fx),
        }
    }

    fn on_message(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) {
        match msg {
            Message::Data(id, message) => {
                if self.delivered.insert(id) {
                    let origin = id.origin;
                    fx.indicate(GroupIndication::Deliver { origin, message });
                }
            }
            Message::Forward(id, message) => {
                if self.relayed.insert(id) {
                    self.send_to_members(id, &message, fx);
                }
                fx.send(from, Message::Relayed(id));
            }
            Message::Relayed(id) => {
                self.unacknowledged.remove(&id);
                fx.disarm(Timer::Relay(id));
            }
            msg => {
                let election = self.election.as_mut();
                let winner = election.and_then(|it| it.on_message(from, &msg, fx));
                self.on_election_result(winner, fx);
            }
        }
    }

    /// Sends a multicast to all members of its group, or an anycast to one member.
    fn send_to_members(&mut self, id: MsgId, message: &GroupMessage, fx: &mut impl Effects<Self>) {
        let mut members: Vec<NodeId> = match &message.group {
            Some(name) => self.groups.get(name).into_iter().flatten().copied().collect(),
            None => (0..fx.nodes()).map(NodeId).collect(),
        };
        if message.mode == Mode::Anycast
            && let Ok(count @ 1..) = u32::try_from(members.len())
        {
            let index = if self.election.is_some() {
                let anycasts = self.anycasts.entry(message.group.clone()).or_default();
                *anycasts += 1;
                (*anycasts - 1) % members.len()
            } else {
                fx.pick("anycast member", count) as usize
            };
            members = alloc::vec![members[index]];
        }
        for member in members {
            fx.send(member, Message::Data(id, message.clone()));
        }
    }

    fn forward(&self, coordinator: NodeId, id: MsgId, fx: &mut impl Effects<Self>) {
        let message = self.unacknowledged[&id].clone();
        fx.send(coordinator, Message::Forward(id, message));
        fx.arm(Timer::Relay(id), self.timeout);
    }

    fn start_election(&mut self, fx: &mut impl Effects<Self>) {
        if let Some(election) = &mut self.election {
            election.start(fx);
        }
    }

    /// Forwards the unacknowledged messages if an election has produced a new coordinator.
    fn on_election_result(&mut self, winner: Option<NodeId>, fx: &mut impl Effects<Self>) {
        let Some(winner) = winner else { return };
        if self.coordinator.replace(winner) != Some(winner) {
            for id in self.unacknowledged.keys() {
                self.forward(winner, *id, fx);
            }
        }
    }
}
