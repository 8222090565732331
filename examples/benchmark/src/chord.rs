//! The ring maintenance of Chord (Stoica et al. 2001, "Chord: A Scalable Peer-to-peer Lookup
//! Service for Internet Applications", section 5).
//!
//! A node's identifier is its ID, and its successor list has two entries. There are no keys and no
//! finger tables. The even nodes form the initial ring, and `Submit` makes an odd node join. Chord
//! assumes a perfect failure detector, so a node that sends no response within one period has
//! failed.

use stormglass::prelude::*;
use stormglass::property::{Invariant, NodeView};

use crate::slots_port::{Slots, Submit};

/// The number of periods for which a node keeps a predecessor that sends no notification.
const MAX_SILENT_PERIODS: u32 = 2;

/// The faults that can make a correct node appear to have failed.
const TIMING_FAULTS: [FaultFamily; 5] = [
    FaultFamily::Partitions,
    FaultFamily::Pauses,
    FaultFamily::Delays,
    FaultFamily::TargetedDelays,
    FaultFamily::Losses,
];

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Settings)]
pub enum Bug {
    /// A node joins with one successor, and learns the second only when it stabilizes. Violates
    /// ConnectedAppendages (Zave 2012, "Using Lightweight Modeling to Understand Chord").
    JoinsWithOne,
}

/// The settings of Chord.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Settings)]
pub struct Chord {
    /// Period of stabilization.
    #[setting(default = "50ms", positive)]
    period: SimDuration,
    /// The planted bug.
    bug: Option<Bug>,
}

impl ProtocolSpec for Chord {
    const INFO: ProtocolInfo = ProtocolInfo::new("Chord", "ring maintenance");
    type Port = Slots;
    type Links = Reliable;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        let mut assumptions = FaultAssumptions::from(FaultTolerance {
            max_faulty: 1,
            rule: "fewer crashes than successors",
        });
        for family in TIMING_FAULTS {
            assumptions = assumptions.exclude(family, "timeouts must be accurate");
        }
        assumptions
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process {
            settings: self,
            is_member: false,
            successors: Vec::new(),
            predecessor: None,
            awaited: None,
        }
    }
}

/// A message of the join and stabilization protocols.
#[payload]
pub enum Message {
    /// A lookup of the successor of a joining node. It travels along the ring.
    Find(NodeId),
    /// The result of a lookup.
    Found(NodeId),
    /// A request for the receiver's neighbors.
    Ask,
    /// The response to `Ask`.
    State { predecessor: Option<NodeId>, successor: NodeId },
    /// The sender may be the receiver's predecessor.
    Notify,
}

/// The periodic timer. A member stabilizes, and a joining node repeats its lookup.
#[payload(Copy)]
pub struct Stabilize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Predecessor {
    node: NodeId,
    /// The number of periods since its last notification.
    silent_periods: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process {
    settings: Chord,
    is_member: bool,
    /// The successor list, nearest first.
    successors: Vec<NodeId>,
    predecessor: Option<Predecessor>,
    /// The successor that must respond before the end of this period.
    awaited: Option<NodeId>,
}

impl Protocol for Process {
    type Offers = Slots;
    type Needs = Link<Message, Reliable>;
    type Timer = Stabilize;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) if fx.me().0.is_multiple_of(2) => self.enter_initial_ring(fx),
            Event::Request(Submit) | Event::Timer(Stabilize) if !self.is_member => self.join(fx),
            Event::Boot(_) | Event::Request(Submit) => (),
            Event::Timer(Stabilize) => {
                self.check_predecessor();
                self.stabilize(fx);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Find(joiner) => self.find_successor(joiner, fx),
                Message::Found(successor) => self.on_found(successor, fx),
                Message::Ask => self.on_ask(from, fx),
                Message::State { predecessor, successor } => {
                    self.on_state(from, predecessor, successor, fx);
                }
                Message::Notify => self.on_notify(from, fx),
            },
        }
    }

    fn invariants() -> Vec<Invariant> {
        vec![Invariant::global("connected", "Every member has a successor.", check_connected)]
    }
}

fn check_connected(nodes: &[NodeView<'_, Process>]) -> Result<(), String> {
    for view in nodes {
        if view.state().is_some_and(|it| it.is_member && it.successors.is_empty()) {
            return Err(format!("{} has no successor left", view.node));
        }
    }
    Ok(())
}

/// Returns whether `node` is in the open interval from `start` clockwise to `end`.
fn is_between(start: NodeId, node: NodeId, end: NodeId) -> bool {
    if start < end { start < node && node < end } else { start < node || node < end }
}

impl Process {
    fn successor(&self) -> Option<NodeId> {
        self.successors.first().copied()
    }

    fn enter_initial_ring(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me().0;
        let identifiers = fx.nodes().next_multiple_of(2);
        self.is_member = true;
        self.successors = vec![NodeId((me + 2) % identifiers), NodeId((me + 4) % identifiers)];
        fx.arm(Stabilize, self.settings.period);
    }

    /// Starts a lookup of this node's successor at a random member of the initial ring.
    fn join(&self, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let initial_members = fx.nodes().div_ceil(2);
        let contact = NodeId(2 * fx.pick("contact", initial_members));
        fx.send(contact, Message::Find(me));
        fx.arm(Stabilize, self.settings.period);
    }

    fn find_successor(&self, joiner: NodeId, fx: &mut impl Effects<Self>) {
        let Some(successor) = self.successor() else { return };
        if is_between(fx.me(), joiner, successor) {
            fx.send(joiner, Message::Found(successor));
        } else if joiner != successor {
            fx.send(successor, Message::Find(joiner));
        }
    }

    fn on_found(&mut self, successor: NodeId, fx: &mut impl Effects<Self>) {
        if !self.successors.is_empty() {
            return;
        }
        if self.settings.bug == Some(Bug::JoinsWithOne) {
            self.is_member = true;
            self.successors = vec![successor];
        } else {
            // The node becomes a member only when the response completes its successor list.
            fx.send(successor, Message::Ask);
        }
    }

    fn check_predecessor(&mut self) {
        let Some(predecessor) = &mut self.predecessor else { return };
        predecessor.silent_periods += 1;
        if predecessor.silent_periods > MAX_SILENT_PERIODS {
            self.predecessor = None;
        }
    }

    /// Removes a successor that did not respond, and queries the first remaining one.
    fn stabilize(&mut self, fx: &mut impl Effects<Self>) {
        if let Some(failed) = self.awaited {
            self.successors.retain(|it| *it != failed);
        }
        self.awaited = self.successor();
        if let Some(successor) = self.awaited {
            fx.send(successor, Message::Ask);
        }
        fx.arm(Stabilize, self.settings.period);
    }

    fn on_ask(&self, from: NodeId, fx: &mut impl Effects<Self>) {
        if let Some(successor) = self.successor() {
            let predecessor = self.predecessor.map(|it| it.node);
            fx.send(from, Message::State { predecessor, successor });
        }
    }

    /// Adopts `from` as the successor, unless a nearer one is known. `predecessor` and `successor`
    /// are the neighbors of `from`.
    fn on_state(
        &mut self,
        from: NodeId,
        predecessor: Option<NodeId>,
        successor: NodeId,
        fx: &mut impl Effects<Self>,
    ) {
        let me = fx.me();
        let is_nearest = self.successor().is_none_or(|it| it == from || is_between(me, from, it));
        if !is_nearest {
            return;
        }
        self.is_member = true;
        self.awaited = None;
        self.successors = vec![from, successor];
        // A nearer node may have failed, so it becomes the successor only after it responds.
        if let Some(candidate) = predecessor.filter(|it| is_between(me, *it, from)) {
            fx.send(candidate, Message::Ask);
        }
        fx.send(from, Message::Notify);
    }

    fn on_notify(&mut self, from: NodeId, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        if self.predecessor.is_none_or(|it| it.node == from || is_between(it.node, from, me)) {
            self.predecessor = Some(Predecessor { node: from, silent_periods: 0 });
        }
    }
}
