//! Eventual strong accuracy: in the end no correct process is suspected by any correct process (EPFD2).
//!
//! `eventually ... within T` means that a false suspicion may exist only during a temporary fault, or at most T after the start
//! of the run or the end of such a fault. A suspicion that is revoked still counts, or a detector that is wrong again and
//! again would pass.
//!
//! Who suspected somebody that was no member was not wrong, but has to take it back within T after that has joined.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Guarantee;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::time::{SimTime, Span};

use super::suspicions::Suspicions;
use crate::detector::port::{Detector, Opinion};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct EventualStrongAccuracy {
    suspicions: Suspicions,
    /// For each observer and suspect, the revoked suspicion that lasted longest after the system had stabilized.
    worst: BTreeMap<(NodeId, NodeId), Lifted>,
    lifted: u64,
}

/// A suspicion that was taken back.
#[derive(Clone, Copy, Debug, Hash)]
struct Lifted {
    suspect: NodeId,
    observer: NodeId,
    since: Moment,
    /// The time to take it back began here.
    from: SimTime,
    until: SimTime,
    /// The longest undisrupted time between `from` and `until`.
    wait: Span,
}

impl EventualStrongAccuracy {
    /// For a group of `nodes`.
    #[must_use]
    pub const fn new(nodes: u32) -> Self {
        EventualStrongAccuracy {
            suspicions: Suspicions::new(nodes),
            worst: BTreeMap::new(),
            lifted: 0,
        }
    }

    fn on_restore(&mut self, moment: Moment, observer: NodeId, suspect: NodeId) {
        let Some(since) = self.suspicions.since(observer, suspect) else {
            return;
        };
        let failures = &self.suspicions.failures;
        if !failures.is_correct(observer) || !failures.is_correct(suspect) {
            return;
        }
        self.lifted += 1;
        let from = self.start_of_grace_period(suspect, since);
        let lifted = Lifted {
            suspect,
            observer,
            since,
            from,
            until: moment.at,
            wait: self.suspicions.disruptions.longest_wait(from, moment.at),
        };
        let worst = self.worst.entry((observer, suspect)).or_insert(lifted);
        if worst.wait <= lifted.wait {
            *worst = lifted;
        }
    }

    /// Returns the time from which the deadline counts for a suspicion that began at `since`.
    fn start_of_grace_period(&self, suspect: NodeId, since: Moment) -> SimTime {
        // The suspicion was justified while the suspect was down or not a member.
        let recovered = self.suspicions.failures.recovered(suspect);
        let stable = self.suspicions.disruptions.stable_since(since.at);
        recovered.map_or(stable, |recovered| recovered.at.max(stable))
    }

    /// Returns whether the deadline for revoking a suspicion has expired.
    fn is_over(&self, end: &End, suspect: NodeId, since: Moment) -> bool {
        end.is_final(self.start_of_grace_period(suspect, since))
    }

    fn violation(since: Moment, observer: NodeId, suspect: NodeId, how: &str) -> Finding {
        let (who, whom) = (observer.0, suspect.0);
        let what = format!("node {who} {how} node {whom}, which is correct");
        Finding::Violated(Violation::new(since, &[observer], what))
    }
}

impl<G: Guarantee> Property<Detector<G>> for EventualStrongAccuracy {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Detector<G>>) -> Result<(), Violation> {
        if let Fact::Indicated(observer, Opinion::Restore(suspect)) = *fact {
            self.on_restore(moment, observer, *suspect);
        }
        self.suspicions.see(moment, fact);
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let first = self.suspicions.wrong().min_by_key(|(suspect, _, since)| {
            let may_still_be_taken_back = !self.is_over(end, *suspect, *since);
            (may_still_be_taken_back, *since)
        });
        if let Some((suspect, observer, since)) = first
            && self.is_over(end, suspect, since)
        {
            return Self::violation(since, observer, suspect, "suspects");
        }
        let is_correct = |node| self.suspicions.failures.is_correct(node);
        let late = self.worst.values().filter(|lifted| {
            is_correct(lifted.observer)
                && is_correct(lifted.suspect)
                && lifted.until > end.deadline(lifted.from)
        });
        if let Some(last) = late.max_by_key(|lifted| lifted.until) {
            let how = format!("until {}ms suspected", last.until);
            return Self::violation(last.since, last.observer, last.suspect, &how);
        }
        if let Some((suspect, observer, _)) = first {
            let (observer, suspect) = (observer.0, suspect.0);
            return Finding::Pending(format!(
                "node {observer} suspected node {suspect} when the run ended"
            ));
        }
        Finding::Held(match self.lifted {
            0 => "nobody correct was suspected".into(),
            1 => "1 suspicion was taken back".into(),
            lifted => format!("{lifted} suspicions were taken back"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broken::end;
    use crate::detector::Accurate;

    #[test]
    fn a_pending_suspicion_does_not_hide_a_late_one() {
        let ms = |ms| SimTime::ZERO.after(Span::from_millis(ms));
        let (suspect, restore) = (Opinion::Suspect(NodeId(1)), Opinion::Restore(NodeId(1)));
        let facts: [(_, Fact<'_, Detector<Accurate>>); 4] = [
            (0, Fact::Indicated(NodeId(0), &suspect)),
            (500, Fact::Indicated(NodeId(0), &restore)),
            (600, Fact::Disrupted(ms(2_000))),
            (700, Fact::Indicated(NodeId(0), &suspect)),
        ];
        let mut checker = EventualStrongAccuracy::new(2);
        for (event, fact) in &facts {
            assert_eq!(
                checker.see(
                    Moment {
                        at: ms(*event),
                        event: *event
                    },
                    fact
                ),
                Ok(())
            );
        }
        let mut end = End {
            quiet_since: None,
            ..end()
        };
        end.disruptions.add(ms(600), ms(2_000));
        let finding = Property::<Detector<Accurate>>::finish(&mut checker, &end);
        assert!(matches!(finding, Finding::Violated(_)));
    }
}
