//! Shared state of the link checkers, with one entry per combination of sender, receiver and payload.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, Disruptions, FailurePattern, Moment, ObligationStatus, ObligationSummary,
    Observation, RunEnd,
};
use sim_core::kernel::summary::{pluralize, summary};
use sim_core::kernel::time::SimTime;

use super::Port;

/// A message with its sender and receiver. Identical messages share one ledger entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Transmission<M> {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) msg: M,
}

/// Formats as `node 0 sent "hello" to node 1`.
impl<M: fmt::Display> fmt::Display for Transmission<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let msg = summary(&self.msg);
        write!(f, "node {} sent {msg} to node {}", self.from.0, self.to.0)
    }
}

/// A send or a delivery of one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Step {
    Sent,
    Delivered,
}

/// The send and delivery counts and times of a message. Each checker updates only the fields that it needs.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct MessageEntry {
    pub(super) sent: u32,
    pub(super) sent_at: Option<Moment>,
    pub(super) arrived: u32,
    pub(super) arrived_at: Option<Moment>,
    /// The ledger's repair count when this entry was last reset.
    pub(super) repairs: u32,
}

/// The wait for a delivery that took the longest undisrupted time. If it met its deadline, all others did.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct LongestWait(pub(super) Option<(Moment, SimTime)>);

impl LongestWait {
    /// Records a wait from `since` to `until`.
    pub(super) fn add(&mut self, since: Moment, until: SimTime, disruptions: &Disruptions) {
        let length = |(since, until): (Moment, SimTime)| disruptions.longest_wait(since.at, until);
        if self
            .0
            .is_none_or(|known| length(known) < length((since, until)))
        {
            self.0 = Some((since, until));
        }
    }

    /// Returns the start of the wait and its status, if it missed its deadline.
    pub(super) fn late(&self, end: &RunEnd) -> Option<(Moment, ObligationStatus)> {
        let (since, until) = self.0?;
        let fate = end.obligation_status(since.at, Some(until));
        (fate != ObligationStatus::Discharged).then_some((since, fate))
    }
}

impl<M> Transmission<M> {
    /// Returns whether the sender and the receiver have both been members since `moment`.
    pub(super) fn has_members_since(&self, failures: &FailurePattern, moment: Moment) -> bool {
        failures.is_member_since(self.from, moment) && failures.is_member_since(self.to, moment)
    }
}

/// The entries of all messages, together with the faults observed so far.
#[derive(Clone, Debug)]
pub(super) struct MessageLedger<M, T = MessageEntry> {
    overlay: Overlay,
    pub(super) failures: FailurePattern,
    /// The number of repairs so far. A repair is a recovery, a join or the end of a temporary fault.
    pub(super) repairs: u32,
    pub(super) disruptions: Disruptions,
    pub(super) pages: BTreeMap<Transmission<M>, T>,
}

/// Skips the overlay, which is constant and shared with the engine.
impl<M: core::hash::Hash, T: core::hash::Hash> core::hash::Hash for MessageLedger<M, T> {
    fn hash<H: core::hash::Hasher>(&self, hasher: &mut H) {
        (&self.failures, &self.pages).hash(hasher);
    }
}

impl<M: Payload, T> MessageLedger<M, T> {
    pub(super) fn new(overlay: &Overlay) -> Self {
        MessageLedger {
            overlay: overlay.clone(),
            failures: FailurePattern::new(),
            repairs: 0,
            disruptions: Disruptions::new(),
            pages: BTreeMap::new(),
        }
    }

    /// Records any fault in an observation and returns the sends or the delivery that the observation represents.
    /// Deliveries at a Byzantine or excluded node are ignored.
    pub(super) fn steps(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<M>>,
    ) -> Vec<(Transmission<M>, Step)> {
        self.failures.observe(moment, fact);
        match *fact {
            Observation::Requested(from, transmit) => {
                let trip = |to| {
                    let msg = transmit.msg.clone();
                    (Transmission { from, to, msg }, Step::Sent)
                };
                let to = transmit.to.receivers(from, &self.overlay);
                to.map(trip).collect()
            }
            Observation::Indicated(to, arrival) if !self.failures.is_untrusted(to) => {
                let (from, msg) = (arrival.from, arrival.msg.clone());
                vec![(Transmission { from, to, msg }, Step::Delivered)]
            }
            Observation::Recovered(_) | Observation::Healed => {
                self.repairs += 1;
                Vec::new()
            }
            Observation::Disrupted(until) => {
                self.disruptions.add(moment.at, until);
                Vec::new()
            }
            _ => Vec::new(),
        }
    }

    /// Combines the obligations of all entries into the result of the run.
    ///
    /// `status` returns the start and the status of a message's obligation, or `None` if it has no obligation.
    /// `describe` returns the text that follows the [`Transmission`] in a violation. `discharged` and `pending` are the
    /// phrases that follow the message count in the other results.
    pub(super) fn settle(
        &self,
        [discharged, pending]: [&str; 2],
        fate: impl Fn(&Transmission<M>, &T) -> Option<(Moment, ObligationStatus)>,
        told: impl Fn(&T, ObligationStatus) -> String,
    ) -> CheckResult {
        let mut settlement = ObligationSummary::default();
        for (trip, page) in &self.pages {
            if let Some((since, fate)) = fate(trip, page) {
                let what = || format!("{trip}{}", told(page, fate));
                settlement.add(since, fate, &[trip.to], &what);
            }
        }
        let (count, open) = (settlement.count, settlement.pending);
        match settlement.into_result(
            "message",
            format!("{} {discharged}", pluralize(count, "message")),
        ) {
            CheckResult::Pending(_) => {
                CheckResult::Pending(format!("{} {pending}", pluralize(open, "message")))
            }
            finding => finding,
        }
    }

    /// Returns whether the sender and the receiver are both correct and have been members since `moment`.
    pub(super) fn is_bound_since(&self, trip: &Transmission<M>, moment: Moment) -> bool {
        let mut ends = [trip.from, trip.to].into_iter();
        ends.all(|node| self.failures.is_correct_member_since(node, moment))
    }
}
