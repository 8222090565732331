//! Fair loss: what is sent again and again arrives in the end (FLL1).
//!
//! The book says *infinitely often*, which no finite run shows. Checked is this: of a message that a correct process has
//! sent to a correct process [`OFTEN`] times since the last repair (a heal, a recovery), a copy has arrived since then.
//! A network that loses every second copy breaks this once in 2^100 times; one that loses nine of ten in 40,000.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Fate, Finding, Moment, Property, Violation};

use super::Port;
use super::book::{Book, Page, Step};

/// So often stands for infinitely often.
pub const OFTEN: u32 = 100;

/// The checker. It notes when a message had been sent often enough since the last repair, and when the first copy came.
#[derive(Clone, Debug, Hash)]
pub(super) struct FairDelivery<M>(pub(super) Book<M>);

impl<M: Payload> Property<Port<M>> for FairDelivery<M> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<M>>) -> Result<(), Violation> {
        for (trip, step) in self.0.steps(moment, fact) {
            let repairs = self.0.repairs;
            let page = self.0.pages.entry(trip).or_default();
            if page.repairs != repairs {
                *page = Page {
                    repairs,
                    ..Page::default()
                };
            }
            match step {
                Step::Sent => {
                    page.sent = page.sent.saturating_add(1);
                    if page.sent == OFTEN {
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

    fn finish(&mut self, end: &End) -> Finding {
        let book = &self.0;
        book.settle(
            ["got through", "had not got through when the run ended"],
            |trip, page| {
                let is_recent = page.repairs == book.repairs;
                let is_owed = |sent: &_| is_recent && book.is_bound_since(trip, *sent);
                let since = page.sent_at.filter(is_owed)?;
                Some((since, end.fate(since.at, page.arrived_at.map(|at| at.at))))
            },
            |page, fate| match fate {
                Fate::Late(at) => format!(" {OFTEN} times, and only at {at}ms it got one"),
                _ => format!(" {} times, which never got it", page.sent),
            },
        )
    }
}
