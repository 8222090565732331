//! The termination property of remote calls.

use alloc::format;

use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Description, Exempt, Moment, Obligations, Observation, Property, RunEnd, Violation,
};
use kernel::summary::summary;

use super::observer::{Observer, RpcObservation};
use crate::port::{IdempotencyKey, Rpc};
use crate::service::Service;

/// A checker for call termination: every call that is requested at a correct client eventually
/// starts, and every call that starts at a correct client eventually ends.
///
/// Any outcome ends a call, including `Unknown`. A crash cancels the pending calls of the client.
/// Clients that are Byzantine, are excluded or have omitted a message are not checked.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EveryCallAnswered<S: Service> {
    observer: Observer,
    obligations: Obligations<ExpectedEvent<S::Request>, S::Request>,
    requests: u64,
    ended: u64,
}

/// An event that must eventually occur at a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum ExpectedEvent<Q> {
    /// The start of a requested call. Requests are numbered, so that identical ones are matched in
    /// FIFO order.
    Begin(NodeId, Q, u64),
    /// The end of a call.
    End(IdempotencyKey),
}

impl<S: Service> Default for EveryCallAnswered<S> {
    fn default() -> Self {
        Self::new()
    }
}

impl<S: Service> EveryCallAnswered<S> {
    /// Creates a checker for any number of processes.
    pub const fn new() -> Self {
        EveryCallAnswered {
            observer: Observer::new(),
            obligations: Obligations::new(),
            requests: 0,
            ended: 0,
        }
    }

    /// Discharges the obligation of the oldest `Call` request that matches a started call. There
    /// may be no match, because a client starts follow-up calls without a request.
    fn on_begun(&mut self, moment: Moment, client: NodeId, request: &S::Request) {
        let requested = ExpectedEvent::Begin(client, request.clone(), 0);
        let oldest = self.obligations.first_key_from(&requested).filter(|oldest| {
            matches!(
                oldest,
                ExpectedEvent::Begin(node, requested, _)
                    if *node == client && requested == request
            )
        });
        if let Some(oldest) = oldest.cloned() {
            self.obligations.discharge(&oldest, moment);
        }
    }
}

impl<S: Service> Property<Rpc<S>> for EveryCallAnswered<S> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Rpc<S>>,
    ) -> Result<(), Violation> {
        self.obligations.observe(moment, observation, Exempt::Faulty);
        match self.observer.observe(moment, observation) {
            Some(RpcObservation::Requested(client, request)) => {
                self.requests += 1;
                let begin = ExpectedEvent::Begin(client, request.clone(), self.requests);
                self.obligations.add(begin, moment, client, request.clone());
            }
            Some(RpcObservation::Begun { client, key, request, .. }) => {
                self.on_begun(moment, client, request);
                let end = ExpectedEvent::End(key);
                self.obligations.add(end, moment, client, request.clone());
            }
            Some(RpcObservation::Ended { key, .. }) => {
                self.ended +=
                    u64::from(self.obligations.discharge(&ExpectedEvent::End(key), moment));
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.ended, "call");
        self.obligations.finish(end, "call", held, |expected, call, fate| {
            let node = call.node.named();
            let request = summary(&call.data);
            match expected {
                ExpectedEvent::Begin(..) => {
                    let fate = fate.describe("began", "never began");
                    format!("{node} was asked to call {request}, which {fate}").into()
                }
                ExpectedEvent::End(key) => {
                    let fate = fate.describe("ended", "never ended");
                    Description::about(key, format!("{node} began {key} {request}, which {fate}"))
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::super::harness::{Harness, all_checkers};
    use super::*;
    use crate::CounterReply::Value;
    use crate::CounterRequest::{Add, Read};
    use crate::{CallOutcome, Counter};

    fn harness() -> Harness<EveryCallAnswered<Counter>> {
        Harness::new(EveryCallAnswered::new())
    }

    #[test]
    fn detects_call_that_never_ends() {
        let mut harness = all_checkers::<Counter>();
        let call = harness.begin(0, Add(1));
        harness.execute(2, call, Add(1), Value(1), Some(1));
        assert_eq!(harness.violated(), ["every_call_answered"]);
    }

    #[test]
    fn detects_call_that_never_starts() {
        let mut harness = all_checkers::<Counter>();
        harness.request_call(0, Add(1)).unwrap();
        assert_eq!(harness.violated(), ["every_call_answered"]);
    }

    fn violation_message(result: CheckResult) -> String {
        match result {
            CheckResult::Violated(violation) => violation.message,
            other => panic!("{other:?}"),
        }
    }

    /// A call with a different request, or at a different client, does not discharge a pending
    /// request.
    #[test]
    fn each_request_begins_once() {
        let mut harness = harness();
        for _ in 0..2 {
            harness.request_call(0, Add(1)).unwrap();
        }
        for (client, request) in [(0, Add(2)), (1, Add(1)), (0, Add(1))] {
            let call = harness.begin_unrequested(client, request, None);
            harness.end_as(call, CallOutcome::Unknown);
        }
        assert_eq!(
            violation_message(harness.finish()),
            "node 0 was asked to call Add(1), which never began"
        );
        let call = harness.begin_unrequested(0, Add(1), None);
        assert_eq!(
            violation_message(harness.finish()),
            "node 0 began #0.3 Add(1), which never ended"
        );
        harness.end_as(call, CallOutcome::Rejected);
        assert!(matches!(harness.finish(), CheckResult::Held(_)));
    }

    #[test]
    fn exempts_crashed_and_byzantine_clients() {
        let mut harness = harness();
        harness.begin(0, Read);
        harness.request_call(1, Read).unwrap();
        harness.observe(&Observation::Crashed(NodeId(0))).unwrap();
        harness.observe(&Observation::Byzantine(NodeId(1))).unwrap();
        assert_eq!(harness.finish(), CheckResult::NotExercised);
    }

    #[test]
    fn discards_completed_calls() {
        let mut harness = harness();
        assert!(harness.run_many_calls(|checker| checker.obligations.pending()) <= 4);
    }
}
