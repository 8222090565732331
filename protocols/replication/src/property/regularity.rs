//! The validity property of a regular register.

use alloc::format;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::{Guarantee, Payload};
use kernel::property::{CheckResult, Ignored, Moment, Observation, Property, RunEnd, Violation};

use super::calls::{Call, OperationEvent, OperationTracker};
use super::content::format_content;
use crate::port::{Register, RegisterOperation, Reply};

/// A checker for regularity (ONRR2): a read returns the last value written, or the value of a
/// concurrent write.
///
/// With several writers, a read may return the value of any write that has not been overwritten. A
/// write w1 is *overwritten* if there is a write w2 such that w1 completed before w2 was invoked,
/// and w2 completed before the read was invoked. A read may return empty content only if no write
/// completed before the read was invoked.
///
/// A read that returns several values violates the property.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Regularity<V> {
    pub(super) calls: OperationTracker<V>,
    /// The writes whose values a pending or future read may still return.
    writes: Vec<Write<V>>,
    reads: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Write<V> {
    /// The operation number of the write.
    number: u32,
    content: Vec<V>,
    begun: u64,
    /// The event number of the response, or `u64::MAX` if the write has not completed.
    ended: u64,
    /// The time of the response, if the write has completed.
    completed_at: Ignored<Option<Moment>>,
}

impl<V> Regularity<V> {
    /// Creates a checker for any number of processes.
    pub(super) const fn new() -> Self {
        Regularity { calls: OperationTracker::new(), writes: Vec::new(), reads: 0 }
    }
}

impl<V: Payload> Regularity<V> {
    /// Returns whether another write had overwritten `write` before a read that was invoked at
    /// event `since`.
    fn is_overwritten(&self, write: &Write<V>, since: u64) -> bool {
        let replaces = |other: &Write<V>| write.ended < other.begun && other.ended < since;
        self.writes.iter().any(replaces)
    }

    fn on_read(
        &mut self,
        moment: Moment,
        node: NodeId,
        call: &Call<V>,
        content: &[V],
    ) -> Result<(), Violation> {
        self.reads += 1;
        let since = call.invoked_at.event;
        let is_valid_source =
            |write: &&Write<V>| write.content == content && !self.is_overwritten(write, since);
        let is_initial = content.is_empty() && self.writes.iter().all(|write| write.ended >= since);
        if is_initial || self.writes.iter().any(|write| is_valid_source(&write)) {
            return Ok(());
        }
        let last = self.writes.iter().filter(|write| write.ended < since);
        let last = last.max_by_key(|write| write.begun);
        let conflicts_with = last.and_then(|write| *write.completed_at);
        let last = format_content(last.map_or(&[][..], |write| &write.content));
        let content = format_content(content);
        let message = format!("{} read {content}, after {last} was written", node.named());
        Err(Violation { conflicts_with, ..Violation::new(moment, &[node], message) })
    }

    /// Discards the writes that were overwritten before the oldest pending read. No read may return
    /// their values anymore.
    fn prune(&mut self, moment: Moment) {
        let since = self.calls.oldest_invocation(moment).event;
        let is_old = |write: &Write<V>| self.is_overwritten(write, since);
        let old: Vec<u32> =
            self.writes.iter().filter(|write| is_old(write)).map(|write| write.number).collect();
        self.writes.retain(|write| !old.contains(&write.number));
    }

    /// Processes an observation. If it completes a read, returns the invocation of that read and
    /// the result of its check.
    pub(super) fn check_read<G: Guarantee>(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Register<V, G>>,
    ) -> Option<(Moment, Result<(), Violation>)> {
        match self.calls.observe(moment, observation) {
            OperationEvent::Begun(call) => {
                if let RegisterOperation::Write(value) = call.operation {
                    self.writes.push(Write {
                        number: call.number,
                        content: [value].into(),
                        begun: moment.event,
                        ended: u64::MAX,
                        completed_at: Ignored(None),
                    });
                }
            }
            OperationEvent::Ended(call, Reply::Value(_, content)) => {
                if let Observation::Indicated(node, _) = observation {
                    return Some((call.invoked_at, self.on_read(moment, *node, &call, content)));
                }
            }
            OperationEvent::Ended(call, _) => {
                let mut writes = self.writes.iter_mut();
                if let Some(write) = writes.find(|write| write.number == call.number) {
                    write.ended = moment.event;
                    *write.completed_at = Some(moment);
                }
                self.prune(moment);
            }
            OperationEvent::Other => (),
        }
        None
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Regularity<V> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Register<V, G>>,
    ) -> Result<(), Violation> {
        self.check_read(moment, observation).map_or(Ok(()), |(_, result)| result)
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.reads, "read")
    }
}
