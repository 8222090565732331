//! Record positions in a partitioned log.

use macros::payload;

/// The position of a record in a partitioned log.
#[payload(Copy)]
#[display("p{partition}:{offset}")]
pub struct PartitionOffset {
    /// The index of the partition.
    pub partition: u32,
    /// The zero-based offset of the record within the partition.
    pub offset: u64,
}
