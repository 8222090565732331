//! The operations of all workloads, their syntax in scenarios, and the arguments of repeated operations.

use std::fmt;

use kernel::canonical::StableHasher;
use kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};
use kernel::prelude::*;
use macros::payload;

use super::{Completion, check};

/// The number of repetitions after which an operation moves to new keys. Short histories are faster to check.
const REPETITIONS_PER_KEY_SET: u64 = 200;
/// The number of distinct values that repeated `Put` and `Cas` operations use. With few values, a `Cas` often succeeds.
const REGISTER_VALUES: u64 = 5;
/// The distance between the values that two repetitions of an explicit transaction write.
const EXPLICIT_VALUE_STEP: i64 = 1_000;

/// The port between Maelstrom's clients and the property checkers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MaelstromPort;

impl Port for MaelstromPort {
    type Request = Request;
    type Indication = Completion;
}

/// An operation, with the parameters from which its repetitions are generated.
#[payload]
#[display("{operation}")]
pub struct Request {
    /// The operation.
    pub operation: Operation,
    /// The number of keys that repetitions choose from.
    keys: u64,
    /// Maximum length of a generated transaction, or `None` if the transaction is explicit.
    length: Option<u64>,
}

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
    /// Reads new messages from this many logs.
    #[display("Poll(keys: {_0})")]
    Poll(u64),
    /// Commits the offsets that the node's clients have polled.
    CommitOffsets,
    /// Reads the committed offsets of this many logs, and continues polling from there.
    #[display("ListCommittedOffsets(keys: {_0})")]
    ListCommittedOffsets(u64),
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

/// An operation as a scenario specifies it.
#[derive(macros::Settings)]
pub enum OperationArguments {
    /// Broadcast a message, or add it to the set.
    #[setting(shorthand)]
    Broadcast {
        /// Value. Repetitions count up from it.
        #[setting(default = 0)]
        message: i32,
    },
    /// Read the messages, the set or the counter.
    Read,
    /// Request a copy of the payload.
    #[setting(shorthand)]
    Echo {
        /// Value. Repetitions count up from it.
        #[setting(default = 0)]
        payload: i32,
    },
    /// Request a unique ID.
    Generate,
    /// Add to the counter.
    #[setting(shorthand)]
    Add {
        /// Amount to add. Repetitions add at most this much.
        #[setting(default = 1)]
        delta: i32,
    },
    /// Append a message to a log.
    Send {
        /// Key. Repetitions use this key or a higher one.
        #[setting(default = 0)]
        key: u32,
        /// Value. Repetitions count up from it.
        #[setting(default = 0)]
        msg: i32,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Read new messages from the logs.
    Poll {
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Commit the offsets of the polled messages.
    CommitOffsets,
    /// Read the committed offsets.
    ListCommittedOffsets {
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Read a register.
    Get {
        /// Key. Repetitions use this key or a higher one.
        #[setting(default = 0)]
        key: u32,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Write a register.
    Put {
        /// Key. Repetitions use this key or a higher one.
        #[setting(default = 0)]
        key: u32,
        /// Value. Repetitions add 0 to 4 to it.
        #[setting(default = 0)]
        value: i32,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Write a register if it has the expected value.
    Cas {
        /// Key. Repetitions use this key or a higher one.
        #[setting(default = 0)]
        key: u32,
        /// Value. Repetitions add 0 to 4 to it.
        #[setting(default = 0)]
        from: i32,
        /// Value. Repetitions add 0 to 4 to it.
        #[setting(default = 0)]
        to: i32,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
    /// Execute a transaction.
    #[setting(shorthand)]
    Txn {
        /// Reads and writes, such as `r1 w2=7`. A write appends in `TxnListAppend`. Default: generated.
        #[setting(default = "", from = String, map = parse_steps(&steps, reader))]
        steps: Vec<MicroOp>,
        /// Maximum number of generated steps.
        #[setting(default = 4, range = 1..=100)]
        length: u64,
        /// Number of keys in use at a time.
        #[setting(default = 5, range = 1..=1_000)]
        keys: u64,
    },
}

fn parse_steps(text: &str, reader: &dyn Reader) -> Vec<MicroOp> {
    let steps: Option<_> = text.split_whitespace().map(MicroOp::parse).collect();
    if steps.is_none() {
        let label = "expected reads such as `r1` and writes such as `w2=7`, separated by spaces";
        reader.error(ErrorKind::Malformed, "steps", "invalid transaction", label);
    }
    steps.unwrap_or_default()
}

impl PortSpec for MaelstromPort {
    type Operation = OperationArguments;

    const DISPLAYS_OPERATIONS: bool = true;

    fn request(arguments: OperationArguments) -> Request {
        use OperationArguments as Arguments;
        let (operation, keys) = match arguments {
            Arguments::Broadcast { message } => (Operation::Broadcast(message.into()), 1),
            Arguments::Read => (Operation::Read, 1),
            Arguments::Echo { payload } => (Operation::Echo(payload.into()), 1),
            Arguments::Generate => (Operation::Generate, 1),
            Arguments::Add { delta } => (Operation::Add(delta.into()), 1),
            Arguments::Send { key, msg, keys } => (Operation::Send(key.into(), msg.into()), keys),
            Arguments::Poll { keys } => (Operation::Poll(keys), 1),
            Arguments::CommitOffsets => (Operation::CommitOffsets, 1),
            Arguments::ListCommittedOffsets { keys } => (Operation::ListCommittedOffsets(keys), 1),
            Arguments::Get { key, keys } => (Operation::Get(key.into()), keys),
            Arguments::Put { key, value, keys } => (Operation::Put(key.into(), value.into()), keys),
            Arguments::Cas {
                key,
                from,
                to,
                keys,
            } => (Operation::Cas(key.into(), from.into(), to.into()), keys),
            Arguments::Txn {
                steps,
                length,
                keys,
            } if steps.is_empty() => {
                let generated = Request {
                    operation: Operation::Txn(steps),
                    keys,
                    length: Some(length),
                };
                return Self::nth_request(&generated, 0);
            }
            Arguments::Txn { steps, keys, .. } => (Operation::Txn(steps), keys),
        };
        Request {
            operation,
            keys,
            length: None,
        }
    }

    fn nth_request(request: &Request, n: u64) -> Request {
        let mut hasher = StableHasher::default();
        hasher.write_bytes(request.to_string().as_bytes().get(..3).unwrap_or_default());
        let mut below = |bound: u64| {
            hasher.write_word(n);
            (hasher.finish() >> 16) % bound.max(1)
        };
        let first_key = n / REPETITIONS_PER_KEY_SET * request.keys;
        let key = below(request.keys);
        let [first, second] = [(); 2].map(|()| below(REGISTER_VALUES).cast_signed());
        let count = n.cast_signed();
        let operation = match (request.operation.clone(), request.length) {
            (Operation::Echo(base), _) => Operation::Echo(base + count),
            (Operation::Broadcast(base), _) => Operation::Broadcast(base + count),
            (Operation::Add(max), _) => {
                Operation::Add(max.signum() * (1 + below(max.unsigned_abs()).cast_signed()))
            }
            (Operation::Send(base, message), _) => Operation::Send(base + key, message + count),
            (Operation::Get(base), _) => Operation::Get(base + first_key + key),
            (Operation::Put(base, value), _) => {
                Operation::Put(base + first_key + key, value + first)
            }
            (Operation::Cas(base, from, to), _) => {
                Operation::Cas(base + first_key + key, from + first, to + second)
            }
            (Operation::Txn(_), Some(length)) => {
                let steps = (0..=below(length)).map(|index| MicroOp {
                    key: first_key + below(request.keys),
                    write: (below(2) == 0).then_some((n * length + index + 1).cast_signed()),
                });
                Operation::Txn(steps.collect())
            }
            (Operation::Txn(mut steps), None) => {
                let values = steps.iter_mut().filter_map(|step| step.write.as_mut());
                values.for_each(|value| *value += count * EXPLICIT_VALUE_STEP);
                Operation::Txn(steps)
            }
            (operation, _) => operation,
        };
        Request {
            operation,
            ..*request
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        check::properties()
    }

    /// The guarantees depend on the workload, except for this one.
    fn guarantees(property: &str) -> bool {
        property == "valid_responses"
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![check::METRICS]
    }
}
