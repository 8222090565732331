//! Translates the observations of a run into RPC events for the checkers.
//!
//! The requests and indications of Byzantine clients are dropped. An
//! execution on an untrusted server is passed on with `trusted` set to `false`. Such an execution
//! may really have happened, so checkers accept it as the justification for an outcome, but never
//! report it as a violation.
//!
//! At the instant of its recovery, a server reports its last effect again. That report is a replay,
//! unless the server crashed before it first reported the effect.
//!
//! Effect numbers distinguish the two cases: the report is new only if its effect number is higher
//! than the last one that the server reported.

use alloc::collections::{BTreeMap, VecDeque};

use kernel::either::Either;
use kernel::id::NodeId;
use kernel::property::{FailurePattern, Moment, Observation};
use kernel::time::SimDuration;

use crate::port::{Call, CallEvent, CallOutcome, EffectNumber, Executed, IdempotencyKey, Rpc};
use crate::service::Service;

/// A translator from [`Observation`] to [`RpcObservation`] that tracks failures and effect numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Observer {
    pub(super) failures: FailurePattern,
    /// The number of the last effect that each server reported.
    effects: BTreeMap<NodeId, u64>,
    shared: SharedEffects,
}

/// The most recent effects on replicated state, sorted by effect number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct SharedEffects(VecDeque<(u64, IdempotencyKey)>);

/// The maximum number of shared effects to retain. Older effects are not needed, because a new
/// leader repeats only the recent effects that it did not know to be committed.
const SHARED_MAX: usize = 4096;

/// An observation that is relevant to RPC checkers.
pub(super) enum RpcObservation<'a, S: Service> {
    /// A client received a request to make a call.
    Requested(NodeId, &'a S::Request),
    /// A call started.
    Begun {
        client: NodeId,
        key: IdempotencyKey,
        request: &'a S::Request,
        deadline: Option<SimDuration>,
    },
    /// A call ended.
    Ended { client: NodeId, key: IdempotencyKey, outcome: &'a CallOutcome<S::Reply>, attempts: u32 },
    /// A server executed a call.
    Executed {
        server: NodeId,
        executed: &'a Executed<S::Request, S::Reply>,
        /// Whether the server is not Byzantine.
        trusted: bool,
        occurrence: Occurrence,
    },
    /// A process crashed.
    Crashed(NodeId),
    /// A process became Byzantine.
    Byzantine(NodeId),
}

/// The classification of a reported effect relative to earlier reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Occurrence {
    /// The effect is reported for the first time.
    New,
    /// The server replays the effect from its log during recovery, or a replica has already
    /// reported it.
    Replayed,
    /// An earlier effect had the same number, so the server has lost that effect and all later
    /// ones.
    Rewound,
}

impl Observer {
    pub(super) const fn new() -> Self {
        Observer {
            failures: FailurePattern::new(),
            effects: BTreeMap::new(),
            shared: SharedEffects(VecDeque::new()),
        }
    }

    /// Records an observation and translates it. Returns `None` if it comes from an untrusted
    /// client or is irrelevant to RPC checkers.
    pub(super) fn observe<'a, S: Service>(
        &mut self,
        moment: Moment,
        observation: &Observation<'a, Rpc<S>>,
    ) -> Option<RpcObservation<'a, S>> {
        self.failures.observe(moment, observation);
        Some(match *observation {
            Observation::Requested(client, Either::Left(Call(request))) => {
                self.if_trusted(client, RpcObservation::Requested(client, request))?
            }
            Observation::Requested(_, Either::Right(never)) => match *never {},
            Observation::Indicated(client, Either::Left(event)) => {
                self.if_trusted(client, RpcObservation::from_call_event(client, event))?
            }
            Observation::Indicated(server, Either::Right(executed)) => RpcObservation::Executed {
                server,
                executed,
                trusted: !self.failures.is_byzantine(server),
                occurrence: self.occurrence(moment, server, executed),
            },
            Observation::Crashed(node, _) => RpcObservation::Crashed(node),
            Observation::Byzantine(node) => RpcObservation::Byzantine(node),
            Observation::Omitted(_)
            | Observation::Disrupted(..)
            | Observation::Absent(_)
            | Observation::Recovered(_)
            | Observation::Probed(..)
            | Observation::WindowStart(_)
            | Observation::AlternativeRequest(_)
            | Observation::Inventing(_)
            | Observation::Healed => return None,
        })
    }

    fn if_trusted<'a, S: Service>(
        &self,
        client: NodeId,
        observation: RpcObservation<'a, S>,
    ) -> Option<RpcObservation<'a, S>> {
        (!self.failures.is_byzantine(client)).then_some(observation)
    }

    fn occurrence<Q, R>(
        &mut self,
        moment: Moment,
        server: NodeId,
        executed: &Executed<Q, R>,
    ) -> Occurrence {
        let effect = match executed.effect {
            None => return Occurrence::New,
            // Reports from a Byzantine replica must not affect the classification of reports from
            // other replicas.
            Some(EffectNumber::Shared(_)) if self.failures.is_byzantine(server) => {
                return Occurrence::New;
            }
            Some(EffectNumber::Shared(number)) => return self.shared.observe(number, executed.key),
            Some(EffectNumber::Local(number)) => number,
        };
        let is_recovering = self.failures.recovery_at(server, moment).is_some();
        let is_repeated = self.effects.get(&server).is_some_and(|last| effect <= *last);
        if is_repeated && is_recovering {
            return Occurrence::Replayed;
        }
        self.effects.insert(server, effect);
        if is_repeated { Occurrence::Rewound } else { Occurrence::New }
    }
}

impl SharedEffects {
    fn observe(&mut self, number: u64, key: IdempotencyKey) -> Occurrence {
        let index = self.0.partition_point(|(known, _)| *known < number);
        let occurrence = match self.0.get(index) {
            Some(known) if *known == (number, key) => return Occurrence::Replayed,
            Some((known, _)) if *known == number => {
                self.0.truncate(index);
                Occurrence::Rewound
            }
            // The effect is older than all retained effects, so assume that it is a replay.
            _ if index == 0 && self.0.len() == SHARED_MAX => return Occurrence::Replayed,
            _ => Occurrence::New,
        };
        self.0.insert(index, (number, key));
        if self.0.len() > SHARED_MAX {
            self.0.pop_front();
        }
        occurrence
    }
}

impl<'a, S: Service> RpcObservation<'a, S> {
    const fn from_call_event(client: NodeId, event: &'a CallEvent<S::Request, S::Reply>) -> Self {
        match event {
            CallEvent::Started { key, request, deadline } => {
                RpcObservation::Begun { client, key: *key, request, deadline: *deadline }
            }
            CallEvent::Finished { key, outcome, attempts } => {
                RpcObservation::Ended { client, key: *key, outcome, attempts: *attempts }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::property::checker;
    use crate::{Counter, CounterReply, CounterRequest};
    use base::test_support::is_violated;

    /// Returns whether reports by node 0 and by the Byzantine node 1 violate `at_most_once_effect`.
    /// Each report is a tuple of server, call sequence number and effect number.
    fn has_duplicate(reports: [(u32, u32, u64); 3]) -> bool {
        let reports = reports.map(|(server, seq, effect)| {
            let executed = Executed {
                key: IdempotencyKey { client: NodeId(2), incarnation: 0, seq, subcall: 0 },
                request: CounterRequest::Add(1),
                reply: CounterReply::Value(1),
                effect: Some(EffectNumber::Shared(effect)),
            };
            (NodeId(server), Either::Right(executed))
        });
        let mut observations = alloc::vec![(0, Observation::<Rpc<Counter>>::Byzantine(NodeId(1)))];
        observations.extend(
            reports.iter().map(|(server, report)| (0, Observation::Indicated(*server, report))),
        );
        is_violated(checker("at_most_once_effect", 3), &observations)
    }

    #[test]
    fn a_shared_effect_that_is_reported_out_of_order_is_new() {
        assert!(has_duplicate([(0, 1, 1), (0, 2, 3), (0, 1, 2)]));
        assert!(!has_duplicate([(0, 1, 1), (0, 2, 3), (0, 1, 1)]));
    }

    #[test]
    fn a_byzantine_replica_neither_hides_nor_causes_a_duplicate() {
        assert!(has_duplicate([(0, 1, 1), (1, 1, 2), (0, 1, 2)]));
        assert!(!has_duplicate([(0, 1, 1), (1, 2, 1), (0, 1, 1)]));
    }
}
