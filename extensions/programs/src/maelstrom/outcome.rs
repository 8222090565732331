//! The outcomes of operations.

use std::collections::BTreeMap;
use std::fmt;

use macros::payload;

/// The error `key-does-not-exist`.
pub(super) const KEY_DOES_NOT_EXIST: u64 = 20;
/// The error `precondition-failed`.
pub(super) const PRECONDITION_FAILED: u64 = 22;
/// The error codes that guarantee that the operation had no effect.
pub(super) const DEFINITE_ERRORS: [u64; 9] = [1, 10, 11, 12, 14, 20, 21, 22, 30];

/// An output of a node.
#[payload]
#[serde(rename = "Either")] // The kind of an output is then that of the inner value.
pub enum Indication {
    /// The end of an operation.
    #[display("{_0}")]
    Completion(Completion),
    /// An assertion of a program.
    #[display("{_0}")]
    Assertion(Assertion),
}

/// The evaluation of an assertion in a program.
#[payload(Display)]
pub struct Assertion {
    /// The kind.
    pub kind: AssertionKind,
    /// The name.
    pub message: String,
    /// The result.
    pub status: AssertionStatus,
    /// The location and the values that the program has supplied, for a report.
    pub details: String,
}

impl fmt::Display for Assertion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            AssertionKind::Exit | AssertionKind::Crash => f.write_str(&self.message),
            kind => write!(f, "`{kind}` \"{}\", which {}", self.message, self.status),
        }
    }
}

/// The kinds of assertion of the Antithesis SDKs, and the ways in which a process ends.
#[payload(Copy)]
pub enum AssertionKind {
    /// The condition must hold at each evaluation.
    #[display("always")]
    Always,
    /// The condition should hold at some evaluation.
    #[display("sometimes")]
    Sometimes,
    /// The call should be executed.
    #[display("reachable")]
    Reachable,
    /// The call must not be executed.
    #[display("unreachable")]
    Unreachable,
    /// A client must not exit with an error.
    #[display("exit")]
    Exit,
    /// A process must not crash.
    #[display("crash")]
    Crash,
}

/// The result of an [`Assertion`].
#[payload(Copy)]
pub enum AssertionStatus {
    /// The program has only declared the assertion.
    #[display("is declared")]
    Declared,
    /// The program has evaluated a goal without reaching it.
    #[display("is pending")]
    Pending,
    /// The assertion holds.
    #[display("holds")]
    Held,
    /// The assertion is violated.
    #[display("fails")]
    Violated,
}

/// The end of an operation.
#[payload]
#[display("{outcome} for {operation}")]
pub struct Completion {
    /// The number of earlier requests to the same incarnation of the node.
    pub index: usize,
    /// The result.
    pub outcome: Outcome,
    /// The operation.
    pub operation: super::Operation,
}

/// The result of an operation.
#[payload]
pub enum Outcome {
    /// The operation succeeded.
    #[display("ok{_0}")]
    Ok(Reply),
    /// The node returned a definite error with this code, so the operation had no effect.
    #[display("error {_0}")]
    Failed(u64),
    /// The node returned an indefinite error with this code, so the operation may take effect.
    #[display("error {_0} (indefinite)")]
    Indefinite(u64),
    /// The node did not respond in time. The operation may take effect.
    #[display("timeout")]
    TimedOut,
    /// The response is invalid for the given reason. The operation may take effect.
    #[display("invalid response: {_0}")]
    Invalid(String),
}

/// The data of a successful response.
#[payload]
pub enum Reply {
    /// No data.
    Done,
    /// A generated ID, as JSON.
    Id(String),
    /// The messages or the elements of a set, sorted.
    Elements(Vec<i64>),
    /// The value of a counter, or the offset of a message.
    Number(i64),
    /// For each key, the requested offset and the returned pairs of offset and message.
    Records(BTreeMap<u64, (i64, Vec<(i64, i64)>)>),
    /// The committed offset of each key.
    Offsets(BTreeMap<u64, i64>),
    /// The result of each read of a register. `None` means that the key does not exist.
    Values(Vec<Option<i64>>),
    /// The result of each read of a list.
    Lists(Vec<Vec<i64>>),
}

/// Formats the data with a leading space.
impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Done => Ok(()),
            Reply::Id(id) => write!(f, " {id}"),
            Reply::Elements(elements) => write!(f, " {elements:?}"),
            Reply::Number(number) => write!(f, " {number}"),
            Reply::Records(logs) => {
                let mut logs = logs.iter().filter(|(_, (_, records))| !records.is_empty());
                logs.try_for_each(|(key, (_, records))| write!(f, " {key}:{records:?}"))
            }
            Reply::Offsets(offsets) => write!(f, " {offsets:?}"),
            Reply::Values(values) => values.iter().try_for_each(|value| match value {
                Some(value) => write!(f, " {value}"),
                None => f.write_str(" null"),
            }),
            Reply::Lists(lists) => lists.iter().try_for_each(|list| write!(f, " {list:?}")),
        }
    }
}
