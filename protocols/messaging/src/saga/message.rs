//! Messages between saga coordinators and services.

use macros::payload;

use crate::saga::SagaId;

/// A request from a coordinator, or a response or report from a service.
#[payload(Copy)]
pub enum Message {
    /// Requests that the service execute its step.
    #[display("Execute{{{_0}}}")]
    Execute(SagaId),
    /// Requests that the service compensate its step.
    #[display("Compensate{{{_0}}}")]
    Compensate(SagaId),
    /// Response: the service has executed its step.
    #[display("Executed{{{_0}}}")]
    Executed(SagaId),
    /// Response: the service rejected the step because it has no spare capacity.
    #[display("Rejected{{{_0}}}")]
    Rejected(SagaId),
    /// Response: the service has compensated its step.
    #[display("Compensated{{{_0}}}")]
    Compensated(SagaId),
    /// Periodic report to all coordinators: whether the service has spare capacity.
    #[display("HasCapacity{{{_0}}}")]
    HasCapacity(bool),
}
