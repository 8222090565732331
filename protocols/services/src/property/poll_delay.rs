//! The `poll_delay` metric.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::property::{Column, Measurement, Moment, Operations, RunEnd, Sample};
use kernel::time::SimTime;
use rpc::Executed;

use crate::{Operation, Reply, Request};

/// The time from each write until a poller fetches it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct PollDelay {
    /// The latest version of each row, by primary and key.
    rows: BTreeMap<(NodeId, u64), u64>,
    /// The true time of each write whose version differs from it, as with a skewed clock.
    write_times: BTreeMap<(NodeId, u64), SimTime>,
    /// The primary whose changes each node has last requested.
    sources: BTreeMap<NodeId, NodeId>,
    /// The latest version that each poller has fetched.
    cursors: BTreeMap<NodeId, u64>,
    pub(super) delays: Operations<()>,
}

impl PollDelay {
    pub(super) fn on_executed(
        &mut self,
        now: SimTime,
        primary: NodeId,
        executed: &Executed<Request, Reply>,
    ) {
        match (&executed.request.operation, &executed.reply) {
            (Operation::Write, &Reply::Row(number)) => {
                // A node reports its last write again when it restarts.
                let is_new =
                    self.rows.insert((primary, executed.request.key), number) != Some(number);
                if is_new && number != now.as_nanos() {
                    self.write_times.insert((primary, number), now);
                }
            }
            (Operation::Changes(_), _) => _ = self.sources.insert(executed.key.client, primary),
            _ => (),
        }
    }

    pub(super) fn on_polled(&mut self, now: Moment, poller: NodeId, number: u64) {
        let cursor = self.cursors.entry(poller).or_default();
        *cursor = number.max(*cursor);
        self.delays.record(self.written_at(poller, number).min(now.at), now, [Sample::Elapsed]);
    }

    fn written_at(&self, poller: NodeId, number: u64) -> SimTime {
        let time =
            self.sources.get(&poller).and_then(|primary| self.write_times.get(&(*primary, number)));
        time.copied().unwrap_or(SimTime::from_nanos(number))
    }

    /// Returns the delays, and the rows that a poller has yet to fetch.
    pub(super) fn measurements(&self, name: &'static str, end: &RunEnd) -> Vec<Measurement> {
        let unfetched = self.cursors.iter().flat_map(|(poller, cursor)| {
            let rows = self.rows.iter().filter(move |((primary, _), number)| {
                *number > cursor && self.sources.get(poller) == Some(primary)
            });
            rows.map(|(_, number)| self.written_at(*poller, *number))
        });
        self.delays.measure([(name, Column::Latency)], unfetched, end)
    }
}
