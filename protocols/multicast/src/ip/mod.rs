//! Reliable multicast over IP multicast. The sender sends one frame to the whole group, and lost
//! messages are repaired by unicast.
//!
//! Source: Coulouris, Dollimore, Kindberg and Blair, 5th ed., §15.4.2. Session messages come from
//! Scalable Reliable Multicast (SRM; Floyd et al. 1997). Towsley, Kurose and Pingali (1997) compare
//! ACK-based and NACK-based repair. Uses fair-loss links. Implements best-effort multicast (BEB1 to
//! BEB3). Delivery takes one message delay without loss.
//!
//! Model: crash-stop, any number of crashes.
//!
//! # ACK-based repair
//!
//! Every receiver acknowledges each message, and the sender retransmits to receivers that have not
//! acknowledged.
//!
//! Cost: 2(N−1) messages per multicast, or N frames on a bus. The protocol is then quiescent.
//!
//! # NACK-based repair
//!
//! Receivers detect gaps in the sender's sequence numbers and request the missing messages. Losing
//! the last message leaves no gap, so the sender also announces its message count in periodic
//! session messages. Session messages never stop, because the sender never learns that all
//! receivers are up to date.
//!
//! Cost: N−1 messages per multicast, or one frame on a bus. Each session message costs the same.
//!
//! # Peer repair
//!
//! Peer repair extends NACK-based repair: any process that has a message can retransmit it. A
//! receiver sends one request per period, first to the sender and then, if that fails, to the other
//! processes in round-robin order. If a sender is silent for two to six periods, a receiver
//! announces that sender's message count to the group in a `Report` message.
//!
//! Cost: no extra messages while there is no loss and all senders send session messages. Once a
//! sender is silent, the group sends one report (N−1 messages) every two to three periods, forever.
//! A process that receives a report suppresses its own. Suppression fails if reports are sent
//! concurrently or are lost. In the worst case, every process then sends a report every two
//! periods. Every process buffers the most recent messages of every sender.
//!
//! # Limitations
//!
//! Without peer repair, the messages of a crashed sender cannot be repaired, so only some processes
//! deliver them. Only the last `history` messages of a sender are buffered. A receiver that misses
//! an older message never delivers it, which violates BEB1.
//!
//! In the textbook algorithm, every receiver keeps all delivered messages and can retransmit them,
//! which provides agreement (RB4). A receiver must then keep each message until every live process
//! has received it. This implementation bounds memory, so its port guarantees only best-effort
//! multicast in every mode.
//!
//! With peer repair, agreement still holds if every missing message is among the last `history`
//! messages of its sender. In that case, a correct process that has delivered the message still
//! buffers it. That process reports the sender's message count and eventually receives a request
//! for the message. A message that reached no surviving process cannot be repaired, and any process
//! that has noticed the gap keeps requesting the message forever.

mod message;
mod receive_window;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::random::Delay;
use kernel::text::Text;
use macros::payload;

use crate::{BestEffort, Deliver, Multicast, MulticastPort};

pub use message::{IpMulticastMessage, SenderCount};
use receive_window::ReceiveWindow;

/// Maximum number of sequence numbers per NACK or repair request, chosen to fit one datagram. The
/// oldest are requested first.
const MAX_NACK_ENTRIES: usize = 64;

/// Maximum number of senders per report, chosen to fit one datagram.
const MAX_REPORT_ENTRIES: usize = 64;

/// Minimum number of periods that a sender must be silent before receivers report its message
/// count.
const SILENCE_PERIODS: u64 = 2;

/// The loss detection scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RepairMode {
    /// Sender-initiated: the sender waits for an acknowledgment from every receiver and retransmits
    /// on timeout.
    Acks,
    /// Receiver-initiated: receivers detect gaps and request the missing messages.
    Nacks(RepairSource),
}

/// The processes that may retransmit a message in response to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RepairSource {
    /// Only the original sender.
    Sender,
    /// Any process that has buffered the message (peer repair).
    AnyMember,
}

/// Repair settings. All processes must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[marks(
    sender_retransmitted = "the sender retransmitted a message",
    history_exceeded = "the sender no longer had a requested message",
    gap_skipped = "a receiver skipped a missing message that is older than the history",
    peer_retransmitted = "a receiver retransmitted a message on behalf of the sender"
)]
pub struct IpMulticastSettings {
    /// Repair method: NACKs to the sender, NACKs to all peers, or positive acknowledgments.
    #[setting(default = Nacks, vary = [Peers, Acks], from = RepairMethod, map = repair.into())]
    pub repair: RepairMode,
    /// Interval at which retransmissions, NACKs and announcements of the sender's last sequence
    /// number are repeated.
    ///
    /// It is also the delay before the first repair request.
    #[setting(name = "every", default = "1s", positive, vary = ["200ms", "500ms"])]
    pub period: SimDuration,
    /// Number of recent messages per sender that are kept for retransmission.
    ///
    /// With peer repair, every process buffers them. Otherwise only the sender does.
    #[setting(default = 256, range = 1..=1_024)]
    pub history: u32,
}

/// Timers of reliable IP multicast.
#[payload(Copy)]
pub enum Timer {
    /// The sender retransmits unacknowledged messages.
    #[display("retransmit")]
    Retransmit,
    /// The sender sends a session message.
    #[display("session")]
    Session,
    /// The receiver requests missing messages.
    #[display("request")]
    Request,
    /// The receiver reports the message counts of silent senders (peer repair only).
    #[display("report")]
    Report,
}

/// The reliable IP multicast layer of one process, which acts as both sender and receiver.
///
/// A sender records the mark `sender_retransmitted` when it retransmits a message. It records
/// `history_exceeded` when a requested or unacknowledged message is no longer among its last
/// `history` messages. A receiver records `gap_skipped` when it abandons a missing message, and
/// `peer_retransmitted` when it retransmits a message for another sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct IpMulticast<P, Q> {
    settings: IpMulticastSettings,
    /// Number of messages that this process has multicast, which is also the next sequence number.
    next_seq: u32,
    /// This process's recent messages. With ACK-based repair, the buffer holds only messages that
    /// are not fully acknowledged.
    send_buffer: BTreeMap<u32, BufferedMessage<P>>,
    /// Receive state per sender.
    windows: BTreeMap<NodeId, ReceiveWindow<P>>,
    /// Whether [`Timer::Request`] is armed.
    request_timer_armed: bool,
    /// Whether [`Timer::Report`] is armed. Once armed, it is rearmed forever.
    report_timer_armed: bool,
    link: PhantomData<fn() -> Q>,
}

/// A sent message that is buffered for retransmission.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct BufferedMessage<P> {
    payload: P,
    /// Receivers that have not acknowledged the message.
    unacked_by: BTreeSet<NodeId>,
    /// Whether the message was sent after [`Timer::Retransmit`] last fired. If so, its
    /// acknowledgments may still be in flight.
    sent_this_period: bool,
}

impl<P, Q> IpMulticast<P, Q> {
    /// Creates the layer with empty buffers.
    #[must_use]
    pub const fn new(settings: IpMulticastSettings) -> Self {
        IpMulticast {
            settings,
            next_seq: 0,
            send_buffer: BTreeMap::new(),
            windows: BTreeMap::new(),
            request_timer_armed: false,
            report_timer_armed: false,
            link: PhantomData,
        }
    }
}

impl<P: Payload, Q: AtLeast<FairLoss>> Protocol for IpMulticast<P, Q> {
    type Offers = MulticastPort<P, BestEffort>;
    type Needs = Link<IpMulticastMessage<P>, Q>;
    type Timer = Timer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Multicast(payload)) => self.on_multicast(payload, fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                IpMulticastMessage::Data { seq, payload } => self.on_data(from, seq, payload, fx),
                IpMulticastMessage::Ack { seq } => self.on_ack(from, seq, fx),
                IpMulticastMessage::Nack { missing } => self.on_nack(from, &missing, fx),
                IpMulticastMessage::Session { count } => self.on_session(from, count, fx),
                IpMulticastMessage::Request { origin, missing } => {
                    self.on_request(from, origin, &missing, fx)
                }
                IpMulticastMessage::Repair { origin, seq, payload } => {
                    self.on_repair(origin, seq, payload, fx)
                }
                IpMulticastMessage::Report { counts } => self.on_report(&counts, fx),
            },
            Event::Timer(Timer::Retransmit) => self.on_retransmit_timer(fx),
            Event::Timer(Timer::Session) => {
                fx.send(Group::Others, IpMulticastMessage::Session { count: self.next_seq });
                fx.arm(Timer::Session, self.settings.period);
            }
            Event::Timer(Timer::Request) => self.on_request_timer(fx),
            Event::Timer(Timer::Report) => self.on_report_timer(fx),
        }
    }
}

/// Sender role.
impl<P: Payload, Q: AtLeast<FairLoss>> IpMulticast<P, Q> {
    fn on_multicast(&mut self, payload: P, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let nodes = fx.nodes();
        let seq = self.next_seq;
        fx.indicate(Deliver { origin: me, payload: payload.clone() });
        fx.send(Group::Others, IpMulticastMessage::Data { seq, payload: payload.clone() });
        let is_idle = match self.settings.repair {
            RepairMode::Acks => self.send_buffer.is_empty(),
            RepairMode::Nacks(_) => seq == 0,
        };
        self.next_seq += 1;
        let unacked_by = match self.settings.repair {
            RepairMode::Acks => (0..nodes).map(NodeId).filter(|node| *node != me).collect(),
            RepairMode::Nacks(_) => BTreeSet::new(),
        };
        let buffered = BufferedMessage { payload, unacked_by, sent_this_period: true };
        self.send_buffer.insert(seq, buffered);
        self.trim_send_buffer(fx);
        if is_idle && nodes > 1 {
            fx.arm(self.sender_timer(), self.settings.period);
        }
    }

    /// Returns the sender's periodic timer for the configured repair mode.
    const fn sender_timer(&self) -> Timer {
        match self.settings.repair {
            RepairMode::Acks => Timer::Retransmit,
            RepairMode::Nacks(_) => Timer::Session,
        }
    }

    /// Evicts all but the last `history` messages from the send buffer.
    fn trim_send_buffer(&mut self, fx: &mut impl Effects<Self>) {
        let oldest = self.next_seq.saturating_sub(self.settings.history);
        let buffered = self.send_buffer.split_off(&oldest);
        let evicted = core::mem::replace(&mut self.send_buffer, buffered);
        if evicted.values().any(|buffered| !buffered.unacked_by.is_empty()) {
            fx.mark("history_exceeded");
        }
    }

    fn on_ack(&mut self, from: NodeId, seq: u32, fx: &mut impl Effects<Self>) {
        let Some(buffered) = self.send_buffer.get_mut(&seq) else {
            return;
        };
        // Duplicate and unexpected acknowledgments have no effect.
        if buffered.unacked_by.remove(&from) && buffered.unacked_by.is_empty() {
            self.send_buffer.remove(&seq);
            if self.send_buffer.is_empty() {
                fx.disarm(Timer::Retransmit);
            }
        }
    }

    fn on_retransmit_timer(&mut self, fx: &mut impl Effects<Self>) {
        for (seq, buffered) in &mut self.send_buffer {
            if core::mem::replace(&mut buffered.sent_this_period, false) {
                continue;
            }
            for node in &buffered.unacked_by {
                fx.mark("sender_retransmitted");
                let seq = *seq;
                let payload = buffered.payload.clone();
                fx.send(*node, IpMulticastMessage::Data { seq, payload });
            }
        }
        if !self.send_buffer.is_empty() {
            fx.arm(Timer::Retransmit, self.settings.period);
        }
    }

    fn on_nack(&mut self, from: NodeId, missing: &[u32], fx: &mut impl Effects<Self>) {
        for seq in missing.iter().copied().take(MAX_NACK_ENTRIES) {
            if let Some(buffered) = self.send_buffer.get(&seq) {
                fx.mark("sender_retransmitted");
                let payload = buffered.payload.clone();
                fx.send(from, IpMulticastMessage::Data { seq, payload });
            } else if seq < self.next_seq {
                fx.mark("history_exceeded");
            }
        }
    }
}

/// Receiver role.
impl<P: Payload, Q: AtLeast<FairLoss>> IpMulticast<P, Q> {
    fn on_data(&mut self, from: NodeId, seq: u32, payload: P, fx: &mut impl Effects<Self>) {
        if self.settings.repair == RepairMode::Acks {
            // Acknowledge duplicates too, because the first acknowledgment may have been lost.
            fx.send(from, IpMulticastMessage::Ack { seq });
        }
        self.accept(from, seq, payload, fx);
        self.record_sender_activity(from);
    }

    fn on_session(&mut self, from: NodeId, count: u32, fx: &mut impl Effects<Self>) {
        self.update_count(from, count, fx);
        self.record_sender_activity(from);
        self.schedule_request(from, fx);
    }

    /// Handles a message from `origin`, received either directly or as a repair.
    fn accept(&mut self, origin: NodeId, seq: u32, payload: P, fx: &mut impl Effects<Self>) {
        self.update_count(origin, seq.saturating_add(1), fx);
        let peer_repair = self.uses_peer_repair();
        let window = self.windows.entry(origin).or_default();
        if window.insert(seq) {
            if peer_repair {
                window.buffer.insert(seq, payload.clone());
            }
            fx.indicate(Deliver { origin, payload });
        }
        self.schedule_request(origin, fx);
    }

    /// Records that `origin` has multicast at least `count` messages.
    fn update_count(&mut self, origin: NodeId, count: u32, fx: &mut impl Effects<Self>) {
        let window = self.windows.entry(origin).or_default();
        if window.update_count(count, self.settings.history) {
            fx.mark("gap_skipped");
        }
    }

    /// Arms the request timer if a message is missing. The request is delayed because the message
    /// may only have been reordered.
    fn schedule_request(&mut self, origin: NodeId, fx: &mut impl Effects<Self>) {
        let window = self.windows.entry(origin).or_default();
        let uses_nacks = matches!(self.settings.repair, RepairMode::Nacks(_));
        if uses_nacks && !self.request_timer_armed && window.missing_seqs().next().is_some() {
            self.request_timer_armed = true;
            fx.arm(Timer::Request, self.settings.period);
        }
        self.schedule_report(fx);
    }

    fn on_request_timer(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let nodes = fx.nodes();
        let peer_repair = self.uses_peer_repair();
        self.request_timer_armed = false;
        for (sender, window) in &mut self.windows {
            let missing: Vec<u32> = window.missing_seqs().take(MAX_NACK_ENTRIES).collect();
            let Some(oldest) = missing.first() else {
                window.last_requested = None;
                continue;
            };
            self.request_timer_armed = true;
            let turn = if peer_repair { window.request_turn(*oldest, nodes) } else { 0 };
            let target = repair_target(turn, *sender, me, nodes);
            if target == *sender {
                fx.send(target, IpMulticastMessage::Nack { missing });
            } else {
                let origin = *sender;
                fx.send(target, IpMulticastMessage::Request { origin, missing });
            }
        }
        if self.request_timer_armed {
            fx.arm(Timer::Request, self.settings.period);
        }
    }
}

/// Peer repair.
impl<P: Payload, Q: AtLeast<FairLoss>> IpMulticast<P, Q> {
    fn uses_peer_repair(&self) -> bool {
        self.settings.repair == RepairMode::Nacks(RepairSource::AnyMember)
    }

    /// Returns whether to accept repairs and reports about `origin` from peers.
    ///
    /// A process needs no repairs or reports for its own messages. Unknown node IDs are rejected so
    /// that invalid input cannot exhaust memory.
    fn accepts_peer_messages_about(&self, origin: NodeId, fx: &mut impl Effects<Self>) -> bool {
        self.uses_peer_repair() && origin != fx.me() && origin.0 < fx.nodes()
    }

    fn on_request(
        &mut self,
        from: NodeId,
        origin: NodeId,
        missing: &[u32],
        fx: &mut impl Effects<Self>,
    ) {
        let Some(window) = self.windows.get(&origin) else {
            return;
        };
        for seq in missing.iter().copied().take(MAX_NACK_ENTRIES) {
            if let Some(payload) = window.buffer.get(&seq) {
                fx.mark("peer_retransmitted");
                let payload = payload.clone();
                fx.send(from, IpMulticastMessage::Repair { origin, seq, payload });
            }
        }
    }

    fn on_repair(&mut self, origin: NodeId, seq: u32, payload: P, fx: &mut impl Effects<Self>) {
        if self.accepts_peer_messages_about(origin, fx) {
            self.accept(origin, seq, payload, fx);
        }
    }

    fn on_report(&mut self, counts: &[SenderCount], fx: &mut impl Effects<Self>) {
        for SenderCount { origin, count } in counts.iter().copied().take(MAX_REPORT_ENTRIES) {
            if self.accepts_peer_messages_about(origin, fx) {
                self.update_count(origin, count, fx);
                let window = self.windows.entry(origin).or_default();
                // If `count` is below the end of the local buffer, the reporter is missing a
                // message that this process has. In that case, do not suppress the local report.
                window.count_announced |= window.buffered_end().is_none_or(|end| end <= count);
                self.schedule_request(origin, fx);
            }
        }
    }

    /// Records that a message came directly from `origin`. This suppresses the next report of that
    /// sender's message count.
    fn record_sender_activity(&mut self, origin: NodeId) {
        if self.uses_peer_repair() {
            self.windows.entry(origin).or_default().count_announced = true;
        }
    }

    /// Arms the report timer if it is not yet armed. A group of two needs no reports, because there
    /// is no other receiver.
    fn schedule_report(&mut self, fx: &mut impl Effects<Self>) {
        if self.uses_peer_repair() && !self.report_timer_armed && fx.nodes() > 2 {
            self.report_timer_armed = true;
            self.arm_report(fx);
        }
    }

    /// Arms the report timer. The delay is random so that one process reports first and suppresses
    /// the reports of the others.
    fn arm_report(&self, fx: &mut impl Effects<Self>) {
        let distribution = Delay::Uniform {
            min: self.settings.period.saturating_mul(SILENCE_PERIODS),
            max: self.settings.period.saturating_mul(SILENCE_PERIODS + 1),
        };
        let sampler =
            distribution.sampler().expect("the minimum delay should not exceed the maximum");
        let delay = fx.draw("report", &sampler);
        fx.arm(Timer::Report, delay);
    }

    fn on_report_timer(&mut self, fx: &mut impl Effects<Self>) {
        let mut counts = Vec::new();
        for (origin, window) in &mut self.windows {
            let announced = core::mem::replace(&mut window.count_announced, false);
            if let (false, Some(count)) = (announced, window.buffered_end()) {
                let origin = *origin;
                counts.push(SenderCount { origin, count });
            }
        }
        for chunk in counts.chunks(MAX_REPORT_ENTRIES) {
            let counts = chunk.to_vec();
            fx.send(Group::Others, IpMulticastMessage::Report { counts });
        }
        self.arm_report(fx);
    }
}

/// Returns the process to ask for messages from `sender`.
///
/// Turn 0 is the sender itself. Later turns cycle through the other processes, starting after `me`.
/// Each receiver starts at a different peer, which spreads the repair load.
fn repair_target(turn: u32, sender: NodeId, me: NodeId, nodes: u32) -> NodeId {
    if turn == 0 {
        return sender;
    }
    let me = u64::from(me.0);
    let nodes = u64::from(nodes);
    let sender_offset = (u64::from(sender.0) + nodes - me) % nodes;
    let offset = u64::from(turn);
    let offset = offset + u64::from(offset >= sender_offset);
    NodeId(
        u32::try_from((me + offset) % nodes)
            .expect("the remainder should be less than the number of processes"),
    )
}

impl ProtocolSpec for IpMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "IpMulticast",
        description: "reliable IP multicast with NACK or ACK repair",
        messages: MessageComplexity::Exact(&[
            MessageCost::new("n-1", "n-1", "1").arguments("repair: Nacks").kinds(&["Data", "Nack"]),
            MessageCost::new("n-1", "n-1", "1")
                .arguments("repair: Peers")
                .kinds(&["Data", "Nack", "Request", "Repair"]),
            MessageCost::new("2*(n-1)", "2*(n-1)", "1").arguments("repair: Acks"),
        ]),
        source: "CDK 15.4.2; SRM, Floyd et al. 1997",
        layers: &["IpMulticast"],
        template: Template::LONG_DEADLINE,
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, BestEffort>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        IpMulticast::new(self)
    }
}

/// The names of the repair modes in scenarios.
#[derive(macros::Settings)]
enum RepairMethod {
    Nacks,
    Peers,
    Acks,
}

impl From<RepairMethod> for RepairMode {
    fn from(method: RepairMethod) -> RepairMode {
        match method {
            RepairMethod::Nacks => RepairMode::Nacks(RepairSource::Sender),
            RepairMethod::Peers => RepairMode::Nacks(RepairSource::AnyMember),
            RepairMethod::Acks => RepairMode::Acks,
        }
    }
}

#[cfg(test)]
mod tests;
