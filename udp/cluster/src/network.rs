//! The evidence about the real network in the recordings of a run.

use std::collections::{BTreeMap, BTreeSet};

use engine::sim::Packet;
use kernel::id::NodeId;
use kernel::property::Delayer;
use kernel::time::{SimDuration, SimTime};
use run::RealFault;
use run::report::Note;

use crate::channel::{Channel, Fate, Gap, HostDrops, Noise};
use crate::recordings::{HostLosses, RecordingFile};

/// The time after its boot in which a restarted node can still reject messages for its old sessions.
const BOOT_MARGIN: SimDuration = SimDuration::from_millis(100);
/// The time before the end of a process in which a message to it may not have arrived yet.
const TRANSIT_MARGIN: SimDuration = SimDuration::from_millis(500);
/// The number of unanswered handshakes between two readings of the counters that suggests an outage.
const REPEATED_INITIATIONS_MIN: u64 = 3;

/// The channels of a run.
pub(crate) struct Network<'a> {
    /// The processes of each node, in the order of their starts.
    processes: BTreeMap<NodeId, Vec<&'a RecordingFile>>,
    channels: BTreeMap<(NodeId, NodeId), Channel>,
}

/// The outages of a run, and its lost messages.
#[derive(Default)]
pub(crate) struct NetworkFaults {
    /// The outages for which the evidence is clear, each until its last lost message.
    pub(crate) certain: Vec<RealFault>,
    /// All outages that the evidence allows, each until the next message that arrived.
    pub(crate) possible: Vec<RealFault>,
    /// A note for each outage of one channel, in the order of their starts.
    pub(crate) notes: Vec<Note>,
    /// The senders and the receivers of all messages.
    pub(crate) communicating: BTreeSet<NodeId>,
    pub(crate) lost: Vec<SimTime>,
    pub(crate) lost_to_crashes: Vec<SimTime>,
}

impl<'a> Network<'a> {
    /// Creates the channels between the processes of `recordings`, which are in the order of their
    /// starts.
    pub(crate) fn new(recordings: impl Iterator<Item = &'a RecordingFile>) -> Network<'a> {
        let mut processes = BTreeMap::<_, Vec<_>>::new();
        for recording in recordings {
            processes.entry(recording.node()).or_default().push(recording);
        }
        Network { processes, channels: BTreeMap::new() }
    }

    /// Adds a message that the process of `sender` has released at the time `at`.
    pub(crate) fn on_send(&mut self, sender: NodeId, packet: &Packet, at: SimTime) {
        let fate = self.fate_without_arrival(packet.to, at);
        self.channels.entry((sender, packet.to)).or_default().on_send(packet.number, at, fate);
    }

    pub(crate) fn on_arrival(&mut self, sender: NodeId, packet: &Packet) {
        if let Some(channel) = self.channels.get_mut(&(sender, packet.to)) {
            channel.on_arrival(packet.number);
        }
    }

    /// Returns the latest process of `node` that had booted by the time `at`.
    fn process_at(&self, node: NodeId, at: SimTime) -> Option<&'a RecordingFile> {
        let processes = self.processes.get(&node)?;
        processes[..processes.partition_point(|it| it.summary.booted_at <= at)].last().copied()
    }

    fn fate_without_arrival(&self, receiver: NodeId, sent_at: SimTime) -> Fate {
        let Some(process) = self.process_at(receiver, sent_at).map(|it| &it.summary) else {
            return Fate::ReceiverDown;
        };
        let is_booting = process.is_restart && sent_at < process.booted_at.after(BOOT_MARGIN);
        let is_ending = sent_at.after(TRANSIT_MARGIN) > process.listened_until();
        match (is_ending, process.end) {
            (true, Some(_)) => Fate::Unknown,
            (true, None) => Fate::ReceiverDown,
            (false, _) if is_booting => Fate::ReceiverDown,
            (false, _) => Fate::Lost,
        }
    }

    /// Returns the faults, after the last message.
    pub(crate) fn faults(mut self) -> NetworkFaults {
        self.channels.values_mut().for_each(Channel::close);
        let all_processes = self.processes.values().flatten();
        let end =
            all_processes.clone().map(|it| it.summary.exited_at()).max().unwrap_or(SimTime::ZERO);
        let mut faults = NetworkFaults::default();
        let mut outages = Vec::new();
        let mut noise = Noise::default();
        for (&(sender, receiver), channel) in &self.channels {
            noise.add(channel, |gap| self.host_drops(sender, receiver, gap));
        }
        for (&(sender, receiver), channel) in &self.channels {
            faults.communicating.extend([sender, receiver]);
            faults.lost.extend(&channel.lost);
            faults.lost_to_crashes.extend(&channel.lost_to_crashes);
            let found = channel.outages(noise, |gap| self.host_drops(sender, receiver, gap));
            outages.extend(found.into_iter().map(|outage| (sender, receiver, outage)));
        }
        outages.sort_by_key(|(.., outage)| outage.gap.first);
        for (sender, receiver, outage) in outages {
            let Gap { first, last, recovered_by, .. } = outage.gap;
            let fault = RealFault {
                cause: Delayer::Outage,
                from: first,
                until: last,
                has_ended: recovered_by.is_some(),
            };
            faults.certain.extend(outage.is_certain.then_some(fault));
            faults.possible.push(RealFault { until: recovered_by.unwrap_or(end), ..fault });
            faults.notes.push(Note::Outage {
                sender: sender.to_string(),
                receiver: receiver.to_string(),
                is_certain: outage.is_certain,
                is_refused: outage.is_refused,
                from_ns: first.as_nanos(),
                until_ns: last.as_nanos(),
                messages: outage.messages,
                other_lost: outage.other_lost,
                other_messages: outage.other_messages,
            });
        }
        faults.possible.extend(all_processes.flat_map(|it| stalled_handshakes(it)));
        faults
    }

    /// Counts the datagrams that the two hosts dropped during a gap, on any of their channels.
    fn host_drops(&self, sender: NodeId, receiver: NodeId, gap: &Gap) -> HostDrops {
        let unsent = self.increase(sender, [gap.first, gap.last], |it| it.dropped_sends);
        let arrivals = [gap.first, gap.last.after(TRANSIT_MARGIN)];
        let dropped = self.increase(receiver, arrivals, |it| it.dropped_arrivals);
        let counts_full_sockets = self
            .process_at(receiver, gap.first)
            .is_some_and(|it| it.summary.stats.counts_kernel_drops);
        let has_refused = |process: &RecordingFile, to: NodeId| {
            process.summary.refusals.range((to, gap.first)..=(to, gap.last)).next().is_some()
        };
        let mut senders = self.processes.get(&sender).into_iter().flatten();
        HostDrops {
            count: unsent.count + dropped.count,
            is_complete: unsent.is_complete && dropped.is_complete && counts_full_sockets,
            is_refused: senders.any(|it| has_refused(it, receiver) || has_refused(it, NodeId::ALL)),
        }
    }

    /// Returns the increase of a node's counter between the readings that enclose a period.
    fn increase(
        &self,
        node: NodeId,
        [from, until]: [SimTime; 2],
        counter: fn(&HostLosses) -> u64,
    ) -> HostDrops {
        let mut drops = HostDrops::default();
        let processes = self.processes.get(&node).into_iter().flatten().map(|it| &it.summary);
        for process in processes.filter(|it| it.booted_at <= until && from <= it.last_seen_at) {
            let readings = &process.host_losses;
            let before = readings[..readings.partition_point(|it| it.at <= from)].last();
            let after = readings.get(readings.partition_point(|it| it.at < until));
            let latest = after.or(readings.last());
            drops.count += latest.map_or(0, counter).saturating_sub(before.map_or(0, counter));
            drops.is_complete = after.is_some();
        }
        drops
    }
}

/// Returns the periods in which a process waited for an encrypted session. Its messages are then
/// delayed instead of lost, and the cause may be the network or the peer.
fn stalled_handshakes(process: &RecordingFile) -> Vec<RealFault> {
    let mut previous = HostLosses { at: process.summary.booted_at, ..HostLosses::default() };
    let mut faults = Vec::new();
    for reading in &process.summary.host_losses {
        if reading.repeated_initiations >= previous.repeated_initiations + REPEATED_INITIATIONS_MIN
        {
            faults.push(RealFault {
                cause: Delayer::Outage,
                from: previous.at,
                until: reading.at,
                has_ended: false,
            });
        }
        previous = *reading;
    }
    faults
}
