//! Record positions in a partitioned log.

use core::fmt;

use serde::{Deserialize, Serialize};

/// The position of a record in a partitioned log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PartitionOffset {
    /// The index of the partition.
    pub partition: u32,
    /// The zero-based offset of the record within the partition.
    pub offset: u64,
}

impl fmt::Display for PartitionOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "p{}:{}", self.partition, self.offset)
    }
}
