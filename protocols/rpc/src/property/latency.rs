//! The latency metric of remote calls.

use kernel::property::{CheckResult, Metric, Moment, Observation, Property, RunEnd, Violation};
use kernel::property::{Column, Operations, Sample};

use super::observer::{Observer, RpcObservation};
use crate::port::{CallOutcome, IdempotencyKey, Rpc};
use crate::service::Service;

/// A collector for `call_latency`: the time from the start of a call until it succeeds, including
/// all retries.
///
/// Unsuccessful calls have no latency, because a client that gives up early would otherwise appear
/// fast. A crash abandons the pending calls of the client, and Byzantine clients are ignored.
///
/// The collector keeps per-call state only for pending calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Latency {
    observer: Observer,
    calls: Operations<IdempotencyKey>,
}

impl Latency {
    /// The metrics that this collector reports.
    pub const METRICS: &'static [Metric] = &[Metric::durations(
        "call_latency",
        "time from the start of a call until it succeeds, including retries",
    )
    .of_results()
    .with_operation("call")];
}

impl<S: Service> Property<Rpc<S>> for Latency {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Rpc<S>>,
    ) -> Result<(), Violation> {
        self.calls.observe(moment, observation);
        match self.observer.observe(moment, observation) {
            Some(RpcObservation::Begun { key, .. }) => self.calls.start(key, key.client, moment.at),
            Some(RpcObservation::Ended { key, outcome, .. }) => {
                let is_success = matches!(outcome, CallOutcome::Success(_));
                self.calls.end(
                    &key,
                    moment,
                    [if is_success { Sample::Elapsed } else { Sample::Failed }],
                );
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        CheckResult::Measured(self.calls.measure([("call_latency", Column::Latency)], [], end))
    }
}

#[cfg(test)]
mod tests {
    use kernel::either::Either;
    use kernel::id::NodeId;
    use kernel::property::CrashKind;
    use kernel::property::Totals;
    use kernel::time::SimDuration;
    use kernel::time::SimTime;

    use super::*;
    use crate::{CallEvent, Counter, CounterReply, CounterRequest};

    /// A test harness that feeds observations to the collector.
    struct Harness(Latency);

    const N0: NodeId = NodeId(0);
    const N1: NodeId = NodeId(1);

    impl Harness {
        fn observe(&mut self, ms: u64, observation: &Observation<'_, Rpc<Counter>>) {
            let at = SimTime::ZERO.after(SimDuration::from_millis(ms));
            assert_eq!(self.0.observe(Moment { at, event: 1 }, observation), Ok(()));
        }

        fn indicate(
            &mut self,
            ms: u64,
            node: NodeId,
            event: CallEvent<CounterRequest, CounterReply>,
        ) {
            self.observe(ms, &Observation::Indicated(node, &Either::Left(event)));
        }

        fn begins(&mut self, ms: u64, node: NodeId, number: u32) {
            let key = key(node, number);
            let begun = CallEvent::Started { key, request: CounterRequest::Read, deadline: None };
            self.indicate(ms, node, begun);
        }

        fn ends(&mut self, ms: u64, node: NodeId, number: u32, outcome: CallOutcome<CounterReply>) {
            let ended = CallEvent::Finished { key: key(node, number), outcome, attempts: 2 };
            self.indicate(ms, node, ended);
        }

        /// Returns the number of samples, and the minimum and maximum latency in milliseconds.
        fn measured(&self) -> (u64, u64, u64) {
            let [Totals { durations: latencies, .. }] = self.0.calls.totals();
            let ms = |time: Option<SimDuration>| time.map_or(0, |time| time.as_nanos() / 1_000_000);
            (latencies.count(), ms(latencies.min()), ms(latencies.max()))
        }
    }

    fn key(client: NodeId, seq: u32) -> IdempotencyKey {
        IdempotencyKey { client, incarnation: 0, seq, subcall: 0 }
    }

    fn success() -> CallOutcome<CounterReply> {
        CallOutcome::Success(CounterReply::Value(1))
    }

    #[test]
    fn measures_successful_calls_by_key() {
        let mut harness = Harness(Latency::default());
        harness.begins(10, N0, 1);
        harness.begins(11, N0, 2);
        harness.begins(12, N1, 1);
        harness.ends(15, N1, 1, success());
        harness.ends(18, N0, 2, success());
        harness.ends(30, N0, 1, success());
        assert_eq!(harness.measured(), (3, 3, 20));
        // A call that ends twice is measured once, and a call that never started is ignored.
        harness.ends(40, N0, 1, success());
        harness.ends(40, N0, 9, success());
        assert_eq!(harness.measured(), (3, 3, 20));
    }

    #[test]
    fn ignores_unsuccessful_calls() {
        let mut harness = Harness(Latency::default());
        for (number, outcome) in
            [(1, CallOutcome::Unknown), (2, CallOutcome::Rejected), (3, CallOutcome::Expired)]
        {
            harness.begins(1, N0, number);
            harness.ends(2, N0, number, outcome);
        }
        harness.begins(5, N0, 4);
        harness.observe(6, &Observation::Crashed(N0, CrashKind::Permanent));
        harness.observe(7, &Observation::Recovered(N0));
        harness.ends(8, N0, 4, success());
        harness.begins(9, N1, 1);
        harness.observe(9, &Observation::Byzantine(N1));
        harness.ends(10, N1, 1, success());
        assert_eq!(harness.measured().0, 0);
        assert_eq!(harness.0.calls.open_count(), 0);
        harness.begins(20, N0, 5);
        harness.ends(24, N0, 5, success());
        assert_eq!(harness.measured(), (1, 4, 4));
    }
}
