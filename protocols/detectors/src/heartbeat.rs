//! An all-to-all heartbeat failure detector. Each process periodically sends heartbeats and
//! suspects any peer whose heartbeats time out.
//!
//! Source: the "common algorithm" in Chen, Toueg and Aguilera, *On the Quality of Service of
//! Failure Detectors* (2002). A [`TimeoutPolicy`] determines the timeout, which is either fixed or
//! estimated (see `phi_accrual.rs`). Uses fair-loss links. Implements the eventually perfect
//! failure detector ◇P, provided that the timeout exceeds every gap between the heartbeats of a
//! correct process.
//!
//! Cost: N(N−1) messages per interval. A crash is detected one timeout after the last heartbeat.
//!
//! Model: crash-stop or crash-recovery, any number of crashes. A process that restarts or joins is
//! recognized by its first heartbeat. A process that leaves announces its departure in its last
//! heartbeat.
//!
//! Limitations: a correct process is falsely suspected if loss, delay or a partition interrupts its
//! heartbeats for longer than the timeout.

use alloc::vec::Vec;
use core::fmt;
use core::hash::Hash;

use kernel::prelude::*;
use macros::payload;

use crate::{Detector, DetectorEvent, EventuallyAccurate};

/// A heartbeat message.
///
/// The incarnation and sequence number let receivers discard stale and duplicate heartbeats. The
/// sequence number `u32::MAX` announces that the sender is leaving, so receivers stop monitoring
/// it.
#[payload(Copy)]
pub struct Heartbeat {
    /// Number of times that the sender has restarted.
    pub incarnation: u32,
    /// Sequence number within the incarnation, starting at 1.
    pub seq: u32,
}

impl Heartbeat {
    const LEAVING: u32 = u32::MAX;
}

impl fmt::Display for Heartbeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.seq == Heartbeat::LEAVING {
            return write!(f, "Heartbeat{{{}.last}}", self.incarnation);
        }
        write!(f, "Heartbeat{{{}.{}}}", self.incarnation, self.seq)
    }
}

/// A policy that computes the heartbeat timeout for one peer.
pub trait TimeoutPolicy: Clone + Eq + Hash + fmt::Debug + 'static {
    /// Records the time between two consecutive heartbeats.
    fn record_interval(&mut self, interval: SimDuration);

    /// Returns the time to wait after a heartbeat before suspecting the peer.
    fn timeout(&self) -> SimDuration;
}

/// A constant timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FixedTimeout(pub SimDuration);

impl TimeoutPolicy for FixedTimeout {
    fn record_interval(&mut self, _: SimDuration) {}

    fn timeout(&self) -> SimDuration {
        self.0
    }
}

/// Timers of the heartbeat failure detector.
#[payload(Copy)]
pub enum Timer {
    /// The timer for sending the next heartbeat.
    #[display("heartbeat")]
    Heartbeat,
    /// The heartbeat timeout for this peer.
    #[display("timeout for {_0}")]
    Timeout(NodeId),
}

/// The heartbeat failure detector of one process, with a separate timeout policy per peer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct HeartbeatDetector<P> {
    interval: SimDuration,
    policy: P,
    /// The last heartbeat sent.
    last_sent: Heartbeat,
    /// Per-peer state, indexed by node ID. Empty until boot.
    peers: Vec<Peer<P>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Peer<P> {
    last_heartbeat: Option<LastHeartbeat>,
    policy: P,
    suspected: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct LastHeartbeat {
    heartbeat: Heartbeat,
    received_at: LocalTime,
}

impl<P> HeartbeatDetector<P> {
    /// Creates a detector that sends a heartbeat every `interval`, which must be positive. Each
    /// peer gets a separate copy of `policy`.
    #[must_use]
    pub const fn new(interval: SimDuration, policy: P) -> Self {
        HeartbeatDetector {
            interval,
            policy,
            last_sent: Heartbeat { incarnation: 0, seq: 0 },
            peers: Vec::new(),
        }
    }
}

impl<P: TimeoutPolicy> Protocol for HeartbeatDetector<P> {
    type Offers = Detector<EventuallyAccurate>;
    type Needs = Link<Heartbeat, FairLoss>;
    type Timer = Timer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot.incarnation, fx),
            Event::Indication(Arrival { from, msg }) => self.on_heartbeat(from, msg, fx),
            Event::Timer(Timer::Heartbeat) => self.send_heartbeat(fx),
            Event::Timer(Timer::Timeout(node)) => self.on_timeout(node, fx),
        }
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        self.last_sent.seq = Heartbeat::LEAVING;
        fx.send(Group::Others, self.last_sent);
    }
}

impl<P: TimeoutPolicy> HeartbeatDetector<P> {
    /// Starts monitoring the initial members with the initial timeout, and sends the first
    /// heartbeat.
    fn on_boot(&mut self, incarnation: u32, fx: &mut impl Effects<Self>) {
        self.last_sent.incarnation = incarnation;
        let me = fx.me();
        let nodes = fx.nodes();
        for node in (0..nodes).map(NodeId) {
            self.peers.push(Peer {
                last_heartbeat: None,
                policy: self.policy.clone(),
                suspected: false,
            });
            if node != me && fx.is_initial_member(node) {
                fx.arm(Timer::Timeout(node), self.policy.timeout());
            }
        }
        self.send_heartbeat(fx);
    }

    fn send_heartbeat(&mut self, fx: &mut impl Effects<Self>) {
        self.last_sent.seq = (self.last_sent.seq + 1).min(Heartbeat::LEAVING - 1);
        fx.send(Group::Others, self.last_sent);
        fx.arm(Timer::Heartbeat, self.interval);
    }

    fn on_heartbeat(&mut self, from: NodeId, heartbeat: Heartbeat, fx: &mut impl Effects<Self>) {
        let now = fx.monotonic();
        let me = fx.me();
        let Some(peer) = self.peers.get_mut(from.index()) else {
            return;
        };
        if from == me {
            return;
        }
        match peer.last_heartbeat {
            Some(last) if heartbeat <= last.heartbeat => return,
            // Sample only within one incarnation. A gap that spans a restart includes downtime.
            Some(last) if heartbeat.incarnation == last.heartbeat.incarnation => {
                peer.policy.record_interval(now.since(last.received_at))
            }
            _ => (),
        }
        peer.last_heartbeat = Some(LastHeartbeat { heartbeat, received_at: now });
        if heartbeat.seq == Heartbeat::LEAVING {
            return fx.disarm(Timer::Timeout(from));
        }
        if peer.suspected {
            peer.suspected = false;
            fx.mark("suspicion_revoked");
            fx.indicate(DetectorEvent::Restore(from));
        }
        fx.arm(Timer::Timeout(from), peer.policy.timeout());
    }

    fn on_timeout(&mut self, node: NodeId, fx: &mut impl Effects<Self>) {
        if let Some(peer) = self.peers.get_mut(node.index()) {
            peer.suspected = true;
            fx.indicate(DetectorEvent::Suspect(node));
        }
    }
}

pub(super) const SUSPICION_REVOKED: MarkInfo = MarkInfo {
    name: "suspicion_revoked",
    description: "a heartbeat arrived from a suspected node, which was restored",
};

/// The settings of `HeartbeatDetector`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(SUSPICION_REVOKED)]
pub struct HeartbeatDetectorSettings {
    /// Heartbeat interval.
    #[setting(name = "every", default = "1s", positive, vary = ["250ms", "500ms"])]
    heartbeat_interval: SimDuration,
    /// Time without a heartbeat before a node is suspected.
    #[setting(default = "5s", positive, vary = ["3s"])]
    timeout: SimDuration,
}

impl ProtocolSpec for HeartbeatDetectorSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "HeartbeatDetector",
        description: "heartbeat failure detector with a fixed timeout",
        messages: MessageComplexity::Approximate("n*(n-1) per interval"),
        source: "Chen et al. 2002",
        layers: &["HeartbeatDetector"],
        fault_model: FaultModel::CrashRecovery,
        ..ProtocolInfo::DEFAULT
    };
    type Port = Detector<EventuallyAccurate>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        HeartbeatDetector::new(self.heartbeat_interval, FixedTimeout(self.timeout))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    const INTERVAL: SimDuration = SimDuration::from_millis(100);
    const TIMEOUT: SimDuration = SimDuration::from_millis(250);

    fn setup() -> TestHarness<HeartbeatDetector<FixedTimeout>> {
        let mut harness = TestHarness::new(HeartbeatDetector::new(INTERVAL, FixedTimeout(TIMEOUT)));
        harness.boot().effects();
        harness
    }

    const fn heartbeat(incarnation: u32, seq: u32) -> Arrival<Heartbeat> {
        Arrival { from: NodeId(1), msg: Heartbeat { incarnation, seq } }
    }

    fn arm_timeout_effect<P: TimeoutPolicy>() -> Effect<HeartbeatDetector<P>> {
        Effect::Arm(Timer::Timeout(NodeId(1)), TIMEOUT)
    }

    #[test]
    fn sends_periodic_heartbeats_and_monitors_all_peers() {
        let heartbeat_effect = |seq| {
            Effect::Request(Transmit { to: Group::Others, msg: Heartbeat { incarnation: 0, seq } })
        };
        let mut harness = TestHarness::new(HeartbeatDetector::new(INTERVAL, FixedTimeout(TIMEOUT)));
        let timeout_for = |node| Effect::Arm(Timer::Timeout(NodeId(node)), TIMEOUT);
        let next_heartbeat = Effect::Arm(Timer::Heartbeat, INTERVAL);
        assert_eq!(
            harness.boot().effects(),
            [timeout_for(1), timeout_for(2), heartbeat_effect(1), next_heartbeat.clone()]
        );
        assert_eq!(
            harness.timer(Timer::Heartbeat).effects(),
            [heartbeat_effect(2), next_heartbeat]
        );
    }

    /// EPFD1 and EPFD2: a peer is suspected on timeout and restored by its next heartbeat.
    #[test]
    fn suspects_on_timeout_and_restores_on_heartbeat() {
        let mut harness = setup();
        let suspect = Effect::Indicate(DetectorEvent::Suspect(NodeId(1)));
        assert_eq!(harness.timer(Timer::Timeout(NodeId(1))).effects(), [suspect]);
        let restore = Effect::Indicate(DetectorEvent::Restore(NodeId(1)));
        assert_eq!(harness.indication(heartbeat(0, 1)).effects(), [restore, arm_timeout_effect()]);
        assert_eq!(harness.marks(), ["suspicion_revoked"]);
        assert_eq!(harness.indication(heartbeat(0, 2)).effects(), [arm_timeout_effect()]);
    }

    /// A delayed heartbeat that is older than the latest one is no evidence that the peer is still
    /// alive.
    #[test]
    fn ignores_stale_and_duplicate_heartbeats() {
        let mut harness = setup();
        assert_eq!(harness.indication(heartbeat(0, 5)).effects(), [arm_timeout_effect()]);
        for (incarnation, seq) in [(0, 5), (0, 4)] {
            assert_eq!(harness.indication(heartbeat(incarnation, seq)).effects(), []);
        }
        assert_eq!(
            harness.indication(heartbeat(1, 1)).effects(),
            [arm_timeout_effect()],
            "a new incarnation is accepted"
        );
        assert_eq!(
            harness.indication(heartbeat(0, 6)).effects(),
            [],
            "the previous incarnation is ignored"
        );
    }

    /// A process that announces its departure is not suspected. If it rejoins, it is monitored
    /// again.
    #[test]
    fn leaving_process_is_not_suspected() {
        let mut harness = setup();
        let leaving = heartbeat(0, Heartbeat::LEAVING);
        let announcement = Effect::Request(Transmit { to: Group::Others, msg: leaving.msg });
        assert_eq!(harness.leave().effects(), [announcement]);
        let disarm_effect = Effect::Disarm(Timer::Timeout(NodeId(1)));
        assert_eq!(harness.indication(leaving).effects(), [disarm_effect]);
        assert_eq!(
            harness.indication(heartbeat(0, 7)).effects(),
            [],
            "a late heartbeat is ignored"
        );
        assert_eq!(harness.indication(heartbeat(1, 1)).effects(), [arm_timeout_effect()]);
    }

    #[test]
    fn does_not_monitor_process_before_it_joins() {
        let mut harness = TestHarness::new(HeartbeatDetector::new(INTERVAL, FixedTimeout(TIMEOUT)));
        harness.env().late_joiners = alloc::vec![NodeId(1)];
        let is_timeout_armed = |effect: &Effect<_>| *effect == arm_timeout_effect();
        assert!(!harness.boot().effects().iter().any(is_timeout_armed));
        assert_eq!(harness.indication(heartbeat(0, 1)).effects(), [arm_timeout_effect()]);
    }

    /// A heartbeat from an unknown node ID is dropped.
    #[test]
    fn ignores_unknown_sender() {
        let mut harness = setup();
        let unknown = Arrival { from: NodeId(7), msg: Heartbeat { incarnation: 0, seq: 1 } };
        assert_eq!(harness.indication(unknown).effects(), []);
    }
}
