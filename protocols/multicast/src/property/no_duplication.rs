//! The `no_duplication` property (BEB2, RB2, URB2, BCB2).

use alloc::collections::BTreeSet;
use alloc::format;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, Description, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::summary::summary;

use super::common::Port;
use super::message_table::{Delivery, Message, MessageRecord, MessageTable};
use crate::port::Deliver;

/// Checks that no process delivers a message more often than it was multicast. A message that was
/// never multicast may be delivered once.
///
/// Deliveries by Byzantine processes are ignored. A Byzantine sender may replace the payload of
/// each requested multicast, and may use the same payload twice. A repeated payload from such a
/// sender is therefore a duplicate only if the receiver has delivered more messages from that
/// sender, in total, than the sender was requested to multicast. A sender that
/// [invents](Observation::Inventing) multicasts has no such limit.
///
/// At the instant of its recovery, a process may repeat each of its earlier deliveries once.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct NoDuplication<P> {
    table: MessageTable<P>,
    deliveries: u64,
    /// The Byzantine senders with a payload that some process delivered more often than it was
    /// requested.
    repeating_senders: BTreeSet<NodeId>,
    inventing_senders: BTreeSet<NodeId>,
}

impl<P: Payload> NoDuplication<P> {
    pub(super) const fn new(table: MessageTable<P>) -> Self {
        NoDuplication {
            table,
            deliveries: 0,
            repeating_senders: BTreeSet::new(),
            inventing_senders: BTreeSet::new(),
        }
    }

    /// Returns a payload from the Byzantine `sender` that `node` has delivered too often. Returns
    /// `None` if `node` has delivered no more messages from `sender`, in total, than `sender` was
    /// requested to multicast.
    fn find_duplicate(&self, sender: NodeId, node: NodeId) -> Option<(&P, &MessageRecord)> {
        let all = self.table.records.iter();
        let mut own = all.filter_map(|(Message { origin, payload, .. }, record)| {
            (*origin == sender).then_some((payload, record))
        });
        let multicasts: u32 = own.clone().map(|(_, record)| record.multicast_count).sum();
        let delivered: u32 = own.clone().map(|(_, record)| record.delivery_count(node)).sum();
        own.find(|(_, record)| {
            delivered > multicasts && record.delivery_count(node) > record.max_deliveries()
        })
    }
}

impl<P: Payload> Property<Port<P>> for NoDuplication<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        if let Observation::Inventing(node) = observation {
            self.inventing_senders.insert(*node);
        }
        let delivery = self.table.observe(moment, observation);
        let (
            Some((record, Delivery { times, .. })),
            Observation::Indicated(node, Deliver { origin, payload }),
        ) = (delivery, observation)
        else {
            return Ok(());
        };
        self.deliveries += 1;
        if self.inventing_senders.contains(origin) {
            return Ok(());
        }
        let mut payload = payload;
        let mut times = times;
        let mut limit = record.max_deliveries();
        if times > limit && self.table.failures.is_byzantine(*origin) {
            self.repeating_senders.insert(*origin);
        }
        if self.repeating_senders.contains(origin) {
            let Some((repeated, record)) = self.find_duplicate(*origin, *node) else {
                return Ok(());
            };
            payload = repeated;
            times = record.delivery_count(*node);
            limit = record.max_deliveries();
        }
        if times <= limit {
            return Ok(());
        }
        let frequency = if limit == 1 { "once" } else { "less often" };
        let receiver = node.named();
        let payload = summary(payload);
        let description = format!(
            "{receiver} delivered {payload} {times} times, but it was multicast {frequency}"
        );
        Err(Violation::new(moment, &[*node], Description::about(payload, description)))
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.deliveries, "delivery")
    }
}
