//! A fully replicated last-writer-wins (LWW) register.
//!
//! Sources: Johnson and Thomas, RFC 677 (1975), for clock timestamps; Parker et al. 1983 for
//! version vectors; Kulkarni et al. 2014 for hybrid logical clocks.
//!
//! * Works over any link. Provides a register.
//! * Cost: N−1 messages per write, and none per read. A write completes immediately, and is visible
//!   at other replicas after one message delay.
//! * Fault model: any number of crashes, because no process waits for another. Replicas converge
//!   only if the link delivers every update, because this layer does not retransmit. A restarted
//!   replica is empty until the next write.
//!
//! # Limitations
//!
//! * With wall clocks, a write is silently dropped if the writer's clock is behind the timestamp of
//!   the stored value. After a process's clock is set back, all of its writes are dropped until the
//!   clock catches up.
//! * With hybrid logical clocks, the order of writes respects causality, but one of two concurrent
//!   writes is lost.
//! * Version vectors lose no writes, but the reader must merge concurrent values.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::marker::PhantomData;

use clocks::{Clock, HybridClock, HybridTime, VersionVector};
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use super::timestamp::{Timestamp, TimestampKind};
use crate::{Register, RegisterOperation, Reply};

/// The message that replicates a write to another replica.
#[payload]
#[display("Update{{{value} {timestamp}}}")]
pub struct Update<V> {
    /// The timestamp of the write.
    pub timestamp: Timestamp,
    /// The written value.
    pub value: V,
}

/// A replica of a last-writer-wins register.
///
/// Marks:
/// * `stale_write_ignored`: a local write was older than the stored value.
/// * `older_update_dropped`: a remote write was older than the stored value.
/// * `siblings_kept`: the replica stores concurrent values.
/// * `timestamp_rejected`: the timestamp of an update was malformed, of the wrong kind or too far
///   ahead.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LastWriterWins<V, Q> {
    timestamp_kind: TimestampKind,
    hybrid_clock: HybridClock,
    /// The stored writes, sorted. With clock timestamps, at most one write is stored. With version
    /// vectors, one write is stored per sibling.
    stored_writes: Vec<Update<V>>,
    link: PhantomData<fn() -> Q>,
}

impl<V, Q> LastWriterWins<V, Q> {
    /// Creates a replica with no value. All replicas of a register must use the same kind of
    /// timestamp.
    #[must_use]
    pub const fn new(timestamp_kind: TimestampKind) -> Self {
        LastWriterWins {
            timestamp_kind,
            hybrid_clock: HybridClock::new(),
            stored_writes: Vec::new(),
            link: PhantomData,
        }
    }
}

impl<V: Payload, Q: AtLeast<FairLoss>> Protocol for LastWriterWins<V, Q> {
    type Offers = Register<V>;
    type Needs = Link<Update<V>, Q>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(RegisterOperation::Write(value)) => self.on_write(value, fx),
            Event::Request(RegisterOperation::Read(id)) => {
                fx.indicate(Reply::Value(id, self.values()))
            }
            Event::Indication(Arrival { msg, .. }) => self.on_update(msg, fx),
        }
    }
}

impl<V: Payload, Q: AtLeast<FairLoss>> LastWriterWins<V, Q> {
    fn on_write(&mut self, value: V, fx: &mut impl Effects<Self>) {
        let timestamp = self.next_timestamp(fx);
        let update = Update { timestamp, value };
        if !self.store_if_newer(update.clone(), fx) {
            // The write still reports success. According to the timestamps, a newer write has
            // simply replaced it.
            fx.mark("stale_write_ignored");
        }
        fx.send(Group::Others, update.clone());
        fx.indicate(Reply::Wrote(update.value));
    }

    fn on_update(&mut self, update: Update<V>, fx: &mut impl Effects<Self>) {
        if update.timestamp.kind() != self.timestamp_kind || !update.timestamp.is_well_formed() {
            fx.mark("timestamp_rejected");
            return;
        }
        if let Timestamp::Hybrid { time_ns, count, writer: node } = update.timestamp {
            let remote_time = HybridTime { time_ns, count, node };
            if self.hybrid_clock.is_too_far_ahead(&remote_time, || fx.now()) {
                return fx.mark("timestamp_rejected");
            }
            let me = fx.me();
            self.hybrid_clock.receive(me, &remote_time, || fx.now());
        }
        let is_duplicate = self.stored_writes.contains(&update);
        if !is_duplicate && !self.store_if_newer(update, fx) {
            fx.mark("older_update_dropped");
        }
    }

    /// Returns the timestamp for a new local write.
    fn next_timestamp(&mut self, fx: &mut impl Effects<Self>) -> Timestamp {
        let node = fx.me();
        match self.timestamp_kind {
            TimestampKind::Wall => Timestamp::Wall { time_ns: fx.now().as_nanos(), writer: node },
            TimestampKind::Hybrid => {
                let HybridTime { time_ns, count, node } = self.hybrid_clock.tick(node, || fx.now());
                Timestamp::Hybrid { time_ns, count, writer: node }
            }
            TimestampKind::VersionVector => {
                let mut version = VersionVector::new();
                for update in &self.stored_writes {
                    if let Timestamp::VersionVector(stored_version) = &update.timestamp {
                        version.merge(stored_version);
                    }
                }
                version.record_write(node);
                Timestamp::VersionVector(version)
            }
        }
    }

    /// Stores a write and removes older ones. Returns `false` if a stored write is at least as new.
    fn store_if_newer(&mut self, update: Update<V>, fx: &mut impl Effects<Self>) -> bool {
        let order = |left: &Update<V>, right: &Update<V>| {
            // Two writes by one process have equal timestamps if its clock has not advanced. The
            // larger value wins.
            match left.timestamp.compare(&right.timestamp) {
                Some(Ordering::Equal) => Some(left.value.cmp(&right.value)),
                ordering => ordering,
            }
        };
        if self
            .stored_writes
            .iter()
            .any(|stored| order(stored, &update).is_some_and(Ordering::is_ge))
        {
            return false;
        }
        let previous_values = self.values();
        self.stored_writes.retain(|stored| order(stored, &update) != Some(Ordering::Less));
        let index = self.stored_writes.partition_point(|stored| *stored < update);
        self.stored_writes.insert(index, update);
        if self.stored_writes.len() > 1 {
            fx.mark("siblings_kept");
        }
        let current_values = self.values();
        if current_values != previous_values {
            fx.indicate(Reply::Changed(current_values));
        }
        true
    }

    fn values(&self) -> Vec<V> {
        let mut current_values: Vec<V> =
            self.stored_writes.iter().map(|stored| stored.value.clone()).collect();
        current_values.sort();
        current_values.dedup();
        current_values
    }
}

/// The settings of `LastWriterWins`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    stale_write_ignored = "a local write was older than the stored value and had no effect",
    older_update_dropped = "an update was older than the stored value and was dropped",
    siblings_kept = "a node kept the values of concurrent writes as siblings",
    timestamp_rejected = "an update had an invalid timestamp, or one beyond `max_offset`"
)]
#[settings(validate = Self::validate)]
pub struct LastWriterWinsSettings {
    /// Timestamps that order writes: wall clocks, hybrid logical clocks, or version vectors.
    #[setting(default = Wall, vary = [Hybrid])]
    timestamps: TimestampKind,
    /// Maximum time by which a received hybrid timestamp may be ahead of the wall clock. Default:
    /// unlimited.
    #[setting(positive)]
    max_offset: Option<SimDuration>,
}

impl LastWriterWinsSettings {
    fn validate(&self, reader: &dyn Reader) {
        if self.max_offset.is_some() && self.timestamps != TimestampKind::Hybrid {
            let title = "only hybrid logical clocks have a maximum offset";
            reader.error(ErrorKind::OutOfRange, "max_offset", title, "use `timestamps: Hybrid`");
        }
    }
}

impl ProtocolSpec for LastWriterWinsSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LastWriterWins",
        description: "eventually consistent last-writer-wins (LWW) register",
        messages: MessageComplexity::Approximate("n-1 per write"),
        source: "RFC 677; Kulkarni et al. 2014",
        layers: &["LastWriterWins"],
        fault_free_only: &["convergence"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Register<Text>;
    type Links = FairLoss;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultAssumptions::default().exclude_if(
            self.timestamps == TimestampKind::Wall || self.max_offset.is_some(),
            FaultFamily::Clocks,
            "wall-clock timestamps and `max_offset` assume synchronized clocks",
        )
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        LastWriterWins {
            hybrid_clock: HybridClock::new().with_max_offset(self.max_offset),
            ..LastWriterWins::new(self.timestamps)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;
    use kernel::test_harness::TestHarness;
    use kernel::wire;

    type Replica = LastWriterWins<u8, FairLoss>;

    fn replica(timestamp_kind: TimestampKind) -> TestHarness<Replica> {
        TestHarness::new(LastWriterWins::new(timestamp_kind))
    }

    fn set_clock(harness: &mut TestHarness<Replica>, now_ns: i64) -> &mut TestHarness<Replica> {
        harness.env().now = LocalTime::from_nanos(now_ns);
        harness
    }

    fn write(harness: &mut TestHarness<Replica>, value: u8) -> Vec<Effect<Replica>> {
        harness.request(RegisterOperation::Write(value)).effects()
    }

    fn receive(
        harness: &mut TestHarness<Replica>,
        timestamp: Timestamp,
        value: u8,
    ) -> Vec<Effect<Replica>> {
        let from = NodeId(1);
        let msg = Update { timestamp, value };
        harness.indication(Arrival { from, msg }).effects()
    }

    fn wall_timestamp(time_ns: i64, writer: u32) -> Timestamp {
        let writer = NodeId(writer);
        Timestamp::Wall { time_ns, writer }
    }

    fn hybrid_timestamp(time_ns: i64, count: u32, writer: u32) -> Timestamp {
        let writer = NodeId(writer);
        Timestamp::Hybrid { time_ns, count, writer }
    }

    fn version(writes: &[u32]) -> Timestamp {
        let mut version = VersionVector::new();
        writes.iter().for_each(|node| version.record_write(NodeId(*node)));
        Timestamp::VersionVector(version)
    }

    fn changed_effect(current_values: &[u8]) -> Effect<Replica> {
        Effect::Indicate(Reply::Changed(current_values.to_vec()))
    }

    fn send_effect(timestamp: Timestamp, value: u8) -> Effect<Replica> {
        let msg = Update { timestamp, value };
        Effect::Request(Transmit { to: Group::Others, msg })
    }

    fn write_ack_effect(value: u8) -> Effect<Replica> {
        Effect::Indicate(Reply::Wrote(value))
    }

    #[test]
    fn write_is_applied_broadcast_and_acknowledged() {
        let mut harness = replica(TimestampKind::Wall);
        let effects = write(set_clock(&mut harness, 5), 7);
        assert_eq!(
            effects,
            [changed_effect(&[7]), send_effect(wall_timestamp(5, 0), 7), write_ack_effect(7)]
        );
        let read = harness.request(RegisterOperation::Read(crate::ReadId::default())).effects();
        assert_eq!(read, [Effect::Indicate(Reply::Value(crate::ReadId::default(), vec![7]))]);
    }

    /// Process 0 receives a write from process 1 with a timestamp that is ahead of the local clock.
    #[test]
    fn wall_clock_silently_drops_write_with_older_timestamp() {
        let mut harness = replica(TimestampKind::Wall);
        assert_eq!(receive(&mut harness, wall_timestamp(1_000, 1), 7), [changed_effect(&[7])]);
        let effects = write(set_clock(&mut harness, 700), 8);
        assert_eq!(effects, [send_effect(wall_timestamp(700, 0), 8), write_ack_effect(8)]);
        assert_eq!(harness.marks(), ["stale_write_ignored"]);
        assert_eq!(
            receive(&mut harness, wall_timestamp(1_000, 0), 9),
            [],
            "the process ID should break the tie"
        );
        assert_eq!(harness.marks(), ["older_update_dropped"]);
        assert_eq!(receive(&mut harness, wall_timestamp(1_000, 2), 9), [changed_effect(&[9])]);
        assert_eq!(
            receive(&mut harness, wall_timestamp(1_000, 2), 9),
            [],
            "a duplicate update is ignored"
        );
        assert_eq!(harness.marks(), [""; 0]);
    }

    /// Timestamps keep increasing even if the wall clock is behind or is set back.
    #[test]
    fn hybrid_clock_orders_write_after_observed_writes() {
        let mut harness = replica(TimestampKind::Hybrid);
        assert_eq!(receive(&mut harness, hybrid_timestamp(1_000, 2, 1), 7), [changed_effect(&[7])]);
        // The logical counter is 2 in the message, 3 after receiving it, and 4 for the write.
        let timestamp = hybrid_timestamp(1_000, 4, 0);
        let effects = write(set_clock(&mut harness, 700), 8);
        assert_eq!(effects, [changed_effect(&[8]), send_effect(timestamp, 8), write_ack_effect(8)]);
        let effects = write(set_clock(&mut harness, 400), 9);
        assert_eq!(effects[1], send_effect(hybrid_timestamp(1_000, 5, 0), 9));
        let effects = write(set_clock(&mut harness, 1_001), 10);
        assert_eq!(effects[1], send_effect(hybrid_timestamp(1_001, 0, 0), 10));
        assert_eq!(harness.marks(), [""; 0]);
    }

    #[test]
    fn version_vectors_keep_siblings_until_superseded() {
        let mut harness = replica(TimestampKind::VersionVector);
        assert_eq!(write(&mut harness, 8)[1], send_effect(version(&[0]), 8));
        let on_concurrent_write = receive(&mut harness, version(&[1]), 7);
        assert_eq!(on_concurrent_write, [changed_effect(&[7, 8])]);
        assert_eq!(harness.marks(), ["siblings_kept"]);
        let timestamp = version(&[0, 0, 1]);
        let effects = write(&mut harness, 9);
        assert_eq!(effects, [changed_effect(&[9]), send_effect(timestamp, 9), write_ack_effect(9)]);
        assert_eq!(
            receive(&mut harness, version(&[1]), 7),
            [],
            "this write was already superseded"
        );
        assert_eq!(harness.marks(), ["older_update_dropped"]);
        assert_eq!(
            receive(&mut harness, version(&[2]), 9),
            [],
            "a sibling with an equal value does not change the content"
        );
        assert_eq!(harness.marks(), ["siblings_kept"]);
    }

    #[test]
    fn rejects_malformed_and_mismatched_timestamps() {
        let mut harness = replica(TimestampKind::VersionVector);
        assert_eq!(receive(&mut harness, wall_timestamp(1, 1), 7), []);
        let duplicate_entries = [(NodeId(1), 1), (NodeId(1), 2)];
        let malformed = wire::decode(&wire::encode(&duplicate_entries.to_vec()))
            .expect("the bytes should decode as a version vector");
        assert_eq!(receive(&mut harness, Timestamp::VersionVector(malformed), 7), []);
        assert_eq!(harness.marks(), ["timestamp_rejected", "timestamp_rejected"]);
    }
}
