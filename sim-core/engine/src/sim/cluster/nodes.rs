//! The programs and the disks of the nodes.

use std::any::TypeId;
use std::fmt::Write;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

use kernel::driver::{LinkState, PeerFilter, SendQueues, StatePart};
use kernel::id::{NodeId, VersionId};
use kernel::invariant::{NodeLayer, NodeStatus};
use kernel::protocol::{NetworkStack, Protocol, StateSummary};
use kernel::spelling::Spelling;
use kernel::structure::as_nested;
use kernel::wire;

use crate::sim::footprint::{SizeEstimator, accounted_size};
use crate::sim::real_time::BootState;

/// The programs and the disks of a run. Each method panics if its node does not exist.
pub trait Nodes {
    /// Returns the link at the bottom of a node, if there is one.
    fn link_state(&self, node: NodeId) -> Option<&dyn LinkState>;

    /// Returns the outgoing messages that the links of a node hold.
    fn send_queues(&self, node: NodeId, peers: PeerFilter<'_>) -> SendQueues;

    /// Rolls back a node's send counter by `count`, so that the next sends reuse the ordinals of
    /// the discarded sends.
    fn roll_back_sends(&mut self, node: NodeId, count: u32);

    /// Builds a new program for a node that restarts.
    fn rebuild(&mut self, node: NodeId, version: VersionId);

    /// Returns the number of nodes that were built. This is less than the cluster size if the
    /// memory limit was exceeded.
    fn built_count(&self) -> usize;

    /// Returns the estimated size of a node's program and disk, in bytes.
    fn state_bytes(&self, node: NodeId) -> u64;

    /// Erases a node's disk.
    fn wipe_disk(&mut self, node: NodeId);

    /// Restores a node's disk from an earlier incarnation. Returns `false` if the data cannot be
    /// decoded.
    fn restore(&mut self, boot_state: &BootState) -> bool;

    /// Returns the encoded contents of a node's disk.
    fn disk(&self, node: NodeId) -> Vec<u8>;

    /// Passes each part of a node's program, and then its disk unless it is empty, with a label
    /// that precedes its text.
    fn visit_state(&self, node: NodeId, visit: &mut dyn FnMut(&str, &dyn StatePart));

    /// Returns the layers of a node, from top to bottom.
    fn layers(&self, node: NodeId) -> Vec<kernel::invariant::NodeLayer<'_>>;

    /// Returns whether the programs cannot be cloned, compared or hashed.
    fn is_opaque(&self) -> bool;

    /// Hashes a node's program and disk.
    fn hash_process(&self, node: NodeId, hasher: &mut dyn Hasher);

    /// Saves a copy of a node's program and disk, and returns the ID of the copy.
    fn save_process(&mut self, node: NodeId) -> u32;

    /// Replaces a node's program and disk with a saved copy.
    fn load_process(&mut self, node: NodeId, saved: u32);

    /// Returns whether a node's program and disk equal a saved copy.
    fn equals_saved_process(&self, node: NodeId, saved: u32) -> bool;
}

impl dyn Nodes + '_ {
    /// Returns the pretty-printed state of each layer of a node, from top to bottom. It omits the
    /// disk and the links.
    pub fn format_layers(&self, node: NodeId) -> Vec<String> {
        let layers = self.layers(node);
        let states = layers.iter().map(|layer| format!("{:#?}", layer.layer.state()));
        Spelling::Itemized.apply(|| as_nested(|| states.collect()))
    }

    /// Returns the `Debug` text of a node's state, with one line for each stacked layer and one for
    /// the disk, unless it is empty.
    pub fn format_state(&self, node: NodeId) -> String {
        self.join_parts(node, |_, part, text| _ = write!(text, "{part:?}"))
    }

    /// Returns one line for each part of a node's state. `append` receives the part's index.
    pub(in crate::sim) fn join_parts(
        &self,
        node: NodeId,
        mut append: impl FnMut(usize, &dyn StatePart, &mut String),
    ) -> String {
        let mut text = String::new();
        let mut index = 0;
        self.visit_state(node, &mut |label, part| {
            text.extend([if index == 0 { "" } else { "\n" }, label]);
            Spelling::Named.apply(|| as_nested(|| append(index, part, &mut text)));
            index += 1;
        });
        text
    }

    /// Returns the size of a node's state and disk in bytes, as in the `memory` gauge. Returns
    /// `None` if the state is opaque.
    pub fn state_size(&self, node: NodeId) -> Option<u64> {
        (!self.is_opaque()).then(|| self.state_bytes(node))
    }

    /// Returns the summary of the topmost layer of a node that has one.
    pub fn state_summary(&self, node: NodeId) -> Option<StateSummary> {
        self.layers(node).iter().find_map(|it| it.layer.state_summary())
    }

    /// Returns the [waiting tasks](kernel::protocol::Hooks::waiting_tasks) of a node's layers.
    pub fn waiting_tasks(&self, node: NodeId) -> Vec<String> {
        self.layers(node).iter().flat_map(|it| it.layer.waiting_tasks()).collect()
    }

    /// Returns the exported state of the topmost layer of a node that has one.
    pub fn export_state(&self, node: NodeId) -> Option<String> {
        self.layers(node).iter().find_map(|it| it.layer.export_state())
    }
}

/// A factory that builds the program of a node.
pub(in crate::sim) type ProgramFactory<'p, P> = Rc<dyn Fn(NodeId, VersionId) -> P + 'p>;

/// The nodes of a run in which every node runs the program `P`.
pub(in crate::sim) struct TypedNodes<'p, P: NetworkStack> {
    factory: ProgramFactory<'p, P>,
    pub(super) processes: Vec<Process<P>>,
    /// Copies of processes, saved by an exploration.
    pub(super) saved: Vec<Process<P>>,
    pub link_state: fn(&P) -> Option<&dyn LinkState>,
}

/// The state of one node. Prefetching relies on the program being first and the
/// counters last.
#[repr(C)]
pub(super) struct Process<P: Protocol> {
    pub(super) program: P,
    /// Disk contents that survive any crash.
    pub(super) disk: P::Disk,
    /// Number of random choices and number of sends, across all incarnations. Each count is the
    /// ordinal for the next draw.
    pub(super) choices: u32,
    pub(super) sends: u32,
}

impl<P: Protocol> Process<P> {
    /// Returns a copy of the program and the disk, with new counters.
    fn copy(&self) -> Process<P> {
        Process { program: self.program.clone(), disk: self.disk.clone(), choices: 0, sends: 0 }
    }

    /// Appends the layers of the program.
    pub(super) fn collect_layers<'a>(
        &'a self,
        (node, status): (NodeId, NodeStatus),
        types: &[TypeId],
        layers: &mut Vec<NodeLayer<'a>>,
    ) {
        self.program.visit_layers(&self.disk, &mut |layer| {
            if types.contains(&layer.layer_type()) {
                layers.push(NodeLayer { node, status, layer });
            }
        });
    }
}

impl<'p, P: NetworkStack> TypedNodes<'p, P> {
    pub(super) fn new(factory: ProgramFactory<'p, P>) -> Self {
        TypedNodes { factory, processes: Vec::new(), saved: Vec::new(), link_state: |_| None }
    }

    /// Builds the nodes. Stops early if their estimated size exceeds `memory` bytes.
    pub(super) fn build_all(&mut self, nodes: u32, memory: u64) {
        // A search builds the same nodes for each run.
        let is_known_to_fit = self.processes.len() == nodes as usize;
        self.processes.clear();
        self.processes.reserve_exact(nodes as usize);
        let mut estimator = SizeEstimator::default();
        for (index, id) in (0..nodes).enumerate() {
            self.processes.push(Process {
                program: (self.factory)(NodeId(id), VersionId::INITIAL),
                disk: P::Disk::default(),
                choices: 0,
                sends: 0,
            });
            let is_sampled =
                !is_known_to_fit && estimator.sample(index, || self.state_bytes(NodeId(id)));
            if is_sampled && estimator.estimate(index + 1) > memory {
                return;
            }
        }
    }

    pub fn program(&self, node: NodeId) -> &P {
        &self.processes[node.index()].program
    }
}

impl<P: NetworkStack> Nodes for TypedNodes<'_, P> {
    fn link_state(&self, node: NodeId) -> Option<&dyn LinkState> {
        (self.link_state)(self.program(node))
    }

    fn send_queues(&self, node: NodeId, peers: PeerFilter<'_>) -> SendQueues {
        SendQueues::of(self.program(node), peers)
    }

    fn roll_back_sends(&mut self, node: NodeId, count: u32) {
        let sends = &mut self.processes[node.index()].sends;
        *sends = sends.wrapping_sub(count);
    }

    fn rebuild(&mut self, node: NodeId, version: VersionId) {
        self.processes[node.index()].program = (self.factory)(node, version);
    }

    fn built_count(&self) -> usize {
        self.processes.len()
    }

    fn state_bytes(&self, node: NodeId) -> u64 {
        let Process { program, disk, .. } = &self.processes[node.index()];
        accounted_size(&(program, disk))
    }

    fn wipe_disk(&mut self, node: NodeId) {
        self.processes[node.index()].disk = P::Disk::default();
    }

    fn restore(&mut self, boot_state: &BootState) -> bool {
        let Some(disk) = boot_state.disk::<P::Disk>() else {
            return false;
        };
        let process = &mut self.processes[boot_state.node.index()];
        process.disk = disk;
        // Start from new ordinals, so that this incarnation does not repeat the draws of an earlier
        // one.
        process.sends = boot_state.first_draw_index();
        true
    }

    fn disk(&self, node: NodeId) -> Vec<u8> {
        wire::encode(&self.processes[node.index()].disk)
    }

    fn visit_state(&self, node: NodeId, visit: &mut dyn FnMut(&str, &dyn StatePart)) {
        let Process { program, disk, .. } = &self.processes[node.index()];
        (P::hooks().visit_parts)(program, &mut |part| visit("", part));
        if *disk != P::Disk::default() {
            visit("disk ", disk);
        }
    }

    fn layers(&self, node: NodeId) -> Vec<NodeLayer<'_>> {
        let mut layers = Vec::new();
        let Process { program, disk, .. } = &self.processes[node.index()];
        program.visit_layers(disk, &mut |layer| {
            layers.push(NodeLayer { node, status: NodeStatus::UP, layer })
        });
        layers
    }

    fn is_opaque(&self) -> bool {
        P::IS_OPAQUE
    }

    fn hash_process(&self, node: NodeId, mut hasher: &mut dyn Hasher) {
        let Process { program, disk, .. } = &self.processes[node.index()];
        (program, disk).hash(&mut hasher);
    }

    fn save_process(&mut self, node: NodeId) -> u32 {
        self.saved.push(self.processes[node.index()].copy());
        u32::try_from(self.saved.len() - 1)
            .expect("there should be fewer than 2^32 saved processes")
    }

    fn load_process(&mut self, node: NodeId, saved: u32) {
        self.processes[node.index()] = self.saved[saved as usize].copy();
    }

    fn equals_saved_process(&self, node: NodeId, saved: u32) -> bool {
        let current = &self.processes[node.index()];
        let saved = &self.saved[saved as usize];
        current.program == saved.program && current.disk == saved.disk
    }
}
