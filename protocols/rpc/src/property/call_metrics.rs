//! Metrics for the cost and the outcomes of remote calls.

use kernel::property::{
    CheckResult, Measurement, Metric, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::property::{Column, Operations, Rate, Sample};

use super::observer::{Observer, Occurrence, RpcObservation};
use crate::IdempotencyKey;
use crate::port::{CallOutcome, Rpc};
use crate::service::Service;

/// A collector that counts calls, attempts, executions and successes.
///
/// [`CallMetrics::METRICS`] defines each metric. Byzantine clients and servers are not
/// counted, and neither are effects that a server replays from its log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct CallMetrics {
    observer: Observer,
    calls: Operations<IdempotencyKey, 3>,
    begun: u64,
    succeeded: u64,
    throughput: Rate,
}

impl CallMetrics {
    /// The metrics that this collector reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::number("calls", "remote calls that clients started"),
        Metric::number(
            "attempts_per_call",
            "mean number of attempts per completed call, including retries and hedged requests",
        )
        .of_results(),
        Metric::number("executions_per_call", "mean number of executions per started call"),
        Metric::fraction("success_ratio", "fraction of the completed calls that succeeded")
            .of_results()
            .with_breakdown(&super::CallCounts::FAILURES),
        Metric::per_second("throughput", "successful calls per second"),
    ];
}

impl<S: Service> Property<Rpc<S>> for CallMetrics {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Rpc<S>>,
    ) -> Result<(), Violation> {
        self.calls.observe(moment, observation);
        match self.observer.observe(moment, observation) {
            Some(RpcObservation::Begun { key, .. }) if self.calls.start_of(&key).is_none() => {
                self.begun += 1;
                self.throughput.request(moment.at);
                self.calls.start(key, key.client, moment.at);
                self.calls.record(
                    moment.at,
                    moment,
                    [Sample::None, Sample::None, Sample::of(false)],
                );
            }
            Some(RpcObservation::Ended { key, outcome, attempts, .. }) => {
                let is_success = matches!(outcome, CallOutcome::Success(_));
                let samples = [Sample::of(attempts), Sample::of(is_success), Sample::None];
                if self.calls.end(&key, moment, samples) && is_success {
                    self.succeeded += 1;
                    self.throughput.end_operation(moment.at);
                    self.throughput.count(moment.at);
                }
            }
            Some(RpcObservation::Executed {
                executed,
                trusted: true,
                occurrence: Occurrence::New | Occurrence::Rewound,
                ..
            }) => {
                let start = self.calls.start_of(&executed.key).unwrap_or(moment.at);
                self.calls.record(start, moment, [Sample::None, Sample::None, Sample::Ratio(1, 0)]);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let columns = [
            ("attempts_per_call", Column::Ratio),
            ("success_ratio", Column::SuccessRatio),
            ("executions_per_call", Column::Ratio),
        ];
        let mut measurements = alloc::vec![Measurement::count("calls", self.begun)];
        measurements.extend(self.calls.measure(columns, [], end));
        let is_open = self.calls.open_count() > 0;
        measurements.extend(self.throughput.per_second("throughput", self.succeeded, is_open, end));
        CheckResult::Measured(measurements)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use kernel::id::NodeId;
    use kernel::property::MeasuredValue;

    use super::super::harness::Harness;
    use super::*;
    use crate::CounterReply::Value;
    use crate::CounterRequest::{Add, Read};

    #[test]
    fn reports_attempts_and_executions_per_call() {
        let mut harness = Harness::new(CallMetrics::default());
        let calls =
            |count| Measurement { name: "calls", value: MeasuredValue::Count(count), period: None };
        let values = |result| {
            let CheckResult::Measured(mut all) = result else { panic!() };
            all.retain(|it| {
                !matches!(it.value, MeasuredValue::Windows(_) | MeasuredValue::Rate(_))
            });
            all
        };
        assert_eq!(values(harness.finish()), [calls(0)]);
        let add = harness.begin(0, Add(1));
        let read = harness.begin(0, Read);
        harness.begin(1, Read);
        harness.execute(2, add, Add(1), Value(1), Some(1));
        harness.execute(2, add, Add(1), Value(2), Some(2));
        harness.observe(&Observation::Recovered(NodeId(2))).unwrap();
        harness.execute(2, add, Add(1), Value(2), Some(2));
        harness.succeed(add, Value(1));
        harness.end_as(read, CallOutcome::Unknown);
        harness.observe(&Observation::Byzantine(NodeId(1))).unwrap();
        harness.begin(1, Read);
        let ratio = |name, numerator, denominator| Measurement {
            period: None,
            name,
            value: MeasuredValue::Ratio { numerator, denominator },
        };
        let attempts = ratio("attempts_per_call", 2, 2);
        let success = ratio("success_ratio", 1, 2);
        let executions = ratio("executions_per_call", 2, 3);
        let measured = vec![calls(3), attempts, success, executions];
        assert_eq!(values(harness.finish()), measured);
    }
}
