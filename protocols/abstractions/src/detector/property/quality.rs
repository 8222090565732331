//! How good a failure detector is: figures of one run, which promise nothing (Chen, Toueg, Aguilera, *On the Quality of Service of
//! Failure Detectors*, 2002).

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::distribution::Distribution;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Guarantee;
use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::detector::port::{Detector, Opinion};

/// Sees who is suspected, and whether rightly. What failed processes say does not count.
#[derive(Clone, Debug, Default, Hash)]
pub struct Quality {
    failures: FailurePattern,
    /// Who is down, since when, and whether somebody has suspected it since.
    down: BTreeMap<NodeId, (SimTime, bool)>,
    /// Who suspects whom wrongly, and since when.
    wrong: BTreeMap<(NodeId, NodeId), SimTime>,
    mistakes: BTreeMap<(NodeId, NodeId), u64>,
    first: Distribution,
    detection: Distribution,
    lasted: Distribution,
}

impl Quality {
    /// What it measures.
    pub const METRICS: &'static [Metric] = &[
        Metric::number("mistakes", "suspicions of nodes that were up"),
        Metric::times(
            "mistake_duration",
            "time from a suspicion of a node that was up until it was taken back, or the node crashed",
        ),
        Metric::times(
            "detection_time",
            "time from a crash until a node suspects it, for each that does",
        ),
        Metric::times(
            "first_detection",
            "time from a crash until the first node suspects it",
        ),
    ];

    fn crashed(&mut self, node: NodeId, moment: Moment) {
        let before = self.wrong.clone();
        let has_left = self.failures.is_away(node);
        for ((observer, suspect), since) in before {
            // Who suspected it already has found out at once; what it suspected itself is forgotten.
            if suspect == node && !has_left {
                self.detection.add(moment.at, moment);
            }
            if suspect == node || observer == node {
                self.wrong.remove(&(observer, suspect));
                self.lasted.add(since, moment);
            }
        }
        // Who leaves is no crash to be found.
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
        } else if !self.failures.has_failed(suspect) && !self.failures.is_away(suspect) {
            *self.mistakes.entry((observer, suspect)).or_default() += 1;
            self.wrong.insert((observer, suspect), moment.at);
        }
    }
}

impl<G: Guarantee> Property<Detector<G>> for Quality {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Detector<G>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(observer, _) if self.failures.has_failed(observer) => (),
            Fact::Indicated(observer, Opinion::Suspect(suspect)) => {
                self.suspects(observer, *suspect, moment);
            }
            Fact::Indicated(observer, Opinion::Restore(suspect)) => {
                if let Some(since) = self.wrong.remove(&(observer, *suspect)) {
                    self.lasted.add(since, moment);
                }
            }
            Fact::Crashed(node) => self.crashed(node, moment),
            Fact::Recovered(node) => {
                self.down.remove(&node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        let times = |name, times: &Distribution| Measure {
            name,
            quantity: Quantity::Times(times.clone()),
        };
        Finding::Measured(vec![
            Measure {
                name: "mistakes",
                quantity: Quantity::Pairs(self.mistakes.clone()),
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

    use sim_core::kernel::time::Span;

    use super::*;
    use crate::detector::port::Accurate;

    #[test]
    fn to_suspect_who_has_left_is_neither_right_nor_wrong() {
        let [n0, n1] = [0, 1].map(NodeId);
        let (suspect, restore) = (Opinion::Suspect(n1), Opinion::Restore(n1));
        let facts: [Fact<'_, Detector<Accurate>>; 6] = [
            Fact::Away(n1),
            Fact::Crashed(n1),
            Fact::Indicated(n0, &suspect),
            Fact::Recovered(n1),
            Fact::Indicated(n0, &restore),
            Fact::Indicated(n0, &suspect),
        ];
        let mut quality = Quality::default();
        let mistakes = facts.iter().zip(1..).map(|(fact, event)| {
            let at = SimTime::ZERO;
            assert_eq!(quality.see(Moment { at, event }, fact), Ok(()));
            quality.mistakes.len()
        });
        assert_eq!(mistakes.collect::<Vec<_>>(), [0, 0, 0, 0, 0, 1]);
        assert_eq!(quality.detection.count(), 0);
    }

    #[test]
    fn tells_right_suspicions_from_wrong_ones() {
        let mut quality = Quality::default();
        let mut see = |ms: u64, fact: Fact<'_, Detector<Accurate>>| {
            let at = SimTime::ZERO.after(Span::from_millis(ms));
            assert_eq!(quality.see(Moment { at, event: ms }, &fact), Ok(()));
        };
        let [n0, n1, n2] = [0, 1, 2].map(NodeId);
        see(10, Fact::Indicated(n0, &Opinion::Suspect(n2)));
        see(14, Fact::Indicated(n0, &Opinion::Restore(n2)));
        see(20, Fact::Indicated(n1, &Opinion::Suspect(n2)));
        see(30, Fact::Crashed(n2));
        see(37, Fact::Indicated(n0, &Opinion::Suspect(n2)));
        assert_eq!(
            quality.mistakes,
            BTreeMap::from([((n0, n2), 1), ((n1, n2), 1)])
        );
        let ms = |times: &Distribution| {
            let ends = [times.min(), times.max()];
            ends.map(|time| time.map(|time| time.as_nanos() / 1_000_000))
        };
        assert_eq!(ms(&quality.lasted), [Some(4), Some(10)]);
        assert_eq!(ms(&quality.detection), [Some(0), Some(7)]);
        assert_eq!(ms(&quality.first), [Some(7), Some(7)]);
    }
}
