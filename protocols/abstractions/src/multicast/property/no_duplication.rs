//! The `no_duplication` property (BEB2, RB2, URB2, BCB2).

use alloc::collections::BTreeSet;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;

use super::Port;
use super::message_table::{MessageRecord, MessageTable};
use crate::multicast::port::Deliver;

/// Checks that no process delivers a message more often than it was broadcast. A message that was never broadcast may
/// be delivered once.
///
/// Deliveries by Byzantine processes are ignored. A Byzantine sender may substitute any payload in each requested
/// broadcast, including the same payload twice. Its payload is therefore a duplicate only if the receiver has also
/// delivered more messages from that sender than the sender was requested to broadcast.
///
/// At the instant of its recovery, a process may repeat each of its earlier deliveries once.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoDuplication<P> {
    table: MessageTable<P>,
    deliveries: u64,
    /// The Byzantine senders with a payload that some process delivered more often than it was requested.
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

    /// Returns a payload from a Byzantine sender that `node` has delivered too often. Returns `None` unless the total
    /// number of its deliveries from that sender exceeds the number of requested broadcasts.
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
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        let seen = self.table.see(moment, fact);
        let (Some((record, times)), Observation::Indicated(node, Deliver { origin, payload })) =
            (seen, fact)
        else {
            return Ok(());
        };
        self.deliveries += 1;
        let (mut payload, mut times, mut due) = (payload, times, record.due());
        if times > due && self.table.failures.is_untrusted(*origin) {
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
        let what =
            format!("node {who} delivered {payload} {times} times, but it was broadcast {cast}");
        Err(Violation::new(moment, &[*node], what))
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.deliveries, "delivery")
    }
}
