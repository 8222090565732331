//! The system calls that change the contents or the size of a file on a machine's disk. None of
//! them syncs the file, unless a flag requests that.
//!
//! The disk is a `tmpfs`, which rejects `FICLONE` and the other modes of `fallocate`. Asynchronous
//! I/O is unsupported.

use std::fs::File;
use std::os::unix::fs::{FileTypeExt, MetadataExt};

use libc::*;
use rustix::fs::{Stat, tell};
use rustix::io::ioctl_fionread;

use super::page_cache::reopen;
use super::undo::Change;
use super::{FileId, Machine};
use crate::linux::Supervisor;
use crate::linux::io::Transfer;
use crate::linux::outcome::{Outcome, error};
use crate::linux::synced_part::SyncedPart;
use crate::linux::sys::Descriptor;
use crate::linux::thread::{State, Thread};

/// Maximum number of bytes that Linux transfers in one call (`write(2)`).
const WRITE_MAX: u64 = 0x7fff_f000;

impl Supervisor {
    /// Handles a call on a file that is open for writing, with these status flags. Returns `None` if
    /// the kernel executes it.
    pub(super) fn write_call(
        &mut self,
        machine: &Machine,
        thread: &Thread,
        file: &Descriptor,
        status: &Stat,
        flags: c_int,
    ) -> Option<Outcome> {
        let (number, [_, second, third, fourth, _, sixth]) = thread.call();
        let size = status.st_size.cast_unsigned();
        let flags = if number == SYS_pwritev2 { apply_call_flags(flags, sixth) } else { flags };
        let is_durable = flags & O_DSYNC != 0;
        let position = |offset: Option<u64>| match offset {
            _ if flags & O_APPEND != 0 => Some(size),
            Some(offset) => Some(offset),
            None => tell(file).ok(),
        };
        let write = |offset: Option<u64>| {
            let length = Transfer::of(thread).length().min(WRITE_MAX);
            Some(Change::Write { offset: position(offset)?, length })
        };
        let copy = |source: u64, offset_address: u64, count: u64| {
            let offset = (offset_address != 0).then(|| thread.id.read_word(offset_address));
            let length = machine.prepare_copy(&thread.file(source)?, count)?;
            Some(Change::Write { offset: position(offset)?, length })
        };
        let change = match (number, second as c_int) {
            (SYS_write | SYS_writev, _) => write(None)?,
            (SYS_pwritev2, _) if fourth == u64::MAX => write(None)?,
            (SYS_pwrite64 | SYS_pwritev | SYS_pwritev2, _) => write(Some(fourth))?,
            (SYS_sendfile, _) => copy(second, 0, fourth)?,
            (SYS_splice | SYS_copy_file_range, _) => {
                let [source, _, _, offset_address, count, _] = thread.call().1;
                copy(source, offset_address, count)?
            }
            (SYS_ftruncate, _) => {
                machine.change(file, Change::Resize(second), self.now, || thread.execute());
                return Some(Outcome::Execute);
            }
            // Preallocated blocks would occupy real memory.
            (SYS_fallocate, FALLOC_FL_KEEP_SIZE) => return Some(Outcome::Return(0)),
            (SYS_fallocate, 0) => {
                let size = size.max(third.saturating_add(fourth));
                return machine.resize(file, size, self.now).then_some(Outcome::Return(0));
            }
            (SYS_fallocate, mode) if mode == FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE => {
                let length = fourth.min(size.saturating_sub(third));
                let hole = Change::Write { offset: third, length };
                machine.change(file, hole, self.now, || match thread.execute() {
                    0 => length.cast_signed(),
                    failure => failure,
                });
                return Some(Outcome::Execute);
            }
            _ => return None,
        };
        // An ordinary write is frequent and has its full length, so its result is not worth a stop.
        if !is_durable && matches!(number, SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev) {
            machine.cache().record(file, change, self.now);
            return None;
        }
        if !is_durable {
            machine.change(file, change, self.now, || thread.execute());
            return Some(Outcome::Execute);
        }
        if thread.execute() <= 0 {
            return Some(Outcome::Execute);
        }
        machine.cache().persist(SyncedPart::whole_file(status.st_ino), u64::MAX);
        Some(self.wait_for_disk(State::Throttled))
    }
}

impl Machine {
    /// Handles `truncate`.
    pub(super) fn truncate_path(&self, thread: &Thread, now: u64, wall: u64) -> Outcome {
        let (number, [path, size, ..]) = thread.call();
        // Closing any other kind of descriptor would release the program's locks on the file.
        let descriptor = thread.execute_instead(SYS_open, &[path, O_PATH as u64]);
        if descriptor < 0 {
            return Outcome::Return(descriptor);
        }
        let file = thread.file(descriptor.cast_unsigned());
        thread.execute_next(SYS_close, &[descriptor.cast_unsigned()]);
        let Some(file) = file else {
            return error(EMFILE);
        };
        let id = self.regular_file_id(&file);
        let execute = || thread.execute_next(number, &[path, size]);
        let result = if id.is_some_and(FileId::is_on_disk) {
            self.change(&file, Change::Resize(size), now, execute)
        } else {
            execute()
        };
        self.cache().modified.extend(id.filter(|_| result == 0).map(|id| (id, wall)));
        Outcome::Return(result)
    }

    /// Empties a file that a program has opened with `O_TRUNC`.
    pub(super) fn truncate_opened(&self, file: &File, now: u64) {
        if self.regular_file_id(file).is_some_and(FileId::is_on_disk) {
            // Linux also truncates a file that is opened only for reading.
            if let Ok(file) = reopen(file) {
                self.resize(&file, 0, now);
            }
        } else {
            // The flag has no effect on a pipe or a device, for which this call fails.
            let _ = file.set_len(0);
        }
    }

    fn regular_file_id(&self, file: &File) -> Option<FileId> {
        let metadata = file.metadata().ok().filter(|metadata| metadata.is_file())?;
        self.file_id(metadata.dev(), metadata.ino())
    }

    /// Sets the size of a file on the disk, and returns whether that succeeded.
    fn resize(&self, file: &File, size: u64, now: u64) -> bool {
        let execute = || if file.set_len(size).is_ok() { 0 } else { -1 };
        self.change(file, Change::Resize(size), now, execute) == 0
    }

    /// Makes an undoable change of a file on the disk, and returns the result of `execute`. That is
    /// negative after a failure. For a write, it is otherwise the number of bytes.
    fn change(&self, file: &File, change: Change, now: u64, execute: impl FnOnce() -> i64) -> i64 {
        let recorded = self.cache().record(file, change, now);
        let result = execute();
        let executed = match change {
            Change::Write { offset, .. } => {
                (result > 0).then_some(Change::Write { offset, length: result.cast_unsigned() })
            }
            Change::Resize(_) => (result == 0).then_some(change),
        };
        if let Some(recorded) = recorded {
            self.cache().revise(recorded, executed);
        }
        result
    }

    /// Notes that a program reads the source of a copy, and returns the maximum length of the copy.
    /// Returns `None` for an empty pipe, from which the call copies nothing and may block.
    fn prepare_copy(&self, source: &Descriptor, count: u64) -> Option<u64> {
        let metadata = source.metadata().ok()?;
        let available = if metadata.file_type().is_fifo() {
            ioctl_fionread(source).ok().filter(|length| *length > 0)?
        } else if self.regular_file_id(source).is_some() {
            metadata.len()
        } else {
            WRITE_MAX
        };
        if metadata.dev() == self.0.device {
            self.cache().note_read(metadata.ino());
        }
        Some(count.min(available))
    }
}

/// Returns the status flags that are equivalent to those of a file and those of one `pwritev2`.
const fn apply_call_flags(mut flags: c_int, call_flags: u64) -> c_int {
    let call_flags = call_flags as c_int;
    if call_flags & (RWF_DSYNC | RWF_SYNC) != 0 {
        flags |= O_DSYNC;
    }
    if call_flags & RWF_APPEND != 0 {
        flags |= O_APPEND;
    }
    if call_flags & RWF_NOAPPEND != 0 {
        flags &= !O_APPEND;
    }
    flags
}
