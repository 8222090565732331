//! Tests links under crash-recovery. Each test repeats a run once per effect, and injects a crash
//! after that effect.

use kernel::overlay::Overlay;
use kernel::port::{Ind, Req};
use kernel::prelude::*;
use kernel::property::{CheckResult, CrashKind, Moment, Observation, Property, RunEnd};
use kernel::test_harness::TestHarness;
use kernel::time::SimTime;
use links::property::{Guarantees, checker};
use links::{
    AnyLink, CongestionControl, DEFAULT_MAX_BACKLOG, Keyring, LinkConfig, RetransmissionConfig,
    Retransmit, Rto,
};

const MS: SimDuration = SimDuration::from_millis(1);

const CONFIG: RetransmissionConfig = RetransmissionConfig {
    rto: Rto::Fixed(MS),
    max_attempts: None,
    max_backlog: DEFAULT_MAX_BACKLOG,
    congestion_control: CongestionControl::Disabled,
};

type WireMessage<Q> = Arrival<<AnyLink<u8, Q> as NetworkStack>::Wire>;

type Checker<Q> = Box<dyn Property<Link<u8, Q>>>;

/// Two processes and the channel between them. The second process crashes after a given number of
/// effects and recovers immediately.
struct CrashFixture<Q: Guarantees> {
    config: LinkConfig,
    harnesses: [TestHarness<AnyLink<u8, Q>>; 2],
    timers: [Option<SimDuration>; 2],
    /// In-flight messages and their receivers.
    in_flight: Vec<(usize, WireMessage<Q>)>,
    disk: <AnyLink<u8, Q> as Protocol>::Disk,
    incarnations: u32,
    effects_left: u32,
    checkers: Vec<(&'static str, Checker<Q>)>,
    violations: Vec<&'static str>,
    /// The payloads that the second process delivered.
    delivered: Vec<u8>,
    now: u64,
}

impl<Q: Guarantees> CrashFixture<Q> {
    fn new(config: LinkConfig, crash_after: u32) -> Self {
        let property_checker = |info: &kernel::property::PropertyInfo| {
            let overlay = Overlay::complete(2);
            let property_checker = checker(info.name, &overlay)
                .expect("every guaranteed property should have a checker");
            (info.name, property_checker)
        };
        let mut fixture = CrashFixture {
            config,
            harnesses: [0, 1].map(|me| link_harness(config, me)),
            timers: [None; 2],
            in_flight: Vec::new(),
            disk: Default::default(),
            incarnations: 1,
            effects_left: crash_after,
            checkers: Q::GUARANTEED.iter().map(property_checker).collect(),
            violations: Vec::new(),
            delivered: Vec::new(),
            now: 0,
        };
        for node in [0, 1] {
            fixture.harnesses[node].boot();
            fixture.execute_effects(node);
        }
        fixture
    }

    fn observe(&mut self, observation: &Observation<'_, Link<u8, Q>>) {
        let at = SimTime::from_nanos(self.now);
        let moment = Moment { at, event: self.now };
        for (name, property_checker) in &mut self.checkers {
            if property_checker.observe(moment, observation).is_err()
                && !self.violations.contains(name)
            {
                self.violations.push(name);
            }
        }
    }

    fn send(&mut self, msg: u8) {
        self.now += 1;
        let to = Group::One(NodeId(1));
        let request: Req<Link<u8, Q>> = Transmit { to, msg };
        self.observe(&Observation::Requested(NodeId(0), &request));
        self.harnesses[0].request(request);
        self.execute_effects(0);
    }

    /// Delivers messages in LIFO order, and fires timers whenever no message is in flight.
    fn run_until_idle(&mut self) {
        for _ in 0..1_000 {
            self.now += 1;
            if let Some((to, arrival)) = self.in_flight.pop() {
                self.harnesses[to].indication(arrival);
                self.execute_effects(to);
            } else if let Some(node) = [0, 1].into_iter().find(|node| self.timers[*node].is_some())
            {
                let duration = self.timers[node].take().expect("the timer should be armed");
                self.harnesses[node].advance(duration).timer(Retransmit);
                self.execute_effects(node);
            } else {
                return;
            }
        }
        panic!("the link did not become quiescent within 1,000 steps");
    }

    /// Executes a node's effects as a driver would, and crashes node 1 when it reaches the crash
    /// point.
    fn execute_effects(&mut self, node: usize) {
        for effect in self.harnesses[node].effects() {
            if node == 1 && self.incarnations == 1 {
                if self.effects_left == 0 {
                    return self.crash();
                }
                self.effects_left -= 1;
            }
            match effect {
                Effect::Request(Transmit { to, msg }) => {
                    let from =
                        NodeId(u32::try_from(node).expect("the node index should be 0 or 1"));
                    let other = 1 - node;
                    let valid_receivers = [Group::Others, Group::One(NodeId(1 - from.0))];
                    assert!(valid_receivers.contains(&to));
                    self.in_flight.push((other, Arrival { from, msg }));
                }
                Effect::Indicate(indication) => {
                    let indication: Ind<Link<u8, Q>> = indication;
                    assert_eq!(node, 1);
                    self.delivered.push(indication.msg);
                    self.observe(&Observation::Indicated(NodeId(1), &indication));
                }
                Effect::Arm(Retransmit, duration) => self.timers[node] = Some(duration),
                Effect::Disarm(Retransmit) => self.timers[node] = None,
                Effect::Persist(write) => self.disk.apply(write),
                Effect::Mark(_) | Effect::Gauge(..) | Effect::Sample(..) | Effect::Probe(_) => (),
            }
        }
    }

    fn crash(&mut self) {
        self.observe(&Observation::Crashed(NodeId(1), CrashKind::Temporary));
        self.now += 1;
        self.observe(&Observation::Recovered(NodeId(1)));
        self.harnesses[1] = link_harness(self.config, 1);
        self.timers[1] = None;
        let boot = Boot { disk: self.disk.clone(), incarnation: self.incarnations };
        self.incarnations += 1;
        self.harnesses[1].boot_with(boot);
        self.execute_effects(1);
    }

    /// Returns the violated properties.
    fn finish(mut self) -> Vec<&'static str> {
        let at = SimTime::from_nanos(self.now);
        let end = RunEnd { at, complete: true, idle_since: Some(at), inactive_since: None };
        for (name, property_checker) in &mut self.checkers {
            if !self.violations.contains(name)
                && matches!(property_checker.finish(&end), CheckResult::Violated(_))
            {
                self.violations.push(name);
            }
        }
        self.violations
    }
}

fn link_harness<Q: Guarantees>(config: LinkConfig, me: u32) -> TestHarness<AnyLink<u8, Q>> {
    let me = NodeId(me);
    let mut harness = TestHarness::new(AnyLink::new(config, Keyring::from_seed(1, me)));
    harness.as_node(me, 2);
    harness
}

/// Sends four concurrent messages, then two more after quiescence. Returns the violations for each
/// crash point.
fn violations_per_crash_point<Q: Guarantees>(config: LinkConfig) -> Vec<Vec<&'static str>> {
    let mut violations = Vec::new();
    for crash_after in 0.. {
        let mut fixture = CrashFixture::<Q>::new(config, crash_after);
        (0..4).for_each(|msg| fixture.send(msg));
        fixture.run_until_idle();
        let first_phase_count = fixture.delivered.len();
        (4..6).for_each(|msg| fixture.send(msg));
        fixture.run_until_idle();
        if fixture.incarnations == 1 {
            break; // The run ended before the crash point.
        }
        let second_phase = &fixture.delivered[first_phase_count..];
        let was_delivered = [4, 5].map(|msg| second_phase.contains(&msg));
        // If the receiver crashes early, it announces its recovery before the second phase. Every
        // link must then deliver the messages of that phase.
        let crashed_late = crash_after >= 8;
        assert!(
            crashed_late || was_delivered == [true; 2],
            "{config:?} {crash_after} {second_phase:?}"
        );
        violations.push(fixture.finish());
    }
    assert!(violations.len() > 8, "expected more than 8 crash points");
    violations
}

/// The logged reliable link properties (LPL1 to LPL3) hold for every crash point.
#[test]
fn a_logged_link_survives_a_crash_after_any_effect() {
    for violations in violations_per_crash_point::<Logged>(LinkConfig::Logged(CONFIG)) {
        assert_eq!(violations, [""; 0]);
    }
}

/// A link with volatile state redelivers unacknowledged messages. All other properties hold.
#[test]
fn a_reliable_link_may_deliver_twice_across_a_recovery() {
    let violations = violations_per_crash_point::<Reliable>(LinkConfig::Reliable(CONFIG));
    assert!(violations.contains(&vec!["no_duplication"]));
    let allowed: [&[&str]; 2] = [&[], &["no_duplication"]];
    assert!(violations.iter().all(|names| allowed.contains(&&names[..])));
}

/// Messages in flight when the receiver crashes are lost, which leaves a gap. No message is
/// delivered twice.
#[test]
fn fifo_link_drops_messages_of_old_incarnation() {
    let violations = violations_per_crash_point::<Fifo>(LinkConfig::Fifo(CONFIG));
    assert!(violations.contains(&vec!["fifo_delivery", "reliable_delivery"]));
    let allowed: [&[&str]; 3] =
        [&[], &["reliable_delivery"], &["fifo_delivery", "reliable_delivery"]];
    assert!(violations.iter().all(|names| allowed.contains(&&names[..])), "{violations:?}");
}
