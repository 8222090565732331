//! Finite duplication: the copies of a message die out (FLL2).
//!
//! The book forbids that what is sent finitely often is delivered infinitely often. A finite run shows this much: after
//! the last time that a correct process has sent a message, copies of it go on arriving for the time that was granted at
//! most.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Fate, Finding, Moment, Property, Violation};

use super::Port;
use super::book::{Book, Step};

/// The checker. It notes when a message was sent and when a copy came, the last time each.
#[derive(Clone, Debug, Hash)]
pub(super) struct FiniteDuplication<M>(pub(super) Book<M>);

impl<M: Payload> Property<Port<M>> for FiniteDuplication<M> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<M>>) -> Result<(), Violation> {
        for (trip, step) in self.0.steps(moment, fact) {
            let page = self.0.pages.entry(trip).or_default();
            match step {
                Step::Sent => page.sent_at = Some(moment),
                Step::Delivered => page.arrived_at = Some(moment),
            }
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let book = &self.0;
        book.settle(
            ["died out", "may still be under way"],
            |trip, page| {
                let is_owed = book.failures.is_correct(trip.from);
                let since = page.sent_at.filter(|_| is_owed)?;
                let last = page.arrived_at.map(|last| last.at);
                let late = last.filter(|last| *last > end.deadline(since.at));
                let fate = match late {
                    Some(last) => Fate::Late(last),
                    None if end.is_final(since.at) => Fate::Discharged,
                    None => Fate::Pending,
                };
                Some((since, fate))
            },
            |_, fate| match fate {
                Fate::Late(at) => format!(" and no more, which still got a copy at {at}ms"),
                _ => "".into(),
            },
        )
    }
}
