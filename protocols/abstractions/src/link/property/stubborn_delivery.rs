//! The stubborn delivery property of links.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, Moment, ObligationStatus, Observation, Property, RunEnd, Violation,
};

use super::Port;
use super::ledger::{LongestWait, MessageLedger, Step};

/// Checker for stubborn delivery (SL1): if a correct process sends a message once to a correct process, the receiver
/// delivers it infinitely often.
///
/// The checker uses a finite approximation: the first send and every delivery must be followed by another delivery
/// within the time limit. A run that goes idle violates the property. The result is pending until the message has been
/// delivered twice and the deadline of the first send has passed.
#[derive(Clone, Debug, Hash)]
pub(super) struct StubbornDelivery<M>(pub(super) MessageLedger<M, Deliveries>);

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
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (trip, step) in self.0.steps(moment, fact) {
            let MessageLedger {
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

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let book = &self.0;
        book.settle(
            [
                "kept arriving",
                "had not arrived often enough when the run ended",
            ],
            |trip, known| {
                let fate = match known.longest_gap.late(end) {
                    _ if end.is_final(known.last.at) => ObligationStatus::Violated,
                    Some((_, late)) => late,
                    None if known.count > 1 && end.is_final(known.sent.at) => {
                        ObligationStatus::Discharged
                    }
                    None => ObligationStatus::Pending,
                };
                book.is_bound_since(trip, known.sent)
                    .then_some((known.sent, fate))
            },
            |known, fate| match (fate, known.count) {
                (ObligationStatus::Late(at), _) => {
                    format!(", which went too long without a copy before {at}ms")
                }
                (_, 0) => ", which never delivered it".into(),
                (_, 1) => ", which delivered it only once".into(),
                _ => format!(
                    ", which delivered it for the last time at {}ms",
                    known.last.at
                ),
            },
        )
    }
}
