//! The no-duplication property of links.

use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;

use super::ledger::{LinkEvent, MessageLedger, Port};

/// Checker for no duplication (PL2, LPL2, FPL2, AL2): no process delivers a message more than once.
///
/// Identical messages may be delivered as often as they were sent. A message that was never sent may be delivered once,
/// because the no-creation property covers that case. A delivery that a process replays from its log at the instant of
/// its recovery is not a duplicate.
///
/// Messages from a Byzantine sender are not checked, because such a sender may send a message any number of times.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoDuplication<M> {
    pub(super) ledger: MessageLedger<M>,
    pub(super) deliveries: u64,
}

impl<M: Payload> Property<Port<M>> for NoDuplication<M> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (transmission, event) in self.ledger.observe(moment, observation) {
            let failures = &self.ledger.failures;
            let entry = self.ledger.entries.entry(transmission.clone()).or_default();
            if event == LinkEvent::Sent {
                entry.sent += 1;
                continue;
            }
            // A delivery at recovery is a replay only if the message was delivered before. Otherwise, it is the first
            // delivery.
            let is_replay =
                entry.delivered > 0 && failures.recovery_at(transmission.to, moment).is_some();
            // The number of sends by a Byzantine process is unknown.
            if is_replay || failures.is_untrusted(transmission.from) {
                continue;
            }
            self.deliveries += 1;
            entry.delivered += 1;
            if entry.delivered > entry.sent.max(1) {
                let (from, to, msg) = (
                    transmission.from.0,
                    transmission.to.0,
                    summary(&transmission.msg),
                );
                let times = entry.delivered;
                let sent = if entry.sent <= 1 {
                    "once"
                } else {
                    "less often"
                };
                let message = format!(
                    "node {to} delivered {msg} from node {from} {times} times, but it was sent {sent}"
                );
                return Err(Violation::new(moment, &[transmission.to], message));
            }
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.deliveries, "delivery")
    }
}
