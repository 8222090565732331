//! Every call answered: what is asked of a correct client begins, and what begins ends.
//!
//! Any outcome is an answer, that nothing is known among them. A client that crashes forgets what it was asked: nothing is
//! owed to it any more.

use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Obligations, Property, Violation};
use sim_core::kernel::summary::summary;
use sim_core::kernel::time::SimTime;

use super::observer::{Observation, Observer};
use crate::rpc::port::{Key, Rpc};
use crate::rpc::service::Service;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct EveryCallAnswered<S: Service> {
    observer: Observer,
    waiting: Obligations<Waiting<S::Request>, S::Request>,
    ended: u64,
}

/// What a client waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Waiting<Q> {
    /// A call that it is asked for begins. Of requests that look alike the oldest begins first.
    Begin(NodeId, Q, Moment),
    /// A call ends.
    End(Key),
}

impl<S: Service> Default for EveryCallAnswered<S> {
    fn default() -> Self {
        EveryCallAnswered::new()
    }
}

impl<S: Service> EveryCallAnswered<S> {
    /// For any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        EveryCallAnswered {
            observer: Observer::new(),
            waiting: Obligations::new(),
            ended: 0,
        }
    }

    /// What was asked for has begun; a call that follows from another was not asked for.
    fn on_begun(&mut self, moment: Moment, client: NodeId, request: &S::Request) {
        let first = Moment {
            at: SimTime::ZERO,
            event: 0,
        };
        let asked = Waiting::Begin(client, request.clone(), first);
        let oldest = self.waiting.first_from(&asked).filter(|oldest| {
            matches!(oldest, Waiting::Begin(node, asked, _) if *node == client && asked == request)
        });
        if let Some(oldest) = oldest.cloned() {
            self.waiting.discharge(&oldest, moment);
        }
    }
}

impl<S: Service> Property<Rpc<S>> for EveryCallAnswered<S> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Rpc<S>>) -> Result<(), Violation> {
        match self.observer.see(moment, fact) {
            Some(Observation::Requested(client, request)) => {
                let begin = Waiting::Begin(client, request.clone(), moment);
                self.waiting.owe(begin, moment, client, request.clone());
            }
            Some(Observation::Begun {
                client,
                key,
                request,
                ..
            }) => {
                self.on_begun(moment, client, request);
                let end = Waiting::End(key);
                self.waiting.owe(end, moment, client, request.clone());
            }
            Some(Observation::Ended { key, .. }) => {
                self.ended += u64::from(self.waiting.discharge(&Waiting::End(key), moment));
            }
            Some(Observation::Crashed(node) | Observation::Failed(node)) => {
                self.waiting.forgive(node);
            }
            Some(Observation::Omitted(node)) => self.waiting.exempt(node),
            Some(Observation::Disrupted(until)) => self.waiting.suspend(moment, until),
            Some(Observation::Executed { .. }) | None => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let held = Finding::held(self.ended, "call");
        self.waiting
            .settle(end, "call", held, |waiting, call, fate| {
                let (node, request) = (call.node.0, summary(&call.note));
                match waiting {
                    Waiting::Begin(..) => {
                        let fate = fate.told("began", "never began");
                        format!("node {node} was asked to call {request}, which {fate}")
                    }
                    Waiting::End(key) => {
                        let fate = fate.told("ended", "never ended");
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
    use crate::rpc::{Counter, Outcome};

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

    fn what(finding: Finding) -> String {
        match finding {
            Finding::Violated(violation) => violation.what,
            other => panic!("{other:?}"),
        }
    }

    /// A call that follows from another does not stand for one that was asked for.
    #[test]
    fn each_request_begins_once() {
        let mut harness = harness();
        for _ in 0..2 {
            harness.ask(0, Add(1)).unwrap();
        }
        for (client, request) in [(0, Add(2)), (1, Add(1)), (0, Add(1))] {
            let call = harness.follow(client, request, None);
            harness.end_as(call, Outcome::Unknown);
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
        harness.end_as(call, Outcome::Refused);
        assert!(matches!(harness.finish(), Finding::Held(_)));
    }

    #[test]
    fn nothing_is_owed_to_clients_that_crash_or_fail() {
        let mut harness = harness();
        harness.begin(0, Read);
        harness.ask(1, Read).unwrap();
        harness.fact(&Fact::Crashed(NodeId(0))).unwrap();
        harness.fact(&Fact::Failed(NodeId(1))).unwrap();
        assert_eq!(harness.finish(), Finding::NotExercised);
    }

    #[test]
    fn forgets_calls_that_are_over() {
        let mut harness = harness();
        assert!(harness.a_million_calls(|checker| checker.waiting.open()) <= 4);
    }
}
