//! No creation: what is delivered was sent (FLL3, SL2, PL3, LPL3, FPL3); authenticity: nobody speaks for another (AL3).

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use super::Port;
use super::book::{Book, Step};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoCreation<M> {
    /// What comes in the name of a process that deviates counts too. One that has only crashed has not begun to lie: its name
    /// stays protected in any case.
    pub(super) from_anybody: bool,
    pub(super) book: Book<M>,
    pub(super) deliveries: u64,
}

impl<M: Payload> Property<Port<M>> for NoCreation<M> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<M>>) -> Result<(), Violation> {
        for (trip, step) in self.book.steps(moment, fact) {
            if step == Step::Sent {
                self.book.pages.entry(trip).or_default().sent = 1;
            } else if self.from_anybody || !self.book.failures.has_failed(trip.from) {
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

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.deliveries, "delivery")
    }
}
