//! Real-time mode, in which an engine *instance* runs some of the cluster's nodes and exchanges
//! messages over a real network.
//!
//! The code that executes effects, injects faults and feeds the checkers is the same as in a
//! simulation. There are three differences:
//!
//! * The driver supplies the time through [`AnyEngine::advance`].
//! * A message that the network model does not drop is emitted as [`Output::Sent`] instead of being
//!   queued. An incoming message ([`AnyEngine::receive`]) is delivered after the delay that the
//!   model assigned to it.
//! * Disk writes are emitted as [`Output::Wrote`]. The driver must make each one durable before it
//!   releases any later output.
//!
//! The outputs are a deterministic function of the setup, the instance configuration and the
//! sequence of calls. A recording of the calls therefore replays a real run exactly.

use std::collections::BTreeSet;
use std::fmt;

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use serde::{Deserialize, Serialize};

use super::engine::AnyEngine;
use super::faults::fault::Fault;
use super::ids::{EnvelopeSlot, EventCause};
use super::outcome::{MetricsSnapshot, RealTimeMetrics, SimOutcome, StopReason};
use super::processes::busy::PendingInput;
use super::run::RunState;
use super::setup::Setup;
use crate::trace::FaultNumber;

/// Maximum number of events per call of [`AnyEngine::advance`], so that the driver can poll its
/// sockets in between.
const MAX_EVENTS_PER_ADVANCE: usize = 4_096;

/// A timer that is overdue by more than this threshold counts as missed, because the whole instance
/// was stalled. A missed timer fires only after the messages that arrived during the stall.
const MISSED_TIMER_THRESHOLD: SimDuration = SimDuration::from_millis(10);

/// The configuration of an engine instance that runs a subset of the cluster in real time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceConfig {
    /// Nodes that run in this instance.
    pub local_nodes: BTreeSet<NodeId>,
    /// Start time on the scenario's clock. Local events scheduled before this time are skipped.
    pub start_time: SimTime,
    /// Seed for the protocol's random choices. Faults use the seed of the setup.
    pub choice_seed: u64,
    /// Offset of event and message numbers, which keeps them unique across instances and restarts.
    pub number_offset: u64,
    /// Numbers of the faults that were injected before this instance restarted. Event-triggered
    /// faults in this set are not injected again. Time-triggered faults ignore this set: they are
    /// skipped if they ended before `start_time`.
    pub injected_faults: BTreeSet<FaultNumber>,
    /// Whether to disable the network model, so that only the real network delays and drops
    /// messages. Partitions still apply.
    pub disable_network_model: bool,
}

impl InstanceConfig {
    /// Creates a configuration that runs all nodes from time zero.
    #[must_use]
    pub fn all_nodes(nodes: u32, choice_seed: u64) -> InstanceConfig {
        InstanceConfig {
            local_nodes: (0..nodes).map(NodeId).collect(),
            start_time: SimTime::ZERO,
            choice_seed,
            number_offset: 0,
            injected_faults: BTreeSet::new(),
            disable_network_model: false,
        }
    }
}

/// The persistent state from which a node boots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootState {
    /// The node to boot.
    pub node: NodeId,
    /// Number of previous boots.
    pub incarnation: u32,
    /// The latest disk snapshot, or `None` if there is none.
    pub snapshot: Option<Vec<u8>>,
    /// Writes since the snapshot, in order.
    pub writes: Vec<Vec<u8>>,
}

impl BootState {
    /// Returns the index of this incarnation's first random draw.
    pub(super) const fn first_draw_index(&self) -> u32 {
        (self.incarnation % 1_024) << 20
    }

    /// Returns the state for the first boot of a node.
    #[must_use]
    pub const fn initial(node: NodeId) -> BootState {
        BootState { node, incarnation: 0, snapshot: None, writes: Vec::new() }
    }
}

/// One copy of a message in transit between engine instances.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packet {
    /// Claimed sender.
    pub from: NodeId,
    /// Destination node.
    pub to: NodeId,
    /// Message number.
    pub number: u64,
    /// Number of the send event.
    pub event: u64,
    /// Length of the causal chain of messages that led to this one.
    pub depth: u32,
    /// Send time on the sender's clock.
    pub sent_at: SimTime,
    /// Delay that the network model assigned to the message. The receiver waits this long before
    /// delivery, in addition to the delay of the real network.
    pub delay: SimDuration,
    /// Encoded payload.
    pub body: Vec<u8>,
}

/// An externally visible action of an engine instance. The driver must process outputs in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    /// A node wrote to its disk. The write must be durable before any later output is released.
    Wrote(NodeId, Vec<u8>),
    /// A node lost its disk.
    DiskLost(NodeId),
    /// A node started a new incarnation. The incarnation number must be durable before any later
    /// output is released.
    Restarted(NodeId, u32),
    /// A packet is ready to be sent.
    Sent(Packet),
    /// A node emitted an indication on its top-level port.
    Indicated(NodeId, Vec<u8>),
    /// A node crashed because of the fault with the given number.
    Crashed(NodeId, FaultNumber),
    /// A crashed node is scheduled to restart.
    RestartScheduled {
        /// The crashed node.
        node: NodeId,
        /// Time of the restart.
        at: SimTime,
        /// Whether the node restarts with an empty disk.
        disk_lost: bool,
    },
}

/// The reason that the engine rejected an external input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum InputError {
    /// The destination node does not run in this instance.
    NotLocal,
    /// The claimed sender is not in the cluster.
    UnknownSender,
    /// The requested delay exceeds the maximum of the network model.
    DelayTooLong,
    /// The bytes are not a valid message, request or disk state for this protocol.
    Malformed,
}

impl fmt::Display for InputError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            InputError::NotLocal => "the destination node does not run in this instance",
            InputError::UnknownSender => "the sender is not in the cluster",
            InputError::DelayTooLong => {
                "the requested delay exceeds the maximum of the network model"
            }
            InputError::Malformed => "the data cannot be decoded by this protocol",
        })
    }
}

/// The engine's connection to a real-time driver. The default is that of a simulation, in which
/// all nodes are local and there are no outputs.
#[derive(Clone, Default)]
pub(super) struct RealTime {
    state: Option<RealTimeState>,
}

/// The engine state that exists only in real-time mode.
#[derive(Clone)]
struct RealTimeState {
    instance: InstanceConfig,
    outputs: Vec<Output>,
    /// Time up to which all events have been processed.
    processed_until: SimTime,
    /// The target time while the engine works through a backlog over several `advance` calls. This
    /// is the `now` of the first such call. Missed timers are postponed until this time.
    catch_up_time: Option<SimTime>,
    /// Whether the workload has been stopped.
    workload_stopped: bool,
    /// The times of all metric snapshots, in ascending order.
    snapshot_times: Vec<SimTime>,
    /// The snapshots that have been taken, one for each of the first `snapshot_times`.
    snapshots: Vec<MetricsSnapshot>,
    /// The most recently encoded message, as (message number of its first copy, slot, encoding).
    /// All uncorrupted copies of a multicast share the encoding.
    encoding_cache: (u64, EnvelopeSlot, Vec<u8>),
}

impl RealTime {
    /// Enables real-time mode, and adapts the network of `setup` to it.
    ///
    /// # Panics
    /// Panics if the instance includes a node that is not in the cluster.
    pub(super) fn new(setup: &mut Setup, instance: InstanceConfig) -> RealTime {
        assert!(
            instance.local_nodes.iter().all(|node| node.0 < setup.nodes),
            "the instance includes a node that is not in the cluster"
        );
        if instance.disable_network_model {
            setup.network = setup.network.clone().without_emulation();
        }
        let state = RealTimeState {
            processed_until: instance.start_time,
            instance,
            outputs: Vec::new(),
            catch_up_time: None,
            workload_stopped: false,
            snapshot_times: Vec::new(),
            snapshots: Vec::new(),
            encoding_cache: (0, EnvelopeSlot::from(0), Vec::new()),
        };
        RealTime { state: Some(state) }
    }

    #[inline]
    pub(super) const fn is_enabled(&self) -> bool {
        self.state.is_some()
    }

    /// Returns whether the timer with this `deadline` was missed and has not been postponed yet.
    #[inline]
    pub(super) fn is_missed_timer(&self, deadline: SimTime) -> bool {
        let Some(state) = &self.state else {
            return false;
        };
        let is_missed = |until| {
            deadline > state.processed_until && deadline.after(MISSED_TIMER_THRESHOLD) < until
        };
        state.catch_up_time.is_some_and(is_missed)
    }

    /// Returns whether the workload has been stopped.
    #[inline]
    pub(super) fn is_workload_stopped(&self) -> bool {
        self.state.as_ref().is_some_and(|state| state.workload_stopped)
    }

    /// Returns the instance configuration, or `None` in a simulation, where all nodes are local.
    #[inline]
    pub(super) fn instance(&self) -> Option<&InstanceConfig> {
        self.state.as_ref().map(|state| &state.instance)
    }

    #[inline]
    pub(super) fn is_local(&self, node: NodeId) -> bool {
        self.state.as_ref().is_none_or(|state| state.instance.local_nodes.contains(&node))
    }

    /// Returns the start time of this instance.
    #[inline]
    pub(super) fn start_time(&self) -> SimTime {
        self.instance().map_or(SimTime::ZERO, |instance| instance.start_time)
    }

    /// Emits an output in real-time mode. Does nothing in a simulation.
    #[inline]
    pub(super) fn emit_output(&mut self, output: impl FnOnce() -> Output) {
        if let Some(state) = &mut self.state {
            state.outputs.push(output());
        }
    }

    /// Returns the first activation of a fault that can still affect a node in this instance.
    #[inline]
    pub(super) fn first_activation(&self, fault: &Fault) -> Option<u64> {
        let Some(instance) = self.instance() else {
            return Some(0);
        };
        if fault.target.node().is_some_and(|node| !instance.local_nodes.contains(&node)) {
            return None;
        }
        let Some(first) = fault.schedule.first_start() else {
            return (!instance.injected_faults.contains(&fault.number)).then_some(0);
        };
        let mut activation = 0;
        loop {
            let start = fault.schedule.start_of(activation, first)?;
            let has_ended = fault.effect.changes_node_status()
                || fault.schedule.end_of(start).is_some_and(|end| end <= instance.start_time);
            if start >= instance.start_time || !has_ended {
                return Some(activation);
            }
            activation += 1;
        }
    }

    /// Sets the ascending times of the metric snapshots.
    pub(super) fn schedule_snapshots(&mut self, times: Vec<SimTime>) {
        if let Some(state) = &mut self.state {
            state.snapshot_times = times;
        }
    }

    /// Stops the workload from issuing further requests.
    pub(super) fn stop_workload(&mut self) {
        if let Some(state) = &mut self.state {
            state.workload_stopped = true;
        }
    }

    /// Returns the pending outputs, and panics in a simulation.
    pub(super) fn outputs(&mut self) -> &mut Vec<Output> {
        let state = self.state.as_mut().expect("the engine should be in real-time mode");
        &mut state.outputs
    }

    /// Returns the encoding of the message identified by `key`. Calls `encode` only once for all
    /// copies of a multicast. Returns `None` in a simulation.
    pub(super) fn encode_cached(
        &mut self,
        key: (u64, EnvelopeSlot),
        encode: impl FnOnce(&mut Vec<u8>),
    ) -> Option<Vec<u8>> {
        let (number, slot, bytes) = &mut self.state.as_mut()?.encoding_cache;
        if (*number, *slot) != key {
            (*number, *slot) = key;
            encode(bytes);
        }
        Some(bytes.clone())
    }

    /// Starts working through the events up to `until`, unless an earlier backlog remains.
    pub(super) fn begin_catch_up(&mut self, until: SimTime) {
        if let Some(state) = &mut self.state {
            state.catch_up_time.get_or_insert(until);
        }
    }

    /// Records that all events up to `until` have been processed.
    pub(super) fn end_catch_up(&mut self, until: SimTime) {
        if let Some(state) = &mut self.state {
            state.processed_until = until;
            state.catch_up_time = None;
        }
    }

    /// Returns the time of the next snapshot, unless it is after `now`.
    pub(super) fn due_snapshot(&self, now: SimTime) -> Option<SimTime> {
        let state = self.state.as_ref()?;
        state.snapshot_times.get(state.snapshots.len()).copied().filter(|at| *at <= now)
    }

    /// Stores the snapshot that was due.
    pub(super) fn add_snapshot(&mut self, snapshot: MetricsSnapshot) {
        if let Some(state) = &mut self.state {
            state.snapshots.push(snapshot);
        }
    }

    /// Removes and returns the snapshots so far, and all scheduled times.
    pub(super) fn take_snapshots(&mut self) -> Option<(Vec<MetricsSnapshot>, Vec<SimTime>)> {
        let state = self.state.as_mut()?;
        Some((std::mem::take(&mut state.snapshots), std::mem::take(&mut state.snapshot_times)))
    }
}

impl AnyEngine<'_> {
    /// Returns whether all nodes of this real-time instance are
    /// [unreachable](AnyEngine::is_unreachable).
    #[must_use]
    pub fn is_instance_unreachable(&self) -> bool {
        self.real_time.instance().is_some_and(|instance| {
            instance.local_nodes.iter().all(|node| self.is_unreachable(*node))
        })
    }

    /// Returns an error unless `node` is in the cluster and runs in this instance.
    pub(super) fn ensure_local(&self, node: NodeId) -> Result<(), InputError> {
        if node.index() < self.processes.len() && self.real_time.is_local(node) {
            Ok(())
        } else {
            Err(InputError::NotLocal)
        }
    }

    /// Sets the clock, after taking the snapshots of earlier times.
    pub(crate) fn advance_clock(&mut self, now: SimTime) {
        while let Some(at) = self.real_time.due_snapshot(now) {
            let snapshot = self.snapshot(at);
            self.start_window(at);
            self.real_time.add_snapshot(snapshot);
        }
        self.scheduler.advance(now);
    }

    /// Returns the snapshots and the final gauges. The gauges must just have been read.
    pub(super) fn take_real_time_metrics(&mut self, stop_reason: StopReason) -> RealTimeMetrics {
        let Some((snapshots, times)) = self.real_time.take_snapshots() else {
            return RealTimeMetrics::default();
        };
        let is_idle = stop_reason == StopReason::Quiescent;
        let later = if is_idle { times.get(snapshots.len()..).unwrap_or_default() } else { &[] };
        let after_end = self.scheduler.now().after(SimDuration::from_nanos(1));
        let final_gauges = self.event_log.gauges().map(|it| it.clone().read(after_end));
        RealTimeMetrics {
            snapshots,
            idle_snapshots: Vec::from_iter(later.iter().map(|at| self.snapshot(*at))),
            final_gauges: final_gauges.unwrap_or_default(),
        }
    }
}

/// The protocol-independent interface for real-time drivers.
impl AnyEngine<'_> {
    /// Takes a metric snapshot as the clock passes each of the ascending `times`. Call it before
    /// [`AnyEngine::start`].
    pub fn schedule_snapshots(&mut self, times: Vec<SimTime>) {
        self.real_time.schedule_snapshots(times);
    }

    /// Boots the local nodes from their persistent state.
    ///
    /// # Errors
    /// Returns an error if a node is not local or its disk cannot be decoded. No node is booted in
    /// that case.
    ///
    /// # Panics
    /// Panics if the instance has already been started.
    pub fn start(&mut self, boot_states: &[BootState]) -> Result<(), InputError> {
        assert!(self.run_state == RunState::Ready, "the instance has already been started");
        self.run_state = RunState::Running;
        self.advance_clock(self.real_time.start_time());
        for boot_state in boot_states {
            self.ensure_local(boot_state.node)?;
            if !self.cluster.restore(boot_state) {
                return Err(InputError::Malformed);
            }
            self.processes.restore_counters(boot_state);
        }
        self.begin_initial_faults();
        for boot_state in boot_states {
            if self.processes.is_up(boot_state.node) {
                let cause = if boot_state.incarnation == 0 {
                    EventCause::NONE
                } else {
                    self.record_recovery(
                        boot_state.node,
                        boot_state.incarnation,
                        FaultNumber::UNCOUNTED,
                    )
                };
                self.boot(boot_state.node, cause);
            }
        }
        Ok(())
    }

    /// Processes a batch of the events that are due at `now`. Call this method again while
    /// [`AnyEngine::next_at`] is at or before `now`. Returns the stop reason if the run has ended.
    /// Time is monotonic: if `now` is earlier than in a previous call, the previous value is used.
    ///
    /// Events are processed in time order, with one exception. A timer that is more than 10 ms
    /// overdue was missed because the instance was suspended or starved of CPU. Such a timer is
    /// postponed once, until after all messages that are due by now. This avoids spurious timeouts
    /// for messages that have already arrived.
    pub fn advance(&mut self, now: SimTime) -> Option<StopReason> {
        let end = SimTime::ZERO.after(self.limits.max_time);
        self.advance_clock(now.min(end));
        let until = self.scheduler.now();
        self.real_time.begin_catch_up(until);
        for _ in 0..MAX_EVENTS_PER_ADVANCE {
            if let Some(reason) = self.exceeded_limit().or_else(|| self.poll_early_stop()) {
                return Some(reason);
            }
            match self.scheduler.next_at() {
                Some(at) if at <= until.as_nanos() => self.step(),
                _ => {
                    self.real_time.end_catch_up(until);
                    return (now >= end).then_some(StopReason::Time);
                }
            }
        }
        None
    }

    /// Submits an encoded request to a node's top-level port.
    ///
    /// # Errors
    /// Returns an error if the node is not local or is down, or if the request cannot be decoded.
    pub fn submit_request(
        &mut self,
        now: SimTime,
        node: NodeId,
        request: &[u8],
    ) -> Result<(), InputError> {
        self.ensure_local(node)?;
        if !self.processes.is_up(node) {
            return Err(InputError::NotLocal);
        }
        let request = self.cluster.decode_request(request);
        let (slot, hash) = request.ok_or(InputError::Malformed)?;
        self.advance_clock(now);
        if self.processes.is_busy_or_slow(node) {
            self.enqueue_or_process(node, PendingInput::Request(slot, hash));
        } else {
            self.deliver_request(node, slot, hash);
        }
        Ok(())
    }

    /// Stops the workload from issuing further requests.
    pub fn stop_workload(&mut self) {
        self.real_time.stop_workload();
    }

    /// Returns the time of the next scheduled event.
    pub fn next_at(&mut self) -> Option<SimTime> {
        self.scheduler.next_at().map(SimTime::from_nanos)
    }

    /// Returns the time limit, and whether the run stops as soon as it is quiescent.
    #[must_use]
    pub const fn limits(&self) -> (SimTime, bool) {
        (SimTime::ZERO.after(self.limits.max_time), self.limits.stop_when_quiescent)
    }

    /// Returns the buffer of pending outputs. The driver is responsible for draining it.
    ///
    /// # Panics
    /// Panics if the engine is not in real-time mode.
    pub fn outputs(&mut self) -> &mut Vec<Output> {
        self.real_time.outputs()
    }

    /// Returns an encoded snapshot of a node's disk.
    ///
    /// # Panics
    /// Panics if the node does not exist.
    #[must_use]
    pub fn disk(&self, node: NodeId) -> Vec<u8> {
        self.cluster.disk(node)
    }

    /// Ends the run and returns its outcome. `idle_since` is the time at which the whole cluster
    /// became idle, or `None` if the cluster is still active.
    pub fn end(&mut self, stop_reason: StopReason, idle_since: Option<SimTime>) -> SimOutcome {
        self.outcome(stop_reason, idle_since)
    }
}
