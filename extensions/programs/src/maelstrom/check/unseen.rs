//! The convergence of the Kafka-style log: each acknowledged message is consumed, which means that
//! a client commits it or that a final poll returns it. Jepsen calls any other message `unseen`.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::property::{CheckResult, Ledger, Moment};
use kernel::summary::node_list;

use super::history::{Call, History};
use crate::maelstrom::{Operation, Reply};

/// The number of polls without progress that ends a log. A node may fetch messages only after they
/// were requested.
pub const EMPTY_POLLS: usize = 3;

/// A way in which a reader can lack an update. Each number is the index of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Lapse {
    /// A read lacks this update. For a counter, it may lack an earlier one instead.
    Missing(usize),
    /// The polls lack the message of this send.
    Unseen(usize),
    /// This read was the last of its attempts, and has failed.
    Unreadable(usize),
}

/// The workload's acknowledged messages, and the polls that have returned or missed them.
#[derive(Clone, Debug, Default, Hash)]
pub struct Unseen {
    acknowledged: u64,
    /// The index and the offset of each acknowledged send that is not consumed, by key and message.
    sends: BTreeMap<(u64, i64), (usize, i64)>,
    /// The sends that are violations.
    violated: BTreeSet<usize>,
    /// The keys and messages that are consumed. A log may delete them.
    consumed: BTreeSet<(u64, i64)>,
    /// The keys and messages that each node has polled since its last commit.
    uncommitted: BTreeMap<NodeId, Vec<(u64, i64)>>,
    /// For each node that polls and each key, the last consecutive polls without a message.
    empty_polls: BTreeMap<NodeId, BTreeMap<u64, Vec<EmptyPoll>>>,
}

#[derive(Clone, Copy, Debug, Hash)]
struct EmptyPoll {
    offset: i64,
    invoked: Moment,
    completed: Moment,
}

impl Unseen {
    /// Records a completed operation.
    pub fn on_completion(&mut self, ledger: &mut Ledger<Lapse>, call: &Call, index: usize) {
        match (&call.operation, call.reply()) {
            (&Operation::Send(key, message), Some(&Reply::Number(offset)))
                if call.attempt.is_none() =>
            {
                self.acknowledged += 1;
                if self.consumed.contains(&(key, message)) {
                    ledger.count_met();
                } else {
                    self.sends.insert((key, message), (index, offset));
                }
            }
            (_, Some(Reply::Records(logs))) => {
                for (key, (offset, records)) in logs {
                    self.record_poll(call, *key, *offset, records.is_empty());
                    for &(_, message) in records {
                        if call.attempt.is_some() {
                            self.consume(ledger, *key, message);
                        } else {
                            self.uncommitted.entry(call.node).or_default().push((*key, message));
                        }
                    }
                }
            }
            _ => (),
        }
    }

    /// Consumes the messages that a node has polled.
    pub fn on_commit(&mut self, ledger: &mut Ledger<Lapse>, node: NodeId) {
        for (key, message) in self.uncommitted.remove(&node).unwrap_or_default() {
            self.consume(ledger, key, message);
        }
    }

    fn record_poll(&mut self, poll: &Call, key: u64, offset: i64, is_empty: bool) {
        let polls = self.empty_polls.entry(poll.node).or_default().entry(key).or_default();
        if !is_empty {
            polls.clear();
        } else if polls.last().is_none_or(|last| last.completed < poll.invoked) {
            polls.push(EmptyPoll { offset, invoked: poll.invoked, completed: poll.end() });
            polls.drain(..polls.len().saturating_sub(EMPTY_POLLS));
        }
    }

    fn consume(&mut self, ledger: &mut Ledger<Lapse>, key: u64, message: i64) {
        self.consumed.insert((key, message));
        match self.sends.remove(&(key, message)) {
            Some((send, _)) if self.violated.contains(&send) => ledger.meet(&Lapse::Unseen(send)),
            Some(_) => ledger.count_met(),
            None => (),
        }
    }

    /// Reports the messages of a log that no correct node returns. A node may fetch a message from
    /// another one only after a poll, so every node that polls must have missed it repeatedly.
    pub fn check(&mut self, ledger: &mut Ledger<Lapse>, history: &History, key: u64) {
        let mut pollers = Vec::new();
        let mut start = i64::MIN;
        let mut earliest = ledger.now();
        for (node, logs) in self.empty_polls.iter().filter(|it| history.failures.is_correct(*it.0))
        {
            let Some(polls) = logs.get(&key).filter(|it| it.len() == EMPTY_POLLS) else {
                return;
            };
            pollers.push(*node);
            start = polls.iter().map(|it| it.offset).fold(start, i64::max);
            earliest = earliest.min(polls[0].invoked);
        }
        for (_, &(send, offset)) in self.sends.range((key, i64::MIN)..=(key, i64::MAX)) {
            if offset < start || self.violated.contains(&send) {
                continue;
            }
            let since = history.calls[send].end();
            for node in &pollers {
                if ledger.refute(Lapse::Unseen(send), since, earliest, *node, ()) {
                    self.violated.insert(send);
                }
            }
        }
    }

    /// Describes a send whose message the polls at `nodes` have missed.
    pub fn describe(&self, send: &Call, nodes: &[NodeId]) -> String {
        format!(
            "{send} got offset{}, but after the deadline, the polls at {} found no message \
             there ({})",
            send.reply().unwrap_or(&Reply::Done),
            node_list(nodes),
            self.describe_count()
        )
    }

    /// Returns the result of a run without a violation, or `None` if no send was acknowledged.
    pub fn summarize(&self) -> Option<CheckResult> {
        (self.acknowledged > 0).then(|| {
            if self.sends.is_empty() {
                CheckResult::held(self.acknowledged, "polled message")
            } else {
                CheckResult::Pending(self.describe_count())
            }
        })
    }

    fn describe_count(&self) -> String {
        let Unseen { sends, acknowledged, .. } = self;
        format!("{} of {acknowledged} acknowledged messages were never consumed", sends.len())
    }
}
