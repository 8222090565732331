//! Quality-of-service metrics for failure detectors (Chen, Toueg and Aguilera, *On the Quality of
//! Service of Failure Detectors*, 2002).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::Guarantee;
use kernel::property::{
    CheckResult, FailurePattern, MeasuredValue, Measurement, Metric, Moment, Observation, Property,
    RunEnd, Violation,
};
use kernel::property::{Column, Operations, Sample};
use kernel::time::SimTime;

use crate::port::{Detector, DetectorEvent};

/// An observer that measures false suspicions and detection times. Indications of Byzantine
/// processes are ignored.
///
/// A detection fails if the crashed process restarts first, and is abandoned if its observer
/// crashes or stops being correct.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct DetectorMetrics {
    failures: FailurePattern,
    /// For each crashed process, the time of the crash and whether any process has suspected it
    /// since.
    down: BTreeMap<NodeId, (Moment, bool)>,
    nodes: u32,
    /// The current suspicions, as pairs of suspect and observer.
    suspicions: BTreeSet<(NodeId, NodeId)>,
    /// The start time of each current false suspicion, keyed by observer and suspect.
    false_suspicions: BTreeMap<(NodeId, NodeId), SimTime>,
    mistakes: BTreeMap<(NodeId, NodeId), u64>,
    first_detection: Operations<()>,
    detection: Operations<()>,
    mistake_durations: Operations<()>,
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
        Metric::durations("first_detection", "time from a crash until the first node suspects it"),
    ];

    /// Creates an observer for `nodes` processes.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        DetectorMetrics { nodes, ..Self::default() }
    }

    /// Returns whether `observer` has yet to detect the crash of `crashed` at the moment `since`.
    fn is_unaware(&self, observer: NodeId, crashed: NodeId, since: Moment) -> bool {
        observer != crashed
            && !self.suspicions.contains(&(crashed, observer))
            && self.failures.last_join(observer).is_none_or(|join| join <= since)
    }

    /// Returns the start of each missing detection of a crash by a correct process, and that of the
    /// first detection if it is missing.
    fn missing_detections(&self, crashed: NodeId) -> (Vec<SimTime>, Option<SimTime>) {
        let Some(&(since, is_detected)) = self.down.get(&crashed) else {
            return (Vec::new(), None);
        };
        let observers = || (0..self.nodes).map(NodeId).filter(|it| self.failures.is_correct(*it));
        let unaware = observers().filter(|it| self.is_unaware(*it, crashed, since));
        let starts: Vec<SimTime> = unaware.map(|_| since.at).collect();
        let is_noticed =
            is_detected || observers().any(|it| self.suspicions.contains(&(crashed, it)));
        let first = if is_noticed { None } else { starts.first().copied() };
        (starts, first)
    }

    fn on_recovery(&mut self, node: NodeId, moment: Moment) {
        let (starts, first) = self.missing_detections(node);
        for start in starts {
            self.detection.record(start, moment, [Sample::Failed]);
        }
        if let Some(start) = first {
            self.first_detection.record(start, moment, [Sample::Failed]);
        }
        self.down.remove(&node);
    }

    /// Ends the missing detections of an observer that has crashed or stopped being correct.
    fn abandon_detections(&mut self, observer: NodeId, moment: Moment) {
        for (&crashed, &(since, is_detected)) in &self.down {
            if since.at < moment.at && self.is_unaware(observer, crashed, since) {
                self.detection.record(since.at, moment, [Sample::Abandoned]);
                if !is_detected && self.failures.correct(self.nodes).all(|it| it == crashed) {
                    self.first_detection.record(since.at, moment, [Sample::Abandoned]);
                }
            }
        }
    }

    fn on_crash(&mut self, node: NodeId, moment: Moment) {
        self.suspicions.retain(|(_, observer)| *observer != node);
        let before = self.false_suspicions.clone();
        let has_left = self.failures.is_absent(node);
        for ((observer, suspect), since) in before {
            // An observer that already suspects the crashed node has a detection time of zero. The
            // crashed node's own suspicions end.
            if suspect == node && !has_left {
                self.detection.record(moment.at, moment, [Sample::Elapsed]);
            }
            if suspect == node || observer == node {
                self.false_suspicions.remove(&(observer, suspect));
                self.mistake_durations.record(since, moment, [Sample::Elapsed]);
            }
        }
        // Leaving the group is not a crash, so there is nothing to detect.
        if !has_left {
            self.down.insert(node, (moment, false));
        }
    }

    fn on_suspect(&mut self, observer: NodeId, suspect: NodeId, moment: Moment) {
        if let Some((since, is_detected)) = self.down.get_mut(&suspect) {
            // A node that joined after the crash has not been waiting since then.
            if self.failures.last_join(observer).is_none_or(|join| join <= *since) {
                self.detection.record(since.at, moment, [Sample::Elapsed]);
            }
            if !*is_detected {
                self.first_detection.record(since.at, moment, [Sample::Elapsed]);
            }
            *is_detected = true;
        } else if !self.failures.is_byzantine(suspect) && !self.failures.is_absent(suspect) {
            *self.mistakes.entry((observer, suspect)).or_default() += 1;
            self.false_suspicions.insert((observer, suspect), moment.at);
        }
    }
}

impl<G: Guarantee> Property<Detector<G>> for DetectorMetrics {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Detector<G>>,
    ) -> Result<(), Violation> {
        let failed_observer = match *observation {
            Observation::Crashed(node, _)
            | Observation::Byzantine(node)
            | Observation::Omitted(node) => {
                Some(node).filter(|it| self.failures.is_correct(*it) && self.failures.is_up(*it))
            }
            _ => None,
        };
        self.failures.observe(moment, observation);
        if let Some(observer) = failed_observer {
            self.abandon_detections(observer, moment);
        }
        for table in [&mut self.first_detection, &mut self.detection, &mut self.mistake_durations] {
            table.observe(moment, observation);
        }
        match *observation {
            Observation::Indicated(observer, _) if self.failures.is_byzantine(observer) => (),
            Observation::Indicated(observer, DetectorEvent::Suspect(suspect))
                if self.suspicions.insert((*suspect, observer)) =>
            {
                self.on_suspect(observer, *suspect, moment);
            }
            Observation::Indicated(observer, DetectorEvent::Restore(suspect)) => {
                self.suspicions.remove(&(*suspect, observer));
                if let Some(since) = self.false_suspicions.remove(&(observer, *suspect)) {
                    self.mistake_durations.record(since, moment, [Sample::Elapsed]);
                }
            }
            // An outage that becomes permanent is reported again, and keeps its start.
            Observation::Crashed(node, _) if !self.down.contains_key(&node) => {
                self.on_crash(node, moment);
            }
            Observation::Recovered(node) => self.on_recovery(node, moment),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let mut measurements = vec![Measurement {
            period: None,
            name: "mistakes",
            value: MeasuredValue::CountPerPair(self.mistakes.clone()),
        }];
        let mut undetected = vec![];
        let mut unnoticed = vec![];
        for crashed in self.down.keys() {
            let (starts, first) = self.missing_detections(*crashed);
            undetected.extend(starts);
            unnoticed.extend(first);
        }
        let mistaken = self.false_suspicions.values().copied();
        measurements.extend(self.mistake_durations.measure(
            [("mistake_duration", Column::Latency)],
            mistaken,
            end,
        ));
        measurements.extend(self.detection.measure(
            [("detection_time", Column::Latency)],
            undetected,
            end,
        ));
        measurements.extend(self.first_detection.measure(
            [("first_detection", Column::Latency)],
            unnoticed,
            end,
        ));
        CheckResult::Measured(measurements)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;
    use kernel::property::CrashKind;

    use kernel::time::SimDuration;

    use super::*;
    use crate::port::Accurate;

    #[test]
    fn suspecting_a_departed_node_is_neither_a_detection_nor_a_mistake() {
        let [n0, n1] = [0, 1].map(NodeId);
        let suspect = DetectorEvent::Suspect(n1);
        let restore = DetectorEvent::Restore(n1);
        let observations: [Observation<'_, Detector<Accurate>>; 6] = [
            Observation::Absent(n1),
            Observation::Crashed(n1, CrashKind::Permanent),
            Observation::Indicated(n0, &suspect),
            Observation::Recovered(n1),
            Observation::Indicated(n0, &restore),
            Observation::Indicated(n0, &suspect),
        ];
        let mut metrics = DetectorMetrics::default();
        let mistakes = observations.iter().zip(1..).map(|(observation, event)| {
            assert_eq!(metrics.observe(Moment { at: SimTime::ZERO, event }, observation), Ok(()));
            metrics.mistakes.len()
        });
        assert_eq!(mistakes.collect::<Vec<_>>(), [0, 0, 0, 0, 0, 1]);
        assert_eq!(metrics.detection.totals()[0].durations.count(), 0);
    }

    #[test]
    fn distinguishes_detections_from_false_suspicions() {
        let mut metrics = DetectorMetrics::default();
        let mut observe = |ms: u64, observation: Observation<'_, Detector<Accurate>>| {
            let at = SimTime::ZERO.after(SimDuration::from_millis(ms));
            assert_eq!(metrics.observe(Moment { at, event: ms }, &observation), Ok(()));
        };
        let [n0, n1, n2] = [0, 1, 2].map(NodeId);
        observe(10, Observation::Indicated(n0, &DetectorEvent::Suspect(n2)));
        observe(14, Observation::Indicated(n0, &DetectorEvent::Restore(n2)));
        observe(20, Observation::Indicated(n1, &DetectorEvent::Suspect(n2)));
        observe(30, Observation::Crashed(n2, CrashKind::Permanent));
        observe(37, Observation::Indicated(n0, &DetectorEvent::Suspect(n2)));
        assert_eq!(metrics.mistakes, BTreeMap::from([((n0, n2), 1), ((n1, n2), 1)]));
        let ms = |table: &Operations<()>| {
            let [times] = table.totals().map(|it| it.durations);
            let ends = [times.min(), times.max()];
            ends.map(|time| time.map(|time| time.as_nanos() / 1_000_000))
        };
        assert_eq!(ms(&metrics.mistake_durations), [Some(4), Some(10)]);
        assert_eq!(ms(&metrics.detection), [Some(0), Some(7)]);
        assert_eq!(ms(&metrics.first_detection), [Some(7), Some(7)]);
    }

    #[test]
    fn suspecting_a_restarted_node_is_a_mistake() {
        let suspect = DetectorEvent::Suspect(NodeId(1));
        let observations: [Observation<'_, Detector<Accurate>>; 3] = [
            Observation::Crashed(NodeId(1), CrashKind::Permanent),
            Observation::Recovered(NodeId(1)),
            Observation::Indicated(NodeId(0), &suspect),
        ];
        let mut metrics = DetectorMetrics::default();
        for (observation, event) in observations.iter().zip(1..) {
            assert_eq!(metrics.observe(Moment { at: SimTime::ZERO, event }, observation), Ok(()));
        }
        assert_eq!(
            (metrics.mistakes.len(), metrics.detection.totals()[0].durations.count()),
            (1, 0)
        );
    }
}
