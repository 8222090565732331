//! The phase that ends the test of a program, as in Jepsen: the system recovers from its faults,
//! and then each client issues a few final operations.

use crate::id::NodeId;
use crate::port::{Port, Req};
use crate::property::{Moment, Observation};
use crate::time::{SimDuration, SimTime};

/// The times of a [`FinalPhase`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoverySchedule {
    /// The earliest start of the recovery. A fault that an event triggers can postpone it.
    pub earliest: SimTime,
    /// The latest start of the recovery. After a longer fault, there are no final operations.
    pub latest: SimTime,
    /// The times after the start of the recovery at which the final operations are issued, in
    /// ascending order. There is one for each deadline of the scenario.
    pub waits: Vec<SimDuration>,
}

/// The generator of the final operations of a run.
pub trait FinalPhase<P: Port> {
    /// Processes one observation. The generator receives those of the whole run.
    fn observe(&mut self, moment: Moment, observation: &Observation<'_, P>);

    /// Returns the next step. Once the workload has ended, the engine calls it every millisecond
    /// until it returns no request. `permanent_fault` names a fault that is still in effect.
    fn poll(&mut self, now: SimTime, permanent_fault: Option<&str>) -> FinalStep<Req<P>>;
}

/// A step of a [`FinalPhase`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FinalStep<R> {
    /// Issues a request to a node.
    Request(NodeId, R),
    /// No request is due yet.
    Wait,
    /// The phase has ended.
    Done,
}
