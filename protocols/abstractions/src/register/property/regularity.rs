//! Validity of a regular register (ONRR2): a read returns the last value written, or one that is being written.
//!
//! If several processes write, a read may return any value that is not overwritten: no other write began after it was written, and
//! was over before the read began.
//!
//! A read that returns several values violates the property.

use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};

use super::calls::{Call, Calls, Step};
use super::shown;
use crate::register::port::{Operation, Register, Reply};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct Regularity<V> {
    calls: Calls<V>,
    /// Those that a read may return, and the last ones that overwrote others.
    writes: Vec<Write<V>>,
    reads: u64,
}

#[derive(Clone, Debug, Hash)]
struct Write<V> {
    /// The call; 0 is the state before the first write.
    number: u32,
    content: Vec<V>,
    begun: u64,
    /// `u64::MAX`, if it is not over, or will never be.
    ended: u64,
    /// When it was answered, if it was.
    answered: Option<Moment>,
}

impl<V> Default for Regularity<V> {
    fn default() -> Self {
        Regularity::new()
    }
}

impl<V> Regularity<V> {
    /// For any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        Regularity {
            calls: Calls::new(),
            writes: Vec::new(),
            reads: 0,
        }
    }
}

impl<V> Regularity<V> {
    /// How many reads were answered.
    pub(super) const fn reads(&self) -> u64 {
        self.reads
    }
}

impl<V: Payload> Regularity<V> {
    /// Had another write replaced this one before a read that began at `since`?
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
        let since = call.since.event;
        let may_be =
            |write: &&Write<V>| write.content == content && !self.is_overwritten(write, since);
        let is_first = content.is_empty() && self.writes.iter().all(|write| write.ended >= since);
        if is_first || self.writes.iter().any(|write| may_be(&write)) {
            return Ok(());
        }
        let last = self.writes.iter().filter(|write| write.ended < since);
        let last = last.max_by_key(|write| write.begun);
        let before = last.and_then(|write| write.answered);
        let last = shown(last.map_or(&[][..], |write| &write.content));
        let content = shown(content);
        let what = format!("node {} read {content}, after {last} was written", node.0);
        Err(Violation {
            before,
            ..Violation::new(moment, &[node], what)
        })
    }

    /// Forgets what no read can return any more.
    fn prune(&mut self, moment: Moment) {
        let since = self.calls.oldest(moment).event;
        let is_old = |write: &Write<V>| self.is_overwritten(write, since);
        let old: Vec<u32> = self
            .writes
            .iter()
            .filter(|write| is_old(write))
            .map(|write| write.number)
            .collect();
        self.writes.retain(|write| !old.contains(&write.number));
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Regularity<V> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Register<V, G>>) -> Result<(), Violation> {
        match self.calls.see(moment, fact) {
            Step::Begun(call) => {
                if let Operation::Write(value) = call.operation {
                    self.writes.push(Write {
                        number: call.number,
                        content: [value].into(),
                        begun: moment.event,
                        ended: u64::MAX,
                        answered: None,
                    });
                }
            }
            Step::Ended(call, Reply::Value(content)) => {
                if let Fact::Indicated(node, _) = fact {
                    return self.on_read(moment, *node, &call, content);
                }
            }
            Step::Ended(call, _) => {
                let mut writes = self.writes.iter_mut();
                if let Some(write) = writes.find(|write| write.number == call.number) {
                    write.ended = moment.event;
                    write.answered = Some(moment);
                }
                self.prune(moment);
            }
            Step::Other => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.reads, "read")
    }
}
