use kernel::test_harness::TestHarness;

use super::*;

const MS: fn(u64) -> SimDuration = SimDuration::from_millis;

fn settings() -> SwimSettings {
    SwimSettings {
        period: MS(100),
        ping_timeout: MS(30),
        proxies: 1,
        probe_order: ProbeOrder::Random,
        suspicion_timeout: MS(500),
        lambda: 3,
        max_piggyback: 8,
        reconnect_interval: SimDuration::ZERO,
        max_suspicion_timeout: SimDuration::ZERO,
        max_health_multiplier: 0,
        bug: None,
    }
}

const fn record(refutations: u32, state: MemberState) -> MemberRecord {
    MemberRecord { incarnation: Incarnation { restarts: 0, refutations }, state }
}

const fn update(member: u32, refutations: u32, state: MemberState) -> MembershipUpdate {
    MembershipUpdate {
        member: NodeId(member),
        record: record(refutations, state),
        reporter: NodeId(0),
    }
}

fn piggyback_of(updates: &[MembershipUpdate]) -> Piggyback {
    Piggyback { incarnation: Incarnation::default(), updates: updates.to_vec() }
}

const fn probe(prober: u32, seq: u32) -> ProbeId {
    ProbeId { prober: NodeId(prober), restarts: 0, seq }
}

fn send_effect(to: u32, msg: Message) -> Effect<Swim> {
    Effect::Request(Transmit { to: NodeId(to).into(), msg })
}

fn arrival(from: u32, msg: Message) -> Arrival<Message> {
    Arrival { from: NodeId(from), msg }
}

/// Returns a harness for node 0 of 4 after it has pinged node 2.
fn setup(settings: SwimSettings) -> TestHarness<Swim> {
    let mut harness = TestHarness::new(Swim::new(settings));
    let effects = harness.as_node(NodeId(0), 4).choices(&[1]).boot().effects();
    let ping = send_effect(2, Message::Ping(probe(0, 1), piggyback_of(&[])));
    let timers = [Effect::Arm(Timer::PingTimeout, MS(30)), Effect::Arm(Timer::Period, MS(100))];
    assert_eq!(effects[0], ping);
    assert_eq!(effects[1..], timers);
    harness
}

#[test]
fn ping_timeout_starts_indirect_probe() {
    let mut harness = setup(settings());
    // Index 1 selects node 3 from the candidates 1 and 3.
    let effects = harness.choices(&[1]).timer(Timer::PingTimeout).effects();
    assert_eq!(
        effects,
        [send_effect(3, Message::PingRequest(probe(0, 1), NodeId(2), piggyback_of(&[])))]
    );
    harness.indication(arrival(3, Message::Ack(probe(0, 1), piggyback_of(&[]))));
    assert_eq!(harness.layer.probe_target, None);
    assert_eq!(harness.choices(&[0]).timer(Timer::Period).marks(), [""; 0]);
}

#[test]
fn proxy_pings_target_and_relays_ack() {
    let mut harness = setup(settings());
    let effects = harness
        .indication(arrival(1, Message::PingRequest(probe(1, 7), NodeId(3), piggyback_of(&[]))))
        .effects();
    assert_eq!(effects, [send_effect(3, Message::Ping(probe(1, 7), piggyback_of(&[])))]);
    let relayed =
        harness.indication(arrival(3, Message::Ack(probe(1, 7), piggyback_of(&[])))).effects();
    assert_eq!(relayed, [send_effect(1, Message::Ack(probe(1, 7), piggyback_of(&[])))]);
}

/// EPFD1: a member is first suspected and then confirmed as failed. Only the confirmation is
/// reported to the layer above.
#[test]
fn unresponsive_member_is_suspected_then_confirmed() {
    let mut harness = setup(settings());
    harness.choices(&[0, 0]).timer(Timer::PingTimeout).effects();
    let suspected = harness.timer(Timer::Period).effects();
    assert_eq!(suspected[0], Effect::Arm(Timer::Suspicion(NodeId(2)), MS(500)));
    let piggyback = piggyback_of(&[update(2, 0, MemberState::Suspect)]);
    assert_eq!(
        suspected[1],
        send_effect(1, Message::Ping(probe(0, 2), piggyback)),
        "the suspicion is piggybacked on the next ping"
    );
    assert_eq!(harness.marks(), ["probe_failed", "member_suspected"]);
    let confirmed = harness.timer(Timer::Suspicion(NodeId(2))).effects();
    let event = Effect::Indicate(DetectorEvent::Suspect(NodeId(2)));
    assert_eq!(confirmed, [Effect::Disarm(Timer::Suspicion(NodeId(2))), event]);
}

/// EPFD2: a higher incarnation overrides both `Suspect` and `Confirm`.
#[test]
fn refutation_overrides_suspect_and_confirm() {
    let mut harness = setup(settings());
    let event =
        |updates: &[MembershipUpdate]| arrival(1, Message::Ack(probe(0, 9), piggyback_of(updates)));
    harness.indication(event(&[update(3, 0, MemberState::Suspect)])).effects();
    let refuted = harness.indication(event(&[update(3, 1, MemberState::Alive)])).effects();
    assert_eq!(refuted, [Effect::Disarm(Timer::Suspicion(NodeId(3)))]);
    let failed = harness.indication(event(&[update(3, 1, MemberState::Confirm)])).effects();
    assert_eq!(failed, [Effect::Indicate(DetectorEvent::Suspect(NodeId(3)))]);
    let restored = harness.indication(event(&[update(3, 2, MemberState::Alive)])).effects();
    assert_eq!(restored, [Effect::Indicate(DetectorEvent::Restore(NodeId(3)))]);
}

#[test]
fn refutes_suspicion_about_itself() {
    let mut harness = setup(settings());
    let false_suspicion = piggyback_of(&[update(0, 0, MemberState::Suspect)]);
    let response = harness
        .indication(arrival(1, Message::Ping(probe(1, 1), false_suspicion.clone())))
        .effects();
    let ack = |updates: &[MembershipUpdate]| {
        let incarnation = Incarnation { restarts: 0, refutations: 1 };
        let updates = updates.to_vec();
        send_effect(1, Message::Ack(probe(1, 1), Piggyback { incarnation, updates }))
    };
    assert_eq!(response, [ack(&[update(0, 1, MemberState::Alive)])]);
    assert_eq!(harness.marks(), ["suspicion_refuted"]);
    harness.indication(arrival(1, Message::Ping(probe(1, 1), false_suspicion))).effects();
    assert_eq!(harness.layer.incarnation.refutations, 1, "a stale suspicion is not refuted again");
}

/// Buddy System: a suspected member is notified even after the update has left the piggyback
/// buffer.
#[test]
fn buddy_system_notifies_suspected_member() {
    let mut no_gossip = settings();
    no_gossip.lambda = 0;
    let mut harness = setup(no_gossip);
    let suspect = update(3, 0, MemberState::Suspect);
    harness.indication(arrival(1, Message::Ack(probe(0, 9), piggyback_of(&[suspect])))).effects();
    for _ in 0..100 {
        let response =
            harness.indication(arrival(3, Message::Ping(probe(3, 1), piggyback_of(&[])))).effects();
        assert_eq!(response, [send_effect(3, Message::Ack(probe(3, 1), piggyback_of(&[suspect])))]);
    }
}

/// Node IDs and sequence numbers are untrusted input. No value may cause a panic.
#[test]
fn drops_invalid_messages() {
    let mut harness = setup(settings());
    let unknown_node = NodeId(99);
    for msg in [
        Message::PingRequest(probe(1, 1), unknown_node, piggyback_of(&[])),
        Message::Ack(probe(99, 1), piggyback_of(&[])),
        Message::Ack(probe(0, 1_000), piggyback_of(&[update(99, 0, MemberState::Confirm)])),
    ] {
        assert_eq!(harness.indication(arrival(1, msg)).effects(), []);
        assert_eq!(harness.marks(), ["swim_message_dropped"]);
    }
}

/// Das et al., §4.1: a member announces that it is leaving, and is then neither probed nor
/// suspected.
#[test]
fn leaving_member_is_not_probed_or_suspected() {
    let mut harness = setup(settings());
    let leave_update = piggyback_of(&[update(0, 0, MemberState::Left)]);
    let mut leaver = harness.clone();
    let effects = leaver.choices(&[2]).leave().effects();
    assert_eq!(effects, [send_effect(3, Message::Ping(probe(0, 1), leave_update))]);

    let leave_update = piggyback_of(&[update(2, 0, MemberState::Left)]);
    harness.indication(arrival(2, Message::Ping(probe(2, 1), leave_update)));
    harness.effects();
    assert_eq!(harness.choices(&[1]).timer(Timer::PingTimeout).effects(), []);
    let next = harness.timer(Timer::Period).effects();
    let is_suspicion = |effect: &Effect<_>| matches!(effect, Effect::Arm(Timer::Suspicion(_), _));
    assert!(!next.iter().any(is_suspicion), "{next:?}");
    let piggyback = piggyback_of(&[update(2, 0, MemberState::Left)]);
    assert_eq!(
        next[0],
        send_effect(3, Message::Ping(probe(0, 2), piggyback)),
        "the only candidates are nodes 1 and 3"
    );
}

/// A late joiner is not probed until it joins. Once it has joined, it receives all membership
/// changes, but no records for nodes that have not joined.
#[test]
fn joining_member_receives_membership_changes() {
    let mut harness = TestHarness::new(Swim::new(settings()));
    harness.as_node(NodeId(0), 4).env().late_joiners = alloc::vec![NodeId(2), NodeId(3)];
    let first = harness.choices(&[0]).boot().effects();
    assert_eq!(first[0], send_effect(1, Message::Ping(probe(0, 1), piggyback_of(&[]))));
    harness.indication(arrival(
        1,
        Message::Ack(probe(0, 9), piggyback_of(&[update(1, 0, MemberState::Suspect)])),
    ));
    harness.effects();
    let join =
        Piggyback { incarnation: Incarnation { restarts: 0, refutations: 1 }, updates: Vec::new() };
    let response = harness.indication(arrival(2, Message::Ping(probe(2, 1), join))).effects();
    let changes = piggyback_of(&[update(1, 0, MemberState::Suspect)]);
    assert_eq!(response, [send_effect(2, Message::Ack(probe(2, 1), changes))]);
}

/// Lifeguard: failed probes raise the Local Health Multiplier up to its limit, and a successful
/// probe lowers it.
#[test]
fn failed_probes_raise_health_multiplier() {
    let mut lifeguard = settings();
    lifeguard.max_health_multiplier = 2;
    let mut harness = setup(lifeguard);
    for (multiplier, failed) in [(2, 1), (3, 2), (3, 3)] {
        let armed = harness.choices(&[0]).timer(Timer::Period).effects();
        assert_eq!(
            armed.last(),
            Some(&Effect::Arm(Timer::Period, MS(100 * multiplier))),
            "after {failed} failed probes"
        );
    }
    let probe_seq = harness.layer.probe_seq;
    let ack = Message::Ack(probe(0, probe_seq), piggyback_of(&[]));
    harness.indication(arrival(1, ack.clone()));
    harness.indication(arrival(1, ack)).effects();
    assert_eq!(
        harness.layer.health_multiplier, 1,
        "a duplicate ack does not lower the multiplier again"
    );
}

/// Lifeguard: each independent suspicion shortens the suspicion timeout, and each reporter counts
/// once.
#[test]
fn independent_suspicions_shorten_suspicion_timer() {
    let mut lifeguard = settings();
    lifeguard.max_suspicion_timeout = MS(2_500);
    let mut harness = TestHarness::new(Swim::new(lifeguard));
    harness.as_node(NodeId(0), 9).choices(&[1]).boot().effects();
    for (reporter, remaining_ms) in
        [(1, Some(2_500)), (1, None), (4, Some(1_500)), (5, Some(916)), (6, Some(500)), (7, None)]
    {
        let mut suspect = update(3, 0, MemberState::Suspect);
        suspect.reporter = NodeId(reporter);
        let effects = harness
            .indication(arrival(1, Message::Ack(probe(0, 9), piggyback_of(&[suspect]))))
            .effects();
        let armed = remaining_ms.map(|ms| Effect::Arm(Timer::Suspicion(NodeId(3)), MS(ms)));
        assert_eq!(effects, Vec::from_iter(armed), "reporter {reporter}");
    }
}

/// Lifeguard: a proxy that gets no ack sends a nack, which keeps the prober's Local Health
/// Multiplier from rising.
#[test]
fn nack_keeps_health_multiplier_from_rising() {
    let mut lifeguard = settings();
    lifeguard.max_health_multiplier = 8;
    let mut harness = setup(lifeguard);
    let mut proxy = harness.clone();
    let ping_req = Message::PingRequest(probe(1, 7), NodeId(3), piggyback_of(&[]));
    let effects = proxy.indication(arrival(1, ping_req)).effects();
    let nack_timer = Timer::Proxy(probe(1, 7));
    assert_eq!(effects[1], Effect::Arm(nack_timer, MS(24)));
    let nack = Message::Nack(probe(1, 7), piggyback_of(&[]));
    assert_eq!(proxy.timer(nack_timer).effects(), [send_effect(1, nack)]);

    harness.choices(&[1, 0]).timer(Timer::PingTimeout).effects();
    let mut without_nack = harness.clone();
    without_nack.timer(Timer::Period).effects();
    assert_eq!(without_nack.layer.health_multiplier, 1, "a missing nack raises the multiplier");
    harness.indication(arrival(3, Message::Nack(probe(0, 1), piggyback_of(&[]))));
    harness.timer(Timer::Period).effects();
    assert_eq!(harness.layer.health_multiplier, 0);
}
