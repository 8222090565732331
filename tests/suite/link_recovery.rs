//! Links under crash-recovery. The tests inject a crash after each effect in turn.

use protocols::link::property::{Promises, checker};
use protocols::link::{
    AnyLink, CongestionControl, DEFAULT_MAX_BACKLOG, Keyring, LinkConfig, RetransmissionConfig,
    Retransmit, Rto,
};
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::{Ind, Req};
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{CheckResult, Disruptions, Moment, Observation, Property, RunEnd};
use sim_core::kernel::test_harness::TestHarness;
use sim_core::kernel::time::SimTime;

const MS: SimDuration = SimDuration::from_millis(1);

const CONFIG: RetransmissionConfig = RetransmissionConfig {
    rto: Rto::Fixed(MS),
    max_attempts: None,
    max_backlog: DEFAULT_MAX_BACKLOG,
    congestion_control: CongestionControl::Disabled,
};

type Wire<Q> = Arrival<<AnyLink<u8, Q> as Node>::Wire>;

type Judge<Q> = Box<dyn Property<Link<u8, Q>>>;

/// Two processes and the channel between them. The second crashes after a given number of effects and recovers
/// immediately.
struct Story<Q: Promises> {
    choice: LinkConfig,
    rigs: [TestHarness<AnyLink<u8, Q>>; 2],
    armed: [Option<SimDuration>; 2],
    /// In-flight messages and their receivers.
    wire: Vec<(usize, Wire<Q>)>,
    disk: <AnyLink<u8, Q> as Protocol>::Disk,
    lives: u32,
    effects_left: u32,
    judges: Vec<(&'static str, Judge<Q>)>,
    violated: Vec<&'static str>,
    /// Indications of the second process.
    said: Vec<u8>,
    now: u64,
}

impl<Q: Promises> Story<Q> {
    fn new(choice: LinkConfig, crash_after: u32) -> Self {
        let judge = |about: &sim_core::kernel::property::PropertyInfo| {
            let overlay = Overlay::complete(2);
            let judge = checker(about.name, &overlay).expect("it is promised");
            (about.name, judge)
        };
        let mut story = Story {
            choice,
            rigs: [0, 1].map(|me| rig(choice, me)),
            armed: [None; 2],
            wire: Vec::new(),
            disk: Default::default(),
            lives: 1,
            effects_left: crash_after,
            judges: Q::PROMISED.iter().map(judge).collect(),
            violated: Vec::new(),
            said: Vec::new(),
            now: 0,
        };
        for node in [0, 1] {
            story.rigs[node].boot();
            story.carry_out(node);
        }
        story
    }

    fn see(&mut self, fact: &Observation<'_, Link<u8, Q>>) {
        let at = SimTime::from_nanos(self.now);
        let moment = Moment {
            at,
            event: self.now,
        };
        for (name, judge) in &mut self.judges {
            if judge.observe(moment, fact).is_err() && !self.violated.contains(name) {
                self.violated.push(name);
            }
        }
    }

    fn send(&mut self, msg: u8) {
        self.now += 1;
        let to = Group::One(NodeId(1));
        let request: Req<Link<u8, Q>> = Transmit { to, msg };
        self.see(&Observation::Requested(NodeId(0), &request));
        self.rigs[0].request(request);
        self.carry_out(0);
    }

    /// Delivers messages in LIFO order, and fires timers when none are in flight.
    fn settle(&mut self) {
        for _ in 0..1_000 {
            self.now += 1;
            if let Some((to, arrival)) = self.wire.pop() {
                self.rigs[to].indication(arrival);
                self.carry_out(to);
            } else if let Some(node) = [0, 1].into_iter().find(|node| self.armed[*node].is_some()) {
                let span = self.armed[node].take().expect("it is armed");
                self.rigs[node].advance(span).timer(Retransmit);
                self.carry_out(node);
            } else {
                return;
            }
        }
        panic!("it never rests");
    }

    /// Executes effects like a driver, with a crash between two of them.
    fn carry_out(&mut self, node: usize) {
        for effect in self.rigs[node].effects() {
            if node == 1 && self.lives == 1 {
                if self.effects_left == 0 {
                    return self.crash();
                }
                self.effects_left -= 1;
            }
            match effect {
                Effect::Request(Transmit { to, msg }) => {
                    let from = NodeId(u32::try_from(node).expect("0 or 1"));
                    let other = 1 - node;
                    let wanted = [Group::Others, Group::One(NodeId(1 - from.0))];
                    assert!(wanted.contains(&to));
                    self.wire.push((other, Arrival { from, msg }));
                }
                Effect::Indicate(said) => {
                    let said: Ind<Link<u8, Q>> = said;
                    assert_eq!(node, 1);
                    self.said.push(said.msg);
                    self.see(&Observation::Indicated(NodeId(1), &said));
                }
                Effect::Arm(Retransmit, span) => self.armed[node] = Some(span),
                Effect::Disarm(Retransmit) => self.armed[node] = None,
                Effect::Persist(write) => self.disk.apply(write),
                Effect::Mark(_) | Effect::Gauge(..) => (),
            }
        }
    }

    fn crash(&mut self) {
        self.see(&Observation::Crashed(NodeId(1)));
        self.now += 1;
        self.see(&Observation::Recovered(NodeId(1)));
        (self.rigs[1], self.armed[1]) = (rig(self.choice, 1), None);
        let boot = Boot {
            disk: self.disk.clone(),
            incarnation: self.lives,
        };
        self.lives += 1;
        self.rigs[1].boot_with(boot);
        self.carry_out(1);
    }

    /// Returns the violated properties.
    fn end(mut self) -> Vec<&'static str> {
        let at = SimTime::from_nanos(self.now);
        let end = RunEnd {
            at,
            complete: true,
            idle_since: Some(at),
            within: SimDuration::from_secs(1),
            disruptions: Disruptions::new(),
        };
        for (name, judge) in &mut self.judges {
            if !self.violated.contains(name)
                && matches!(judge.finish(&end), CheckResult::Violated(_))
            {
                self.violated.push(name);
            }
        }
        self.violated
    }
}

fn rig<Q: Promises>(choice: LinkConfig, me: u32) -> TestHarness<AnyLink<u8, Q>> {
    let me = NodeId(me);
    let mut rig = TestHarness::new(AnyLink::new(choice, Keyring::from_seed(1, me)));
    rig.as_node(me, 2);
    rig
}

/// Sends four concurrent messages, then two more after quiescence. Returns the violations for each crash point.
fn broken_by_a_crash<Q: Promises>(choice: LinkConfig) -> Vec<Vec<&'static str>> {
    let mut broken = Vec::new();
    for crash_after in 0.. {
        let mut story = Story::<Q>::new(choice, crash_after);
        (0..4).for_each(|msg| story.send(msg));
        story.settle();
        let before = story.said.len();
        (4..6).for_each(|msg| story.send(msg));
        story.settle();
        if story.lives == 1 {
            break; // The run ended before the crash point.
        }
        let after = &story.said[before..];
        let late = [4, 5].map(|msg| after.contains(&msg));
        // On every link, a message arrives if it is sent after the recovery has been announced.
        let crashed_late = crash_after >= 8;
        assert!(
            crashed_late || late == [true; 2],
            "{choice:?} {crash_after} {after:?}"
        );
        broken.push(story.end());
    }
    assert!(broken.len() > 8, "the crash had places to fall");
    broken
}

/// LPL1 to LPL3 hold for every crash point.
#[test]
fn a_logged_link_survives_a_crash_after_any_effect() {
    for broken in broken_by_a_crash::<Logged>(LinkConfig::Logged(CONFIG)) {
        assert_eq!(broken, [""; 0]);
    }
}

/// A link with volatile state redelivers unacknowledged messages. All other properties hold.
#[test]
fn a_perfect_link_may_deliver_twice_across_a_recovery() {
    let broken = broken_by_a_crash::<Perfect>(LinkConfig::Perfect(CONFIG));
    assert!(broken.contains(&vec!["no_duplication"]));
    let known: [&[&str]; 2] = [&[], &["no_duplication"]];
    assert!(broken.iter().all(|names| known.contains(&&names[..])));
}

/// Messages in flight when the receiver crashes are lost. No message is delivered twice or out of order.
#[test]
fn fifo_link_drops_messages_of_old_incarnation_and_keeps_order() {
    let broken = broken_by_a_crash::<Fifo>(LinkConfig::Fifo(CONFIG));
    assert!(broken.contains(&vec!["reliable_delivery"]));
    let known: [&[&str]; 2] = [&[], &["reliable_delivery"]];
    assert!(
        broken.iter().all(|names| known.contains(&&names[..])),
        "{broken:?}"
    );
}
