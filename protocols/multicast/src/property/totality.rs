//! The `totality` property (BRB5).

use alloc::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, CrashKind, Description, Ledger, Liveness, Observation, Unmet, Violation,
};
use serde::{Deserialize, Serialize};

use super::common::Port;
use super::delivery::{Agreement, MessageKey};
use super::message_table::MessageTable;
use crate::port::Deliver;

/// Checks that if a correct process delivers a message for a multicast, every correct process
/// eventually delivers a message for that multicast. The messages need not be equal; the
/// `consistency` property checks that separately.
///
/// Cachin, Guerraoui and Rodrigues use a separate instance for each multicast. The port has no
/// instance IDs, so this checker applies agreement to delivery counts: if a correct process
/// delivers k messages from a sender, every correct process must eventually deliver k messages from
/// that sender.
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
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    derive_more::Display,
)]
#[display("message {_0}")]
pub(super) struct Nth(u32);

impl<P: Payload> Totality<P> {
    pub(super) fn new(nodes: u32) -> Self {
        Totality {
            table: MessageTable::new(nodes),
            delivered: BTreeMap::new(),
            count_agreement: Agreement { uniform: false, table: MessageTable::new(nodes) },
        }
    }
}

impl<P: Payload> Liveness<Port<P>> for Totality<P> {
    type Key = MessageKey<Nth>;
    type Data = ();

    const ROLES: [&'static str; 2] = <Agreement<Nth> as Liveness<Port<Nth>>>::ROLES;

    fn noun(&self) -> &'static str {
        self.count_agreement.noun()
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<Self::Key>,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        let delivery = self.table.observe(ledger.now(), observation);
        let counts =
            delivery.is_some_and(|(record, delivery)| delivery.times <= record.max_deliveries());
        let has_joined = |node| self.table.failures.last_join(node).is_some();
        let nth;
        let observation = match *observation {
            // A process that joins cannot count the earlier messages, so it stays absent.
            Observation::Indicated(node, _)
            | Observation::Recovered(node)
            | Observation::Crashed(node, CrashKind::Temporary)
                if has_joined(node) =>
            {
                None
            }
            Observation::Indicated(node, &Deliver { origin, .. }) if counts => {
                let count = self.delivered.entry((node, origin)).or_insert(0);
                *count += 1;
                nth = Deliver { origin, payload: Nth(*count) };
                Some(Observation::Indicated(node, &nth))
            }
            _ => observation.project(|_| None, |_| None),
        };
        observation.map_or(Ok(()), |observation| self.count_agreement.observe(ledger, &observation))
    }

    fn describe(&self, unmet: Unmet<'_, Self::Key>) -> Description {
        self.count_agreement.describe(unmet)
    }

    fn summarize(&self, ledger: &Ledger<Self::Key>, completed: u64) -> CheckResult {
        self.count_agreement.summarize(ledger, completed)
    }
}
