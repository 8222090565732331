//! The exactly-once property of remote calls.

use alloc::format;

use kernel::property::{
    CheckResult, Description, Exempt, Moment, Obligations, Observation, Property, RunEnd, Violation,
};
use kernel::summary::summary;

use super::at_most_once_effect::EffectSet;
use super::observer::{Observer, Occurrence, RpcObservation};
use crate::port::{CallOutcome, IdempotencyKey, Rpc};
use crate::service::Service;

/// A checker for exactly-once semantics: every call takes effect once and only once.
///
/// The property has four parts:
///
/// 1. No call takes effect twice.
/// 2. Every call that starts at a correct client eventually takes effect.
/// 3. Every call that succeeds eventually takes effect, even if its client crashes afterward.
/// 4. No server loses an effect. A server that reuses an effect number, for example after a crash,
///    has lost its state.
///
/// Read-only requests are not checked. If a server fans a call out to several other servers, only
/// the first subcall is required to take effect, because the checker cannot observe the number of
/// subcalls.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ExactlyOnceEffect<S: Service> {
    observer: Observer,
    effects: EffectSet,
    calls: Obligations<IdempotencyKey, PendingEffect<S::Request>>,
    applied: u64,
}

/// A call that has not taken effect yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingEffect<Q> {
    request: Q,
    /// Whether the client has received a successful response.
    succeeded: bool,
}

impl<S: Service> ExactlyOnceEffect<S> {
    /// Creates a checker for any number of processes.
    pub(super) fn new() -> Self {
        ExactlyOnceEffect {
            observer: Observer::new(),
            effects: EffectSet::default(),
            calls: Obligations::new(),
            applied: 0,
        }
    }

    fn on_observation(
        &mut self,
        moment: Moment,
        observation: &RpcObservation<'_, S>,
    ) -> Result<(), Violation> {
        match observation {
            RpcObservation::Begun { client, key, request, .. } if !S::is_read_only(request) => {
                let pending = PendingEffect { request: (*request).clone(), succeeded: false };
                self.calls.add(*key, moment, *client, pending);
            }
            RpcObservation::Ended { key, outcome: CallOutcome::Success(_), .. } => {
                if let Some(pending) = self.calls.data_mut(key) {
                    pending.succeeded = true;
                }
            }
            RpcObservation::Executed { server, executed, trusted, occurrence } => {
                if let Some(effect) = executed.effect {
                    // A request that the service rejects discharges the obligation, but does not
                    // count as an effect.
                    let took_effect = S::took_effect(&executed.request, &executed.reply);
                    let key = &executed.key;
                    // A client that omits messages is not correct, so its calls have no deadline.
                    let is_exempt = self.observer.failures.has_omitted(key.client)
                        && self.calls.data_mut(key).is_some_and(|pending| !pending.succeeded);
                    let is_done = match is_exempt {
                        true => self.calls.take(key).is_some(),
                        false => self.calls.discharge(key, moment),
                    };
                    self.applied += u64::from(is_done && took_effect);
                    if *trusted && *occurrence == Occurrence::Rewound {
                        let key = executed.key;
                        let request = summary(&executed.request);
                        let message = Description::about(
                            key,
                            format!(
                                "{} applied {key} {request} as effect {effect}, a number that it \
                                 had already used, so its effects from that number on were lost",
                                server.named()
                            ),
                        );
                        return Err(Violation::new(moment, &[*server], message));
                    }
                }
            }
            RpcObservation::Crashed(node) => {
                self.calls.retain(|_, call| call.node != *node || call.data.succeeded)
            }
            _ => (),
        }
        Ok(())
    }
}

impl<S: Service> Property<Rpc<S>> for ExactlyOnceEffect<S> {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Rpc<S>>) -> Result<(), Violation> {
        self.calls.observe(moment, fact, Exempt::Untrusted);
        let Some(observation) = self.observer.observe(moment, fact) else {
            return Ok(());
        };
        self.effects.observe(moment, &observation)?;
        self.on_observation(moment, &observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.applied, "effect");
        let failures = &self.observer.failures;
        self.calls.retain(|_, call| call.data.succeeded || !failures.has_omitted(call.node));
        self.calls.finish(end, "call", held, |key, call, fate| {
            let PendingEffect { request, succeeded } = &call.data;
            let action = match succeeded {
                true => "received a successful response to",
                false => "began",
            };
            let fate = fate.describe("took effect", "did not take effect");
            let node = call.node.named();
            let request = summary(request);
            Description::about(key, format!("{node} {action} {key} {request}, which {fate}"))
        })
    }
}

#[cfg(test)]
mod tests {
    use kernel::id::NodeId;

    use super::super::harness::{Harness, all_checkers};
    use super::*;
    use crate::Counter;
    use crate::CounterReply::Value;
    use crate::CounterRequest::{Add, Read};

    fn harness() -> Harness<ExactlyOnceEffect<Counter>> {
        Harness::new(ExactlyOnceEffect::new())
    }

    /// The effect of the first call is lost. No client can detect the loss, because the outcome of
    /// that call is unknown.
    #[test]
    fn detects_effects_lost_in_crash() {
        let mut harness = all_checkers::<Counter>();
        let first = harness.begin(0, Add(1));
        harness.execute(2, first, Add(1), Value(1), Some(1));
        harness.end_as(first, CallOutcome::Unknown);
        harness.observe(&Observation::Crashed(NodeId(2))).unwrap();
        harness.wait(5);
        harness.observe(&Observation::Recovered(NodeId(2))).unwrap();
        harness.wait(5);
        let second = harness.begin(0, Add(1));
        harness.execute(2, second, Add(1), Value(1), Some(1));
        harness.succeed(second, Value(1));
        assert_eq!(harness.violated(), ["exactly_once_effect"]);
    }

    #[test]
    fn violation_identifies_lost_effects() {
        let mut harness = harness();
        let calls = [1, 2].map(|by| harness.begin(0, Add(by)));
        harness.execute(2, calls[0], Add(1), Value(1), Some(1));
        assert_eq!(
            harness.try_execute(2, calls[1], Add(2), Value(2), Some(1)),
            Err(
                "node 2 applied #0.2 Add(2) as effect 1, a number that it had already used, so its \
                 effects from that number on were lost"
                    .into()
            )
        );
    }

    /// The server executes a write without changing its state, as if it were a read.
    #[test]
    fn detects_success_without_effect() {
        let mut harness = all_checkers::<Counter>();
        let call = harness.begin(0, Add(1));
        harness.execute(2, call, Add(1), Value(1), None);
        harness.succeed(call, Value(1));
        assert_eq!(harness.violated(), ["exactly_once_effect"]);
    }

    /// A successful call must take effect even if its client crashes.
    #[test]
    fn successful_call_must_take_effect_after_client_crash() {
        let mut harness = harness();
        let calls = [1, 2].map(|by| harness.begin(0, Add(by)));
        harness.succeed(calls[1], Value(2));
        harness.observe(&Observation::Crashed(NodeId(0))).unwrap();
        let CheckResult::Violated(violation) = harness.finish() else {
            panic!("the successful call has no effect, which should be a violation");
        };
        assert_eq!(
            violation.message,
            "node 0 received a successful response to #0.2 Add(2), which did not take effect"
        );
    }

    /// The server crashes after it persists an effect but before it reports the effect. It then
    /// reports the effect after each of two recoveries.
    #[test]
    fn effect_reported_during_recovery_counts_once() {
        let mut harness = harness();
        let calls = [1, 2].map(|by| harness.begin(0, Add(by)));
        harness.execute(2, calls[0], Add(1), Value(1), Some(1));
        for _ in 0..2 {
            harness.wait(1);
            harness.observe(&Observation::Crashed(NodeId(2))).unwrap();
            harness.observe(&Observation::Recovered(NodeId(2))).unwrap();
            harness.execute(2, calls[1], Add(2), Value(3), Some(2));
        }
        harness.begin(0, Read);
        assert_eq!(harness.finish(), CheckResult::Held("2 effects".into()));
    }

    #[test]
    fn discards_completed_calls() {
        let mut harness = harness();
        let held =
            |checker: &ExactlyOnceEffect<_>| checker.effects.entries() + checker.calls.pending();
        let peak = harness.run_many_calls(held);
        assert!(peak <= 12, "{peak}");
    }

    #[test]
    fn a_late_effect_is_no_violation_if_the_client_omitted_a_message() {
        let mut harness = Harness::new(ExactlyOnceEffect::new());
        let call = harness.begin(0, Add(1));
        assert_eq!(harness.observe(&Observation::Omitted(call.client)), Ok(()));
        harness.wait(5_000);
        harness.execute(2, call, Add(1), Value(1), Some(1));
        assert!(matches!(harness.finish(), CheckResult::Held(_)));
    }
}
