//! Mutations of one indication in a history.

use kernel::id::NodeId;
use kernel::time::SimTime;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::Rng;
use run::{EncodedObservation, RecordedObservation};

/// Whether an observation occurs in the original history, in the mutant, or in both.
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
pub fn random_below(bound: usize, rng: &mut ChaCha8Rng) -> usize {
    rng.next_u32() as usize % bound
}

/// Returns whether shrinking may remove an observation without making the fault observations
/// inconsistent.
pub fn is_removable(observation: &EncodedObservation) -> bool {
    !matches!(
        observation,
        EncodedObservation::Absent(_)
            | EncodedObservation::Crashed(_)
            | EncodedObservation::Recovered(_)
            | EncodedObservation::Disrupted(_)
    )
}

impl Diff {
    pub fn unchanged(observations: &[RecordedObservation]) -> Diff {
        Diff(observations.iter().map(|recorded| (Side::Both, recorded.clone())).collect())
    }

    /// Returns one of the two histories, with consecutive event numbers.
    pub fn observations(&self, side: Side) -> Vec<RecordedObservation> {
        let observations = self
            .0
            .iter()
            .filter(|(entry_side, _)| *entry_side == Side::Both || *entry_side == side);
        let mut observations: Vec<RecordedObservation> =
            observations.map(|(_, recorded)| recorded.clone()).collect();
        for (recorded, event) in observations.iter_mut().zip(1..) {
            recorded.moment.event = event;
        }
        observations
    }

    /// Makes a random node Byzantine or omission-faulty, starting at a random position. Few
    /// protocols tolerate these faults, so few recorded histories contain them.
    pub fn with_fault(&self, nodes: u32, rng: &mut ChaCha8Rng) -> Option<Diff> {
        let observation = [EncodedObservation::Byzantine, EncodedObservation::Omitted]
            [random_below(2, rng)](NodeId(rng.next_u32() % nodes));
        let position = random_below(self.0.len(), rng);
        let (_, next) = &self.0[position];
        // No observation may come between `Absent` and `Crashed`. A node can become Byzantine only
        // once, and omission-faulty only once.
        let is_possible = !matches!(next.observation, EncodedObservation::Crashed(_))
            && self.0.iter().all(|(_, recorded)| recorded.observation != observation);
        let mut diff = self.clone();
        diff.0.insert(
            position,
            (Side::Both, RecordedObservation { moment: next.moment, observation }),
        );
        is_possible.then_some(diff)
    }

    /// Drops, duplicates, reorders, delays or alters a random indication. Nothing is delayed beyond
    /// `latest_time`.
    ///
    /// Returns `None` if the simulator could not have recorded the result, because the bytes are
    /// invalid or the node is down.
    pub fn mutate(
        &self,
        nodes: u32,
        latest_time: SimTime,
        is_valid: &dyn Fn(&EncodedObservation) -> bool,
        rng: &mut ChaCha8Rng,
    ) -> Option<Diff> {
        let indications = self.0.iter().enumerate().filter_map(|(index, (_, recorded))| {
            match &recorded.observation {
                EncodedObservation::Indicated(node, bytes) => Some((index, *node, bytes)),
                _ => None,
            }
        });
        let indications: Vec<_> = indications.collect();
        let (index, mut node, bytes) =
            *indications.get(random_below(indications.len().max(1), rng))?;
        let mut bytes = bytes.clone();
        let mut moment = self.0[index].1.moment;
        let mut diff = self.clone();
        let mut position = index + 1;
        diff.0[index].0 = Side::Original;
        match random_below(8, rng) {
            0 => return Some(diff),
            // Duplicate the indication, immediately or later.
            1 => {
                diff.0[index].0 = Side::Both;
                position += random_below(2, rng) * random_below(self.0.len() - index, rng);
                moment = self.0[position - 1].1.moment;
            }
            // Reorder the indication.
            2 => {
                position = 1 + random_below(self.0.len(), rng);
                moment = self.0[position - 1].1.moment;
            }
            // Delay the indication.
            3 => {
                let delay = rng.next_u64() % (latest_time.since(moment.at).as_nanos() + 1);
                moment.at =
                    SimTime::from_nanos(moment.at.as_nanos() + (delay >> random_below(8, rng)));
                position = self.0.partition_point(|(_, recorded)| recorded.moment.at <= moment.at);
            }
            4 => node = NodeId(rng.next_u32() % nodes),
            5 => bytes.clone_from(indications[random_below(indications.len(), rng)].2),
            // Change a field. Most fields take one byte.
            _ => {
                let byte = random_below(bytes.len(), rng);
                bytes[byte] = bytes[byte].wrapping_add([1, 2, u8::MAX][random_below(3, rng)]);
            }
        }
        let last_change =
            self.0[..position].iter().rev().find_map(|(_, recorded)| match recorded.observation {
                EncodedObservation::Crashed(other) | EncodedObservation::Absent(other)
                    if other == node =>
                {
                    Some(false)
                }
                EncodedObservation::Recovered(other) if other == node => Some(true),
                _ => None,
            });
        let splits_fault =
            matches!(self.0[position - 1].1.observation, EncodedObservation::Absent(_));
        let observation = EncodedObservation::Indicated(node, bytes);
        if last_change == Some(false) || splits_fault || !is_valid(&observation) {
            return None;
        }
        diff.0.insert(position, (Side::Mutant, RecordedObservation { moment, observation }));
        Some(diff)
    }
}
