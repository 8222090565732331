use kernel::test_harness::TestHarness;

use super::*;

const PERIOD: SimDuration = SimDuration::from_millis(100);

const NACKS: RepairMode = RepairMode::Nacks(RepairSource::Sender);

const PEER_REPAIR: RepairMode = RepairMode::Nacks(RepairSource::AnyMember);

/// The scripted delay of the report timer, in microseconds.
const REPORT_DELAY_US: u32 = 250_000;

type Layer = IpMulticast<u8, FairLoss>;

fn setup(repair: RepairMode, history: u32) -> TestHarness<Layer> {
    let mut harness =
        TestHarness::new(Layer::new(IpMulticastSettings { repair, period: PERIOD, history }));
    harness.choices(&[REPORT_DELAY_US; 32]);
    harness
}

fn arrival_from(from: u32, msg: IpMulticastMessage<u8>) -> Arrival<IpMulticastMessage<u8>> {
    Arrival { from: NodeId(from), msg }
}

fn data(seq: u32) -> IpMulticastMessage<u8> {
    IpMulticastMessage::Data { seq, payload: 7 }
}

fn send_effect(to: impl Into<Group>, msg: IpMulticastMessage<u8>) -> Effect<Layer> {
    Effect::Request(Transmit { to: to.into(), msg })
}

fn deliver_effect(origin: u32) -> Effect<Layer> {
    Effect::Indicate(Deliver { origin: NodeId(origin), payload: 7 })
}

fn request(origin: u32, missing: &[u32]) -> IpMulticastMessage<u8> {
    IpMulticastMessage::Request { origin: NodeId(origin), missing: missing.to_vec() }
}

fn repair(origin: u32, seq: u32) -> IpMulticastMessage<u8> {
    IpMulticastMessage::Repair { origin: NodeId(origin), seq, payload: 7 }
}

fn report(counts: &[(u32, u32)]) -> IpMulticastMessage<u8> {
    let to_sender_count =
        |(origin, count): &(u32, u32)| SenderCount { origin: NodeId(*origin), count: *count };
    let counts = counts.iter().map(to_sender_count).collect();
    IpMulticastMessage::Report { counts }
}

fn nack(missing: &[u32]) -> IpMulticastMessage<u8> {
    let missing = missing.to_vec();
    IpMulticastMessage::Nack { missing }
}

fn arm_report_effect() -> Effect<Layer> {
    Effect::Arm(Timer::Report, SimDuration::from_micros(u64::from(REPORT_DELAY_US)))
}

fn arm_effect(timer: Timer) -> Effect<Layer> {
    Effect::Arm(timer, PERIOD)
}

#[test]
fn sender_retransmits_unacknowledged_messages() {
    let mut harness = setup(RepairMode::Acks, 8);
    let effects = harness.request(Multicast(7)).effects();
    let sent = send_effect(Group::Others, data(0));
    assert_eq!(effects, [deliver_effect(0), sent, arm_effect(Timer::Retransmit)]);

    harness.indication(arrival_from(1, IpMulticastMessage::Ack { seq: 0 }));
    let first_timeout_effects = harness.timer(Timer::Retransmit).effects();
    assert_eq!(
        first_timeout_effects,
        [arm_effect(Timer::Retransmit)],
        "a full period has not elapsed yet"
    );
    let retransmitted = harness.timer(Timer::Retransmit).effects();
    assert_eq!(retransmitted, [send_effect(NodeId(2), data(0)), arm_effect(Timer::Retransmit)]);

    let acked = harness.indication(arrival_from(2, IpMulticastMessage::Ack { seq: 0 })).effects();
    assert_eq!(acked, [Effect::Disarm(Timer::Retransmit)]);
    assert_eq!(harness.marks(), ["sender_retransmitted"]);
}

/// BEB2 No duplication. The duplicate is acknowledged because the first acknowledgment may have
/// been lost.
#[test]
fn duplicate_is_acknowledged_but_not_delivered() {
    let mut harness = setup(RepairMode::Acks, 8);
    let ack = || send_effect(NodeId(1), IpMulticastMessage::Ack { seq: 0 });
    let first = harness.indication(arrival_from(1, data(0))).effects();
    assert_eq!(first, [ack(), deliver_effect(1)]);
    assert_eq!(harness.indication(arrival_from(1, data(0))).effects(), [ack()]);
}

#[test]
fn receiver_nacks_sequence_gap() {
    let mut harness = setup(NACKS, 8);
    assert_eq!(harness.indication(arrival_from(1, data(0))).effects(), [deliver_effect(1)]);
    let gap = harness.indication(arrival_from(1, data(3))).effects();
    assert_eq!(gap, [deliver_effect(1), arm_effect(Timer::Request)]);
    let late = harness.indication(arrival_from(1, data(2))).effects();
    assert_eq!(late, [deliver_effect(1)], "the message was only reordered");
    let missing = [1].into();
    let effects = harness.timer(Timer::Request).effects();
    assert_eq!(
        effects,
        [send_effect(NodeId(1), IpMulticastMessage::Nack { missing }), arm_effect(Timer::Request)]
    );
    assert_eq!(harness.indication(arrival_from(1, data(1))).effects(), [deliver_effect(1)]);
    assert_eq!(harness.timer(Timer::Request).effects(), [], "no message is missing");
}

/// Losing the last message leaves no gap, so only a session message reveals the loss.
#[test]
fn session_message_reveals_tail_loss() {
    let mut sender = setup(NACKS, 8);
    sender.request(Multicast(7)).effects();
    let effects = sender.timer(Timer::Session).effects();
    let session = IpMulticastMessage::Session { count: 1 };
    assert_eq!(effects, [send_effect(Group::Others, session.clone()), arm_effect(Timer::Session)]);

    let mut receiver = setup(NACKS, 8);
    let session_effects = receiver.indication(arrival_from(1, session)).effects();
    assert_eq!(session_effects, [arm_effect(Timer::Request)]);

    let missing = [0, 5].into();
    let repaired =
        sender.indication(arrival_from(2, IpMulticastMessage::Nack { missing })).effects();
    assert_eq!(repaired, [send_effect(NodeId(2), data(0))]);
}

/// Memory is bounded: the sender evicts messages older than the history, and receivers abandon
/// them.
#[test]
fn messages_older_than_history_are_lost() {
    let mut sender = setup(NACKS, 2);
    for _ in 0..3 {
        sender.request(Multicast(7));
    }
    sender.effects();
    let missing = [0, 1].into();
    let repaired =
        sender.indication(arrival_from(2, IpMulticastMessage::Nack { missing })).effects();
    assert_eq!(repaired, [send_effect(NodeId(2), data(1))]);
    assert_eq!(sender.marks(), ["history_exceeded", "sender_retransmitted"]);

    let mut receiver = setup(NACKS, 2);
    receiver.indication(arrival_from(1, data(2)));
    assert_eq!(receiver.marks(), ["gap_skipped"]);
    receiver.effects();
    assert_eq!(receiver.indication(arrival_from(1, data(0))).effects(), []);
    assert_eq!(receiver.indication(arrival_from(1, data(1))).effects(), [deliver_effect(1)]);

    let mut sender = setup(RepairMode::Acks, 2);
    for _ in 0..3 {
        sender.request(Multicast(7));
    }
    assert_eq!(sender.marks(), ["history_exceeded"]);
    assert_eq!(sender.layer.send_buffer.len(), 2);
}

/// Sequence numbers are untrusted input. No value may cause a panic or exhaust memory.
#[test]
fn handles_maximum_sequence_numbers() {
    for mode in [RepairMode::Acks, NACKS, PEER_REPAIR] {
        let mut harness = setup(mode, 4);
        harness
            .indication(arrival_from(1, data(u32::MAX)))
            .indication(arrival_from(1, data(u32::MAX - 1)))
            .indication(arrival_from(1, IpMulticastMessage::Session { count: u32::MAX }))
            .indication(arrival_from(1, IpMulticastMessage::Ack { seq: u32::MAX }));
        harness
            .indication(arrival_from(1, nack(&[u32::MAX])))
            .indication(arrival_from(2, request(1, &[u32::MAX])))
            .indication(arrival_from(2, repair(1, u32::MAX)))
            .indication(arrival_from(2, report(&[(1, u32::MAX)])));
        harness.timer(Timer::Request).timer(Timer::Request);
        let window = &harness.layer.windows[&NodeId(1)];
        assert!(window.missing_seqs().count() <= 4 && window.out_of_order.len() <= 4);
        assert!(window.buffer.len() <= 4);
    }
}

/// As in SRM, any member that has the message can send a repair.
#[test]
fn peer_responds_to_repair_request() {
    let mut peer = setup(PEER_REPAIR, 8);
    let effects = peer.indication(arrival_from(1, data(0))).effects();
    assert_eq!(effects, [deliver_effect(1), arm_report_effect()]);
    let response = peer.indication(arrival_from(2, request(1, &[0, 5]))).effects();
    assert_eq!(response, [send_effect(NodeId(2), repair(1, 0))]);
    assert_eq!(peer.marks(), ["peer_retransmitted"]);
    let other_origin = peer.indication(arrival_from(1, request(2, &[0]))).effects();
    assert_eq!(other_origin, [], "no message from process 2 is buffered");

    let mut nack_only = setup(NACKS, 8);
    nack_only.indication(arrival_from(1, data(0))).effects();
    let response = nack_only.indication(arrival_from(2, request(1, &[0])));
    assert_eq!(response.effects(), []);
}

/// BEB2 No duplication: several peers and the sender may all retransmit a message. A repaired
/// message is buffered for further repairs.
#[test]
fn repair_is_delivered_once_and_buffered() {
    let mut harness = setup(PEER_REPAIR, 8);
    let effects = harness.indication(arrival_from(2, repair(1, 0))).effects();
    assert_eq!(effects, [deliver_effect(1), arm_report_effect()]);
    assert_eq!(harness.indication(arrival_from(2, repair(1, 0))).effects(), []);
    assert_eq!(harness.indication(arrival_from(1, data(0))).effects(), []);
    let response = harness.indication(arrival_from(2, request(1, &[0]))).effects();
    assert_eq!(response, [send_effect(NodeId(2), repair(1, 0))]);
}

/// A receiver sends one request per period, starting with the sender. It asks the same process
/// again only if the previous request made progress.
#[test]
fn requests_sender_first_then_peers_round_robin() {
    let mut harness = setup(PEER_REPAIR, 8);
    harness.as_node(NodeId(1), 5);
    let effects = harness.indication(arrival_from(3, IpMulticastMessage::Session { count: 2 }));
    assert_eq!(effects.effects(), [arm_effect(Timer::Request), arm_report_effect()]);

    let fire_request_timer =
        |harness: &mut TestHarness<Layer>| harness.timer(Timer::Request).effects();
    let requests = |node, frame| [send_effect(NodeId(node), frame), arm_effect(Timer::Request)];
    assert_eq!(fire_request_timer(&mut harness), requests(3, nack(&[0, 1])));
    assert_eq!(fire_request_timer(&mut harness), requests(2, request(3, &[0, 1])));
    assert_eq!(fire_request_timer(&mut harness), requests(4, request(3, &[0, 1])));
    harness.indication(arrival_from(4, repair(3, 0))).effects();
    assert_eq!(fire_request_timer(&mut harness), requests(4, request(3, &[1])));
    assert_eq!(fire_request_timer(&mut harness), requests(0, request(3, &[1])));
    assert_eq!(
        fire_request_timer(&mut harness),
        requests(3, nack(&[1])),
        "the order wraps around to the sender"
    );
    assert_eq!(fire_request_timer(&mut harness), requests(2, request(3, &[1])));
    harness.indication(arrival_from(2, repair(3, 1))).effects();
    assert_eq!(fire_request_timer(&mut harness), [], "no message is missing");

    harness.indication(arrival_from(0, report(&[(3, 3)]))).effects();
    assert_eq!(
        fire_request_timer(&mut harness),
        requests(3, nack(&[2])),
        "a new gap starts with the sender"
    );
}

/// The round-robin order includes every other process exactly once and never the requester.
#[test]
fn round_robin_covers_every_other_process() {
    for nodes in 2..7 {
        for (me, sender) in (0..nodes).flat_map(|me| (0..nodes).map(move |sender| (me, sender))) {
            if me == sender {
                continue;
            }
            let turns =
                (0..nodes - 1).map(|turn| repair_target(turn, NodeId(sender), NodeId(me), nodes));
            let targets: BTreeSet<NodeId> = turns.collect();
            let others: BTreeSet<NodeId> =
                (0..nodes).filter(|node| *node != me).map(NodeId).collect();
            assert_eq!(targets, others, "requester {me}, {nodes} processes, sender {sender}");
        }
    }
}

/// A crashed sender sends no session messages. Without reports, a receiver could not detect that it
/// missed the sender's last message.
#[test]
fn receiver_reports_count_of_silent_sender() {
    let mut harness = setup(PEER_REPAIR, 8);
    harness.indication(arrival_from(1, data(0))).effects();
    let active = harness.timer(Timer::Report).effects();
    assert_eq!(active, [arm_report_effect()], "the sender was active in this interval");
    let silent = harness.timer(Timer::Report).effects();
    let reports = [send_effect(Group::Others, report(&[(1, 1)])), arm_report_effect()];
    assert_eq!(silent, reports);

    harness.indication(arrival_from(2, report(&[(1, 1)]))).effects();
    let effects = harness.timer(Timer::Report).effects();
    assert_eq!(effects, [arm_report_effect()], "a peer's report should suppress the local report");

    harness.indication(arrival_from(1, data(1))).timer(Timer::Report);
    harness.indication(arrival_from(2, report(&[(1, 1)]))).effects();
    let second_report_effects = harness.timer(Timer::Report).effects();
    let reports = [send_effect(Group::Others, report(&[(1, 2)])), arm_report_effect()];
    assert_eq!(
        second_report_effects, reports,
        "a report with a lower count should not suppress the local report"
    );

    let catch_up_effects = harness.indication(arrival_from(2, report(&[(1, 3)]))).effects();
    assert_eq!(catch_up_effects, [arm_effect(Timer::Request)]);
    harness.indication(arrival_from(1, IpMulticastMessage::Session { count: 3 }));
    assert_eq!(harness.timer(Timer::Report).effects(), [arm_report_effect()]);
}

/// A process reports only messages that it can repair. If it reported others, all processes could
/// end up requesting a message that no process has.
#[test]
fn does_not_report_unbuffered_messages() {
    let mut harness = setup(PEER_REPAIR, 8);
    harness.indication(arrival_from(1, IpMulticastMessage::Session { count: 2 }));
    harness.timer(Timer::Report).effects();
    assert_eq!(harness.timer(Timer::Report).effects(), [arm_report_effect()]);
}

/// A report about many senders does not fit into one datagram.
#[test]
fn long_report_is_split() {
    let mut harness = setup(PEER_REPAIR, 8);
    harness.as_node(NodeId(0), 100);
    for sender in 1..=65 {
        harness.indication(arrival_from(sender, data(0)));
    }
    harness.timer(Timer::Report).effects();
    let silent = harness.timer(Timer::Report).effects();
    let counts: Vec<(u32, u32)> = (1..=65).map(|sender| (sender, 1)).collect();
    let parts = counts.chunks(64).map(|part| send_effect(Group::Others, report(part)));
    let expected: Vec<_> = parts.chain([arm_report_effect()]).collect();
    assert_eq!(silent, expected);
}

/// Memory is bounded: a message older than the history can no longer be repaired.
#[test]
fn receiver_buffers_recent_messages_per_sender() {
    let mut harness = setup(PEER_REPAIR, 4);
    for seq in 0..100 {
        harness
            .indication(arrival_from(1, data(seq)))
            .indication(arrival_from(2, repair(1, seq)))
            .indication(arrival_from(2, data(seq)));
    }
    harness.effects();
    for window in harness.layer.windows.values() {
        let buffered_seqs: Vec<u32> = window.buffer.keys().copied().collect();
        assert_eq!(buffered_seqs, [96, 97, 98, 99]);
    }
    let response = harness.indication(arrival_from(2, request(1, &[95, 96]))).effects();
    assert_eq!(response, [send_effect(NodeId(2), repair(1, 96))]);
    assert_eq!(harness.indication(arrival_from(2, repair(1, 95))).effects(), []);

    harness.indication(arrival_from(2, report(&[(1, 110)]))).effects();
    assert_eq!(harness.layer.windows[&NodeId(1)].buffer.len(), 0);
    assert_eq!(harness.marks(), ["peer_retransmitted", "gap_skipped"]);
}

/// A process ignores reports, repairs and requests about its own messages or about unknown
/// processes.
#[test]
fn ignores_own_and_unknown_origins() {
    let mut harness = setup(PEER_REPAIR, 8);
    harness
        .indication(arrival_from(1, report(&[(0, 5), (3, 5)])))
        .indication(arrival_from(1, repair(0, 5)))
        .indication(arrival_from(1, repair(3, 5)))
        .indication(arrival_from(1, request(0, &[5])));
    assert_eq!(harness.effects(), []);
    assert!(harness.layer.windows.is_empty());
}

/// Receivers send nothing while session messages arrive and no message is missing.
#[test]
fn receivers_send_nothing_without_loss() {
    let mut harness = setup(PEER_REPAIR, 8);
    harness.indication(arrival_from(1, data(0))).effects();
    for _ in 0..8 {
        harness.indication(arrival_from(1, IpMulticastMessage::Session { count: 1 }));
        harness.timer(Timer::Report);
        assert_eq!(harness.effects(), [arm_report_effect()]);
    }
    assert!(!harness.layer.request_timer_armed);
}

/// A group in which process 0 has crashed. The network has no delay and no loss.
struct CrashedSenderFixture {
    harnesses: BTreeMap<u32, TestHarness<Layer>>,
    delivery_counts: BTreeMap<u32, u32>,
}

impl CrashedSenderFixture {
    /// Creates the group after process 0 has multicast three messages. Process 1 has received all
    /// three. Process 2 has received only the last, process 3 only the first, and process 4 has
    /// received none.
    fn new(repair: RepairMode, history: u32) -> Self {
        let harnesses = (1..5).map(|me| {
            let mut harness = setup(repair, history);
            harness.as_node(NodeId(me), 5);
            (me, harness)
        });
        let mut fixture = CrashedSenderFixture {
            harnesses: harnesses.collect(),
            delivery_counts: (1..5).map(|node| (node, 0)).collect(),
        };
        for (to, seq) in [(1, 0), (1, 1), (1, 2), (2, 2), (3, 0)] {
            fixture.handle_event(to, Event::Indication(arrival_from(0, data(seq))));
        }
        fixture
    }

    /// Handles an event and recursively delivers all resulting messages. Does not fire timers.
    fn handle_event(&mut self, node: u32, event: Event<Layer>) {
        let Some(harness) = self.harnesses.get_mut(&node) else {
            return;
        };
        for effect in harness.on(event).effects() {
            match effect {
                Effect::Indicate(_) => *self.delivery_counts.entry(node).or_default() += 1,
                Effect::Request(Transmit { to, msg }) => {
                    let to = match to {
                        Group::One(to) => to.0..to.0 + 1,
                        _ => 0..5,
                    };
                    for to in to.filter(|to| *to != node) {
                        self.handle_event(to, Event::Indication(arrival_from(node, msg.clone())));
                    }
                }
                _ => (),
            }
        }
    }

    /// Fires all armed timers, one process at a time.
    fn fire_timers(&mut self) {
        for node in 1..5 {
            if self.harnesses[&node].layer.report_timer_armed {
                self.handle_event(node, Event::Timer(Timer::Report));
            }
            if self.harnesses[&node].layer.request_timer_armed {
                self.handle_event(node, Event::Timer(Timer::Request));
            }
        }
    }

    fn delivery_counts(mut self) -> Vec<u32> {
        for _ in 0..8 {
            self.fire_timers();
        }
        self.delivery_counts.into_values().collect()
    }
}

/// RB4 Agreement holds if all missing messages are within the history.
#[test]
fn peer_repair_gives_agreement_after_sender_crash() {
    assert_eq!(CrashedSenderFixture::new(PEER_REPAIR, 3).delivery_counts(), [3, 3, 3, 3]);
    assert_eq!(CrashedSenderFixture::new(NACKS, 3).delivery_counts(), [3, 1, 1, 0]);
    let delivery_counts = CrashedSenderFixture::new(PEER_REPAIR, 2).delivery_counts();
    assert_eq!(delivery_counts, [3, 2, 3, 2], "the first message has left the history");
}
