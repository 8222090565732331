//! The `totality` property (BRB5).

use alloc::collections::BTreeMap;
use core::fmt;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use serde::{Deserialize, Serialize};

use super::agreement::Agreement;
use super::common::Port;
use super::message_table::MessageTable;
use crate::port::Deliver;

/// Checks that if a correct process delivers a message for a multicast, every correct process
/// eventually delivers a message for that multicast. The messages need not be equal; the
/// `consistency` property checks that separately.
///
/// Cachin, Guerraoui and Rodrigues use a separate instance for each multicast. The port has no
/// instance IDs, so this checker applies agreement to delivery counts: if a correct process
/// delivers k messages from a sender, every correct process must eventually deliver k messages from
/// that sender. Like the agreement checker, it stores less than 1 KiB per message.
///
/// The check is sound: if all or none of the correct processes deliver in each instance, their
/// counts are equal. It is not complete: it misses a run in which one process skips one instance
/// and another process skips the next.
///
/// Duplicates and deliveries replayed from a log are not counted. Processes that join during the
/// run are exempt.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Totality<P> {
    /// The table that filters out duplicates and deliveries that are replayed from a log.
    table: MessageTable<P>,
    /// The number of delivered messages, by receiver and sender.
    delivered: BTreeMap<(NodeId, NodeId), u32>,
    count_agreement: Agreement<Nth>,
}

/// The position of a delivery among the deliveries from the same sender, starting at 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Nth(u32);

impl fmt::Display for Nth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "message {}", self.0)
    }
}

impl<P: Payload> Totality<P> {
    pub(super) fn new(nodes: u32) -> Self {
        Totality {
            table: MessageTable::new(nodes),
            delivered: BTreeMap::new(),
            count_agreement: Agreement { uniform: false, table: MessageTable::timed(nodes) },
        }
    }
}

impl<P: Payload> Property<Port<P>> for Totality<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        let delivery = self.table.observe(moment, observation);
        let counts = delivery.is_some_and(|(record, times)| times <= record.max_deliveries());
        let nth;
        let observation = match *observation {
            Observation::Indicated(node, Deliver { origin, .. }) if counts => {
                let count = self.delivered.entry((node, *origin)).or_insert(0);
                let origin = *origin;
                *count += 1;
                let payload = Nth(*count);
                nth = Deliver { origin, payload };
                Some(Observation::Indicated(node, &nth))
            }
            Observation::Recovered(node) if self.table.failures.last_join(node) == Some(moment) => {
                Some(Observation::Excluded(node))
            }
            _ => observation.project(|_| None, |_| None),
        };
        observation.map_or(Ok(()), |observation| self.count_agreement.observe(moment, &observation))
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.count_agreement.finish(end)
    }
}
