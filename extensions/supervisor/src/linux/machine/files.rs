//! The system calls on a machine's files.

use std::io;
use std::mem::offset_of;

use libc::*;
use rand_chacha::rand_core::Rng;
use rustix::fs::{Stat, fcntl_getfl, fstat};

use super::Machine;
use super::journal::Target;
use super::root::PROC_FILES;
use crate::START_OF_RUN;
use crate::linux::Supervisor;
use crate::linux::durations::{MILLISECOND, SECOND};
use crate::linux::io::{Transfer, is_read};
use crate::linux::outcome::{Outcome, error};
use crate::linux::synced_part::SyncedPart;
use crate::linux::sys::Descriptor;
use crate::linux::thread::{State, Thread};

/// The range of the time that a sync takes, in nanoseconds.
const SYNC_TIME: std::ops::Range<u64> = MILLISECOND..5 * MILLISECOND;
/// The entries of a process in `/proc` that do not depend on the state of the host.
const STABLE_ENTRIES: [&str; 9] =
    ["", "auxv", "cmdline", "comm", "cwd", "exe", "fd", "maps", "task"];

impl Machine {
    /// Handles the calls that do not change or wait for an open file.
    pub(in crate::linux) fn call(&self, thread: &Thread, now: u64, wall: u64) -> Option<Outcome> {
        let (number, [first, second, third, fourth, ..]) = thread.call();
        Some(match number {
            SYS_socket => self.network().create_socket(thread),
            SYS_creat => {
                let flags = (O_CREAT | O_WRONLY | O_TRUNC) as u64;
                self.open(thread, [AT_FDCWD as u64, first, flags, second], now, wall)
            }
            SYS_open => self.open(thread, [AT_FDCWD as u64, first, second, third], now, wall),
            SYS_openat => self.open(thread, [first, second, third, fourth], now, wall),
            SYS_stat | SYS_lstat | SYS_fstat => self.stat(thread, second),
            SYS_newfstatat => self.stat(thread, third),
            // Programs fall back to the older calls.
            SYS_statx | SYS_openat2 => error(ENOSYS),
            SYS_statfs | SYS_fstatfs => {
                if thread.execute() == 0 {
                    // An empty ext4 file system of 64 GiB.
                    let count = 1 << 24;
                    thread.id.write_words(
                        second,
                        &[EXT4_SUPER_MAGIC as u64, 4_096, count, count, count, count, count, 0],
                    );
                }
                Outcome::Execute
            }

            SYS_sync | SYS_syncfs => {
                self.cache().sync_all();
                Outcome::Return(0)
            }
            SYS_truncate => self.truncate_path(thread, now, wall),
            SYS_utimensat => self.change_times(thread, now, wall),
            _ => return None,
        })
    }

    /// Handles any kind of `open`, given the equivalent arguments of `openat`.
    fn open(&self, thread: &Thread, arguments: [u64; 4], now: u64, wall: u64) -> Outcome {
        let [directory, address, flags, mode] = arguments;
        let bytes = thread.id.read(address, 64);
        let path = bytes.split(|it| *it == 0).next().and_then(|it| str::from_utf8(it).ok());
        if let Some(path) = path.and_then(|it| it.strip_prefix("/proc/")) {
            let (process, entry) = path.split_once('/').unwrap_or((path, ""));
            let is_process = process.ends_with("self") || process.parse::<u32>().is_ok();
            let is_read_only = flags as c_int & O_ACCMODE == O_RDONLY;
            let redirect = |target: &str| {
                let arguments = [directory, thread.scratch(), flags, mode];
                thread.id.write(thread.scratch(), format!("{target}\0").as_bytes());
                Outcome::Return(thread.execute_instead(SYS_openat, &arguments))
            };
            // `pthread_setname_np` must succeed, although `/proc` is read-only.
            let parts = Vec::from_iter(entry.split('/'));
            let is_name = matches!(parts[..], ["comm"] | ["task", _, "comm"]);
            if is_process && is_name && !is_read_only {
                return redirect("/dev/null");
            }
            if is_process && entry.starts_with("fd/") {
                // This path cannot create a file.
                return self.open_for_change(thread, arguments, None, now, wall);
            }
            if is_process && (STABLE_ENTRIES.contains(&entry) || entry.ends_with("/comm")) {
                return Outcome::Execute;
            }
            let path = if is_process { &format!("self/{entry}") } else { path };
            let Some(position) = PROC_FILES.iter().position(|it| it.0 == path) else {
                return error(ENOENT);
            };
            return redirect(&format!("/.proc/{position}"));
        }

        let target = (flags as c_int & O_CREAT != 0)
            .then(|| self.locate_final_target(thread, [directory, address]));
        self.open_for_change(thread, arguments, target, now, wall)
    }

    /// Handles an `openat` if it truncates a file, or if it may create the entry `target`.
    fn open_for_change(
        &self,
        thread: &Thread,
        [directory, address, flags, mode]: [u64; 4],
        target: Option<io::Result<Target>>,
        now: u64,
        wall: u64,
    ) -> Outcome {
        let truncates = flags as c_int & (O_TRUNC | O_PATH) == O_TRUNC;
        if !truncates && target.is_none() {
            return Outcome::Execute;
        }
        // The kernel would discard the contents before they are in the undo log.
        let flags = flags & !(O_TRUNC as u64);
        let result = thread.execute_instead(SYS_openat, &[directory, address, flags, mode]);
        let Some(file) = thread.file(result.cast_unsigned()) else {
            return Outcome::Return(result);
        };
        if let Ok(status) = fstat(&file)
            && let Some(id) = self.file_id(status.st_dev, status.st_ino)
            && (truncates || status.st_size == 0)
        {
            self.cache().modified.insert(id, wall);
            match target {
                Some(Ok(target)) if target.inode.is_none() => {
                    self.touch_directory(&target, wall);
                    self.record_creation(target, now);
                }
                Some(Ok(target)) if target.inode == Some(status.st_ino) => (),
                // The file may have been created at a path that could not be located.
                Some(_) if id.is_on_disk() && status.st_size == 0 => self.cache().journal.commit(),
                _ => (),
            }
        }
        if truncates {
            self.truncate_opened(&file, now);
        }
        Outcome::Return(result)
    }

    /// Replaces the parts of a file's status that differ between runs.
    fn stat(&self, thread: &Thread, address: u64) -> Outcome {
        if thread.execute() == 0 {
            const TIMES: usize = offset_of!(stat, st_atime) / 8;
            let mut words: [u64; TIMES + 6] = thread.id.read_words(address);
            let [device, inode, _, mode, ..] = words;
            let file = self.file_id(device, inode);
            let modified = file.and_then(|it| self.cache().modified.get(&it).copied());
            let time = modified.unwrap_or(START_OF_RUN);
            // Interpreters compare the modification times of installed files with those in their
            // caches.
            let time = if file.is_none() && mode as mode_t & S_IFMT == S_IFREG {
                [words[TIMES + 2], words[TIMES + 3]]
            } else {
                [time / SECOND, time % SECOND]
            };
            words[TIMES..].copy_from_slice([time; 3].as_flattened());
            // A program that uses `pread`, which is not intercepted, usually asks for the size
            // first.
            let (number, [.., flags, _, _]) = thread.call();
            let is_open = number == SYS_fstat
                || number == SYS_newfstatat && flags as c_int & AT_EMPTY_PATH != 0;
            if is_open && device == self.0.device {
                self.cache().note_read(inode);
            }
            words[0] = file.map_or(device, |it| it.device);
            thread.id.write_words(address, &words);
        }
        Outcome::Execute
    }
}

impl Supervisor {
    /// Handles a call on an open file or directory. Returns `None` if the kernel executes it.
    pub(in crate::linux) fn file_call(
        &mut self,
        machine: &Machine,
        thread: &Thread,
        file: &Descriptor,
        status: &Stat,
    ) -> Option<Outcome> {
        let (number, [_, _, third, ..]) = thread.call();
        let id = machine.file_id(status.st_dev, status.st_ino)?;
        if !id.is_on_disk() {
            if !is_read(number) && !matches!(number, SYS_mmap | SYS_fsync | SYS_fdatasync) {
                machine.cache().modified.insert(id, self.clock(CLOCK_REALTIME));
            }
            return None;
        }
        if status.st_ino == machine.0.assertions && matches!(number, SYS_write | SYS_writev) {
            let bytes = Transfer::of(thread).gather(thread);
            self.assertions.extend(&bytes);
            return Some(Outcome::Return(bytes.len() as i64));
        }
        if is_read(number) || number == SYS_mmap {
            machine.cache().note_read(status.st_ino);
        }
        if is_read(number) {
            return None;
        }
        let flags = fcntl_getfl(file).ok()?.bits().cast_signed();
        match number {
            SYS_fsync | SYS_fdatasync => {
                let parts = vec![SyncedPart::whole_file(status.st_ino)];
                Some(self.wait_for_disk(State::Syncing(parts, machine.cache().writes)))
            }
            _ if flags & O_ACCMODE == O_RDONLY => None,
            SYS_mmap if third as c_int & (PROT_READ | PROT_WRITE) == PROT_READ => {
                machine.cache().map_read_only(file, status.st_ino);
                None
            }
            SYS_mmap => {
                machine.cache().map(file, status.st_ino, self.now);
                None
            }
            _ => {
                machine.cache().modified.insert(id, self.clock(CLOCK_REALTIME));
                self.write_call(machine, thread, file, status, flags)
            }
        }
    }

    pub(super) fn wait_for_disk(&mut self, state: State) -> Outcome {
        self.syncs += 1;
        let time = SYNC_TIME.start + self.entropy.next_u64() % (SYNC_TIME.end - SYNC_TIME.start);
        Outcome::Block(state, Some(time.saturating_add(self.sync_delay)))
    }
}
