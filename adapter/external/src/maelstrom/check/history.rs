//! The history of the clients' operations.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use kernel::id::NodeId;
use kernel::property::{
    Caveat, CheckResult, Delayer, Disruptions, FailurePattern, Moment, Observation, Violation,
};
use kernel::summary::pluralize;
use kernel::time::SimTime;

use crate::maelstrom::outcome::{KEY_DOES_NOT_EXIST, PRECONDITION_FAILED};
use crate::maelstrom::{Indication, MaelstromPort, Operation, Outcome, Reply};

/// An operation and its outcome.
#[derive(Clone, Debug, Hash)]
pub struct Call {
    pub node: NodeId,
    pub operation: Operation,
    /// Whether the operation is a `FinalRead`, which is replaced with the actual read when it
    /// completes.
    pub is_final: bool,
    pub invoked: Moment,
    pub completion: Option<(Moment, Outcome)>,
    /// Whether the node crashed before the operation completed.
    pub is_discarded: bool,
}

impl Call {
    pub fn outcome(&self) -> Option<&Outcome> {
        self.completion.as_ref().map(|(_, outcome)| outcome)
    }

    pub fn reply(&self) -> Option<&Reply> {
        match self.outcome()? {
            Outcome::Ok(reply) => Some(reply),
            _ => None,
        }
    }

    /// Returns whether the operation is known to have had no effect.
    pub fn has_failed(&self) -> bool {
        matches!(self.outcome(), Some(Outcome::Failed(_)))
    }

    /// Returns whether the operation is a `Cas` that found no value or another value.
    pub fn is_mismatch(&self) -> bool {
        matches!(self.operation, Operation::Cas(..))
            && matches!(
                self.outcome(),
                Some(Outcome::Failed(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED))
            )
    }

    /// Returns whether the operation needs a system that accepts writes.
    pub fn is_write(&self) -> bool {
        use Operation::{Add, Broadcast, Cas, CommitOffsets, Put, Send, Txn};
        match &self.operation {
            Txn(steps) => steps.iter().any(|it| it.write.is_some()),
            Cas(..) => !self.is_mismatch(),
            other => matches!(other, Add(_) | Broadcast(_) | CommitOffsets | Put(..) | Send(..)),
        }
    }

    /// Returns the completion, or the invocation if the operation is pending.
    pub fn end(&self) -> Moment {
        self.completion.as_ref().map_or(self.invoked, |(moment, _)| *moment)
    }

    /// Returns a violation by this operation. `problem` starts with a verb.
    pub fn violation(&self, problem: impl Display) -> Violation {
        Violation::new(self.end(), &[self.node], format!("{self} {problem}"))
    }

    /// Returns a violation by this operation that involves `other`. It occurs when both have ended.
    pub fn conflict(&self, other: &Call, problem: impl Display) -> Violation {
        let mut ends = [self.end(), other.end()];
        ends.sort_by_key(|moment| moment.event);
        Violation { since: ends[1], conflicts_with: Some(ends[0]), ..self.violation(problem) }
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.operation, self.node.named())
    }
}

#[derive(Clone, Debug, Default, Hash)]
pub struct History {
    /// The operations, in the order of their invocations.
    pub calls: Vec<Call>,
    /// The number of nodes.
    pub nodes: u32,
    pub failures: FailurePattern,
    /// The periods of the temporary faults, and the time before the network stabilizes.
    disruptions: Disruptions,
    /// See [`History::last_fault`].
    last_fault: SimTime,
    /// For each node, the indices of the operations of its current incarnation.
    incarnations: BTreeMap<NodeId, Vec<usize>>,
    /// The indices of the completed operations, in the order of their completions.
    completion_order: Vec<usize>,
}

impl History {
    pub fn new(nodes: u32) -> History {
        History { nodes, ..History::default() }
    }

    /// Records an observation. Returns the index of the operation that it completes, if any.
    pub fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MaelstromPort>,
    ) -> Option<usize> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Requested(node, request) => {
                self.incarnations.entry(node).or_default().push(self.calls.len());
                let operation = request.operation.clone();
                let is_final = operation == Operation::FinalRead;
                self.calls.push(Call {
                    node,
                    operation,
                    is_final,
                    invoked: moment,
                    completion: None,
                    is_discarded: false,
                });
            }
            Observation::Indicated(node, Indication::Completion(completion)) => {
                let index = *self.incarnations.get(&node)?.get(completion.index)?;
                let call = &mut self.calls[index];
                call.completion = Some((moment, completion.outcome.clone()));
                if completion.is_final {
                    call.operation = completion.operation.clone();
                }
                self.completion_order.push(index);
                return Some(index);
            }
            Observation::Disrupted(until, delayer) => {
                self.disruptions.add(moment.at, until);
                if delayer != Delayer::UnstableNetwork {
                    self.last_fault = self.last_fault.max(until);
                }
            }
            Observation::Crashed(node, _) => {
                self.last_fault = self.last_fault.max(moment.at);
                for index in self.incarnations.get(&node).into_iter().flatten() {
                    let call = &mut self.calls[*index];
                    call.is_discarded = call.completion.is_none();
                }
            }
            Observation::Recovered(node) => {
                self.last_fault = self.last_fault.max(moment.at);
                self.incarnations.remove(&node);
            }
            _ => (),
        }
        None
    }

    /// Returns whether a node is correct and up.
    pub fn is_running(&self, node: NodeId) -> bool {
        self.failures.is_correct(node) && self.failures.is_up(node)
    }

    /// Returns whether all nodes are correct and up.
    pub fn are_all_running(&self) -> bool {
        (0..self.nodes).all(|node| self.is_running(NodeId(node)))
    }

    /// Returns the end of the latest period that has started by `at` and extends deadlines.
    pub fn stable_since(&self, at: SimTime) -> SimTime {
        self.disruptions.stable_since(at)
    }

    /// Returns the time of the last crash, restart or end of a temporary fault. The time before the
    /// network stabilizes is not a fault.
    pub const fn last_fault(&self) -> SimTime {
        self.last_fault
    }

    /// Returns whether no temporary fault was in effect during an operation.
    pub fn is_undisturbed(&self, call: &Call) -> bool {
        self.stable_since(call.end().at) <= call.invoked.at
    }

    /// Returns the result of a check of `count` operations that found no anomaly. If some keys
    /// could have lost a write unnoticed, it adds a caveat. The result is inconclusive if the
    /// workload has final reads, and they have missed such a key.
    pub fn held(&self, count: u64, noun: &str, caveats: &mut Vec<Caveat>) -> CheckResult {
        let has_final_reads = self.calls.iter().any(|it| it.is_final);
        if has_final_reads && !self.calls.iter().any(|it| it.is_final && it.reply().is_some()) {
            return CheckResult::Pending(
                "no final read succeeded, so the nodes may have lost their data".to_owned(),
            );
        }
        // Until the last fault has ended, a restart or a healed partition can still lose a write.
        let follows_faults = |call: &Call| call.invoked.at >= self.last_fault;
        // A search injects faults at any time, so a fault after the final reads is only a caveat.
        let missed = self.count_unread_keys(|it| it.is_final || follows_faults(it));
        if missed > 0 {
            caveats.push(Caveat("some keys had no final read, so a lost write may go undetected"));
        } else if self.count_unread_keys(follows_faults) > 0 {
            caveats.push(Caveat(
                "some final reads preceded the end of a fault, so a lost write may go undetected",
            ));
        }
        match CheckResult::held(count, noun) {
            CheckResult::Held(_) if missed > 0 && has_final_reads => CheckResult::Pending(format!(
                "the final reads missed {}, which may have lost a write; they read each key once, \
                 so start them at every client only after the last write and the last fault, and \
                 allow enough time",
                pluralize(missed, "key")
            )),
            result => result,
        }
    }

    /// Counts the keys whose last acknowledged write precedes no read for which `is_evidence` holds.
    fn count_unread_keys(&self, is_evidence: impl Fn(&Call) -> bool) -> u64 {
        let mut unread = BTreeMap::new();
        for call in self.completed().filter(|it| it.reply().is_some()) {
            let accesses = match &call.operation {
                Operation::Txn(steps) => {
                    steps.iter().map(|it| (it.key, it.write.is_some())).collect()
                }
                Operation::Put(key, _) | Operation::Cas(key, ..) => vec![(*key, true)],
                Operation::Get(key) => vec![(*key, false)],
                _ => Vec::new(),
            };
            for (key, is_write) in accesses {
                if is_write {
                    unread.insert(key, call.end().event);
                } else if is_evidence(call) && unread.get(&key) < Some(&call.invoked.event) {
                    unread.remove(&key);
                }
            }
        }
        unread.len() as u64
    }

    /// Like [`History::completed`], without the final reads.
    pub fn workload(&self) -> impl Iterator<Item = &Call> {
        self.completed().filter(|it| !it.is_final)
    }

    /// Returns the completed operations, in the order of their completions.
    pub fn completed(&self) -> impl DoubleEndedIterator<Item = &Call> + Clone {
        self.completion_order.iter().map(|index| &self.calls[*index])
    }
}
