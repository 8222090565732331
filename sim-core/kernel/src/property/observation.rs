//! The events that checkers observe.

use crate::driver::Probe;
use crate::id::NodeId;
use crate::port::{Ind, Port, Req};
use crate::time::SimTime;

/// An event that a checker observes.
#[derive(Debug)]
pub enum Observation<'a, P: Port> {
    /// The node received a request through the port.
    Requested(NodeId, &'a Req<P>),
    /// The node emitted an indication through the port.
    Indicated(NodeId, &'a Ind<P>),
    /// The node is about to send a message, or a predicate on its state has changed. Only the
    /// property that the probe names receives it.
    Probed(NodeId, &'a Probe),
    /// The node left the group or has not joined yet. A `Crashed` observation for the node always
    /// follows, but that observation does not count as a crash.
    Absent(NodeId),
    /// The node is down because it crashed or is [absent](Observation::Absent). A node that is down
    /// temporarily can crash again, permanently.
    Crashed(NodeId, CrashKind),
    /// The node recovered or joined. Its indications at this same instant are replayed from its
    /// log.
    Recovered(NodeId),
    /// The node deviated from its algorithm for the first time. Its indications can no longer be
    /// trusted.
    Byzantine(NodeId),
    /// The latest request to a Byzantine node went to its second twin. It is an alternative to the
    /// previous request, which went to the first, and not a further one.
    AlternativeRequest(NodeId),
    /// A Byzantine node has both flipped bits and repeated messages. One message can then arrive
    /// under two IDs, so the node may have started more operations than were requested.
    Inventing(NodeId),
    /// For the first time, the node failed to send or receive a message because of an omission
    /// fault (Cachin, Guerraoui and Rodrigues, §2.2.3). The node is no longer correct. It still
    /// follows its algorithm, so properties about all processes continue to apply to it.
    Omitted(NodeId),
    /// A temporary fault fired and lasts until the given time. Deadlines that have not expired
    /// restart at that time. The period before the global stabilization time counts too. See [`Disruptions`](super::Disruptions).
    Disrupted(SimTime, Delayer),
    /// A temporary fault that had fired ended, or the global stabilization time was reached.
    Healed,
    /// The operations that start at or after this time belong to a new time window. Only the
    /// observers of metrics receive it, before that time. See [`Operations`](super::Operations).
    WindowStart(SimTime),
}

// A derived implementation would require `P: Copy`.
impl<P: Port> Clone for Observation<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P: Port> Copy for Observation<'_, P> {}

impl<P: Port> Observation<'_, P> {
    /// Returns the node that must be honest for this event to oblige the system, or
    /// [`NodeId::ALL`] for a fault. See [`Ledger::open_for_system`](super::Ledger::open_for_system).
    #[must_use]
    pub const fn reporter(self) -> NodeId {
        match self {
            Observation::Requested(node, _)
            | Observation::Indicated(node, _)
            | Observation::Probed(node, _) => node,
            _ => NodeId::ALL,
        }
    }

    /// Returns the node at which the event occurred, unless it concerns the whole system.
    #[must_use]
    pub const fn node(self) -> Option<NodeId> {
        match self {
            Observation::Requested(node, _)
            | Observation::Indicated(node, _)
            | Observation::Probed(node, _)
            | Observation::Absent(node)
            | Observation::Crashed(node, _)
            | Observation::Recovered(node)
            | Observation::Byzantine(node)
            | Observation::AlternativeRequest(node)
            | Observation::Inventing(node)
            | Observation::Omitted(node) => Some(node),
            Observation::Disrupted(..) | Observation::Healed | Observation::WindowStart(_) => None,
        }
    }
}

/// The duration of a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CrashKind {
    /// The node will restart, possibly after the end of the run, and stays correct.
    Temporary,
    /// The node does not restart.
    Permanent,
}

/// A reason why some time was not calm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Delayer {
    /// The temporary fault with this number.
    Fault(u32),
    /// The time before the global stabilization time.
    UnstableNetwork,
    /// The node was down, in a series of crashes that has no end or in a real-time run.
    Downtime(NodeId),
    /// The operating system suspended the node's process. [`NodeId::ALL`] stands for a process with
    /// several nodes.
    Suspension(NodeId),
    /// The node's process started late. [`NodeId::ALL`] stands for a process with several nodes.
    LateStart(NodeId),
    /// A channel of a real network lost all messages.
    Outage,
}
