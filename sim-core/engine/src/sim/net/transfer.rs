//! Moves the packets of a message copy through the queues of its [`Path`].
//!
//! The packets leave the transmit queue one by one, so a long message occupies several queues at
//! once. The last packet carries the fate of the message: partitions, loss and additional delays
//! apply when it leaves the sender. The message arrives when all packets have passed all queues, and
//! is lost if a queue drops one of them.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};

use super::NetworkState;
use super::copy::Transit;
use super::fragmentation::MESSAGE_BYTES_MAX;
use super::fragmentation::Packets;
use super::path::{Path, SHARED_MEDIUM};
use crate::sim::ids::{EnvelopeSlot, PacketSlot, TransferSlot};
use crate::sim::schedule::{ScheduledEvent, Scheduler};
use crate::sim::slab::Slab;
use crate::trace::{DropReason, FaultNumber};

/// The copies that are passing through queues, and their packets.
#[derive(Clone, Debug)]
pub(super) struct Transfers {
    all: Slab<TransferSlot, Transfer>,
    packets: Slab<PacketSlot, Packet>,
    /// For a FIFO channel and the position of a queue, the time at which its latest packet arrives.
    latest_arrivals: BTreeMap<(NodeId, NodeId, usize), SimTime>,
    /// The latest packet of each sender that went from its uplink to a shared medium, and the end of
    /// its transmission. The copies of a multicast share that packet.
    latest_frames: BTreeMap<NodeId, (PacketId, Option<SimTime>)>,
}

/// The ordinal of a message, and the position of a packet in it.
type PacketId = (u64, u64);

impl Transfers {
    pub(super) const fn new() -> Transfers {
        Transfers {
            all: Slab::new(),
            packets: Slab::new(),
            latest_arrivals: BTreeMap::new(),
            latest_frames: BTreeMap::new(),
        }
    }

    /// Returns the slot of the message that a departure or a packet belongs to, unless that message
    /// has been dropped.
    pub(super) fn message_of(&self, event: ScheduledEvent) -> Option<EnvelopeSlot> {
        let transfer = self.all.get(match event {
            ScheduledEvent::Departure(id) => id,
            ScheduledEvent::Packet(slot) => self.packets.get(slot).transfer,
            _ => return None,
        });
        let is_dropped = matches!(transfer.stage, Stage::Discarded | Stage::Abandoned);
        (!is_dropped).then_some(transfer.copy.slot)
    }
}

/// One copy of a message on a path with queues.
#[derive(Clone, Debug)]
struct Transfer {
    copy: Transit,
    path: Path,
    packets: Packets,
    stage: Stage,
    /// The number of packets that have entered the network.
    launched: u64,
    /// The number of packets that have yet to reach the last queue.
    in_transit: u64,
    /// The time at which the last queue has transmitted the packets that have reached it.
    end: SimTime,
    /// The fault of the first queue that dropped a packet.
    overflow: Option<FaultNumber>,
}

/// The progress of a transfer. It counts as one expected arrival, unless it is abandoned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The transmit queue sends it from `start` on. The next event is for the first `due` packets.
    AtSender { start: SimTime, due: u64 },
    /// All packets have left. The message arrives this long after the last queue.
    InNetwork { tail: SimDuration },
    /// It has arrived from a real network, and passes only the downlink.
    AtReceiver,
    /// A crash has discarded it, but its next departure is still scheduled.
    Discarded,
    /// It will not arrive, but its first packets may still be in the network.
    Abandoned,
}

/// A packet on its way to a queue.
#[derive(Clone, Copy, Debug)]
struct Packet {
    transfer: TransferSlot,
    /// The position of that queue in [`Path::queues`].
    queue: usize,
    /// Its position in the message.
    index: u64,
}

/// The state of a transfer after a scheduled departure.
pub(crate) enum Departure {
    /// More packets wait in the transmit queue.
    Partial,
    /// The last packet of this copy has left.
    Complete(Transit),
    /// A crash has discarded the copy.
    Discarded,
}

/// The result of a transfer.
pub(crate) enum TransferEnd {
    /// A queue has dropped a packet.
    Overflow(FaultNumber),
    /// The copy reaches its receiver at this time.
    Arrives(SimTime),
    /// The copy came from a real network, and leaves the downlink at this time.
    Received(SimTime),
}

impl NetworkState {
    /// Adds a copy to the transmit queue of its sender. Returns `false` if its path has no such
    /// queue.
    #[inline]
    pub(crate) fn enqueue_at_sender(
        &mut self,
        copy: Transit,
        scheduler: &mut Scheduler,
    ) -> Result<bool, DropReason> {
        self.has_assumed_transport |= copy.size > MESSAGE_BYTES_MAX.into();
        let path = self.path_from_here(copy);
        let Some(queue) = path.transmit_queue else {
            return Ok(false);
        };
        let packets = self.model.packets(copy.size, copy.header_bytes);
        let now = scheduler.now();
        let end =
            self.channels.reserve_frame(&queue, self.model.shared_medium, now, packets.total_bytes);
        let end = end.ok_or(DropReason::Overflow(queue.fault))?;
        let duration = queue.limit.transmission_time(packets.total_bytes);
        let start = SimTime::from_nanos(end.as_nanos().saturating_sub(duration));
        // Without a later queue, only the last packet needs an event.
        let due = if path.queues.is_empty() { packets.count } else { 1 };
        let id = self.insert_transfer(copy, path, Stage::AtSender { start, due });
        self.schedule_departure(id, scheduler);
        Ok(true)
    }

    /// Returns the queues that this engine simulates for a copy that it sends. In real time, the
    /// receiver simulates its own downlink.
    fn path_from_here(&self, copy: Transit) -> Path {
        let mut path = self.model.path(copy, &self.delay_key);
        if self.is_real_time {
            path.queues.pop_if(|it| it.is_downlink());
        }
        if self.has_assumed_transport && copy.header_bytes > 0 {
            for queue in path.transmit_queue.iter_mut().chain(&mut path.queues) {
                queue.limit.queue = u64::MAX;
            }
        }
        path
    }

    fn insert_transfer(&mut self, copy: Transit, path: Path, stage: Stage) -> TransferSlot {
        self.transfers.all.insert(Transfer {
            copy,
            path,
            packets: self.model.packets(copy.size, copy.header_bytes),
            stage,
            launched: 0,
            in_transit: 0,
            end: SimTime::ZERO,
            overflow: None,
        })
    }

    fn schedule_departure(&mut self, id: TransferSlot, scheduler: &mut Scheduler) {
        let Transfer { copy, path, packets, stage, .. } = self.transfers.all.get(id);
        if let (Stage::AtSender { start, due }, Some(queue)) = (stage, path.transmit_queue) {
            let duration = queue.limit.transmission_time(packets.bytes_of_first(*due));
            let at = start.after(SimDuration::from_nanos(duration));
            scheduler.push(at, copy.from, ScheduledEvent::Departure(id));
        }
    }

    /// Lets the next packet of a transfer leave the transmit queue.
    pub(crate) fn on_departure(
        &mut self,
        id: TransferSlot,
        scheduler: &mut Scheduler,
    ) -> Departure {
        let transfer = self.transfers.all.get_mut(id);
        let copy = transfer.copy;
        match &mut transfer.stage {
            Stage::AtSender { due, .. } if *due < transfer.packets.count => {
                *due += 1;
                self.launch_packet(id, scheduler);
                self.schedule_departure(id, scheduler);
                Departure::Partial
            }
            stage => match std::mem::replace(stage, Stage::Abandoned) {
                Stage::Discarded => Departure::Discarded,
                _ => Departure::Complete(Transit { transfer: Some(id), ..copy }),
            },
        }
    }

    /// Sends the remaining packets of a copy that has left its sender, and that would arrive at `at`
    /// without queues. If no queue is left on its path, returns its arrival time instead.
    pub(crate) fn forward_through_queues(
        &mut self,
        copy: Transit,
        at: SimTime,
        scheduler: &mut Scheduler,
    ) -> Option<SimTime> {
        let path = match copy.transfer {
            Some(id) => std::mem::take(&mut self.transfers.all.get_mut(id).path),
            None => self.path_from_here(copy),
        };
        if path.queues.is_empty() {
            return Some(self.in_order(copy, at));
        }
        self.forward_on(path, copy, at.since(scheduler.now()), scheduler);
        None
    }

    /// Sends the remaining packets along a path whose total propagation delay is `delay`.
    fn forward_on(
        &mut self,
        mut path: Path,
        copy: Transit,
        delay: SimDuration,
        scheduler: &mut Scheduler,
    ) {
        path.limit_delay(delay);
        let mut tail = SimDuration::ZERO;
        match path.queues.last_mut() {
            Some(last) if last.is_downlink() => last.distance = delay,
            Some(last) => tail = delay.saturating_sub(last.distance),
            None => (),
        }
        let stage = Stage::InNetwork { tail };
        let id = match copy.transfer {
            Some(id) => {
                let transfer = self.transfers.all.get_mut(id);
                *transfer = Transfer { copy, path, stage, ..*transfer };
                id
            }
            None => self.insert_transfer(copy, path, stage),
        };
        self.launch_remaining_packets(id, scheduler);
    }

    /// Schedules a copy that arrives from a real network at `at`, and then passes the downlink.
    pub(crate) fn receive_through_downlink(
        &mut self,
        copy: Transit,
        at: SimTime,
        scheduler: &mut Scheduler,
    ) {
        let Some(mut downlink) = self.model.downlink(copy.to) else {
            let at = self.in_order(copy, at);
            return scheduler.push(at, copy.to, ScheduledEvent::Message(copy.slot));
        };
        downlink.distance = at.since(scheduler.now());
        let path = Path { transmit_queue: None, queues: vec![downlink] };
        let id = self.insert_transfer(copy, path, Stage::AtReceiver);
        self.launch_remaining_packets(id, scheduler);
    }

    fn launch_remaining_packets(&mut self, id: TransferSlot, scheduler: &mut Scheduler) {
        let transfer = self.transfers.all.get(id);
        for _ in transfer.launched..transfer.packets.count {
            self.launch_packet(id, scheduler);
        }
    }

    /// Sends the next packet to the first queue in the network.
    fn launch_packet(&mut self, id: TransferSlot, scheduler: &mut Scheduler) {
        let now = scheduler.now();
        let transfer = self.transfers.all.get_mut(id);
        if let (Stage::AtSender { .. }, Some(latest)) =
            (transfer.stage, self.model.latest_arrival(now))
        {
            transfer.path.limit_delay(latest.since(now));
        }
        let index = transfer.launched;
        transfer.launched += 1;
        transfer.in_transit += 1;
        let at = now.after(transfer.path.queues[0].distance);
        self.schedule_packet(Packet { transfer: id, queue: 0, index }, at, scheduler);
    }

    fn schedule_packet(&mut self, packet: Packet, mut at: SimTime, scheduler: &mut Scheduler) {
        let transfers = &mut self.transfers;
        let Transfer { copy: Transit { from, to, .. }, stage, .. } =
            *transfers.all.get(packet.transfer);
        if self.model.channel_model(from, to).fifo {
            let position = if stage == Stage::AtReceiver { usize::MAX } else { packet.queue };
            let latest = transfers.latest_arrivals.entry((from, to, position)).or_insert(at);
            *latest = at.max(*latest);
            at = *latest;
        }
        scheduler.push(at, to, ScheduledEvent::Packet(transfers.packets.insert(packet)));
    }

    /// Adds a packet to the queue that it has reached. Returns its transfer if the packet has
    /// reached its last queue or was dropped.
    #[cold]
    pub(crate) fn on_packet(
        &mut self,
        slot: PacketSlot,
        scheduler: &mut Scheduler,
    ) -> Option<TransferSlot> {
        let packet = self.transfers.packets.remove(slot);
        let transfer = self.transfers.all.get_mut(packet.transfer);
        let queue = transfer.path.queues[packet.queue];
        let bytes = transfer.packets.bytes_of(packet.index);
        let mut reserve = || self.channels.reserve(&queue, scheduler.now(), bytes);
        let end = if queue.id == SHARED_MEDIUM {
            let id = (transfer.copy.ordinal, packet.index);
            let latest = self.transfers.latest_frames.get(&transfer.copy.from);
            let end = latest.filter(|it| it.0 == id).map_or_else(reserve, |it| it.1);
            self.transfers.latest_frames.insert(transfer.copy.from, (id, end));
            end
        } else {
            reserve()
        };
        match (end, transfer.path.queues.get(packet.queue + 1)) {
            (Some(end), Some(next)) => {
                let at = end.after(next.distance.saturating_sub(queue.distance));
                self.schedule_packet(Packet { queue: packet.queue + 1, ..packet }, at, scheduler);
                return None;
            }
            (Some(end), None) => transfer.end = end,
            (None, _) => _ = transfer.overflow.get_or_insert(queue.fault),
        }
        transfer.in_transit -= 1;
        Some(packet.transfer)
    }

    /// Removes a transfer once no packet of it is left. Returns its copy and the result, unless the
    /// transfer was abandoned.
    #[inline]
    pub(crate) fn finish_transfer(&mut self, id: TransferSlot) -> Option<(Transit, TransferEnd)> {
        let Transfer { in_transit, stage, .. } = *self.transfers.all.get(id);
        if in_transit > 0 || matches!(stage, Stage::AtSender { .. } | Stage::Discarded) {
            return None;
        }
        let Transfer { copy, end, overflow, .. } = self.transfers.all.remove(id);
        let result = match (stage, overflow) {
            (Stage::Abandoned, _) => return None,
            (_, Some(fault)) => TransferEnd::Overflow(fault),
            (Stage::InNetwork { tail }, None) => {
                TransferEnd::Arrives(self.in_order(copy, end.after(tail)))
            }
            (_, None) => TransferEnd::Received(end),
        };
        Some((copy, result))
    }

    /// Discards the selected copies of which only some packets have left their sender. Returns them
    /// in send order. Their other packets still take their time in the queue.
    pub(crate) fn discard_partly_sent(
        &mut self,
        now: SimTime,
        is_selected: impl Fn(&Transit) -> bool,
    ) -> Vec<Transit> {
        let is_partly_sent = |Transfer { stage, path, packets, .. }: &Transfer| {
            let (Stage::AtSender { start, .. }, Some(queue)) = (stage, path.transmit_queue) else {
                return false;
            };
            let first = queue.limit.transmission_time(packets.bytes_of(0));
            packets.count > 1 && start.after(SimDuration::from_nanos(first)) < now
        };
        let ids = self.transfers_where(|it| is_partly_sent(it) && is_selected(&it.copy));
        let discard = |id| {
            let transfer = self.transfers.all.get_mut(id);
            transfer.stage = Stage::Discarded;
            transfer.copy
        };
        ids.into_iter().map(discard).collect()
    }

    /// Empties the transmit queues of a crashed node. Returns their copies, in send order.
    pub(crate) fn discard_queues(&mut self, node: NodeId) -> Vec<Transit> {
        let is_waiting =
            |it: &Transfer| it.copy.from == node && matches!(it.stage, Stage::AtSender { .. });
        let mut copies = Vec::new();
        for id in self.transfers_where(is_waiting) {
            let transfer = self.transfers.all.get_mut(id);
            transfer.stage = Stage::Discarded;
            copies.push(transfer.copy);
            // In a queue that other senders share, the reserved time stays unused.
            if let Some(queue) = transfer.path.transmit_queue
                && queue.id.0 == node
                && (queue.id.1 == NodeId::ALL || self.model.router.is_none())
            {
                self.channels.clear_queue(queue.id);
            }
        }
        copies
    }

    /// Removes all rates, and lets the packets in the network pass their queues at `now`. Returns
    /// their transfers, which the caller must finish.
    pub(crate) fn remove_rates(&mut self, now: SimTime) -> Vec<TransferSlot> {
        self.has_rates = false;
        let in_network = self.transfers_where(|it| matches!(it.stage, Stage::InNetwork { .. }));
        for id in &in_network {
            let transfer = self.transfers.all.get_mut(*id);
            transfer.in_transit = 0;
            transfer.end = now;
        }
        in_network
    }

    /// Removes all transfers. Returns the copies that were in transmit queues, in send order.
    pub(crate) fn clear_transfers(&mut self) -> Vec<Transit> {
        let waiting = self.transfers_where(|it| matches!(it.stage, Stage::AtSender { .. }));
        let transfers = std::mem::replace(&mut self.transfers, Transfers::new());
        waiting.into_iter().map(|id| transfers.all.get(id).copy).collect()
    }

    /// Returns the slots of the selected transfers, in the order in which they were sent.
    fn transfers_where(&self, is_selected: impl Fn(&Transfer) -> bool) -> Vec<TransferSlot> {
        let selected = self.transfers.all.iter().filter(|(_, it)| is_selected(it));
        let mut selected = Vec::from_iter(selected.map(|(id, transfer)| {
            let Transit { to, slot, .. } = transfer.copy;
            (self.in_flight.get(slot).first_message, to, id)
        }));
        selected.sort();
        Vec::from_iter(selected.into_iter().map(|(.., id)| id))
    }
}
