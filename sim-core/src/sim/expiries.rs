//! When timers run out, where that is written out: a process that is slow to notice the time, timer by timer.

use std::collections::{BTreeMap, BTreeSet};

use super::wire::deliveries::SingleCopies;
use crate::kernel::id::NodeId;
use crate::kernel::time::{SimTime, Span};

/// The moments at which timers may run out, by process and kind. No timer runs out before its time: it waits for the next of these
/// moments, for ever if there is none.
///
/// The kind of a timer is the word with which traces begin its name, as with [`SingleCopies`]: `election` of `election timeout`. A
/// whole name, as `call 3`, means one timer of several of its kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expiries(BTreeMap<(NodeId, String), BTreeSet<SimTime>>);

impl Expiries {
    /// At this time after the start a timer of this kind, or of this name, may run out.
    pub fn add(&mut self, node: NodeId, kind: String, at: Span) {
        let moments = self.0.entry((node, kind)).or_default();
        moments.insert(SimTime::ZERO.after(at));
    }

    /// When the timer of this name runs out, whose time is over at `due`; `None`: never.
    pub(super) fn next(&self, node: NodeId, name: &str, due: SimTime) -> Option<SimTime> {
        let next = |called: &str| {
            self.0
                .get(&(node, called.to_owned()))?
                .range(due..)
                .next()
                .copied()
        };
        [name, SingleCopies::kind(name)]
            .into_iter()
            .filter_map(next)
            .min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timer_waits_for_the_next_moment_of_its_kind() {
        let ms = |ms| SimTime::ZERO.after(Span::from_millis(ms));
        let mut expiries = Expiries::default();
        for at in [300, 100] {
            expiries.add(NodeId(1), "election".to_owned(), Span::from_millis(at));
        }
        let next = |node, due| expiries.next(NodeId(node), "election timeout", ms(due));
        assert_eq!([next(1, 100), next(1, 101)], [Some(ms(100)), Some(ms(300))]);
        assert_eq!([next(1, 301), next(0, 5)], [None, None]);
    }

    #[test]
    fn a_whole_name_means_one_timer() {
        let (mut expiries, at) = (Expiries::default(), Span::from_millis(5));
        expiries.add(NodeId(1), "call 3".to_owned(), at);
        let next = |name| expiries.next(NodeId(1), name, SimTime::ZERO);
        assert_eq!(
            [next("call 3"), next("call 4")],
            [Some(SimTime::ZERO.after(at)), None]
        );
    }
}
