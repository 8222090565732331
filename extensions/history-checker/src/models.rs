//! Sequential specifications of registers, queues, mutexes and sets.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;

use base::linearizability::SequentialSpec;
use kernel::time::LocalTime;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The data type that the operations of a history act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Model {
    /// A register for each key: read, write, append and compare-and-set.
    Register,
    /// A FIFO queue for each key.
    Queue,
    /// A mutex for each key: acquire and release.
    Mutex,
    /// A set for each key: add, remove, and read all elements.
    Set,
}

/// The kind of an invoked operation (Jepsen's `:f` field), with its arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Function {
    Read,
    Write(String),
    /// Appends to the current value.
    Append(String),
    /// Writes the second value if the register holds the first.
    CompareAndSet(String, String),
    Enqueue(String),
    Dequeue,
    Acquire,
    Release,
    Add(String),
    Remove(String),
}

/// Returns the canonical string form of a value. Null and the empty string both become `nil`.
pub(super) fn canonical_string(value: &Value) -> String {
    match value {
        Value::Null => "nil".to_owned(),
        Value::String(text) if text.is_empty() => "nil".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

impl Function {
    pub(super) fn parse(model: Model, name: &str, value: &Value) -> Result<Function, String> {
        Ok(match (model, name) {
            (Model::Register | Model::Set, "read" | "get") => Function::Read,
            (Model::Register, "write" | "put" | "set") => Function::Write(canonical_string(value)),
            (Model::Register, "append") => Function::Append(canonical_string(value)),
            (Model::Register, "cas") => match value.as_array().map(Vec::as_slice) {
                Some([old, new]) => {
                    Function::CompareAndSet(canonical_string(old), canonical_string(new))
                }
                _ => return Err("`cas` takes two values, the old one and the new one".to_owned()),
            },
            (Model::Queue, "enqueue" | "add") => Function::Enqueue(canonical_string(value)),
            (Model::Queue, "dequeue" | "poll") => Function::Dequeue,
            (Model::Mutex, "acquire" | "lock") => Function::Acquire,
            (Model::Mutex, "release" | "unlock") => Function::Release,
            (Model::Set, "add") => Function::Add(canonical_string(value)),
            (Model::Set, "remove") => Function::Remove(canonical_string(value)),
            _ => {
                let expected = match model {
                    Model::Register => "read, write, append or cas",
                    Model::Queue => "enqueue or dequeue",
                    Model::Mutex => "acquire or release",
                    Model::Set => "add, remove or read",
                };
                return Err(format!(
                    "`{name}`, expected {expected}; `--model` selects another data type"
                ));
            }
        })
    }
}

/// A sequential specification that histories can be checked against.
pub(super) trait HistoryModel: SequentialSpec {
    /// Converts `function` to a request. `function` must be one that [`Function::parse`] returned
    /// for this model.
    fn request(function: &Function) -> Self::Request;

    /// Converts the value of an `ok` completion to a reply.
    fn reply(function: &Function, value: &Value) -> Result<Self::Reply, String>;
}

macro_rules! impl_display {
    ($type:ty { $($pattern:pat => ($($text:tt)+),)+ }) => {
        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $($pattern => write!(f, $($text)+),)+
                }
            }
        }
    };
}

/// A register that supports read, write, append and compare-and-set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Register;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum RegisterRequest {
    Read,
    Write(String),
    Append(String),
    CompareAndSet(String, String),
}

impl_display!(RegisterRequest {
    RegisterRequest::Read => ("read"),
    RegisterRequest::Write(value) => ("write {value}"),
    RegisterRequest::Append(value) => ("append {value}"),
    RegisterRequest::CompareAndSet(old, new) => ("cas {old} to {new}"),
});

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum RegisterReply {
    Value(String),
    Done,
    /// The compare-and-set failed because the register held a different value.
    Mismatch,
}

impl_display!(RegisterReply {
    RegisterReply::Value(value) => ("{value}"),
    RegisterReply::Done => ("ok"),
    RegisterReply::Mismatch => ("not set"),
});

impl SequentialSpec for Register {
    type Request = RegisterRequest;
    type Reply = RegisterReply;
    type State = Option<String>;

    fn apply(state: &mut Self::State, request: &RegisterRequest, _: LocalTime) -> RegisterReply {
        let current = state.as_deref().unwrap_or("nil");
        match request {
            RegisterRequest::Read => return RegisterReply::Value(current.to_owned()),
            RegisterRequest::CompareAndSet(old, _) if old != current => {
                return RegisterReply::Mismatch;
            }
            RegisterRequest::Write(value) | RegisterRequest::CompareAndSet(_, value) => {
                *state = Some(value.clone()).filter(|value| value != "nil");
            }
            RegisterRequest::Append(value) => state.get_or_insert_default().push_str(value),
        }
        RegisterReply::Done
    }

    fn is_read_only(request: &RegisterRequest) -> bool {
        *request == RegisterRequest::Read
    }
}

impl HistoryModel for Register {
    fn request(function: &Function) -> RegisterRequest {
        match function.clone() {
            Function::Write(value) => RegisterRequest::Write(value),
            Function::Append(value) => RegisterRequest::Append(value),
            Function::CompareAndSet(old, new) => RegisterRequest::CompareAndSet(old, new),
            _ => RegisterRequest::Read,
        }
    }

    fn reply(function: &Function, value: &Value) -> Result<RegisterReply, String> {
        Ok(match function {
            Function::Read => RegisterReply::Value(canonical_string(value)),
            _ => RegisterReply::Done,
        })
    }
}

/// A FIFO queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Queue;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum QueueRequest {
    Enqueue(String),
    Dequeue,
}

impl_display!(QueueRequest {
    QueueRequest::Enqueue(value) => ("enqueue {value}"),
    QueueRequest::Dequeue => ("dequeue"),
});

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum QueueReply {
    Enqueued,
    Value(String),
}

impl_display!(QueueReply {
    QueueReply::Enqueued => ("ok"),
    QueueReply::Value(value) => ("{value}"),
});

impl SequentialSpec for Queue {
    type Request = QueueRequest;
    type Reply = QueueReply;
    type State = VecDeque<String>;

    fn apply(state: &mut Self::State, request: &QueueRequest, _: LocalTime) -> QueueReply {
        match request {
            QueueRequest::Enqueue(value) => {
                state.push_back(value.clone());
                QueueReply::Enqueued
            }
            QueueRequest::Dequeue => {
                QueueReply::Value(state.pop_front().unwrap_or_else(|| "nil".to_owned()))
            }
        }
    }

    fn is_read_only(_: &QueueRequest) -> bool {
        false
    }

    /// Returns false for a dequeue of `nil`, which means that the queue was empty.
    fn took_effect(_: &QueueRequest, reply: &QueueReply) -> bool {
        !matches!(reply, QueueReply::Value(value) if value == "nil")
    }
}

impl HistoryModel for Queue {
    fn request(function: &Function) -> QueueRequest {
        match function {
            Function::Enqueue(value) => QueueRequest::Enqueue(value.clone()),
            _ => QueueRequest::Dequeue,
        }
    }

    fn reply(function: &Function, value: &Value) -> Result<QueueReply, String> {
        Ok(match function {
            Function::Dequeue => QueueReply::Value(canonical_string(value)),
            _ => QueueReply::Enqueued,
        })
    }
}

/// A non-reentrant mutex that any process may release, as in Knossos.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Mutex;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum MutexRequest {
    Acquire,
    Release,
}

impl_display!(MutexRequest {
    MutexRequest::Acquire => ("acquire"),
    MutexRequest::Release => ("release"),
});

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum MutexReply {
    Done,
    AlreadyHeld,
    NotHeld,
}

impl_display!(MutexReply {
    MutexReply::Done => ("ok"),
    MutexReply::AlreadyHeld => ("already held"),
    MutexReply::NotHeld => ("not held"),
});

impl SequentialSpec for Mutex {
    type Request = MutexRequest;
    type Reply = MutexReply;
    /// Whether the mutex is held.
    type State = bool;

    fn apply(is_locked: &mut bool, request: &MutexRequest, _: LocalTime) -> MutexReply {
        let acquires = *request == MutexRequest::Acquire;
        match (std::mem::replace(is_locked, acquires), acquires) {
            (true, true) => MutexReply::AlreadyHeld,
            (false, false) => MutexReply::NotHeld,
            _ => MutexReply::Done,
        }
    }

    fn is_read_only(_: &MutexRequest) -> bool {
        false
    }
}

impl HistoryModel for Mutex {
    fn request(function: &Function) -> MutexRequest {
        match function {
            Function::Acquire => MutexRequest::Acquire,
            _ => MutexRequest::Release,
        }
    }

    fn reply(_: &Function, value: &Value) -> Result<MutexReply, String> {
        match value {
            Value::Bool(false) => {
                Err("`ok` with the value `false` is ambiguous; record a failed attempt as `fail`"
                    .to_owned())
            }
            _ => Ok(MutexReply::Done),
        }
    }
}

/// A set whose reads return all elements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Set;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum SetRequest {
    Add(String),
    Remove(String),
    Read,
}

impl_display!(SetRequest {
    SetRequest::Add(element) => ("add {element}"),
    SetRequest::Remove(element) => ("remove {element}"),
    SetRequest::Read => ("read"),
});

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum SetReply {
    Done,
    /// All elements, sorted.
    Elements(Vec<String>),
}

impl_display!(SetReply {
    SetReply::Done => ("ok"),
    SetReply::Elements(elements) => ("{{{}}}", elements.join(" ")),
});

impl SequentialSpec for Set {
    type Request = SetRequest;
    type Reply = SetReply;
    type State = BTreeSet<String>;

    fn apply(state: &mut Self::State, request: &SetRequest, _: LocalTime) -> SetReply {
        match request {
            SetRequest::Add(element) => state.insert(element.clone()),
            SetRequest::Remove(element) => state.remove(element),
            SetRequest::Read => return SetReply::Elements(state.iter().cloned().collect()),
        };
        SetReply::Done
    }

    fn is_read_only(request: &SetRequest) -> bool {
        *request == SetRequest::Read
    }
}

impl HistoryModel for Set {
    fn request(function: &Function) -> SetRequest {
        match function {
            Function::Add(element) => SetRequest::Add(element.clone()),
            Function::Remove(element) => SetRequest::Remove(element.clone()),
            _ => SetRequest::Read,
        }
    }

    fn reply(function: &Function, value: &Value) -> Result<SetReply, String> {
        let mut elements: Vec<String> = match (function, value) {
            (Function::Read, Value::Null) => Vec::new(),
            (Function::Read, Value::Array(elements)) => {
                elements.iter().map(canonical_string).collect()
            }
            (Function::Read, _) => return Err("a read of a set returns a set or a list".to_owned()),
            _ => return Ok(SetReply::Done),
        };
        // Keep duplicates, so that a read that returns an element twice is reported as a violation.
        elements.sort();
        Ok(SetReply::Elements(elements))
    }
}
