//! The no-creation and authenticity properties of links.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;

use super::Port;
use super::ledger::{MessageLedger, Step};

/// Checker for no creation (FLL3, SL2, PL3, LPL3, FPL3): if a process `q` delivers a message with sender `p`, then `p`
/// previously sent that message to `q`.
///
/// Authenticity (AL3) is the same property, restricted to senders that are neither Byzantine nor excluded.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoCreation<M> {
    /// Whether to also check messages whose claimed sender is Byzantine or excluded. Messages from a sender that has
    /// only crashed are always checked.
    pub(super) from_anybody: bool,
    pub(super) book: MessageLedger<M>,
    pub(super) deliveries: u64,
}

impl<M: Payload> Property<Port<M>> for NoCreation<M> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (trip, step) in self.book.steps(moment, fact) {
            if step == Step::Sent {
                self.book.pages.entry(trip).or_default().sent = 1;
            } else if self.from_anybody || !self.book.failures.is_untrusted(trip.from) {
                self.deliveries += 1;
                if !self.book.pages.contains_key(&trip) {
                    let (from, to, msg) = (trip.from.0, trip.to.0, summary(&trip.msg));
                    let what = format!(
                        "node {to} delivered {msg} from node {from}, which never sent it to node {to}"
                    );
                    return Err(Violation::new(moment, &[trip.to], what));
                }
            }
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.deliveries, "delivery")
    }
}
