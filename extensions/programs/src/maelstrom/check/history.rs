//! The history of the clients' operations.

use std::collections::BTreeMap;
use std::fmt::Display;

use kernel::id::NodeId;
use kernel::property::{FailurePattern, Moment, Observation, Violation};
use kernel::time::SimTime;

use crate::maelstrom::outcome::{KEY_DOES_NOT_EXIST, PRECONDITION_FAILED};
use crate::maelstrom::port::Attempt;
use crate::maelstrom::{Indication, MaelstromPort, Operation, Outcome, Reply};

/// An operation and its outcome.
#[derive(Clone, Debug, Hash, derive_more::Display)]
#[display("{operation} at {}", node.named())]
pub struct Call {
    pub node: NodeId,
    pub operation: Operation,
    /// The number of the request.
    pub number: u64,
    /// The attempt, if this is a final operation.
    pub(in crate::maelstrom) attempt: Option<Attempt>,
    pub invoked: Moment,
    pub completion: Option<(Moment, Outcome)>,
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

    /// Returns whether the node served the operation.
    pub fn is_served(&self) -> bool {
        self.reply().is_some() || self.is_mismatch()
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

#[derive(Clone, Debug, Default, Hash)]
pub struct History {
    /// The operations, in the order of their invocations.
    pub calls: Vec<Call>,
    pub failures: FailurePattern,
    /// See [`History::calm_since`].
    calm_since: SimTime,
    /// The index of each client's latest final operation since that time.
    last_attempts: BTreeMap<NodeId, usize>,
    /// For each node, the indices of the operations of its current incarnation.
    incarnations: BTreeMap<NodeId, Vec<usize>>,
    /// The indices of the completed operations, in the order of their completions.
    completion_order: Vec<usize>,
}

impl History {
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
                match request.attempt {
                    Some(_) => _ = self.last_attempts.insert(node, self.calls.len()),
                    None => self.postpone_recovery(moment.at),
                }
                self.calls.push(Call {
                    node,
                    operation: request.operation.clone(),
                    number: request.number,
                    attempt: request.attempt.clone(),
                    invoked: moment,
                    completion: None,
                });
            }
            Observation::Indicated(node, Indication::Completion(completion)) => {
                let index = *self.incarnations.get(&node)?.get(completion.index)?;
                let call = &mut self.calls[index];
                call.completion = Some((moment, completion.outcome.clone()));
                if call.attempt.is_none() && call.reply().is_some() {
                    self.postpone_recovery(moment.at);
                }
                self.completion_order.push(index);
                return Some(index);
            }
            Observation::Disrupted(until, _) => self.postpone_recovery(until),
            Observation::Recovered(node) => _ = self.incarnations.remove(&node),
            _ => (),
        }
        None
    }

    fn postpone_recovery(&mut self, until: SimTime) {
        self.calm_since = self.calm_since.max(until);
        self.last_attempts.clear();
    }

    /// Returns the latest end of a temporary fault, or the time of the workload's last request or
    /// successful response if that is later.
    pub const fn calm_since(&self) -> SimTime {
        self.calm_since
    }

    /// Returns the latest final operation of each client.
    pub fn last_attempts(&self) -> impl Iterator<Item = &Call> {
        self.last_attempts.values().map(|index| &self.calls[*index])
    }

    /// Returns whether a node is correct and up.
    pub fn is_running(&self, node: NodeId) -> bool {
        self.failures.is_correct(node) && self.failures.is_up(node)
    }

    /// Like [`History::completed`], without the final operations.
    pub fn workload(&self) -> impl Iterator<Item = &Call> {
        self.completed().filter(|it| it.attempt.is_none())
    }

    /// Returns the completed operations, in the order of their completions.
    pub fn completed(&self) -> impl DoubleEndedIterator<Item = &Call> + Clone {
        self.completion_order.iter().map(|index| &self.calls[*index])
    }
}
