//! Sagas: transactions whose steps run at different services. If a service rejects its step, the completed steps are
//! compensated.

mod port;
mod port_spec;
pub mod property;

pub use port::{Begin, SagaCluster, SagaEvent, SagaId, Sagas, adapt_to_cluster};
