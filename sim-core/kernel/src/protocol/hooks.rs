//! The functions through which the engine and the adapters reach into a layer.

use super::Protocol;
use crate::driver::{PeerFilter, SendQueues, StatePart};
use crate::id::NodeId;

/// A receiver of the parts of a node's state.
type PartVisitor<'v> = dyn FnMut(&dyn StatePart) + 'v;

/// The hooks of the layer `P`. Only links, adapters and composite layers change the defaults.
#[derive(Debug)]
pub struct Hooks<P: Protocol> {
    /// The timer that the driver fires when the application is killed or may restart. Only a
    /// protocol that supports `Kill` needs one. See [`Kills`](crate::driver::Kills).
    pub lifecycle_timer: Option<P::Timer>,
    /// Describes the place at which each task waits, such as `node.py:12 in write`. The report of a
    /// liveness violation lists them.
    pub waiting_tasks: fn(&P) -> Vec<String>,
    /// Returns a copy of the state for a test in another language, in the encoding of that
    /// language's adapter.
    pub export_state: fn(&P) -> Option<String>,
    /// Returns whether a layer that has not booted can read all values on the disk of a node, given
    /// the node and the size of its cluster. An adapter may decode them only on demand.
    pub decodes: fn(&P, &P::Disk, NodeId, u32) -> bool,
    /// Returns the values of the [disk settings](crate::protocol_spec::ProtocolInfo::disk_settings)
    /// that the layer has in a cluster of this size. A hosted node has no scenario that states them,
    /// and a default can depend on that size.
    pub disk_settings: fn(&P, u32) -> Vec<(&'static str, u32)>,
    /// Passes each part of the state that can change on its own. A stack has one part for each
    /// layer.
    pub visit_parts: fn(&P, &mut PartVisitor<'_>),
    /// Returns the outgoing messages that the layer holds for the selected peers.
    pub send_queues: fn(&P, PeerFilter<'_>) -> SendQueues,
}

impl<P: Protocol> Default for Hooks<P> {
    fn default() -> Self {
        Hooks {
            lifecycle_timer: None,
            waiting_tasks: |_| Vec::new(),
            export_state: |_| None,
            decodes: |_, _, _, _| true,
            disk_settings: |_, _| Vec::new(),
            visit_parts: |layer, visit| visit(layer),
            send_queues: |_, _| SendQueues::default(),
        }
    }
}

impl<P: Protocol> Hooks<P> {
    /// Returns the default hooks with a lifecycle timer.
    #[must_use]
    pub fn with_lifecycle_timer(lifecycle_timer: Option<P::Timer>) -> Self {
        Hooks { lifecycle_timer, ..Hooks::default() }
    }

    /// Returns the default hooks for a layer whose disk depends on some settings.
    #[must_use]
    pub fn with_disk_settings(disk_settings: fn(&P, u32) -> Vec<(&'static str, u32)>) -> Self {
        Hooks { disk_settings, ..Hooks::default() }
    }

    /// Returns the default hooks for a layer that holds outgoing messages.
    #[must_use]
    pub fn with_send_queues(send_queues: fn(&P, PeerFilter<'_>) -> SendQueues) -> Self {
        Hooks { send_queues, ..Hooks::default() }
    }
}

impl SendQueues {
    /// Returns the outgoing messages that a layer holds for the selected peers.
    #[must_use]
    pub fn of<P: Protocol>(layer: &P, peers: PeerFilter<'_>) -> SendQueues {
        (P::hooks().send_queues)(layer, peers)
    }
}
