//! The no-creation and authenticity properties of links.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;

use super::ledger::{LinkEvent, MessageLedger, Port};

/// Checker for no creation (FLL3, SL2, PL3, LPL3, FPL3): if a process `q` delivers a message with sender `p`, then `p`
/// previously sent that message to `q`.
///
/// Authenticity (AL3) is the same property, restricted to senders that are neither Byzantine nor excluded.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoCreation<M> {
    /// Whether to check messages whose claimed sender is Byzantine or excluded. Messages from all other senders,
    /// including crashed ones, are always checked.
    pub(super) checks_untrusted_senders: bool,
    pub(super) ledger: MessageLedger<M>,
    pub(super) deliveries: u64,
}

impl<M: Payload> Property<Port<M>> for NoCreation<M> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (transmission, event) in self.ledger.observe(moment, observation) {
            if event == LinkEvent::Sent {
                self.ledger.entries.entry(transmission).or_default().sent = 1;
            } else if self.checks_untrusted_senders
                || !self.ledger.failures.is_untrusted(transmission.from)
            {
                self.deliveries += 1;
                if !self.ledger.entries.contains_key(&transmission) {
                    let (from, to, msg) = (
                        transmission.from.0,
                        transmission.to.0,
                        summary(&transmission.msg),
                    );
                    let message = format!(
                        "node {to} delivered {msg} from node {from}, which never sent it to node {to}"
                    );
                    return Err(Violation::new(moment, &[transmission.to], message));
                }
            }
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.deliveries, "delivery")
    }
}
