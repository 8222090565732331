//! Link implementations: their guarantees and costs on an unreliable network.

use engine::sim::{Fault, Job, PropertyVerdict, Repeat, Setup, Sim, StopReason, Trigger};
use engine::trace::FaultNumber;
use kernel::overlay::Overlay;
use kernel::prelude::*;
use kernel::property::{CheckResult, PropertyInfo};
use kernel::random::{Delay, Sampler};
use links::property::{Guarantees, checker};
use links::tcp::TcpSettings;
use links::{
    AnyLink, CongestionControl, DEFAULT_MAX_BACKLOG, EliminateDuplicates, Keyring, LinkConfig,
    ReliableLink, RetransmissionConfig, RetransmitUntil, Rto, StubbornConfig, StubbornLink,
};

const MS: SimDuration = SimDuration::from_millis(1);

const RELIABLE: RetransmissionConfig = RetransmissionConfig {
    rto: Rto::Estimated,
    max_attempts: None,
    max_backlog: DEFAULT_MAX_BACKLOG,
    congestion_control: CongestionControl::Disabled,
};

/// Returns a job in which each of the first `nodes` nodes periodically sends the numbers 0, 1, … to
/// the given group.
fn periodic_sends(nodes: u32, to: Group, period: SimDuration, messages: u64) -> Job<Transmit<u64>> {
    let until = MS.saturating_add(period.saturating_mul(messages));
    Job {
        at: MS,
        repeat: Some(Repeat::periodic(period, until)),
        nodes: (0..nodes).map(NodeId).collect(),
        request: Transmit { to, msg: 0 },
        nth_request: |first, msg| Transmit { msg, ..*first },
    }
}

fn percent(p: u32) -> Probability {
    Probability::parse(&format!("0.{p:02}")).expect("the percentage should be a valid probability")
}

/// Returns a distribution of delays from 1 to 50 ms, which reorders most messages.
fn reordering_delay() -> Sampler {
    let min = MS;
    let max = SimDuration::from_millis(50);
    Delay::Uniform { min, max }.sampler().expect("the delay distribution should be valid")
}

/// At any loss and duplication rate, each message is delivered once, the link becomes quiescent,
/// and the receiver's state is limited to one window of sequence numbers.
fn a_reliable_link_delivers_each_message_once(messages: u64) {
    for (loss, duplicate) in [0, 10, 30, 50].into_iter().flat_map(|loss| [(loss, 0), (loss, 10)]) {
        let case = format!("loss {loss} %, duplication {duplicate} %");
        let mut setup = Setup::new(2, 1);
        setup.network.default_channel.loss = percent(loss).into();
        setup.network.default_channel.duplicate = percent(duplicate);
        setup.network.default_channel.latency = reordering_delay();
        // All messages are sent within 10 s. A link that treated every loss as a reason to back off
        // would take minutes at 50% loss and exceed this limit.
        setup.limits.max_time = SimDuration::from_secs(60);
        let mut sim = Sim::new(setup, |_| ReliableLink::<u64>::new(RELIABLE));
        let to = Group::One(NodeId(1));
        sim.add_job(periodic_sends(1, to, MS, messages));
        for name in ["reliable_delivery", "no_duplication"] {
            let property = checker::<u64, Reliable>(name, &Overlay::complete(2));
            sim.watch(
                property.expect("the link property should have a checker"),
                SimDuration::from_secs(60),
            );
        }
        let outcome = sim.run();
        assert_eq!(outcome.stop_reason, StopReason::Quiescent, "{case}");
        assert_eq!(outcome.counters.indications, messages, "{case}");
        for verdict in outcome.verdicts {
            assert!(matches!(verdict.result, CheckResult::Held(_)), "{case}: {verdict:?}");
        }
        for error_mark in ["link_above_window", "link_backlog_full", "link_wrong_frame_type"] {
            assert!(!outcome.marks.contains_key(error_mark), "{case}");
        }
        // The receiver stores a watermark and 1,024 bits for the one sender. The sender receives no
        // data, so it has no receiver state.
        assert_eq!(sim.node(NodeId(0)).receiver_state_bytes(), 0, "{case}");
        assert!(sim.node(NodeId(1)).receiver_state_bytes() <= 152, "{case}");
    }
}

in_both_tiers!(a_reliable_link_delivers_each_message_once, 1_500, 10_000);

/// The CGR construction: a stubborn link retransmits forever, and the layer above delivers each
/// message once.
#[test]
fn eliminating_duplicates_makes_a_stubborn_link_reliable() {
    let mut setup = Setup::new(2, 3);
    setup.network.default_channel.loss = percent(30).into();
    setup.network.default_channel.latency = reordering_delay();
    setup.limits.max_time = SimDuration::from_secs(20);
    let stubborn = StubbornConfig {
        interval: SimDuration::from_millis(100),
        until: RetransmitUntil::Forever,
        max_messages: 1_000,
    };
    let mut sim =
        Sim::new(setup, |_| EliminateDuplicates::<u64>::new().over(StubbornLink::new(stubborn)));
    sim.add_job(periodic_sends(1, Group::One(NodeId(1)), MS, 50));
    for info in Reliable::GUARANTEED {
        let property = checker::<u64, Reliable>(info.name, &Overlay::complete(2));
        sim.watch(
            property.expect("every guaranteed property should have a checker"),
            SimDuration::from_secs(5),
        );
    }
    let outcome = sim.run();
    assert_eq!(
        outcome.stop_reason,
        StopReason::Time,
        "a stubborn link should never become quiescent"
    );
    assert_eq!(outcome.counters.indications, 50);
    assert!(
        outcome.counters.received > 50 * 100,
        "each message should be retransmitted many times"
    );
    for verdict in outcome.verdicts {
        assert!(matches!(verdict.result, CheckResult::Held(_)), "{verdict:?}");
    }
}

/// Every link that `AnyLink` supports meets its guarantee under loss, duplication, reordering and a
/// crash.
#[test]
fn every_link_meets_its_guarantee() {
    fn assert_guarantee<Q: Guarantees>(config: LinkConfig, fault_percent: u32) {
        let mut setup = Setup::new(4, 7);
        setup.network.default_channel.loss = percent(fault_percent).into();
        setup.network.default_channel.duplicate = percent(fault_percent);
        setup.network.default_channel.latency = reordering_delay();
        setup.limits.max_time = SimDuration::from_secs(60);
        setup.fault_count = 1;
        let trigger = Trigger::At(SimDuration::from_millis(300));
        setup.faults.push(Fault::crash(FaultNumber(0), NodeId(3), trigger));
        let mut sim =
            Sim::new(setup, |me| AnyLink::<u64, Q>::new(config, Keyring::from_seed(7, me)));
        sim.add_job(periodic_sends(4, Group::All, SimDuration::from_millis(5), 100));
        let overlay = Overlay::complete(4);
        for info in Q::GUARANTEED {
            let property = checker::<u64, Q>(info.name, &overlay);
            sim.watch(
                property.expect("every guaranteed property should have a checker"),
                SimDuration::from_secs(30),
            );
        }
        let verdicts = sim.run().verdicts;
        for (info, verdict) in Q::GUARANTEED.iter().zip(verdicts) {
            let result = verdict.result;
            // The fair-loss check needs a hundred sends of one message, which this workload does
            // not have.
            let is_unexercised =
                info.name == "fair_loss" && matches!(result, CheckResult::NotExercised(_));
            let held = matches!(result, CheckResult::Held(_));
            assert!(held || is_unexercised, "{config:?} {}: {result:?}", info.name);
        }
    }
    let stubborn = |until| {
        LinkConfig::Stubborn(StubbornConfig {
            interval: SimDuration::from_secs(1),
            until,
            max_messages: DEFAULT_MAX_BACKLOG,
        })
    };
    assert_guarantee::<FairLoss>(LinkConfig::PassThrough, 20);
    assert_guarantee::<Fifo>(LinkConfig::Fifo(RELIABLE), 0);
    assert_guarantee::<Stubborn>(stubborn(RetransmitUntil::Forever), 20);
    assert_guarantee::<FairLoss>(stubborn(RetransmitUntil::Acked), 20);
    assert_guarantee::<Reliable>(LinkConfig::Reliable(RELIABLE), 20);
    let adaptive = RetransmissionConfig { congestion_control: CongestionControl::Aimd, ..RELIABLE };
    assert_guarantee::<Reliable>(LinkConfig::Reliable(adaptive), 20);
    assert_guarantee::<Logged>(LinkConfig::Logged(RELIABLE), 20);
    assert_guarantee::<Fifo>(LinkConfig::Fifo(RELIABLE), 20);
    assert_guarantee::<Fifo>(LinkConfig::Tcp(TcpSettings::DEFAULT), 5);
    assert_guarantee::<Authenticated>(LinkConfig::Authenticated(RELIABLE), 20);
}

/// Checks ARQ with independent loss rates p for data and q for acks. With a fixed timeout above the
/// round-trip time and one message in flight, a message takes 1/((1−p)(1−q)) transmissions and
/// 1/(1−q) acks.
#[test]
#[ignore = "slow: statistical"]
fn transmission_and_ack_counts_match_theory() {
    for (p, permille) in [(10, 1_235), (20, 1_563), (50, 4_000_u64)] {
        for seeds in [1..=4, 5..=8_u64] {
            let mut messages = 0;
            let mut transmissions = 0;
            let mut acks = 0;
            for seed in seeds.clone() {
                let messages_per_run = 10_000;
                let mut setup = Setup::new(2, seed);
                setup.network.default_channel.loss = percent(p).into();
                setup.limits.max_time = SimDuration::from_secs(10_000);
                let config = RetransmissionConfig {
                    rto: Rto::Fixed(SimDuration::from_millis(3)),
                    ..RELIABLE
                };
                let mut sim = Sim::new(setup, |_| ReliableLink::<u64>::new(config));
                // Messages are 300 ms apart, which leaves time for a hundred attempts. In practice,
                // only one message is ever in flight.
                let to = Group::One(NodeId(1));
                sim.add_job(periodic_sends(1, to, SimDuration::from_millis(300), messages_per_run));
                let outcome = sim.run();
                assert_eq!(outcome.counters.indications, messages_per_run);
                let retransmissions = outcome.marks["link_retransmitted"].count;
                messages += messages_per_run;
                transmissions += messages_per_run + retransmissions;
                acks += outcome.counters.messages - messages_per_run - retransmissions;
            }
            let case = format!("p = q = {p} %, seeds {seeds:?}");
            let assert_close = |value: u64, permille: u64| {
                let expected = messages * permille / 1_000;
                let deviation = value.abs_diff(expected) * 1_000;
                assert!(deviation <= 15 * expected, "{case}: expected {expected}, got {value}");
            };
            assert_close(transmissions, permille);
            assert_close(acks, 100_000 / u64::from(100 - p));
        }
    }
}

/// A stubborn link delivers a message n more times in n periods.
#[test]
fn stubborn_link_redelivers_in_every_period() {
    let periods = 20;
    let interval = SimDuration::from_millis(100);
    let mut setup = Setup::new(2, 1);
    setup.limits.max_time = interval.saturating_mul(periods).saturating_add(interval);
    let config = LinkConfig::Stubborn(StubbornConfig {
        interval,
        until: RetransmitUntil::Forever,
        max_messages: 1,
    });
    let mut sim =
        Sim::new(setup, |me| AnyLink::<u64, Reliable>::new(config, Keyring::from_seed(1, me)));
    let to = Group::One(NodeId(1));
    sim.request(MS, NodeId(0), Transmit { to, msg: 7 });
    for info in Reliable::GUARANTEED {
        let property = checker::<u64, Reliable>(info.name, &Overlay::complete(2));
        sim.watch(
            property.expect("every guaranteed property should have a checker"),
            SimDuration::from_secs(1),
        );
    }
    let outcome = sim.run();
    assert_eq!(outcome.counters.indications, 1 + periods);
    let violations = |(info, verdict): (&PropertyInfo, PropertyVerdict)| {
        matches!(verdict.result, CheckResult::Violated(_)).then_some(info.name)
    };
    let results = Reliable::GUARANTEED.iter().zip(outcome.verdicts);
    let violations: Vec<_> = results.filter_map(violations).collect();
    assert_eq!(violations, ["no_duplication"]);
}
