//! The random number generator for the bare loops and the other simulators: Xoshiro256++ (Blackman
//! and Vigna 2019), chosen because it is fast and statistically sound.

/// A Xoshiro256++ generator.
#[derive(Clone, Debug)]
pub struct Random([u64; 4]);

impl Random {
    pub fn new(seed: u64) -> Random {
        // Expand the seed with SplitMix64, as the authors recommend.
        let mut state = seed;
        Random(std::array::from_fn(|_| {
            state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let z = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
            z ^ (z >> 31)
        }))
    }

    #[inline]
    pub fn next_u64(&mut self) -> u64 {
        let s = &mut self.0;
        let result = s[0].wrapping_add(s[3]).rotate_left(23).wrapping_add(s[0]);
        let t = s[1] << 17;
        s[2] ^= s[0];
        s[3] ^= s[1];
        s[1] ^= s[2];
        s[0] ^= s[3];
        s[2] ^= t;
        s[3] = s[3].rotate_left(45);
        result
    }

    /// Returns an approximately uniform integer in `0..n`.
    #[inline]
    pub fn below(&mut self, n: u64) -> u64 {
        ((u128::from(self.next_u64()) * u128::from(n)) >> 64) as u64
    }

    /// Returns a random node other than `me`.
    #[inline]
    pub fn other(&mut self, me: u32, nodes: u32) -> u32 {
        let index = self.below(u64::from(nodes) - 1) as u32;
        index + u32::from(index >= me)
    }

    /// Returns three distinct random nodes other than `me`.
    #[inline]
    pub fn three_others(&mut self, me: u32, nodes: u32) -> [u32; 3] {
        let a = self.other(me, nodes);
        loop {
            let b = self.other(me, nodes);
            let c = self.other(me, nodes);
            if a != b && b != c && a != c {
                return [a, b, c];
            }
        }
    }

    /// Returns a uniform delay of 1 to 10 ms, in nanoseconds.
    #[inline]
    pub fn uniform_ns(&mut self) -> u64 {
        1_000_000 + self.below(9_000_001)
    }
}

/// An exponential distribution with a mean of 5 ms, approximated by 1,024 equally likely quantiles.
///
/// A table lookup costs the same for every subject. Exact sampling would also measure the cost of a
/// logarithm.
#[derive(Clone, Debug)]
pub struct Exponential(Vec<u64>);

impl Exponential {
    pub fn new() -> Exponential {
        let quantile = |index: u32| {
            let tail_probability = (f64::from(index) + 0.5) / f64::from(Self::QUANTILES);
            (-tail_probability.ln() * 5e6) as u64
        };
        Exponential((0..Self::QUANTILES).map(quantile).collect())
    }

    const QUANTILES: u32 = 1024;

    /// Returns all quantiles, in nanoseconds.
    pub fn quantiles(&self) -> &[u64] {
        &self.0
    }

    /// Samples a delay, in nanoseconds.
    #[inline]
    pub fn ns(&self, random: &mut Random) -> u64 {
        self.0[random.below(u64::from(Self::QUANTILES)) as usize]
    }
}
