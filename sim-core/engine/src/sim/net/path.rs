//! The queues on the path of a message: the sender's uplink, each edge and the receiver's downlink.
//! Only those with a limited rate are listed.

use kernel::id::NodeId;
use kernel::random::DrawKey;
use kernel::time::SimDuration;

use super::copy::Transit;
use super::model::{Bandwidth, NetworkModel};
use crate::trace::FaultNumber;

/// The two ends of a queue. [`NodeId::ALL`] is the other end of an uplink or a downlink, and both
/// ends of a shared medium.
pub(super) type QueueId = (NodeId, NodeId);

pub(super) const SHARED_MEDIUM: QueueId = (NodeId::ALL, NodeId::ALL);

/// One queue on a path.
#[derive(Clone, Copy, Debug)]
pub(super) struct Queue {
    pub(super) id: QueueId,
    pub(super) limit: Bandwidth,
    /// The number of the fault that its drops count toward.
    pub(super) fault: FaultNumber,
    /// The propagation delay from the sender to this queue.
    pub(super) distance: SimDuration,
}

impl Queue {
    pub(super) fn is_downlink(&self) -> bool {
        self.id.0 == NodeId::ALL && self.id != SHARED_MEDIUM
    }
}

/// The queues of one message copy.
#[derive(Clone, Debug, Default)]
pub(super) struct Path {
    /// The first queue, if it is at the sender. A crash discards its contents, and the network's
    /// faults apply when a message leaves it.
    pub(super) transmit_queue: Option<Queue>,
    /// The later queues, in order.
    pub(super) queues: Vec<Queue>,
}

impl Path {
    fn push(&mut self, queue: Queue, sender: NodeId) {
        let is_at_sender = queue.id.0 == sender || queue.id == SHARED_MEDIUM;
        if is_at_sender && self.transmit_queue.is_none() {
            self.transmit_queue = Some(queue);
        } else {
            self.queues.push(queue);
        }
    }

    /// Shortens the distances, so that none exceeds `delay`.
    pub(super) fn limit_delay(&mut self, delay: SimDuration) {
        for queue in &mut self.queues {
            queue.distance = queue.distance.min(delay);
        }
    }
}

impl NetworkModel {
    /// Returns the queues on the path of a copy. `delays` is the key of the latency draws.
    pub(super) fn path(&self, copy: Transit, delays: &DrawKey) -> Path {
        let Transit { from, to, .. } = copy;
        let channel = self.channel_model(from, to);
        let mut path = Path::default();
        if let Some(uplink) = self.host_queue((from, NodeId::ALL), self.uplinks.of(from)) {
            path.push(uplink, from);
        }
        let mut distance = SimDuration::ZERO;
        for hop in Vec::from_iter(self.hops(channel, copy)).into_iter().rev() {
            if let Some(limit) = hop.model.bandwidth {
                let id = if self.shared_medium { SHARED_MEDIUM } else { hop.edge };
                let fault = hop.model.fault_numbers.overflow;
                path.push(Queue { id, limit, fault, distance }, from);
            }
            let delay = self.edge_delay(hop, (delays, u64::from(from.0)), to);
            distance = distance.saturating_add(delay);
        }
        path.queues.extend(self.downlink(to).map(|queue| Queue { distance, ..queue }));
        path
    }

    /// Returns the queue of a node's downlink, if it is limited.
    pub(super) fn downlink(&self, node: NodeId) -> Option<Queue> {
        self.host_queue((NodeId::ALL, node), self.downlinks.of(node))
    }

    fn host_queue(&self, id: QueueId, limit: Option<Bandwidth>) -> Option<Queue> {
        let fault = self.default_channel.fault_numbers.overflow;
        Some(Queue { id, limit: limit?, fault, distance: SimDuration::ZERO })
    }
}
