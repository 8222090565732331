//! The fair-loss property of links.

use alloc::format;

use kernel::port::Payload;
use kernel::property::{
    CheckResult, Ignored, Moment, ObligationStatus, Observation, Property, RunEnd, Violation,
};

use super::ledger::{LinkEvent, MessageEntry, MessageLedger, Port};

/// The number of sends that approximates "infinitely often" in a finite run.
pub const MIN_SENDS: u32 = 100;

/// Checker for fair loss (FLL1): if a correct process sends a message infinitely often to a correct
/// process, the receiver delivers it infinitely often.
///
/// The checker uses a finite approximation. If a message has been sent [`MIN_SENDS`] times since
/// the last repair (a recovery or the end of a temporary fault), at least one copy must be
/// delivered after that repair. The time limit starts at the send that reaches this count.
///
/// Random loss can cause a false positive. Its probability is 2^-100 at a loss rate of 50%, and
/// about 1 in 40,000 at 90%.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct FairDelivery<M>(pub(super) MessageLedger<M>);

impl<M: Payload> Property<Port<M>> for FairDelivery<M> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (transmission, event) in self.0.observe(moment, observation) {
            let repairs = self.0.repairs;
            let entry = self.0.entries.entry(transmission).or_default();
            if entry.repairs != repairs {
                *entry = MessageEntry { repairs, ..MessageEntry::default() };
            }
            match event {
                LinkEvent::Sent => {
                    entry.sent = entry.sent.saturating_add(1);
                    if entry.sent == MIN_SENDS {
                        entry.sent_at = Some(moment);
                    }
                }
                LinkEvent::Delivered => {
                    entry.delivered_at.get_or_insert(Ignored(moment));
                }
            }
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let ledger = &self.0;
        ledger.finish(
            ["got through", "had not got through when the run ended"],
            |transmission, entry| {
                let is_recent = entry.repairs == ledger.repairs;
                let is_required =
                    |sent: &_| is_recent && ledger.has_correct_members_since(transmission, *sent);
                let since = entry.sent_at.filter(is_required)?;
                Some((since, end.obligation_status(since.at, entry.delivered_at.map(|at| at.at))))
            },
            |entry, status| match status {
                ObligationStatus::Late(at) => {
                    format!(" {MIN_SENDS} times, and the first copy arrived only at {at}ms")
                }
                _ => format!(" {} times, but no copy arrived", entry.sent),
            },
        )
    }
}
