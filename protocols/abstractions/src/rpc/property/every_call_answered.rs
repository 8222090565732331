//! The termination property of remote calls.

use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, Moment, Obligations, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;
use sim_core::kernel::time::SimTime;

use super::observer::{Observer, RpcObservation};
use crate::rpc::port::{IdempotencyKey, Rpc};
use crate::rpc::service::Service;

/// A checker for call termination: every call that is requested at a correct client eventually starts, and every call
/// that starts at a correct client eventually ends.
///
/// Any outcome ends a call, including `Unknown`. A crash cancels the pending calls of the client. Clients that are
/// Byzantine, are excluded or have omitted a message are not checked.
#[derive(Clone, Debug, Hash)]
pub struct EveryCallAnswered<S: Service> {
    observer: Observer,
    waiting: Obligations<Waiting<S::Request>, S::Request>,
    ended: u64,
}

/// An event that must eventually occur at a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Waiting<Q> {
    /// The start of a requested call. Identical requests are matched in FIFO order.
    Begin(NodeId, Q, Moment),
    /// The end of a call.
    End(IdempotencyKey),
}

impl<S: Service> Default for EveryCallAnswered<S> {
    fn default() -> Self {
        EveryCallAnswered::new()
    }
}

impl<S: Service> EveryCallAnswered<S> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        EveryCallAnswered {
            observer: Observer::new(),
            waiting: Obligations::new(),
            ended: 0,
        }
    }

    /// Discharges the oldest request that matches a started call, if there is one. A follow-up call has no request of
    /// its own.
    fn on_begun(&mut self, moment: Moment, client: NodeId, request: &S::Request) {
        let first = Moment {
            at: SimTime::ZERO,
            event: 0,
        };
        let asked = Waiting::Begin(client, request.clone(), first);
        let oldest = self.waiting.first_key_from(&asked).filter(|oldest| {
            matches!(oldest, Waiting::Begin(node, asked, _) if *node == client && asked == request)
        });
        if let Some(oldest) = oldest.cloned() {
            self.waiting.discharge(&oldest, moment);
        }
    }
}

impl<S: Service> Property<Rpc<S>> for EveryCallAnswered<S> {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Rpc<S>>) -> Result<(), Violation> {
        match self.observer.see(moment, fact) {
            Some(RpcObservation::Requested(client, request)) => {
                let begin = Waiting::Begin(client, request.clone(), moment);
                self.waiting.add(begin, moment, client, request.clone());
            }
            Some(RpcObservation::Begun {
                client,
                key,
                request,
                ..
            }) => {
                self.on_begun(moment, client, request);
                let end = Waiting::End(key);
                self.waiting.add(end, moment, client, request.clone());
            }
            Some(RpcObservation::Ended { key, .. }) => {
                self.ended += u64::from(self.waiting.discharge(&Waiting::End(key), moment));
            }
            Some(RpcObservation::Crashed(node) | RpcObservation::Failed(node)) => {
                self.waiting.cancel_for_node(node);
            }
            Some(RpcObservation::Omitted(node)) => self.waiting.exempt(node),
            Some(RpcObservation::Disrupted(until)) => self.waiting.suspend(moment, until),
            Some(RpcObservation::Executed { .. }) | None => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.ended, "call");
        self.waiting
            .finish(end, "call", held, |waiting, call, fate| {
                let (node, request) = (call.node.0, summary(&call.data));
                match waiting {
                    Waiting::Begin(..) => {
                        let fate = fate.describe("began", "never began");
                        format!("node {node} was asked to call {request}, which {fate}")
                    }
                    Waiting::End(key) => {
                        let fate = fate.describe("ended", "never ended");
                        format!("node {node} began {key} {request}, which {fate}")
                    }
                }
            })
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::super::harness::{Harness, panel};
    use super::*;
    use crate::rpc::CounterReply::Is;
    use crate::rpc::CounterRequest::{Add, Read};
    use crate::rpc::{CallOutcome, Counter};

    fn harness() -> Harness<EveryCallAnswered<Counter>> {
        Harness::new(EveryCallAnswered::new())
    }

    #[test]
    fn a_client_that_waits_for_ever_is_caught() {
        let mut panel = panel::<Counter>();
        let call = panel.begin(0, Add(1));
        panel.execute(2, call, Add(1), Is(1), Some(1));
        assert_eq!(panel.violated(), ["every_call_answered"]);
    }

    #[test]
    fn a_client_that_does_not_begin_is_caught() {
        let mut panel = panel::<Counter>();
        panel.ask(0, Add(1)).unwrap();
        assert_eq!(panel.violated(), ["every_call_answered"]);
    }

    fn what(finding: CheckResult) -> String {
        match finding {
            CheckResult::Violated(violation) => violation.message,
            other => panic!("{other:?}"),
        }
    }

    /// A call with a different request, or at a different client, does not discharge a pending request.
    #[test]
    fn each_request_begins_once() {
        let mut harness = harness();
        for _ in 0..2 {
            harness.ask(0, Add(1)).unwrap();
        }
        for (client, request) in [(0, Add(2)), (1, Add(1)), (0, Add(1))] {
            let call = harness.follow(client, request, None);
            harness.end_as(call, CallOutcome::Unknown);
        }
        assert_eq!(
            what(harness.finish()),
            "node 0 was asked to call Add(1), which never began"
        );
        let call = harness.follow(0, Add(1), None);
        assert_eq!(
            what(harness.finish()),
            "node 0 began #0.3 Add(1), which never ended"
        );
        harness.end_as(call, CallOutcome::Refused);
        assert!(matches!(harness.finish(), CheckResult::Held(_)));
    }

    #[test]
    fn nothing_is_owed_to_clients_that_crash_or_fail() {
        let mut harness = harness();
        harness.begin(0, Read);
        harness.ask(1, Read).unwrap();
        harness.fact(&Observation::Crashed(NodeId(0))).unwrap();
        harness.fact(&Observation::Byzantine(NodeId(1))).unwrap();
        assert_eq!(harness.finish(), CheckResult::NotExercised);
    }

    #[test]
    fn forgets_calls_that_are_over() {
        let mut harness = harness();
        assert!(harness.a_million_calls(|checker| checker.waiting.pending()) <= 4);
    }
}
