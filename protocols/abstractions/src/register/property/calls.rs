//! Pairs responses with requests. A response answers the oldest pending read, or the oldest pending write of its value.

use alloc::collections::{BTreeMap, VecDeque};

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{Fact, FailurePattern, Moment};

use crate::register::port::{Operation, Register, Reply};

/// Turns facts into calls that begin and end. Nothing is asked of a process that has failed, and who crashes has forgotten what it
/// was asked for.
#[derive(Clone, Debug, Hash)]
pub(super) struct Calls<V> {
    failures: FailurePattern,
    open: BTreeMap<NodeId, VecDeque<Call<V>>>,
    /// How many there were.
    begun: u32,
}

/// One operation.
#[derive(Clone, Debug, Hash)]
pub(super) struct Call<V> {
    /// Its place among all, from 1.
    pub(super) number: u32,
    pub(super) operation: Operation<V>,
    pub(super) since: Moment,
}

/// What a fact says about calls.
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
        fact: &Fact<'a, Register<V, G>>,
    ) -> Step<'a, V> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Requested(node, Operation::Read) if self.has_failed(*node) => Step::Other,
            Fact::Requested(node, operation) => {
                self.begun += 1;
                let call = Call {
                    number: self.begun,
                    operation: (*operation).clone(),
                    since: moment,
                };
                // The write of a Byzantine process may take effect, but its response means nothing.
                if !self.has_failed(*node) {
                    self.open.entry(*node).or_default().push_back(call.clone());
                }
                Step::Begun(call)
            }
            Fact::Indicated(node, reply) => {
                let answers = |call: &Call<V>| match (&call.operation, *reply) {
                    (Operation::Write(asked), Reply::Wrote(value)) => asked == value,
                    (Operation::Read, Reply::Value(_)) => true,
                    _ => false,
                };
                let open = self.open.get_mut(node);
                let call = open.and_then(|calls| calls.remove(calls.iter().position(answers)?));
                call.map_or(Step::Other, |call| Step::Ended(call, *reply))
            }
            Fact::Crashed(node) | Fact::Failed(node) | Fact::Excused(node) => {
                self.open.remove(node);
                Step::Other
            }
            _ => Step::Other,
        }
    }

    /// Returns whether a process is Byzantine, so that its calls never end.
    pub(super) fn has_failed(&self, node: NodeId) -> bool {
        self.failures.has_failed(node)
    }

    /// Since when the oldest call that is not over is under way, or `now`.
    pub(super) fn oldest(&self, now: Moment) -> Moment {
        let first = |calls: &VecDeque<Call<V>>| calls.front().map(|call| call.since);
        self.open.values().filter_map(first).min().unwrap_or(now)
    }
}
