//! The atomicity (linearizability) property of a register.
//!
//! A register is a service with two operations, so this module delegates to the [RPC
//! checker](crate::rpc::property::Linearizability).

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;

use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{
    CheckResult, Ignored, Moment, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::time::LocalTime;

use super::calls::{OperationEvent, OperationTracker};
use crate::register::port::{Register, RegisterOperation, Reply};
use crate::rpc::property::Linearizability as OfCalls;
use crate::rpc::{CallEvent, CallOutcome, IdempotencyKey, Rpc, Service};

/// The sequential specification of a register: a read returns the last value written.
#[derive(Debug)]
pub struct SequentialRegister<V>(PhantomData<fn() -> V>);

// These traits are implemented by hand because deriving them would add bounds on `V`.
impl<V> Clone for SequentialRegister<V> {
    fn clone(&self) -> Self {
        SequentialRegister(PhantomData)
    }
}

impl<V> Default for SequentialRegister<V> {
    fn default() -> Self {
        SequentialRegister(PhantomData)
    }
}

impl<V> PartialEq for SequentialRegister<V> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<V> Eq for SequentialRegister<V> {}

impl<V> core::hash::Hash for SequentialRegister<V> {
    fn hash<H: core::hash::Hasher>(&self, _: &mut H) {}
}

impl<V: Payload> Service for SequentialRegister<V> {
    type Request = RegisterOperation<V>;
    type Reply = Reply<V>;
    type State = Vec<V>;

    fn apply(content: &mut Vec<V>, request: &RegisterOperation<V>, _: LocalTime) -> Reply<V> {
        match request {
            RegisterOperation::Write(value) => {
                *content = vec![value.clone()];
                Reply::Wrote(value.clone())
            }
            RegisterOperation::Read => Reply::Value(content.clone()),
        }
    }

    fn is_read_only(request: &RegisterOperation<V>) -> bool {
        *request == RegisterOperation::Read
    }
}

/// A checker for atomicity (NNAR2): every operation appears to take effect at a single instant between its invocation
/// and its response.
///
/// A write that never completes may take effect at any time after its invocation, or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Linearizability<V: Payload> {
    calls: OperationTracker<V>,
    checker: OfCalls<SequentialRegister<V>>,
    /// The last completed write. When a read is invoked, this field is copied into `written_before_read`. If that read
    /// causes a violation, the report cites the copied write as the conflicting event.
    last_write: Ignored<Option<CompletedWrite<V>>>,
    written_before_read: Ignored<BTreeMap<(NodeId, u32), CompletedWrite<V>>>,
}

/// The completion time and the value of a write.
type CompletedWrite<V> = (Moment, V);

impl<V: Payload> Default for Linearizability<V> {
    fn default() -> Self {
        Linearizability::new()
    }
}

impl<V: Payload> Linearizability<V> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        Linearizability {
            calls: OperationTracker::new(),
            checker: OfCalls::new(),
            last_write: Ignored(None),
            written_before_read: Ignored(BTreeMap::new()),
        }
    }

    fn forward(
        &mut self,
        moment: Moment,
        node: NodeId,
        event: CallEvent<RegisterOperation<V>, Reply<V>>,
    ) -> Result<(), Violation> {
        let indication = Either::Left(event);
        let observation = Observation::<Rpc<SequentialRegister<V>>>::Indicated(node, &indication);
        self.checker.observe(moment, &observation)
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Linearizability<V> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Register<V, G>>,
    ) -> Result<(), Violation> {
        let key = |client, seq| IdempotencyKey {
            client,
            incarnation: 0,
            seq,
            subcall: 0,
        };
        let operation_event = self.calls.observe(moment, observation);
        let (Observation::Requested(node, _) | Observation::Indicated(node, _)) = *observation
        else {
            // The RPC checker ignores all calls of a Byzantine client, but here such a client's later writes may still
            // take effect. Report the fault as a crash instead, so that the checker treats those writes as pending.
            let fault = match *observation {
                Observation::Byzantine(node) | Observation::Excluded(node) => {
                    Some(Observation::Crashed(node))
                }
                _ => observation.project(|_| None, |_| None),
            };
            return fault.map_or(Ok(()), |fault| self.checker.observe(moment, &fault));
        };
        let (event, missed) = match operation_event {
            OperationEvent::Begun(call) => {
                if let (RegisterOperation::Read, Some(written)) =
                    (&call.operation, &*self.last_write)
                {
                    self.written_before_read
                        .insert((node, call.number), written.clone());
                }
                let event = CallEvent::Started {
                    key: key(node, call.number),
                    request: call.operation,
                    deadline: None,
                };
                (event, None)
            }
            OperationEvent::Ended(call, reply) => {
                let prior_write = self.written_before_read.remove(&(node, call.number));
                let missed = match reply {
                    Reply::Wrote(value) => {
                        *self.last_write = Some((moment, value.clone()));
                        None
                    }
                    Reply::Value(content) => {
                        prior_write.filter(|(_, value)| !content.contains(value))
                    }
                    Reply::Changed(_) => None,
                };
                let event = CallEvent::Finished {
                    key: key(node, call.number),
                    outcome: CallOutcome::Success(reply.clone()),
                    attempts: 1,
                };
                (event, missed.map(|(at, _)| at))
            }
            OperationEvent::Other => return Ok(()),
        };
        let mut result = self.forward(moment, node, event);
        if self.calls.is_untrusted(node) {
            // This operation will never complete, so treat it like one that a crash interrupted.
            result =
                result.and_then(|()| self.checker.observe(moment, &Observation::Crashed(node)));
        }
        result.map_err(|violation| Violation {
            conflicts_with: violation.conflicts_with.or(missed),
            ..violation
        })
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.checker.finish(end)
    }
}
