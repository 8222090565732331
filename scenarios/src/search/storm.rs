//! Fault storms: the same fault repeated many times in one run, to trigger bugs that need several events in a specific
//! order.

use super::chaos::Chaos;
use super::perturbation::Perturbation;
use super::rng::FaultRng;
use crate::format::FaultFamily;
use crate::syntax::resolved::RonValue;

impl Chaos {
    /// Generates a storm: a fault that fires again after every few events of one kind. Most storms also raise message
    /// latencies to about the length of the protocol's timers.
    ///
    /// Returns `None` if no repeatable fault family is enabled or no event can serve as a trigger.
    pub(super) fn generate_storm(&self, rng: &mut FaultRng) -> Option<Perturbation> {
        let repeatable = [
            ("Crash", FaultFamily::Restarts),
            ("Pause", FaultFamily::Pauses),
            ("Isolate", FaultFamily::Partitions),
        ];
        let faults = repeatable
            .iter()
            .filter(|(_, family)| self.families.contains(family));
        let faults: Vec<&str> = faults.map(|(name, _)| *name).collect();
        if faults.is_empty() || self.marks.len() + self.baseline_kinds.len() == 0 {
            return None;
        }
        let mut perturbation = Perturbation::default();
        self.add_fault_series(&faults, rng, &mut perturbation);
        // Some bugs need two kinds of fault, such as one node losing state while another misses a message.
        if rng.below(4) == 0 {
            self.add_fault_series(&faults, rng, &mut perturbation);
        }
        if self.families.contains(&FaultFamily::Delays) && rng.below(8) > 0 {
            self.delay_all(rng, &mut perturbation);
        }
        if self.may_duplicate && self.families.contains(&FaultFamily::Losses) && rng.below(4) == 0 {
            let chance = format!("0.{}", 1 + rng.below(5));
            perturbation
                .network
                .push(("duplicate", RonValue::Leaf(chance)));
        }
        if self.families.contains(&FaultFamily::TargetedDelays) && rng.below(6) == 0 {
            self.delay_message(rng, &mut perturbation);
        }
        Some(perturbation)
    }

    /// Adds a series of identical faults, triggered at evenly spaced counts of one kind of event.
    fn add_fault_series(
        &self,
        faults: &[&str],
        rng: &mut FaultRng,
        perturbation: &mut Perturbation,
    ) {
        let fault = *rng.choose(faults);
        let event = rng.below((self.marks.len() + self.baseline_kinds.len()) as u64);
        let event = usize::try_from(event).unwrap_or(0);
        let (first, repetitions) = (1 + rng.below(4), 4 + rng.below(10));
        // Fire after every event, or after every few events.
        let step = match rng.below(4) == 0 {
            true => 1,
            false => 1 + rng.below(6),
        };
        // A short crash tests the loss of volatile state. A long one tests the absence of the node.
        let duration = match fault == "Crash" && rng.below(2) == 0 {
            true => self.latency_bound,
            false => self.random_duration(rng),
        };
        // Isolate either the node that last emitted a mark, such as the leader, or a random node.
        let target_mark = match fault == "Isolate" && rng.below(2) == 0 {
            true => self.marks.get(rng.index(&self.marks)),
            false => None,
        };
        for repetition in 0..repetitions {
            let count = first + repetition * step;
            let trigger = match self.marks.get(event) {
                Some(mark) => format!("Mark(\"{mark}\", {count})"),
                None => {
                    let kind = self.baseline_kinds[event - self.marks.len()];
                    format!("AfterRecv(\"{kind}\", {count})")
                }
            };
            // An event on any node can trigger an isolation. A crash or pause targets the node where the event occurs.
            let node = match (fault, target_mark) {
                ("Isolate", Some(mark)) => format!("Marked(\"{mark}\")"),
                ("Isolate", None) => rng.below(self.nodes.into()).to_string(),
                _ => "All".to_owned(),
            };
            let fault = format!("{fault}(node: {node}, when: {trigger}, for: \"{duration}\")");
            perturbation.faults.push(fault);
        }
    }
}
