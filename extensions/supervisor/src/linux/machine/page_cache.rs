//! The writes that a power loss can undo.
//!
//! Files are real, and an undo log holds the bytes that each unsynced change replaced. A kernel may
//! write a file back at any time, so forgetting a log is always a legal outcome. That bounds the
//! memory of the logs.
//!
//! Stores to a mapped file are invisible, so such a file has a copy of its durable contents
//! instead. The kernel writes mapped pages back independently and at any time, and only `msync` or
//! `fsync` waits for that (`mmap(2)`, `msync(2)`).

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};

use rand_chacha::rand_core::Rng;

use super::journal::Journal;
use super::path_of;
use super::tree::machine_path;
use super::undo::{Change, UndoLog};
use crate::linux::durations::SECOND;
use crate::{Loss, LostChange};

/// The age at which Linux starts to write dirty data back (`vm.dirty_expire_centisecs`).
const DIRTY_EXPIRY: u64 = 30 * SECOND;
/// The numbers of dirty files, and of dirty bytes in one file, that start an early writeback.
const DIRTY_FILES_MAX: usize = 128;
const DIRTY_BYTES_MAX: u64 = 256 << 20;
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
    dirty: BTreeMap<u64, UndoLog>,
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

/// The identity of a change in an undo log.
pub struct Recorded {
    inode: u64,
    number: u64,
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

    /// Restores random changed pages, and perhaps the size. `below` returns a random number below
    /// its argument.
    fn lose(&self, below: &mut impl FnMut(u64) -> u64) -> io::Result<Vec<LostChange>> {
        let loses_all = below(4) > 0;
        let mut changes = Vec::new();
        let (Some(mut current), Some(mut durable)) = (self.read(), self.durable.clone()) else {
            return Ok(changes);
        };
        if current.len() != durable.len() && below(2) == 0 {
            let removed = durable.get(current.len()..).unwrap_or_default();
            self.file.write_all_at(removed, current.len() as u64)?;
            self.file.set_len(durable.len() as u64)?;
            current.truncate(durable.len());
            changes.push(LostChange::Resize);
        }
        durable.resize(current.len(), 0);
        let mut count = 0;
        for (index, (old, new)) in durable.chunks(PAGE).zip(current.chunks(PAGE)).enumerate() {
            if old != new && (loses_all || below(2) == 0) {
                self.file.write_all_at(old, (index * PAGE) as u64)?;
                count += 1;
            }
        }
        changes.extend((count > 0).then_some(LostChange::Stores(count)));
        Ok(changes)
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
    let path = path_of(file);
    fs::set_permissions(&path, PermissionsExt::from_mode(0o600))?;
    let reopened = File::options().read(true).write(true).open(&path);
    fs::set_permissions(&path, permissions).and(reopened)
}

impl PageCache {
    /// Records a change before it is executed. Returns `None` if it needs no entry in an undo log,
    /// or if the file counts as written back because of its size or an error.
    pub fn record(&mut self, file: &File, change: Change, time: u64) -> Option<Recorded> {
        let metadata = file.metadata().ok()?;
        let (inode, size) = (metadata.ino(), metadata.len());
        if change == Change::Resize(size) || self.mapped.contains_key(&inode) {
            return None;
        }
        let previous = self.dirty.remove(&inode).filter(|log| log.bytes < DIRTY_BYTES_MAX);
        if change.destroyed(size).1 > DIRTY_BYTES_MAX {
            return None;
        }
        let mut log = previous.or_else(|| reopen(file).ok().map(UndoLog::new))?;
        let number = self.writes;
        log.push(change, size, number, time).ok()?;
        self.writes += 1;
        if self.dirty.len() == DIRTY_FILES_MAX {
            self.dirty.pop_first();
        }
        self.dirty.insert(inode, log);
        Some(Recorded { inode, number })
    }

    /// Replaces the latest change by the part of it that was executed, if any.
    pub fn revise(&mut self, Recorded { inode, number }: Recorded, executed: Option<Change>) {
        if let Some(log) = self.dirty.get_mut(&inode) {
            log.revise(number, executed);
        }
        self.dirty.retain(|_, log| log.dirty_since().is_some());
    }

    /// Starts to track a file that is mapped for writing. Its earlier changes stay unsynced.
    pub fn map(&mut self, file: &File, inode: u64, time: u64) {
        if !self.mapped.contains_key(&inode)
            && let Ok(file) = reopen(file)
        {
            let mut mapped = MappedFile { file, durable: None, time };
            mapped.durable = mapped.read();
            if let (Some(log), Some(durable)) = (self.dirty.remove(&inode), &mut mapped.durable) {
                log.rewind(durable);
                mapped.time = log.dirty_since().unwrap_or(time);
            }
            self.mapped.insert(inode, mapped);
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
        if let Some(log) = self.dirty.get_mut(&inode) {
            log.sync(end);
        }
        self.dirty.retain(|_, log| log.dirty_since().is_some());
    }

    /// Completes a program's sync of a file or a directory.
    pub fn persist(&mut self, inode: u64, end: u64) {
        self.sync(inode, end);
        self.journal.sync(inode, end);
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
        self.dirty.retain(|_, log| !log.dirty_since().is_some_and(has_expired));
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
            .filter_map(UndoLog::dirty_since)
            .chain(self.mapped.values().map(|it| it.time));
        times.chain(self.journal.dirty_since()).min().map(|it| it + DIRTY_EXPIRY)
    }

    /// Undoes a random suffix of each file's unsynced changes, the stores to random pages, and a
    /// random suffix of the directory operations.
    pub fn lose_power(&mut self, root: &File, rng: &mut impl Rng) -> io::Result<Vec<Loss>> {
        let mut below = |bound: u64| rng.next_u64() % bound.max(1);
        let mut changed = Vec::new();
        for log in std::mem::take(&mut self.dirty).into_values() {
            let changes = log.lose(&mut below)?;
            changed.push((log.file, changes));
        }
        for mapped in std::mem::take(&mut self.mapped).into_values() {
            let changes = mapped.lose(&mut below)?;
            changed.push((mapped.file, changes));
        }
        let mut losses = Vec::new();
        for (file, changes) in changed {
            let metadata = file.metadata()?;
            if metadata.nlink() == 0 {
                continue;
            }
            for change in changes {
                let path = machine_path(root, &path_of(&file))?;
                losses.push((Loss { path, change }, Some(metadata.ino())));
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
