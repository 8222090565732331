//! The reliable delivery property of links.

use alloc::collections::VecDeque;
use alloc::format;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, Moment, ObligationStatus, Observation, Property, RunEnd, Violation,
};

use super::ledger::{LongestWait, MessageLedger, Step};
use super::{Port, Senders};

/// Checker for reliable delivery (PL1, LPL1, FPL1, AL1): if a correct process sends a message to a correct process, the
/// receiver eventually delivers it. For LPL1, the sender must never have crashed.
///
/// Identical messages are separate obligations, each with its own deadline. A delivery discharges the oldest pending
/// one. Deliveries that a recovering process replays from its log discharge nothing.
#[derive(Clone, Debug, Hash)]
pub(super) struct ReliableDelivery<M> {
    pub(super) senders: Senders,
    pub(super) book: MessageLedger<M, Copies>,
}

/// The sends and deliveries of identical messages.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Copies {
    /// The sends that have not been delivered, oldest first.
    pending: VecDeque<Moment>,
    /// The number of sends that have been delivered.
    discharged: usize,
    slowest: LongestWait,
    /// The number of deliveries, including duplicates.
    deliveries: u32,
    /// The receiver's last recovery in which it reported the message, and how often it did.
    replayed: Option<(Moment, u32)>,
}

impl Copies {
    /// Counts a report in the instant of a recovery, and returns whether it repeats an earlier delivery.
    fn is_replay(&mut self, recovery: Moment) -> bool {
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
        fact: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (trip, step) in self.book.steps(moment, fact) {
            let recovery = self.book.failures.recovery_at(trip.to, moment);
            let copies = self.book.pages.entry(trip).or_default();
            if step == Step::Sent {
                copies.pending.push_back(moment);
            } else if !recovery.is_some_and(|recovery| copies.is_replay(recovery)) {
                copies.deliveries = copies.deliveries.saturating_add(1);
                if let Some(sent) = copies.pending.pop_front() {
                    copies.discharged += 1;
                    copies.slowest.add(sent, moment.at, &self.book.disruptions);
                }
                if copies.pending.is_empty() {
                    copies.pending.shrink_to_fit();
                }
            }
        }
        // Messages sent to or by a process before it joined need not be delivered.
        if let Observation::Recovered(node) = *fact
            && self.book.failures.last_join(node) == Some(moment)
        {
            let pages = &mut self.book.pages;
            pages.retain(|trip, _| trip.from != node && trip.to != node);
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let (book, senders) = (&self.book, self.senders);
        book.settle(
            ["arrived", "had not arrived when the run ended"],
            |trip, copies| {
                let pending = copies
                    .pending
                    .front()
                    .map(|sent| (*sent, end.obligation_status(sent.at, None)));
                let broken = pending.filter(|(_, fate)| *fate == ObligationStatus::Violated);
                let discharged = copies
                    .slowest
                    .0
                    .map(|(sent, _)| (sent, ObligationStatus::Discharged));
                let worst = broken
                    .or(copies.slowest.late(end))
                    .or(pending)
                    .or(discharged);
                let may_send = senders == Senders::Correct || !book.failures.has_crashed(trip.from);
                worst.filter(|(sent, _)| may_send && book.is_bound_since(trip, *sent))
            },
            |copies, fate| match (fate, copies.discharged + copies.pending.len()) {
                (ObligationStatus::Late(at), _) => format!(", which delivered it only at {at}ms"),
                (_, 1) => ", which never delivered it".into(),
                (_, sent) => format!(
                    " {sent} times, which delivered it only {}",
                    copies.discharged
                ),
            },
        )
    }
}
