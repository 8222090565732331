//! The `no_lost_update` and `own_writes` properties of a register.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use super::shown;
use crate::register::port::{Register, RegisterOperation, Reply};

/// The set of earlier values that must not override a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum WriteScope {
    /// All values that the writer had seen. This scope checks `no_lost_update`.
    Anybody,
    /// The values that the writer had written itself. This scope checks `own_writes`.
    Own,
}

/// A checker for lost updates: no write is overridden by a value that its writer had already seen.
///
/// A process has *seen* a value if it has reported the value in a `Changed` or `Value` indication, or has received a
/// request to write it. A value is *stale* for a write of v if it differs from v and the writer had seen it before the
/// write request. A write of v by process p is *lost* in either of two cases:
///
/// 1. The write completes (`Wrote(v)`), p has not held v at any time since the request, and the content of p is empty
///    or has only stale values.
/// 2. The write is the most recently requested of p's completed writes, and p reports a stale value.
///
/// If p reports a value that it had not seen before, a concurrent write has won, which is not a lost update. A value
/// that was written more than once is never stale.
///
/// With [`WriteScope::Own`], only values that p wrote itself can be stale. Empty content then is not a violation,
/// because no earlier write has won.
///
/// A crash resets the seen values and the writes of a process, because only a durable register must preserve them.
/// Byzantine and excluded processes are not checked.
#[derive(Clone, Debug, Hash)]
pub struct NoLostUpdate<V> {
    whose: WriteScope,
    /// The number of write requests for each value.
    writes: BTreeMap<V, u32>,
    failures: FailurePattern,
    processes: BTreeMap<NodeId, Process<V>>,
    judged: u64,
}

/// The state of one process in its current incarnation.
#[derive(Clone, Debug, Hash)]
struct Process<V> {
    content: Vec<V>,
    seen: BTreeMap<V, FirstSeen>,
    /// The number of values that the process has seen, including repetitions.
    sightings: usize,
    /// The pending writes, in request order.
    pending: VecDeque<Write<V>>,
    /// The completed write that was requested last.
    answered: Option<Write<V>>,
}

/// The first occurrence of a value at a process.
#[derive(Clone, Copy, Debug, Hash)]
struct FirstSeen {
    /// The index of that occurrence in the sequence of values that the process has seen.
    place: usize,
    /// The index of the process's own first write of the value in the same sequence, if any.
    written: Option<usize>,
}

#[derive(Clone, Debug, Hash)]
struct Write<V> {
    value: V,
    /// The number of values that the writer had seen before the request.
    before: usize,
    /// Whether the writer's content has included the value at any time since the request.
    shown: bool,
}

impl<V: Payload> NoLostUpdate<V> {
    /// Creates a checker for any number of replicas.
    #[must_use]
    pub const fn new(whose: WriteScope) -> Self {
        NoLostUpdate {
            whose,
            writes: BTreeMap::new(),
            failures: FailurePattern::new(),
            processes: BTreeMap::new(),
            judged: 0,
        }
    }

    fn process(&mut self, node: NodeId) -> &mut Process<V> {
        self.processes.entry(node).or_insert_with(|| Process {
            content: Vec::new(),
            seen: BTreeMap::new(),
            sightings: 0,
            pending: VecDeque::new(),
            answered: None,
        })
    }

    fn on_write(&mut self, node: NodeId, value: &V) {
        *self.writes.entry(value.clone()).or_insert(0) += 1;
        let process = self.process(node);
        process.pending.push_back(Write {
            value: value.clone(),
            before: process.sightings,
            shown: process.content.contains(value),
        });
        process.see(value, true);
    }

    /// Handles the completion of a write and checks case 1 of the definition.
    fn on_wrote(&mut self, moment: Moment, node: NodeId, value: &V) -> Result<(), Violation> {
        let process = self.process(node);
        let asked = |write: &Write<V>| write.value == *value;
        let Some(write) = process
            .pending
            .iter()
            .position(asked)
            .and_then(|place| process.pending.remove(place))
        else {
            return Ok(());
        };
        let latest = process.answered.as_ref().map_or(0, |known| known.before);
        if write.before >= latest {
            process.answered = Some(write.clone());
        }
        self.judged += 1;
        let content = &self.process(node).content.clone();
        let stale = |shown: &V| self.is_held_against(node, &write, shown);
        let nothing_new = match self.whose {
            WriteScope::Anybody => content.iter().all(stale),
            WriteScope::Own => !content.is_empty() && content.iter().all(stale),
        };
        if write.shown || !nothing_new {
            return Ok(());
        }
        let what = format!(
            "node {} wrote {}, but still showed {}",
            node.0,
            summary(value),
            shown(content)
        );
        Err(self.violation(moment, node, what))
    }

    /// Handles content that a process reports and checks case 2 of the definition.
    fn on_shown(&mut self, moment: Moment, node: NodeId, content: &[V]) -> Result<(), Violation> {
        let process = self.process(node);
        for write in &mut process.pending {
            write.shown |= content.contains(&write.value);
        }
        if let Some(write) = process.answered.clone() {
            let stale = |shown: &&V| self.is_held_against(node, &write, shown);
            if let Some(again) = content.iter().find(stale) {
                let what = format!(
                    "node {} wrote {}, but then showed {} again",
                    node.0,
                    summary(&write.value),
                    summary(again)
                );
                return Err(self.violation(moment, node, what));
            }
        }
        let process = self.process(node);
        for value in content {
            process.see(value, false);
        }
        process.content = content.to_vec();
        Ok(())
    }

    /// Returns whether a value is stale for `write`: it differs from the written value, and `node` had seen it before
    /// the request.
    fn is_held_against(&self, node: NodeId, write: &Write<V>, shown: &V) -> bool {
        let seen = |process: &Process<V>| process.seen.get(shown).copied();
        let known = |sight: FirstSeen| match self.whose {
            WriteScope::Anybody => sight.place < write.before,
            WriteScope::Own => sight.written.is_some_and(|written| written < write.before),
        };
        let is_ambiguous = self.writes.get(shown).is_some_and(|writes| *writes > 1);
        let sight = self.processes.get(&node).and_then(seen);
        *shown != write.value && !is_ambiguous && sight.is_some_and(known)
    }

    fn violation(
        &self,
        moment: Moment,
        node: NodeId,
        mut what: alloc::string::String,
    ) -> Violation {
        what.push_str(match self.whose {
            WriteScope::Anybody => ", which it had already seen",
            WriteScope::Own => ", one of its earlier writes",
        });
        Violation::new(moment, &[node], what)
    }
}

impl<V: Payload> Process<V> {
    fn see(&mut self, value: &V, own: bool) {
        let (place, written) = (self.sightings, None);
        self.sightings += 1;
        let sight = self
            .seen
            .entry(value.clone())
            .or_insert(FirstSeen { place, written });
        sight.written = sight.written.or(own.then_some(place));
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for NoLostUpdate<V> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Register<V, G>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        match fact {
            Observation::Requested(node, RegisterOperation::Write(value)) => {
                self.on_write(*node, value)
            }
            Observation::Indicated(node, _) if self.failures.is_untrusted(*node) => (),
            Observation::Indicated(node, Reply::Wrote(value)) => {
                return self.on_wrote(moment, *node, value);
            }
            Observation::Indicated(node, Reply::Value(content) | Reply::Changed(content)) => {
                return self.on_shown(moment, *node, content);
            }
            Observation::Crashed(node) => {
                self.processes.remove(node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.judged, "write")
    }
}
