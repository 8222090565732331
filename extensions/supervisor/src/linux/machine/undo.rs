//! The undo log of one file.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use super::mapped::Contents;
use crate::LostChange;

/// The number of bytes that a disk writes atomically.
const SECTOR: u64 = 512;

/// The effect of one system call on the contents of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Replaces or appends bytes.
    Write { offset: u64, length: u64 },
    /// Truncates or extends the file to this size.
    Resize(u64),
}

impl Change {
    /// Returns the offset and the number of the bytes that it destroys in a file of this size.
    pub fn destroyed(self, size: u64) -> (u64, u64) {
        match self {
            Change::Write { offset, length } => (offset, length.min(size.saturating_sub(offset))),
            Change::Resize(new_size) => (new_size, size.saturating_sub(new_size)),
        }
    }
}

/// A change, with the part of the file's previous state that it has replaced.
struct Undo {
    /// The position among all writes and directory operations.
    number: u64,
    time: u64,
    change: Change,
    old_size: u64,
    old_bytes: Vec<u8>,
}

impl Undo {
    fn dirty_bytes(&self) -> u64 {
        match self.change {
            Change::Write { length, .. } => length,
            Change::Resize(_) => self.old_bytes.len() as u64,
        }
    }

    fn new_size(&self) -> Option<u64> {
        if let Change::Resize(size) = self.change { Some(size) } else { None }
    }

    /// Undoes the change, except for its first `kept` bytes.
    fn apply(&self, file: &File, kept: u64) -> io::Result<()> {
        let (offset, _) = self.change.destroyed(self.old_size);
        file.write_all_at(self.old_bytes.get(kept as usize..).unwrap_or_default(), offset + kept)?;
        file.set_len(if kept == 0 { self.old_size } else { self.old_size.max(offset + kept) })
    }
}

/// A file and its unsynced changes, oldest first.
pub struct UndoLog {
    pub file: File,
    entries: Vec<Undo>,
    /// The number of bytes that the changes have written or removed.
    pub bytes: u64,
}

impl UndoLog {
    /// Creates an empty log. The file must be open for reading and writing.
    pub const fn new(file: File) -> UndoLog {
        UndoLog { file, entries: Vec::new(), bytes: 0 }
    }

    /// Returns the time of the oldest change.
    pub fn dirty_since(&self) -> Option<u64> {
        self.entries.first().map(|undo| undo.time)
    }

    /// Records a change before it is executed.
    pub fn push(
        &mut self,
        change: Change,
        old_size: u64,
        number: u64,
        time: u64,
    ) -> io::Result<()> {
        let (offset, length) = change.destroyed(old_size);
        let mut old_bytes = vec![0; length as usize];
        self.file.read_exact_at(&mut old_bytes, offset)?;
        let undo = Undo { number, time, change, old_size, old_bytes };
        self.bytes += undo.dirty_bytes();
        self.entries.push(undo);
        Ok(())
    }

    /// Replaces the change with this number by the part of it that was executed, if any.
    pub fn revise(&mut self, number: u64, executed: Option<Change>) {
        let Some(mut undo) = self.entries.pop_if(|undo| undo.number == number) else {
            return;
        };
        self.bytes -= undo.dirty_bytes();
        if let Some(change) = executed {
            undo.change = change;
            undo.old_bytes.truncate(change.destroyed(undo.old_size).1 as usize);
            self.bytes += undo.dirty_bytes();
            self.entries.push(undo);
        }
    }

    /// Forgets the changes whose numbers are below `end`.
    pub fn sync(&mut self, end: u64) {
        self.entries.retain(|undo| undo.number >= end);
    }

    /// Turns a copy of the file's contents into its contents before all changes.
    pub fn rewind(&self, contents: &mut Contents) {
        for undo in self.entries.iter().rev() {
            contents.resize(undo.old_size);
            contents.write(undo.change.destroyed(undo.old_size).0, &undo.old_bytes);
        }
    }

    /// Undoes a random suffix of the changes. The first lost write may be torn at a sector boundary.
    /// `below` returns a random number below its argument.
    pub fn lose(&self, below: &mut impl FnMut(u64) -> u64) -> io::Result<Vec<LostChange>> {
        // A journal can commit a new size before any data. The states in which it has done so are
        // the most harmful ones: a file is empty after a truncation, or has zeros instead of an
        // append that preceded its extension.
        let last_size = self.entries.iter().rev().find_map(Undo::new_size);
        let committed_size = last_size.filter(|_| below(2) == 0);
        let is_truncation = |undo: &Undo| undo.new_size().is_some_and(|size| size < undo.old_size);
        let last_truncation = committed_size.and(self.entries.iter().rposition(is_truncation));
        let at_risk = &self.entries[last_truncation.map_or(0, |index| index + 1)..];
        let lost = &at_risk[(below(2) * below(at_risk.len() as u64 + 1)) as usize..];

        let mut lost_bytes = 0;
        for (index, undo) in lost.iter().enumerate().rev() {
            let mut kept = 0;
            if let Change::Write { offset, length } = undo.change {
                let tear = offset + u64::from(index == 0) * below(2) * below(length);
                kept = (tear / SECTOR * SECTOR).saturating_sub(offset);
                lost_bytes += length - kept;
            }
            undo.apply(&self.file, kept)?;
        }

        let mut changes = Vec::new();
        if lost.iter().any(|undo| undo.new_size().is_some()) {
            match committed_size {
                Some(size) => self.file.set_len(size)?,
                None => changes.push(LostChange::Resize),
            }
        }
        changes.extend((lost_bytes > 0).then_some(LostChange::Writes(lost_bytes)));
        Ok(changes)
    }
}
