//! Exactly once: every call has one effect, neither none nor two.
//!
//! Checked is this. No call has an effect twice. Every call that began at a correct client has had its effect in the end,
//! and so has every call that succeeded, whatever became of its client. And no server forgets effects: one that numbers its
//! effects anew after a crash has lost its state, and what was done once is not done any more. Requests that only read
//! are left out. Of a call that a server lets several others carry out, the first part is owed; nobody outside knows how many
//! there are.

use alloc::format;

use sim_core::kernel::property::{End, Fact, Finding, Moment, Obligations, Property, Violation};
use sim_core::kernel::summary::summary;

use super::at_most_once_effect::EffectSet;
use super::observer::{Observation, Observer, Occurrence};
use crate::rpc::port::{Key, Outcome, Rpc};
use crate::rpc::service::Service;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct ExactlyOnceEffect<S: Service> {
    observer: Observer,
    effects: EffectSet,
    calls: Obligations<Key, Owed<S::Request>>,
    had: u64,
}

/// A call that has had no effect.
#[derive(Clone, Debug, Hash)]
struct Owed<Q> {
    request: Q,
    /// Its client was told that it succeeded.
    succeeded: bool,
}

impl<S: Service> Default for ExactlyOnceEffect<S> {
    fn default() -> Self {
        ExactlyOnceEffect::new()
    }
}

impl<S: Service> ExactlyOnceEffect<S> {
    /// For any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        ExactlyOnceEffect {
            observer: Observer::new(),
            effects: EffectSet::new(),
            calls: Obligations::new(),
            had: 0,
        }
    }

    fn on_observation(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, S>,
    ) -> Result<(), Violation> {
        match observation {
            Observation::Begun {
                client,
                key,
                request,
                ..
            } if !S::reads(request) => {
                let owed = Owed {
                    request: (*request).clone(),
                    succeeded: false,
                };
                self.calls.owe(*key, moment, *client, owed);
            }
            Observation::Ended {
                key,
                outcome: Outcome::Success(_),
                ..
            } => {
                if let Some(owed) = self.calls.note(key) {
                    owed.succeeded = true;
                }
            }
            Observation::Executed {
                server,
                executed,
                honest,
                occurrence,
            } => {
                if let Some(effect) = executed.effect {
                    // What is refused has no effect to wait for.
                    let took_effect = S::took_effect(&executed.request, &executed.reply);
                    let key = &executed.key;
                    // A client that omits messages is not correct, so its calls have no deadline.
                    let is_exempt = self.observer.failures.has_omitted(key.client)
                        && self.calls.note(key).is_some_and(|owed| !owed.succeeded);
                    let is_done = match is_exempt {
                        true => self.calls.take(key).is_some(),
                        false => self.calls.discharge(key, moment),
                    };
                    self.had += u64::from(is_done && took_effect);
                    if *honest && *occurrence == Occurrence::Rewound {
                        let (key, request) = (executed.key, summary(&executed.request));
                        let what = format!(
                            "node {} applied {key} {request} as effect {effect}, which it had given to \
                             another: its effects from there on are lost",
                            server.0
                        );
                        return Err(Violation::new(moment, &[*server], what));
                    }
                }
            }
            Observation::Crashed(node) => self
                .calls
                .retain(|_, call| call.node != *node || call.note.succeeded),
            Observation::Failed(node) => self.calls.forgive(*node),
            Observation::Disrupted(until) => self.calls.suspend(moment, *until),
            Observation::Omitted(_)
            | Observation::Requested(..)
            | Observation::Begun { .. }
            | Observation::Ended { .. } => {}
        }
        Ok(())
    }
}

impl<S: Service> Property<Rpc<S>> for ExactlyOnceEffect<S> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Rpc<S>>) -> Result<(), Violation> {
        let Some(observation) = self.observer.see(moment, fact) else {
            return Ok(());
        };
        self.effects.see(moment, &observation)?;
        self.on_observation(moment, &observation)
    }

    fn finish(&mut self, end: &End) -> Finding {
        let held = Finding::held(self.had, "effect");
        let failures = &self.observer.failures;
        self.calls
            .retain(|_, call| call.note.succeeded || !failures.has_omitted(call.node));
        self.calls.settle(end, "call", held, |key, call, fate| {
            let Owed { request, succeeded } = &call.note;
            let did = match succeeded {
                true => "was told of the success of",
                false => "began",
            };
            let fate = fate.told("had its effect", "had no effect");
            let (node, request) = (call.node.0, summary(request));
            format!("node {node} {did} {key} {request}, which {fate}")
        })
    }
}

#[cfg(test)]
mod tests {
    use sim_core::kernel::id::NodeId;

    use super::super::harness::{Harness, panel};
    use super::*;
    use crate::rpc::Counter;
    use crate::rpc::CounterReply::Is;
    use crate::rpc::CounterRequest::{Add, Read};

    fn harness() -> Harness<ExactlyOnceEffect<Counter>> {
        Harness::new(ExactlyOnceEffect::new())
    }

    /// The first call ends without an answer, so no client can tell; but its effect is gone.
    #[test]
    fn a_server_that_forgets_its_effects_is_caught() {
        let mut panel = panel::<Counter>();
        let first = panel.begin(0, Add(1));
        panel.execute(2, first, Add(1), Is(1), Some(1));
        panel.end_as(first, Outcome::Unknown);
        panel.fact(&Fact::Crashed(NodeId(2))).unwrap();
        panel.wait(5);
        panel.fact(&Fact::Recovered(NodeId(2))).unwrap();
        panel.wait(5);
        let second = panel.begin(0, Add(1));
        panel.execute(2, second, Add(1), Is(1), Some(1));
        panel.succeed(second, Is(1));
        assert_eq!(panel.violated(), ["exactly_once_effect"]);
    }

    #[test]
    fn says_which_effects_are_lost() {
        let mut harness = harness();
        let calls = [1, 2].map(|by| harness.begin(0, Add(by)));
        harness.execute(2, calls[0], Add(1), Is(1), Some(1));
        assert_eq!(
            harness.executed(2, calls[1], Add(2), Is(2), Some(1)),
            Err(
                "node 2 applied #0.2 Add(2) as effect 1, which it had given to another: \
                 its effects from there on are lost"
                    .into()
            )
        );
    }

    /// A server that carries a write out as if it were a read.
    #[test]
    fn a_success_without_an_effect_is_caught() {
        let mut panel = panel::<Counter>();
        let call = panel.begin(0, Add(1));
        panel.execute(2, call, Add(1), Is(1), None);
        panel.succeed(call, Is(1));
        assert_eq!(panel.violated(), ["exactly_once_effect"]);
    }

    /// A crash releases nobody from what was said to have succeeded.
    #[test]
    fn what_succeeded_is_owed_even_if_its_client_crashes() {
        let mut harness = harness();
        let calls = [1, 2].map(|by| harness.begin(0, Add(by)));
        harness.succeed(calls[1], Is(2));
        harness.fact(&Fact::Crashed(NodeId(0))).unwrap();
        let Finding::Violated(violation) = harness.finish() else {
            panic!("there is no effect");
        };
        assert_eq!(
            violation.what,
            "node 0 was told of the success of #0.2 Add(2), which had no effect"
        );
    }

    /// It had no time to say what its disk knows; what it had said it may say again.
    #[test]
    fn an_effect_that_is_told_after_a_recovery_counts_once() {
        let mut harness = harness();
        let calls = [1, 2].map(|by| harness.begin(0, Add(by)));
        harness.execute(2, calls[0], Add(1), Is(1), Some(1));
        for _ in 0..2 {
            harness.wait(1);
            harness.fact(&Fact::Crashed(NodeId(2))).unwrap();
            harness.fact(&Fact::Recovered(NodeId(2))).unwrap();
            harness.execute(2, calls[1], Add(2), Is(3), Some(2));
        }
        harness.begin(0, Read);
        assert_eq!(harness.finish(), Finding::Held("2 effects".into()));
    }

    #[test]
    fn forgets_calls_that_are_over() {
        let mut harness = harness();
        let held =
            |checker: &ExactlyOnceEffect<_>| checker.effects.entries() + checker.calls.open();
        let most = harness.a_million_calls(held);
        assert!(most <= 12, "{most}");
    }

    #[test]
    fn a_late_effect_is_no_violation_if_the_client_omitted_a_message() {
        let mut harness = Harness::new(ExactlyOnceEffect::new());
        let call = harness.begin(0, Add(1));
        assert_eq!(harness.fact(&Fact::Omitted(call.client)), Ok(()));
        harness.wait(5_000);
        harness.execute(2, call, Add(1), Is(1), Some(1));
        assert!(matches!(harness.finish(), Finding::Held(_)));
    }
}
