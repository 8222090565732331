//! Consensus metrics.

use alloc::collections::BTreeSet;
use alloc::vec;

use sim_core::kernel::histogram::Histogram;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Payload, Port};
use sim_core::kernel::property::{
    CheckResult, MeasuredValue, Measurement, Metric, Moment, Observation, Property, RunEnd,
    Violation,
};
use sim_core::kernel::time::SimTime;

use crate::consensus::port::{Decide, Propose};

/// An observer that measures the time from the first proposal in the run to the first decision of each process.
#[derive(Clone, Debug, Default, Hash)]
pub struct Measures {
    first: Option<SimTime>,
    decided: BTreeSet<NodeId>,
    times: Histogram,
}

impl Measures {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[Metric::durations(
        "decision_time",
        "time from the first proposal until a node decides",
    )];
}

impl<V: Payload, P: Port<Request = Propose<V>, Indication = Decide<V>>> Property<P> for Measures {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, P>) -> Result<(), Violation> {
        match fact {
            Observation::Requested(..) => {
                self.first.get_or_insert(moment.at);
            }
            Observation::Indicated(node, _) if self.decided.insert(*node) => {
                let first = self.first.unwrap_or(moment.at);
                self.times.add(first, moment);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(vec![Measurement {
            name: "decision_time",
            value: MeasuredValue::Durations(self.times.clone()),
        }])
    }
}
