//! The writes that a power loss can undo.
//!
//! Files are real, and an undo log holds the bytes that each unsynced write replaced. A kernel may
//! write a file back at any time, so forgetting a log is always a legal outcome. Every change that
//! the log cannot represent does that.
//!
//! Stores to a mapped file are invisible, so such a file has a copy of its durable contents
//! instead. The kernel writes mapped pages back independently and at any time, and only `msync` or
//! `fsync` waits for that (`mmap(2)`, `msync(2)`).

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};

use rand_chacha::rand_core::Rng;

use super::journal::Journal;
use super::path_of;
use super::tree::machine_path;
use crate::linux::durations::SECOND;
use crate::linux::io::TRANSFER_MAX;
use crate::{Loss, LostChange};

/// The age at which Linux starts to write dirty data back (`vm.dirty_expire_centisecs`).
const DIRTY_EXPIRY: u64 = 30 * SECOND;
/// The numbers of dirty files, and of dirty bytes in one file, that start an early writeback.
const DIRTY_FILES_MAX: usize = 128;
const DIRTY_BYTES_MAX: u64 = 256 << 20;
/// The number of bytes that a disk writes atomically.
const SECTOR: u64 = 512;
const PAGE: usize = 4_096;
/// The size of the largest mapped file whose stores can be lost. Each sync copies the file.
const MAPPED_BYTES_MAX: u64 = 64 << 20;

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

#[derive(Default)]
pub struct PageCache {
    /// The files with unsynced writes, by inode.
    dirty: BTreeMap<u64, DirtyFile>,
    /// The files that have been mapped for writing.
    mapped: BTreeMap<u64, MappedFile>,
    pub journal: Journal,
    /// The losses of the files that no program has read since, by inode.
    unread_losses: BTreeMap<u64, Loss>,
    /// The losses of the files that a program has just read.
    pub read_losses: Vec<Loss>,
    /// The wall-clock time of each file's last write.
    pub modified: BTreeMap<FileId, u64>,
    /// The number of writes and directory operations so far.
    pub writes: u64,
}

struct DirtyFile {
    file: File,
    log: VecDeque<Undo>,
    bytes: u64,
}

struct MappedFile {
    file: File,
    /// The durable contents, unless the file is too large.
    durable: Option<Vec<u8>>,
    /// The time of the last writeback.
    time: u64,
}

impl MappedFile {
    fn read(&self) -> Option<Vec<u8>> {
        let mut bytes = vec![
            0;
            Some(self.file.metadata().ok()?.len()).filter(|it| *it <= MAPPED_BYTES_MAX)?
                as usize
        ];
        self.file.read_exact_at(&mut bytes, 0).ok().map(|()| bytes)
    }

    /// Restores the changed pages that `is_lost` selects, and returns their number.
    fn revert(self, mut is_lost: impl FnMut() -> bool) -> io::Result<(File, u64)> {
        let mut count = 0;
        let (current, mut durable) = self.read().zip(self.durable).unwrap_or_default();
        durable.resize(current.len(), 0);
        for (index, (old, new)) in durable.chunks(PAGE).zip(current.chunks(PAGE)).enumerate() {
            if old != new && is_lost() {
                self.file.write_all_at(old, (index * PAGE) as u64)?;
                count += 1;
            }
        }
        Ok((self.file, count))
    }
}

/// Opens a program's file again, because its descriptor may be write-only, may append, and may hold
/// a lock.
#[expect(
    clippy::disallowed_methods,
    reason = "the file belongs to a machine's private file system"
)]
pub fn reopen(file: &File) -> io::Result<File> {
    let permissions = file.metadata()?.permissions();
    file.set_permissions(PermissionsExt::from_mode(0o600))?;
    let reopened = File::options().read(true).write(true).open(path_of(file));
    file.set_permissions(permissions).and(reopened)
}

struct Undo {
    number: u64,
    time: u64,
    offset: u64,
    length: u64,
    old_size: u64,
    old_bytes: Vec<u8>,
}

impl PageCache {
    /// Records a write before it is executed.
    pub fn record(&mut self, file: &File, offset: u64, length: u64, time: u64) -> io::Result<()> {
        let metadata = file.metadata()?;
        let inode = metadata.ino();
        let old_size = metadata.len();
        let previous = self.dirty.remove(&inode).filter(|it| it.bytes < DIRTY_BYTES_MAX);
        if length > TRANSFER_MAX || self.mapped.contains_key(&inode) {
            return Ok(());
        }
        let mut dirty = match previous {
            Some(dirty) => dirty,
            None => DirtyFile { file: reopen(file)?, log: VecDeque::new(), bytes: 0 },
        };
        let mut old_bytes = vec![0; length.min(old_size.saturating_sub(offset)) as usize];
        dirty.file.read_exact_at(&mut old_bytes, offset)?;
        dirty.log.push_back(Undo {
            number: self.writes,
            time,
            offset,
            length,
            old_size,
            old_bytes,
        });
        dirty.bytes += length;
        self.writes += 1;
        if self.dirty.len() == DIRTY_FILES_MAX {
            self.dirty.pop_first();
        }
        self.dirty.insert(inode, dirty);
        Ok(())
    }

    /// Extends a file durably. An earlier append that is lost then leaves zeros.
    pub fn extend(&mut self, file: &File, inode: u64, size: u64) -> io::Result<()> {
        file.set_len(size)?;
        for undo in self.dirty.get_mut(&inode).into_iter().flat_map(|it| &mut it.log) {
            undo.old_bytes.resize(undo.length as usize, 0);
            undo.old_size = size;
        }
        Ok(())
    }

    /// Starts to track a file that is mapped for writing.
    pub fn map(&mut self, file: &File, inode: u64, time: u64) {
        if !self.mapped.contains_key(&inode)
            && let Ok(file) = reopen(file)
        {
            self.mapped.insert(inode, MappedFile { file, durable: None, time });
            self.sync(inode, u64::MAX);
        }
    }

    /// Returns whether a mapped file is too large to lose stores.
    pub fn has_untracked_mappings(&self) -> bool {
        self.mapped.values().any(|it| it.durable.is_none() || it.read().is_none())
    }

    /// Records that a program reads a file.
    pub fn note_read(&mut self, inode: u64) {
        self.read_losses.extend(self.unread_losses.remove(&inode));
    }

    /// Makes the stores to a file durable, and the writes whose numbers are below `end`.
    pub fn sync(&mut self, inode: u64, end: u64) {
        if let Some(mapped) = self.mapped.get_mut(&inode) {
            mapped.durable = mapped.read();
        }
        if let Some(dirty) = self.dirty.get_mut(&inode) {
            dirty.log.retain(|it| it.number >= end);
        }
        self.dirty.retain(|_, it| !it.log.is_empty());
    }

    /// Completes a program's sync of a file or a directory.
    pub fn persist(&mut self, inode: u64, end: u64) {
        self.sync(inode, end);
        self.journal.sync(inode, end);
    }

    /// Records that a file has been created or truncated at this wall-clock time, which is durable.
    pub fn truncate(&mut self, file: FileId, time: u64) {
        self.modified.insert(file, time);
        if file.is_on_disk() {
            self.persist(file.inode, u64::MAX);
        }
    }

    pub fn sync_all(&mut self) {
        self.dirty.clear();
        self.journal.commit();
        self.mapped.values_mut().for_each(|it| it.durable = it.read());
    }

    /// Writes back the changes that are older than `DIRTY_EXPIRY`, and returns the time of the next
    /// writeback.
    pub fn write_back(&mut self, now: u64) -> Option<u64> {
        let has_expired = |time: u64| time + DIRTY_EXPIRY <= now;
        self.dirty.retain(|_, it| !has_expired(it.log[0].time));
        if self.journal.dirty_since().is_some_and(has_expired) {
            self.journal.commit();
        }
        self.mapped.retain(|_, it| {
            if !has_expired(it.time) {
                return true;
            }
            it.durable = it.read();
            it.time = now;
            it.file.metadata().is_ok_and(|it| it.nlink() > 0)
        });
        let times = self
            .dirty
            .values()
            .map(|it| it.log[0].time)
            .chain(self.mapped.values().map(|it| it.time));
        times.chain(self.journal.dirty_since()).min().map(|it| it + DIRTY_EXPIRY)
    }

    /// Undoes a random suffix of each file's unsynced writes, the stores to random pages, and a
    /// random suffix of the directory operations. The first lost write may be torn at a sector
    /// boundary.
    pub fn lose_power(&mut self, root: &File, rng: &mut impl Rng) -> io::Result<Vec<Loss>> {
        let mut below = |bound: u64| rng.next_u64() % bound.max(1);
        let mut changed = Vec::new();
        for DirtyFile { file, log, .. } in std::mem::take(&mut self.dirty).into_values() {
            let kept = below(2) * below(log.len() as u64 + 1);
            let mut bytes = 0;
            for (index, undo) in log.iter().skip(kept as usize).enumerate().rev() {
                let tear = undo.offset + u64::from(index == 0) * below(2) * below(undo.length);
                let start = undo.offset.max(tear / SECTOR * SECTOR);
                let prefix = start - undo.offset;
                file.write_all_at(
                    undo.old_bytes.get(prefix as usize..).unwrap_or_default(),
                    start,
                )?;
                file.set_len(if prefix == 0 { undo.old_size } else { undo.old_size.max(start) })?;
                bytes += undo.length - prefix;
            }
            changed.extend((bytes > 0).then_some((file, LostChange::Writes(bytes))));
        }
        for mapped in std::mem::take(&mut self.mapped).into_values() {
            let loses_all = below(4) > 0;
            let (file, pages) = mapped.revert(|| loses_all || below(2) == 0)?;
            changed.extend((pages > 0).then_some((file, LostChange::Stores(pages))));
        }
        let mut losses = Vec::new();
        for (file, change) in changed {
            let metadata = file.metadata()?;
            if metadata.nlink() > 0 {
                losses.push((
                    Loss { path: machine_path(root, &path_of(&file))?, change },
                    Some(metadata.ino()),
                ));
            }
        }
        // Losing the files themselves would usually hide the damage to their contents.
        let kept = [0, below(self.journal.len() + 1), self.journal.len()][below(3) as usize];
        let mut copies = BTreeMap::new();
        losses.extend(self.journal.undo(root, kept, &mut copies));
        for (inode, copy) in copies {
            if let Some(time) = self.modified.remove(&FileId::on_disk(inode)) {
                self.modified.insert(FileId::on_disk(copy.metadata()?.ino()), time);
            }
        }
        self.unread_losses
            .extend(losses.iter().filter_map(|(loss, inode)| Some(((*inode)?, loss.clone()))));
        Ok(losses.into_iter().map(|it| it.0).collect())
    }
}
