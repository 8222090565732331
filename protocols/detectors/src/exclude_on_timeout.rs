//! Exclude on Timeout, a perfect failure detector. A process that does not reply to a heartbeat
//! request within one period is considered crashed.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 2.5. Uses reliable links. Implements the perfect
//! failure detector P (PFD1, PFD2).
//!
//! Cost: 2(N−1) messages per process per period (a request and a reply for each peer), or 2N(N−1)
//! in total. A crash is detected within two periods.
//!
//! Model: crash-stop, any number of crashes, synchronous. The period must be at least the maximum
//! round-trip time.
//!
//! Limitations: a late reply from a slow process or link is treated as a crash, which violates
//! PFD2. The detection is never revoked. With an infinite period, no crash is detected, which
//! violates PFD1.
//!
//! Unlike in the book, a process sends no requests to itself or to processes that it has detected
//! as crashed. A link that retransmits forever therefore has at most two outstanding requests per
//! crashed process. A process that joins later is monitored once its first message arrives.

use alloc::collections::BTreeSet;
use core::marker::PhantomData;

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

use crate::{Accurate, Detector, DetectorEvent};

/// A wire message of the request-reply failure detectors.
#[payload(Copy)]
#[derive(Display)]
pub enum HeartbeatMessage {
    /// A request for a heartbeat.
    HeartbeatRequest,
    /// The reply to a heartbeat request.
    HeartbeatReply,
}

/// The timer that fires at the end of each period.
#[payload(Copy)]
#[display("end of period")]
pub struct Period;

/// The perfect failure detector of one process. Records the mark `process_detected` for each
/// detected crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PerfectDetector<Q> {
    period: SimDuration,
    /// Processes that have replied in the current period.
    alive: BTreeSet<NodeId>,
    /// Processes detected as crashed. Detection is permanent.
    detected: BTreeSet<NodeId>,
    /// Processes that were not initial members and have since sent a message.
    joined: BTreeSet<NodeId>,
    link: PhantomData<fn() -> Q>,
}

impl<Q> PerfectDetector<Q> {
    /// Creates a detector that sends heartbeat requests once per `period`.
    #[must_use]
    pub const fn new(period: SimDuration) -> Self {
        PerfectDetector {
            period,
            alive: BTreeSet::new(),
            detected: BTreeSet::new(),
            joined: BTreeSet::new(),
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<Reliable>> Protocol for PerfectDetector<Q> {
    type Offers = Detector<Accurate>;
    type Needs = Link<HeartbeatMessage, Q>;
    type Timer = Period;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            // No requests have been sent yet, so all processes count as alive in the first period.
            Event::Boot(_) => {
                let me = fx.me();
                self.alive.extend(other_nodes(me, fx.nodes()));
                if !fx.is_initial_member(me) {
                    self.announce_join(fx);
                }
                fx.arm(Period, self.period);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                HeartbeatMessage::HeartbeatRequest => {
                    if !fx.is_initial_member(from) && self.joined.insert(from) {
                        self.alive.insert(from);
                    }
                    fx.send(from, HeartbeatMessage::HeartbeatReply);
                }
                HeartbeatMessage::HeartbeatReply => {
                    if !fx.is_initial_member(from) {
                        self.joined.insert(from);
                    }
                    self.alive.insert(from);
                }
            },
            Event::Timer(Period) => self.on_timeout(fx),
        }
    }
}

impl<Q: AtLeast<Reliable>> PerfectDetector<Q> {
    /// Sends a heartbeat request to every other process that is not an initial member, so that late
    /// joiners discover each other.
    fn announce_join(&mut self, fx: &mut impl Effects<Self>) {
        for node in other_nodes(fx.me(), fx.nodes()) {
            if !fx.is_initial_member(node) {
                fx.send(node, HeartbeatMessage::HeartbeatRequest);
            }
        }
    }

    fn on_timeout(&mut self, fx: &mut impl Effects<Self>) {
        for node in other_nodes(fx.me(), fx.nodes()) {
            let is_member = fx.is_initial_member(node) || self.joined.contains(&node);
            if !is_member || self.detected.contains(&node) {
                continue;
            }
            if self.alive.contains(&node) {
                fx.send(node, HeartbeatMessage::HeartbeatRequest);
            } else {
                self.detected.insert(node);
                fx.mark("process_detected");
                fx.indicate(DetectorEvent::Suspect(node));
            }
        }
        self.alive.clear();
        fx.arm(Period, self.period);
    }
}

/// Returns all processes except `me`.
fn other_nodes(me: NodeId, nodes: u32) -> impl Iterator<Item = NodeId> {
    (0..nodes).map(NodeId).filter(move |node| *node != me)
}

/// The mark that [`PerfectDetector`] emits when it detects a crash.
pub const PROCESS_DETECTED: MarkInfo = MarkInfo {
    name: "process_detected",
    description: "a node missed a heartbeat period and was declared crashed",
};

/// The settings of `PerfectDetector`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(PROCESS_DETECTED)]
pub struct PerfectDetectorSettings {
    /// Heartbeat timeout; must exceed every round trip.
    #[setting(name = "every", default = "1s", positive, vary = ["500ms"])]
    period: SimDuration,
}

impl ProtocolSpec for PerfectDetectorSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "PerfectDetector",
        description: "perfect failure detector: exclude on timeout",
        messages: MessageComplexity::Approximate("2*n*(n-1) per period"),
        source: "CGR 2.5",
        layers: &["PerfectDetector"],
        is_synchronous: true,
        fault_free_only: &["strong_accuracy"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Detector<Accurate>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        PerfectDetector::new(self.period)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    const PERIOD: SimDuration = SimDuration::from_millis(100);

    type Layer = PerfectDetector<Reliable>;

    fn request_effect(node: u32) -> Effect<Layer> {
        Effect::Request(Transmit {
            to: NodeId(node).into(),
            msg: HeartbeatMessage::HeartbeatRequest,
        })
    }

    fn reply(node: u32) -> Arrival<HeartbeatMessage> {
        Arrival { from: NodeId(node), msg: HeartbeatMessage::HeartbeatReply }
    }

    fn suspect_effect(node: u32) -> Effect<Layer> {
        Effect::Indicate(DetectorEvent::Suspect(NodeId(node)))
    }

    const REARM_TIMER: Effect<Layer> = Effect::Arm(Period, PERIOD);

    /// PFD1 Strong completeness: a crashed process is detected one period after the first request
    /// that it misses.
    #[test]
    fn detects_unresponsive_process_and_stops_polling_it() {
        let mut harness = TestHarness::new(Layer::new(PERIOD));
        assert_eq!(harness.boot().effects(), [REARM_TIMER]);
        assert_eq!(
            harness.timer(Period).effects(),
            [request_effect(1), request_effect(2), REARM_TIMER]
        );
        harness.indication(reply(2));
        assert_eq!(
            harness.timer(Period).effects(),
            [suspect_effect(1), request_effect(2), REARM_TIMER]
        );
        assert_eq!(harness.marks(), ["process_detected"]);
        harness.indication(reply(2));
        assert_eq!(harness.timer(Period).effects(), [request_effect(2), REARM_TIMER]);
    }

    /// A reply from a detected process means that the synchrony assumption was violated. P cannot
    /// revoke a detection.
    #[test]
    fn detection_is_permanent() {
        let mut harness = TestHarness::new(Layer::new(PERIOD));
        harness.boot().timer(Period).timer(Period).effects();
        harness.indication(reply(1)).indication(reply(2));
        assert_eq!(harness.timer(Period).effects(), [REARM_TIMER]);
    }

    #[test]
    fn does_not_monitor_process_before_it_joins() {
        let mut harness = TestHarness::new(Layer::new(PERIOD));
        harness.env().late_joiners = alloc::vec![NodeId(2)];
        harness.boot().timer(Period).indication(reply(1)).effects();
        assert_eq!(harness.timer(Period).effects(), [request_effect(1), REARM_TIMER]);
        let from = NodeId(2);
        harness
            .indication(Arrival { from, msg: HeartbeatMessage::HeartbeatRequest })
            .indication(reply(1))
            .effects();
        assert_eq!(
            harness.timer(Period).effects(),
            [request_effect(1), request_effect(2), REARM_TIMER]
        );
    }

    #[test]
    fn replies_to_heartbeat_request() {
        let mut harness = TestHarness::new(Layer::new(PERIOD));
        let request = Arrival { from: NodeId(2), msg: HeartbeatMessage::HeartbeatRequest };
        let response = Effect::Request(Transmit {
            to: NodeId(2).into(),
            msg: HeartbeatMessage::HeartbeatReply,
        });
        assert_eq!(harness.indication(request).effects(), [response]);
    }
}
