//! Version vector: the set of writes that a version of a replicated object reflects.
//!
//! A version vector has the same representation as a vector clock, but it is incremented only on a
//! write, not when a version is received. Version A is therefore older than version B if and only
//! if the writer of B had seen A. Concurrent versions conflict, and neither may be discarded.
//!
//! * Source: Parker et al., *Detection of Mutual Inconsistency in Distributed Systems* (1983).
//! * Cost: one integer for each process that has ever written.
//! * Limitations: concurrent writes by two clients through the same process appear to be
//!   sequential.

use core::cmp::Ordering;

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

use super::vector::VectorTime;

/// The number of known writes per process.
#[payload]
#[derive(Default, Display)]
pub struct VersionVector(VectorTime);

impl VersionVector {
    /// Creates a version vector with no writes.
    #[must_use]
    pub const fn new() -> Self {
        VersionVector(VectorTime::new())
    }

    /// Records a write by `node`.
    pub fn record_write(&mut self, node: NodeId) {
        self.0.increment(node);
    }

    /// Adds all writes that `other` contains.
    pub fn merge(&mut self, other: &VersionVector) {
        self.0.merge(&other.0);
    }

    /// Compares two versions. Returns `None` if they are concurrent, that is, if each contains a
    /// write that the other lacks.
    #[must_use]
    pub fn compare(&self, other: &VersionVector) -> Option<Ordering> {
        self.0.compare(&other.0)
    }

    /// Returns whether the entries are sorted and unique, as they are for every correct process.
    /// Comparisons of malformed vectors are meaningless.
    #[must_use]
    pub fn is_well_formed(&self) -> bool {
        self.0.is_well_formed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn distinguishes_ordered_from_concurrent_versions() {
        let version = |writes: &[u32]| {
            let mut version = VersionVector::new();
            writes.iter().for_each(|node| version.record_write(NodeId(*node)));
            version
        };
        let a = version(&[1]);
        let ab = version(&[1, 2]);
        let aab = version(&[2, 1, 1]);
        assert_eq!(a.compare(&ab), Some(Ordering::Less));
        assert_eq!(aab.compare(&ab), Some(Ordering::Greater));
        assert_eq!(version(&[2]).compare(&a), None);
        let mut merged = version(&[1, 1]);
        merged.merge(&ab);
        assert_eq!(merged.compare(&aab), Some(Ordering::Equal));
        assert_eq!(merged.to_string(), "[n1:2, n2:1]");
    }
}
