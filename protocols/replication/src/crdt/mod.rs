//! State-based CRDTs: a PN-counter and an observed-remove set (OR-set), replicated together.
//!
//! Sources: Shapiro et al., *A Comprehensive Study of Convergent and Commutative Replicated Data
//! Types* (2011), and Bieniusa et al., *An Optimized Conflict-free Replicated Set* (2012).
//!
//! * Works over fair-loss links, on any connected topology. Provides [`Crdt`].
//! * Cost: one `Update` per neighbor for each update, which is N−1 in a complete graph. In
//!   addition, each replica sends one `Gossip` per period. Every message contains the full state.
//! * Fault model: any number of crashes and restarts. A replica persists its state before it sends
//!   it, so it never reuses a tag. A replica that loses its disk does reuse tags.

mod port;
mod port_spec;
pub mod property;
mod state;

use kernel::prelude::*;
use macros::payload;

pub use port::{Crdt, CrdtUpdate, ReplicaView};
pub use state::CrdtState;

/// A message that carries the state of its sender.
#[payload]
pub enum Message {
    /// The state after a local update. Only traces and the deliberate bugs use the update itself.
    #[display("Update{{{_0}: {_1}}}")]
    Update(CrdtUpdate, CrdtState),
    /// The current state, which is sent periodically to repair message loss (anti-entropy).
    #[display("Gossip{{{_0}}}")]
    Gossip(CrdtState),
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
                fx.send(Group::Neighbors, Message::Update(update, self.state.clone()));
            }
            Event::Indication(Arrival { from, msg }) => self.on_message(from, &msg, fx),
            Event::Timer(GossipTimer) => {
                let neighbor = fx.neighbor(self.next_neighbor);
                self.next_neighbor = (self.next_neighbor + 1) % fx.degree();
                fx.send(neighbor, Message::Gossip(self.state.clone()));
                fx.arm(GossipTimer, self.settings.period);
            }
        }
    }
}

impl Replica {
    fn on_message(&mut self, from: NodeId, message: &Message, fx: &mut impl Effects<Self>) {
        let (Message::Update(_, remote) | Message::Gossip(remote)) = message;
        if !remote.version.is_valid_for(fx.nodes()) {
            return fx.mark("state_rejected");
        }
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
        Replica { settings: self, state: CrdtState::default(), next_neighbor: 0 }
    }
}
