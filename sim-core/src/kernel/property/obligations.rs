//! Who owes what since when, and what is said of it in the end.

use std::collections::{BTreeMap, BTreeSet};

use super::{Disruptions, End, Finding, Moment, Violation};
use crate::kernel::id::NodeId;
use crate::kernel::time::{SimTime, Span};

/// What has become of an obligation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Fate {
    /// It was discharged in time.
    Discharged,
    /// It was discharged, but only at this time.
    Late(SimTime),
    /// It was not discharged, and it is too late for it.
    Broken,
    /// It was not discharged, but the run ended before its time had run out.
    Pending,
}

impl Fate {
    /// In words, where it is known what it is to have `done` it and what not to have: `was answered only at 17.000ms`, `was not
    /// answered`, `was not answered before the run ended`.
    #[must_use]
    pub fn told(self, done: &str, not_done: &str) -> String {
        match self {
            Fate::Discharged => done.to_owned(),
            Fate::Late(at) => format!("{done} only at {at}ms"),
            Fate::Broken => not_done.to_owned(),
            Fate::Pending => format!("{not_done} before the run ended"),
        }
    }
}

impl End {
    /// What has become of an obligation that arose at `since` and was discharged at the time `discharged`, if it was.
    #[must_use]
    pub fn fate(&self, since: SimTime, discharged: Option<SimTime>) -> Fate {
        match discharged {
            Some(at) if at > self.deadline(since) => Fate::Late(at),
            Some(_) => Fate::Discharged,
            None if self.is_final(since) => Fate::Broken,
            None => Fate::Pending,
        }
    }
}

/// Sums up what has become of obligations, one after the other: only the oldest of those that were not discharged in time
/// is put into words.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Settlement {
    /// How many obligations there were.
    pub count: u64,
    /// How many of them are pending.
    pub pending: u64,
    violations: u64,
    oldest_pending: Option<(Moment, String)>,
    oldest: Option<Violation>,
}

impl Settlement {
    /// Takes an obligation of `nodes` that arose at `since`; `what` tells of its fate.
    pub fn add(&mut self, since: Moment, fate: Fate, nodes: &[NodeId], what: &dyn Fn() -> String) {
        self.count += 1;
        match fate {
            Fate::Discharged => {}
            Fate::Pending => {
                self.pending += 1;
                let known = self.oldest_pending.as_ref();
                if known.is_none_or(|(known, _)| since < *known) {
                    self.oldest_pending = Some((since, what()));
                }
            }
            Fate::Late(_) | Fate::Broken => {
                self.violations += 1;
                let known = self.oldest.as_ref();
                if known.is_none_or(|known| since < known.since) {
                    self.oldest = Some(Violation::new(since, nodes, what()));
                }
            }
        }
    }

    /// The oldest violation, and for how many more things of this `kind` the same is true (without a name for them they are not
    /// counted); else the oldest pending obligation; else that the promise was `held`, if there was anything to judge.
    #[must_use]
    pub fn finding(self, kind: &str, held: String) -> Finding {
        match (self.oldest, self.oldest_pending) {
            (Some(mut violation), _) => {
                let more = self.violations - 1;
                if more > 0 && !kind.is_empty() {
                    let s = if more == 1 { "" } else { "s" };
                    let rest = format!("; and so for {more} more {kind}{s}");
                    violation.what.push_str(&rest);
                }
                Finding::Violated(violation)
            }
            (None, Some((_, what))) => Finding::Pending(what),
            (None, None) if self.count == 0 => Finding::NotExercised,
            (None, None) => Finding::Held(held),
        }
    }
}

/// Something is owed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Obligation<N = ()> {
    /// Since when.
    pub since: Moment,
    /// Whom it concerns: who owes it, or to whom it is owed.
    pub node: NodeId,
    /// What else there is to know of it.
    pub note: N,
}

/// The obligations of a run while it goes on, by name.
///
/// They are those of a *bounded response* property (Manna and Pnueli 1992; Alur and Henzinger 1993): whenever this happens, that
/// happens within a time. In memory are those that are open, and of the others the one that took longest: if that was discharged
/// in time, all were.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Obligations<K, N = ()> {
    open: BTreeMap<K, Obligation<N>>,
    /// The discharged obligation with the longest undisrupted wait, and when it was discharged.
    slowest: Option<(K, Obligation<N>, SimTime)>,
    longest_wait: Span,
    disruptions: Disruptions,
    exempt: BTreeSet<NodeId>,
}

impl<K, N> Default for Obligations<K, N> {
    fn default() -> Self {
        Obligations::new()
    }
}

impl<K, N> Obligations<K, N> {
    /// Nothing is owed.
    #[must_use]
    pub const fn new() -> Self {
        Obligations {
            open: BTreeMap::new(),
            slowest: None,
            longest_wait: Span::ZERO,
            disruptions: Disruptions::new(),
            exempt: BTreeSet::new(),
        }
    }

    /// Suspends deadlines from `moment` to `until`. Call this for every [`Fact::Disrupted`](super::Fact::Disrupted).
    pub fn suspend(&mut self, moment: Moment, until: SimTime) {
        self.disruptions.add(moment.at, until);
    }

    /// How many are open.
    #[must_use]
    pub fn open(&self) -> usize {
        self.open.len()
    }
}

impl<K: Ord, N> Obligations<K, N> {
    /// An obligation arises. If one of this name is open already, that one stays.
    pub fn owe(&mut self, name: K, since: Moment, node: NodeId, note: N) {
        if !self.exempt.contains(&node) {
            let new = Obligation { since, node, note };
            self.open.entry(name).or_insert(new);
        }
    }

    /// Removes a pending obligation without discharging it, so that it can be renamed and keep its deadline.
    pub fn take(&mut self, name: &K) -> Option<Obligation<N>> {
        self.open.remove(name)
    }

    /// What is owed by this name is done; true if it was open.
    pub fn discharge(&mut self, name: &K, moment: Moment) -> bool {
        let Some((name, done)) = self.open.remove_entry(name) else {
            return false;
        };
        let wait = self.disruptions.longest_wait(done.since.at, moment.at);
        if self.slowest.is_none() || wait > self.longest_wait {
            self.slowest = Some((name, done, moment.at));
            self.longest_wait = wait;
        }
        true
    }

    /// Nothing that concerns this process is owed any longer: who crashes has forgotten what it asked for.
    pub fn forgive(&mut self, node: NodeId) {
        self.retain(|_, obligation| obligation.node != node);
    }

    /// Drops the pending and all future obligations of a node that is no longer correct.
    pub fn exempt(&mut self, node: NodeId) {
        self.exempt.insert(node);
        self.forgive(node);
    }

    /// What is not to be `kept` is owed no longer.
    pub fn retain(&mut self, kept: impl Fn(&K, &Obligation<N>) -> bool) {
        self.open.retain(|name, obligation| kept(name, obligation));
    }

    /// What is known of an open obligation.
    pub fn note(&mut self, name: &K) -> Option<&mut N> {
        self.open.get_mut(name).map(|known| &mut known.note)
    }

    /// The first name of an open obligation from this one on.
    pub fn first_from(&self, name: &K) -> Option<&K> {
        self.open.range(name..).next().map(|(name, _)| name)
    }

    /// What is to be said in the end, where `told` puts into words what has become of an obligation: what was never done; else
    /// that the slowest was late; else what is pending; else that the promise was `held`.
    pub fn settle(
        &self,
        end: &End,
        kind: &str,
        held: Finding,
        told: impl Fn(&K, &Obligation<N>, Fate) -> String,
    ) -> Finding {
        let mut settlement = Settlement::default();
        let mut add = |name, obligation: &Obligation<N>, discharged| {
            let fate = end.fate(obligation.since.at, discharged);
            let what = || told(name, obligation, fate);
            settlement.add(obligation.since, fate, &[obligation.node], &what);
            fate == Fate::Broken
        };
        let mut is_broken = false;
        for (name, obligation) in &self.open {
            is_broken |= add(name, obligation, None);
        }
        if let Some((name, done, at)) = self.slowest.as_ref().filter(|_| !is_broken) {
            add(name, done, Some(*at));
        }
        match settlement.finding(kind, String::new()) {
            Finding::Held(_) | Finding::NotExercised => held,
            finding => finding,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> SimTime {
        SimTime::ZERO.after(Span::from_millis(ms))
    }

    /// The run is broken off at 30 ms, and 10 ms were granted.
    fn end(disruptions: Disruptions) -> End {
        End {
            at: SimTime::ZERO.after(Span::from_millis(30)),
            complete: true,
            quiet_since: None,
            within: Span::from_millis(10),
            disruptions,
        }
    }

    #[test]
    fn the_deadline_counts_from_the_obligation_or_the_end_of_a_fault() {
        let fate = |repair, since, done: Option<u64>| {
            end(Disruptions::between(at(0), at(repair))).fate(at(since), done.map(at))
        };
        assert_eq!(fate(0, 5, Some(15)), Fate::Discharged);
        assert_eq!(fate(0, 5, Some(16)), Fate::Late(at(16)));
        assert_eq!(fate(6, 5, Some(16)), Fate::Discharged);
        assert_eq!(fate(0, 20, None), Fate::Broken);
        assert_eq!(fate(0, 21, None), Fate::Pending);
    }

    #[test]
    fn only_a_fault_that_fires_before_the_deadline_extends_it() {
        // The deadline of "b" is at 12 ms. The fault ends at 18 ms.
        for fires in [12, 13] {
            let mut owed = Obligations::new();
            let moment = |event| Moment {
                at: at(event),
                event,
            };
            owed.suspend(moment(fires), at(18));
            // "c" takes longer than "b", but mostly during the fault.
            for (name, since, done) in [("a", 1, 5), ("b", 2, 14), ("c", 11, 24)] {
                owed.owe(name, moment(since), NodeId(0), ());
                assert!(owed.discharge(&name, moment(done)));
                assert!(!owed.discharge(&name, moment(done)), "it was done");
            }
            let held = Finding::Held(String::new());
            let end = end(Disruptions::between(at(fires), at(18)));
            let found = owed.settle(&end, "", held.clone(), |name, _, fate| {
                fate.told(name, "nothing")
            });
            let late = Violation::new(moment(2), &[NodeId(0)], "b only at 14.000ms".into());
            let expected = if fires == 13 {
                Finding::Violated(late)
            } else {
                held
            };
            assert_eq!(found, expected);
        }
    }
}
