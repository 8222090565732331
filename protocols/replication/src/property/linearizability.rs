//! The atomicity (linearizability) property of a register.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;

use base::linearizability::{CallKey, OnlineChecker, SequentialSpec};
use kernel::id::NodeId;
use kernel::port::{Guarantee, Payload};
use kernel::property::{CheckResult, Ignored, Moment, Observation, Property, RunEnd, Violation};
use kernel::time::LocalTime;

use super::calls::{OperationEvent, OperationTracker};
use crate::port::{Register, RegisterOperation, Reply};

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

impl<V: Payload> SequentialSpec for SequentialRegister<V> {
    type Request = RegisterOperation<V>;
    type Reply = Reply<V>;
    type State = Vec<V>;

    fn apply(content: &mut Vec<V>, request: &RegisterOperation<V>, _: LocalTime) -> Reply<V> {
        match request {
            RegisterOperation::Write(value) => {
                *content = vec![value.clone()];
                Reply::Wrote(value.clone())
            }
            RegisterOperation::Read(id) => Reply::Value(id.clone(), content.clone()),
        }
    }

    fn is_read_only(request: &RegisterOperation<V>) -> bool {
        matches!(request, RegisterOperation::Read(_))
    }
}

/// A checker for atomicity (NNAR2): every operation appears to take effect at a single instant
/// between its invocation and its response.
///
/// A write that never completes may take effect at any time after its invocation, or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Linearizability<V: Payload> {
    calls: OperationTracker<V>,
    checker: OnlineChecker<SequentialRegister<V>, OperationId>,
    /// The last completed write. When a read is invoked, this field is copied into
    /// `written_before_read`. If that read causes a violation, the report cites the copied write as
    /// the conflicting event.
    last_write: Ignored<Option<CompletedWrite<V>>>,
    written_before_read: Ignored<BTreeMap<(NodeId, u32), CompletedWrite<V>>>,
}

/// A node and the number of one of its operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
#[display("#{}.{_1}", _0.0)]
struct OperationId(NodeId, u32);

impl CallKey for OperationId {
    fn client(self) -> NodeId {
        self.0
    }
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
            checker: OnlineChecker::new(),
            last_write: Ignored(None),
            written_before_read: Ignored(BTreeMap::new()),
        }
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Linearizability<V> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Register<V, G>>,
    ) -> Result<(), Violation> {
        let operation_event = self.calls.observe(moment, observation);
        let node = match *observation {
            Observation::Requested(node, _) | Observation::Indicated(node, _) => node,
            // The writes of such a node may still take effect.
            Observation::Crashed(node, _) | Observation::Byzantine(node) => {
                return self.checker.abandon_client(moment, node);
            }
            _ => return Ok(()),
        };
        let mut result = match operation_event {
            OperationEvent::Begun(call) => {
                if let (RegisterOperation::Read(_), Some(written)) =
                    (&call.operation, &*self.last_write)
                {
                    self.written_before_read.insert((node, call.number), written.clone());
                }
                self.checker.invoke(moment, OperationId(node, call.number), &call.operation);
                Ok(())
            }
            OperationEvent::Ended(call, reply) => {
                let prior_write = self.written_before_read.remove(&(node, call.number));
                let missed = match reply {
                    Reply::Wrote(value) => {
                        *self.last_write = Some((moment, value.clone()));
                        None
                    }
                    Reply::Value(_, content) => {
                        prior_write.filter(|(_, value)| !content.contains(value))
                    }
                    Reply::Changed(_) => None,
                };
                let id = OperationId(node, call.number);
                if let Some((written_at, _)) = missed {
                    self.checker.note_conflict(id, written_at);
                }
                self.checker.reply(moment, id, reply.clone())
            }
            OperationEvent::Other => return Ok(()),
        };
        if self.calls.is_byzantine(node) {
            // This operation will never complete, so treat it like one that a crash interrupted.
            result = result.and_then(|()| self.checker.abandon_client(moment, node));
        }
        result
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        self.checker.finish()
    }
}
