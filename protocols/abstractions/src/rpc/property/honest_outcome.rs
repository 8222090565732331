//! The property that the outcome of a remote call matches its execution.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;

use super::call_set::CallSet;
use super::observer::{Observer, RpcObservation};
use crate::rpc::port::{CallOutcome, Executed, IdempotencyKey, Rpc};
use crate::rpc::service::Service;

/// A checker for honest outcomes: the outcome that a client reports for a call is consistent with the executions on the
/// servers.
///
/// * If the outcome is `Success`, some server has executed the call and returned that reply.
/// * If the outcome is `Refused` or `Failed`, no server executes the call, either before or after it ends.
/// * The outcomes `Unknown` and `Expired` imply nothing.
///
/// An execution on a Byzantine or excluded server can justify a success, but never contradicts `Refused` or `Failed`.
/// The client must still report the reply that such a server returned, so a reply that was altered or forged in transit
/// is a violation.
#[derive(Clone, Debug, Hash)]
pub struct HonestOutcome<S: Service> {
    observer: Observer,
    /// The calls that have started and not ended.
    open: BTreeMap<IdempotencyKey, Open<S>>,
    /// The calls that their clients reported as not executed.
    denied: CallSet,
    judged: u64,
}

/// The executions of a pending call.
#[derive(Clone, Debug, Hash)]
struct Open<S: Service> {
    request: S::Request,
    /// The distinct replies, each with the first server that returned it.
    replies: Vec<(NodeId, S::Reply)>,
    /// The first trusted server that executed the call, if any.
    by: Option<NodeId>,
}

impl<S: Service> Default for HonestOutcome<S> {
    fn default() -> Self {
        HonestOutcome::new()
    }
}

impl<S: Service> HonestOutcome<S> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        HonestOutcome {
            observer: Observer::new(),
            open: BTreeMap::new(),
            denied: CallSet::new(),
            judged: 0,
        }
    }

    fn on_executed(
        &mut self,
        moment: Moment,
        server: NodeId,
        executed: &Executed<S::Request, S::Reply>,
        honest: bool,
    ) -> Result<(), Violation> {
        let key = executed.key;
        if let Some(open) = self.open.get_mut(&key) {
            if open
                .replies
                .iter()
                .all(|(_, known)| *known != executed.reply)
            {
                open.replies.push((server, executed.reply.clone()));
            }
            if honest {
                open.by.get_or_insert(server);
            }
        }
        if !honest || !self.denied.contains(key) {
            return Ok(());
        }
        let (node, request, client) = (server.0, summary(&executed.request), key.client.0);
        let what = format!(
            "node {node} executed {key} {request}, which node {client} had reported as not executed"
        );
        Err(Violation::new(moment, &[key.client, server], what))
    }

    fn on_ended(
        &mut self,
        moment: Moment,
        client: NodeId,
        key: IdempotencyKey,
        outcome: &CallOutcome<S::Reply>,
    ) -> Result<(), Violation> {
        let Some(open) = self.open.remove(&key) else {
            return Ok(());
        };
        self.judged += u64::from(!matches!(
            outcome,
            CallOutcome::Unknown | CallOutcome::Expired
        ));
        if outcome.is_definite_failure() {
            self.denied.insert(key);
        }
        let Some((but, liar)) = open.refutes(outcome) else {
            return Ok(());
        };
        let nodes: Vec<_> = [client].into_iter().chain(liar).collect();
        let (node, outcome, request) = (client.0, summary(outcome), summary(&open.request));
        let what = format!("node {node} reported {outcome} for {key} {request}, but {but}");
        Err(Violation::new(moment, &nodes, what))
    }
}

impl<S: Service> Open<S> {
    /// If the executions contradict `outcome`, returns the reason and the server involved, if any.
    fn refutes(&self, outcome: &CallOutcome<S::Reply>) -> Option<(String, Option<NodeId>)> {
        match outcome {
            CallOutcome::Success(reply) => match &self.replies[..] {
                [] => Some(("no server executed it".into(), None)),
                replies if replies.iter().any(|(_, known)| known == reply) => None,
                [(server, answered), ..] => {
                    let what = format!("node {} responded {}", server.0, summary(answered));
                    Some((what, Some(*server)))
                }
            },
            CallOutcome::Refused | CallOutcome::Failed(_) => self
                .by
                .map(|server| (format!("node {} executed it", server.0), Some(server))),
            CallOutcome::Expired | CallOutcome::Unknown => None,
        }
    }
}

impl<S: Service> Property<Rpc<S>> for HonestOutcome<S> {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Rpc<S>>) -> Result<(), Violation> {
        match self.observer.see(moment, fact) {
            Some(RpcObservation::Begun { key, request, .. }) => {
                self.open.entry(key).or_insert_with(|| Open {
                    request: request.clone(),
                    replies: Vec::new(),
                    by: None,
                });
            }
            Some(RpcObservation::Executed {
                server,
                executed,
                honest,
                ..
            }) => self.on_executed(moment, server, executed, honest)?,
            Some(RpcObservation::Ended {
                client,
                key,
                outcome,
                ..
            }) => self.on_ended(moment, client, key, outcome)?,
            Some(RpcObservation::Crashed(node) | RpcObservation::Failed(node)) => {
                self.open.retain(|key, _| key.client != node);
            }
            Some(
                RpcObservation::Requested(..)
                | RpcObservation::Omitted(_)
                | RpcObservation::Disrupted(_),
            )
            | None => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.judged, "outcome")
    }
}

#[cfg(test)]
mod tests {
    use super::super::harness::{Harness, panel};
    use super::*;
    use crate::rpc::CounterReply::Is;
    use crate::rpc::CounterRequest::{Add, Read};
    use crate::rpc::{Counter, FailureCause};

    fn harness() -> Harness<HonestOutcome<Counter>> {
        Harness::new(HonestOutcome::new())
    }

    /// The read is concurrent with the addition, so both 0 and 1 are linearizable. However, the server returned 0 and
    /// the client reports 1.
    #[test]
    fn a_reply_that_was_changed_on_its_way_is_caught() {
        let mut panel = panel::<Counter>();
        let (add, read) = (panel.begin(0, Add(1)), panel.begin(1, Read));
        panel.execute(2, read, Read, Is(0), None);
        panel.execute(2, add, Add(1), Is(1), Some(1));
        panel.succeed(add, Is(1));
        panel.succeed(read, Is(1));
        assert_eq!(panel.violated(), ["honest_outcome"]);
    }

    #[test]
    fn a_call_that_is_carried_out_was_not_refused() {
        for late in [false, true] {
            let mut panel = panel::<Counter>();
            let call = panel.begin(0, Add(1));
            if late {
                panel.end_as(call, CallOutcome::Refused);
                panel.execute(2, call, Add(1), Is(1), Some(1));
            } else {
                panel.execute(2, call, Add(1), Is(1), Some(1));
                panel.end_as(call, CallOutcome::Failed(FailureCause::TooLate));
            }
            assert_eq!(panel.violated(), ["honest_outcome"]);
        }
    }

    #[test]
    fn says_what_was_told_and_what_was_done() {
        let mut harness = harness();
        let calls = [1, 2, 3, 4].map(|by| harness.begin(0, Add(by)));
        for effect in 1..4 {
            let by = i64::try_from(effect).unwrap();
            let call = calls[usize::try_from(effect).unwrap() - 1];
            harness.execute(2, call, Add(by), Is(by), Some(effect));
        }
        let told = |text: &str| Err(text.into());
        assert_eq!(
            harness.ended(calls[0], CallOutcome::Success(Is(7))),
            told("node 0 reported Success 7 for #0.1 Add(1), but node 2 responded 1")
        );
        assert_eq!(
            harness.ended(calls[1], CallOutcome::Refused),
            told("node 0 reported Refused for #0.2 Add(2), but node 2 executed it")
        );
        assert_eq!(harness.ended(calls[2], CallOutcome::Unknown), Ok(()));
        assert_eq!(
            harness.ended(calls[3], CallOutcome::Success(Is(9))),
            told("node 0 reported Success 9 for #0.4 Add(4), but no server executed it")
        );
    }

    /// An execution on a Byzantine server justifies a success and does not contradict a rejection. A different reply is
    /// still a violation.
    #[test]
    fn servers_that_failed_are_believed_in_favour_and_not_against() {
        let mut harness = harness();
        harness.fact(&Observation::Byzantine(NodeId(2))).unwrap();
        let calls = [1, 2, 3].map(|by| harness.begin(0, Add(by)));
        for (call, effect) in calls.into_iter().zip(1..) {
            harness.execute(2, call, Add(1), Is(1), Some(effect));
        }
        harness.succeed(calls[0], Is(1));
        harness.end_as(calls[1], CallOutcome::Refused);
        assert!(
            harness
                .ended(calls[2], CallOutcome::Success(Is(2)))
                .is_err()
        );
    }

    /// Without deduplication, the server executes every attempt, and the client may receive any of the replies.
    #[test]
    fn any_answer_will_do() {
        let mut harness = harness();
        let call = harness.begin(0, Add(1));
        harness.execute(2, call, Add(1), Is(1), Some(1));
        harness.execute(2, call, Add(1), Is(2), Some(2));
        harness.succeed(call, Is(1));
        assert_eq!(harness.finish(), CheckResult::Held("1 outcome".into()));
    }

    #[test]
    fn forgets_calls_that_are_over() {
        let mut harness = harness();
        let held = |checker: &HonestOutcome<_>| checker.open.len() + checker.denied.entries();
        assert!(harness.a_million_calls(held) <= 3);
    }
}
