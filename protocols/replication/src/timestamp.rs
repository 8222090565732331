//! Timestamps that replicas use to order writes.

use core::cmp::Ordering;
use core::fmt;

use clocks::{HybridTime, Millis, VersionVector};
use kernel::prelude::*;
use macros::payload;

/// The kind of timestamp that a register assigns to writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum TimestampKind {
    /// The writer's wall clock. If that clock is behind, a write can get a lower timestamp than a
    /// value that the writer has already seen.
    Wall,
    /// A hybrid logical clock (Kulkarni et al. 2014): the wall clock, advanced past every timestamp
    /// that the writer has seen.
    Hybrid,
    /// A version vector. It distinguishes newer writes from concurrent ones, and the register keeps
    /// concurrent values as siblings.
    VersionVector,
}

/// The timestamp of a write.
#[payload]
pub enum Timestamp {
    /// A wall-clock timestamp. The higher process ID wins ties.
    Wall {
        /// The clock reading, in nanoseconds.
        time_ns: i64,
        /// The process that wrote the value.
        writer: NodeId,
    },
    /// A hybrid logical clock timestamp. The higher process ID wins ties.
    Hybrid {
        /// The highest wall-clock reading that the writer has seen, in nanoseconds.
        time_ns: i64,
        /// The logical counter, which orders events with the same `time_ns`.
        count: u32,
        /// The process that wrote the value.
        writer: NodeId,
    },
    /// A version vector.
    VersionVector(VersionVector),
}

impl Timestamp {
    /// Returns the kind of this timestamp.
    #[must_use]
    pub const fn kind(&self) -> TimestampKind {
        match self {
            Timestamp::Wall { .. } => TimestampKind::Wall,
            Timestamp::Hybrid { .. } => TimestampKind::Hybrid,
            Timestamp::VersionVector(_) => TimestampKind::VersionVector,
        }
    }

    /// Returns whether a correct process could have created this timestamp. Comparing malformed
    /// timestamps is meaningless.
    #[must_use]
    pub fn is_well_formed(&self) -> bool {
        match self {
            Timestamp::Wall { .. } | Timestamp::Hybrid { .. } => true,
            Timestamp::VersionVector(version) => version.is_well_formed(),
        }
    }

    /// Compares two timestamps. Returns `None` if the writes are concurrent, which only version
    /// vectors can detect. Clock timestamps are totally ordered.
    #[must_use]
    pub fn compare(&self, other: &Timestamp) -> Option<Ordering> {
        match (self, other) {
            (Timestamp::VersionVector(left), Timestamp::VersionVector(right)) => {
                left.compare(right)
            }
            (left, right) => Some(left.cmp(right)),
        }
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timestamp::Wall { time_ns, writer } => write!(f, "{}/{writer}", Millis(*time_ns)),
            Timestamp::Hybrid { time_ns, count, writer } => {
                HybridTime { time_ns: *time_ns, count: *count, node: *writer }.fmt(f)
            }
            Timestamp::VersionVector(version) => version.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn timestamps_display_as_exact_milliseconds() {
        let writer = NodeId(1);
        for (time_ns, text) in [
            (700_000_000, "700ms/n1"),
            (1_090_500_001, "1090.500001ms/n1"),
            (-2_050_000, "-2.05ms/n1"),
            (0, "0ms/n1"),
        ] {
            assert_eq!(Timestamp::Wall { time_ns, writer }.to_string(), text);
        }
        let time_ns = 1_000_000;
        let count = 2;
        assert_eq!(Timestamp::Hybrid { time_ns, count, writer }.to_string(), "1ms+2/n1");
    }
}
