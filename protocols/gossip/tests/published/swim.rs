//! Published results for SWIM (Das, Gupta and Motivala 2002; Gupta, Chandra and Goldszmidt 2001):
//! detection time, false positive rate and message load.

use std::cell::Cell;
use std::rc::Rc;

use detectors::{Detector, DetectorEvent, EventuallyAccurate};
use engine::sim::{Fault, Loss, Setup, Sim, Trigger};
use engine::trace::FaultNumber;
use gossip::swim::{Message, ProbeOrder, Swim, SwimSettings, Timer};
use kernel::env::ChoiceSource;
use kernel::prelude::*;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use kernel::random::{DrawKey, Purpose};
use kernel::test_harness::TestHarness;
use kernel::time::SimTime;
use links::AssumedLink;

use crate::published::{assert_within_tolerance, print_row};

const PERIOD: SimDuration = SimDuration::from_millis(100);

const SETTINGS: SwimSettings = SwimSettings {
    period: PERIOD,
    ping_timeout: SimDuration::from_millis(20),
    proxies: 0,
    probe_order: ProbeOrder::Random,
    suspicion_timeout: SimDuration::ZERO,
    lambda: 0,
    max_piggyback: 0,
    reconnect_interval: SimDuration::ZERO,
    max_suspicion_timeout: SimDuration::ZERO,
    max_health_multiplier: 0,
    bug: None,
};

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
const fn to_f64(count: u64) -> f64 {
    count as f64
}

/// An observer that records the time of the first suspicion.
#[derive(Clone, Debug, Default)]
struct FirstSuspicion(Rc<Cell<Option<SimTime>>>);

impl std::hash::Hash for FirstSuspicion {
    fn hash<H: std::hash::Hasher>(&self, _: &mut H) {}
}

impl Property<Detector<EventuallyAccurate>> for FirstSuspicion {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Detector<EventuallyAccurate>>,
    ) -> Result<(), Violation> {
        if let Observation::Indicated(_, DetectorEvent::Suspect(_)) = observation {
            self.0.set(self.0.get().or(Some(moment.at)));
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(Vec::new())
    }
}

/// Returns how many protocol periods pass until a crash is detected. All nodes start their periods
/// at the same time, and the crash occurs at the start of a period.
fn detection_period(seed: u64, nodes: u32) -> u64 {
    const PERIODS_MAX: u64 = 25;
    let mut setup = Setup::new(nodes, seed);
    setup.fault_count = 1;
    setup.limits.max_time = PERIOD.saturating_mul(PERIODS_MAX + 1);
    setup.faults.push(Fault::crash(FaultNumber(0), NodeId(0), Trigger::At(PERIOD)));
    let mut sim = Sim::new(setup, |_| Swim::new(SETTINGS).over(AssumedLink::<_, FairLoss>::new()));
    let first = FirstSuspicion::default();
    let suspected_at = Rc::clone(&first.0);
    sim.watch(Box::new(first), SimDuration::ZERO);
    sim.run();
    let detected =
        suspected_at.get().map_or(PERIODS_MAX + 1, |at| at.as_nanos() / PERIOD.as_nanos());
    detected - 1
}

/// The mean detection time is e/(e−1) periods, and a crash stays undetected for k periods with
/// probability e^−k.
fn check_detection_time(nodes: u32, runs: u64, tolerance: f64) {
    for first_seed in [0, 1_000_000] {
        let detected: Vec<u64> =
            (first_seed..first_seed + runs).map(|seed| detection_period(seed, nodes)).collect();
        let mean = to_f64(detected.iter().sum()) / to_f64(runs);
        let case = format!("first detection, periods, seeds from {first_seed}");
        assert_within_tolerance(&case, 1.5820, mean, tolerance);
        for (k, published) in [(1, 0.3679), (2, 0.1353), (3, 0.0498)] {
            let undetected = detected.iter().filter(|periods| **periods > k).count() as u64;
            let tolerance = 3.0 * (published * (1.0 - published) / to_f64(runs)).sqrt() + 0.0001;
            // (1 − 1/(n−1))^(k(n−1)) is below e^−k by a factor of about 1 − k/2n.
            let finite_size_error = published * to_f64(k) / to_f64(2 * u64::from(nodes));
            let case = format!("P(T > {k}), seeds from {first_seed}");
            assert_within_tolerance(
                &case,
                published,
                to_f64(undetected) / to_f64(runs),
                tolerance + finite_size_error,
            );
        }
    }
}

#[test]
#[ignore = "slow: 2,000 runs per seed set"]
fn published_detection_time_of_swim() {
    check_detection_time(200, 2_000, 0.07);
}

/// Returns the fraction of failed probes and the messages per probe over `periods` aligned periods.
/// All members are alive, and each message is lost with probability `loss`.
fn measure_probes(seed: u64, periods: u64, loss: &str, proxies: u32) -> (f64, f64) {
    const NODES: u32 = 10;
    let mut setup = Setup::new(NODES, seed);
    setup.network.default_channel.loss = Loss::Bernoulli(
        Probability::parse(loss).expect("the loss rate should be a valid probability"),
    );
    setup.limits.max_events = u64::MAX;
    setup.limits.max_time = SimDuration::from_nanos(PERIOD.as_nanos() * periods - 1);
    // Suspects stay in the group, so a member can be falsely suspected repeatedly.
    let settings =
        SwimSettings { proxies, suspicion_timeout: SimDuration::from_secs(1_000_000), ..SETTINGS };
    let mut sim = Sim::new(setup, |_| Swim::new(settings).over(AssumedLink::<_, FairLoss>::new()));
    let outcome = sim.run();
    let failed = outcome.marks.get("probe_failed").map_or(0, |mark| mark.count);
    let nodes = u64::from(NODES);
    (
        // The last probe has not completed yet.
        to_f64(failed) / to_f64(nodes * (periods - 1)),
        to_f64(outcome.counters.messages) / to_f64(nodes * periods),
    )
}

/// The false positive probability is (1−q²)(1−q⁴)^k, and a probe costs (1+q)+(1−q²)k(1+q+q²+q³)
/// messages. Here q is the probability that a message arrives, and k is the number of proxies.
fn check_false_positive_rate(periods: u64) {
    let table = [
        ("0.05", [(0, 0.0975), (1, 0.01809), (3, 0.000_622)]),
        ("0.1", [(0, 0.1900), (1, 0.06534), (3, 0.007_728)]),
        ("0.2", [(0, 0.3600), (1, 0.2125), (3, 0.07409)]),
    ];
    for (loss, row) in table {
        let q = 1.0 - loss.parse::<f64>().expect("the loss rate should be a number");
        for (proxies, published) in row {
            for seed in [1, 1_000_001] {
                let (failed, messages) = measure_probes(seed, periods, loss, proxies);
                let case = format!("loss {loss}, k {proxies}, seed {seed}");
                let count = to_f64(10 * periods);
                let tolerance = 3.0 * (published * (1.0 - published) / count).sqrt();
                assert_within_tolerance(
                    &format!("false positives: {case}"),
                    published,
                    failed,
                    tolerance,
                );
                let k = f64::from(proxies);
                let cost = (1.0 + q) + (1.0 - q * q) * k * (1.0 + q + q * q + q * q * q);
                // A probe costs at most 4k+2 messages, which bounds its standard deviation.
                let cost_tolerance = 3.0 * (4.0 * k + 2.0) / count.sqrt();
                assert_within_tolerance(
                    &format!("messages per probe: {case}"),
                    cost,
                    messages,
                    cost_tolerance,
                );
                assert!(
                    messages <= 4.0 * k + 2.0,
                    "{case}: {messages} messages per probe exceed the bound"
                );
            }
        }
    }
}

#[test]
fn false_positive_rate_is_as_published() {
    check_false_positive_rate(1_000);
}

#[test]
#[ignore = "slow: half a million probes per row"]
fn published_false_positives_of_swim() {
    check_false_positive_rate(50_000);
}

/// Without loss a probe costs two messages, a ping and an ack.
#[test]
#[ignore = "slow: statistical"]
fn published_load_of_swim() {
    for proxies in [0, 3] {
        let (failed, messages) = measure_probes(1, 100, "0", proxies);
        assert_eq!((failed, messages), (0.0, 2.0));
    }
    let (_, messages) = measure_probes(1, 20_000, "0.1", 3);
    assert_within_tolerance("messages per probe, loss 0.1, k 3", 3.860, messages, 0.05);
}

/// A probe costs at most 4k+2 messages: a ping, a lost ack, k ping-reqs, k indirect pings, k acks
/// and k forwarded acks.
#[test]
fn published_load_bound_of_swim() {
    for proxies in 0..=3 {
        let settings = SwimSettings {
            proxies,
            suspicion_timeout: SimDuration::from_secs(1_000_000),
            ..SETTINGS
        };
        let nodes = proxies + 2;
        let mut max_messages = 0;
        for seed in 0..200 {
            let mut setup = Setup::new(nodes, seed);
            setup.limits.max_time = SimDuration::from_nanos(PERIOD.as_nanos() - 1);
            setup.network.default_channel.loss = Loss::Bernoulli(
                Probability::ratio(1, 4).expect("1/4 should be a valid probability"),
            );
            let mut sim =
                Sim::new(setup, |_| Swim::new(settings).over(AssumedLink::<_, FairLoss>::new()));
            max_messages = max_messages.max(sim.run().counters.messages);
        }
        let bound = u64::from(nodes * (4 * proxies + 2));
        assert!(
            max_messages <= bound,
            "k {proxies}: {max_messages} messages exceed the bound of {bound}"
        );
    }
}

/// Checks the minimum number of proxies that meets a target false positive rate. The rate per
/// period is (1−q²)(1−q⁴)^k e/(e−1).
#[test]
#[ignore = "slow: statistical"]
fn published_number_of_proxies() {
    for (loss, target_rate, published) in [(0.05, 1e-3, 3), (0.05, 1e-8, 10), (0.15, 1e-3, 9)] {
        let q: f64 = 1.0 - loss;
        let rate = |k: u32| {
            let e = std::f64::consts::E;
            let all_fail = (0..k).fold(1.0, |p, _| p * (1.0 - q * q * q * q));
            (1.0 - q * q) * all_fail * e / (e - 1.0)
        };
        let min_proxies = (0..)
            .find(|k| rate(*k) <= target_rate)
            .expect("enough proxies should reach the target rate");
        assert_eq!(min_proxies, published, "loss {loss}, target {target_rate}");
    }
    let (with_three, _) = measure_probes(1, 20_000, "0.05", 3);
    let (with_two, _) = measure_probes(1, 20_000, "0.05", 2);
    assert!(with_three * 1.582 <= 1.1e-3 && with_two * 1.582 > 1e-3);
}

/// Returns the member that node 0 probes in each period when no member responds.
fn probe_targets(seed: u64, nodes: u32, periods: u32) -> Vec<NodeId> {
    let settings = SwimSettings {
        probe_order: ProbeOrder::RoundRobin,
        suspicion_timeout: SimDuration::from_secs(1_000_000),
        ..SETTINGS
    };
    let mut harness = TestHarness::new(Swim::new(settings));
    harness.as_node(NodeId(0), nodes).env().choices =
        ChoiceSource::Keyed { key: DrawKey::new(seed, Purpose::Choice), choice_count: 0 };
    harness.boot();
    for _ in 1..periods {
        harness.timer(Timer::Period);
    }
    let effects = harness.effects().into_iter();
    let pings = effects.filter_map(|effect| match effect {
        Effect::Request(Transmit { to: Group::One(to), msg: Message::Ping(..) }) => Some(to),
        _ => None,
    });
    pings.collect()
}

/// With round-robin probing over the n−1 other members, reshuffled after each pass, two probes of a
/// member are at most 2n−3 periods apart. The bound is tight.
#[test]
fn published_bound_of_round_robin_probing() {
    for nodes in 2..=12 {
        let bound = 2 * nodes as usize - 3;
        let mut longest = 0;
        for seed in 0..20 {
            let targets = probe_targets(seed, nodes, 2_000);
            assert_eq!(targets.len(), 2_000, "node 0 should send one probe per period");
            for member in (1..nodes).map(NodeId) {
                let periods = (0..targets.len()).filter(|period| targets[*period] == member);
                let periods: Vec<usize> = periods.collect();
                assert!(
                    periods[0] < nodes as usize - 1,
                    "every member should be probed in the first pass"
                );
                let gaps = periods.windows(2).map(|pair| pair[1] - pair[0]);
                longest =
                    longest.max(gaps.max().expect("every member should be probed more than once"));
            }
        }
        print_row(&format!("round robin, n = {nodes}, periods"), bound, longest, 0);
        assert_eq!(longest, bound, "n = {nodes}");
    }
}
