//! Published results for the φ accrual failure detector (Hayashibara et al. 2004). If the model is
//! exact, one heartbeat in 10^Φ causes a false suspicion. The rate is higher if the model's
//! parameters are estimated.

use detectors::{AccrualSettings, InterArrivalModel, PhiAccrual, TimeoutPolicy};
use kernel::prelude::*;
use kernel::random::{Delay, DrawKey, Purpose};

use crate::published::{assert_within_tolerance, print_row};

const SEEDS: [u64; 2] = [1, 1_000_001];
const MEAN: SimDuration = SimDuration::from_millis(1_000);
const SD: SimDuration = SimDuration::from_millis(100);

/// Samples `count` heartbeat inter-arrival times from the model.
fn sample_intervals(
    model: InterArrivalModel,
    seed: u64,
    count: u64,
) -> impl Iterator<Item = SimDuration> {
    let distribution = match model {
        InterArrivalModel::Normal => {
            Delay::Normal { mean: MEAN, sd: SD, min: SimDuration::ZERO, max: None }
        }
        InterArrivalModel::Exponential => {
            Delay::Exponential { mean: MEAN, min: SimDuration::ZERO, max: None }
        }
    };
    let sampler = distribution.sampler().expect("the delay distribution should be valid");
    let key = DrawKey::new(seed, Purpose::Workload);
    (0..count).map(move |index| sampler.sample(key.at(0, index), 0))
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn fraction(part: usize, whole: u64) -> f64 {
    part as f64 / whole as f64
}

/// Checks how long after the last heartbeat φ reaches the threshold Φ, to within 0.1 ms.
#[test]
fn published_timeouts_of_phi() {
    let published = [(1, 1_128.2), (2, 1_232.6), (3, 1_309.0), (5, 1_426.5), (8, 1_561.2)];
    for (phi, published) in published {
        #[expect(clippy::cast_precision_loss, reason = "the timeout is below two seconds")]
        let ms = InterArrivalModel::Normal.timeout(phi, MEAN, SD).as_nanos() as f64 / 1e6;
        assert_within_tolerance(&format!("timeout at phi {phi}, ms"), published, ms, 0.1);
        let exponential = InterArrivalModel::Exponential.timeout(phi, MEAN, SD);
        let exact = SimDuration::from_micros(u64::from(phi) * 2_302_585);
        assert_eq!(exponential, exact, "phi {phi}");
    }
}

/// With exact parameters, one inter-arrival time in 10^Φ exceeds the threshold.
fn check_false_suspicion_rate(count: u64) {
    for model in [InterArrivalModel::Normal, InterArrivalModel::Exponential] {
        for (phi, published) in [(1, 0.1), (2, 0.01), (3, 0.001)] {
            let timeout = model.timeout(phi, MEAN, SD);
            for seed in SEEDS {
                let false_suspicions = sample_intervals(model, seed, count)
                    .filter(|interval| *interval > timeout)
                    .count();
                let measured = fraction(false_suspicions, count);
                #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
                let tolerance = 3.0 * (published * (1.0 - published) / count as f64).sqrt();
                let label = format!("{model:?}, phi {phi}, seed {seed}");
                assert_within_tolerance(&label, published, measured, tolerance);
            }
        }
    }
}

#[test]
fn phi_false_suspicion_rate_is_as_published() {
    check_false_suspicion_rate(100_000);
}

#[test]
#[ignore = "slow: a million intervals per threshold"]
fn published_false_suspicions_of_phi() {
    check_false_suspicion_rate(1_000_000);
}

/// Returns the false suspicion rate when the threshold is estimated from the preceding
/// inter-arrival times.
fn rate_with_estimated_parameters(seed: u64, count: u64, phi: u32, window_size: u32) -> f64 {
    let mut accrual = PhiAccrual::new(AccrualSettings {
        model: InterArrivalModel::Normal,
        phi,
        window_size,
        min_samples: window_size,
        initial_timeout: SimDuration::MAX,
        acceptable_pause: SimDuration::ZERO,
    });
    let mut false_suspicions = 0;
    for interval in sample_intervals(InterArrivalModel::Normal, seed, count) {
        false_suspicions += usize::from(interval > accrual.timeout());
        accrual.record_interval(interval);
    }
    fraction(false_suspicions, count)
}

/// Checks that estimating the parameters raises the false suspicion rate. The increase is larger
/// for a shorter window and for a higher threshold.
fn check_estimation_raises_rate(count: u64) {
    for seed in SEEDS {
        let mut factors = Vec::new();
        for (phi, published) in [(1, 0.1), (2, 0.01), (3, 0.001)] {
            let rates = [1_000, 30, 10]
                .map(|window| rate_with_estimated_parameters(seed, count, phi, window));
            for (window, rate) in [1_000, 30, 10].into_iter().zip(rates) {
                let label = format!("phi {phi}, estimated from {window} intervals");
                print_row(&label, published, format!("{rate:.6}"), "worse");
            }
            assert!(rates.is_sorted_by(|a, b| a < b), "phi {phi}, seed {seed}: {rates:?}");
            factors.push(rates[2] / published);
        }
        assert!(factors.is_sorted_by(|a, b| a < b), "seed {seed}: {factors:?}");
    }
}

#[test]
#[ignore = "slow: 18 runs of 300,000 intervals"]
fn published_estimation_raises_false_suspicion_rate() {
    check_estimation_raises_rate(300_000);
}
