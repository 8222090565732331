//! Published results for the φ accrual failure detector (Hayashibara et al. 2004). One heartbeat in 10^Φ causes a false
//! suspicion if the model is exact, and more do if its parameters are estimated.

use protocols::detector::{AccrualSettings, InterArrivalModel, PhiAccrual, TimeoutPolicy};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::{Delay, DrawKey, Purpose};

use super::{compare, show};

const SEEDS: [u64; 2] = [1, 1_000_001];
const MEAN: SimDuration = SimDuration::from_millis(1_000);
const SD: SimDuration = SimDuration::from_millis(100);

/// Samples `count` heartbeat inter-arrival times from the model.
fn gaps(model: InterArrivalModel, seed: u64, count: u64) -> impl Iterator<Item = SimDuration> {
    let law = match model {
        InterArrivalModel::Normal => Delay::Normal {
            mean: MEAN,
            sd: SD,
            min: SimDuration::ZERO,
            max: None,
        },
        InterArrivalModel::Exponential => Delay::Exponential {
            mean: MEAN,
            min: SimDuration::ZERO,
            max: None,
        },
    };
    let sampler = law.sampler().expect("a law of delay");
    let key = DrawKey::new(seed, Purpose::Workload);
    (0..count).map(move |gap| sampler.sample(key.at(0, gap), 0))
}

#[expect(clippy::cast_precision_loss, reason = "counts far below 2^53")]
fn share(part: usize, whole: u64) -> f64 {
    part as f64 / whole as f64
}

/// Checks the time since the last heartbeat at which φ reaches Φ, to within 0.1 ms.
#[test]
fn published_timeouts_of_phi() {
    let published = [
        (1, 1_128.2),
        (2, 1_232.6),
        (3, 1_309.0),
        (5, 1_426.5),
        (8, 1_561.2),
    ];
    for (phi, published) in published {
        #[expect(clippy::cast_precision_loss, reason = "nanoseconds of a second or two")]
        let ms = InterArrivalModel::Normal.timeout(phi, MEAN, SD).as_nanos() as f64 / 1e6;
        compare(&format!("silence at phi {phi}, ms"), published, ms, 0.1);
        let exponential = InterArrivalModel::Exponential.timeout(phi, MEAN, SD);
        let exact = SimDuration::from_micros(u64::from(phi) * 2_302_585);
        assert_eq!(exponential, exact, "phi {phi}");
    }
}

/// With exact parameters, one inter-arrival time in 10^Φ exceeds the threshold.
fn wrong_suspicions(count: u64) {
    for model in [InterArrivalModel::Normal, InterArrivalModel::Exponential] {
        for (phi, published) in [(1, 0.1), (2, 0.01), (3, 0.001)] {
            let silence = model.timeout(phi, MEAN, SD);
            for seed in SEEDS {
                let wrong = gaps(model, seed, count)
                    .filter(|gap| *gap > silence)
                    .count();
                let measured = share(wrong, count);
                #[expect(clippy::cast_precision_loss, reason = "a count far below 2^53")]
                let tolerance = 3.0 * (published * (1.0 - published) / count as f64).sqrt();
                let what = format!("{model:?}, phi {phi}, seed {seed}");
                compare(&what, published, measured, tolerance);
            }
        }
    }
}

#[test]
fn phi_false_suspicion_rate_is_as_published() {
    wrong_suspicions(100_000);
}

#[test]
#[ignore = "release suite: a million gaps for each threshold"]
fn published_false_suspicions_of_phi() {
    wrong_suspicions(1_000_000);
}

/// Measures how often an inter-arrival time exceeds the threshold estimated from the preceding ones.
fn with_estimates(seed: u64, count: u64, phi: u32, window_size: u32) -> f64 {
    let mut accrual = PhiAccrual::new(AccrualSettings {
        model: InterArrivalModel::Normal,
        phi,
        window_size,
        min_samples: window_size,
        initial_timeout: SimDuration::MAX,
        acceptable_pause: SimDuration::ZERO,
    });
    let mut wrong = 0;
    for gap in gaps(InterArrivalModel::Normal, seed, count) {
        wrong += usize::from(gap > accrual.timeout());
        accrual.record_interval(gap);
    }
    share(wrong, count)
}

/// Estimation raises the false suspicion rate more with a shorter window and a higher threshold.
fn estimates_are_worse(count: u64) {
    for seed in SEEDS {
        let mut factors = Vec::new();
        for (phi, published) in [(1, 0.1), (2, 0.01), (3, 0.001)] {
            let rates = [1_000, 30, 10].map(|window| with_estimates(seed, count, phi, window));
            for (window, rate) in [1_000, 30, 10].into_iter().zip(rates) {
                let what = format!("phi {phi}, estimated from {window} gaps");
                show(&what, published, format!("{rate:.6}"), "worse");
            }
            assert!(
                rates.is_sorted_by(|a, b| a < b),
                "phi {phi}, seed {seed}: {rates:?}"
            );
            factors.push(rates[2] / published);
        }
        assert!(
            factors.is_sorted_by(|a, b| a < b),
            "seed {seed}: {factors:?}"
        );
    }
}

#[test]
#[ignore = "release suite: eighteen times 300,000 gaps"]
fn published_estimates_of_phi_are_worse() {
    estimates_are_worse(300_000);
}
