//! The finite duplication property of links.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, Moment, ObligationStatus, Observation, Property, RunEnd, Violation,
};

use super::Port;
use super::ledger::{MessageLedger, Step};

/// Checker for finite duplication (FLL2): if a correct process sends a message a finite number of times, the receiver
/// does not deliver it infinitely often.
///
/// The checker uses a finite approximation: no copy may be delivered after the time limit that starts at the last send.
/// It stores the last send and the last delivery of each message.
#[derive(Clone, Debug, Hash)]
pub(super) struct FiniteDuplication<M>(pub(super) MessageLedger<M>);

impl<M: Payload> Property<Port<M>> for FiniteDuplication<M> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (trip, step) in self.0.steps(moment, fact) {
            let page = self.0.pages.entry(trip).or_default();
            match step {
                Step::Sent => page.sent_at = Some(moment),
                Step::Delivered => page.arrived_at = Some(moment),
            }
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let book = &self.0;
        book.settle(
            ["died out", "may still be in flight"],
            |trip, page| {
                let is_owed = book.failures.is_correct(trip.from);
                let since = page.sent_at.filter(|_| is_owed)?;
                let last = page.arrived_at.map(|last| last.at);
                let late = last.filter(|last| *last > end.deadline(since.at));
                let fate = match late {
                    Some(last) => ObligationStatus::Late(last),
                    None if end.is_final(since.at) => ObligationStatus::Discharged,
                    None => ObligationStatus::Pending,
                };
                Some((since, fate))
            },
            |_, fate| match fate {
                ObligationStatus::Late(at) => {
                    format!(" and then stopped, but a copy still arrived at {at}ms")
                }
                _ => "".into(),
            },
        )
    }
}
