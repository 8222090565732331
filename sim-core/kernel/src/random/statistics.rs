//! Statistical tests of the keyed draws, with chi-square and Kolmogorov–Smirnov helpers.
//!
//! The tests are deterministic, so they cannot be flaky. The bounds are about four standard
//! deviations and two-sided, because output that is too uniform is also a defect. The last test
//! verifies that weak mixing functions fail these checks.

use super::{DrawKey, Purpose};

/// A random function of (entity, ordinal, lane).
type RandomFunction<'a> = &'a dyn Fn(u64, u64, u32) -> u64;

/// Returns the deviation of the χ² statistic from its mean, in standard deviations. With many
/// cells, χ² is approximately normal.
pub(super) fn chi_square_deviation(counts: &[u32]) -> f64 {
    let total: f64 = counts.iter().map(|&count| f64::from(count)).sum();
    let expected = total / counts.len() as f64;
    let square = |count: &u32| (f64::from(*count) - expected) * (f64::from(*count) - expected);
    let chi: f64 = counts.iter().map(square).sum::<f64>() / expected;
    let degrees_of_freedom = counts.len() as f64 - 1.0;
    (chi - degrees_of_freedom) / (2.0 * degrees_of_freedom).sqrt()
}

/// Returns the Kolmogorov–Smirnov statistic of `samples` against `cdf`, scaled by √n. It exceeds
/// 1.95 with probability 0.001.
pub(super) fn kolmogorov_smirnov(mut samples: Vec<f64>, cdf: impl Fn(f64) -> f64) -> f64 {
    samples.sort_by(f64::total_cmp);
    let n = samples.len() as f64;
    let mut largest: f64 = 0.0;
    for (rank, &sample) in samples.iter().enumerate() {
        let expected = cdf(sample);
        largest = largest.max(expected - rank as f64 / n).max((rank + 1) as f64 / n - expected);
    }
    largest * n.sqrt()
}

/// Tests pairs of words for independence. Returns a description of the first failed test, if any.
fn find_dependence(pairs: impl Iterator<Item = (u64, u64)>) -> Option<String> {
    let mut high = vec![0; 256];
    let mut low = vec![0; 256];
    let mut flipped = 0_u64;
    let mut product = 0.0;
    let mut n = 0.0;
    for (a, b) in pairs {
        high[usize::try_from((a >> 60) << 4 | b >> 60).unwrap()] += 1;
        low[usize::try_from((a & 15) << 4 | b & 15).unwrap()] += 1;
        flipped += u64::from((a ^ b).count_ones());
        product += center_word(a) * center_word(b);
        n += 1.0;
    }
    // The number of flipped bits per pair has mean 32 and variance 16. The product of two centered
    // uniform values has variance 1/144.
    let checks = [
        ("high bits", chi_square_deviation(&high)),
        ("low bits", chi_square_deviation(&low)),
        ("flipped bits", (flipped as f64 / n - 32.0) * f64::sqrt(n) / 4.0),
        ("correlation", product / f64::sqrt(n) * 12.0),
    ];
    let failure = checks.iter().find(|(_, deviation)| deviation.abs() > 4.5);
    failure.map(|(test, deviation)| format!("{test}: {deviation:.1} standard deviations"))
}

/// Maps a word to the range -½..½.
fn center_word(word: u64) -> f64 {
    (word >> 11) as f64 * (f64::EPSILON / 2.0) - 0.5
}

fn find_adjacent_dependence(random_word: RandomFunction) -> Option<String> {
    let n = 20_000;
    let entities = (0..n).map(|i| (random_word(i, 3, 0), random_word(i + 1, 3, 0)));
    let ordinals = (0..n).map(|i| (random_word(5, i, 0), random_word(5, i + 1, 0)));
    let lanes = (0..20_000).map(|i| (random_word(5, 3, i), random_word(5, 3, i + 1)));
    let diagonal = (0..n).map(|i| (random_word(i, i + 1, 0), random_word(i + 1, i, 0)));
    let incarnations = (0..n).map(|i| (random_word(i, 3, 0), random_word(i | 1 << 32, 3, 0)));
    let with_label =
        |name: &str, defect: Option<String>| defect.map(|defect| format!("{name}: {defect}"));
    None.or_else(|| with_label("entity", find_dependence(entities)))
        .or_else(|| with_label("ordinal", find_dependence(ordinals)))
        .or_else(|| with_label("lane", find_dependence(lanes)))
        .or_else(|| with_label("entity and ordinal", find_dependence(diagonal)))
        .or_else(|| with_label("incarnation", find_dependence(incarnations)))
}

/// Tests that each of the 160 input bits flips each of the 64 output bits half of the time.
fn find_avalanche_defect(random_word: RandomFunction) -> Option<String> {
    const TRIALS: u32 = 600;
    for bit in 0..160 {
        let mut flips = [0_u32; 64];
        for trial in 0..TRIALS {
            let entity = u64::from(trial);
            let ordinal = u64::from(trial * 7);
            let lane = trial % 5;
            let flipped_word = match bit {
                0..64 => random_word(entity ^ 1 << bit, ordinal, lane),
                64..128 => random_word(entity, ordinal ^ 1 << (bit - 64), lane),
                _ => random_word(entity, ordinal, lane ^ 1 << (bit - 128)),
            };
            let difference = random_word(entity, ordinal, lane) ^ flipped_word;
            for (out, count) in flips.iter_mut().enumerate() {
                *count += u32::from(difference >> out & 1 == 1);
            }
        }
        // Each count is 300 ± 12.2. The largest deviation among 10,240 counts is about 4 standard
        // deviations.
        for (out, &count) in flips.iter().enumerate() {
            if count.abs_diff(TRIALS / 2) > 68 {
                return Some(format!(
                    "input bit {bit} flips output bit {out} in {count} of {TRIALS} trials"
                ));
            }
        }
    }
    None
}

/// Tests the uniformity of each byte of a word, and of pairs of adjacent lanes in a 32 × 32 grid.
fn find_nonuniformity(random_word: RandomFunction) -> Option<String> {
    let mut bytes = vec![vec![0_u32; 256]; 8];
    let mut cells = vec![0_u32; 1024];
    for i in 0..65_536_u32 {
        let entity = u64::from(i >> 12);
        let ordinal = u64::from(i >> 6 & 63);
        let word = random_word(entity, ordinal, 2 * (i & 63));
        let next = random_word(entity, ordinal, 2 * (i & 63) + 1);
        for (index, &byte) in word.to_le_bytes().iter().enumerate() {
            bytes[index][usize::from(byte)] += 1;
        }
        cells[usize::try_from((word >> 59) << 5 | next >> 59).unwrap()] += 1;
    }
    let mut deviations: Vec<f64> = bytes.iter().map(|c| chi_square_deviation(c)).collect();
    deviations.push(chi_square_deviation(&cells));
    let failure = deviations.iter().position(|deviation| deviation.abs() > 4.0)?;
    Some(format!("histogram {failure} is not uniform: {deviations:.1?}"))
}

fn key() -> DrawKey {
    DrawKey::new(2026, Purpose::Delay)
}

#[test]
fn adjacent_inputs_are_independent() {
    let key = key();
    assert_eq!(find_adjacent_dependence(&|w, o, l| key.at(w, o).word(l)), None);
}

#[test]
fn satisfies_avalanche_criterion() {
    let key = key();
    assert_eq!(find_avalanche_defect(&|w, o, l| key.at(w, o).word(l)), None);
}

#[test]
fn bytes_and_pairs_of_lanes_are_uniform() {
    let key = key();
    assert_eq!(find_nonuniformity(&|w, o, l| key.at(w, o).word(l)), None);
}

#[test]
fn adjacent_seeds_are_independent() {
    let word = |seed| DrawKey::new(seed, Purpose::Loss).at(1, 1).word(0);
    assert_eq!(find_dependence((0..5_000).map(|s| (word(s), word(s + 1)))), None);
}

#[test]
fn purposes_are_independent() {
    use Purpose::*;
    let purposes =
        [Loss, Duplicate, Delay, Choice, Fault, Workload, Selection, Clock, Corrupt, Topology];
    let keys = purposes.map(|purpose| DrawKey::new(7, purpose));
    for (i, one) in keys.iter().enumerate() {
        for (j, other) in keys[..i].iter().enumerate() {
            let pairs = (0..3_000).map(|n| (one.at(4, n).word(0), other.at(4, n).word(0)));
            assert_eq!(find_dependence(pairs), None, "{i} {j}");
        }
    }
}

/// Verifies that the tests reject plausible but weak mixing functions.
#[test]
fn weak_mixing_functions_are_rejected() {
    const G: u64 = 0x9E37_79B9_7F4A_7C15;
    let weyl = |w: u64, o: u64, l: u32| {
        let lane = u64::from(l);
        G.wrapping_mul(w ^ o.rotate_left(21) ^ lane.rotate_left(42))
    };
    let single_round = |w, o, l| {
        let x: u64 = weyl(w, o, l);
        (x ^ x >> 32).wrapping_mul(0xBF58_476D_1CE4_E5B9)
    };
    let key = key();
    let no_lane = |w, o, l| key.at(w, o).word(0) ^ u64::from(l);
    let sum = |w: u64, o: u64, l| key.at(w.wrapping_add(o), 0).word(l);
    for weak in [&weyl as RandomFunction, &single_round, &no_lane] {
        assert!(find_adjacent_dependence(weak).is_some());
        assert!(find_avalanche_defect(weak).is_some());
        assert!(find_nonuniformity(weak).is_some());
    }
    assert!(find_adjacent_dependence(&sum).is_some());
}
