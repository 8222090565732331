//! The at-least-once property of remote calls.

use alloc::format;

use sim_core::kernel::property::{
    CheckResult, Moment, Obligations, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use super::observer::{Observer, RpcObservation};
use crate::rpc::port::{IdempotencyKey, Rpc};
use crate::rpc::service::Service;

/// A checker for at-least-once semantics: every call that starts at a correct client is eventually executed by some
/// server.
///
/// The property includes read-only requests. A call that is rejected without being executed counts as lost. If a server
/// fans a call out to several other servers, only the first part must be executed.
///
/// A crash cancels the pending calls of the client. Clients that are Byzantine, are excluded or have omitted a message
/// are not checked.
#[derive(Clone, Debug, Hash)]
pub struct NoLostCall<S: Service> {
    observer: Observer,
    calls: Obligations<IdempotencyKey, S::Request>,
    carried_out: u64,
}

impl<S: Service> Default for NoLostCall<S> {
    fn default() -> Self {
        NoLostCall::new()
    }
}

impl<S: Service> NoLostCall<S> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        NoLostCall {
            observer: Observer::new(),
            calls: Obligations::new(),
            carried_out: 0,
        }
    }
}

impl<S: Service> Property<Rpc<S>> for NoLostCall<S> {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Rpc<S>>) -> Result<(), Violation> {
        match self.observer.see(moment, fact) {
            Some(RpcObservation::Begun {
                client,
                key,
                request,
                ..
            }) => {
                self.calls.add(key, moment, client, request.clone());
            }
            Some(RpcObservation::Executed { executed, .. }) => {
                self.carried_out += u64::from(self.calls.discharge(&executed.key, moment));
            }
            Some(RpcObservation::Crashed(node) | RpcObservation::Failed(node)) => {
                self.calls.cancel_for_node(node);
            }
            Some(RpcObservation::Omitted(node)) => self.calls.exempt(node),
            Some(RpcObservation::Disrupted(until)) => self.calls.suspend(moment, until),
            Some(RpcObservation::Requested(..) | RpcObservation::Ended { .. }) | None => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.carried_out, "call");
        self.calls.finish(end, "call", held, |key, call, fate| {
            let fate = fate.describe("was executed", "was not executed");
            let (node, request) = (call.node.0, summary(&call.data));
            format!("node {node} began {key} {request}, which {fate}")
        })
    }
}

#[cfg(test)]
mod tests {
    use sim_core::kernel::time::SimTime;

    use sim_core::kernel::id::NodeId;

    use super::super::harness::{Harness, panel};
    use super::*;
    use crate::rpc::CounterReply::Is;
    use crate::rpc::CounterRequest::{Add, Read};
    use crate::rpc::{CallOutcome, Counter};

    fn harness() -> Harness<NoLostCall<Counter>> {
        Harness::new(NoLostCall::new())
    }

    #[test]
    fn a_request_that_never_arrives_is_caught() {
        let mut panel = panel::<Counter>();
        let call = panel.begin(0, Read);
        panel.end_as(call, CallOutcome::Unknown);
        assert_eq!(panel.violated(), ["no_lost_call"]);
    }

    #[test]
    fn names_the_oldest_of_those_that_are_lost() {
        let mut harness = harness();
        let calls = [1, 2, 3].map(|by| harness.begin(0, Add(by)));
        harness.execute(2, calls[0], Add(1), Is(1), Some(1));
        let CheckResult::Violated(violation) = harness.finish() else {
            panic!("two lost calls should be a violation");
        };
        assert_eq!(
            violation.message,
            "node 0 began #0.2 Add(2), which was not executed (and 1 more call)"
        );
        assert_eq!(violation.nodes, [NodeId(0)]);
        assert!(
            matches!(harness.break_off(), CheckResult::Pending(_)),
            "the one-second deadline has not passed yet"
        );
    }

    #[test]
    fn a_late_call_is_lost_unless_a_fault_fired_before_the_deadline() {
        for (fires_after, holds) in [(500, true), (1_001, false)] {
            let mut harness = harness();
            let call = harness.begin(0, Add(1));
            harness.wait(fires_after);
            let until = SimTime::from_nanos(1_500_000_000);
            harness.fact(&Observation::Disrupted(until)).unwrap();
            harness.wait(2_000 - fires_after);
            harness.execute(2, call, Add(1), Is(1), Some(1));
            assert_eq!(matches!(harness.finish(), CheckResult::Held(_)), holds);
        }
    }

    #[test]
    fn nothing_is_owed_to_clients_that_crash_or_fail() {
        let mut harness = harness();
        harness.begin(0, Add(1));
        harness.begin(1, Add(1));
        harness.fact(&Observation::Crashed(NodeId(0))).unwrap();
        harness.fact(&Observation::Recovered(NodeId(0))).unwrap();
        harness.fact(&Observation::Byzantine(NodeId(1))).unwrap();
        harness.begin(1, Add(1));
        assert_eq!(harness.finish(), CheckResult::NotExercised);
    }

    #[test]
    fn forgets_calls_that_are_over() {
        let mut harness = harness();
        assert!(harness.a_million_calls(|checker| checker.calls.pending()) <= 3);
    }
}
