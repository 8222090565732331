//! Increasing Timeout, an eventually perfect failure detector. A process requests a heartbeat from
//! every peer once per period and lengthens the period after each false suspicion.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 2.7. Unlike in the book, a process sends no
//! requests to itself. Uses reliable links. Implements the eventually perfect failure detector ◇P
//! (EPFD1, EPFD2).
//!
//! Cost: 2(N−1) messages per process per period, or 2N(N−1) in total. A crash is detected within
//! two periods.
//!
//! Model: crash-stop, partially synchronous. Once round-trip times are bounded, false suspicions
//! stop after at most ⌈bound/step⌉ increases.
//!
//! Limitations: if delays are unbounded, false suspicions become rarer but never stop. They also
//! continue over lossy links, because a process sends only one request per peer and period.

use alloc::collections::BTreeSet;

use kernel::prelude::*;

use super::exclude_on_timeout::{HeartbeatMessage, Period};
use crate::{Detector, DetectorEvent, EventuallyAccurate};

/// The eventually perfect failure detector of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EventuallyPerfectDetector {
    /// The current length of a period.
    delay: SimDuration,
    /// The amount added to `delay` after a false suspicion.
    step: SimDuration,
    /// Processes that have replied in the current period.
    alive: BTreeSet<NodeId>,
    suspected: BTreeSet<NodeId>,
}

impl EventuallyPerfectDetector {
    /// Creates a detector with an initial period of `delay`, which must be positive. The period
    /// grows by `step` after each false suspicion.
    #[must_use]
    pub const fn new(delay: SimDuration, step: SimDuration) -> Self {
        EventuallyPerfectDetector {
            delay,
            step,
            alive: BTreeSet::new(),
            suspected: BTreeSet::new(),
        }
    }
}

impl Protocol for EventuallyPerfectDetector {
    type Offers = Detector<EventuallyAccurate>;
    type Needs = Link<HeartbeatMessage, Reliable>;
    type Timer = Period;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => self.on_boot(fx),
            Event::Indication(Arrival { from, msg: HeartbeatMessage::HeartbeatRequest }) => {
                fx.send(from, HeartbeatMessage::HeartbeatReply)
            }
            Event::Indication(Arrival { from, msg: HeartbeatMessage::HeartbeatReply }) => {
                self.alive.insert(from);
            }
            Event::Timer(Period) => self.on_timeout(fx),
        }
    }
}

impl EventuallyPerfectDetector {
    /// Starts the first period. As in the book, all processes count as alive, because no requests
    /// have been sent yet.
    fn on_boot(&mut self, fx: &mut impl Effects<Self>) {
        self.alive = (0..fx.nodes()).map(NodeId).collect();
        fx.arm(Period, self.delay);
    }

    fn on_timeout(&mut self, fx: &mut impl Effects<Self>) {
        if self.step > SimDuration::ZERO && !self.alive.is_disjoint(&self.suspected) {
            self.delay = self.delay.saturating_add(self.step);
            fx.mark("timeout_increased");
        }
        let me = fx.me();
        for node in (0..fx.nodes()).map(NodeId).filter(|node| *node != me) {
            if self.alive.contains(&node) {
                if self.suspected.remove(&node) {
                    fx.indicate(DetectorEvent::Restore(node));
                }
            } else if self.suspected.insert(node) {
                fx.indicate(DetectorEvent::Suspect(node));
            }
        }
        fx.send(Group::Others, HeartbeatMessage::HeartbeatRequest);
        self.alive.clear();
        fx.arm(Period, self.delay);
    }
}

/// The settings of `EventuallyPerfectDetector`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(timeout_increased = "a node increased its timeout after a false suspicion")]
pub struct EventuallyPerfectDetectorSettings {
    /// Initial heartbeat timeout.
    #[setting(name = "every", default = "1s", positive, vary = ["100ms", "500ms"])]
    period: SimDuration,
    /// Increase of the timeout after each false suspicion; 0s keeps it fixed.
    #[setting(default = "1s", vary = ["500ms", "2s"])]
    step: SimDuration,
}

impl ProtocolSpec for EventuallyPerfectDetectorSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "EventuallyPerfectDetector",
        description: "eventually perfect failure detector: increasing timeout",
        messages: MessageComplexity::Approximate("2*n*(n-1) per period"),
        source: "CGR 2.7",
        layers: &["EventuallyPerfectDetector"],
        // Each false suspicion lengthens the period, and a detection takes up to two periods.
        template: Template { deadline: "30s", ..Template::DEFAULT },
        ..ProtocolInfo::DEFAULT
    };
    type Port = Detector<EventuallyAccurate>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        EventuallyPerfectDetector::new(self.period, self.step)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    const DELAY: SimDuration = SimDuration::from_millis(100);
    const STEP: SimDuration = SimDuration::from_millis(30);

    fn reply(from: u32) -> Arrival<HeartbeatMessage> {
        Arrival { from: NodeId(from), msg: HeartbeatMessage::HeartbeatReply }
    }

    fn request_effect() -> Effect<EventuallyPerfectDetector> {
        Effect::Request(Transmit { to: Group::Others, msg: HeartbeatMessage::HeartbeatRequest })
    }

    fn setup() -> TestHarness<EventuallyPerfectDetector> {
        let mut harness = TestHarness::new(EventuallyPerfectDetector::new(DELAY, STEP));
        let armed = harness.boot().effects();
        assert_eq!(armed, [Effect::Arm(Period, DELAY)]);
        let first = harness.timer(Period).effects();
        assert_eq!(
            first,
            [request_effect(), Effect::Arm(Period, DELAY)],
            "no process is suspected before the first request"
        );
        harness
    }

    #[test]
    fn replies_immediately() {
        let request = Arrival { from: NodeId(2), msg: HeartbeatMessage::HeartbeatRequest };
        let response = Effect::Request(Transmit {
            to: NodeId(2).into(),
            msg: HeartbeatMessage::HeartbeatReply,
        });
        assert_eq!(setup().indication(request).effects(), [response]);
    }

    /// EPFD1 and EPFD2: a process that does not reply is suspected. A late reply restores it and
    /// increases the timeout.
    #[test]
    fn false_suspicion_increases_timeout() {
        let mut harness = setup();
        let suspected = harness.indication(reply(1)).timer(Period).effects();
        let suspect = Effect::Indicate(DetectorEvent::Suspect(NodeId(2)));
        assert_eq!(suspected, [suspect, request_effect(), Effect::Arm(Period, DELAY)]);

        let restored = harness.indication(reply(1)).indication(reply(2)).timer(Period).effects();
        let restore = Effect::Indicate(DetectorEvent::Restore(NodeId(2)));
        let increased_timeout = Effect::Arm(Period, DELAY.saturating_add(STEP));
        assert_eq!(restored, [restore, request_effect(), increased_timeout]);
        assert_eq!(harness.marks(), ["timeout_increased"]);
    }
}
