//! What the objects of a log are: registers, or queues.

use std::collections::VecDeque;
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
}

/// How a value is written; nothing, or an empty text, is `nil`.
fn plain(value: &Value) -> String {
    match value {
        Value::Null => "nil".to_owned(),
        Value::String(text) if text.is_empty() => "nil".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The key and the value of an event. Jepsen writes `:value [key value]` where it tests several registers at once.
pub(super) fn keyed(event: &Value) -> (String, Value) {
    let value = event["value"].clone();
    if !event["key"].is_null() {
        return (plain(&event["key"]), value);
    }
    let is_cas = matches!(event["f"].as_str(), Some("cas"));
    match value.as_array().map(Vec::as_slice) {
        Some([key, value]) if !is_cas || value.is_array() => (plain(key), value.clone()),
        _ => (String::new(), value),
    }
}

impl Said {
    pub(super) fn read(name: &str, value: &Value) -> Result<Said, String> {
        Ok(match name {
            "read" | "get" => Said::Read,
            "write" | "put" | "set" => Said::Write(plain(value)),
            "append" => Said::Append(plain(value)),
            "cas" => match value.as_array().map(Vec::as_slice) {
                Some([old, new]) => Said::CompareAndSet(plain(old), plain(new)),
                _ => return Err("`cas` takes two values, the old one and the new one".to_owned()),
            },
            "enqueue" | "add" => Said::Enqueue(plain(value)),
            "dequeue" | "poll" => Said::Dequeue,
            other => {
                return Err(format!(
                    "`{other}`, expected read, write, append, cas, enqueue or dequeue"
                ));
            }
        })
    }
}

/// An object that logs are about.
pub(super) trait Object: Service {
    /// What was asked of it.
    fn request(said: &Said) -> Result<Self::Request, String>;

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
                *state = Some(value.clone());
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
    fn request(said: &Said) -> Result<RegisterRequest, String> {
        Ok(match said.clone() {
            Said::Read => RegisterRequest::Read,
            Said::Write(value) => RegisterRequest::Write(value),
            Said::Append(value) => RegisterRequest::Append(value),
            Said::CompareAndSet(old, new) => RegisterRequest::CompareAndSet(old, new),
            Said::Enqueue(_) | Said::Dequeue => {
                return Err("this is about a queue (`--model queue`)".to_owned());
            }
        })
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
    fn request(said: &Said) -> Result<QueueRequest, String> {
        match said.clone() {
            Said::Enqueue(value) => Ok(QueueRequest::Enqueue(value)),
            Said::Dequeue => Ok(QueueRequest::Dequeue),
            _ => Err("this is about a register (`--model register`)".to_owned()),
        }
    }

    fn reply(said: &Said, value: &Value) -> Result<QueueReply, String> {
        Ok(match said {
            Said::Dequeue => QueueReply::Is(plain(value)),
            _ => QueueReply::Enqueued,
        })
    }
}
