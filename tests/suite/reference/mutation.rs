//! Mutations of a history: an additional fault, and a change of one indication.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::property::CrashKind;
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

/// Returns whether an engine could produce the observations, with some protocol and some faults.
pub fn is_possible(observations: &[RecordedObservation]) -> bool {
    use EncodedObservation::*;

    let mut down = BTreeMap::new();
    let (mut absent, mut byzantine, mut omitting) =
        (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    observations.is_sorted_by_key(|it| it.moment.at)
        && observations.iter().enumerate().all(|(index, recorded)| match recorded.observation {
            EncodedObservation::WindowStart(_) => true,
            Requested(node, _)
            | Indicated(node, _)
            | Probed(node, _)
            | AlternativeRequest(node) => !down.contains_key(&node),
            EncodedObservation::Inventing(node) => byzantine.contains(&node),
            Byzantine(node) => !down.contains_key(&node) && byzantine.insert(node),
            Omitted(node) => !down.contains_key(&node) && omitting.insert(node),
            Absent(node) => {
                let next = observations.get(index + 1).map(|it| &it.observation);
                next == Some(&Crashed(node, CrashKind::Permanent))
                    && !down.contains_key(&node)
                    && absent.insert(node)
            }
            Crashed(node, kind) => down.insert(node, kind).is_none_or(|previous| {
                (previous, kind) == (CrashKind::Temporary, CrashKind::Permanent)
            }),
            Recovered(node) => {
                let is_temporary = down.remove(&node) == Some(CrashKind::Temporary);
                absent.remove(&node) || is_temporary
            }
            Disrupted(..) | Healed => true,
        })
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

    /// Adds a random fault to both histories, and removes the events of a node while it is down.
    /// Few recorded histories have a fault just before or after a deadline, or one that the
    /// protocol does not tolerate.
    ///
    /// The result need not be [possible](is_possible).
    pub fn with_fault(&self, nodes: u32, rng: &mut ChaCha8Rng) -> Diff {
        use EncodedObservation::*;

        let node = NodeId(rng.next_u32() % nodes);
        let start = random_below(self.0.len(), rng);
        let mut end = start + random_below(self.0.len() - start, rng);
        let moments = [start, end].map(|index| self.0[index].1.moment);
        let disruption = Disrupted(moments[1].at, kernel::property::Delayer::Fault(0));
        let (at_start, at_end) = match random_below(6, rng) {
            0 => (vec![Byzantine(node)], None),
            1 => (vec![Omitted(node)], None),
            2 => (vec![disruption], Some(Healed)),
            3 => (vec![Crashed(node, CrashKind::Temporary), disruption], Some(Recovered(node))),
            // A crash of an endless series extends only the deadlines that involve its node.
            4 => (vec![Crashed(node, CrashKind::Temporary)], Some(Recovered(node))),
            _ => {
                end = self.0.len();
                (vec![Crashed(node, CrashKind::Permanent)], None)
            }
        };
        let is_down = matches!(at_start[0], Crashed(..));
        let is_kept = |(_, recorded): &&(Side, RecordedObservation)| match recorded.observation {
            Requested(other, _) | Indicated(other, _) => !is_down || other != node,
            _ => true,
        };
        let entry = |moment, observation| (Side::Both, RecordedObservation { moment, observation });
        let mut entries = self.0[..start].to_vec();
        entries.extend(at_start.into_iter().map(|it| entry(moments[0], it)));
        entries.extend(self.0[start..end].iter().filter(is_kept).cloned());
        entries.extend(at_end.map(|it| entry(moments[1], it)));
        entries.extend_from_slice(&self.0[end..]);
        Diff(entries)
    }

    /// Drops, duplicates, reorders, delays or alters a random indication. Nothing is delayed beyond
    /// `latest_time`.
    ///
    /// Returns `None` if the new bytes are invalid. The result need not be [possible](is_possible).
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
        let observation = EncodedObservation::Indicated(node, bytes);
        if !is_valid(&observation) {
            return None;
        }
        diff.0.insert(position, (Side::Mutant, RecordedObservation { moment, observation }));
        Some(diff)
    }
}
