//! The operations of all workloads, their syntax in scenarios, and the arguments of repeated operations.

use std::fmt;

use macros::payload;
use scenarios::format::{Fields, integer, signed_integer, text};
use scenarios::port_spec::{MetricSpec, PortSpec, PropertySpec};
use sim_core::kernel::canonical::StableHasher;
use sim_core::kernel::prelude::*;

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

impl Operation {
    /// Returns the name of the operation in scenarios.
    pub(super) fn name(&self) -> String {
        self.to_string()
            .chars()
            .take_while(char::is_ascii_alphabetic)
            .collect()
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

impl PortSpec for MaelstromPort {
    const OPERATIONS: &'static [&'static str] = &[
        "Broadcast",
        "Read",
        "Echo",
        "Generate",
        "Add",
        "Send",
        "Poll",
        "CommitOffsets",
        "ListCommittedOffsets",
        "Get",
        "Put",
        "Cas",
        "Txn",
    ];
    const DISPLAYS_OPERATIONS: bool = true;
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = check::CROSS_NODE_PROPERTIES;

    fn read(f: &mut Fields<'_>) -> Option<Request> {
        let number = |f: &mut Fields<'_>, name, default, doc| {
            i64::from(f.field(name, signed_integer(i32::MIN..=i32::MAX).or(default), doc))
        };
        let only = |f: &mut Fields<'_>, name, default, doc| {
            f.shorthand();
            number(f, name, default, doc)
        };
        let key = |f: &mut Fields<'_>| {
            let doc = "Key. Repetitions use this key or a higher one.";
            f.field("key", integer(0..=u64::from(u32::MAX)).or(0), doc)
        };
        let keys = |f: &mut Fields<'_>| {
            f.field(
                "keys",
                integer(1..=1_000).or(5),
                "Number of keys in use at a time",
            )
        };
        let (unique, varied) = (
            "Value. Repetitions count up from it.",
            "Value. Repetitions add 0 to 4 to it.",
        );
        let mut length = None;
        let operation = match f.name() {
            "Echo" => Operation::Echo(only(f, "payload", 0, unique)),
            "Generate" => Operation::Generate,
            "Broadcast" => Operation::Broadcast(only(f, "message", 0, unique)),
            "Add" => Operation::Add(only(
                f,
                "delta",
                1,
                "Amount to add. Repetitions add at most this much.",
            )),
            "Read" => Operation::Read,
            "Send" => Operation::Send(key(f), number(f, "msg", 0, unique)),
            "Poll" => Operation::Poll(keys(f)),
            "CommitOffsets" => Operation::CommitOffsets,
            "ListCommittedOffsets" => Operation::ListCommittedOffsets(keys(f)),
            "Get" => Operation::Get(key(f)),
            "Put" => Operation::Put(key(f), number(f, "value", 0, varied)),
            "Cas" => Operation::Cas(
                key(f),
                number(f, "from", 0, varied),
                number(f, "to", 0, varied),
            ),
            "Txn" => {
                f.shorthand();
                let doc = "Reads and writes, such as `r1 w2=7`. A write appends in `TxnListAppend`. Default: generated.";
                let steps = f.field("steps", text().or(String::new()), doc);
                let max = f.field(
                    "length",
                    integer(1..=100).or(4),
                    "Maximum number of generated steps",
                );
                length = steps.is_empty().then_some(max);
                let steps: Option<_> = steps.split_whitespace().map(MicroOp::parse).collect();
                if steps.is_none() {
                    let label = "expected reads such as `r1` and writes such as `w2=7`, separated by spaces";
                    <dyn Reader>::error(
                        f,
                        ErrorKind::Malformed,
                        "steps",
                        "invalid transaction",
                        label,
                    );
                }
                Operation::Txn(steps.unwrap_or_default())
            }
            _ => return None,
        };
        use Operation::{Cas, Get, Put, Send, Txn};
        let has_keys = matches!(operation, Send(..) | Get(_) | Put(..) | Cas(..) | Txn(_));
        let keys = if has_keys { keys(f) } else { 1 };
        let request = Request {
            operation,
            keys,
            length,
        };
        Some(if length.is_some() {
            Self::nth_request(&request, 0)
        } else {
            request
        })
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
