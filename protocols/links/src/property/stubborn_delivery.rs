//! The stubborn delivery property of links.

use alloc::format;

use kernel::port::Payload;
use kernel::property::{
    CheckResult, Moment, ObligationStatus, Observation, Property, RunEnd, Violation,
};

use super::ledger::{LinkEvent, LongestWait, MessageLedger, Port};

/// Checker for stubborn delivery (SL1): if a correct process sends a message once to a correct
/// process, the receiver delivers it infinitely often.
///
/// The checker uses a finite approximation: the first send and every delivery must be followed by
/// another delivery within the time limit. A run that goes idle violates the property. The result
/// is pending until the message has been delivered twice and the deadline of the first send has
/// passed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct StubbornDelivery<M>(pub(super) MessageLedger<M, Deliveries>);

/// The deliveries of a message since its first send.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Deliveries {
    sent: Moment,
    count: u32,
    /// The moment of the last delivery. Until the first delivery, this is the moment of the send.
    last: Moment,
    longest_gap: LongestWait,
}

impl<M: Payload> Property<Port<M>> for StubbornDelivery<M> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (transmission, event) in self.0.observe(moment, observation) {
            let MessageLedger { entries, failures, disruptions, .. } = &mut self.0;
            match (event, entries.get_mut(&transmission)) {
                (LinkEvent::Sent, Some(entry))
                    if transmission.has_members_since(failures, entry.sent) => {}
                (LinkEvent::Sent, _) => {
                    let deliveries = Deliveries {
                        sent: moment,
                        count: 0,
                        last: moment,
                        longest_gap: LongestWait::default(),
                    };
                    entries.insert(transmission, deliveries);
                }
                (LinkEvent::Delivered, Some(entry)) => {
                    entry.longest_gap.add(entry.last, moment.at, disruptions);
                    entry.count = entry.count.saturating_add(1);
                    entry.last = moment;
                }
                (LinkEvent::Delivered, None) => (),
            }
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let ledger = &self.0;
        ledger.finish(
            ["kept arriving", "had not arrived often enough when the run ended"],
            |transmission, entry| {
                let status = match entry.longest_gap.late(end) {
                    _ if end.is_final(entry.last.at) => ObligationStatus::Violated,
                    Some((_, late)) => late,
                    None if entry.count > 1 && end.is_final(entry.sent.at) => {
                        ObligationStatus::Discharged
                    }
                    None => ObligationStatus::Pending,
                };
                ledger
                    .has_correct_members_since(transmission, entry.sent)
                    .then_some((entry.sent, status))
            },
            |entry, status| match (status, entry.count) {
                (ObligationStatus::Late(at), _) => {
                    format!(", which went too long without a copy before {at}ms")
                }
                (_, 0) => ", which never delivered it".into(),
                (_, 1) => ", which delivered it only once".into(),
                _ => format!(", which delivered it for the last time at {}ms", entry.last.at),
            },
        )
    }
}
