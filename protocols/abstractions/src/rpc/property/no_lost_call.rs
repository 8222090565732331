//! No lost call: every call that begins at a correct client is eventually carried out.
//!
//! Requests that only read count too, and a call that was refused is a lost one. A client that crashes forgets its calls:
//! nothing is owed to those any more. Of a call that a server lets several others carry out, the first part is owed.

use alloc::format;

use sim_core::kernel::property::{End, Fact, Finding, Moment, Obligations, Property, Violation};
use sim_core::kernel::summary::summary;

use super::observer::{Observation, Observer};
use crate::rpc::port::{Key, Rpc};
use crate::rpc::service::Service;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct NoLostCall<S: Service> {
    observer: Observer,
    calls: Obligations<Key, S::Request>,
    carried_out: u64,
}

impl<S: Service> Default for NoLostCall<S> {
    fn default() -> Self {
        NoLostCall::new()
    }
}

impl<S: Service> NoLostCall<S> {
    /// For any number of processes.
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
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Rpc<S>>) -> Result<(), Violation> {
        match self.observer.see(moment, fact) {
            Some(Observation::Begun {
                client,
                key,
                request,
                ..
            }) => {
                self.calls.owe(key, moment, client, request.clone());
            }
            Some(Observation::Executed { executed, .. }) => {
                self.carried_out += u64::from(self.calls.discharge(&executed.key, moment));
            }
            Some(Observation::Crashed(node) | Observation::Failed(node)) => {
                self.calls.forgive(node);
            }
            Some(Observation::Omitted(node)) => self.calls.exempt(node),
            Some(Observation::Disrupted(until)) => self.calls.suspend(moment, until),
            Some(Observation::Requested(..) | Observation::Ended { .. }) | None => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let held = Finding::held(self.carried_out, "call");
        self.calls.settle(end, "call", held, |key, call, fate| {
            let fate = fate.told("was carried out", "nobody carried out");
            let (node, request) = (call.node.0, summary(&call.note));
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
    use crate::rpc::{Counter, Outcome};

    fn harness() -> Harness<NoLostCall<Counter>> {
        Harness::new(NoLostCall::new())
    }

    #[test]
    fn a_request_that_never_arrives_is_caught() {
        let mut panel = panel::<Counter>();
        let call = panel.begin(0, Read);
        panel.end_as(call, Outcome::Unknown);
        assert_eq!(panel.violated(), ["no_lost_call"]);
    }

    #[test]
    fn names_the_oldest_of_those_that_are_lost() {
        let mut harness = harness();
        let calls = [1, 2, 3].map(|by| harness.begin(0, Add(by)));
        harness.execute(2, calls[0], Add(1), Is(1), Some(1));
        let Finding::Violated(violation) = harness.finish() else {
            panic!("two calls are lost");
        };
        assert_eq!(
            violation.what,
            "node 0 began #0.2 Add(2), which nobody carried out; and so for 1 more call"
        );
        assert_eq!(violation.nodes, [NodeId(0)]);
        assert!(
            matches!(harness.break_off(), Finding::Pending(_)),
            "in a second"
        );
    }

    #[test]
    fn a_late_call_is_lost_unless_a_fault_fired_before_the_deadline() {
        for (fires_after, holds) in [(500, true), (1_001, false)] {
            let mut harness = harness();
            let call = harness.begin(0, Add(1));
            harness.wait(fires_after);
            let until = SimTime::from_nanos(1_500_000_000);
            harness.fact(&Fact::Disrupted(until)).unwrap();
            harness.wait(2_000 - fires_after);
            harness.execute(2, call, Add(1), Is(1), Some(1));
            assert_eq!(matches!(harness.finish(), Finding::Held(_)), holds);
        }
    }

    #[test]
    fn nothing_is_owed_to_clients_that_crash_or_fail() {
        let mut harness = harness();
        harness.begin(0, Add(1));
        harness.begin(1, Add(1));
        harness.fact(&Fact::Crashed(NodeId(0))).unwrap();
        harness.fact(&Fact::Recovered(NodeId(0))).unwrap();
        harness.fact(&Fact::Failed(NodeId(1))).unwrap();
        harness.begin(1, Add(1));
        assert_eq!(harness.finish(), Finding::NotExercised);
    }

    #[test]
    fn forgets_calls_that_are_over() {
        let mut harness = harness();
        assert!(harness.a_million_calls(|checker| checker.calls.open()) <= 3);
    }
}
