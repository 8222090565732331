//! The `validity` property (BEB1, RB1, URB1).

use kernel::port::Payload;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};

use super::common::Port;
use super::message_table::{DeliveryObligation, MessageTable};

/// The processes that must deliver a message that a correct process multicasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RequiredReceivers {
    /// Every correct process, as in best-effort multicast.
    AllCorrect,
    /// Only the sender, as in reliable multicast. Agreement then extends the delivery to the other
    /// processes.
    Sender,
}

/// Checks that if a correct process multicasts a message, the required receivers eventually deliver
/// it. Depending on the guarantee, these are all correct processes or only the sender.
///
/// Each of several identical multicasts has its own deadline, and the k-th delivery at a process
/// belongs to the k-th multicast. A delivery that precedes its multicast violates `no_creation` or
/// `no_duplication`, not validity. Processes that joined after the multicast are exempt.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Validity<P> {
    pub(super) receivers: RequiredReceivers,
    pub(super) table: MessageTable<P>,
}

impl<P: Payload> Property<Port<P>> for Validity<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        self.table.observe(moment, observation);
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let table = &self.table;
        let result = table.check_deadlines(end, &|origin, record, number, timing| {
            let is_sender_correct =
                |multicast: &_| table.failures.is_correct_member_since(origin, *multicast);
            let since = timing.multicast.filter(is_sender_correct)?;
            let is_missing = |node: &_| record.delivery_count(*node) < number;
            let (missing, last) = match self.receivers {
                RequiredReceivers::AllCorrect => (
                    table.correct_members_since(since).filter(is_missing).collect(),
                    table.last_delivery(timing, since),
                ),
                RequiredReceivers::Sender => {
                    ([origin].into_iter().filter(is_missing).collect(), timing.own)
                }
            };
            Some(DeliveryObligation {
                since,
                multicast: since,
                trigger: (origin, "multicast"),
                missing,
                last,
            })
        });
        match (self.receivers, result) {
            (RequiredReceivers::Sender, CheckResult::Held(_)) => {
                CheckResult::Held("senders delivered their own messages".into())
            }
            (_, result) => result,
        }
    }
}
