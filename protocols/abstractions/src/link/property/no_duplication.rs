//! The no-duplication property of links.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;

use super::Port;
use super::ledger::{MessageLedger, Step};

/// Checker for no duplication (PL2, LPL2, FPL2, AL2): no process delivers a message more than once.
///
/// Identical messages may be delivered as often as they were sent. A message that was never sent may be delivered once,
/// because the no-creation property covers that case. A delivery that a process replays from its log at the instant of
/// its recovery is not a duplicate.
///
/// Messages from a Byzantine sender are not checked, because it may send a message any number of times.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoDuplication<M> {
    pub(super) book: MessageLedger<M>,
    pub(super) deliveries: u64,
}

impl<M: Payload> Property<Port<M>> for NoDuplication<M> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (trip, step) in self.book.steps(moment, fact) {
            let failures = &self.book.failures;
            let page = self.book.pages.entry(trip.clone()).or_default();
            if step == Step::Sent {
                page.sent += 1;
                continue;
            }
            // A delivery at recovery is a replay only if the message was delivered before. Otherwise, it is the first
            // delivery.
            let is_read = page.arrived > 0 && failures.recovery_at(trip.to, moment).is_some();
            // The number of sends by a Byzantine process is unknown.
            if is_read || failures.is_untrusted(trip.from) {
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

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.deliveries, "delivery")
    }
}
