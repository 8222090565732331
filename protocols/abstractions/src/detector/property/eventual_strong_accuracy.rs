//! The eventual strong accuracy property of failure detectors.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Guarantee;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::time::{SimDuration, SimTime};

use super::suspicions::Suspicions;
use crate::detector::port::{Detector, DetectorEvent};

/// Checker for eventual strong accuracy (EPFD2): eventually, no correct process is suspected by any correct process.
///
/// With `eventually ... within T`, a false suspicion may exist only during a temporary fault, or for at most `T` after
/// the start of the run or the end of such a fault. Revoked suspicions also count. Otherwise, a detector that keeps
/// making short-lived false suspicions would pass.
///
/// Suspecting a process that is down or is not a member is allowed, but the suspicion must be revoked within `T` after
/// that process recovers or joins.
#[derive(Clone, Debug, Hash)]
pub struct EventualStrongAccuracy {
    suspicions: Suspicions,
    /// For each observer and suspect, the revoked suspicion that lasted longest after the system had stabilized.
    worst: BTreeMap<(NodeId, NodeId), Revoked>,
    lifted: u64,
}

/// A suspicion that was revoked.
#[derive(Clone, Copy, Debug, Hash)]
struct Revoked {
    suspect: NodeId,
    observer: NodeId,
    since: Moment,
    /// The start of the grace period for revoking the suspicion.
    from: SimTime,
    until: SimTime,
    /// The longest undisrupted time between `from` and `until`.
    wait: SimDuration,
}

impl EventualStrongAccuracy {
    /// Creates a checker for `nodes` processes.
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
        let lifted = Revoked {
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
        let recovered = self.suspicions.failures.last_recovery(suspect);
        let stable = self.suspicions.disruptions.stable_since(since.at);
        recovered.map_or(stable, |recovered| recovered.at.max(stable))
    }

    /// Returns whether the deadline for revoking a suspicion has expired.
    fn is_over(&self, end: &RunEnd, suspect: NodeId, since: Moment) -> bool {
        end.is_final(self.start_of_grace_period(suspect, since))
    }

    fn violation(since: Moment, observer: NodeId, suspect: NodeId, how: &str) -> CheckResult {
        let (who, whom) = (observer.0, suspect.0);
        let what = format!("node {who} {how} node {whom}, which is correct");
        CheckResult::Violated(Violation::new(since, &[observer], what))
    }
}

impl<G: Guarantee> Property<Detector<G>> for EventualStrongAccuracy {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Detector<G>>,
    ) -> Result<(), Violation> {
        if let Observation::Indicated(observer, DetectorEvent::Restore(suspect)) = *fact {
            self.on_restore(moment, observer, *suspect);
        }
        self.suspicions.see(moment, fact);
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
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
            return CheckResult::Pending(format!(
                "node {observer} suspected node {suspect} when the run ended"
            ));
        }
        CheckResult::Held(match self.lifted {
            0 => "no correct node was suspected".into(),
            1 => "1 suspicion was revoked".into(),
            lifted => format!("{lifted} suspicions were revoked"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::detector::Accurate;
    use crate::test_support::run_end;

    #[test]
    fn a_pending_suspicion_does_not_hide_a_late_one() {
        let ms = |ms| SimTime::ZERO.after(SimDuration::from_millis(ms));
        let (suspect, restore) = (
            DetectorEvent::Suspect(NodeId(1)),
            DetectorEvent::Restore(NodeId(1)),
        );
        let facts: [(_, Observation<'_, Detector<Accurate>>); 4] = [
            (0, Observation::Indicated(NodeId(0), &suspect)),
            (500, Observation::Indicated(NodeId(0), &restore)),
            (600, Observation::Disrupted(ms(2_000))),
            (700, Observation::Indicated(NodeId(0), &suspect)),
        ];
        let mut checker = EventualStrongAccuracy::new(2);
        for (event, fact) in &facts {
            assert_eq!(
                checker.observe(
                    Moment {
                        at: ms(*event),
                        event: *event
                    },
                    fact
                ),
                Ok(())
            );
        }
        let mut end = RunEnd {
            idle_since: None,
            ..run_end()
        };
        end.disruptions.add(ms(600), ms(2_000));
        let finding = Property::<Detector<Accurate>>::finish(&mut checker, &end);
        assert!(matches!(finding, CheckResult::Violated(_)));
    }
}
