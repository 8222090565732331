//! The strong completeness property of failure detectors.

use alloc::format;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::Guarantee;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use kernel::summary::node_list;
use kernel::time::SimTime;

use super::suspicions::Suspicions;
use crate::port::Detector;

/// Checker for strong completeness (PFD1, EPFD1): eventually, every process that crashes is
/// permanently suspected by every correct process.
///
/// If a process is still down at the end of the run, every correct process must have started to
/// suspect it by the deadline and must never have revoked that suspicion. The suspicion may predate
/// the crash. An observer that crashes loses its suspicions, so its time limit starts again when it
/// recovers.
///
/// Leaving the group is not a crash. A process that joins after a crash need not detect it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StrongCompleteness {
    suspicions: Suspicions,
}

impl StrongCompleteness {
    /// Creates a checker for `nodes` processes.
    #[must_use]
    pub const fn new(nodes: u32) -> Self {
        StrongCompleteness { suspicions: Suspicions::new(nodes) }
    }

    /// Returns the time at which the time limit of `observer` starts: the later of `crash` and the
    /// observer's own last recovery.
    fn start(&self, observer: NodeId, crash: Moment) -> SimTime {
        let recovered = self.suspicions.failures.last_recovery(observer);
        recovered.map_or(crash.at, |recovered| recovered.at.max(crash.at))
    }

    /// Returns the correct processes that do not suspect `crashed`, or that began to suspect it
    /// after their deadline.
    fn late_observers(&self, end: &RunEnd, crashed: NodeId, since: Moment) -> Vec<NodeId> {
        let late = |observer: &NodeId| {
            let suspected = self.suspicions.since(*observer, crashed);
            let deadline = end.deadline(self.start(*observer, since));
            suspected.is_none_or(|suspected| suspected.at > deadline)
                && self.suspicions.failures.is_member_since(*observer, since)
        };
        self.suspicions.correct().filter(late).collect()
    }
}

impl<G: Guarantee> Property<Detector<G>> for StrongCompleteness {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Detector<G>>,
    ) -> Result<(), Violation> {
        self.suspicions.observe(moment, observation);
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut pending = None;
        let mut crashed = Vec::new();
        for (node, since) in self.suspicions.failures.down() {
            crashed.push(node);
            let late = self.late_observers(end, node, since);
            if late.is_empty() {
                continue;
            }
            let observer_names = node_list(&late);
            let crashed_name = node_list(&[node]);
            if late.iter().any(|observer| end.is_final(self.start(*observer, since))) {
                let in_time = match self.suspicions.since(late[0], node) {
                    Some(_) => "in time",
                    None => "permanently",
                };
                let message = format!(
                    "{crashed_name} crashed, and {observer_names} did not suspect it {in_time}"
                );
                return CheckResult::Violated(Violation::new(since, &late, message));
            }
            pending = Some(format!(
                "{observer_names} had not yet suspected {crashed_name} when the run ended"
            ));
        }
        let correct = self.suspicions.correct().count();
        match pending {
            Some(pending) => CheckResult::Pending(pending),
            None if crashed.is_empty() || correct == 0 => CheckResult::NotExercised,
            None => CheckResult::Held(format!(
                "{correct} of {correct} correct nodes suspect {}",
                node_list(&crashed)
            )),
        }
    }
}
