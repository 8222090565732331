//! The saga port: requests to a coordinator, and the events that coordinators and services report.

use alloc::boxed::Box;
use core::fmt;

use consensus::atomic_commit::TransactionOutcome;
use derive_more::Display;
use kernel::prelude::*;
use kernel::property::{Adapted, Property};
use macros::payload;

use crate::IndicationOnly;

/// A request to a coordinator to start a saga.
#[payload(Copy)]
#[derive(Display)]
pub struct Begin;

/// The unique ID of a saga.
#[payload(Copy)]
pub struct SagaId {
    /// The coordinator that runs the saga.
    pub coordinator: NodeId,
    /// The incarnation of the coordinator that started the saga.
    pub incarnation: u32,
    /// The saga's sequence number within that incarnation, starting at 0.
    pub seq: u32,
}

impl fmt::Display for SagaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}.{}", self.coordinator.0, self.seq)?;
        match self.incarnation {
            0 => Ok(()),
            incarnation => write!(f, "@{incarnation}"),
        }
    }
}

/// An indication from a coordinator or a service about a saga. After a restart, a node repeats the
/// last event that it persisted.
#[payload(Copy)]
pub enum SagaEvent {
    /// A coordinator started the saga and is responsible for finishing it.
    Started {
        /// The saga's ID.
        saga: SagaId,
        /// The number of steps. Each step runs at a different service.
        steps: u32,
    },
    /// A service executed its step, and the result is visible to other sagas.
    Executed(SagaId),
    /// A service rejected its step because it has no capacity left.
    Rejected(SagaId),
    /// A service compensated (undid) its step.
    Compensated(SagaId),
    /// The saga finished: either all steps were executed, or all executed steps were compensated.
    Finished(SagaId, TransactionOutcome),
}

impl fmt::Display for SagaEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SagaEvent::Started { saga, steps } => write!(f, "{saga} started, {steps} steps"),
            SagaEvent::Executed(saga) => write!(f, "step of {saga} executed"),
            SagaEvent::Rejected(saga) => write!(f, "step of {saga} rejected"),
            SagaEvent::Compensated(saga) => write!(f, "step of {saga} compensated"),
            SagaEvent::Finished(saga, TransactionOutcome::Commit) => write!(f, "{saga} committed"),
            SagaEvent::Finished(saga, TransactionOutcome::Abort) => write!(f, "{saga} aborted"),
        }
    }
}

/// The port of a saga coordinator. Services use the same indications through [`IndicationOnly`].
///
/// # Examples
///
/// ```
/// use stormglass::consensus::atomic_commit::TransactionOutcome;
/// use stormglass::messaging::saga::{SagaEvent, SagaId};
///
/// /// Returns the ID of the saga if the event reports that it was rolled back.
/// fn aborted(event: SagaEvent) -> Option<SagaId> {
///     match event {
///         SagaEvent::Finished(saga, TransactionOutcome::Abort) => Some(saga),
///         _ => None,
///     }
/// }
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Sagas;

impl Port for Sagas {
    type Request = Begin;
    type Indication = SagaEvent;
}

/// The combined port of a cluster of coordinators and services.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SagaCluster;

impl Port for SagaCluster {
    type Request = Req<EitherPort<Sagas, IndicationOnly<Sagas>>>;
    type Indication = Ind<EitherPort<Sagas, IndicationOnly<Sagas>>>;
}

/// Adapts a saga property so that it observes both coordinators and services.
#[must_use]
pub fn adapt_to_cluster(property: Box<dyn Property<Sagas>>) -> Box<dyn Property<SagaCluster>> {
    Box::new(Adapted::new(property, extract_request, extract_indication))
}

const fn extract_request(request: &Req<SagaCluster>) -> Option<&Begin> {
    match request {
        Either::Left(request) => Some(request),
        Either::Right(never) => match *never {},
    }
}

const fn extract_indication(indication: &Ind<SagaCluster>) -> Option<&SagaEvent> {
    let (Either::Left(event) | Either::Right(event)) = indication;
    Some(event)
}
