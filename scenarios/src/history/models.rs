//! Sequential specifications of registers, queues, mutexes and sets.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;

use abstractions::rpc::Service;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim_core::kernel::time::LocalTime;

/// What the operations of a log are about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Model {
    /// A register for each key: read, write, append, compare and set.
    Register,
    /// A queue for each key: first in, first out.
    Queue,
    /// A mutex for each key: acquire and release.
    Mutex,
    /// A set for each key: add, remove, and read all elements.
    Set,
}

/// What a process asked for, as logs write it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Said {
    Read,
    Write(String),
    /// Write at the end of what is there.
    Append(String),
    /// If this is there, put that there.
    CompareAndSet(String, String),
    Enqueue(String),
    Dequeue,
    Acquire,
    Release,
    Add(String),
    Remove(String),
}

/// How a value is written; nothing, or an empty text, is `nil`.
pub(super) fn plain(value: &Value) -> String {
    match value {
        Value::Null => "nil".to_owned(),
        Value::String(text) if text.is_empty() => "nil".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

impl Said {
    pub(super) fn read(model: Model, name: &str, value: &Value) -> Result<Said, String> {
        Ok(match (model, name) {
            (Model::Register | Model::Set, "read" | "get") => Said::Read,
            (Model::Register, "write" | "put" | "set") => Said::Write(plain(value)),
            (Model::Register, "append") => Said::Append(plain(value)),
            (Model::Register, "cas") => match value.as_array().map(Vec::as_slice) {
                Some([old, new]) => Said::CompareAndSet(plain(old), plain(new)),
                _ => return Err("`cas` takes two values, the old one and the new one".to_owned()),
            },
            (Model::Queue, "enqueue" | "add") => Said::Enqueue(plain(value)),
            (Model::Queue, "dequeue" | "poll") => Said::Dequeue,
            (Model::Mutex, "acquire" | "lock") => Said::Acquire,
            (Model::Mutex, "release" | "unlock") => Said::Release,
            (Model::Set, "add") => Said::Add(plain(value)),
            (Model::Set, "remove") => Said::Remove(plain(value)),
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

/// An object that logs are about.
pub(super) trait Object: Service {
    /// Converts an operation that [`Said::read`] accepted for this model.
    fn request(said: &Said) -> Self::Request;

    /// What it answered, where that was ok.
    fn reply(said: &Said, value: &Value) -> Result<Self::Reply, String>;
}

macro_rules! shown {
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

/// A register.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Register;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum RegisterRequest {
    Read,
    Write(String),
    Append(String),
    CompareAndSet(String, String),
}

shown!(RegisterRequest {
    RegisterRequest::Read => ("read"),
    RegisterRequest::Write(value) => ("write {value}"),
    RegisterRequest::Append(value) => ("append {value}"),
    RegisterRequest::CompareAndSet(old, new) => ("cas {old} to {new}"),
});

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum RegisterReply {
    Is(String),
    Done,
    /// Something else was there.
    Different,
}

shown!(RegisterReply {
    RegisterReply::Is(value) => ("{value}"),
    RegisterReply::Done => ("ok"),
    RegisterReply::Different => ("not set"),
});

impl Service for Register {
    type Request = RegisterRequest;
    type Reply = RegisterReply;
    type State = Option<String>;

    fn apply(state: &mut Self::State, request: &RegisterRequest, _: LocalTime) -> RegisterReply {
        let held = state.as_deref().unwrap_or("nil");
        match request {
            RegisterRequest::Read => return RegisterReply::Is(held.to_owned()),
            RegisterRequest::CompareAndSet(old, _) if old != held => {
                return RegisterReply::Different;
            }
            RegisterRequest::Write(value) | RegisterRequest::CompareAndSet(_, value) => {
                *state = Some(value.clone()).filter(|value| value != "nil");
            }
            RegisterRequest::Append(value) => state.get_or_insert_default().push_str(value),
        }
        RegisterReply::Done
    }

    fn reads(request: &RegisterRequest) -> bool {
        *request == RegisterRequest::Read
    }
}

impl Object for Register {
    fn request(said: &Said) -> RegisterRequest {
        match said.clone() {
            Said::Write(value) => RegisterRequest::Write(value),
            Said::Append(value) => RegisterRequest::Append(value),
            Said::CompareAndSet(old, new) => RegisterRequest::CompareAndSet(old, new),
            _ => RegisterRequest::Read,
        }
    }

    fn reply(said: &Said, value: &Value) -> Result<RegisterReply, String> {
        Ok(match said {
            Said::Read => RegisterReply::Is(plain(value)),
            _ => RegisterReply::Done,
        })
    }
}

/// A queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Queue;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum QueueRequest {
    Enqueue(String),
    Dequeue,
}

shown!(QueueRequest {
    QueueRequest::Enqueue(value) => ("enqueue {value}"),
    QueueRequest::Dequeue => ("dequeue"),
});

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum QueueReply {
    Enqueued,
    Is(String),
}

shown!(QueueReply {
    QueueReply::Enqueued => ("ok"),
    QueueReply::Is(value) => ("{value}"),
});

impl Service for Queue {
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
                QueueReply::Is(state.pop_front().unwrap_or_else(|| "nil".to_owned()))
            }
        }
    }

    fn reads(_: &QueueRequest) -> bool {
        false
    }

    /// In a history `nil` means that the queue was empty.
    fn took_effect(_: &QueueRequest, reply: &QueueReply) -> bool {
        !matches!(reply, QueueReply::Is(value) if value == "nil")
    }
}

impl Object for Queue {
    fn request(said: &Said) -> QueueRequest {
        match said {
            Said::Enqueue(value) => QueueRequest::Enqueue(value.clone()),
            _ => QueueRequest::Dequeue,
        }
    }

    fn reply(said: &Said, value: &Value) -> Result<QueueReply, String> {
        Ok(match said {
            Said::Dequeue => QueueReply::Is(plain(value)),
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

shown!(MutexRequest {
    MutexRequest::Acquire => ("acquire"),
    MutexRequest::Release => ("release"),
});

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum MutexReply {
    Done,
    AlreadyHeld,
    NotHeld,
}

shown!(MutexReply {
    MutexReply::Done => ("ok"),
    MutexReply::AlreadyHeld => ("already held"),
    MutexReply::NotHeld => ("not held"),
});

impl Service for Mutex {
    type Request = MutexRequest;
    type Reply = MutexReply;
    /// Whether the mutex is held.
    type State = bool;

    fn apply(held: &mut bool, request: &MutexRequest, _: LocalTime) -> MutexReply {
        let acquires = *request == MutexRequest::Acquire;
        match (std::mem::replace(held, acquires), acquires) {
            (true, true) => MutexReply::AlreadyHeld,
            (false, false) => MutexReply::NotHeld,
            _ => MutexReply::Done,
        }
    }

    fn reads(_: &MutexRequest) -> bool {
        false
    }
}

impl Object for Mutex {
    fn request(said: &Said) -> MutexRequest {
        match said {
            Said::Acquire => MutexRequest::Acquire,
            _ => MutexRequest::Release,
        }
    }

    fn reply(_: &Said, value: &Value) -> Result<MutexReply, String> {
        match value {
            Value::Bool(false) => Err(
                "`ok` with the value `false` is ambiguous; record a failed attempt as `fail`"
                    .to_owned(),
            ),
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

shown!(SetRequest {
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

shown!(SetReply {
    SetReply::Done => ("ok"),
    SetReply::Elements(elements) => ("{{{}}}", elements.join(" ")),
});

impl Service for Set {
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

    fn reads(request: &SetRequest) -> bool {
        *request == SetRequest::Read
    }
}

impl Object for Set {
    fn request(said: &Said) -> SetRequest {
        match said {
            Said::Add(element) => SetRequest::Add(element.clone()),
            Said::Remove(element) => SetRequest::Remove(element.clone()),
            _ => SetRequest::Read,
        }
    }

    fn reply(said: &Said, value: &Value) -> Result<SetReply, String> {
        let mut elements: Vec<String> = match (said, value) {
            (Said::Read, Value::Null) => Vec::new(),
            (Said::Read, Value::Array(elements)) => elements.iter().map(plain).collect(),
            (Said::Read, _) => return Err("a read of a set returns a set or a list".to_owned()),
            _ => return Ok(SetReply::Done),
        };
        // Duplicates are kept: a set that returns an element twice is wrong.
        elements.sort();
        Ok(SetReply::Elements(elements))
    }
}
