//! The book that checkers of a link keep: a page for each message on its way from one process to another.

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
    Disruptions, End, Fact, FailurePattern, Fate, Finding, Moment, Settlement,
};
use sim_core::kernel::summary::{counted, summary};
use sim_core::kernel::time::SimTime;

use super::Port;

/// A message, its sender and its receiver. Several that look alike share a page.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Trip<M> {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) msg: M,
}

/// `node 0 sent "hello" to node 1`.
impl<M: fmt::Display> fmt::Display for Trip<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let msg = summary(&self.msg);
        write!(f, "node {} sent {msg} to node {}", self.from.0, self.to.0)
    }
}

/// What a fact is to a link: one message leaves, or one is delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Step {
    Sent,
    Delivered,
}

/// How often a message was sent and has arrived, and when, as far as it matters to the checker.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct Page {
    pub(super) sent: u32,
    pub(super) sent_at: Option<Moment>,
    pub(super) arrived: u32,
    pub(super) arrived_at: Option<Moment>,
    /// How many repairs there had been when the rest was counted from nothing.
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

    /// Returns the start of the wait and its fate, if it missed its deadline.
    pub(super) fn late(&self, end: &End) -> Option<(Moment, Fate)> {
        let (since, until) = self.0?;
        let fate = end.fate(since.at, Some(until));
        (fate != Fate::Discharged).then_some((since, fate))
    }
}

impl<M> Trip<M> {
    /// Returns whether the sender and the receiver have both been members since `moment`.
    pub(super) fn has_members_since(&self, failures: &FailurePattern, moment: Moment) -> bool {
        failures.is_member_since(self.from, moment) && failures.is_member_since(self.to, moment)
    }
}

/// All pages, and who is correct.
#[derive(Clone, Debug)]
pub(super) struct Book<M, T = Page> {
    overlay: Overlay,
    pub(super) failures: FailurePattern,
    /// How often a partition has healed or a process gone on.
    pub(super) repairs: u32,
    pub(super) disruptions: Disruptions,
    pub(super) pages: BTreeMap<Trip<M>, T>,
}

/// Skips the overlay, which is constant and shared with the engine.
impl<M: core::hash::Hash, T: core::hash::Hash> core::hash::Hash for Book<M, T> {
    fn hash<H: core::hash::Hasher>(&self, hasher: &mut H) {
        (&self.failures, &self.pages).hash(hasher);
    }
}

impl<M: Payload, T> Book<M, T> {
    pub(super) fn new(overlay: &Overlay) -> Self {
        Book {
            overlay: overlay.clone(),
            failures: FailurePattern::new(),
            repairs: 0,
            disruptions: Disruptions::new(),
            pages: BTreeMap::new(),
        }
    }

    /// Takes note of a fault, and gives the messages that a fact is about. Deliveries at a Byzantine node are ignored.
    pub(super) fn steps(
        &mut self,
        moment: Moment,
        fact: &Fact<'_, Port<M>>,
    ) -> Vec<(Trip<M>, Step)> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Requested(from, transmit) => {
                let trip = |to| {
                    let msg = transmit.msg.clone();
                    (Trip { from, to, msg }, Step::Sent)
                };
                let to = transmit.to.receivers(from, &self.overlay);
                to.map(trip).collect()
            }
            Fact::Indicated(to, arrival) if !self.failures.has_failed(to) => {
                let (from, msg) = (arrival.from, arrival.msg.clone());
                vec![(Trip { from, to, msg }, Step::Delivered)]
            }
            Fact::Recovered(_) | Fact::Healed => {
                self.repairs += 1;
                Vec::new()
            }
            Fact::Disrupted(until) => {
                self.disruptions.add(moment.at, until);
                Vec::new()
            }
            _ => Vec::new(),
        }
    }

    /// What is to be said in the end, where `fate` tells since when a message is owed, if it is, and what has become of it, and
    /// `told` what its receiver did wrong.
    pub(super) fn settle(
        &self,
        [discharged, pending]: [&str; 2],
        fate: impl Fn(&Trip<M>, &T) -> Option<(Moment, Fate)>,
        told: impl Fn(&T, Fate) -> String,
    ) -> Finding {
        let mut settlement = Settlement::default();
        for (trip, page) in &self.pages {
            if let Some((since, fate)) = fate(trip, page) {
                let what = || format!("{trip}{}", told(page, fate));
                settlement.add(since, fate, &[trip.to], &what);
            }
        }
        let (count, open) = (settlement.count, settlement.pending);
        match settlement.finding(
            "message",
            format!("{} {discharged}", counted(count, "message")),
        ) {
            Finding::Pending(_) => {
                Finding::Pending(format!("{} {pending}", counted(open, "message")))
            }
            finding => finding,
        }
    }

    /// Are both processes correct, and have they been members since this moment?
    pub(super) fn is_bound_since(&self, trip: &Trip<M>, moment: Moment) -> bool {
        let mut ends = [trip.from, trip.to].into_iter();
        ends.all(|node| self.failures.is_bound_since(node, moment))
    }
}
