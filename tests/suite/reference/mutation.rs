//! Mutations of one indication in a history.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::Rng;
use scenarios::run::{EncodedObservation, RecordedObservation};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::SimTime;

/// The histories in which an observation occurs.
#[derive(Clone, Copy, PartialEq)]
pub enum Side {
    Both,
    Original,
    Mutant,
}

impl Side {
    pub fn sign(self) -> char {
        match self {
            Side::Both => ' ',
            Side::Original => '-',
            Side::Mutant => '+',
        }
    }
}

/// A recorded history and its mutant, merged.
#[derive(Clone)]
pub struct Diff(pub Vec<(Side, RecordedObservation)>);

/// Returns a random integer less than `bound`.
pub fn below(bound: usize, rng: &mut ChaCha8Rng) -> usize {
    rng.next_u32() as usize % bound
}

/// Returns whether shrinking may remove an observation without making the fault observations inconsistent.
pub fn is_removable(fact: &EncodedObservation) -> bool {
    !matches!(
        fact,
        EncodedObservation::Away(_)
            | EncodedObservation::Crashed(_)
            | EncodedObservation::Recovered(_)
            | EncodedObservation::Disrupted(_)
    )
}

impl Diff {
    pub fn unchanged(facts: &[RecordedObservation]) -> Diff {
        Diff(
            facts
                .iter()
                .map(|seen| (Side::Both, seen.clone()))
                .collect(),
        )
    }

    /// Returns one of the two histories, with consecutive event numbers.
    pub fn facts(&self, side: Side) -> Vec<RecordedObservation> {
        let facts = self
            .0
            .iter()
            .filter(|(of, _)| *of == Side::Both || *of == side);
        let mut facts: Vec<RecordedObservation> = facts.map(|(_, seen)| seen.clone()).collect();
        for (seen, event) in facts.iter_mut().zip(1..) {
            seen.moment.event = event;
        }
        facts
    }

    /// Makes a random node Byzantine or omission-faulty from a random position on. Few protocols tolerate these faults, so few
    /// recorded histories contain them.
    pub fn with_fault(&self, nodes: u32, rng: &mut ChaCha8Rng) -> Option<Diff> {
        let fact = [EncodedObservation::Failed, EncodedObservation::Omitted][below(2, rng)](
            NodeId(rng.next_u32() % nodes),
        );
        let position = below(self.0.len(), rng);
        let (_, next) = &self.0[position];
        // No observation may come between `Away` and `Crashed`, and a node has each of these faults at most once.
        let is_possible = !matches!(next.fact, EncodedObservation::Crashed(_))
            && self.0.iter().all(|(_, seen)| seen.fact != fact);
        let mut diff = self.clone();
        diff.0.insert(
            position,
            (
                Side::Both,
                RecordedObservation {
                    moment: next.moment,
                    fact,
                },
            ),
        );
        is_possible.then_some(diff)
    }

    /// Drops, duplicates, reorders, delays or alters a random indication. Nothing is delayed beyond `last`.
    ///
    /// Returns `None` if the simulator could not have recorded the result: the bytes are invalid, or the node is down.
    pub fn mutate(
        &self,
        nodes: u32,
        last: SimTime,
        is_valid: &dyn Fn(&EncodedObservation) -> bool,
        rng: &mut ChaCha8Rng,
    ) -> Option<Diff> {
        let indications =
            self.0
                .iter()
                .enumerate()
                .filter_map(|(index, (_, seen))| match &seen.fact {
                    EncodedObservation::Indicated(node, bytes) => Some((index, *node, bytes)),
                    _ => None,
                });
        let indications: Vec<_> = indications.collect();
        let (index, mut node, bytes) = *indications.get(below(indications.len().max(1), rng))?;
        let (mut bytes, mut moment) = (bytes.clone(), self.0[index].1.moment);
        let (mut diff, mut position) = (self.clone(), index + 1);
        diff.0[index].0 = Side::Original;
        match below(8, rng) {
            0 => return Some(diff),
            // Duplicate it, immediately or later.
            1 => {
                diff.0[index].0 = Side::Both;
                position += below(2, rng) * below(self.0.len() - index, rng);
                moment = self.0[position - 1].1.moment;
            }
            // Reorder it.
            2 => {
                position = 1 + below(self.0.len(), rng);
                moment = self.0[position - 1].1.moment;
            }
            // Delay it.
            3 => {
                let delay = rng.next_u64() % (last.since(moment.at).as_nanos() + 1);
                moment.at = SimTime::from_nanos(moment.at.as_nanos() + (delay >> below(8, rng)));
                position = self
                    .0
                    .partition_point(|(_, seen)| seen.moment.at <= moment.at);
            }
            4 => node = NodeId(rng.next_u32() % nodes),
            5 => bytes.clone_from(indications[below(indications.len(), rng)].2),
            // Change a field. Most fields take one byte.
            _ => {
                let byte = below(bytes.len(), rng);
                bytes[byte] = bytes[byte].wrapping_add([1, 2, u8::MAX][below(3, rng)]);
            }
        }
        let last_change = self.0[..position]
            .iter()
            .rev()
            .find_map(|(_, seen)| match seen.fact {
                EncodedObservation::Crashed(other) | EncodedObservation::Away(other)
                    if other == node =>
                {
                    Some(false)
                }
                EncodedObservation::Recovered(other) if other == node => Some(true),
                _ => None,
            });
        let splits_fault = matches!(self.0[position - 1].1.fact, EncodedObservation::Away(_));
        let fact = EncodedObservation::Indicated(node, bytes);
        if last_change == Some(false) || splits_fault || !is_valid(&fact) {
            return None;
        }
        diff.0.insert(
            position,
            (Side::Mutant, RecordedObservation { moment, fact }),
        );
        Some(diff)
    }
}
