//! Messages between saga coordinators and services.

use core::fmt;

use serde::{Deserialize, Serialize};
use spec::saga::SagaId;

/// A request from a coordinator, or a response or report from a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Requests that the service execute its step.
    Execute(SagaId),
    /// Requests that the service compensate its step.
    Compensate(SagaId),
    /// Response: the service has executed its step.
    Executed(SagaId),
    /// Response: the service rejected the step because it has no spare capacity.
    Rejected(SagaId),
    /// Response: the service has compensated its step.
    Compensated(SagaId),
    /// Periodic report to all coordinators: whether the service has spare capacity.
    HasCapacity(bool),
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Execute(saga) => write!(f, "Execute{{{saga}}}"),
            Message::Compensate(saga) => write!(f, "Compensate{{{saga}}}"),
            Message::Executed(saga) => write!(f, "Executed{{{saga}}}"),
            Message::Rejected(saga) => write!(f, "Rejected{{{saga}}}"),
            Message::Compensated(saga) => write!(f, "Compensated{{{saga}}}"),
            Message::HasCapacity(has_capacity) => write!(f, "HasCapacity{{{has_capacity}}}"),
        }
    }
}
