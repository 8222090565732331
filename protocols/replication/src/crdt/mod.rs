//! State-based CRDTs: a PN-counter and an observed-remove set (OR-set), replicated together.
//!
//! Sources: Shapiro et al., *A Comprehensive Study of Convergent and Commutative Replicated Data
//! Types* (2011), and Bieniusa et al., *An Optimized Conflict-free Replicated Set* (2012).
//!
//! * Works over fair-loss links, on any connected topology. Provides [`Crdt`].
//! * Cost: one `Update` per neighbor for each update, which is N−1 in a complete graph. In
//!   addition, each replica sends one `Gossip` per period. Both contain the full state. Above 60 KiB,
//!   several `Part` messages take the place of each.
//! * Fault model: any number of crashes and restarts. A replica persists its state before it sends
//!   it, so it never reuses a tag. A replica that loses its disk does reuse tags.

mod parts;
mod port;
mod port_spec;
pub mod property;
mod state;

use kernel::canonical::nominal_size;
use kernel::prelude::*;
use macros::payload;

pub use parts::Part;
use parts::{Reassembly, WHOLE_BYTES_MAX};
pub use port::{Crdt, CrdtUpdate, ReplicaView};
pub use state::CrdtState;

/// A message that carries the state of its sender, or a part of it.
#[payload]
pub enum Message {
    /// The state after a local update. Only traces and the deliberate bugs use the update itself.
    #[display("Update{{{_0}: {_1}}}")]
    Update(CrdtUpdate, CrdtState),
    /// The current state, which is sent periodically to repair message loss (anti-entropy).
    #[display("Gossip{{{_0}}}")]
    Gossip(CrdtState),
    /// A part of a state that is too large for an `Update` or a `Gossip`.
    Part(Part),
}

impl Message {
    const fn state(&self) -> &CrdtState {
        match self {
            Message::Update(_, state) | Message::Gossip(state) => state,
            Message::Part(part) => &part.state,
        }
    }
}

/// The timer of the next anti-entropy round.
#[payload(Copy)]
#[display("gossip")]
struct GossipTimer;

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: Crdt(bug: ..)")]
pub enum Bug {
    /// A replica adds the amount of a received update instead of merging counters, so a duplicate
    /// counts twice.
    AddsDeltas,
    /// A received removal deletes all tags of its element, including those of concurrent additions.
    RemovesByValue,
}

/// A replica of the counter and the set.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Replica {
    settings: CrdtSettings,
    state: CrdtState,
    /// The index of the neighbor that receives the next `Gossip`.
    next_neighbor: u32,
    /// The index of the part that is sent first. It advances once all neighbors have had gossip,
    /// because a full queue would otherwise always drop the same parts.
    first_part: usize,
    reassembly: Reassembly,
}

impl Protocol for Replica {
    type Offers = Crdt;
    type Needs = Link<Message, FairLoss>;
    type Timer = GossipTimer;
    type Disk = CrdtState;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                if boot.is_recovery() {
                    fx.indicate(boot.disk.view());
                }
                self.state = boot.disk;
                if fx.degree() > 0 {
                    fx.arm(GossipTimer, self.settings.period);
                }
            }
            Event::Request(update) => {
                self.state.apply(fx.me(), &update);
                self.commit(fx);
                self.send(Group::Neighbors, Message::Update(update, self.state.clone()), fx);
            }
            Event::Indication(Arrival { from, msg }) => self.on_message(from, &msg, fx),
            Event::Timer(GossipTimer) => {
                let neighbor = fx.neighbor(self.next_neighbor);
                self.next_neighbor = (self.next_neighbor + 1) % fx.degree();
                self.send(Group::One(neighbor), Message::Gossip(self.state.clone()), fx);
                fx.arm(GossipTimer, self.settings.period);
            }
        }
    }
}

impl Replica {
    /// Sends a message, or the parts of its state if it is too large.
    fn send(&mut self, to: Group, message: Message, fx: &mut impl Effects<Self>) {
        if nominal_size(&message) <= WHOLE_BYTES_MAX {
            return fx.send(to, message);
        }
        let mut parts = parts::split(message.state());
        let first = self.first_part % parts.len();
        parts.rotate_left(first);
        for part in parts {
            fx.send(to, Message::Part(part));
        }
        if matches!(message, Message::Gossip(_)) && self.next_neighbor == 0 {
            self.first_part = first + 1;
        }
    }

    fn on_message(&mut self, from: NodeId, message: &Message, fx: &mut impl Effects<Self>) {
        if !message.state().version.is_valid_for(fx.nodes()) {
            return fx.mark("state_rejected");
        }
        match message {
            Message::Update(_, remote) | Message::Gossip(remote) => {
                self.merge(from, remote, message, fx)
            }
            Message::Part(part) => {
                if let Some(remote) = self.reassembly.insert(from, part) {
                    self.merge(from, &remote, message, fx);
                }
            }
        }
    }

    /// Merges the whole state `remote`, which `message` has carried or completed.
    fn merge(
        &mut self,
        from: NodeId,
        remote: &CrdtState,
        message: &Message,
        fx: &mut impl Effects<Self>,
    ) {
        let previous = self.state.clone();
        self.state.merge(remote);
        match (self.settings.bug, message) {
            (Some(Bug::AddsDeltas), Message::Update(update, _)) => {
                self.state.counter.clone_from(&previous.counter);
                self.state.counter.apply(from, update);
            }
            (Some(Bug::RemovesByValue), Message::Update(CrdtUpdate::Remove(element), _)) => {
                self.state.remove_tags(element);
            }
            _ => (),
        }
        if self.state != previous {
            self.commit(fx);
            if matches!(message, Message::Gossip(_)) {
                fx.mark("state_repaired");
            }
        }
    }

    /// Persists the state, then indicates its values.
    fn commit(&self, fx: &mut impl Effects<Self>) {
        fx.persist(self.state.clone());
        fx.indicate(self.state.view());
    }
}

/// The settings of `Crdt`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[marks(
    state_repaired = "anti-entropy delivered an update that a replica had missed",
    state_rejected = "a received state had an invalid version vector"
)]
pub struct CrdtSettings {
    /// Anti-entropy period. In each period, a replica sends its state to one neighbor, in
    /// round-robin order.
    #[setting(name = "every", default = "100ms", positive, vary = ["30ms", "60ms"])]
    period: SimDuration,
    /// Bug to plant in the protocol.
    bug: Option<Bug>,
}

impl ProtocolSpec for CrdtSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Crdt",
        description: "state-based CRDTs: a PN-counter and an observed-remove set",
        messages: MessageComplexity::Exact(&[
            MessageCost::new("n-1", "n-1", "1").kinds(&["Update"])
        ]),
        source: "Shapiro et al. 2011",
        layers: &["Replica"],
        fault_model: FaultModel::CrashRecovery,
        not_guaranteed: &["quiescent"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Crdt;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Replica {
            settings: self,
            state: CrdtState::default(),
            next_neighbor: 0,
            first_part: 0,
            reassembly: Reassembly::default(),
        }
    }
}
