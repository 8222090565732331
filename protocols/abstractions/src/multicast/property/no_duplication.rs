//! No duplication: no message is delivered more than once (BEB2, RB2, URB2).
//!
//! A process that has failed may say what it likes. As an origin it may put any payload into each cast that it was asked for, also the same
//! twice. So its payload is a duplicate only at a process that has delivered more of its messages than it was asked to cast (BCB2).
//!
//! In the instant of its recovery, a process may repeat each of its earlier deliveries once.

use alloc::collections::BTreeSet;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use super::Port;
use super::message_table::{MessageRecord, MessageTable};
use crate::multicast::port::Deliver;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoDuplication<P> {
    table: MessageTable<P>,
    deliveries: u64,
    /// Traitors of which a process has delivered a payload more often than they were asked to cast it.
    repeaters: BTreeSet<NodeId>,
}

impl<P: Payload> NoDuplication<P> {
    pub(super) const fn new(table: MessageTable<P>) -> Self {
        NoDuplication {
            table,
            deliveries: 0,
            repeaters: BTreeSet::new(),
        }
    }

    /// A payload of a traitor that `node` has delivered too often, if it has delivered more of its messages than it was asked to cast.
    fn repeated_by(&self, traitor: NodeId, node: NodeId) -> Option<(&P, &MessageRecord)> {
        let all = self.table.records.iter();
        let mut own = all.filter_map(|((origin, payload), record)| {
            (*origin == traitor).then_some((payload, record))
        });
        let casts: u32 = own.clone().map(|(_, record)| record.casts).sum();
        let delivered: u32 = own.clone().map(|(_, record)| record.times(node)).sum();
        own.find(|(_, record)| delivered > casts && record.times(node) > record.due())
    }
}

impl<P: Payload> Property<Port<P>> for NoDuplication<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<P>>) -> Result<(), Violation> {
        let seen = self.table.see(moment, fact);
        let (Some((record, times)), Fact::Indicated(node, Deliver { origin, payload })) =
            (seen, fact)
        else {
            return Ok(());
        };
        self.deliveries += 1;
        let (mut payload, mut times, mut due) = (payload, times, record.due());
        if times > due && self.table.failures.has_failed(*origin) {
            self.repeaters.insert(*origin);
        }
        if self.repeaters.contains(origin) {
            let Some((repeated, record)) = self.repeated_by(*origin, *node) else {
                return Ok(());
            };
            (payload, times, due) = (repeated, record.times(*node), record.due());
        }
        if times <= due {
            return Ok(());
        }
        let cast = if due == 1 { "once" } else { "less often" };
        let (who, payload) = (node.0, summary(payload));
        let what = format!("node {who} delivered {payload} {times} times, but it was cast {cast}");
        Err(Violation::new(moment, &[*node], what))
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.deliveries, "delivery")
    }
}
