//! Reliable delivery: what a correct process sends to a correct process arrives (PL1, LPL1, FPL1, AL1).
//!
//! Of messages that look alike as many have to arrive as were sent.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Fate, Finding, Moment, Property, Violation};

use super::book::{Book, Step};
use super::{Port, Senders};

/// The checker. It notes how often a message was sent and how many of these have arrived, and when the last did.
#[derive(Clone, Debug, Hash)]
pub(super) struct ReliableDelivery<M> {
    pub(super) senders: Senders,
    pub(super) book: Book<M>,
}

impl<M: Payload> Property<Port<M>> for ReliableDelivery<M> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<M>>) -> Result<(), Violation> {
        for (trip, step) in self.book.steps(moment, fact) {
            let page = self.book.pages.entry(trip).or_default();
            match step {
                Step::Sent => {
                    page.sent += 1;
                    page.sent_at = Some(moment);
                }
                Step::Delivered if page.arrived < page.sent => {
                    page.arrived += 1;
                    page.arrived_at = Some(moment);
                }
                Step::Delivered => (),
            }
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let (book, senders) = (&self.book, self.senders);
        book.settle(
            ["arrived", "had not arrived when the run ended"],
            |trip, page| {
                let may_send = senders == Senders::Correct || !book.failures.has_crashed(trip.from);
                let is_owed = |sent: &_| may_send && book.is_bound_since(trip, *sent);
                let since = page.sent_at.filter(is_owed)?;
                let all = page.arrived_at.filter(|_| page.arrived == page.sent);
                Some((since, end.fate(since.at, all.map(|last| last.at))))
            },
            |page, fate| match (fate, page.sent) {
                (Fate::Late(at), _) => format!(", which delivered it only at {at}ms"),
                (_, 1) => ", which never delivered it".into(),
                (_, sent) => format!(" {sent} times, which delivered it only {}", page.arrived),
            },
        )
    }
}
