//! The finite duplication property of links.

use alloc::format;

use kernel::port::Payload;
use kernel::property::{
    CheckResult, Ignored, Moment, ObligationStatus, Observation, Property, RunEnd, Violation,
};

use super::ledger::{LinkEvent, MessageLedger, Port};

/// Checker for finite duplication (FLL2): if a correct process sends a message a finite number of
/// times, the receiver does not deliver it infinitely often.
///
/// The checker uses a finite approximation: no copy may be delivered after the time limit that
/// starts at the last send. It stores the last send and the last delivery of each message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct FiniteDuplication<M>(pub(super) MessageLedger<M>);

impl<M: Payload> Property<Port<M>> for FiniteDuplication<M> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (transmission, event) in self.0.observe(moment, observation) {
            let entry = self.0.entries.entry(transmission).or_default();
            match event {
                LinkEvent::Sent => entry.sent_at = Some(moment),
                LinkEvent::Delivered => entry.delivered_at = Some(Ignored(moment)),
            }
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let ledger = &self.0;
        ledger.finish(
            ["died out", "may still be in flight"],
            |transmission, entry| {
                let is_required = ledger.failures.is_correct(transmission.from);
                if !is_required {
                    return None;
                }
                let since = entry.sent_at?;
                let last = entry.delivered_at.map(|last| last.at);
                let late = last.filter(|last| *last > end.deadline(since.at));
                let status = match late {
                    Some(last) => ObligationStatus::Late(last),
                    None if end.is_final(since.at) => ObligationStatus::Discharged,
                    None => ObligationStatus::Pending,
                };
                Some((since, status))
            },
            |_, status| match status {
                ObligationStatus::Late(at) => {
                    format!(" and then stopped, but a copy still arrived at {at}ms")
                }
                _ => "".into(),
            },
        )
    }
}
