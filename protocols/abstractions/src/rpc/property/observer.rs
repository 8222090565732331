//! What the facts of a run tell about calls, and which processes are believed.
//!
//! Checkers ignore what a failed client says. They blame nobody for what a failed server says, but if it says that it has carried
//! out a call, they accept that as an explanation, as it may be true.
//!
//! In the instant of its recovery a server repeats its last effect. That is nothing new, unless the server had crashed before it
//! could say it.
//!
//! Effects are identified by their numbers: a report in that instant is a repetition unless its number exceeds that of the last effect.

use alloc::collections::{BTreeMap, VecDeque};

use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{Fact, FailurePattern, Moment};
use sim_core::kernel::time::{SimTime, Span};

use crate::rpc::port::{Call, EffectNumber, Executed, Key, Outcome, Progress, Rpc};
use crate::rpc::service::Service;

/// Turns facts into observations, and keeps what it needs to know of the processes for that.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Observer {
    pub(super) failures: FailurePattern,
    /// The number of the last effect of each server.
    effects: BTreeMap<NodeId, u64>,
    shared: SharedEffects,
}

/// The last effects on a state that has replicas, with their numbers.
#[derive(Clone, Debug, Default, Hash)]
struct SharedEffects(VecDeque<(u64, Key)>);

/// How many of them are remembered. A replica that comes to lead repeats only those that it did not know to be committed.
const SHARED_MAX: usize = 4096;

/// What a fact tells about calls.
pub(super) enum Observation<'a, S: Service> {
    /// A client is asked to call.
    Requested(NodeId, &'a S::Request),
    /// A call begins.
    Begun {
        client: NodeId,
        key: Key,
        request: &'a S::Request,
        deadline: Option<Span>,
    },
    /// A call has ended.
    Ended {
        client: NodeId,
        key: Key,
        outcome: &'a Outcome<S::Reply>,
        attempts: u32,
    },
    /// A server has carried a call out.
    Executed {
        server: NodeId,
        executed: &'a Executed<S::Request, S::Reply>,
        /// It follows its algorithm.
        honest: bool,
        occurrence: Occurrence,
    },
    /// A process crashed.
    Crashed(NodeId),
    /// A process began to deviate.
    Failed(NodeId),
    /// A node omitted a message.
    Omitted(NodeId),
    /// A temporary fault fired, and lasts until this time.
    Disrupted(SimTime),
}

/// What a report of an effect means, compared with earlier reports of the same server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Occurrence {
    /// The server reports it for the first time.
    New,
    /// The server recovers, and repeats the effect from its log, or it repeats what another replica has said.
    Replayed,
    /// An earlier effect had the same number: the server has lost that one and all that followed.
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

    /// Takes note of a fact, and gives what it tells, unless a failed client says it.
    pub(super) fn see<'a, S: Service>(
        &mut self,
        moment: Moment,
        fact: &Fact<'a, Rpc<S>>,
    ) -> Option<Observation<'a, S>> {
        self.failures.see(moment, fact);
        Some(match *fact {
            Fact::Requested(client, Either::Left(Call(request))) => {
                self.of_client(client, Observation::Requested(client, request))?
            }
            Fact::Requested(_, Either::Right(never)) => match *never {},
            Fact::Indicated(client, Either::Left(progress)) => {
                self.of_client(client, Observation::of(client, progress))?
            }
            Fact::Indicated(server, Either::Right(executed)) => Observation::Executed {
                server,
                executed,
                honest: !self.failures.has_failed(server),
                occurrence: self.occurrence(moment, server, executed),
            },
            Fact::Crashed(node) => Observation::Crashed(node),
            Fact::Failed(node) | Fact::Excused(node) => Observation::Failed(node),
            Fact::Omitted(node) => Observation::Omitted(node),
            Fact::Disrupted(until) => Observation::Disrupted(until),
            Fact::Away(_) | Fact::Recovered(_) | Fact::Healed => return None,
        })
    }

    fn of_client<'a, S: Service>(
        &self,
        client: NodeId,
        observation: Observation<'a, S>,
    ) -> Option<Observation<'a, S>> {
        (!self.failures.has_failed(client)).then_some(observation)
    }

    fn occurrence<Q, R>(
        &mut self,
        moment: Moment,
        server: NodeId,
        executed: &Executed<Q, R>,
    ) -> Occurrence {
        let effect = match executed.effect {
            None => return Occurrence::New,
            // A Byzantine replica must not change what counts as new for the others.
            Some(EffectNumber::Shared(_)) if self.failures.has_failed(server) => {
                return Occurrence::New;
            }
            Some(EffectNumber::Shared(number)) => return self.shared.see(number, executed.key),
            Some(EffectNumber::Own(number)) => number,
        };
        let recovers = self.failures.recovery(server, moment).is_some();
        let comes_again = self
            .effects
            .get(&server)
            .is_some_and(|last| effect <= *last);
        if comes_again && recovers {
            return Occurrence::Replayed;
        }
        self.effects.insert(server, effect);
        if comes_again {
            Occurrence::Rewound
        } else {
            Occurrence::New
        }
    }
}

impl SharedEffects {
    fn see(&mut self, number: u64, key: Key) -> Occurrence {
        let index = self.0.partition_point(|(known, _)| *known < number);
        let occurrence = match self.0.get(index) {
            Some(known) if *known == (number, key) => return Occurrence::Replayed,
            Some((known, _)) if *known == number => {
                self.0.truncate(index);
                Occurrence::Rewound
            }
            // It is older than all that are remembered.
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

impl<'a, S: Service> Observation<'a, S> {
    const fn of(client: NodeId, progress: &'a Progress<S::Request, S::Reply>) -> Self {
        match progress {
            Progress::Begun {
                key,
                request,
                deadline,
            } => Observation::Begun {
                client,
                key: *key,
                request,
                deadline: *deadline,
            },
            Progress::Ended {
                key,
                outcome,
                attempts,
            } => Observation::Ended {
                client,
                key: *key,
                outcome,
                attempts: *attempts,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broken::is_violated;
    use crate::rpc::property::checker;
    use crate::rpc::{Counter, CounterReply, CounterRequest};

    /// Returns whether reports by node 0 and by the Byzantine node 1 violate `at_most_once_effect`.
    /// A report is the server, the number of the call, and the number of the effect.
    fn has_duplicate(reports: [(u32, u32, u64); 3]) -> bool {
        let reports = reports.map(|(server, number, effect)| {
            let executed = Executed {
                key: Key {
                    client: NodeId(2),
                    incarnation: 0,
                    number,
                    part: 0,
                },
                request: CounterRequest::Add(1),
                reply: CounterReply::Is(1),
                effect: Some(EffectNumber::Shared(effect)),
            };
            (NodeId(server), Either::Right(executed))
        });
        let mut facts = alloc::vec![(0, Fact::<Rpc<Counter>>::Failed(NodeId(1)))];
        facts.extend(
            reports
                .iter()
                .map(|(server, report)| (0, Fact::Indicated(*server, report))),
        );
        is_violated(checker("at_most_once_effect", 3), &facts)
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
