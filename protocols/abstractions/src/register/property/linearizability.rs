//! Atomicity (NNAR2): each operation seems to take effect at one instant between its beginning and its end.
//!
//! A register is a service with two calls, so it is judged by the checker of [remote calls](crate::rpc::property::Linearizability).

use core::marker::PhantomData;

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::time::LocalTime;

use super::calls::{Calls, Step};
use crate::register::port::{Operation, Register, Reply};
use crate::rpc::property::Linearizability as OfCalls;
use crate::rpc::{Key, Outcome, Progress, Rpc, Service};

/// One register that nobody replicates.
#[derive(Debug)]
pub struct Cell<V>(PhantomData<fn() -> V>);

// Derived, these would ask the same of the values.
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
    type Request = Operation<V>;
    type Reply = Reply<V>;
    type State = Vec<V>;

    fn apply(content: &mut Vec<V>, request: &Operation<V>, _: LocalTime) -> Reply<V> {
        match request {
            Operation::Write(value) => {
                *content = vec![value.clone()];
                Reply::Wrote(value.clone())
            }
            Operation::Read => Reply::Value(content.clone()),
        }
    }

    fn reads(request: &Operation<V>) -> bool {
        *request == Operation::Read
    }
}

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct Linearizability<V: Payload> {
    calls: Calls<V>,
    checker: OfCalls<Cell<V>>,
    /// The last write that was answered, and that of the time when each pending read began.
    written: Option<Written<V>>,
    known: BTreeMap<(NodeId, u32), Written<V>>,
}

/// When a write was answered, and what it wrote.
type Written<V> = (Moment, V);

impl<V: Payload> Default for Linearizability<V> {
    fn default() -> Self {
        Linearizability::new()
    }
}

impl<V: Payload> Linearizability<V> {
    /// For any number of processes.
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
        progress: Progress<Operation<V>, Reply<V>>,
    ) -> Result<(), Violation> {
        let said = Either::Left(progress);
        let fact = Fact::<Rpc<Cell<V>>>::Indicated(node, &said);
        self.checker.see(moment, &fact)
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Linearizability<V> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Register<V, G>>) -> Result<(), Violation> {
        let key = |client, number| Key {
            client,
            incarnation: 0,
            number,
            part: 0,
        };
        let step = self.calls.see(moment, fact);
        let (Fact::Requested(node, _) | Fact::Indicated(node, _)) = *fact else {
            // The checker of calls ignores a Byzantine client, whose later writes may still take effect.
            let fault = match *fact {
                Fact::Failed(node) | Fact::Excused(node) => Some(Fact::Crashed(node)),
                _ => fact.through(|_| None, |_| None),
            };
            return fault.map_or(Ok(()), |fault| self.checker.see(moment, &fault));
        };
        let (progress, missed) = match step {
            Step::Begun(call) => {
                if let (Operation::Read, Some(written)) = (&call.operation, &self.written) {
                    self.known.insert((node, call.number), written.clone());
                }
                let progress = Progress::Begun {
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
                let progress = Progress::Ended {
                    key: key(node, call.number),
                    outcome: Outcome::Success(reply.clone()),
                    attempts: 1,
                };
                (progress, missed.map(|(at, _)| at))
            }
            Step::Other => return Ok(()),
        };
        let mut judged = self.say(moment, node, progress);
        if self.calls.has_failed(node) {
            // No response will come, as after a crash.
            judged = judged.and_then(|()| self.checker.see(moment, &Fact::Crashed(node)));
        }
        judged.map_err(|violation| Violation {
            before: violation.before.or(missed),
            ..violation
        })
    }

    fn finish(&mut self, end: &End) -> Finding {
        self.checker.finish(end)
    }
}
