//! No duplication: no message is delivered more than once (PL2, LPL2, FPL2, AL2).
//!
//! Of messages that look alike no more may be delivered than were sent; what was never sent, one may be wrong about once.
//! What a process says in the instant in which it recovers is read from its log, and no second delivery.
//!
//! Messages from a Byzantine sender are not checked, because it may send a message any number of times.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use super::Port;
use super::book::{Book, Step};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoDuplication<M> {
    pub(super) book: Book<M>,
    pub(super) deliveries: u64,
}

impl<M: Payload> Property<Port<M>> for NoDuplication<M> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<M>>) -> Result<(), Violation> {
        for (trip, step) in self.book.steps(moment, fact) {
            let failures = &self.book.failures;
            let page = self.book.pages.entry(trip.clone()).or_default();
            if step == Step::Sent {
                page.sent += 1;
                continue;
            }
            // A log may hold what was said before; if it was not, this is the first time.
            let is_read = page.arrived > 0 && failures.recovery(trip.to, moment).is_some();
            // Who knows what a liar has sent.
            if is_read || failures.has_failed(trip.from) {
                continue;
            }
            self.deliveries += 1;
            page.arrived += 1;
            if page.arrived > page.sent.max(1) {
                let (from, to, msg) = (trip.from.0, trip.to.0, summary(&trip.msg));
                let times = page.arrived;
                let sent = if page.sent <= 1 { "once" } else { "less often" };
                let what = format!(
                    "node {to} delivered {msg} from node {from} {times} times, but it was sent {sent}"
                );
                return Err(Violation::new(moment, &[trip.to], what));
            }
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.deliveries, "delivery")
    }
}
