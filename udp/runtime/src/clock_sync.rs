//! Start-up and clock synchronization for nodes that are started by hand.
//!
//! A starting node probes all of its peers. When node 0 receives probes from all other nodes, it
//! schedules time zero of the run. Every node that knows the time responds to probes, so a
//! restarted node can learn it from any running peer.
//!
//! A node computes its clock from the response with the smallest error. The responder read its
//! clock at some point during the round trip, so the error is half the round-trip time plus the
//! responder's own error (Cristian, *Probabilistic clock synchronization*, 1989). Wall clocks play
//! no part.
//!
//! A node that has been in a run never starts another one. If no peer responds, its caller supplies
//! the time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kernel::id::NodeId;
use kernel::time::SimDuration;
use kernel::wire;
use serde::{Deserialize, Serialize};

use crate::clock::{Clock, monotonic_time};
use crate::wire::Cluster;

/// Interval between two probes to the same peer.
pub(crate) const PROBE_INTERVAL: Duration = Duration::from_millis(PROBE_INTERVAL_MS.unsigned_abs());
const PROBE_INTERVAL_MS: i64 = 25;
const MILLISECOND: i64 = 1_000_000;
/// Time from the decision of node 0 to time zero. The other nodes must receive a response within
/// it.
const LEAD_TIME: i64 = 600 * MILLISECOND;
/// Time that a node reserves before time zero to prepare its files. It is also the minimum time for
/// collecting responses.
const SETUP_TIME: i64 = 100 * MILLISECOND;
/// Time after which a silent peer no longer counts as waiting.
const PEER_TIMEOUT: i64 = 1_000 * MILLISECOND;
/// The magic byte and a version that no other datagram format uses.
const PREFIX: [u8; 2] = [0x6D, 3];

/// The relation of a process's clock to the time of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alignment {
    /// A random number that identifies the run.
    pub run: u64,
    /// The maximum offset from the time of the run when the process started. It does not include
    /// drift.
    pub error: SimDuration,
}

impl Alignment {
    /// The alignment that a node reports if its time was set by hand.
    pub const MANUAL: Alignment = Alignment { run: 0, error: SimDuration::ZERO };

    /// Returns whether the time originates from a node whose time was set by hand. The error is
    /// then relative to that node only.
    #[must_use]
    pub const fn is_manual(self) -> bool {
        self.run == Alignment::MANUAL.run
    }
}

/// Returns the clock of a run that will have lasted `elapsed` once a node has prepared its files.
#[must_use]
pub fn manual_clock(elapsed: SimDuration) -> Clock {
    let epoch = (monotonic_time() + SETUP_TIME).saturating_sub_unsigned(elapsed.as_nanos());
    Clock::from_monotonic_epoch(epoch)
}

/// The peers that a starting node is waiting for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MissingPeers {
    /// All peers that are not ready.
    pub all: Vec<NodeId>,
    /// The missing peers that are up, but run a different scenario.
    pub mismatched: Vec<NodeId>,
    /// The missing peers from whose addresses datagrams arrive that fail authentication.
    pub unauthenticated: Vec<NodeId>,
}

/// A request for the time of the run, or a response.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Probe {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    /// A hash of the sender's scenario.
    scenario: u64,
    /// A random number that identifies the requesting process, so that it ignores responses to an
    /// earlier one.
    nonce: u64,
    /// The time of the request on the requester's monotonic clock, in nanoseconds.
    requested_at: i64,
    kind: ProbeKind,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum ProbeKind {
    Request {
        is_in_run: bool,
    },
    /// `time` is in nanoseconds, and is negative before time zero.
    Response {
        time: i64,
        alignment: Alignment,
    },
}

impl Probe {
    pub(crate) fn encode(&self, cluster: &Cluster) -> Vec<u8> {
        let mut bytes = wire::encode(&(PREFIX, self));
        bytes.extend(cluster.tag(&bytes));
        bytes
    }

    pub(crate) fn decode(cluster: &Cluster, datagram: &[u8]) -> Option<Probe> {
        // Most datagrams are not probes, so check the prefix before the tag.
        datagram.strip_prefix(&PREFIX)?;
        postcard::from_bytes(cluster.verify(datagram)?.strip_prefix(&PREFIX)?).ok()
    }
}

/// The synchronization state of one node. All times are in nanoseconds on the node's monotonic
/// clock.
pub(crate) struct ClockSync {
    me: NodeId,
    peers: Vec<NodeId>,
    scenario: u64,
    /// The peers whose last probe was for a different scenario.
    mismatched: BTreeSet<NodeId>,
    /// The peers from whose addresses a datagram failed authentication.
    pub(crate) unauthenticated: BTreeSet<NodeId>,
    nonce: u64,
    /// The best estimate of time zero.
    estimate: Option<(i64, Alignment)>,
    /// Whether the node has been in a run before.
    pub(crate) is_rejoining: bool,
    /// The time at which the estimate becomes final.
    final_at: i64,
    /// The time of the last probe from each peer that waits for a new run.
    waiting: BTreeMap<NodeId, i64>,
    next_probe_at: i64,
    outbound: Vec<Probe>,
    read_clock: fn() -> i64,
}

impl ClockSync {
    pub(crate) fn new(me: NodeId, nodes: usize, scenario: u64, nonce: u64) -> ClockSync {
        let peers = (0..).take(nodes).map(NodeId).filter(|node| *node != me);
        ClockSync {
            me,
            peers: peers.collect(),
            scenario,
            mismatched: BTreeSet::new(),
            unauthenticated: BTreeSet::new(),
            nonce,
            estimate: None,
            is_rejoining: false,
            final_at: i64::MAX,
            waiting: BTreeMap::new(),
            next_probe_at: i64::MIN,
            outbound: Vec::new(),
            read_clock: monotonic_time,
        }
    }

    /// Queues the probes that are due. Returns the clock once it is final.
    pub(crate) fn poll(&mut self) -> Option<(Clock, Alignment)> {
        let now = (self.read_clock)();
        self.waiting.retain(|_, seen_at| now - *seen_at < PEER_TIMEOUT);
        if self.me == NodeId(0) && !self.is_in_run() && self.missing_peers().all.is_empty() {
            let alignment = Alignment { run: self.nonce, error: SimDuration::ZERO };
            self.adopt(now + LEAD_TIME, alignment, now);
        }
        if let Some((epoch, alignment)) = self.estimate
            && now >= self.final_at
        {
            return Some((Clock::from_monotonic_epoch(epoch), alignment));
        }
        if now >= self.next_probe_at {
            self.next_probe_at = now + PROBE_INTERVAL_MS * MILLISECOND;
            let is_in_run = self.is_in_run();
            self.outbound.extend(self.peers.iter().map(|to| Probe {
                from: self.me,
                to: *to,
                scenario: self.scenario,
                nonce: self.nonce,
                requested_at: now,
                kind: ProbeKind::Request { is_in_run },
            }));
        }
        None
    }

    /// Returns the peers that this node is still waiting for.
    pub(crate) fn missing_peers(&self) -> MissingPeers {
        let is_missing =
            |peer: &NodeId| self.estimate.is_none() && !self.waiting.contains_key(peer);
        MissingPeers {
            all: self.peers.iter().copied().filter(is_missing).collect(),
            mismatched: self.mismatched.iter().copied().filter(is_missing).collect(),
            unauthenticated: self.unauthenticated.iter().copied().filter(is_missing).collect(),
        }
    }

    /// Returns whether a peer has responded with the time of the run.
    pub(crate) const fn has_estimate(&self) -> bool {
        self.estimate.is_some()
    }

    const fn is_in_run(&self) -> bool {
        self.is_rejoining || self.has_estimate()
    }

    /// Takes `clock` as the time of the run.
    pub(crate) fn assume(&mut self, clock: Clock, alignment: Alignment) {
        self.estimate = Some((clock.monotonic_epoch(), alignment));
        self.final_at = (self.read_clock)();
    }

    pub(crate) fn receive(&mut self, probe: Probe) {
        if probe.to != self.me || !self.peers.contains(&probe.from) {
            return;
        }
        let now = (self.read_clock)();
        let is_mismatched = probe.scenario != self.scenario;
        if is_mismatched {
            self.mismatched.insert(probe.from)
        } else {
            self.mismatched.remove(&probe.from)
        };
        match (probe.kind, self.estimate) {
            (ProbeKind::Request { .. }, Some((epoch, alignment))) => self.outbound.push(Probe {
                from: self.me,
                to: probe.from,
                scenario: self.scenario,
                kind: ProbeKind::Response { time: now.saturating_sub(epoch), alignment },
                ..probe
            }),
            _ if is_mismatched => (),
            (ProbeKind::Request { is_in_run: false }, None) => {
                self.waiting.insert(probe.from, now);
            }
            (ProbeKind::Response { time, alignment }, best)
                if probe.nonce == self.nonce && now < self.final_at =>
            {
                let half_round_trip =
                    SimDuration::from_nanos(now.abs_diff(probe.requested_at).div_ceil(2));
                let error = alignment.error.saturating_add(half_round_trip);
                if best.is_none_or(|(_, best)| best.run == alignment.run && error < best.error) {
                    let epoch = now.midpoint(probe.requested_at).saturating_sub(time);
                    self.adopt(epoch, Alignment { error, ..alignment }, now);
                }
            }
            (ProbeKind::Request { .. } | ProbeKind::Response { .. }, _) => (),
        }
    }

    pub(crate) fn take_outbound(&mut self) -> Vec<Probe> {
        std::mem::take(&mut self.outbound)
    }

    fn adopt(&mut self, epoch: i64, alignment: Alignment, now: i64) {
        if self.estimate.replace((epoch, alignment)).is_none() {
            self.final_at = if epoch > now { epoch - SETUP_TIME } else { now + SETUP_TIME };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    thread_local!(static LOCAL_TIME: Cell<i64> = const { Cell::new(0) });

    /// Three nodes with unrelated clocks start at different times, on a lossy network with
    /// asymmetric delays.
    #[test]
    fn clocks_agree_within_their_errors() {
        for seed in 0..30 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let offsets = [(); 3].map(|()| rng.random_range(0..1_i64 << 40));
            let starts = [(); 3].map(|()| rng.random_range(0..3_000));
            let mut nodes = [0, 1, 2].map(|id| ClockSync {
                read_clock: || LOCAL_TIME.get(),
                ..ClockSync::new(NodeId(id), 3, 0, id.into())
            });
            let mut in_flight = Vec::<(i64, Probe)>::new();
            let mut finished = [false; 3];
            for now in 0..6_000 {
                for (id, node) in nodes.iter_mut().enumerate() {
                    LOCAL_TIME.set(now * MILLISECOND + offsets[id]);
                    let arrived: Vec<_> = in_flight
                        .extract_if(.., |(at, it)| *at <= now && it.to.index() == id)
                        .collect();
                    if now < starts[id] {
                        continue;
                    }
                    arrived.into_iter().for_each(|(_, probe)| node.receive(probe));
                    finished[id] = finished[id] || node.poll().is_some();
                    for probe in node.take_outbound() {
                        let delay =
                            rng.random_range(1..20) + if probe.to > probe.from { 30 } else { 0 };
                        in_flight.extend(rng.random_bool(0.7).then_some((now + delay, probe)));
                    }
                }
            }
            assert_eq!(finished, [true; 3], "seed {seed}");
            let [zero, others @ ..] = [0, 1, 2].map(|id| {
                let (epoch, alignment) = nodes[id].estimate.unwrap();
                (epoch - offsets[id], alignment)
            });
            assert!(starts.iter().all(|start| start * MILLISECOND < zero.0), "seed {seed}");
            for (epoch, alignment) in others {
                assert_eq!(alignment.run, zero.1.run);
                assert!(epoch.abs_diff(zero.0) <= alignment.error.as_nanos(), "seed {seed}");
                assert!(alignment.error < SimDuration::from_millis(40), "seed {seed}");
            }
        }
    }

    #[test]
    fn a_peer_with_another_scenario_is_not_ready() {
        let [mut first, mut second] = [0, 1].map(|id| ClockSync::new(NodeId(id), 2, id.into(), 7));
        second.poll();
        second.take_outbound().into_iter().for_each(|it| first.receive(it));
        first.poll();
        assert_eq!(first.missing_peers().mismatched, [NodeId(1)]);
    }
}
