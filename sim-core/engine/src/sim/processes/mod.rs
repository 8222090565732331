//! The engine's per-node state. A healthy node takes two bytes, and only faulty nodes need more.

mod active_faults;
pub(crate) mod busy;
mod clock;
pub(crate) mod disk;
mod environment;
mod fault_state;
pub(crate) mod flags;
mod overlap;

use std::collections::BTreeMap;

use kernel::id::{NodeId, VersionId};
use kernel::property::Moment;
use kernel::random::{LazyDrawKey, Purpose};
use kernel::time::LocalTime;
use kernel::time::SimTime;

use super::ids::node_id;
use super::node_set::NodeBitSet;
use super::real_time::BootState;
use super::schedule::ScheduledEvent;
use crate::trace::FaultNumber;
use fault_state::FaultState;
use flags::NodeFlags;

/// The status and fault state of all nodes.
#[derive(Clone, Debug)]
pub(crate) struct Processes {
    /// Flags of each node. These two bytes are the only cost of a healthy node.
    flags: Vec<NodeFlags>,
    /// Number of previous boots of each node.
    incarnations: LazyCounters,
    /// Number of disk writes of each node across all incarnations. This is the ordinal for the
    /// draws of the next write.
    writes: LazyCounters,
    fault_state: BTreeMap<NodeId, FaultState>,
    /// Nodes that are down.
    down: BTreeMap<NodeId, DownState>,
    /// Number of inputs that are queued or in progress at busy nodes.
    pending_inputs: usize,
    keys: NodeFaultKeys,
}

/// The record of a node that is down.
#[derive(Clone, Copy, Debug)]
struct DownState {
    since: Moment,
    /// Number of the responsible fault.
    fault: FaultNumber,
    reason: DownReason,
}

/// The reason that a node is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DownReason {
    /// The node has crashed.
    Crashed,
    /// The node has left the group.
    Left,
    /// The node has not joined yet.
    NotJoined,
}

/// Keys for the random draws of node faults.
#[derive(Clone, Debug)]
struct NodeFaultKeys {
    omission: LazyDrawKey,
    adversary: LazyDrawKey,
    processing: LazyDrawKey,
    storage: LazyDrawKey,
}

impl Processes {
    /// Creates the state for `nodes` healthy nodes.
    pub(crate) fn new(nodes: u32, seed: u64) -> Processes {
        let key = |purpose| LazyDrawKey::new(seed, purpose);
        Processes {
            flags: vec![NodeFlags::default(); nodes as usize],
            incarnations: LazyCounters::default(),
            writes: LazyCounters::default(),
            fault_state: BTreeMap::new(),
            down: BTreeMap::new(),
            pending_inputs: 0,
            keys: NodeFaultKeys {
                omission: key(Purpose::Omission),
                adversary: key(Purpose::Adversary),
                processing: key(Purpose::Processing),
                storage: key(Purpose::Storage),
            },
        }
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.flags.len()
    }

    /// Returns the version in which a node runs, or in which it restarts if it is down.
    pub(crate) fn version(&self, node: NodeId) -> VersionId {
        self.fault_state.get(&node).map_or(VersionId::INITIAL, |it| it.version)
    }

    /// Returns whether a kill keeps the application on a node from running.
    pub(crate) fn is_killed(&self, node: NodeId) -> bool {
        self.fault_state.get(&node).is_some_and(|it| it.kills.begun != it.kills.ended)
    }

    pub(crate) fn set_version(&mut self, node: NodeId, version: VersionId) {
        self.fault_state(node).version = version;
        // With this flag, handlers see the version.
        self.set_flag(node, NodeFlags::KILLED, true);
        if !self.has_any_flag(node, NodeFlags::MIXED_VERSIONS) {
            self.flags.iter_mut().for_each(|it| *it = it.with(NodeFlags::MIXED_VERSIONS));
        }
    }

    /// Restarts the monotonic clock of a node at zero, and sets its wall clock.
    pub(crate) fn start_clock(&mut self, node: NodeId, now: SimTime, wall: LocalTime) {
        self.restart_clock(node, now);
        self.fault_state(node).clock.offset = wall.as_nanos();
    }

    /// Restarts the monotonic clock of a node at zero.
    pub(crate) fn restart_clock(&mut self, node: NodeId, now: SimTime) {
        self.fault_state(node).clock.restart(now);
        self.set_flag(node, NodeFlags::RESTARTED, true);
    }

    /// Loads the flags for the given upcoming events into the CPU cache.
    pub(crate) fn prefetch(&self, upcoming: &[(NodeId, ScheduledEvent)]) -> u32 {
        let flags = |(node, _): &(NodeId, ScheduledEvent)| self.flags.get(node.index());
        let checksum = upcoming.iter().filter_map(flags);
        checksum.fold(0, |checksum, flags| checksum ^ u32::from(flags.bits()))
    }

    /// Returns whether the node has any of the given flags.
    #[inline]
    pub(crate) fn has_any_flag(&self, node: NodeId, mask: NodeFlags) -> bool {
        self.flags[node.index()].intersects(mask)
    }

    #[inline]
    pub(crate) fn is_up(&self, node: NodeId) -> bool {
        !self.has_any_flag(node, NodeFlags::DOWN)
    }

    /// Sets or clears a flag.
    pub(crate) fn set_flag(&mut self, node: NodeId, flag: NodeFlags, enabled: bool) {
        let flags = &mut self.flags[node.index()];
        *flags = if enabled { flags.with(flag) } else { flags.without(flag) };
    }

    /// Returns the number of inputs that are queued or in progress at busy nodes.
    #[inline]
    pub(crate) const fn pending_inputs(&self) -> usize {
        self.pending_inputs
    }

    /// Returns the number of previous boots of a node.
    pub(crate) fn incarnation(&self, node: NodeId) -> u32 {
        self.incarnations.get(node)
    }

    /// Returns the fault state of a node, creating it if necessary.
    fn fault_state(&mut self, node: NodeId) -> &mut FaultState {
        self.fault_state.entry(node).or_default()
    }

    /// Returns whether no node has ever had any fault state.
    pub(crate) fn has_no_fault_state(&self) -> bool {
        self.fault_state.is_empty()
    }

    /// Restores the incarnation and the write ordinal of a restarted node, so that it does not
    /// repeat earlier draws.
    pub(crate) fn restore_counters(&mut self, boot_state: &BootState) {
        let nodes = self.len();
        *self.incarnations.get_mut(boot_state.node, nodes) = boot_state.incarnation;
        *self.writes.get_mut(boot_state.node, nodes) = boot_state.first_draw_index();
    }

    /// Returns the ordinal of a node's next write and increments the counter.
    pub(crate) fn next_write(&mut self, node: NodeId) -> u32 {
        let writes = self.writes.get_mut(node, self.flags.len());
        let ordinal = *writes;
        *writes = writes.wrapping_add(1);
        ordinal
    }

    pub(crate) fn mark_down(
        &mut self,
        node: NodeId,
        since: Moment,
        fault: FaultNumber,
        reason: DownReason,
    ) {
        self.set_flag(node, NodeFlags::DOWN, true);
        self.down.insert(node, DownState { since, fault, reason });
    }

    /// Marks a node as up and returns its new incarnation number. Does nothing and returns `None`
    /// if the node is not down because of a crash.
    pub(crate) fn recover(&mut self, node: NodeId) -> Option<u32> {
        let has_crashed = |down: &DownState| down.reason == DownReason::Crashed;
        self.down.get(&node).is_some_and(has_crashed).then(|| self.mark_up(node))
    }

    /// Marks a node as up and returns its new incarnation number. Does nothing and returns `None`
    /// if the node is already a member.
    pub(crate) fn join(&mut self, node: NodeId) -> Option<u32> {
        self.is_absent(node).then(|| self.mark_up(node))
    }

    pub(crate) fn down_count(&self) -> usize {
        self.down.len()
    }

    /// Returns whether a node has left, or has not joined yet.
    pub(crate) fn is_absent(&self, node: NodeId) -> bool {
        self.down.get(&node).is_some_and(|down| down.reason != DownReason::Crashed)
    }

    /// Records that a crashed node has left.
    pub(crate) fn mark_left(&mut self, node: NodeId) {
        if let Some(down) = self.down.get_mut(&node)
            && down.reason == DownReason::Crashed
        {
            down.reason = DownReason::Left;
        }
    }

    /// Marks a node as up and returns its incarnation number, which increases unless this is the
    /// first boot.
    fn mark_up(&mut self, node: NodeId) -> u32 {
        let previous = self.down.remove(&node);
        self.set_flag(node, NodeFlags::DOWN, false);
        if previous.is_some_and(|down| down.reason == DownReason::NotJoined) {
            return self.incarnation(node);
        }
        let incarnation = self.incarnations.get_mut(node, self.flags.len());
        *incarnation += 1;
        *incarnation
    }

    /// Returns the number of the fault that took a node down.
    pub(crate) fn down_fault(&self, node: NodeId) -> Option<FaultNumber> {
        self.down.get(&node).map(|down| down.fault)
    }

    /// Returns the nodes that have crashed or are absent.
    pub(crate) fn down_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.down.keys().copied()
    }

    /// Returns the nodes that are down because of a crash, each with its crash event.
    pub(crate) fn crashed_nodes(&self) -> BTreeMap<NodeId, Moment> {
        let crashed = |(_, down): &(&NodeId, &DownState)| down.reason == DownReason::Crashed;
        let down = self.down.iter().filter(crashed);
        down.map(|(node, down)| (*node, down.since)).collect()
    }

    /// Sets a flag at each of the `nodes`.
    pub(crate) fn flag_all(&mut self, nodes: &NodeBitSet, flag: NodeFlags) {
        for node in (0..self.len()).map(node_id).filter(|it| nodes.contains(*it)) {
            self.set_flag(node, flag, true);
        }
    }
}

/// Per-node counters that are allocated on the first write, because they are zero in most runs.
#[derive(Clone, Debug, Default)]
struct LazyCounters(Vec<u32>);

impl LazyCounters {
    pub(crate) fn get(&self, node: NodeId) -> u32 {
        self.0.get(node.index()).copied().unwrap_or(0)
    }

    /// Returns a mutable reference to a node's counter. `nodes` is the cluster size.
    pub(crate) fn get_mut(&mut self, node: NodeId, nodes: usize) -> &mut u32 {
        if self.0.is_empty() {
            self.0 = vec![0; nodes];
        }
        &mut self.0[node.index()]
    }
}
