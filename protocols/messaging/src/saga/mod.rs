//! Sagas: transactions that consist of steps at different services. If a step is rejected, the saga
//! undoes its completed steps.
//!
//! Source: Garcia-Molina and Salem 1987 ("Sagas").
//!
//! Each step is a local transaction at one service, and is visible as soon as it completes. If a
//! service rejects its step, the earlier steps are *compensated* in reverse order. Eventually
//! either all steps take effect or none does. Without failures, a saga costs 2 messages per step.
//!
//! Unlike [atomic commit](consensus::atomic_commit), a saga holds no locks across services. While a
//! coordinator is down, only its own sagas are blocked. The price is a lack of isolation: other
//! sagas can observe steps that are later compensated.

mod bug;
mod coordinator;
mod message;
mod port;
mod port_spec;
pub mod property;
mod protocol_spec;
mod service;
#[cfg(test)]
mod tests;

pub use bug::Bug;
pub use coordinator::{
    Coordinator, CoordinatorSettings, RetryTimer, SagaLog, SagaLogRecord, SagaStage,
};
pub use message::Message;
pub use port::{Begin, SagaCluster, SagaEvent, SagaId, Sagas, adapt_to_cluster};
pub use protocol_spec::SagaSettings;
pub use service::{ReportTimer, SagaService, ServiceSettings, StepLog, StepRecord, StepStatus};
