//! Quality-of-service metrics for failure detectors (Chen, Toueg and Aguilera, *On the Quality of Service of Failure
//! Detectors*, 2002).

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::histogram::Histogram;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Guarantee;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, MeasuredValue, Measurement, Metric, Moment, Observation, Property,
    RunEnd, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::detector::port::{Detector, DetectorEvent};

/// An observer that measures false suspicions and detection times. Indications of Byzantine and excluded processes are
/// ignored.
#[derive(Clone, Debug, Default, Hash)]
pub struct DetectorMetrics {
    failures: FailurePattern,
    /// For each crashed process, the time of the crash and whether any process has suspected it since.
    down: BTreeMap<NodeId, (SimTime, bool)>,
    /// The start time of each current false suspicion, keyed by observer and suspect.
    wrong: BTreeMap<(NodeId, NodeId), SimTime>,
    mistakes: BTreeMap<(NodeId, NodeId), u64>,
    first: Histogram,
    detection: Histogram,
    lasted: Histogram,
}

impl DetectorMetrics {
    /// The metrics that this observer reports.
    pub const METRICS: &'static [Metric] = &[
        Metric::number("mistakes", "suspicions of nodes that were up"),
        Metric::durations(
            "mistake_duration",
            "time from a false suspicion until it is revoked or the node crashes",
        ),
        Metric::durations(
            "detection_time",
            "time from a crash until a node suspects it, per suspecting node",
        ),
        Metric::durations(
            "first_detection",
            "time from a crash until the first node suspects it",
        ),
    ];

    fn crashed(&mut self, node: NodeId, moment: Moment) {
        let before = self.wrong.clone();
        let has_left = self.failures.is_away(node);
        for ((observer, suspect), since) in before {
            // An observer that already suspects the crashed node has a detection time of zero. The crashed node's own
            // suspicions end.
            if suspect == node && !has_left {
                self.detection.add(moment.at, moment);
            }
            if suspect == node || observer == node {
                self.wrong.remove(&(observer, suspect));
                self.lasted.add(since, moment);
            }
        }
        // Leaving the group is not a crash, so there is nothing to detect.
        if !has_left {
            self.down.insert(node, (moment.at, false));
        }
    }

    fn suspects(&mut self, observer: NodeId, suspect: NodeId, moment: Moment) {
        if let Some((since, is_found)) = self.down.get_mut(&suspect) {
            self.detection.add(*since, moment);
            if !*is_found {
                self.first.add(*since, moment);
            }
            *is_found = true;
        } else if !self.failures.is_untrusted(suspect) && !self.failures.is_away(suspect) {
            *self.mistakes.entry((observer, suspect)).or_default() += 1;
            self.wrong.insert((observer, suspect), moment.at);
        }
    }
}

impl<G: Guarantee> Property<Detector<G>> for DetectorMetrics {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Detector<G>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        match *fact {
            Observation::Indicated(observer, _) if self.failures.is_untrusted(observer) => (),
            Observation::Indicated(observer, DetectorEvent::Suspect(suspect)) => {
                self.suspects(observer, *suspect, moment);
            }
            Observation::Indicated(observer, DetectorEvent::Restore(suspect)) => {
                if let Some(since) = self.wrong.remove(&(observer, *suspect)) {
                    self.lasted.add(since, moment);
                }
            }
            Observation::Crashed(node) => self.crashed(node, moment),
            Observation::Recovered(node) => {
                self.down.remove(&node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let times = |name, times: &Histogram| Measurement {
            name,
            value: MeasuredValue::Durations(times.clone()),
        };
        CheckResult::Measured(vec![
            Measurement {
                name: "mistakes",
                value: MeasuredValue::CountPerPair(self.mistakes.clone()),
            },
            times("mistake_duration", &self.lasted),
            times("detection_time", &self.detection),
            times("first_detection", &self.first),
        ])
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use sim_core::kernel::time::SimDuration;

    use super::*;
    use crate::detector::port::Accurate;

    #[test]
    fn to_suspect_who_has_left_is_neither_right_nor_wrong() {
        let [n0, n1] = [0, 1].map(NodeId);
        let (suspect, restore) = (DetectorEvent::Suspect(n1), DetectorEvent::Restore(n1));
        let facts: [Observation<'_, Detector<Accurate>>; 6] = [
            Observation::Away(n1),
            Observation::Crashed(n1),
            Observation::Indicated(n0, &suspect),
            Observation::Recovered(n1),
            Observation::Indicated(n0, &restore),
            Observation::Indicated(n0, &suspect),
        ];
        let mut quality = DetectorMetrics::default();
        let mistakes = facts.iter().zip(1..).map(|(fact, event)| {
            let at = SimTime::ZERO;
            assert_eq!(quality.observe(Moment { at, event }, fact), Ok(()));
            quality.mistakes.len()
        });
        assert_eq!(mistakes.collect::<Vec<_>>(), [0, 0, 0, 0, 0, 1]);
        assert_eq!(quality.detection.count(), 0);
    }

    #[test]
    fn tells_right_suspicions_from_wrong_ones() {
        let mut quality = DetectorMetrics::default();
        let mut see = |ms: u64, fact: Observation<'_, Detector<Accurate>>| {
            let at = SimTime::ZERO.after(SimDuration::from_millis(ms));
            assert_eq!(quality.observe(Moment { at, event: ms }, &fact), Ok(()));
        };
        let [n0, n1, n2] = [0, 1, 2].map(NodeId);
        see(10, Observation::Indicated(n0, &DetectorEvent::Suspect(n2)));
        see(14, Observation::Indicated(n0, &DetectorEvent::Restore(n2)));
        see(20, Observation::Indicated(n1, &DetectorEvent::Suspect(n2)));
        see(30, Observation::Crashed(n2));
        see(37, Observation::Indicated(n0, &DetectorEvent::Suspect(n2)));
        assert_eq!(
            quality.mistakes,
            BTreeMap::from([((n0, n2), 1), ((n1, n2), 1)])
        );
        let ms = |times: &Histogram| {
            let ends = [times.min(), times.max()];
            ends.map(|time| time.map(|time| time.as_nanos() / 1_000_000))
        };
        assert_eq!(ms(&quality.lasted), [Some(4), Some(10)]);
        assert_eq!(ms(&quality.detection), [Some(0), Some(7)]);
        assert_eq!(ms(&quality.first), [Some(7), Some(7)]);
    }
}
