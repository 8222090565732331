//! Byzantine quorum sizes for the echo broadcast algorithms.
//!
//! Source: Cachin, Guerraoui and Rodrigues, §2.7.3 and the thresholds in Alg. 3.16 to 3.18.
//!
//! Any two sets of more than (N+f)/2 processes intersect in a correct process, so two conflicting payloads cannot both
//! reach a quorum. At least N−f processes respond, and they form a quorum if N > 3f.

/// The assumed number of Byzantine processes and the vote thresholds derived from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Quorums {
    f: Option<u32>,
    quorum: Option<u32>,
}

impl Quorums {
    /// Creates quorums that tolerate `f` Byzantine processes. If `f` is `None`, uses the largest f with N > 3f.
    ///
    /// If `quorum` is set, it overrides the published thresholds. A value that is too small demonstrates how the
    /// algorithms fail.
    #[must_use]
    pub const fn new(f: Option<u32>, quorum: Option<u32>) -> Self {
        Quorums { f, quorum }
    }

    /// Returns f, the assumed maximum number of Byzantine processes among `nodes` processes.
    #[must_use]
    pub fn max_faulty(&self, nodes: u32) -> u32 {
        self.f.unwrap_or(nodes.saturating_sub(1) / 3)
    }

    /// Returns the number of Byzantine processes that these quorums actually tolerate.
    ///
    /// This is the largest number, up to f and within N > 3f, for which any two quorums intersect in a correct process
    /// and the correct processes form a quorum.
    #[must_use]
    pub fn fault_tolerance(&self, nodes: u32) -> u32 {
        let quorum = self.echo_quorum(nodes);
        self.max_faulty(nodes)
            .min(nodes.saturating_sub(1) / 3)
            .min(quorum.saturating_mul(2).saturating_sub(nodes + 1))
            .min(nodes.saturating_sub(quorum))
    }

    /// Returns the number of echoes that form a quorum: more than (N+f)/2, unless overridden.
    #[must_use]
    pub fn echo_quorum(&self, nodes: u32) -> u32 {
        let published = nodes.saturating_add(self.max_faulty(nodes)) / 2 + 1;
        self.quorum.unwrap_or(published)
    }

    /// Returns the number of `Ready` messages required for delivery: more than 2f, so that more than f come from
    /// correct processes. A quorum override caps this number.
    #[must_use]
    pub fn ready_quorum(&self, nodes: u32) -> u32 {
        let published = self.max_faulty(nodes).saturating_mul(2).saturating_add(1);
        self.quorum
            .map_or(published, |quorum| published.min(quorum))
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

    /// The correctness proofs rely on two facts: any two quorums intersect in a correct process, and the correct
    /// processes form a quorum.
    #[test]
    fn quorums_intersect_and_are_available() {
        let quorums = Quorums::new(None, None);
        for n in 1..=100 {
            let (f, echoes) = (quorums.max_faulty(n), quorums.echo_quorum(n));
            assert!(
                n > 3 * f && n <= 3 * (f + 1),
                "f is not the maximum for N = {n}"
            );
            assert!(
                2 * echoes > n + f,
                "quorum intersection is too small for N = {n}"
            );
            assert!(echoes <= n - f && quorums.ready_quorum(n) <= n - f, "{n}");
        }
    }

    /// The default tolerates the maximum that N > 3f allows. An f that is too large or a quorum that is too small
    /// tolerates fewer faults.
    #[test]
    fn fault_tolerance_depends_on_quorum_size() {
        for n in 1..=100 {
            assert_eq!(
                Quorums::new(None, None).fault_tolerance(n),
                (n - 1) / 3,
                "{n}"
            );
        }
        assert_eq!(Quorums::new(Some(1), None).fault_tolerance(7), 1);
        assert_eq!(Quorums::new(Some(1), None).fault_tolerance(3), 0);
        assert_eq!(Quorums::new(Some(1), Some(2)).fault_tolerance(3), 0);
        assert_eq!(Quorums::new(Some(2), Some(4)).fault_tolerance(6), 1);
    }

    #[test]
    fn thresholds_match_the_book() {
        let thresholds = |f, n: u32| {
            let quorums = Quorums::new(f, None);
            (
                quorums.echo_quorum(n),
                quorums.ready_quorum(n),
                quorums.amplification_threshold(n),
            )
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
        let lowered = Quorums::new(Some(2), Some(4));
        assert_eq!((lowered.echo_quorum(6), lowered.ready_quorum(6)), (4, 4));
        let still_enough = Quorums::new(Some(1), Some(8));
        assert_eq!(
            (still_enough.echo_quorum(12), still_enough.ready_quorum(12)),
            (8, 3)
        );
    }
}
