//! The extent of a sync.

use std::ops::Range;

/// The offsets of a whole file.
pub const WHOLE_FILE: Range<u64> = 0..i64::MAX.cast_unsigned();

/// The part of a file that a sync covers.
#[derive(Clone, Debug)]
pub struct SyncedPart {
    pub inode: u64,
    pub offsets: Range<u64>,
}

impl SyncedPart {
    pub const fn whole_file(inode: u64) -> SyncedPart {
        SyncedPart { inode, offsets: WHOLE_FILE }
    }
}
