//! Stubborn delivery: what is sent once is delivered again and again (SL1).
//!
//! No finite run shows *infinitely often*, so the checker requires this of a message between correct processes: the first send and
//! every delivery are followed by another delivery within the time limit. A run that goes idle violates the property. The result is
//! pending until the message has been delivered twice and the deadline of the first send has passed.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Fate, Finding, Moment, Property, Violation};

use super::Port;
use super::book::{Book, LongestWait, Step};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub(super) struct StubbornDelivery<M>(pub(super) Book<M, Deliveries>);

/// The deliveries of a message since its first send.
#[derive(Clone, Debug, Hash)]
pub(super) struct Deliveries {
    sent: Moment,
    count: u32,
    /// The last delivery, or the send if there was none.
    last: Moment,
    longest_gap: LongestWait,
}

impl<M: Payload> Property<Port<M>> for StubbornDelivery<M> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<M>>) -> Result<(), Violation> {
        for (trip, step) in self.0.steps(moment, fact) {
            let Book {
                pages,
                failures,
                disruptions,
                ..
            } = &mut self.0;
            match (step, pages.get_mut(&trip)) {
                (Step::Sent, Some(known)) if trip.has_members_since(failures, known.sent) => (),
                (Step::Sent, _) => {
                    let deliveries = Deliveries {
                        sent: moment,
                        count: 0,
                        last: moment,
                        longest_gap: LongestWait::default(),
                    };
                    pages.insert(trip, deliveries);
                }
                (Step::Delivered, Some(known)) => {
                    known.longest_gap.add(known.last, moment.at, disruptions);
                    (known.count, known.last) = (known.count.saturating_add(1), moment);
                }
                (Step::Delivered, None) => (),
            }
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let book = &self.0;
        book.settle(
            [
                "came again and again",
                "had not come often enough when the run ended",
            ],
            |trip, known| {
                let fate = match known.longest_gap.late(end) {
                    _ if end.is_final(known.last.at) => Fate::Broken,
                    Some((_, late)) => late,
                    None if known.count > 1 && end.is_final(known.sent.at) => Fate::Discharged,
                    None => Fate::Pending,
                };
                book.is_bound_since(trip, known.sent)
                    .then_some((known.sent, fate))
            },
            |known, fate| match (fate, known.count) {
                (Fate::Late(at), _) => {
                    format!(", which went too long without a copy before {at}ms")
                }
                (_, 0) => ", which delivered it never".into(),
                (_, 1) => ", which delivered it only once".into(),
                _ => format!(
                    ", which delivered it for the last time at {}ms",
                    known.last.at
                ),
            },
        )
    }
}
