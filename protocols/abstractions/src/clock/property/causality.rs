//! The happens-before relation among the events at a port. Each event stores its causal past as a set, so the relation
//! does not depend on the clock under test.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{FailurePattern, Moment, Observation};

use crate::clock::Timestamp;
use crate::clock::port::{Clocked, Indication};

/// The maximum number of events that are checked per run. Memory use is quadratic in this number.
const EVENTS_MAX: usize = 1_024;

/// The causal history of a group of processes.
#[derive(Clone, Debug, Hash)]
pub(super) struct Causality<P, T> {
    events: Vec<StampedEvent<P, T>>,
    /// The index of each process's latest event.
    last: BTreeMap<NodeId, usize>,
    /// The index of each broadcast event, keyed by the fields that identify it in a delivery: sender, payload and
    /// timestamp.
    casts: BTreeMap<(NodeId, P, T), usize>,
    failures: FailurePattern,
    /// The number of events that were not recorded because [`EVENTS_MAX`] was reached.
    pub(super) more: u64,
}

/// A timestamped broadcast or delivery event.
#[derive(Clone, Debug, Hash)]
pub(super) struct StampedEvent<P, T> {
    pub(super) node: NodeId,
    pub(super) said: Indication<P, T>,
    /// Whether the process was Byzantine or excluded at the time. The timestamp of such an event is not checked, but
    /// the event can still cause other events.
    pub(super) failed: bool,
    /// The causal past: bit `i` is set if event `i` happened before this event.
    past: Vec<u64>,
}

impl<P: Payload, T: Timestamp> Causality<P, T> {
    pub(super) const fn new() -> Self {
        Causality {
            events: Vec::new(),
            last: BTreeMap::new(),
            casts: BTreeMap::new(),
            failures: FailurePattern::new(),
            more: 0,
        }
    }

    /// Processes an observation. Returns whether it was recorded as a new event.
    pub(super) fn see<G: Guarantee>(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Clocked<P, T, G>>,
    ) -> bool {
        self.failures.observe(moment, fact);
        match fact {
            Observation::Indicated(_, _) if self.events.len() == EVENTS_MAX => self.more += 1,
            Observation::Indicated(node, said) => {
                self.happens(*node, said);
                return true;
            }
            _ => (),
        }
        false
    }

    fn happens(&mut self, node: NodeId, said: &Indication<P, T>) {
        let place = self.events.len();
        let before = self.last.insert(node, place);
        let cause = match said {
            Indication::Cast(timed) => {
                let name = (node, timed.payload.clone(), timed.at.clone());
                self.casts.insert(name, place);
                None
            }
            Indication::Delivered {
                message, sent_at, ..
            } => {
                let name = (message.origin, message.payload.clone(), sent_at.clone());
                self.casts.get(&name).copied()
            }
        };
        let mut past = alloc::vec![0; place.div_ceil(64)];
        for earlier in [before, cause].into_iter().flatten() {
            for (all, its) in past.iter_mut().zip(&self.events[earlier].past) {
                *all |= its;
            }
            past[earlier / 64] |= 1 << (earlier % 64);
        }
        self.events.push(StampedEvent {
            node,
            said: said.clone(),
            failed: self.failures.is_untrusted(node),
            past,
        });
    }

    /// Returns the number of recorded events.
    pub(super) fn count(&self) -> usize {
        self.events.len()
    }

    /// Returns `(older, newest, happened_before)` for each event that was recorded before the newest one.
    pub(super) fn newest_with_older(
        &self,
    ) -> impl Iterator<Item = (&StampedEvent<P, T>, &StampedEvent<P, T>, bool)> {
        let newest = self.events.split_last();
        newest.into_iter().flat_map(|(newest, older)| {
            let before = |place: usize| newest.past[place / 64] >> (place % 64) & 1 == 1;
            let pair = move |(place, old)| (old, newest, before(place));
            older.iter().enumerate().map(pair)
        })
    }
}
