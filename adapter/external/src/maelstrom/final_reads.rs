//! The reads with which a node ends a workload that has keys. They reveal writes that were
//! acknowledged and lost.

use std::collections::{BTreeMap, VecDeque};

use super::generator::Generator;
use super::{MicroOp, Operation, Outcome, Reply, Workload};

/// The number of logs in one poll.
const LOGS_PER_POLL: u64 = 5;
/// The number of polls without progress that ends a log. A node may fetch messages only after they
/// were requested.
pub const EMPTY_POLLS: usize = 3;

/// The progress of the final reads. The latest keys come first.
#[derive(Default)]
pub struct FinalReads {
    /// The keys below this one are unread.
    remaining: u64,
    /// The length of the workload's longest transaction.
    length: u64,
    /// The reads that have failed. They are retried after all other keys.
    failed: VecDeque<Operation>,
    empty_polls: usize,
    /// The next offset of each log.
    pub positions: BTreeMap<u64, i64>,
}

impl FinalReads {
    /// Starts with the first keys, because a restarted node may observe no other operation.
    pub fn new() -> FinalReads {
        FinalReads { remaining: Generator::DEFAULT.keys, ..FinalReads::default() }
    }

    /// Records the keys of an operation of the workload.
    pub fn observe(&mut self, operation: &Operation) {
        let end = match operation {
            Operation::Send(key, _) | Operation::Put(key, _) | Operation::Cas(key, ..) => key + 1,
            Operation::Txn(steps) => {
                self.length = self.length.max(steps.len() as u64);
                steps.iter().map(|it| it.key + 1).max().unwrap_or(0)
            }
            _ => 0,
        };
        self.remaining = self.remaining.max(end);
    }

    /// Returns the next read, if any key is unread.
    pub fn next(&mut self, workload: Workload) -> Option<Operation> {
        let end = self.remaining;
        if end == 0 {
            return self.failed.pop_front();
        }
        if workload == Workload::Kafka {
            return Some(Operation::Poll(
                end.saturating_sub(LOGS_PER_POLL),
                end.min(LOGS_PER_POLL),
            ));
        }
        self.remaining = end.saturating_sub(self.length.max(1));
        Some(match workload {
            Workload::LinKv => Operation::Get(self.remaining),
            _ => Operation::Txn(
                (self.remaining..end).map(|key| MicroOp { key, write: None }).collect(),
            ),
        })
    }

    /// Records the outcome of a final read.
    pub fn on_outcome(&mut self, operation: &Operation, outcome: &Outcome) {
        let logs = match (operation, outcome) {
            (_, Outcome::Ok(Reply::Records(logs))) => logs,
            // A poll repeats until its logs have ended.
            (Operation::Poll(..), _) | (_, Outcome::Ok(_)) => return,
            _ => return self.failed.push_back(operation.clone()),
        };
        self.empty_polls += 1;
        for (key, (start, records)) in logs {
            if let Some(last) =
                records.iter().map(|(offset, _)| offset).max().filter(|it| *it >= start)
            {
                self.positions.insert(*key, last.saturating_add(1));
                self.empty_polls = 0;
            }
        }
        if self.empty_polls == EMPTY_POLLS {
            self.remaining = self.remaining.saturating_sub(LOGS_PER_POLL);
            self.empty_polls = 0;
        }
    }
}
