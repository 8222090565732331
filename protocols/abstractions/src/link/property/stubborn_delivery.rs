//! Stubborn delivery: what is sent once is delivered again and again (SL1).
//!
//! The book says *infinitely often*. A finite run shows this much: what a correct process has sent to a correct process is
//! delivered at least twice afterwards, and to the end of the run never goes undelivered for longer than the time that was
//! granted. A run that has fallen silent breaks it.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Fate, Finding, Moment, Property, Violation};

use super::Port;
use super::book::{Book, Page, Step};

/// The checker. It notes how often a message has been delivered since it was sent last, and when the last time was.
#[derive(Clone, Debug, Hash)]
pub(super) struct StubbornDelivery<M>(pub(super) Book<M>);

impl<M: Payload> Property<Port<M>> for StubbornDelivery<M> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<M>>) -> Result<(), Violation> {
        for (trip, step) in self.0.steps(moment, fact) {
            let page = self.0.pages.entry(trip).or_default();
            match step {
                Step::Sent => {
                    *page = Page {
                        sent_at: Some(moment),
                        ..Page::default()
                    }
                }
                Step::Delivered => {
                    page.arrived = page.arrived.saturating_add(1);
                    page.arrived_at = Some(moment);
                }
            }
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let book = &self.0;
        let has_stopped =
            |last: Moment| end.quiet_since.is_some() || end.at > end.deadline(last.at);
        book.settle(
            [
                "came again and again",
                "had not come often enough when the run ended",
            ],
            |trip, page| {
                let since = page
                    .sent_at
                    .filter(|sent| book.is_bound_since(trip, *sent))?;
                let fate = match page.arrived_at {
                    _ if !end.is_final(since.at) => Fate::Pending,
                    Some(last) if page.arrived > 1 && !has_stopped(last) => Fate::Discharged,
                    _ => Fate::Broken,
                };
                Some((since, fate))
            },
            |page, _| match (page.arrived, page.arrived_at) {
                (0, _) | (_, None) => ", which delivered it never".into(),
                (1, _) => ", which delivered it only once".into(),
                (_, Some(last)) => {
                    format!(", which delivered it for the last time at {}ms", last.at)
                }
            },
        )
    }
}
