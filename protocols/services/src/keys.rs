//! Sampling of request keys.

use kernel::prelude::*;
use kernel::random::detmath::{exp, ln};

use crate::Keys;

/// Samples a key. The scenario has already replaced a `Sequential` distribution with a key, except
/// in its first request.
pub(super) fn sample<P: Protocol>(keys: Keys, fx: &mut impl Effects<P>) -> u64 {
    u64::from(match keys {
        Keys::Constant { key } => key,
        Keys::Sequential { .. } => 0,
        Keys::Random { count } => fx.pick("key", count),
        Keys::Zipf { count, exponent_permille } => {
            let mut uniform = || f64::from(fx.pick("key", u32::MAX)) / f64::from(u32::MAX);
            zipf(count, exponent_permille, &mut uniform) - 1
        }
    })
}

/// Samples a rank from 1 to `count` by rejection (Devroye 1986, §X.6).
///
/// The envelope is 1 on [0, 1] and x^-s on [1, count]. On (k - 1, k], it is at least the weight
/// k^-s of the rank k.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "x is between 0 and `count`"
)]
fn zipf(count: u32, exponent_permille: u32, uniform: &mut impl FnMut() -> f64) -> u32 {
    let s = f64::from(exponent_permille) / 1000.0;
    let n = f64::from(count);
    let power = |base: f64, exponent: f64| exp(exponent * ln(base));
    let area = match exponent_permille {
        1000 => 1.0 + ln(n),
        _ => (power(n, 1.0 - s) - s) / (1.0 - s),
    };
    loop {
        let below = uniform() * area;
        let x = match exponent_permille {
            _ if below <= 1.0 => return 1,
            1000 => exp(below - 1.0),
            _ => power(below * (1.0 - s) + s, 1.0 / (1.0 - s)),
        };
        let rank = (x as u32).saturating_add(1);
        if rank <= count && uniform() < power(x / f64::from(rank), s) {
            return rank;
        }
    }
}

#[cfg(test)]
mod tests {
    use rpc::caller::hash_key;

    use super::*;

    /// The expected probabilities are k^-s divided by the sum over four ranks.
    #[test]
    fn zipf_has_the_defined_probabilities() {
        for (exponent, expected) in [
            (0, [0.25, 0.25, 0.25, 0.25]),
            (500, [0.3591, 0.2539, 0.2073, 0.1796]),
            (1000, [0.48, 0.24, 0.16, 0.12]),
            (2000, [0.7024, 0.1756, 0.0780, 0.0439]),
        ] {
            let mut state = 0;
            let mut uniform = || {
                state = hash_key(state, "test");
                f64::from(u32::try_from(state >> 32).unwrap()) / f64::from(u32::MAX)
            };
            let mut frequencies = [0.0_f64; 4];
            for _ in 0..100_000 {
                frequencies[zipf(4, exponent, &mut uniform) as usize - 1] += 1e-5;
            }
            for (frequency, expected) in frequencies.into_iter().zip(expected) {
                assert!((frequency - expected).abs() < 0.006, "{exponent}: {frequencies:?}");
            }
        }
    }
}
