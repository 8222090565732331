//! The table of operations, which supplies the latencies and ratios of a port.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::iter::once;

use super::{Column, MeasuredValue, Measurement, Moment, Observation, RunEnd, Sample, Totals};
use crate::histogram::Histogram;
use crate::id::NodeId;
use crate::port::Port;
use crate::time::SimTime;

/// A table of operations with the key `K` and `N` metrics.
///
/// It has one row for each open operation, and the totals of the ended ones for each time window.
/// An operation belongs to the window in which it started. A run continues after its stop time
/// while operations are open, and an assertion is decided only if those that stay open cannot
/// change its result.
///
/// ```
/// use stormglass::kernel::id::NodeId;
/// use stormglass::kernel::property::{Moment, Operations, Sample};
/// use stormglass::kernel::time::SimTime;
///
/// let mut calls = Operations::<&str>::default();
/// calls.start("a", NodeId(0), SimTime::ZERO);
/// let now = Moment { at: SimTime::from_nanos(5), event: 2 };
/// assert!(calls.end(&"a", now, [Sample::Elapsed]));
/// assert!(!calls.end(&"a", now, [Sample::Elapsed]), "a repeated report changes nothing");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Operations<K, const N: usize = 1> {
    /// The oldest open operation with each key, and any later ones.
    open: BTreeMap<K, (Row, VecDeque<Row>)>,
    /// The start and the totals of each window, in ascending order. The first window starts at time
    /// zero.
    windows: Vec<(SimTime, [Totals; N])>,
    /// The clients whose operations are ignored.
    untrusted: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Row {
    client: Option<NodeId>,
    start: SimTime,
}

impl<K, const N: usize> Default for Operations<K, N> {
    fn default() -> Self {
        let windows = vec![(SimTime::ZERO, std::array::from_fn(|_| Totals::default()))];
        Operations { open: BTreeMap::new(), windows, untrusted: BTreeSet::new() }
    }
}

impl<K: Ord, const N: usize> Operations<K, N> {
    /// Processes the windows and faults of the run. Call it for every observation.
    ///
    /// A crash abandons the operations of that client. Those of a client that becomes Byzantine
    /// fail, and its later ones are ignored.
    pub fn observe<P: Port>(&mut self, moment: Moment, observation: &Observation<'_, P>) {
        match *observation {
            Observation::WindowStart(at) => {
                if let Err(index) = self.windows.binary_search_by_key(&at, |it| it.0) {
                    self.windows.insert(index, (at, std::array::from_fn(|_| Totals::default())));
                }
            }
            Observation::Crashed(node, _) => self.abandon(node, moment),
            Observation::Byzantine(node) => {
                self.untrusted.insert(node);
                self.end_client(node, moment, Sample::Failed);
            }
            _ => (),
        }
    }

    /// Abandons the open operations of a client that has lost them.
    pub fn abandon(&mut self, client: NodeId, moment: Moment) {
        self.end_client(client, moment, Sample::Abandoned);
    }

    fn end_client(&mut self, client: NodeId, moment: Moment, sample: Sample) {
        for start in self.remove_client(client) {
            self.record(start, moment, [sample; N]);
        }
    }

    /// Removes the open operations of a client, and returns their starts.
    fn remove_client(&mut self, client: NodeId) -> Vec<SimTime> {
        let mut removed = Vec::new();
        self.open.retain(|_, (oldest, later)| {
            let (own, others): (VecDeque<Row>, _) =
                once(*oldest).chain(later.drain(..)).partition(|it| it.client == Some(client));
            removed.extend(own.iter().map(|it| it.start));
            *later = others;
            later.pop_front().map(|next| *oldest = next).is_some()
        });
        removed
    }

    /// Starts an operation, unless one with this key is open. `client` is `None` if no crash can
    /// end the operation.
    pub fn start(&mut self, key: K, client: impl Into<Option<NodeId>>, at: SimTime) {
        if let Some(row) = self.new_row(client.into(), at) {
            self.open.entry(key).or_insert((row, VecDeque::new()));
        }
    }

    /// Starts an operation, even if others with this key are open. They end in the order in which
    /// they started.
    pub fn start_another(&mut self, key: K, client: impl Into<Option<NodeId>>, at: SimTime) {
        let Some(row) = self.new_row(client.into(), at) else {
            return;
        };
        match self.open.entry(key) {
            Entry::Vacant(entry) => _ = entry.insert((row, VecDeque::new())),
            Entry::Occupied(entry) => entry.into_mut().1.push_back(row),
        }
    }

    /// Returns the row of a new operation, unless its client is ignored.
    fn new_row(&self, client: Option<NodeId>, start: SimTime) -> Option<Row> {
        client.is_none_or(|it| !self.untrusted.contains(&it)).then_some(Row { client, start })
    }

    /// Ends an operation with one sample for each metric. Returns whether it was open.
    pub fn end(&mut self, key: &K, moment: Moment, samples: [Sample; N]) -> bool {
        self.cancel(key).map(|start| self.record(start, moment, samples)).is_some()
    }

    /// Removes an open operation without a sample, and returns its start.
    pub fn cancel(&mut self, key: &K) -> Option<SimTime> {
        let (key, (oldest, mut later)) = self.open.remove_entry(key)?;
        if let Some(next) = later.pop_front() {
            self.open.insert(key, (next, later));
        }
        Some(oldest.start)
    }

    /// Adds the samples of an operation that the caller has tracked itself.
    #[inline]
    pub fn record(&mut self, start: SimTime, end: Moment, samples: [Sample; N]) {
        for (totals, sample) in window(&mut self.windows, start).iter_mut().zip(samples) {
            totals.add(start, end, sample);
        }
    }

    /// Returns the start of an open operation.
    #[must_use]
    pub fn start_of(&self, key: &K) -> Option<SimTime> {
        self.open.get(key).map(|(oldest, _)| oldest.start)
    }

    /// Returns the number of keys with an open operation.
    #[must_use]
    pub fn open_count(&self) -> usize {
        self.open.len()
    }

    /// Returns the totals of the ended operations for each metric.
    #[must_use]
    pub fn totals(&self) -> [Totals; N] {
        std::array::from_fn(|index| Totals::sum(self.windows.iter().map(|it| &it.1[index])))
    }

    /// Returns the measurements of the metrics, given their names and kinds. `also_open` has the
    /// start of each open operation that the caller tracks itself.
    pub fn measure(
        &self,
        columns: [(&'static str, Column); N],
        also_open: impl IntoIterator<Item = SimTime>,
        end: &RunEnd,
    ) -> Vec<Measurement> {
        let mut windows = self.windows.clone();
        let rows = self.open.values().flat_map(|(oldest, later)| once(oldest).chain(later));
        for start in rows.map(|it| it.start).chain(also_open) {
            for (totals, (_, column)) in window(&mut windows, start).iter_mut().zip(columns) {
                totals.add_open(column, start, end);
            }
        }
        let mut measurements = Vec::new();
        for (index, (name, column)) in columns.into_iter().enumerate() {
            let of_column =
                windows.iter_mut().map(|(at, all)| (*at, std::mem::take(&mut all[index])));
            measurements.extend(measure_column(name, column, of_column.collect()));
        }
        measurements
    }
}

/// Returns the totals of the window that contains `start`.
fn window<T>(windows: &mut [(SimTime, T)], start: SimTime) -> &mut T {
    &mut windows[windows.partition_point(|it| it.0 <= start) - 1].1
}

/// Returns the value of a metric so far, if it has one, and its totals by window.
fn measure_column(
    name: &'static str,
    column: Column,
    mut windows: Vec<(SimTime, Totals)>,
) -> impl Iterator<Item = Measurement> {
    if !matches!(column, Column::Latency | Column::SuccessRatio) {
        windows.iter_mut().for_each(|it| it.1.abandoned = Histogram::new());
    }
    if !matches!(column, Column::Latency | Column::Durations) {
        windows.iter_mut().for_each(|it| it.1.failed = Histogram::new());
    }
    let sum = Totals::sum(windows.iter().map(|it| &it.1));
    let (numerator, denominator) = sum.current_ratio();
    let so_far = match column {
        Column::Latency | Column::Durations => {
            Some(Measurement { name, value: MeasuredValue::Durations(sum.durations), period: None })
        }
        _ => Measurement::ratio(name, numerator, denominator),
    };
    so_far.into_iter().chain([Measurement {
        name,
        value: MeasuredValue::Windows(windows),
        period: None,
    }])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_keys_end_in_order_and_a_crash_abandons_only_its_client() {
        let mut table = Operations::<char>::default();
        let at = SimTime::from_nanos;
        for (start, client) in [(1, 0), (2, 1), (3, 0), (4, 1)] {
            table.start_another('a', NodeId(client), at(start));
        }
        table.abandon(NodeId(0), Moment { at: at(5), event: 1 });
        assert_eq!([(); 3].map(|()| table.cancel(&'a')), [Some(at(2)), Some(at(4)), None]);
        assert_eq!(table.totals()[0].abandoned.count(), 2);
    }
}
