//! The active faults of each node, and the changes that their starts and ends make.

use std::collections::VecDeque;

use kernel::id::NodeId;
use kernel::invariant::Clocks;
use kernel::random::{Probability, Sampler};
use kernel::time::{SimDuration, SimTime};

use super::Processes;
use super::active_faults::ActiveFaults;
use super::busy::{PendingInput, Work};
use super::clock::NodeClock;
use super::disk::DiskFaults;
use super::flags::NodeFlags;
use crate::sim::faults::fault::{DiskFault, FaultEffect};
use crate::sim::net::SECOND_DRAW;
use crate::sim::net::copy::Transit;
use crate::sim::net::degradation::{ActiveDegradation, Degradation};
use crate::sim::node_set::NodeBitSet;
use crate::trace::FaultNumber;

/// The active faults and the backlog of a node.
#[derive(Clone, Debug, Default)]
pub(super) struct FaultState {
    pub(super) work: Work,
    /// End of the current pause, in nanoseconds of virtual time.
    pub(super) paused_until: u64,
    /// Whether the node handles expired timers first when the current pause ends.
    pub(super) timers_first: bool,
    /// Inputs that arrived while the node was busy, in order.
    pub(super) backlog: VecDeque<PendingInput>,
    /// Distribution of the processing time, and the number of samples drawn so far (the next
    /// ordinal).
    pub(super) slowdowns: ActiveFaults<(Sampler, u32)>,
    /// Brownout multipliers, in thousandths.
    pub(super) brownouts: ActiveFaults<u32>,
    pub(super) omissions: ActiveFaults<Omission>,
    /// Fault number of each Byzantine behavior, indexed by bit position.
    pub(super) behaviors: Vec<FaultNumber>,
    /// Bitmask of the active Byzantine behaviors.
    pub(super) active_behaviors: u64,
    /// Number of random choices that the adversary has made for this node.
    pub(super) adversary_choices: u32,
    /// Delays added to outgoing messages.
    pub(super) send_delays: ActiveFaults<SimDuration>,
    /// Nodes that this node impersonates.
    pub(super) forged_senders: ActiveFaults<NodeId>,
    /// For each eavesdropper, the receivers whose messages from this node it captures.
    pub(super) taps: ActiveFaults<NodeBitSet>,
    /// Additional loss and delay on the channels from this node.
    pub(super) degradations: ActiveFaults<Degradation>,
    pub(super) kills: kernel::driver::Kills,
    pub(super) version: kernel::id::VersionId,
    pub(super) corruptions: Vec<kernel::driver::FileCorruption>,
    pub(super) clock: NodeClock,
    pub(super) disk: DiskFaults,
}

/// The probabilities of send omission and receive omission.
#[derive(Clone, Copy, Debug)]
pub(super) struct Omission {
    pub(super) send: Probability,
    pub(super) receive: Probability,
}

impl Processes {
    /// Adds a fault that changes the behavior of a running node, and sets its flag.
    pub(crate) fn apply_fault(
        &mut self,
        node: NodeId,
        effect: FaultEffect,
        number: FaultNumber,
        now: SimTime,
    ) {
        let state = self.fault_state(node);
        let flag = match effect {
            FaultEffect::Slow { processing } => {
                state.slowdowns.add((processing, 0), number);
                NodeFlags::SLOW
            }
            FaultEffect::Kill => {
                state.kills.begun += 1;
                NodeFlags::KILLED
            }
            FaultEffect::CorruptFile(corruption) => {
                state.corruptions.push(corruption);
                NodeFlags::KILLED
            }
            FaultEffect::BrownOut { permille } => {
                state.brownouts.add(permille, number);
                NodeFlags::BROWNOUT
            }
            FaultEffect::Omit { send, receive } => {
                let omission = Omission { send, receive };
                state.omissions.add(omission, number);
                NodeFlags::OMITS
            }
            FaultEffect::Byzantine { behavior } => {
                let position = usize::from(behavior);
                state.behaviors.resize(state.behaviors.len().max(position + 1), number);
                state.behaviors[position] = number;
                state.active_behaviors |= 1 << behavior;
                NodeFlags::BYZANTINE
            }
            FaultEffect::DelaySends { delay: amount } => {
                state.send_delays.add(amount, number);
                NodeFlags::BYZANTINE_SENDS
            }
            FaultEffect::ForgeSender { sender } => {
                state.forged_senders.add(sender, number);
                NodeFlags::BYZANTINE_SENDS
            }
            FaultEffect::Degrade(degradation) => {
                state.degradations.add(degradation, number);
                NodeFlags::DEGRADED
            }
            FaultEffect::Eavesdrop { to } => {
                state.taps.add(to, number);
                NodeFlags::TAPPED
            }
            FaultEffect::Disk(kind) => {
                let disk = &mut state.disk;
                match kind {
                    DiskFault::Slow(latency) => disk.latency.add(latency, number),
                    DiskFault::LosesWrites(count) => disk.lost_writes.add(count, number),
                    DiskFault::Full(capacity) => disk
                        .capacity_limits
                        .add(disk.bytes_written.saturating_add(capacity), number),
                    DiskFault::Fails(p) => disk.write_failures.add(p, number),
                }
                NodeFlags::DISK
            }
            FaultEffect::ClockSkew { offset: amount } => {
                let clock = &mut state.clock;
                clock.offset = clock.offset.saturating_add(amount);
                // A randomly sampled skew can be zero, which has no effect.
                if amount != 0 {
                    clock.skews.push(number);
                }
                NodeFlags::CLOCK
            }
            FaultEffect::ClockDrift { ppm } => {
                let clock = &mut state.clock;
                if ppm != 0 {
                    clock.drifts.add(ppm, number);
                }
                clock.update_drift_rate(now);
                NodeFlags::CLOCK
            }
            FaultEffect::ClockStep { step: amount } => {
                let clock = &mut state.clock;
                clock.offset = clock.offset.saturating_add(amount);
                NodeFlags::CLOCK
            }
            FaultEffect::Crash { .. }
            | FaultEffect::Pause { .. }
            | FaultEffect::Leave
            | FaultEffect::Join
            | FaultEffect::Upgrade { .. }
            | FaultEffect::Drain(_)
            | FaultEffect::Partition(_) => unreachable!("the engine should apply this fault"),
        };
        self.set_flag(node, flag, true);
    }

    /// Reverts [`Processes::apply_fault`].
    pub(crate) fn revert_fault(
        &mut self,
        node: NodeId,
        effect: &FaultEffect,
        number: FaultNumber,
        now: SimTime,
    ) {
        let state = self.fault_state(node);
        let cleared_flag = match effect {
            FaultEffect::Slow { .. } => {
                let slow = &mut state.slowdowns;
                slow.remove(number);
                slow.is_empty().then_some(NodeFlags::SLOW)
            }
            FaultEffect::Kill => {
                state.kills.ended += 1;
                None
            }
            FaultEffect::BrownOut { .. } => {
                let brownouts = &mut state.brownouts;
                brownouts.remove(number);
                brownouts.is_empty().then_some(NodeFlags::BROWNOUT)
            }
            FaultEffect::Omit { .. } => {
                let omissions = &mut state.omissions;
                omissions.remove(number);
                omissions.is_empty().then_some(NodeFlags::OMITS)
            }
            FaultEffect::Byzantine { behavior } => {
                state.active_behaviors &= !(1 << behavior);
                None
            }
            FaultEffect::DelaySends { .. } => {
                state.send_delays.remove(number);
                None
            }
            FaultEffect::ForgeSender { .. } => {
                state.forged_senders.remove(number);
                None
            }
            FaultEffect::Degrade(_) => {
                let degradations = &mut state.degradations;
                degradations.remove(number);
                degradations.is_empty().then_some(NodeFlags::DEGRADED)
            }
            FaultEffect::Eavesdrop { .. } => {
                let taps = &mut state.taps;
                taps.remove(number);
                taps.is_empty().then_some(NodeFlags::TAPPED)
            }
            FaultEffect::Disk(kind) => {
                let disk = &mut state.disk;
                match kind {
                    DiskFault::Slow(_) => disk.latency.remove(number),
                    DiskFault::LosesWrites(_) => disk.lost_writes.remove(number),
                    DiskFault::Full(_) => disk.capacity_limits.remove(number),
                    DiskFault::Fails(_) => disk.write_failures.remove(number),
                }
                None
            }
            FaultEffect::ClockDrift { .. } => {
                let clock = &mut state.clock;
                clock.drifts.remove(number);
                clock.update_drift_rate(now);
                None
            }
            FaultEffect::ClockSkew { offset } => {
                let clock = &mut state.clock;
                clock.offset = clock.offset.saturating_sub(*offset);
                clock.skews.retain(|it| *it != number);
                None
            }
            FaultEffect::ClockStep { .. } | FaultEffect::CorruptFile(_) => None,
            FaultEffect::Crash { .. }
            | FaultEffect::Pause { .. }
            | FaultEffect::Leave
            | FaultEffect::Join
            | FaultEffect::Upgrade { .. }
            | FaultEffect::Drain(_)
            | FaultEffect::Partition(_) => unreachable!("the engine should revert this fault"),
        };
        if let Some(flag) = cleared_flag {
            self.set_flag(node, flag, false);
        }
    }

    /// Returns the node that `node` impersonates, and the responsible fault.
    #[inline]
    pub(crate) fn forged_sender(&self, node: NodeId) -> Option<(NodeId, FaultNumber)> {
        let state = self.flagged_state(node, NodeFlags::BYZANTINE_SENDS)?;
        state.forged_senders.last().map(|(sender, fault)| (*sender, fault))
    }

    /// Returns the delay that a Byzantine node adds to its messages, and the responsible fault.
    #[inline]
    pub(crate) fn send_delay(&self, node: NodeId) -> Option<(SimDuration, FaultNumber)> {
        let state = self.flagged_state(node, NodeFlags::BYZANTINE_SENDS)?;
        let (_, fault) = state.send_delays.last()?;
        let delays = state.send_delays.iter().map(|(delay, _)| *delay);
        Some((delays.fold(SimDuration::ZERO, SimDuration::saturating_add), fault))
    }

    /// Returns the faults that degrade the channel of a copy, or `None` if its sender has none.
    #[inline]
    pub(crate) fn degradations(
        &self,
        copy: Transit,
    ) -> Option<impl Iterator<Item = ActiveDegradation<'_>>> {
        let state = self.flagged_state(copy.from, NodeFlags::DEGRADED)?;
        let on_channel = state.degradations.iter().filter(move |(it, _)| it.to.contains(copy.to));
        Some(on_channel.zip(1_u64..).map(move |((degradation, fault), position)| {
            ActiveDegradation { degradation, fault, ordinal: position << 32 | copy.ordinal }
        }))
    }

    /// Returns a copy of the receivers whose messages from `node` each eavesdropper captures.
    pub(crate) fn taps(&self, node: NodeId) -> ActiveFaults<NodeBitSet> {
        self.fault_state.get(&node).map(|state| state.taps.clone()).unwrap_or_default()
    }

    /// Returns a copy of a node's clocks.
    pub(crate) fn clock(&self, node: NodeId) -> NodeClock {
        self.fault_state.get(&node).map(|state| state.clock.clone()).unwrap_or_default()
    }

    /// Returns the readings of a node's clocks, without counting them as the node's own.
    pub(crate) fn read_clocks(&self, node: NodeId, now: SimTime) -> Clocks {
        let clock = self.clock(node);
        Clocks { wall: clock.wall(now), monotonic: clock.monotonic(now) }
    }

    /// Returns the number of the fault that makes `from` omit its send number `ordinal` to `to`, if
    /// there is such a fault.
    pub(crate) fn send_omission(
        &self,
        from: NodeId,
        to: NodeId,
        ordinal: u64,
    ) -> Option<FaultNumber> {
        let draws = (u64::from(from.0), ordinal);
        self.omission_fault(from, draws, to, |omission| omission.send)
    }

    /// Returns the number of the fault that makes `node` omit receiving send number `ordinal` of
    /// `sender`, if there is such a fault.
    pub(crate) fn receive_omission(
        &self,
        node: NodeId,
        sender: NodeId,
        ordinal: u32,
    ) -> Option<FaultNumber> {
        if sender == node {
            return None;
        }
        let draws = (u64::from(sender.0) | SECOND_DRAW, u64::from(ordinal));
        self.omission_fault(node, draws, node, |omission| omission.receive)
    }

    /// Returns the first of a node's omission faults that drops the copy. Each fault has its own
    /// probability and an independent draw.
    fn omission_fault(
        &self,
        node: NodeId,
        (stream, ordinal): (u64, u64),
        receiver: NodeId,
        probability: impl Fn(&Omission) -> Probability,
    ) -> Option<FaultNumber> {
        if !self.has_any_flag(node, NodeFlags::OMITS) {
            return None;
        }
        let omissions = &self.fault_state.get(&node)?.omissions;
        let mut dropping_faults = omissions.iter().filter(|(omission, fault)| {
            let rank = omissions.rank(*fault);
            let draws = self.keys.omission.get().at(stream | rank << 40, ordinal);
            draws.chance(receiver.0, probability(omission))
        });
        dropping_faults.next().map(|(_, fault)| fault)
    }

    /// Returns the fault state of a node if it has `flag`. Testing the flag avoids a search.
    #[inline]
    fn flagged_state(&self, node: NodeId, flag: NodeFlags) -> Option<&FaultState> {
        if self.has_any_flag(node, flag) { self.fault_state.get(&node) } else { None }
    }
}
