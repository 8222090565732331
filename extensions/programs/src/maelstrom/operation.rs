//! The operations of all workloads.

use std::fmt;

use macros::payload;

/// An operation of a client. `Display` prints it in the syntax of scenarios.
#[payload]
pub enum Operation {
    /// Sends this number in a string, and expects the same string.
    #[display("Echo({_0})")]
    Echo(i64),
    /// Requests a unique ID.
    Generate,
    /// Broadcasts a message, or adds an element to a set.
    #[display("Broadcast({_0})")]
    Broadcast(i64),
    /// Adds to a counter.
    #[display("Add({_0})")]
    Add(i64),
    /// Reads the messages, the set or the counter.
    Read,
    /// Appends a message to the log with the given key.
    #[display("Send(key: {_0}, msg: {_1})")]
    Send(u64, i64),
    /// Reads new messages from a range of logs, given by its first key and its length.
    #[display("Poll(key: {_0}, keys: {_1})")]
    Poll(u64, u64),
    /// Commits the offsets that the node's clients have polled.
    CommitOffsets,
    /// Reads the committed offsets of a range of logs, and continues polling from there.
    #[display("ListCommittedOffsets(key: {_0}, keys: {_1})")]
    ListCommittedOffsets(u64, u64),
    /// Reads a key.
    #[display("Get(key: {_0})")]
    Get(u64),
    /// Writes a value to a key.
    #[display("Put(key: {_0}, value: {_1})")]
    Put(u64, i64),
    /// Writes the second value to a key if the key has the first.
    #[display("Cas(key: {_0}, from: {_1}, to: {_2})")]
    Cas(u64, i64, i64),
    /// Executes a transaction.
    #[display("Txn(\"{}\")", _0.iter().map(MicroOp::to_string).collect::<Vec<_>>().join(" "))]
    Txn(Vec<MicroOp>),
}

impl Operation {
    /// Returns the keys and the values that the operation may write. A set has only key 0, and a
    /// counter has none.
    pub(super) fn writes(&self) -> Vec<(u64, i64)> {
        match *self {
            Operation::Broadcast(value) => vec![(0, value)],
            Operation::Send(key, value)
            | Operation::Put(key, value)
            | Operation::Cas(key, _, value) => vec![(key, value)],
            Operation::Txn(ref steps) => {
                steps.iter().filter_map(|it| Some((it.key, it.write?))).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the keys that the operation reads or writes, without the range of a poll.
    pub(super) fn keys(&self) -> Vec<u64> {
        match self {
            Operation::Get(key) => vec![*key],
            Operation::Txn(steps) => steps.iter().map(|it| it.key).collect(),
            other => other.writes().into_iter().map(|(key, _)| key).collect(),
        }
    }

    /// Replaces the values that [`Operation::writes`] returns.
    pub(super) fn with_value(mut self, new: i64) -> Operation {
        match &mut self {
            Operation::Broadcast(value)
            | Operation::Send(_, value)
            | Operation::Put(_, value)
            | Operation::Cas(_, _, value) => *value = new,
            Operation::Txn(steps) => {
                steps.iter_mut().filter_map(|it| it.write.as_mut()).for_each(|it| *it = new);
            }
            _ => (),
        }
        self
    }
}

/// One step of a transaction: `r1` reads key 1, and `w1=7` writes or appends 7 to it.
#[payload(Copy)]
pub struct MicroOp {
    /// The key.
    pub key: u64,
    /// The value to write, or `None` for a read.
    pub write: Option<i64>,
}

impl MicroOp {
    pub(super) fn parse(text: &str) -> Option<MicroOp> {
        let (key, write) = match text.strip_prefix('r') {
            Some(key) => (key, None),
            None => {
                let (key, value) = text.strip_prefix('w')?.split_once('=')?;
                (key, Some(value.parse::<i32>().ok()?.into()))
            }
        };
        let key = key.parse::<u32>().ok()?.into();
        Some(MicroOp { key, write })
    }
}

impl fmt::Display for MicroOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.write {
            None => write!(f, "r{}", self.key),
            Some(value) => write!(f, "w{}={value}", self.key),
        }
    }
}
