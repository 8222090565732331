//! The fair-loss property of links.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, Moment, ObligationStatus, Observation, Property, RunEnd, Violation,
};

use super::Port;
use super::ledger::{MessageEntry, MessageLedger, Step};

/// The number of sends that approximates "infinitely often" in a finite run.
pub const MIN_SENDS: u32 = 100;

/// Checker for fair loss (FLL1): if a correct process sends a message infinitely often to a correct process, the
/// receiver delivers it infinitely often.
///
/// The checker uses a finite approximation. If a message has been sent [`MIN_SENDS`] times since the last repair (a
/// recovery or the end of a temporary fault), at least one copy must be delivered after that repair. The time limit
/// starts at the send that reaches this count.
///
/// Random loss can cause a false positive. Its probability is 2^-100 at a loss rate of 50%, and about 1 in 40,000 at
/// 90%.
#[derive(Clone, Debug, Hash)]
pub(super) struct FairDelivery<M>(pub(super) MessageLedger<M>);

impl<M: Payload> Property<Port<M>> for FairDelivery<M> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (trip, step) in self.0.steps(moment, fact) {
            let repairs = self.0.repairs;
            let page = self.0.pages.entry(trip).or_default();
            if page.repairs != repairs {
                *page = MessageEntry {
                    repairs,
                    ..MessageEntry::default()
                };
            }
            match step {
                Step::Sent => {
                    page.sent = page.sent.saturating_add(1);
                    if page.sent == MIN_SENDS {
                        page.sent_at = Some(moment);
                    }
                }
                Step::Delivered => {
                    page.arrived_at.get_or_insert(moment);
                }
            }
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let book = &self.0;
        book.settle(
            ["got through", "had not got through when the run ended"],
            |trip, page| {
                let is_recent = page.repairs == book.repairs;
                let is_owed = |sent: &_| is_recent && book.is_bound_since(trip, *sent);
                let since = page.sent_at.filter(is_owed)?;
                Some((
                    since,
                    end.obligation_status(since.at, page.arrived_at.map(|at| at.at)),
                ))
            },
            |page, fate| match fate {
                ObligationStatus::Late(at) => {
                    format!(" {MIN_SENDS} times, and the first copy arrived only at {at}ms")
                }
                _ => format!(" {} times, but no copy arrived", page.sent),
            },
        )
    }
}
