//! The eventual strong accuracy property of failure detectors.

use alloc::collections::BTreeMap;
use alloc::format;

use kernel::id::NodeId;
use kernel::port::Guarantee;
use kernel::property::{CheckResult, Ignored, Moment, Observation, Property, RunEnd, Violation};
use kernel::time::{SimDuration, SimTime};

use super::suspicions::Suspicions;
use crate::port::{Detector, DetectorEvent};

/// Checker for eventual strong accuracy (EPFD2): eventually, no correct process is suspected by any
/// correct process.
///
/// With `eventually ... within T`, a false suspicion is allowed during a temporary fault, for `T`
/// after such a fault ends, and for `T` after the run starts. A false suspicion at any other time
/// is a violation even if it is later revoked, so that a detector that keeps making short-lived
/// false suspicions does not pass.
///
/// Suspecting a process that is down or is not a member is allowed, but the suspicion must be
/// revoked within `T` after that process recovers or joins.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EventualStrongAccuracy {
    suspicions: Suspicions,
    /// For each observer and suspect, the revoked suspicion that lasted longest after the system
    /// had stabilized.
    worst: BTreeMap<(NodeId, NodeId), Ignored<Revoked>>,
    revoked: u64,
}

/// A suspicion that was revoked.
#[derive(Clone, Copy, Debug)]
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
            revoked: 0,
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
        self.revoked += 1;
        let from = self.start_of_grace_period(suspect, since);
        let revoked = Revoked {
            suspect,
            observer,
            since,
            from,
            until: moment.at,
            wait: self.suspicions.disruptions.longest_wait(from, moment.at),
        };
        let worst = self.worst.entry((observer, suspect)).or_insert(Ignored(revoked));
        if worst.wait <= revoked.wait {
            *worst = Ignored(revoked);
        }
    }

    /// Returns the time from which the deadline counts for a suspicion that began at `since`.
    fn start_of_grace_period(&self, suspect: NodeId, since: Moment) -> SimTime {
        // The suspicion was justified while the suspect was down or not a member, so the grace
        // period starts no earlier than the suspect's last recovery.
        let recovered = self.suspicions.failures.last_recovery(suspect);
        let stable = self.suspicions.disruptions.stable_since(since.at);
        recovered.map_or(stable, |recovered| recovered.at.max(stable))
    }

    /// Returns whether the deadline for revoking a suspicion has expired.
    fn is_overdue(&self, end: &RunEnd, suspect: NodeId, since: Moment) -> bool {
        end.is_final(self.start_of_grace_period(suspect, since))
    }

    fn violation(since: Moment, observer: NodeId, suspect: NodeId, verb: &str) -> CheckResult {
        let observer_id = observer.named();
        let suspect_id = suspect.named();
        let message = format!("{observer_id} {verb} {suspect_id}, which is correct");
        CheckResult::Violated(Violation::new(since, &[observer], message))
    }
}

impl<G: Guarantee> Property<Detector<G>> for EventualStrongAccuracy {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Detector<G>>,
    ) -> Result<(), Violation> {
        if let Observation::Indicated(observer, DetectorEvent::Restore(suspect)) = *observation {
            self.on_restore(moment, observer, *suspect);
        }
        self.suspicions.observe(moment, observation);
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let first = self.suspicions.false_suspicions().min_by_key(|(suspect, _, since)| {
            let within_deadline = !self.is_overdue(end, *suspect, *since);
            (within_deadline, *since)
        });
        if let Some((suspect, observer, since)) = first
            && self.is_overdue(end, suspect, since)
        {
            return Self::violation(since, observer, suspect, "suspects");
        }
        let is_correct = |node| self.suspicions.failures.is_correct(node);
        let late = self.worst.values().filter(|revoked| {
            is_correct(revoked.observer)
                && is_correct(revoked.suspect)
                && revoked.until > end.deadline(revoked.from)
        });
        if let Some(last) = late.max_by_key(|revoked| revoked.until) {
            let verb = format!("until {}ms suspected", last.until);
            return Self::violation(last.since, last.observer, last.suspect, &verb);
        }
        if let Some((suspect, observer, _)) = first {
            let observer = observer.named();
            let suspect = suspect.named();
            return CheckResult::Pending(format!(
                "{observer} suspected {suspect} when the run ended"
            ));
        }
        CheckResult::Held(match self.revoked {
            0 => "no correct node was suspected".into(),
            1 => "1 suspicion was revoked".into(),
            revoked => format!("{revoked} suspicions were revoked"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Accurate;
    use base::test_support::run_end;

    #[test]
    fn a_pending_suspicion_does_not_hide_a_late_one() {
        let ms = |ms| SimTime::ZERO.after(SimDuration::from_millis(ms));
        let suspect = DetectorEvent::Suspect(NodeId(1));
        let restore = DetectorEvent::Restore(NodeId(1));
        let observations: [(_, Observation<'_, Detector<Accurate>>); 4] = [
            (0, Observation::Indicated(NodeId(0), &suspect)),
            (500, Observation::Indicated(NodeId(0), &restore)),
            (600, Observation::Disrupted(ms(2_000))),
            (700, Observation::Indicated(NodeId(0), &suspect)),
        ];
        let mut checker = EventualStrongAccuracy::new(2);
        for (event, observation) in &observations {
            assert_eq!(
                checker.observe(Moment { at: ms(*event), event: *event }, observation),
                Ok(())
            );
        }
        let mut end = RunEnd { idle_since: None, ..run_end() };
        end.disruptions.add(ms(600), ms(2_000));
        let result = Property::<Detector<Accurate>>::finish(&mut checker, &end);
        assert!(matches!(result, CheckResult::Violated(_)));
    }
}
