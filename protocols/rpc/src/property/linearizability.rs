//! The linearizability property of remote calls.

use base::linearizability::{CallKey, OnlineChecker};
use kernel::id::NodeId;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};

use super::observer::{Observer, Occurrence, RpcObservation};
use crate::port::{CallOutcome, Executed, IdempotencyKey, Rpc};
use crate::service::Service;

/// A checker for the linearizability of remote calls.
///
/// The history consists of the outcomes that clients report:
///
/// * A successful call took effect and returned its reply.
/// * A call that was rejected or failed did not take effect.
/// * A call is *pending* if its outcome is unknown, it has not ended, or its client crashed. It may
///   take effect at any time after its invocation, or not at all.
///
/// Reports from servers serve only as search hints, except for the calls of Byzantine
/// clients. The checker ignores such a client's own reports, but its writes can still change the
/// state. Each write that a server executes for such a client is therefore added to the history as
/// a pending call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Linearizability<S: Service> {
    observer: Observer,
    calls: OnlineChecker<S, IdempotencyKey>,
}

impl CallKey for IdempotencyKey {
    fn client(self) -> NodeId {
        self.client
    }
}

impl<S: Service> Linearizability<S> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub fn new() -> Self {
        Linearizability::default()
    }
}

impl<S: Service> Property<Rpc<S>> for Linearizability<S> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Rpc<S>>,
    ) -> Result<(), Violation> {
        let calls = &mut self.calls;
        match self.observer.observe(moment, observation) {
            Some(RpcObservation::Begun { key, request, .. }) => calls.invoke(moment, key, request),
            Some(RpcObservation::Ended { key, outcome, .. }) => match outcome {
                CallOutcome::Success(reply) => calls.reply(moment, key, reply.clone())?,
                CallOutcome::Rejected | CallOutcome::Failed(_) => calls.fail(moment, key)?,
                CallOutcome::Unknown | CallOutcome::Expired => calls.abandon(moment, key)?,
            },
            Some(RpcObservation::Executed {
                executed: Executed { key, request, .. },
                occurrence: Occurrence::New | Occurrence::Rewound,
                ..
            }) => {
                let is_byzantine = self.observer.failures.is_byzantine(key.client);
                if !calls.hint(*key) && is_byzantine && !S::is_read_only(request) {
                    calls.add_pending(moment, *key, request);
                }
            }
            Some(RpcObservation::Crashed(client) | RpcObservation::Byzantine(client)) => {
                calls.abandon_client(moment, client)?
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        self.calls.finish()
    }
}

#[cfg(test)]
mod tests {
    use kernel::id::NodeId;
    use kernel::property::CrashKind;

    use super::super::harness::{Harness, all_checkers};
    use super::*;
    use crate::CounterReply::Value;
    use crate::CounterRequest::{Add, Read};
    use crate::{Counter, FencedRegister, FencedReply, FencedRequest};

    fn harness() -> Harness<Linearizability<Counter>> {
        Harness::new(Linearizability::new())
    }

    /// The read goes to a server that has not applied the write.
    #[test]
    fn detects_stale_read() {
        let mut harness = all_checkers::<Counter>();
        let add = harness.begin(0, Add(1));
        harness.execute(2, add, Add(1), Value(1), Some(1));
        harness.succeed(add, Value(1));
        let read = harness.begin(1, Read);
        harness.execute(3, read, Read, Value(0), None);
        harness.succeed(read, Value(0));
        assert_eq!(harness.violated(), ["linearizability"]);
    }

    #[test]
    fn violation_lists_legal_replies() {
        let mut harness = harness();
        let add = harness.begin(0, Add(1));
        harness.succeed(add, Value(1));
        let add = harness.begin(0, Add(2));
        let read = harness.begin(1, Read);
        harness.end_as(add, CallOutcome::Unknown);
        assert_eq!(
            harness.try_end(read, CallOutcome::Success(Value(2))),
            Err("node 1 received `2` for #1.1 Read, but the earlier responses allow only `1` or \
                `3`"
            .into())
        );
    }

    /// A read of 0 after a read of 1 is illegal, regardless of when the pending addition takes
    /// effect.
    #[test]
    fn reports_first_illegal_response() {
        let mut harness = harness();
        let slow = harness.begin(0, Add(1));
        for (client, value) in [(1, 0), (2, 1), (1, 0), (2, 1)] {
            let read = harness.begin(client, Read);
            harness.succeed(read, Value(value));
        }
        let CheckResult::Violated(violation) = harness.finish() else {
            panic!("reading 1 and then 0 should be a violation");
        };
        assert_eq!(
            violation.message,
            "node 1 received `0` for #1.2 Read, but the earlier responses allow only `1`"
        );
        assert_eq!(violation.nodes, [NodeId(1)]);
        assert!(harness.try_end(slow, CallOutcome::Success(Value(1))).is_err());
    }

    #[test]
    fn pending_call_may_take_effect_at_any_time() {
        for crash in [false, true] {
            let mut harness = harness();
            let call = harness.begin(0, Add(1));
            if crash {
                harness.observe(&Observation::Crashed(NodeId(0), CrashKind::Permanent)).unwrap();
            } else {
                harness.end_as(call, CallOutcome::Unknown);
            }
            for value in [0, 0, 1, 1] {
                let read = harness.begin(1, Read);
                harness.succeed(read, Value(value));
            }
            assert_eq!(
                harness.checker.calls.entries(),
                1,
                "the pending call has taken effect and should be discarded"
            );
            let read = harness.begin(1, Read);
            assert!(harness.try_end(read, CallOutcome::Success(Value(0))).is_err());
        }
    }

    #[test]
    fn rejected_call_has_no_effect() {
        let mut harness = harness();
        let refused = harness.begin(0, Add(1));
        let read = harness.begin(1, Read);
        harness.end_as(refused, CallOutcome::Rejected);
        assert!(harness.try_end(read, CallOutcome::Success(Value(1))).is_err());
    }

    /// For a Byzantine client, the history contains the request that the server executed, as a
    /// pending call.
    #[test]
    fn uses_server_reports_for_byzantine_clients() {
        let mut harness = harness();
        harness.observe(&Observation::Byzantine(NodeId(0))).unwrap();
        let call = harness.begin(0, Add(1));
        harness.execute(2, call, Add(5), Value(5), Some(1));
        harness.succeed(call, Value(7));
        for value in [0, 5] {
            let read = harness.begin(1, Read);
            harness.succeed(read, Value(value));
        }
        assert!(matches!(harness.finish(), CheckResult::Held(_)));
    }

    #[test]
    fn skips_time_dependent_calls() {
        let mut harness = all_checkers::<FencedRegister>();
        let look = harness.begin(0, FencedRequest::ReadRegister);
        let reply = FencedReply::Value("never written".into());
        harness.execute(2, look, FencedRequest::ReadRegister, reply.clone(), None);
        harness.succeed(look, reply);
        assert_eq!(harness.violated(), [""; 0]);
    }

    #[test]
    fn discards_completed_calls() {
        let mut harness = harness();
        let peak = harness.run_many_calls(|checker| checker.calls.entries());
        assert!(peak <= 12, "{peak}");
        let CheckResult::Held(message) = harness.finish() else {
            panic!("the history should be linearizable");
        };
        assert!(message.starts_with("30000 calls, "), "{message}");
    }

    /// Half of the additions with unknown outcomes took effect. They are identical, so the checker
    /// does not need to determine which ones.
    #[test]
    fn groups_identical_pending_calls() {
        for (rounds, is_compacted) in [(200, true), (10_000, false)] {
            let mut harness = harness();
            let mut sum = 0;
            for round in 0..rounds {
                let lost = harness.begin(0, Add(1));
                harness.end_as(lost, CallOutcome::Unknown);
                sum += 1 + round % 2;
                let add = harness.begin(1, Add(1));
                harness.succeed(add, Value(sum));
            }
            let entries = harness.checker.calls.entries();
            assert_eq!(entries <= 4, is_compacted, "{entries}");
            assert!(matches!(harness.finish(), CheckResult::Held(_)));
        }
    }

    /// The subsets of 200 pending writes with 50 different values are too many to search.
    #[test]
    #[ignore = "slow: uses the whole budget of two million steps"]
    fn exhausted_budget_is_inconclusive() {
        let mut harness = harness();
        for by in 0..200 {
            let lost = harness.begin(0, Add(1 << (by % 50)));
            harness.end_as(lost, CallOutcome::Unknown);
        }
        let read = harness.begin(1, Read);
        harness.succeed(read, Value(-1));
        let CheckResult::Pending(message) = harness.finish() else {
            panic!("the result should be inconclusive");
        };
        assert!(message.starts_with("inconclusive after 2001608 steps"), "{message}");
    }
}
