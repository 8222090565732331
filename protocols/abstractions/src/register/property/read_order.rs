//! Ordering of an atomic register (ONAR3): no read returns an older value than a read that was over before.
//!
//! A value is older than another if its write ended before the write of the other began. A read that returns several values is as new as
//! the newest of them. A read is not checked if it returns a value that has not been written exactly once so far.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};

use super::calls::{Calls, Step};
use super::shown;
use crate::register::port::{Operation, Register, Reply};

/// So many values are remembered. What is said of others is believed.
const KEPT_MAX: usize = 1 << 16;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct ReadOrder<V> {
    calls: Calls<V>,
    /// When a value was written: from its first event to its last. `None` if it was written more than once.
    written: BTreeMap<V, Option<(u64, u64)>>,
    /// The newest value that a read has returned: when its write began, the value, and the read.
    newest: Option<Newest<V>>,
    /// The same as each read under way found it when it began, by its number.
    before: BTreeMap<u32, Newest<V>>,
    reads: u64,
}

#[derive(Clone, Debug, Hash)]
struct Newest<V> {
    begun: u64,
    value: V,
    read: (NodeId, Moment),
}

impl<V> Default for ReadOrder<V> {
    fn default() -> Self {
        ReadOrder::new()
    }
}

impl<V> ReadOrder<V> {
    /// For any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        ReadOrder {
            calls: Calls::new(),
            written: BTreeMap::new(),
            newest: None,
            before: BTreeMap::new(),
            reads: 0,
        }
    }
}

impl<V: Payload> ReadOrder<V> {
    fn on_read(
        &mut self,
        moment: Moment,
        node: NodeId,
        before: Option<Newest<V>>,
        content: &[V],
    ) -> Result<(), Violation> {
        self.reads += 1;
        // An empty content is the state before the first write.
        let (mut value, mut begun, mut ended) = (None, 0, 0);
        for candidate in content {
            let Some((from, until)) = self.written.get(candidate).copied().flatten() else {
                return Ok(());
            };
            ended = ended.max(until);
            if from >= begun {
                (value, begun) = (Some(candidate), from);
            }
        }
        if let Some(before) = before.filter(|before| ended < before.begun) {
            let (first, then) = (shown(&[before.value]), shown(content));
            let (other, at) = before.read;
            let what = format!(
                "node {} read {then}, after node {} had read {first}",
                node.0, other.0
            );
            return Err(Violation {
                before: Some(at),
                ..Violation::new(moment, &[node, other], what)
            });
        }
        let is_newer = self
            .newest
            .as_ref()
            .is_none_or(|newest| newest.begun < begun);
        if let Some(value) = value.filter(|_| is_newer) {
            self.newest = Some(Newest {
                begun,
                value: value.clone(),
                read: (node, moment),
            });
        }
        Ok(())
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for ReadOrder<V> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Register<V, G>>) -> Result<(), Violation> {
        match self.calls.see(moment, fact) {
            Step::Begun(call) => match call.operation {
                Operation::Write(value) => {
                    let new = Some((moment.event, u64::MAX));
                    let known = self.written.entry(value);
                    known.and_modify(|span| *span = None).or_insert(new);
                    if self.written.len() > KEPT_MAX {
                        self.written.pop_first();
                    }
                }
                Operation::Read => {
                    let newest = self.newest.clone();
                    self.before
                        .extend(newest.map(|newest| (call.number, newest)));
                }
            },
            Step::Ended(call, Reply::Value(content)) => {
                let before = self.before.remove(&call.number);
                if let Fact::Indicated(node, _) = fact {
                    return self.on_read(moment, *node, before, content);
                }
            }
            Step::Ended(_, Reply::Wrote(value)) => {
                if let Some(Some((_, ended))) = self.written.get_mut(value) {
                    *ended = moment.event;
                }
            }
            Step::Ended(..) | Step::Other => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.reads, "read")
    }
}
