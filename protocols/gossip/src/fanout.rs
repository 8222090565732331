//! Gossip fanout, either fixed or binomially distributed.
//!
//! Source for the random fanout: Kermarrec, Massoulié and Ganesh 2003. If each process selects
//! every peer with the same probability, the gossip forms an Erdős–Rényi random graph. With a mean
//! fanout of ln n + c, an update reaches all processes with probability e^(-e^(-c)).

use base::peer_sampling::send_to_random_neighbors;
use kernel::prelude::*;

/// The number of peers to which a process forwards an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Fanout {
    /// A fixed number of peers.
    Fixed(u32),
    /// A binomially distributed number of peers with this mean, in millionths.
    Mean(u32),
}

/// The largest mean, in millionths, that is sampled in one step. For a larger mean, the trials are
/// split into parts and the samples are added. Splitting keeps the probability of zero successes
/// from underflowing.
const MAX_MEAN_PER_PART: u64 = 8_000_000;
/// The fixed-point scale of a mean.
const MILLION: u64 = 1_000_000;

impl Fanout {
    /// Returns the fixed fanout that is nearest to a setting.
    pub(super) fn nearest(peers: f64) -> Fanout {
        Fanout::Fixed(round(peers))
    }

    /// Returns the random fanout with this mean.
    pub(super) fn with_mean(peers: f64) -> Fanout {
        Fanout::Mean(round(peers * 1e6))
    }

    /// Sends a message to this many random neighbors.
    pub(super) fn push<P, M>(self, fx: &mut impl Effects<P>, msg: &M)
    where
        P: Protocol<Needs: Port<Request = Transmit<M>>>,
        M: Payload,
    {
        let count = self.sample(fx);
        send_to_random_neighbors(fx, count, msg);
    }

    /// Samples the fanout for one forwarding step.
    pub(super) fn sample<P: Protocol>(self, fx: &mut impl Effects<P>) -> u32 {
        let peer_count = fx.degree();
        match self {
            Fanout::Fixed(count) => count,
            Fanout::Mean(mean) => sample_binomial(fx, peer_count, u64::from(mean)),
        }
    }
}

/// Rounds a number to the nearest integer, with ties rounded up. `f64::round` needs the standard
/// library.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the value is within the range of `u32`"
)]
fn round(number: f64) -> u32 {
    let whole = number as u32;
    whole + u32::from(number - f64::from(whole) >= 0.5)
}

/// Samples the number of successes in `trials` Bernoulli trials. `mean` is the expected number of
/// successes, in millionths.
fn sample_binomial<P: Protocol>(fx: &mut impl Effects<P>, trials: u32, mean: u64) -> u32 {
    let max_mean = u64::from(trials) * MILLION;
    if mean >= max_mean {
        return trials;
    }
    if 2 * mean > max_mean {
        let p = Probability::ratio(mean, max_mean)
            .expect("the mean should be less than the number of trials");
        return (0..trials).map(|_| u32::from(fx.chance("fanout", p))).sum();
    }
    // The odds of success, in units of 2⁻⁶⁴. Inversion takes only a few steps when the mean is
    // small.
    let odds = (u128::from(mean) << 64) / u128::from(max_mean - mean);
    let failure_probability =
        u64::try_from((u128::from(max_mean - mean) << 64) / u128::from(max_mean))
            .unwrap_or(u64::MAX);
    let parts = u32::try_from(mean / MAX_MEAN_PER_PART + 1).unwrap_or(u32::MAX);
    (0..parts)
        .map(|part| {
            let trials = trials / parts + u32::from(part < trials % parts);
            sample_binomial_by_inversion(fx, trials, odds, failure_probability)
        })
        .sum()
}

/// Samples a binomial distribution by inversion: adds up the probabilities of 0, 1, 2, … successes
/// until the sum exceeds a uniform random value. All probabilities are in units of 2⁻⁶⁴.
fn sample_binomial_by_inversion<P: Protocol>(
    fx: &mut impl Effects<P>,
    trials: u32,
    odds: u128,
    failure_probability: u64,
) -> u32 {
    let random_bits = |fx: &mut _| u64::from(Effects::<P>::pick(fx, "fanout", 1 << 31));
    let uniform = random_bits(fx) << 33 | random_bits(fx) << 2;
    let mut term = power(failure_probability, trials);
    let mut cumulative = term;
    let mut successes = 0;
    while uniform >= cumulative && successes < trials {
        let ratio = odds * u128::from(trials - successes) / u128::from(successes + 1);
        // The terms eventually underflow to zero, which ends the search.
        term = u64::try_from((u128::from(term) * (ratio >> 32)) >> 32).unwrap_or(u64::MAX);
        if term == 0 {
            break;
        }
        cumulative = cumulative.saturating_add(term);
        successes += 1;
    }
    successes
}

/// Raises a fixed-point fraction, in units of 2⁻⁶⁴, to an integer power.
fn power(base: u64, exponent: u32) -> u64 {
    let multiply = |a: u64, b: u64| {
        let product = (u128::from(a) * u128::from(b)) >> 64;
        u64::try_from(product).expect("the product of two fractions should be less than one")
    };
    let mut square = base;
    let mut result = u64::MAX;
    let mut remaining = exponent;
    while remaining > 0 {
        if remaining & 1 == 1 {
            result = multiply(result, square);
        }
        square = multiply(square, square);
        remaining >>= 1;
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;
    use alloc::vec::Vec;
    use kernel::env::ChoiceSource;
    use kernel::random::{DrawKey, Purpose};
    use kernel::test_harness::TestHarness;

    /// A test protocol that indicates each sampled fanout.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct FanoutSampler(Fanout);

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct SamplePort;
    impl Port for SamplePort {
        type Request = u32;
        type Indication = u32;
    }

    impl Protocol for FanoutSampler {
        type Offers = SamplePort;
        type Needs = Net<u8>;
        type Timer = Never;
        type Disk = ();
        fn on(&mut self, _: Event<Self>, fx: &mut impl Effects<Self>) {
            let sampled_fanout = self.0.sample(fx);
            fx.indicate(sampled_fanout);
        }
    }

    fn samples(fanout: Fanout, nodes: u32, count: u32) -> Vec<u32> {
        let mut harness = TestHarness::new(FanoutSampler(fanout));
        harness.as_node(NodeId(0), nodes).env().choices =
            ChoiceSource::Keyed { key: DrawKey::new(1, Purpose::Choice), choice_count: 0 };
        (0..count)
            .map(|_| match harness.boot().effects()[..] {
                [Effect::Indicate(sampled_fanout)] => sampled_fanout,
                ref other => panic!("{other:?}"),
            })
            .collect()
    }

    #[test]
    fn fixed_fanout_is_constant() {
        assert_eq!(samples(Fanout::Fixed(3), 1_000, 5), [3; 5]);
    }

    /// The sample mean and variance match the binomial distribution for small and large means and
    /// for a small cluster.
    #[test]
    fn random_fanout_has_binomial_mean_and_variance() {
        for (nodes, millionths) in [
            (1_001, 6_900_000),
            (1_001, 40_000_000),
            (1_000_001, 3_000_000),
            (11, 2_500_000),
            (11, 7_500_000),
        ] {
            let mean = f64::from(millionths) / 1e6;
            let sampled_fanouts = samples(Fanout::Mean(millionths), nodes, 20_000);
            let count = sampled_fanouts.len() as f64;
            let sample_mean = sampled_fanouts.iter().map(|x| f64::from(*x)).sum::<f64>() / count;
            let sample_variance = sampled_fanouts
                .iter()
                .map(|x| (f64::from(*x) - sample_mean) * (f64::from(*x) - sample_mean))
                .sum::<f64>()
                / count;
            let variance = mean * (1.0 - mean / f64::from(nodes - 1));
            let tolerance = 5.0 * (variance / count).sqrt();
            assert!((sample_mean - mean).abs() < tolerance, "{nodes} {mean}: mean {sample_mean}");
            assert!(
                (sample_variance / variance - 1.0).abs() < 0.07,
                "{nodes} {mean}: variance {sample_variance}, {variance} expected"
            );
        }
    }

    /// With a mean of 3, the frequencies of 0 and 1 are e^-3 and 3e^-3.
    #[test]
    fn small_fanouts_have_poisson_frequencies() {
        let sampled_fanouts = samples(Fanout::Mean(3_000_000), 1_000_001, 50_000);
        let mut frequencies = vec![0_u32; 30];
        for fanout in sampled_fanouts {
            frequencies[fanout as usize] += 1;
        }
        assert!(
            frequencies[0].abs_diff(2_489) < 250 && frequencies[1].abs_diff(7_468) < 430,
            "{frequencies:?}"
        );
    }

    #[test]
    fn random_fanout_is_capped_at_peer_count() {
        assert_eq!(samples(Fanout::Mean(9_000_000), 4, 3), [3; 3]);
        assert_eq!(samples(Fanout::Mean(0), 4, 3), [0; 3]);
    }
}
