//! The system calls that change the permissions or the times of a file. The journal can undo them.

use std::os::unix::fs::MetadataExt;

use libc::*;

use super::Machine;
use super::journal::Saved;
use crate::LostChange;
use crate::linux::durations::SECOND;
use crate::linux::outcome::Outcome;
use crate::linux::thread::Thread;

impl Machine {
    /// Executes any kind of `chmod`.
    pub(in crate::linux) fn change_permissions(&self, thread: &Thread, now: u64) {
        let (number, [first, second, ..]) = thread.call();
        let path = match number {
            SYS_chmod => [AT_FDCWD as u64, first],
            SYS_fchmod => [first, 0],
            _ => [first, second],
        };
        let Ok(target) = self.locate_final_target(thread, path) else { return };
        let Some(before) = target.permissions() else { return };
        if thread.execute() == 0 && target.permissions().is_some_and(|after| after != before) {
            let saved = Saved::Permissions(before);
            self.record_attribute(LostChange::Permissions, target, saved, now);
        }
    }

    /// Executes `utimensat`. With a null path, the file is the descriptor itself.
    pub(super) fn change_times(&self, thread: &Thread, now: u64, wall: u64) -> Outcome {
        let (_, [descriptor, path, times, flags, ..]) = thread.call();
        let [_, _, seconds, fraction] = thread.id.read_words(times);
        let time = match fraction.cast_signed() {
            UTIME_OMIT => return Outcome::Execute,
            _ if times == 0 => wall,
            UTIME_NOW => wall,
            _ => seconds.saturating_mul(SECOND).saturating_add(fraction),
        };
        let result = thread.execute();
        let found = match path {
            0 => thread.execute_next(SYS_fstat, &[descriptor, thread.scratch()]),
            _ => thread.execute_next(SYS_newfstatat, &[descriptor, path, thread.scratch(), flags]),
        };
        let [device, inode] = thread.id.read_words(thread.scratch());
        if result >= 0
            && found == 0
            && let Some(file) = self.file_id(device, inode)
        {
            let before = self.cache().modified.insert(file, time);
            if let Ok(target) = self.locate_final_target(thread, [descriptor, path])
                && target.metadata().is_ok_and(|metadata| metadata.ino() == inode)
            {
                self.record_attribute(LostChange::Times, target, Saved::Time(file, before), now);
            }
        }
        Outcome::Return(result)
    }
}
