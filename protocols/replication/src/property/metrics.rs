//! Register metrics: the fraction of stale reads.

use kernel::port::{Guarantee, Payload};
use kernel::property::{CheckResult, Metric, Moment, Observation, Property, RunEnd, Violation};
use kernel::property::{Column, Operations, Sample};

use super::regularity::Regularity;
use crate::port::Register;

/// A collector that counts stale reads. A read is stale if it violates regularity.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RegisterMetrics<V> {
    regularity: Regularity<V>,
    reads: Operations<()>,
}

impl<V> Default for RegisterMetrics<V> {
    fn default() -> Self {
        RegisterMetrics::new()
    }
}

impl<V> RegisterMetrics<V> {
    /// The metrics that this collector reports.
    pub const METRICS: &'static [Metric] = &[Metric::fraction(
        "stale_ratio",
        "fraction of the reads that returned an overwritten value",
    )
    .of_results()];

    /// Creates a collector for any number of processes.
    #[must_use]
    pub fn new() -> Self {
        RegisterMetrics { regularity: Regularity::new(), reads: Operations::default() }
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for RegisterMetrics<V> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Register<V, G>>,
    ) -> Result<(), Violation> {
        self.reads.observe(moment, observation);
        if let Some((start, result)) = self.regularity.check_read(moment, observation) {
            self.reads.record(start.at, moment, [Sample::of(result.is_err())]);
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let pending = self.regularity.calls.pending_reads().map(|it| it.at);
        CheckResult::Measured(self.reads.measure([("stale_ratio", Column::Ratio)], pending, end))
    }
}
