//! Messages between saga coordinators and services.

use core::fmt;

use abstractions::saga::SagaId;
use serde::{Deserialize, Serialize};

/// A request from a coordinator, or a response or report from a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Requests that the service execute its step.
    Do(SagaId),
    /// Requests that the service compensate its step.
    Compensate(SagaId),
    /// Response: the service has executed its step.
    Done(SagaId),
    /// Response: the service rejected the step because it has no spare capacity.
    Refused(SagaId),
    /// Response: the service has compensated its step.
    Compensated(SagaId),
    /// Periodic report to all coordinators: whether the service has spare capacity.
    Room(bool),
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Do(saga) => write!(f, "Do{{{saga}}}"),
            Message::Compensate(saga) => write!(f, "Compensate{{{saga}}}"),
            Message::Done(saga) => write!(f, "Done{{{saga}}}"),
            Message::Refused(saga) => write!(f, "Refused{{{saga}}}"),
            Message::Compensated(saga) => write!(f, "Compensated{{{saga}}}"),
            Message::Room(has_capacity) => write!(f, "Room{{{has_capacity}}}"),
        }
    }
}
