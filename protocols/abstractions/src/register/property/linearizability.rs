//! The atomicity (linearizability) property of a register.
//!
//! A register is a service with two operations, so this module delegates to the [RPC
//! checker](crate::rpc::property::Linearizability).

use core::marker::PhantomData;

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::time::LocalTime;

use super::calls::{Calls, Step};
use crate::register::port::{Register, RegisterOperation, Reply};
use crate::rpc::property::Linearizability as OfCalls;
use crate::rpc::{CallEvent, CallOutcome, IdempotencyKey, Rpc, Service};

/// The sequential specification of a register: a read returns the last value written.
#[derive(Debug)]
pub struct Cell<V>(PhantomData<fn() -> V>);

// These traits are implemented by hand because deriving them would add bounds on `V`.
impl<V> Clone for Cell<V> {
    fn clone(&self) -> Self {
        Cell(PhantomData)
    }
}

impl<V> Default for Cell<V> {
    fn default() -> Self {
        Cell(PhantomData)
    }
}

impl<V> PartialEq for Cell<V> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<V> Eq for Cell<V> {}

impl<V> core::hash::Hash for Cell<V> {
    fn hash<H: core::hash::Hasher>(&self, _: &mut H) {}
}

impl<V: Payload> Service for Cell<V> {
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
#[derive(Clone, Debug, Hash)]
pub struct Linearizability<V: Payload> {
    calls: Calls<V>,
    checker: OfCalls<Cell<V>>,
    /// The last completed write. For each pending read, `written_before_read` holds the value that this field had when
    /// the read was invoked. A violation cites that write as the conflicting event.
    written: Option<Written<V>>,
    known: BTreeMap<(NodeId, u32), Written<V>>,
}

/// The completion time and the value of a write.
type Written<V> = (Moment, V);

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
            calls: Calls::new(),
            checker: OfCalls::new(),
            written: None,
            known: BTreeMap::new(),
        }
    }

    fn say(
        &mut self,
        moment: Moment,
        node: NodeId,
        progress: CallEvent<RegisterOperation<V>, Reply<V>>,
    ) -> Result<(), Violation> {
        let said = Either::Left(progress);
        let fact = Observation::<Rpc<Cell<V>>>::Indicated(node, &said);
        self.checker.observe(moment, &fact)
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Linearizability<V> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Register<V, G>>,
    ) -> Result<(), Violation> {
        let key = |client, seq| IdempotencyKey {
            client,
            incarnation: 0,
            seq,
            part: 0,
        };
        let step = self.calls.see(moment, fact);
        let (Observation::Requested(node, _) | Observation::Indicated(node, _)) = *fact else {
            // The RPC checker would ignore a Byzantine client, but its later writes may still take effect. Report a
            // crash instead.
            let fault = match *fact {
                Observation::Byzantine(node) | Observation::Excluded(node) => {
                    Some(Observation::Crashed(node))
                }
                _ => fact.project(|_| None, |_| None),
            };
            return fault.map_or(Ok(()), |fault| self.checker.observe(moment, &fault));
        };
        let (progress, missed) = match step {
            Step::Begun(call) => {
                if let (RegisterOperation::Read, Some(written)) = (&call.operation, &self.written) {
                    self.known.insert((node, call.number), written.clone());
                }
                let progress = CallEvent::Begun {
                    key: key(node, call.number),
                    request: call.operation,
                    deadline: None,
                };
                (progress, None)
            }
            Step::Ended(call, reply) => {
                let known = self.known.remove(&(node, call.number));
                let missed = match reply {
                    Reply::Wrote(value) => {
                        self.written = Some((moment, value.clone()));
                        None
                    }
                    Reply::Value(content) => known.filter(|(_, value)| !content.contains(value)),
                    Reply::Changed(_) => None,
                };
                let progress = CallEvent::Ended {
                    key: key(node, call.number),
                    outcome: CallOutcome::Success(reply.clone()),
                    attempts: 1,
                };
                (progress, missed.map(|(at, _)| at))
            }
            Step::Other => return Ok(()),
        };
        let mut judged = self.say(moment, node, progress);
        if self.calls.has_failed(node) {
            // This operation will never complete, so treat it like one that a crash interrupted.
            judged =
                judged.and_then(|()| self.checker.observe(moment, &Observation::Crashed(node)));
        }
        judged.map_err(|violation| Violation {
            conflicts_with: violation.conflicts_with.or(missed),
            ..violation
        })
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.checker.finish(end)
    }
}
