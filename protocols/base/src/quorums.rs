//! Byzantine quorum sizes for the echo multicast algorithms.
//!
//! Source: Cachin, Guerraoui and Rodrigues, §2.7.3 and the thresholds in Alg. 3.16 to 3.18.
//!
//! Any two sets of more than (N+f)/2 processes intersect in a correct process, so two conflicting
//! payloads cannot both reach a quorum. At least N−f processes respond, and they form a quorum if
//! N > 3f.

use kernel::prelude::*;

use crate::MAX_COUNT;

/// The assumed number of Byzantine processes and the vote thresholds derived from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct Quorums {
    /// Number of Byzantine nodes to tolerate. Default: the largest f with n > 3*f.
    #[setting(range = 0..=MAX_COUNT)]
    f: Option<u32>,
    /// Quorum size. Default: more than (n+f)/2.
    #[setting(range = 1..=MAX_COUNT)]
    quorum: Option<u32>,
}

impl Quorums {
    /// Creates quorums that tolerate `f` Byzantine processes. If `f` is `None`, uses the largest f
    /// with N > 3f.
    ///
    /// If `quorum` is set, it overrides the thresholds from the book. A value that is too small
    /// demonstrates how the algorithms fail.
    #[must_use]
    pub const fn new(f: Option<u32>, quorum: Option<u32>) -> Self {
        Quorums { f, quorum }
    }

    /// Returns f, the assumed maximum number of Byzantine processes among `nodes` processes.
    #[must_use]
    pub fn max_faulty(&self, nodes: u32) -> u32 {
        self.f.unwrap_or(nodes.saturating_sub(1) / 3)
    }

    /// Returns the claimed fault tolerance, which is f. It does not depend on `quorum`, because a
    /// wrong quorum size must not disable the faults that expose it.
    #[must_use]
    pub fn fault_model(&self, nodes: u32) -> FaultTolerance {
        FaultTolerance {
            max_faulty: self.max_faulty(nodes).min(nodes),
            rule: if self.f.is_some() { "its setting `f`" } else { "n > 3f" },
        }
    }

    /// Returns the number of echoes that form a quorum. This is the smallest integer above (N+f)/2,
    /// unless `quorum` overrides it.
    #[must_use]
    pub fn echo_quorum(&self, nodes: u32) -> u32 {
        let default_threshold = nodes.saturating_add(self.max_faulty(nodes)) / 2 + 1;
        self.quorum.unwrap_or(default_threshold)
    }

    /// Returns the number of `Ready` messages required for delivery: more than 2f, so that more
    /// than f come from correct processes. A quorum override caps this number.
    #[must_use]
    pub fn ready_quorum(&self, nodes: u32) -> u32 {
        let default_threshold = self.max_faulty(nodes).saturating_mul(2).saturating_add(1);
        self.quorum.map_or(default_threshold, |quorum| default_threshold.min(quorum))
    }

    /// Returns f+1, the size of the smallest set that must contain a correct process.
    #[must_use]
    pub fn amplification_threshold(&self, nodes: u32) -> u32 {
        self.max_faulty(nodes).saturating_add(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The correctness proofs rely on two facts: any two quorums intersect in a correct process,
    /// and the correct processes form a quorum.
    #[test]
    fn quorums_intersect_and_are_available() {
        let quorums = Quorums::new(None, None);
        for n in 1..=100 {
            let f = quorums.max_faulty(n);
            let echoes = quorums.echo_quorum(n);
            assert!(n > 3 * f && n <= 3 * (f + 1), "f is not the maximum for N = {n}");
            assert!(2 * echoes > n + f, "quorum intersection is too small for N = {n}");
            assert!(echoes <= n - f && quorums.ready_quorum(n) <= n - f, "{n}");
        }
    }

    #[test]
    fn fault_tolerance_does_not_depend_on_quorum_size() {
        for (n, quorum) in (1..=20).flat_map(|n| (1..=n).map(move |quorum| (n, Some(quorum)))) {
            assert_eq!(Quorums::new(None, quorum).fault_model(n).max_faulty, (n - 1) / 3);
            assert_eq!(Quorums::new(Some(1), quorum).fault_model(n).max_faulty, 1);
        }
    }

    #[test]
    fn thresholds_match_the_book() {
        let thresholds = |f, n: u32| {
            let quorums = Quorums::new(f, None);
            (quorums.echo_quorum(n), quorums.ready_quorum(n), quorums.amplification_threshold(n))
        };
        assert_eq!(thresholds(None, 4), (3, 3, 2));
        assert_eq!(thresholds(None, 7), (5, 5, 3));
        assert_eq!(thresholds(None, 3), (2, 1, 1));
        assert_eq!(
            thresholds(Some(1), 3),
            (3, 3, 2),
            "the quorum exceeds the two correct processes"
        );
        assert_eq!(
            thresholds(Some(u32::MAX), 3).1,
            u32::MAX,
            "the threshold saturates instead of overflowing"
        );
    }

    #[test]
    fn quorum_override_caps_thresholds() {
        let small_quorum = Quorums::new(Some(2), Some(4));
        assert_eq!((small_quorum.echo_quorum(6), small_quorum.ready_quorum(6)), (4, 4));
        let large_quorum = Quorums::new(Some(1), Some(8));
        assert_eq!((large_quorum.echo_quorum(12), large_quorum.ready_quorum(12)), (8, 3));
    }
}
