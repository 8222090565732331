//! Generates operations. Each is a function of the seed and its number, so that the shrinker can
//! remove the others.

use kernel::canonical::digest;
use macros::payload;

use super::{MicroOp, Operation, Workload};

/// Maximum number of operations before the keys change. Short histories of a key are faster to
/// check.
const EPOCH_MAX: u64 = 500;
/// The number of distinct values of a register. With few values, a `Cas` often succeeds.
const REGISTER_VALUES: u64 = 5;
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
        let mut writes = std::collections::BTreeMap::new();
        let mut is_allowed =
            |key| *writes.entry(key).and_modify(|it| *it += 1).or_insert(1) <= self.writes_per_key;
        let mut operation = template.clone();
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
        }
        operation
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
        let count = (n % (1 << 48)).cast_signed();
        let [first, second] = [(); 2].map(|()| below(REGISTER_VALUES).cast_signed());
        match template {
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

#[cfg(test)]
mod tests {
    use super::*;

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
