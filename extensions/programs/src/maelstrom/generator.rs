//! Generates operations. Each is a function of the seed and its number, so that the shrinker can
//! remove the others.

use std::collections::BTreeMap;

use kernel::canonical::digest;
use macros::payload;

use super::{MicroOp, Operation, Workload};

/// Maximum number of operations before the keys change. Short histories of a key are faster to
/// check.
const EPOCH_MAX: u64 = 500;
/// The number of distinct values of a register. With few values, a `Cas` often succeeds.
const REGISTER_VALUES: u64 = 5;
/// The number of distinct payloads of a random echo, as in Maelstrom.
const ECHO_PAYLOADS: u64 = 128;
/// The number of consecutive random operations that write the same values to different keys.
const BLOCK_LENGTH: u64 = 4;
/// The distance between the values that two repetitions of an explicit transaction write.
const EXPLICIT_VALUE_STEP: i64 = 1_000;

/// The parameters of random operations.
#[payload(Copy)]
#[display("{self:?}")]
pub struct Generator {
    /// The workload from which the kind of each operation is sampled, if the kind is not fixed.
    pub mix: Option<Workload>,
    /// The number of keys in use at a time.
    pub keys: u64,
    /// Maximum length of a transaction.
    pub length: u64,
    pub writes_per_key: u64,
}

impl Generator {
    pub const DEFAULT: Generator = Generator { mix: None, keys: 5, length: 4, writes_per_key: 16 };

    /// Returns repetition `n` of an operation. The first one of an explicit operation is unchanged.
    pub fn generate(&self, template: &Operation, n: u64, seed: u64) -> Operation {
        // An epoch is long enough for most keys to reach their limit.
        let budget = self.keys * self.writes_per_key;
        let epoch = match (template, self.mix) {
            (Operation::Txn(steps), _) if steps.is_empty() => 4 * budget / (self.length + 1),
            (_, Some(Workload::Kafka)) => 2 * budget,
            (_, None) if n == 0 => return template.clone(),
            (Operation::Send(..), None) => return self.sample(template, n, 0, seed),
            _ => return self.sample(template, n, n / (EPOCH_MAX / 2) * self.keys, seed),
        }
        .clamp(1, EPOCH_MAX);
        let first_key = n / epoch * self.keys;
        let mut writes = BTreeMap::new();
        let mut is_allowed =
            |key| *writes.entry(key).and_modify(|it| *it += 1).or_insert(1) <= self.writes_per_key;
        let mut operation = template.clone();
        let mut values = BTreeMap::new();
        for earlier in n - n % epoch..=n {
            operation = self.sample(template, earlier, first_key, seed);
            match &mut operation {
                Operation::Txn(steps) => {
                    for step in steps {
                        if step.write.is_some() && !is_allowed(step.key) {
                            step.write = None;
                        }
                    }
                }
                Operation::Send(key, _) if !is_allowed(*key) => {
                    operation = Operation::Poll(first_key, self.keys)
                }
                _ => (),
            }
            if self.mix.is_some() {
                self.share_values(&mut operation, earlier, &mut values);
            }
        }
        operation
    }

    /// Renumbers the writes of operation `n`, so that a value is unique only together with its key,
    /// as in Maelstrom. `next` has the next value of each block and key.
    fn share_values(&self, operation: &mut Operation, n: u64, next: &mut BTreeMap<[u64; 2], i64>) {
        let block = n - n % BLOCK_LENGTH;
        let mut take = |key: u64, first: i64| {
            let value = next.entry([block, key]).or_insert(first);
            std::mem::replace(value, *value + 1)
        };
        match operation {
            Operation::Send(key, message) => *message = take(*key, count(block)),
            Operation::Txn(steps) => {
                for step in steps.iter_mut().filter(|step| step.write.is_some()) {
                    step.write = Some(take(step.key, count(block) * self.length.cast_signed() + 1));
                }
            }
            _ => (),
        }
    }

    fn sample(&self, template: &Operation, n: u64, first_key: u64, seed: u64) -> Operation {
        let mut state = digest(&(seed, n, template)).hash;
        let mut below = |bound: u64| {
            state = kernel::random::mix(state.wrapping_add(1));
            state % bound.max(1)
        };
        let template = self.mix.map(Workload::templates).map_or_else(
            || template.clone(),
            |mut all| all.swap_remove(usize::try_from(below(all.len() as u64)).unwrap_or(0)),
        );
        let key = first_key + below(self.keys);
        let count = count(n);
        let [first, second] = [(); 2].map(|()| below(REGISTER_VALUES).cast_signed());
        match template {
            Operation::Echo(_) if self.mix.is_some() => {
                Operation::Echo(below(ECHO_PAYLOADS).cast_signed())
            }
            Operation::Echo(base) => Operation::Echo(base + count),
            Operation::Broadcast(base) => Operation::Broadcast(base + count),
            Operation::Add(max) => {
                Operation::Add(max.signum() * (1 + below(max.unsigned_abs()).cast_signed()))
            }
            Operation::Send(base, message) => Operation::Send(base + key, message + count),
            Operation::Poll(..) if self.mix.is_some() => Operation::Poll(first_key, self.keys),
            Operation::ListCommittedOffsets(..) if self.mix.is_some() => {
                Operation::ListCommittedOffsets(first_key, self.keys)
            }
            Operation::Get(base) => Operation::Get(base + key),
            Operation::Put(base, value) => Operation::Put(base + key, value + first),
            Operation::Cas(base, from, to) => Operation::Cas(base + key, from + first, to + second),
            Operation::Txn(steps) if steps.is_empty() => {
                let values = (count * self.length.cast_signed() + 1..).zip(0..=below(self.length));
                Operation::Txn(
                    values
                        .map(|(value, _)| MicroOp {
                            key: first_key + below(self.keys),
                            write: (below(2) == 0).then_some(value),
                        })
                        .collect(),
                )
            }
            Operation::Txn(mut steps) => {
                steps
                    .iter_mut()
                    .filter_map(|it| it.write.as_mut())
                    .for_each(|it| *it += count * EXPLICIT_VALUE_STEP);
                Operation::Txn(steps)
            }
            operation => operation,
        }
    }
}

/// Returns the number of an operation as a value, which no multiple of it overflows.
const fn count(n: u64) -> i64 {
    (n % (1 << 48)).cast_signed()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn random_operations(workload: Workload, seed: u64) -> impl Iterator<Item = Operation> {
        let generator = Generator { mix: Some(workload), ..Generator::DEFAULT };
        let template = workload.templates().swap_remove(0);
        (0..400).map(move |n| generator.generate(&template, n, seed))
    }

    #[test]
    fn random_writes_repeat_a_value_only_with_another_key() {
        let workloads = [Workload::Kafka, Workload::TxnListAppend, Workload::TxnRwRegister];
        for (seed, workload) in (0..9).zip(workloads.into_iter().cycle()) {
            let mut writes = Vec::new();
            for operation in random_operations(workload, seed) {
                match operation {
                    Operation::Send(key, message) => writes.push((key, message)),
                    Operation::Txn(steps) => {
                        writes.extend(steps.iter().filter_map(|step| Some((step.key, step.write?))))
                    }
                    _ => (),
                }
            }
            assert_eq!(BTreeSet::from_iter(&writes).len(), writes.len());
            let values = BTreeSet::from_iter(writes.iter().map(|(_, value)| value));
            assert!(values.len() < writes.len(), "{workload}");
        }
    }

    #[test]
    fn random_echoes_repeat_and_broadcasts_do_not() {
        for (workload, repeats) in [(Workload::Echo, true), (Workload::Broadcast, false)] {
            let operations = random_operations(workload, 1).filter(|step| *step != Operation::Read);
            let texts = Vec::from_iter(operations.map(|operation| operation.to_string()));
            assert_eq!(BTreeSet::from_iter(&texts).len() < texts.len(), repeats, "{workload}");
        }
    }

    #[test]
    fn the_seed_varies_the_operations_within_their_limits() {
        let written_keys = |seed| {
            let operations =
                (0..300).map(|n| Generator::DEFAULT.generate(&Operation::Txn(vec![]), n, seed));
            let steps = operations.flat_map(|it| match it {
                Operation::Txn(steps) if steps.len() <= 4 => steps,
                other => panic!("{other}"),
            });
            Vec::from_iter(steps.filter_map(|it| it.write.and(Some(it.key))))
        };
        let mut keys = written_keys(1);
        assert_ne!(keys, written_keys(2));
        keys.sort();
        assert_eq!(keys.chunk_by(u64::eq).map(<[_]>::len).max(), Some(16));
    }
}
