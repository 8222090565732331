//! The strong accuracy property of failure detectors.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::Guarantee;
use kernel::property::{
    Caveat, CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::time::SimTime;

use crate::port::{Detector, DetectorEvent};

const EXCUSED_BY_RESTART: Caveat = Caveat(
    "`strong_accuracy` excused the suspicion of a running node, as a late detection of its earlier \
     crash or departure",
);

/// Checker for strong accuracy (PFD2): no process is suspected before it crashes.
///
/// An observer may suspect a process that is down, absent or Byzantine. It may suspect one that has
/// restarted or rejoined until it trusts that process again, because it may detect the crash late.
/// Suspicions raised by Byzantine processes are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct StrongAccuracy {
    failures: FailurePattern,
    /// The processes that have crashed or left, each with the observers that have trusted it since
    /// its last restart.
    stopped: BTreeMap<NodeId, BTreeSet<NodeId>>,
    suspicions: u64,
    /// Whether only an earlier crash or departure has excused a suspicion.
    has_late_detection: bool,
}

impl StrongAccuracy {
    /// Returns the reason why a suspicion is wrong, if it is.
    fn why_wrong(&self, observer: NodeId, suspect: NodeId) -> Option<&'static str> {
        if self.failures.is_byzantine(suspect) {
            return None;
        }
        let Some(trusting) = self.stopped.get(&suspect) else {
            return Some("which had not crashed");
        };
        trusting.contains(&observer).then_some("which it had trusted again after its last restart")
    }
}

impl<G: Guarantee> Property<Detector<G>> for StrongAccuracy {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Detector<G>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            // A process that is absent from the start has not left.
            Observation::Crashed(node, _)
                if moment.at > SimTime::ZERO || !self.failures.is_absent(node) =>
            {
                self.stopped.insert(node, BTreeSet::new());
            }
            Observation::Indicated(observer, &DetectorEvent::Restore(node))
                if self.failures.is_up(node) =>
            {
                if let Some(trusting) = self.stopped.get_mut(&node) {
                    trusting.insert(observer);
                }
            }
            Observation::Indicated(observer, &DetectorEvent::Suspect(suspect))
                if !self.failures.is_byzantine(observer) && !self.failures.is_absent(suspect) =>
            {
                if let Some(reason) = self.why_wrong(observer, suspect) {
                    let message =
                        format!("{} suspected {}, {reason}", observer.named(), suspect.named());
                    return Err(Violation::new(moment, &[observer], message));
                }
                self.suspicions += 1;
                self.has_late_detection |=
                    self.failures.is_up(suspect) && !self.failures.is_byzantine(suspect);
            }
            _ => (),
        }
        Ok(())
    }

    fn caveats(&self) -> Vec<Caveat> {
        Vec::from_iter(self.has_late_detection.then_some(EXCUSED_BY_RESTART))
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Held(match self.suspicions {
            0 => "no node was suspected".into(),
            1 => "1 suspicion, of a process that had crashed".into(),
            suspicions => format!("{suspicions} suspicions, of processes that had crashed"),
        })
    }
}
