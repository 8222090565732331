//! Link implementations: their guarantees and costs on an unreliable network.

use protocols::link::property::{Promises, checker};
use protocols::link::{
    AnyLink, CongestionControl, DEFAULT_MAX_BACKLOG, EliminateDuplicates, Keyring, LinkConfig,
    PerfectLink, RetransmissionConfig, RetransmitUntil, Rto, StubbornConfig, StubbornLink,
};
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{CheckResult, PropertyInfo};
use sim_core::kernel::random::{Delay, Sampler};
use sim_core::sim::{Fault, Job, PropertyVerdict, Repeat, Setup, Sim, StopReason, Trigger};

const MS: SimDuration = SimDuration::from_millis(1);

const RELIABLE: RetransmissionConfig = RetransmissionConfig {
    rto: Rto::Estimated,
    max_attempts: None,
    max_backlog: DEFAULT_MAX_BACKLOG,
    congestion_control: CongestionControl::Disabled,
};

/// Each of `nodes` sends the numbers 0, 1, … to `to`, at intervals of `every`.
fn stream(nodes: u32, to: Group, every: SimDuration, messages: u64) -> Job<Transmit<u64>> {
    let until = MS.saturating_add(every.saturating_mul(messages));
    Job {
        at: MS,
        repeat: Some(Repeat::periodic(every, until)),
        nodes: (0..nodes).map(NodeId).collect(),
        request: Transmit { to, msg: 0 },
        nth_request: |first, msg| Transmit { msg, ..*first },
    }
}

fn percent(p: u32) -> Probability {
    Probability::parse(&format!("0.{p:02}")).expect("a probability")
}

/// Delays of 1 to 50 ms, so that most messages are reordered.
fn reordering() -> Sampler {
    let (min, max) = (MS, SimDuration::from_millis(50));
    Delay::Uniform { min, max }.sampler().expect("a delay")
}

/// On any network, each message is delivered once, the link becomes quiescent, and the receiver stores only one window.
#[test]
fn a_perfect_link_delivers_each_message_once() {
    let messages = 10_000;
    for (loss, duplicate) in [0, 10, 30, 50]
        .into_iter()
        .flat_map(|loss| [(loss, 0), (loss, 10)])
    {
        let case = format!("loss {loss} %, duplication {duplicate} %");
        let mut setup = Setup::new(2, 1);
        setup.network.default_channel.loss = percent(loss).into();
        setup.network.default_channel.duplicate = percent(duplicate);
        setup.network.default_channel.latency = reordering();
        // All messages are sent within 10 s. A link that backs off on loss alone takes minutes at 50% loss.
        setup.limits.max_time = SimDuration::from_secs(60);
        let mut sim = Sim::new(setup, |_| PerfectLink::<u64>::new(RELIABLE));
        let to = Group::One(NodeId(1));
        sim.add_job(stream(1, to, MS, messages));
        for name in ["reliable_delivery", "no_duplication"] {
            let property = checker::<u64, Perfect>(name, &Overlay::complete(2));
            sim.watch(property.expect("a property"), SimDuration::from_secs(60));
        }
        let outcome = sim.run();
        assert_eq!(outcome.stop_reason, StopReason::Quiescent, "{case}");
        assert_eq!(outcome.counters.indications, messages, "{case}");
        for verdict in outcome.verdicts {
            assert!(
                matches!(verdict.result, CheckResult::Held(_)),
                "{case}: {verdict:?}"
            );
        }
        for trouble in ["link_above_window", "link_backlog_full", "link_misplaced"] {
            assert!(!outcome.marks.contains_key(trouble), "{case}");
        }
        // The receiver stores a watermark and 1,024 bits for the one sender. The sender receives no data, so it stores
        // none of this.
        assert_eq!(sim.node(NodeId(0)).receiver_state_bytes(), 0, "{case}");
        assert!(sim.node(NodeId(1)).receiver_state_bytes() <= 152, "{case}");
    }
}

/// The CGR construction: a stubborn link retransmits forever, and the layer above delivers each message once.
#[test]
fn eliminating_duplicates_makes_a_stubborn_link_perfect() {
    let mut setup = Setup::new(2, 3);
    setup.network.default_channel.loss = percent(30).into();
    setup.network.default_channel.latency = reordering();
    setup.limits.max_time = SimDuration::from_secs(20);
    let stubborn = StubbornConfig {
        interval: SimDuration::from_millis(100),
        until: RetransmitUntil::Forever,
        max_messages: 1_000,
    };
    let mut sim = Sim::new(setup, |_| {
        EliminateDuplicates::<u64>::new().over(StubbornLink::new(stubborn))
    });
    sim.add_job(stream(1, Group::One(NodeId(1)), MS, 50));
    for about in Perfect::PROMISED {
        let property = checker::<u64, Perfect>(about.name, &Overlay::complete(2));
        sim.watch(property.expect("a property"), SimDuration::from_secs(5));
    }
    let outcome = sim.run();
    assert_eq!(outcome.stop_reason, StopReason::Time, "it never rests");
    assert_eq!(outcome.counters.indications, 50);
    assert!(outcome.counters.received > 50 * 100, "again and again");
    for verdict in outcome.verdicts {
        assert!(
            matches!(verdict.result, CheckResult::Held(_)),
            "{verdict:?}"
        );
    }
}

/// Every link, used through the common type, meets its guarantee under loss, duplication, reordering and a crash.
#[test]
fn every_link_meets_its_guarantee() {
    fn judge<Q: Promises>(choice: LinkConfig, network: u32) {
        let mut setup = Setup::new(4, 7);
        setup.network.default_channel.loss = percent(network).into();
        setup.network.default_channel.duplicate = percent(network);
        setup.network.default_channel.latency = reordering();
        setup.limits.max_time = SimDuration::from_secs(60);
        setup.counted_faults = 1;
        let trigger = Trigger::At(SimDuration::from_millis(300));
        setup.faults.push(Fault::crash(0, NodeId(3), trigger));
        let mut sim = Sim::new(setup, |me| {
            AnyLink::<u64, Q>::new(choice, Keyring::from_seed(7, me))
        });
        sim.add_job(stream(4, Group::All, SimDuration::from_millis(5), 100));
        let overlay = Overlay::complete(4);
        for about in Q::PROMISED {
            let property = checker::<u64, Q>(about.name, &overlay);
            sim.watch(
                property.expect("it is promised"),
                SimDuration::from_secs(30),
            );
        }
        for (about, verdict) in Q::PROMISED.iter().zip(sim.run().verdicts) {
            let finding = verdict.result;
            // No message here is sent a hundred times.
            let idle = about.name == "fair_loss" && finding == CheckResult::NotExercised;
            let held = matches!(finding, CheckResult::Held(_));
            assert!(held || idle, "{choice:?} {}: {finding:?}", about.name);
        }
    }
    let stubborn = |until| {
        LinkConfig::Stubborn(StubbornConfig {
            interval: SimDuration::from_secs(1),
            until,
            max_messages: DEFAULT_MAX_BACKLOG,
        })
    };
    judge::<FairLoss>(LinkConfig::PassThrough, 20);
    judge::<Fifo>(LinkConfig::Fifo(RELIABLE), 0);
    judge::<Stubborn>(stubborn(RetransmitUntil::Forever), 20);
    judge::<FairLoss>(stubborn(RetransmitUntil::Acked), 20);
    judge::<Perfect>(LinkConfig::Perfect(RELIABLE), 20);
    let adaptive = RetransmissionConfig {
        congestion_control: CongestionControl::Aimd,
        ..RELIABLE
    };
    judge::<Perfect>(LinkConfig::Perfect(adaptive), 20);
    judge::<Logged>(LinkConfig::Logged(RELIABLE), 20);
    judge::<Fifo>(LinkConfig::Fifo(RELIABLE), 20);
    judge::<Authenticated>(LinkConfig::AuthenticatedVariant(RELIABLE), 20);
}

/// ARQ with independent losses: with a fixed timeout above the round-trip time and one message in flight, a message
/// takes 1/((1−p)(1−q)) transmissions and 1/(1−q) acks.
#[test]
fn transmission_and_ack_counts_match_theory() {
    for (p, permille) in [(10, 1_235), (20, 1_563), (50, 4_000_u64)] {
        for seeds in [1..=4, 5..=8_u64] {
            let (mut messages, mut transmissions, mut acks) = (0, 0, 0);
            for seed in seeds.clone() {
                let each = 10_000;
                let mut setup = Setup::new(2, seed);
                setup.network.default_channel.loss = percent(p).into();
                setup.limits.max_time = SimDuration::from_secs(10_000);
                let config = RetransmissionConfig {
                    rto: Rto::Fixed(SimDuration::from_millis(3)),
                    ..RELIABLE
                };
                let mut sim = Sim::new(setup, |_| PerfectLink::<u64>::new(config));
                // Each message has time for a hundred attempts before the next is sent, which is always enough.
                let to = Group::One(NodeId(1));
                sim.add_job(stream(1, to, SimDuration::from_millis(300), each));
                let outcome = sim.run();
                assert_eq!(outcome.counters.indications, each);
                let again = outcome.marks["link_retransmitted"].count;
                messages += each;
                transmissions += each + again;
                acks += outcome.counters.messages - each - again;
            }
            let case = format!("p = q = {p} %, seeds {seeds:?}");
            let close = |value: u64, permille: u64| {
                let expected = messages * permille / 1_000;
                let off = value.abs_diff(expected) * 1_000;
                assert!(off <= 15 * expected, "{case}: {value} and not {expected}");
            };
            close(transmissions, permille);
            close(acks, 100_000 / u64::from(100 - p));
        }
    }
}

/// A stubborn link delivers a message n more times in n periods.
#[test]
fn a_bare_stubborn_link_delivers_again_in_every_period() {
    let periods = 20;
    let interval = SimDuration::from_millis(100);
    let mut setup = Setup::new(2, 1);
    setup.limits.max_time = interval.saturating_mul(periods).saturating_add(interval);
    let choice = LinkConfig::Stubborn(StubbornConfig {
        interval,
        until: RetransmitUntil::Forever,
        max_messages: 1,
    });
    let mut sim = Sim::new(setup, |me| {
        AnyLink::<u64, Perfect>::new(choice, Keyring::from_seed(1, me))
    });
    let to = Group::One(NodeId(1));
    sim.request(MS, NodeId(0), Transmit { to, msg: 7 });
    for about in Perfect::PROMISED {
        let property = checker::<u64, Perfect>(about.name, &Overlay::complete(2));
        sim.watch(property.expect("it is promised"), SimDuration::from_secs(1));
    }
    let outcome = sim.run();
    assert_eq!(outcome.counters.indications, 1 + periods);
    let broken = |(about, verdict): (&PropertyInfo, PropertyVerdict)| {
        matches!(verdict.result, CheckResult::Violated(_)).then_some(about.name)
    };
    let found = Perfect::PROMISED.iter().zip(outcome.verdicts);
    let broken: Vec<_> = found.filter_map(broken).collect();
    assert_eq!(broken, ["no_duplication"]);
}
