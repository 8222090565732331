//! Shared state of the link checkers, with one entry per combination of sender, receiver and
//! payload.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::port::{Arrival, Link, Payload, Reliable, Transmit};
use kernel::property::{
    CheckResult, Disruptions, FailurePattern, Ignored, Moment, ObligationStatus, ObligationSummary,
    Observation, RunEnd,
};
use kernel::summary::{pluralize, summary};
use kernel::time::SimTime;

/// The port that the checkers observe. All link guarantees have the same requests and indications,
/// so using one port type compiles each checker only once.
pub(super) type Port<M> = Link<M, Reliable>;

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
        write!(f, "{} sent {msg} to {}", self.from.named(), self.to.named())
    }
}

/// A send or a delivery of one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum LinkEvent {
    Sent,
    Delivered,
}

/// The send and delivery counts and times of a message. Each checker updates only the fields that
/// it needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct MessageEntry {
    pub(super) sent: u32,
    pub(super) sent_at: Option<Moment>,
    pub(super) delivered_at: Option<Ignored<Moment>>,
    /// The ledger's repair count when this entry was last reset.
    pub(super) repairs: u32,
}

/// The longest wait for a delivery, measured only while no disruption was active. If this wait met
/// its deadline, so did all others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct LongestWait(pub(super) Option<(Moment, SimTime)>);

impl LongestWait {
    /// Records a wait from `since` to `until`.
    pub(super) fn add(&mut self, since: Moment, until: SimTime, disruptions: &Disruptions) {
        let length = |(since, until): (Moment, SimTime)| disruptions.longest_wait(since.at, until);
        if self.0.is_none_or(|known| length(known) < length((since, until))) {
            self.0 = Some((since, until));
        }
    }

    /// Returns the start and the status of the wait if it missed its deadline, and `None`
    /// otherwise.
    pub(super) fn late(&self, end: &RunEnd) -> Option<(Moment, ObligationStatus)> {
        let (since, until) = self.0?;
        let status = end.obligation_status(since.at, Some(until));
        (status != ObligationStatus::Discharged).then_some((since, status))
    }
}

impl<M: Clone> Transmission<M> {
    /// Returns one transmission for each receiver of a send request.
    pub(super) fn sent(
        from: NodeId,
        transmit: &Transmit<M>,
        overlay: &Overlay,
    ) -> impl Iterator<Item = Self> {
        transmit.to.receivers(from, overlay).map(move |to| {
            let msg = transmit.msg.clone();
            Transmission { from, to, msg }
        })
    }

    /// Returns the transmission that `to` delivers.
    pub(super) fn delivered(to: NodeId, arrival: &Arrival<M>) -> Self {
        let from = arrival.from;
        let msg = arrival.msg.clone();
        Transmission { from, to, msg }
    }

    /// Returns whether the sender and the receiver have both been members since `moment`.
    pub(super) fn has_members_since(&self, failures: &FailurePattern, moment: Moment) -> bool {
        failures.is_member_since(self.from, moment) && failures.is_member_since(self.to, moment)
    }
}

/// The entries of all messages, together with the faults observed so far.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct MessageLedger<M, T = MessageEntry> {
    /// The overlay, which is constant and shared with the engine.
    overlay: Ignored<Overlay>,
    pub(super) failures: FailurePattern,
    /// The number of repairs so far. A repair is a recovery, a join or the end of a temporary
    /// fault.
    pub(super) repairs: u32,
    pub(super) disruptions: Ignored<Disruptions>,
    pub(super) entries: BTreeMap<Transmission<M>, T>,
}

impl<M: Payload, T> MessageLedger<M, T> {
    pub(super) fn new(overlay: &Overlay) -> Self {
        MessageLedger {
            overlay: Ignored(overlay.clone()),
            failures: FailurePattern::new(),
            repairs: 0,
            disruptions: Ignored(Disruptions::new()),
            entries: BTreeMap::new(),
        }
    }

    /// Updates the fault state, and returns the link events that `observation` represents: one send
    /// per receiver, or one delivery. Deliveries at a Byzantine or excluded node are ignored.
    pub(super) fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<M>>,
    ) -> Vec<(Transmission<M>, LinkEvent)> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Requested(from, transmit) => {
                let sent = Transmission::sent(from, transmit, &self.overlay);
                sent.map(|sent| (sent, LinkEvent::Sent)).collect()
            }
            Observation::Indicated(to, arrival) if !self.failures.is_untrusted(to) => {
                vec![(Transmission::delivered(to, arrival), LinkEvent::Delivered)]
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
    /// `status` returns the start and the status of a message's obligation, or `None` if the
    /// message has no obligation. `describe` returns the text that follows the [`Transmission`] in
    /// a violation. `discharged` follows the message count if the property held, and `pending`
    /// follows it if the result is pending.
    pub(super) fn finish(
        &self,
        [discharged, pending]: [&str; 2],
        status: impl Fn(&Transmission<M>, &T) -> Option<(Moment, ObligationStatus)>,
        describe: impl Fn(&T, ObligationStatus) -> String,
    ) -> CheckResult {
        let mut obligations = ObligationSummary::default();
        for (transmission, entry) in &self.entries {
            if let Some((since, status)) = status(transmission, entry) {
                let description = || format!("{transmission}{}", describe(entry, status));
                obligations.add(since, status, &[transmission.to], &description);
            }
        }
        let count = obligations.count;
        let pending_count = obligations.pending;
        match obligations
            .into_result("message", format!("{} {discharged}", pluralize(count, "message")))
        {
            CheckResult::Pending(_) => {
                CheckResult::Pending(format!("{} {pending}", pluralize(pending_count, "message")))
            }
            result => result,
        }
    }

    /// Returns whether the sender and the receiver are both correct and have been members since
    /// `moment`.
    pub(super) fn has_correct_members_since(
        &self,
        transmission: &Transmission<M>,
        moment: Moment,
    ) -> bool {
        let mut endpoints = [transmission.from, transmission.to].into_iter();
        endpoints.all(|node| self.failures.is_correct_member_since(node, moment))
    }
}
