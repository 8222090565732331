//! Whoever looks at a loop from outside: asks its processes for something, hears them, and says when it is enough.

use std::net::SocketAddr;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::{SimTime, Span};
use sim_core::sim::Counters;

use crate::counts::Counts;

/// Who has heard nothing for so long takes what is missing for lost.
const GRACE: Span = Span::from_millis(200);

/// What a listener wants of the loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Go on.
    GoOn,
    /// Let nobody ask for anything more, and end when all is quiet, or after this time.
    Drain(Span),
    /// End now. Everything is quiet since then, if it is.
    End(Option<SimTime>),
}

/// What a loop says of itself, every turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// The time.
    pub now: SimTime,
    /// Nothing is in flight here, armed or planned.
    pub is_quiet: bool,
    /// When something last happened here.
    pub last: SimTime,
    /// Copies of messages that left.
    pub sent: u64,
    /// Copies that came in.
    pub came: u64,
}

impl Status {
    /// Is nothing going on any more, and nothing on its way?
    pub(super) fn is_silent(&self) -> bool {
        let all_came = self.sent == self.came;
        self.is_quiet && (all_came || self.now.since(self.last) > GRACE)
    }
}

/// Whoever looks at a loop from outside. All methods may do nothing.
pub trait Listener {
    /// Called every turn.
    fn order(&mut self, _: &Status) -> Order {
        Order::GoOn
    }

    /// What processes are to be asked for, in bytes of requests of their port.
    fn requests(&mut self) -> Vec<(NodeId, Vec<u8>)> {
        Vec::new()
    }

    /// Returns the address of every node, indexed by node id, if any has changed since the last call.
    fn new_addresses(&mut self) -> Option<Vec<SocketAddr>> {
        None
    }

    /// Somebody may still ask for something: that all is quiet is no end.
    fn is_open(&self) -> bool {
        false
    }

    /// A process said something, in bytes of an indication of its port.
    fn said(&mut self, _: NodeId, _: &[u8]) {}

    /// A process has crashed, by the fault of this number; all that it did before is out. It returns, if it does, at this
    /// time, perhaps with an empty disk.
    fn crashed(&mut self, _: NodeId, _: u32, _: Option<(SimTime, bool)>) {}

    /// Figures, once a second.
    fn metrics(&mut self, _: SimTime, _: &Counts, _: &Counters) {}
}

/// A listener that does nothing.
impl Listener for () {}
