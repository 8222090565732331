//! Storms: the same trouble again and again in one run, so that what takes several events in the right order has many chances.

use super::chaos::Chaos;
use super::dice::Dice;
use super::perturbation::Perturbation;
use crate::format::FaultFamily;
use crate::reader::resolved::Ron;

impl Chaos {
    /// The same kind of fault strikes again and again, each time after some more events of one kind, while messages take about as long as
    /// timers run. None if there is nothing that can come again.
    pub(super) fn storm(&self, dice: &mut Dice) -> Option<Perturbation> {
        let known = [
            ("Crash", FaultFamily::Restarts),
            ("Pause", FaultFamily::Pauses),
            ("Isolate", FaultFamily::Partitions),
        ];
        let faults = known
            .iter()
            .filter(|(_, family)| self.families.contains(family));
        let faults: Vec<&str> = faults.map(|(name, _)| *name).collect();
        if faults.is_empty() || self.marks.len() + self.usual.len() == 0 {
            return None;
        }
        let mut trouble = Perturbation::default();
        self.series(&faults, dice, &mut trouble);
        // Who forgets something is one thing, and who does not hear of it another.
        if dice.below(4) == 0 {
            self.series(&faults, dice, &mut trouble);
        }
        if self.families.contains(&FaultFamily::Delays) && dice.below(8) > 0 {
            self.delay_all(dice, &mut trouble);
        }
        if self.may_double && self.families.contains(&FaultFamily::Losses) && dice.below(4) == 0 {
            let chance = format!("0.{}", 1 + dice.below(5));
            trouble.network.push(("duplicate", Ron::Leaf(chance)));
        }
        if self.families.contains(&FaultFamily::Latecomers) && dice.below(6) == 0 {
            self.latecomer(dice, &mut trouble);
        }
        Some(trouble)
    }

    /// A fault that strikes after some events of one kind, and again after so many more.
    fn series(&self, faults: &[&str], dice: &mut Dice, trouble: &mut Perturbation) {
        let fault = *dice.one_of(faults);
        let event = dice.below((self.marks.len() + self.usual.len()) as u64);
        let event = usize::try_from(event).unwrap_or(0);
        let (first, times) = (1 + dice.below(4), 4 + dice.below(10));
        // After each of them, or after every few.
        let step = match dice.below(4) == 0 {
            true => 1,
            false => 1 + dice.below(6),
        };
        // Who comes back soon has forgotten something, and who stays away is missed.
        let long = match fault == "Crash" && dice.below(2) == 0 {
            true => self.bound,
            false => self.long(dice),
        };
        // Whoever has done something last, as who leads, or anybody.
        let aim = match fault == "Isolate" && dice.below(2) == 0 {
            true => self.marks.get(dice.place(&self.marks)),
            false => None,
        };
        for time in 0..times {
            let count = first + time * step;
            let when = match self.marks.get(event) {
                Some(mark) => format!("Mark(\"{mark}\", {count})"),
                None => {
                    let kind = self.usual[event - self.marks.len()];
                    format!("AfterRecv(\"{kind}\", {count})")
                }
            };
            // An event of any node isolates one; it stops the node at which it happens.
            let node = match (fault, aim) {
                ("Isolate", Some(mark)) => format!("Marked(\"{mark}\")"),
                ("Isolate", None) => dice.below(self.nodes.into()).to_string(),
                _ => "All".to_owned(),
            };
            let fault = format!("{fault}(node: {node}, when: {when}, for: \"{long}\")");
            trouble.faults.push(fault);
        }
    }
}
