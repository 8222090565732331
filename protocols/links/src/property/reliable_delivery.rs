//! The reliable delivery property of links.

use alloc::collections::VecDeque;
use alloc::format;

use kernel::port::Payload;
use kernel::property::{
    CheckResult, Moment, ObligationStatus, Observation, Property, RunEnd, Violation,
};

use super::ledger::{LinkEvent, LongestWait, MessageLedger, Port};

/// The senders that reliable delivery covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Senders {
    /// All correct processes.
    Correct,
    /// Correct processes that have never crashed. A logged link persists received messages, but not
    /// outgoing ones.
    NeverCrashed,
}

/// Checker for reliable delivery (PL1, LPL1, FPL1, AL1): if a correct process sends a message to a
/// correct process, the receiver eventually delivers it. For LPL1, the sender must never have
/// crashed.
///
/// Identical messages are separate obligations, each with its own deadline. A delivery discharges
/// the oldest pending one. Deliveries that a recovering process replays from its log discharge
/// nothing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ReliableDelivery<M> {
    pub(super) senders: Senders,
    pub(super) ledger: MessageLedger<M, Copies>,
}

/// The sends and deliveries of identical messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Copies {
    /// The sends that have not been delivered, oldest first.
    pending: VecDeque<Moment>,
    /// The number of sends that have been delivered.
    discharged: usize,
    slowest: LongestWait,
    /// The number of deliveries, including duplicates.
    deliveries: u32,
    /// When the receiver last replayed this message while recovering, and how many copies it
    /// replayed then.
    replayed: Option<(Moment, u32)>,
}

impl Copies {
    /// Counts a delivery that occurs at the instant of `recovery`. Returns whether it repeats an
    /// earlier delivery.
    fn record_recovery_delivery(&mut self, recovery: Moment) -> bool {
        let earlier = self.replayed.filter(|(last, _)| *last == recovery);
        let reports = earlier.map_or(1, |(_, reports)| reports + 1);
        self.replayed = Some((recovery, reports));
        reports <= self.deliveries
    }
}

impl<M: Payload> Property<Port<M>> for ReliableDelivery<M> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (transmission, event) in self.ledger.observe(moment, observation) {
            let recovery = self.ledger.failures.recovery_at(transmission.to, moment);
            let copies = self.ledger.entries.entry(transmission).or_default();
            if event == LinkEvent::Sent {
                copies.pending.push_back(moment);
            } else if !recovery.is_some_and(|recovery| copies.record_recovery_delivery(recovery)) {
                copies.deliveries = copies.deliveries.saturating_add(1);
                if let Some(sent) = copies.pending.pop_front() {
                    copies.discharged += 1;
                    copies.slowest.add(sent, moment.at, &self.ledger.disruptions);
                }
                if copies.pending.is_empty() {
                    copies.pending.shrink_to_fit();
                }
            }
        }
        // Messages sent to or by a process before it joined need not be delivered.
        if let Observation::Recovered(node) = *observation
            && self.ledger.failures.last_join(node) == Some(moment)
        {
            let entries = &mut self.ledger.entries;
            entries.retain(|transmission, _| transmission.from != node && transmission.to != node);
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let ledger = &self.ledger;
        let senders = self.senders;
        ledger.finish(
            ["arrived", "had not arrived when the run ended"],
            |transmission, copies| {
                let pending = copies
                    .pending
                    .front()
                    .map(|sent| (*sent, end.obligation_status(sent.at, None)));
                let violated = pending.filter(|(_, status)| *status == ObligationStatus::Violated);
                let discharged =
                    copies.slowest.0.map(|(sent, _)| (sent, ObligationStatus::Discharged));
                let worst = violated.or(copies.slowest.late(end)).or(pending).or(discharged);
                let is_sender_covered =
                    senders == Senders::Correct || !ledger.failures.has_crashed(transmission.from);
                worst.filter(|(sent, _)| {
                    is_sender_covered && ledger.has_correct_members_since(transmission, *sent)
                })
            },
            |copies, status| match (status, copies.discharged + copies.pending.len()) {
                (ObligationStatus::Late(at), _) => format!(", which delivered it only at {at}ms"),
                (_, 1) => ", which never delivered it".into(),
                (_, sent) => format!(
                    " {sent} times, but the receiver delivered only {} of the copies",
                    copies.discharged
                ),
            },
        )
    }
}
