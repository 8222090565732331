//! What faults wait for: a time, or that something has happened so many times.

use std::collections::BTreeMap;

use crate::kernel::id::NodeId;
use crate::kernel::summary::is_of_kind;
use crate::kernel::time::SimTime;

use super::fault::{Action, Trigger};
use super::{Faults, Phase};
use crate::sim::engine::AnyEngine;
use crate::sim::interpret::Cause;
use crate::sim::processes::impairment::Impairments;

/// Faults that wait for something other than a time.
#[derive(Clone, Debug, Default)]
pub(super) struct Triggers {
    /// For a number of sends of a process.
    sends: BTreeMap<NodeId, Sends>,
    receipts: Occurrences,
    writes: Occurrences,
    effects: Occurrences,
    marks: Occurrences,
}

/// Faults that wait for a process to have sent so many copies to others.
#[derive(Clone, Debug, Default)]
struct Sends {
    /// Copies that it may still send before the next of them strikes.
    left: u64,
    /// How many each waits for, ascending, and its place in the list.
    waiting: Vec<(u64, u32)>,
}

/// Faults that wait for something to happen so many times, by the process at which it has to; `ALL` for any.
#[derive(Clone, Debug, Default)]
struct Occurrences(BTreeMap<NodeId, Vec<Awaited>>);

#[derive(Clone, Debug)]
struct Awaited {
    left: u64,
    wanted: Option<String>,
    fault: u32,
}

impl Occurrences {
    fn add(&mut self, node: Option<NodeId>, count: u64, wanted: Option<&String>, fault: u32) {
        self.0
            .entry(node.unwrap_or(NodeId::ALL))
            .or_default()
            .push(Awaited {
                left: count.max(1),
                wanted: wanted.cloned(),
                fault,
            });
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// It has happened at `node` once more: the faults whose time has come.
    fn count(&mut self, node: NodeId, is_it: impl Fn(&Option<String>) -> bool) -> Vec<u32> {
        let mut due = Vec::new();
        for key in [node, NodeId::ALL] {
            let Some(all) = self.0.get_mut(&key) else {
                continue;
            };
            // The faults of a series wait for the same, which is looked for once.
            let series = all.chunk_by_mut(|one, next| one.wanted == next.wanted);
            for awaited in series.filter(|series| is_it(&series[0].wanted)).flatten() {
                awaited.left -= 1;
                if awaited.left == 0 {
                    due.push(awaited.fault);
                }
            }
            all.retain(|awaited| awaited.left > 0);
            if all.is_empty() {
                self.0.remove(&key);
            }
        }
        due
    }
}

impl Faults {
    /// Does a fault wait for messages to be received?
    #[inline]
    pub(crate) fn await_receipts(&self) -> bool {
        !self.triggers.receipts.is_empty()
    }
}

impl AnyEngine<'_> {
    /// Puts every fault where its trigger will find it.
    pub(crate) fn plan_faults(&mut self) {
        for row in self.faults.places() {
            let fault = self.faults.list[row as usize].clone();
            if let Action::Turn { node, behaviour } = fault.action {
                let behaviours = &mut self.processes.impaired(node).behaviours;
                let place = usize::from(behaviour);
                behaviours.resize(behaviours.len().max(place + 1), fault.number);
                behaviours[place] = fault.number;
            }
            if !self.concerns_us(&fault) {
                continue;
            }
            let since = self.since();
            let triggers = &mut self.faults.triggers;
            match &fault.trigger {
                Trigger::Start => (),
                Trigger::At(at) => {
                    self.plan(Phase::Begin(row), SimTime::ZERO.after(*at).max(since))
                }
                Trigger::AfterSends(node, copies) => {
                    let Sends { left, waiting } = triggers.sends.entry(*node).or_default();
                    let place = waiting.partition_point(|(count, _)| count <= copies);
                    waiting.insert(place, (*copies, row));
                    *left = waiting[0].0;
                    self.processes.set(*node, Impairments::COUNTED, true);
                }
                Trigger::AfterReceipts { node, kind, count } => {
                    triggers.receipts.add(*node, *count, kind.as_ref(), row);
                }
                Trigger::AfterWrites(node, count) => {
                    triggers.writes.add(Some(*node), *count, None, row);
                }
                Trigger::AfterEffects(node, count) => {
                    triggers.effects.add(Some(*node), *count, None, row);
                }
                Trigger::OnMark { node, name, count } => {
                    triggers.marks.add(*node, *count, Some(name), row);
                }
            }
        }
    }

    /// A write of the process is durable.
    #[inline]
    pub(crate) fn count_write(&mut self, node: NodeId, cause: Cause) {
        if !self.faults.triggers.writes.is_empty() {
            let due = self.faults.triggers.writes.count(node, |_| true);
            self.begin_faults(due, cause.event);
        }
    }

    /// The process has carried out one more effect.
    #[inline(always)]
    pub(crate) fn count_effect(&mut self, node: NodeId, cause: Cause) {
        if !self.faults.triggers.effects.is_empty() {
            self.count_awaited_effect(node, cause);
        }
    }

    #[cold]
    fn count_awaited_effect(&mut self, node: NodeId, cause: Cause) {
        if self.processes.is_up(node) {
            let due = self.faults.triggers.effects.count(node, |_| true);
            self.begin_faults(due, cause.event);
        }
    }

    /// The process has left a mark.
    pub(crate) fn count_mark(&mut self, node: NodeId, name: &str, event: u64) {
        if self.faults.has_aims() {
            self.faults.left_mark(node, name);
        }
        if !self.faults.triggers.marks.is_empty() {
            let is_it = |wanted: &Option<String>| wanted.as_deref() == Some(name);
            let due = self.faults.triggers.marks.count(node, is_it);
            self.begin_faults(due, event);
        }
    }

    /// The process has received and handled a message of this summary.
    pub(crate) fn count_receipt(&mut self, node: NodeId, summary: &str, event: u64) {
        let is_it = |kind: &Option<String>| is_of_kind(&summary, kind.as_slice());
        let due = self.faults.triggers.receipts.count(node, is_it);
        self.begin_faults(due, event);
    }

    /// Of so many copies to others that a process sends, how many go out before a fault begins; none if no fault waits for them.
    pub(crate) fn sends_before_fault(&mut self, node: NodeId, others: u64) -> Option<u64> {
        if !self.processes.has(node, Impairments::COUNTED) {
            return None;
        }
        let Sends { left, .. } = self.faults.triggers.sends.get_mut(&node)?;
        if others == 0 || *left > others {
            *left -= others;
            return None;
        }
        Some(std::mem::take(left))
    }

    /// A process has sent as many copies as a fault waits for.
    pub(crate) fn begin_faults_after_sends(&mut self, node: NodeId, cause: u64) {
        let Some(Sends { left, waiting }) = self.faults.triggers.sends.get_mut(&node) else {
            return;
        };
        let (sent, _) = waiting[0];
        let due = waiting.partition_point(|(count, _)| *count == sent);
        let due: Vec<u32> = waiting.drain(..due).map(|(_, fault)| fault).collect();
        if let Some((count, _)) = waiting.first() {
            *left = count - sent;
        } else {
            self.faults.triggers.sends.remove(&node);
            self.processes.set(node, Impairments::COUNTED, false);
        }
        self.begin_faults(due, cause);
    }
}
