//! The writes that a power loss can undo.
//!
//! Files are real, and an undo log holds the bytes that each unsynced change replaced. A kernel may
//! write a file back at any time, so forgetting a log is always a legal outcome. That bounds the
//! memory of the logs.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};

use rand_chacha::rand_core::Rng;

use super::file_id::FileId;
use super::journal::Journal;
use super::mapped::MappedFile;
use super::path_of;
use super::tree::machine_path;
use super::undo::{Change, UndoLog};
use crate::Loss;
use crate::linux::durations::SECOND;
use crate::linux::synced_part::{SyncedPart, WHOLE_FILE};

/// The age at which Linux starts to write dirty data back (`vm.dirty_expire_centisecs`).
const DIRTY_EXPIRY: u64 = 30 * SECOND;
/// The numbers of dirty files, and of dirty bytes in one file, that start an early writeback.
const DIRTY_FILES_MAX: usize = 128;
const DIRTY_BYTES_MAX: u64 = 256 << 20;

#[derive(Default)]
pub struct PageCache {
    /// The files with unsynced writes, by inode.
    dirty: BTreeMap<u64, UndoLog>,
    /// The files that have been mapped for writing.
    mapped: BTreeMap<u64, MappedFile>,
    /// The files whose mappings `mprotect` could make writable.
    pub read_only_mappings: BTreeMap<u64, File>,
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

fn has_name(file: &File) -> bool {
    file.metadata().is_ok_and(|metadata| metadata.nlink() > 0)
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
            && let Ok(mut mapped) = reopen(file).and_then(|file| MappedFile::new(file, time))
        {
            if let Some(log) = self.dirty.remove(&inode) {
                log.rewind(&mut mapped.durable);
                mapped.time = log.dirty_since().unwrap_or(time);
            }
            self.mapped.insert(inode, mapped);
        }
    }

    /// Remembers a file that is open for writing, and mapped only for reading.
    pub fn map_read_only(&mut self, file: &File, inode: u64) {
        self.read_only_mappings.retain(|_, file| has_name(file));
        self.read_only_mappings.extend(reopen(file).map(|file| (inode, file)));
    }

    /// Records that a program reads a file.
    pub fn note_read(&mut self, inode: u64) {
        self.read_losses.extend(self.unread_losses.remove(&inode));
    }

    /// Makes the stores to a part of a file durable, and the writes whose numbers are below `end`.
    pub fn sync(&mut self, SyncedPart { inode, offsets }: SyncedPart, end: u64) {
        if self.mapped.get_mut(&inode).is_some_and(|mapped| mapped.sync(offsets).is_err()) {
            self.mapped.remove(&inode);
        }
        if let Some(log) = self.dirty.get_mut(&inode) {
            log.sync(end);
        }
        self.dirty.retain(|_, log| log.dirty_since().is_some());
    }

    /// Completes a program's sync of a file or a directory.
    pub fn persist(&mut self, part: SyncedPart, end: u64) {
        self.journal.sync(part.inode, end);
        self.sync(part, end);
    }

    pub fn sync_all(&mut self) {
        self.dirty.clear();
        self.journal.commit();
        self.mapped.retain(|_, mapped| mapped.sync(WHOLE_FILE).is_ok());
    }

    /// Writes back the changes that are older than `DIRTY_EXPIRY`, and returns the time of the next
    /// writeback.
    pub fn write_back(&mut self, now: u64) -> Option<u64> {
        let has_expired = |time: u64| time + DIRTY_EXPIRY <= now;
        self.dirty.retain(|_, log| !log.dirty_since().is_some_and(has_expired));
        if self.journal.dirty_since().is_some_and(has_expired) {
            self.journal.commit();
        }
        self.mapped.retain(|_, mapped| {
            if !has_expired(mapped.time) {
                return true;
            }
            mapped.time = now;
            has_name(&mapped.file) && mapped.sync(WHOLE_FILE).is_ok()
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
        self.read_only_mappings.clear();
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
        losses.extend(self.journal.undo(root, kept, &mut copies, &mut self.modified));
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
