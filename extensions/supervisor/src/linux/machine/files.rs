//! The system calls on a machine's files.

use std::mem::offset_of;

use libc::*;
use rand_chacha::rand_core::Rng;
use rustix::fs::{Stat, fcntl_getfl, fstat, tell};

use super::journal::Target;
use super::root::PROC_FILES;
use super::{FileId, Machine, PageCache};
use crate::START_OF_RUN;
use crate::linux::Supervisor;
use crate::linux::durations::{MILLISECOND, SECOND};
use crate::linux::io::{Transfer, is_read};
use crate::linux::outcome::{Outcome, error};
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
        let (number, [first, second, third, ..]) = thread.call();
        Some(match number {
            SYS_socket => self.network().create_socket(thread),
            SYS_open => self.open(thread, 0, now, wall),
            SYS_openat => self.open(thread, 1, now, wall),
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

            SYS_sync | SYS_syncfs | SYS_msync => {
                self.cache().sync_all();
                Outcome::Return(0)
            }
            SYS_truncate | SYS_creat => {
                // The directory entry of `creat` is not recorded.
                if number == SYS_creat {
                    self.cache().journal.commit();
                }
                self.change_file(thread, [AT_FDCWD as u64, first], |cache, file| {
                    cache.truncate(file, wall)
                })
            }
            SYS_mknod | SYS_mknodat => {
                self.0.has_fifos.set(true);
                Outcome::Execute
            }
            SYS_utimensat => {
                let [_, _, seconds, fraction] = thread.id.read_words(third);
                let time = match fraction.cast_signed() {
                    UTIME_OMIT => None,
                    _ if third == 0 => Some(wall),
                    UTIME_NOW => Some(wall),
                    _ => Some(seconds.saturating_mul(SECOND).saturating_add(fraction)),
                };
                self.change_file(thread, [first, second], |cache, file| {
                    cache.modified.extend(time.map(|it| (file, it)))
                })
            }
            _ => return None,
        })
    }

    /// Executes a call, and passes its file to `update`. With a null path, the file is
    /// the descriptor itself.
    fn change_file(
        &self,
        thread: &Thread,
        [descriptor, path]: [u64; 2],
        update: impl FnOnce(&mut PageCache, FileId),
    ) -> Outcome {
        let result = thread.execute();
        let found = match path {
            0 => thread.execute_next(SYS_fstat, &[descriptor, thread.scratch()]),
            _ => thread.execute_next(SYS_newfstatat, &[descriptor, path, thread.scratch(), 0]),
        };
        let [device, inode] = thread.id.read_words(thread.scratch());
        if result >= 0
            && found == 0
            && let Some(file) = self.file_id(device, inode)
        {
            update(&mut self.cache(), file);
        }
        Outcome::Return(result)
    }

    /// Handles an `open` whose path is the argument at `index`.
    fn open(&self, thread: &Thread, index: usize, now: u64, wall: u64) -> Outcome {
        let (number, mut arguments) = thread.call();
        let bytes = thread.id.read(arguments[index], 64);
        let path = bytes.split(|it| *it == 0).next().and_then(|it| str::from_utf8(it).ok());
        if let Some(path) = path.and_then(|it| it.strip_prefix("/proc/")) {
            let (directory, entry) = path.split_once('/').unwrap_or((path, ""));
            let is_process = directory.ends_with("self") || directory.parse::<u32>().is_ok();
            let is_read_only = arguments[index + 1] as c_int & O_ACCMODE == O_RDONLY;
            let mut redirect = |target: &str| {
                arguments[index] = thread.scratch();
                thread.id.write(thread.scratch(), format!("{target}\0").as_bytes());
                Outcome::Return(thread.execute_instead(number, &arguments))
            };
            // `pthread_setname_np` must succeed, although `/proc` is read-only.
            let parts = Vec::from_iter(entry.split('/'));
            let is_name = matches!(parts[..], ["comm"] | ["task", _, "comm"]);
            if is_process && is_name && !is_read_only {
                return redirect("/dev/null");
            }
            if is_process
                && (STABLE_ENTRIES.contains(&entry)
                    || entry.starts_with("fd/")
                    || entry.ends_with("/comm"))
            {
                return Outcome::Execute;
            }
            let path = if is_process { &format!("self/{entry}") } else { path };
            let Some(position) = PROC_FILES.iter().position(|it| it.0 == path) else {
                return error(ENOENT);
            };
            return redirect(&format!("/.proc/{position}"));
        }

        let flags = arguments[index + 1] as c_int;
        let directory = if index == 0 { AT_FDCWD as u64 } else { arguments[0] };
        let target =
            (flags & O_CREAT != 0).then(|| self.locate(thread, [directory, arguments[index]]));
        if flags & (O_CREAT | O_TRUNC) != 0
            && let Some(Ok(status)) = thread.file(thread.execute().cast_unsigned()).map(fstat)
            && let Some(file) = self.file_id(status.st_dev, status.st_ino)
            && status.st_size == 0
        {
            self.cache().truncate(file, wall);
            if let Some(Ok(target @ Target { inode: None, .. })) = &target {
                self.touch_directory(target, wall);
            }
            if let Some(target) = target
                && file.is_on_disk()
            {
                match target {
                    Ok(target) if target.inode.is_none() => self.record_creation(target, now),
                    Ok(Target { inode, .. }) if inode == Some(status.st_ino) => (),
                    // The path may lead through a symbolic link.
                    _ => self.cache().journal.commit(),
                }
            }
        }
        Outcome::Execute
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
        let (number, [_, second, third, fourth, ..]) = thread.call();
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
        let mut cache = machine.cache();
        let inode = status.st_ino;
        let size = status.st_size.cast_unsigned();
        let flags = fcntl_getfl(file).ok()?.bits().cast_signed();
        match number {
            SYS_fsync | SYS_fdatasync => {
                return Some(self.wait_for_disk(State::Syncing(inode, cache.writes)));
            }
            _ if flags & O_ACCMODE == O_RDONLY => return None,
            SYS_mmap if third as c_int & (PROT_READ | PROT_WRITE) == PROT_READ => return None,
            SYS_mmap => {
                cache.map(file, inode, self.now);
                return None;
            }
            _ => _ = cache.modified.insert(id, self.clock(CLOCK_REALTIME)),
        }
        let is_write = matches!(number, SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev);
        match (number, second as c_int) {
            _ if is_write && flags & O_DSYNC != 0 => {
                thread.execute();
                cache.persist(inode, u64::MAX);
                return Some(self.wait_for_disk(State::Throttled));
            }
            _ if is_write => {
                let offset = match number {
                    _ if flags & O_APPEND != 0 => size,
                    SYS_pwrite64 | SYS_pwritev => fourth,
                    _ => tell(file).ok()?,
                };
                // After an error, the file counts as written back.
                let _ = cache.record(file, offset, Transfer::of(thread).length(), self.now);
            }
            // Preallocated blocks would occupy real memory.
            (SYS_fallocate, FALLOC_FL_KEEP_SIZE) => return Some(Outcome::Return(0)),
            (SYS_fallocate, 0) => {
                return cache
                    .extend(file, inode, size.max(third.saturating_add(fourth)))
                    .ok()
                    .map(|()| Outcome::Return(0));
            }
            (SYS_ftruncate, _) if second == size => (),
            (SYS_ftruncate, _) if second > size => _ = cache.extend(file, inode, second),
            // These two can block, so the kernel executes them later.
            (SYS_splice | SYS_sendfile, _) => cache.persist(inode, u64::MAX),
            // The change is durable at once, and so are the earlier changes of the file and its
            // names.
            _ => {
                thread.execute();
                cache.persist(inode, u64::MAX);
                return Some(Outcome::Execute);
            }
        }
        None
    }

    /// Handles an `msync` within one mapping. It syncs the whole file.
    pub(in crate::linux) fn sync_mapping(&mut self, thread: &Thread) -> Option<Outcome> {
        let (machine, (SYS_msync, [address, length, flags, ..])) =
            (self.machine.as_ref()?, thread.call())
        else {
            return None;
        };
        // Linux ignores `MS_ASYNC`.
        if flags as c_int & MS_SYNC == 0 {
            return Some(Outcome::Return(0));
        }
        let maps = std::fs::read(format!("/proc/{}/maps", thread.id.0)).ok()?;
        let maps = String::from_utf8_lossy(&maps);
        let mapping = maps.lines().find(|line| {
            let mut range = line.split([' ', '-']).map(|it| u64::from_str_radix(it, 16));
            let (Some(Ok(start)), Some(Ok(end))) = (range.next(), range.next()) else {
                return false;
            };
            start <= address && address.saturating_add(length) <= end
        })?;
        let [_, _, _, device, inode, ..] = Vec::from_iter(mapping.split(' '))[..] else {
            return None;
        };
        let disk = machine.0.device;
        if device != format!("{:02x}:{:02x}", major(disk), minor(disk)) {
            return Some(Outcome::Return(0));
        }
        let inode = inode.parse().ok()?;
        let end = machine.cache().writes;
        Some(self.wait_for_disk(State::Syncing(inode, end)))
    }

    fn wait_for_disk(&mut self, state: State) -> Outcome {
        self.syncs += 1;
        let time = SYNC_TIME.start + self.entropy.next_u64() % (SYNC_TIME.end - SYNC_TIME.start);
        Outcome::Block(state, Some(time.saturating_add(self.sync_delay)))
    }
}
