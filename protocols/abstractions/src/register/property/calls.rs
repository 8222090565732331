//! Matches register responses to their invocations.
//!
//! A response completes the process's oldest pending read, or its oldest pending write of the same value.

use alloc::collections::{BTreeMap, VecDeque};

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{FailurePattern, Moment, Observation};

use crate::register::port::{Register, RegisterOperation, Reply};

/// A tracker of the pending operations of each process.
///
/// A crash discards the pending operations of the process. Operations of Byzantine or excluded processes never
/// complete.
#[derive(Clone, Debug, Hash)]
pub(super) struct Calls<V> {
    failures: FailurePattern,
    open: BTreeMap<NodeId, VecDeque<Call<V>>>,
    /// The number of operations invoked so far.
    begun: u32,
}

/// An invoked read or write.
#[derive(Clone, Debug, Hash)]
pub(super) struct Call<V> {
    /// The operation's position in the invocation order of all processes, starting at 1.
    pub(super) number: u32,
    pub(super) operation: RegisterOperation<V>,
    pub(super) since: Moment,
}

/// The invocation or response that an observation represents, if any.
pub(super) enum Step<'a, V> {
    Begun(Call<V>),
    Ended(Call<V>, &'a Reply<V>),
    Other,
}

impl<V> Calls<V> {
    pub(super) const fn new() -> Self {
        Calls {
            failures: FailurePattern::new(),
            open: BTreeMap::new(),
            begun: 0,
        }
    }
}

impl<V: Payload> Calls<V> {
    pub(super) fn see<'a, G: Guarantee>(
        &mut self,
        moment: Moment,
        fact: &Observation<'a, Register<V, G>>,
    ) -> Step<'a, V> {
        self.failures.observe(moment, fact);
        match fact {
            Observation::Requested(node, RegisterOperation::Read) if self.has_failed(*node) => {
                Step::Other
            }
            Observation::Requested(node, operation) => {
                self.begun += 1;
                let call = Call {
                    number: self.begun,
                    operation: (*operation).clone(),
                    since: moment,
                };
                // A write by a Byzantine process may take effect, but its response cannot be trusted.
                if !self.has_failed(*node) {
                    self.open.entry(*node).or_default().push_back(call.clone());
                }
                Step::Begun(call)
            }
            Observation::Indicated(node, reply) => {
                let answers = |call: &Call<V>| match (&call.operation, *reply) {
                    (RegisterOperation::Write(asked), Reply::Wrote(value)) => asked == value,
                    (RegisterOperation::Read, Reply::Value(_)) => true,
                    _ => false,
                };
                let open = self.open.get_mut(node);
                let call = open.and_then(|calls| calls.remove(calls.iter().position(answers)?));
                call.map_or(Step::Other, |call| Step::Ended(call, *reply))
            }
            Observation::Crashed(node)
            | Observation::Byzantine(node)
            | Observation::Excluded(node) => {
                self.open.remove(node);
                Step::Other
            }
            _ => Step::Other,
        }
    }

    /// Returns whether the process is Byzantine or excluded. Its operations never complete.
    pub(super) fn has_failed(&self, node: NodeId) -> bool {
        self.failures.is_untrusted(node)
    }

    /// Returns the invocation time of the oldest pending operation, or `now` if none is pending.
    pub(super) fn oldest(&self, now: Moment) -> Moment {
        let first = |calls: &VecDeque<Call<V>>| calls.front().map(|call| call.since);
        self.open.values().filter_map(first).min().unwrap_or(now)
    }
}
