//! Sagas: transactions whose steps run at different services. If a service rejects its step, the completed steps are
//! compensated.

mod port;
pub mod property;

pub use port::{Begin, SagaCluster, SagaEvent, SagaId, Sagas, adapt_to_cluster};
