//! Asynchronous replication from the primary of a shard to its read replicas.
//!
//! The primary pushes each write. It also asks every replica for its position until the replica has
//! applied all writes, and resends what the replica has missed. The log is compacted: it has only
//! the latest version of each row.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::ops::Range;

use kernel::prelude::*;
use kernel::random::Sampler;
use rpc::IdempotencyKey;

use super::{Instance, send};
use crate::message::{Control, Timer};
use crate::{Operation, Request, Table};

/// The interval at which the primary asks lagging replicas for their position.
const PROBE_INTERVAL: SimDuration = SimDuration::from_millis(200);
/// The maximum number of rows in one message.
const BATCH_ROWS: u32 = 50;

/// The volatile replication state of a database node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Replication {
    /// The latest version that the primary has pushed, or that a replica has received without a
    /// gap.
    position: u64,
    /// Primary: the latest version that each replica is known to have applied.
    applied: BTreeMap<NodeId, u64>,
    is_probing: bool,
    /// Replica: the rows that have not been applied yet, each with its due time.
    pending: VecDeque<(LocalTime, u64, u64)>,
}

impl Instance {
    fn table(&self) -> &Table {
        self.executor.state.service_state()
    }

    /// Starts replication from the durable state.
    pub(super) fn start_replication(&mut self, shard: Range<u32>, fx: &mut impl Effects<Self>) {
        self.replication =
            Replication { position: self.table().latest(), ..Replication::default() };
        if fx.me().0 == shard.start {
            self.probe(shard, fx);
        }
    }

    /// Pushes the primary's new writes to its replicas.
    pub(super) fn push_writes(&mut self, shard: Range<u32>, fx: &mut impl Effects<Self>) {
        let after = self.replication.position;
        let latest = self.table().latest();
        if fx.me().0 != shard.start || after == latest {
            return;
        }
        for replica in shard.skip(1) {
            self.send_rows(NodeId(replica), after, BATCH_ROWS, fx);
        }
        self.replication.position = latest;
        if !core::mem::replace(&mut self.replication.is_probing, true) {
            fx.arm(Timer::Replication, PROBE_INTERVAL);
        }
    }

    fn send_rows(&self, to: NodeId, after: u64, limit: u32, fx: &mut impl Effects<Self>) {
        let rows = self.table().changes(after, limit);
        let latest = self.table().latest();
        send(to, Control::Replicate { after, rows, latest }, fx);
    }

    fn probe(&mut self, shard: Range<u32>, fx: &mut impl Effects<Self>) {
        let latest = self.table().latest();
        let applied = &self.replication.applied;
        let replicas = shard.skip(1).map(NodeId);
        let lagging: Vec<NodeId> = replicas
            .filter(|replica| applied.get(replica).copied().unwrap_or(0) < latest)
            .collect();
        self.replication.is_probing = !lagging.is_empty();
        if self.replication.is_probing {
            fx.arm(Timer::Replication, PROBE_INTERVAL);
        }
        for replica in lagging {
            self.send_rows(replica, latest, 0, fx);
        }
    }

    pub(super) fn on_replication_timer(&mut self, shard: Range<u32>, fx: &mut impl Effects<Self>) {
        if fx.me().0 == shard.start { self.probe(shard, fx) } else { self.apply_due(fx) }
    }

    /// Handles a message from another node of the shard whose primary is `primary`.
    pub(super) fn on_replication(
        &mut self,
        Arrival { from, msg }: Arrival<Control>,
        primary: NodeId,
        lag: &Sampler,
        fx: &mut impl Effects<Self>,
    ) {
        let state = &mut self.replication;
        match msg {
            Control::Position { received, applied } if fx.me() == primary => {
                state.applied.insert(from, applied);
                if received < self.table().latest() {
                    self.send_rows(from, received, BATCH_ROWS, fx);
                    if !core::mem::replace(&mut self.replication.is_probing, true) {
                        fx.arm(Timer::Replication, PROBE_INTERVAL);
                    }
                }
            }
            Control::Replicate { after, rows, latest } if from == primary => {
                let is_probe = rows.is_empty();
                let was_idle = state.pending.is_empty();
                let before = state.position;
                for (key, version) in rows {
                    if after <= before && version > state.position {
                        let due = fx.monotonic().after(fx.draw("lag", lag));
                        state.pending.push_back((due, key, version));
                        state.position = version;
                    }
                }
                // A duplicate gets no response, so that only one sequence of batches continues.
                let received = state.position;
                if is_probe || (received > before && received < latest) {
                    self.report_position(from, fx);
                }
                if was_idle {
                    self.apply_due(fx);
                }
            }
            _ => fx.mark("rpc_message_rejected"),
        }
    }

    /// Sends the position of this read replica to its primary.
    pub(super) fn report_position(&self, primary: NodeId, fx: &mut impl Effects<Self>) {
        let received = self.replication.position;
        let applied = self.table().latest();
        send(primary, Control::Position { received, applied }, fx);
    }

    /// Applies the rows whose lag has passed, in order.
    fn apply_due(&mut self, fx: &mut impl Effects<Self>) {
        let now = fx.monotonic();
        while let Some(&(due, key, version)) = self.replication.pending.front() {
            if due > now {
                return fx.arm(Timer::Replication, due.since(now));
            }
            self.replication.pending.pop_front();
            let request = Request {
                endpoint: self.service().name.clone(),
                key,
                size: 0,
                operation: Operation::Replicate(version),
            };
            let call = IdempotencyKey { client: fx.me(), incarnation: 0, seq: 0, subcall: 0 };
            self.executor.execute(call, request, 0, fx);
        }
    }
}
