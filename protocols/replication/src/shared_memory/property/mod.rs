//! Properties and metrics of shared memory.

mod sequential_consistency;

use alloc::format;

use base::property_table::properties;
use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Checker, Metric, Moment, Observation, Property, RunEnd, Source, Violation,
    leads_to,
};
use kernel::property::{Column, Operations, Sample};

use super::{Access, SharedMemory};
use sequential_consistency::SequentialConsistency;

properties! {
    /// The properties of shared memory that a scenario can assert.
    pub const ASSERTABLE;
    pub fn checker() -> SharedMemory;

    Safety sequential_consistency [cross_node] => SequentialConsistency::default(),
        "All accesses can be interleaved in program order so that every read returns the last \
         value written.";
    Liveness access_termination => access_termination(),
        "Every memory access of a correct process eventually completes.";
}

/// Checks that every access completes. A crash waives the pending accesses of the process.
fn access_termination() -> impl Checker<SharedMemory> {
    leads_to::<SharedMemory, (NodeId, u64), Access, u64>(
        "operation",
        0,
        |ledger, requests, observation| match *observation {
            Observation::Requested(node, access) => {
                *requests += 1;
                ledger.open((node, *requests), node, Source::Volatile(node), *access);
            }
            Observation::Indicated(node, _) => {
                let oldest = ledger.first_key_from(&(node, 0)).copied();
                if let Some(key) = oldest.filter(|key| key.0 == node) {
                    ledger.meet(&key);
                }
            }
            _ => (),
        },
        |unmet| {
            let status = unmet.status.describe("completed", "did not complete");
            format!("{} requested {}, which {status}", unmet.key.0.named(), unmet.data).into()
        },
    )
}

/// An observer that measures the latency of accesses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AccessLatency(Operations<NodeId>);

impl AccessLatency {
    /// The metrics of shared memory.
    pub const METRICS: &'static [Metric] =
        &[Metric::durations("access_latency", "time from a memory access until its completion")
            .of_results()];
}

impl Property<SharedMemory> for AccessLatency {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, SharedMemory>,
    ) -> Result<(), Violation> {
        self.0.observe(moment, observation);
        match *observation {
            Observation::Requested(node, _) => self.0.start_another(node, node, moment.at),
            Observation::Indicated(node, _) => _ = self.0.end(&node, moment, [Sample::Elapsed]),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        CheckResult::Measured(self.0.measure([("access_latency", Column::Latency)], [], end))
    }
}
