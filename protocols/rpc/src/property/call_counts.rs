//! The numbers of calls by outcome.

use alloc::collections::BTreeSet;
use alloc::vec;

use kernel::property::{
    CheckResult, Measurement, Metric, Moment, Observation, Property, RunEnd, Violation, Windowing,
};

use super::observer::{Observer, RpcObservation};
use crate::{CallOutcome, IdempotencyKey, Rpc, Service};

/// A collector that counts the pending calls, and the completed ones by outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct CallCounts {
    observer: Observer,
    pending: BTreeSet<IdempotencyKey>,
    completed: u64,
    /// Counts of unsuccessful calls, in the order of [`CallCounts::FAILURES`].
    failures: [u64; 4],
}

impl CallCounts {
    /// The metrics that this collector reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::number("pending_calls", "remote calls that have begun and not ended")
            .with_completions("completed_calls")
            .with_windowing(Windowing::LastValue),
        Metric::number("completed_calls", "remote calls that ended, with any outcome"),
        Metric::number("rejected_calls", "remote calls that the server rejected"),
        Metric::number(
            "unsent_calls",
            "remote calls that a circuit breaker, bulkhead or deadline stopped before they were \
             sent",
        ),
        Metric::number("expired_calls", "remote calls whose idempotency key had expired"),
        Metric::number("unknown_calls", "remote calls that timed out with an unknown outcome"),
    ];

    /// The metrics that count unsuccessful calls by outcome.
    pub const FAILURES: [&'static str; 4] =
        ["rejected_calls", "unsent_calls", "expired_calls", "unknown_calls"];
}

impl<S: Service> Property<Rpc<S>> for CallCounts {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Rpc<S>>,
    ) -> Result<(), Violation> {
        match self.observer.observe(moment, observation) {
            Some(RpcObservation::Begun { key, .. }) => {
                self.pending.insert(key);
            }
            Some(RpcObservation::Ended { key, outcome, .. }) if self.pending.remove(&key) => {
                self.completed += 1;
                match outcome {
                    CallOutcome::Success(_) => (),
                    CallOutcome::Rejected => self.failures[0] += 1,
                    CallOutcome::Failed(_) => self.failures[1] += 1,
                    CallOutcome::Expired => self.failures[2] += 1,
                    CallOutcome::Unknown => self.failures[3] += 1,
                }
            }
            Some(RpcObservation::Crashed(node) | RpcObservation::Byzantine(node)) => {
                self.pending.retain(|key| key.client != node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let mut measurements = vec![
            Measurement::count("pending_calls", self.pending.len() as u64),
            Measurement::count("completed_calls", self.completed),
        ];
        let failures = CallCounts::FAILURES.into_iter().zip(self.failures);
        measurements.extend(failures.map(|(name, count)| Measurement::count(name, count)));
        CheckResult::Measured(measurements)
    }
}
