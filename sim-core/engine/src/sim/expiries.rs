//! Scripted timer expiries, which delay individual timers as if the node were slow to process them.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::summary::first_word;
use kernel::time::{SimDuration, SimTime};

/// The times at which timers are allowed to fire, by node and timer kind. A timer fires at the
/// first listed time that is not before its deadline. If there is no such time, the timer never
/// fires. A tick always fires at its deadline.
///
/// As in [`MessageScript`](super::MessageScript), a timer's kind is the first word of its name in
/// the trace, such as `election` for `election timeout`. A full name, such as `call 3`, selects a
/// single timer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScriptedTimers(BTreeMap<(NodeId, String), BTreeSet<SimTime>>);

impl ScriptedTimers {
    /// Allows timers with the given kind or full name to fire at time `at`.
    pub fn add(&mut self, node: NodeId, kind: String, at: SimDuration) {
        let times = self.0.entry((node, kind)).or_default();
        times.insert(SimTime::ZERO.after(at));
    }

    /// Returns the time at which the timer `name` fires, given its `deadline`. Returns `None` if it
    /// never fires.
    pub(super) fn next_expiry(
        &self,
        node: NodeId,
        name: &str,
        deadline: SimTime,
    ) -> Option<SimTime> {
        let next =
            |key: &str| self.0.get(&(node, key.to_owned()))?.range(deadline..).next().copied();
        [name, first_word(name)].into_iter().filter_map(next).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timer_fires_at_next_scripted_time_for_its_kind() {
        let ms = |ms| SimTime::ZERO.after(SimDuration::from_millis(ms));
        let mut expiries = ScriptedTimers::default();
        for at in [300, 100] {
            expiries.add(NodeId(1), "election".to_owned(), SimDuration::from_millis(at));
        }
        let next =
            |node, deadline| expiries.next_expiry(NodeId(node), "election timeout", ms(deadline));
        assert_eq!([next(1, 100), next(1, 101)], [Some(ms(100)), Some(ms(300))]);
        assert_eq!([next(1, 301), next(0, 5)], [None, None]);
    }

    #[test]
    fn full_name_selects_a_single_timer() {
        let mut expiries = ScriptedTimers::default();
        let at = SimDuration::from_millis(5);
        expiries.add(NodeId(1), "call 3".to_owned(), at);
        let next = |name| expiries.next_expiry(NodeId(1), name, SimTime::ZERO);
        assert_eq!([next("call 3"), next("call 4")], [Some(SimTime::ZERO.after(at)), None]);
    }
}
