//! The identity of a file.

/// A file of a machine, by the numbers that its programs see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileId {
    pub device: u64,
    pub inode: u64,
}

impl FileId {
    /// The device number of the disk. Those of the volatile file systems follow it.
    pub const DISK: u64 = 1;

    pub const fn on_disk(inode: u64) -> FileId {
        FileId { device: FileId::DISK, inode }
    }

    pub const fn is_on_disk(self) -> bool {
        self.device == FileId::DISK
    }
}
