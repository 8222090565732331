//! No lost update, and one's own writes in order.
//!
//! A write w of the value v by a process p is *lost* if
//!
//! 1. it is answered (`Wrote(v)`), and p has not shown v since it was asked to write it, and all that p shows by then it
//!    had seen before it was asked, or it shows nothing at all; or
//! 2. after the last answer p shows a value other than v that it had seen before it was asked to write v.
//!
//! A process has *seen* what it has shown, in a `Changed` or a `Value`, and what it was asked to write itself. If p shows
//! something that it had not seen before, a concurrent write has won, and that is no loss. [`Whose::Own`] looks only at
//! values that p has written itself. With a crash a process forgets what it has seen and what it was asked: to keep it is
//! the promise of a durable register. Nothing is asked of a process that has failed.
//!
//! Showing nothing does not violate `own_writes`, because no earlier write has won.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use super::shown;
use crate::register::port::{Operation, Register, Reply};

/// To whose values a write must not give way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Whose {
    /// To none that its writer had seen: no lost update.
    Anybody,
    /// To none that its writer had written.
    Own,
}

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct NoLostUpdate<V> {
    whose: Whose,
    /// How often each value was written.
    writes: BTreeMap<V, u32>,
    failures: FailurePattern,
    processes: BTreeMap<NodeId, Process<V>>,
    judged: u64,
}

/// One process in its present life.
#[derive(Clone, Debug, Hash)]
struct Process<V> {
    content: Vec<V>,
    seen: BTreeMap<V, FirstSeen>,
    /// The number of values that it has seen, including repetitions.
    sightings: usize,
    /// What it was asked to write and has not answered, in order.
    pending: VecDeque<Write<V>>,
    /// The last write that it has answered.
    answered: Option<Write<V>>,
}

/// When a process saw a value first.
#[derive(Clone, Copy, Debug, Hash)]
struct FirstSeen {
    /// Its place among all that the process saw.
    place: usize,
    /// The position of its first own write of the value, if there is one.
    written: Option<usize>,
}

#[derive(Clone, Debug, Hash)]
struct Write<V> {
    value: V,
    /// How many values its writer had seen before.
    before: usize,
    /// The value was in the content since.
    shown: bool,
}

impl<V: Payload> NoLostUpdate<V> {
    /// For any number of replicas.
    #[must_use]
    pub const fn new(whose: Whose) -> Self {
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

    /// Rule 1.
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
            Whose::Anybody => content.iter().all(stale),
            Whose::Own => !content.is_empty() && content.iter().all(stale),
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

    /// Rule 2.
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

    /// Did `node` know `shown`, which is not what it wrote, before it was asked for `write`?
    fn is_held_against(&self, node: NodeId, write: &Write<V>, shown: &V) -> bool {
        let seen = |process: &Process<V>| process.seen.get(shown).copied();
        let known = |sight: FirstSeen| match self.whose {
            Whose::Anybody => sight.place < write.before,
            Whose::Own => sight.written.is_some_and(|written| written < write.before),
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
            Whose::Anybody => ", no more than it had seen before",
            Whose::Own => ", an earlier write of its own",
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
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Register<V, G>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Requested(node, Operation::Write(value)) => self.on_write(*node, value),
            Fact::Indicated(node, _) if self.failures.has_failed(*node) => (),
            Fact::Indicated(node, Reply::Wrote(value)) => {
                return self.on_wrote(moment, *node, value);
            }
            Fact::Indicated(node, Reply::Value(content) | Reply::Changed(content)) => {
                return self.on_shown(moment, *node, content);
            }
            Fact::Crashed(node) => {
                self.processes.remove(node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.judged, "write")
    }
}
