//! The directory operations and the changes of attributes that a power loss can undo.
//!
//! Operations persist in order, as in a journaling file system, so a power loss undoes a suffix of
//! them. A sync of a file or a directory persists the operations that involve it, and all earlier
//! ones. A sync of an unrelated file need not persist any: see `fsync(2)`, and btrfs in Pillai et
//! al., *All File Systems Are Not Created Equal*, OSDI 2014, table 1. Persisting an operation early
//! is always legal, so every operation that cannot be represented does that.

#![expect(
    clippy::disallowed_methods,
    reason = "changes only the entries of a machine's own directories"
)]

use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsStr;
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};

use libc::*;
use rustix::fs::{AtFlags, CWD, FileType, Mode, RenameFlags, linkat, mknodat, renameat_with};

use super::tree::{Entry, copy_file, machine_path};
use super::{FileId, Machine, path_of};
use crate::linux::outcome::Outcome;
use crate::linux::thread::Thread;
use crate::{Loss, LostChange};

/// The number of operations that starts an early commit. Each can keep a file open.
const OPERATIONS_MAX: usize = 256;
/// The number of symbolic links that Linux follows in one path.
const SYMLINKS_MAX: usize = 40;

/// The operations that have not persisted, oldest first.
#[derive(Default)]
pub struct Journal(VecDeque<Operation>);

struct Operation {
    /// The position among all writes and operations.
    number: u64,
    time: u64,
    /// The directories and the file that it involves.
    inodes: Vec<u64>,
    loss: Loss,
    /// The previous contents or attribute of the entry at the path of `loss`.
    replaced: Option<Saved>,
}

pub enum Saved {
    File(File),
    Directory(Permissions),
    Symlink(PathBuf),
    Fifo(Mode),
    Permissions(Permissions),
    /// The time of the last modification, if there has been one in this run.
    Time(FileId, Option<u64>),
}

/// A directory entry before a call changes it.
pub struct Target {
    /// The path on the machine, without symbolic links.
    path: PathBuf,
    entry: Entry,
    pub inode: Option<u64>,
}

impl Target {
    /// Returns a path to the entry in this process, if it is a named pipe.
    pub fn fifo_path(&self) -> Option<&Path> {
        self.entry.metadata().is_ok_and(|it| it.file_type().is_fifo()).then_some(&self.entry.path)
    }

    pub fn metadata(&self) -> io::Result<Metadata> {
        self.entry.metadata()
    }

    pub fn permissions(&self) -> Option<Permissions> {
        self.metadata().ok().map(|metadata| metadata.permissions())
    }

    fn save(&self) -> io::Result<Option<Saved>> {
        let (Ok(metadata), path) = (self.entry.metadata(), &self.entry.path) else {
            return Ok(None);
        };
        Ok(match metadata.file_type() {
            it if it.is_file() => Some(Saved::File(File::open(path)?)),
            it if it.is_dir() => Some(Saved::Directory(metadata.permissions())),
            it if it.is_symlink() => Some(Saved::Symlink(fs::read_link(path)?)),
            kind if kind.is_fifo() => Some(Saved::Fifo(Mode::from_raw_mode(metadata.mode()))),
            _ => None,
        })
    }
}

impl Journal {
    /// Persists the operations below the number `end` that involve an inode, and all earlier ones.
    pub fn sync(&mut self, inode: u64, end: u64) {
        let last = self.0.iter().rposition(|it| it.number < end && it.inodes.contains(&inode));
        self.0.drain(..last.map_or(0, |it| it + 1));
    }

    pub fn commit(&mut self) {
        self.0.clear();
    }

    /// Returns the time of the oldest operation.
    pub fn dirty_since(&self) -> Option<u64> {
        self.0.front().map(|it| it.time)
    }

    pub fn len(&self) -> u64 {
        self.0.len() as u64
    }

    /// Undoes all but the first `kept` operations. Returns them, latest first, each with the inode
    /// that is now at its path. A removed file returns as a copy, which is added to `copies` under
    /// the old inode. `modified` has the times of the files.
    pub fn undo(
        &mut self,
        root: &File,
        kept: u64,
        copies: &mut BTreeMap<u64, File>,
        modified: &mut BTreeMap<FileId, u64>,
    ) -> Vec<(Loss, Option<u64>)> {
        // After an error, the earlier operations count as persisted.
        std::mem::take(&mut self.0)
            .into_iter()
            .skip(kept as usize)
            .rev()
            .map_while(|it| it.undo(root, copies, modified).ok())
            .collect()
    }
}

impl Operation {
    fn undo(
        self,
        root: &File,
        copies: &mut BTreeMap<u64, File>,
        modified: &mut BTreeMap<FileId, u64>,
    ) -> io::Result<(Loss, Option<u64>)> {
        let entry = Entry::find(root, &self.loss.path)?;
        match &self.loss.change {
            LostChange::Rename(from) => fs::rename(&entry.path, &Entry::find(root, from)?.path)?,
            LostChange::Exchange(other) => {
                let other = Entry::find(root, other)?;
                renameat_with(CWD, &entry.path, CWD, &other.path, RenameFlags::EXCHANGE)?
            }
            // A directory can still contain sockets, whose creation is not recorded.
            LostChange::Creation if entry.metadata()?.is_dir() => fs::remove_dir_all(&entry.path)?,
            LostChange::Creation => fs::remove_file(&entry.path)?,
            _ => (),
        }
        match self.replaced {
            Some(Saved::File(file)) => {
                let inode = file.metadata()?.ino();
                let current = copies.get(&inode).unwrap_or(&file);
                // Only a file that still has a name can get another one.
                if linkat(CWD, path_of(current), CWD, &entry.path, AtFlags::SYMLINK_FOLLOW).is_err()
                {
                    copy_file(current, &entry.path)?;
                    copies.insert(inode, File::open(&entry.path)?);
                }
            }
            Some(Saved::Directory(permissions)) => fs::create_dir(&entry.path)
                .and_then(|()| fs::set_permissions(&entry.path, permissions))?,
            Some(Saved::Symlink(target)) => symlink(target, &entry.path)?,
            Some(Saved::Fifo(mode)) => mknodat(CWD, &entry.path, FileType::Fifo, mode, 0)?,
            // A symbolic link would lead to the host's files.
            Some(Saved::Permissions(_)) if entry.metadata()?.is_symlink() => (),
            Some(Saved::Permissions(permissions)) => fs::set_permissions(&entry.path, permissions)?,
            Some(Saved::Time(file, Some(time))) => _ = modified.insert(file, time),
            Some(Saved::Time(file, None)) => _ = modified.remove(&file),
            None => (),
        }
        Ok((self.loss, entry.metadata().ok().map(|it| it.ino())))
    }
}

impl Machine {
    /// Handles the calls that create, remove or rename a directory entry, except for `open`.
    pub(in crate::linux) fn directory_call(
        &self,
        thread: &Thread,
        now: u64,
        wall: u64,
    ) -> Option<Outcome> {
        let (number, [first, second, third, fourth, fifth, _]) = thread.call();
        let cwd = AT_FDCWD as u64;
        if matches!(number, SYS_mknod | SYS_mknodat) {
            self.0.has_fifos.set(true);
        }
        let (change, source, target) = match number {
            SYS_mkdir | SYS_mknod => (LostChange::Creation, None, [cwd, first]),
            SYS_link | SYS_symlink => (LostChange::Creation, None, [cwd, second]),
            SYS_mkdirat | SYS_mknodat => (LostChange::Creation, None, [first, second]),
            SYS_symlinkat => (LostChange::Creation, None, [second, third]),
            SYS_linkat => (LostChange::Creation, None, [third, fourth]),
            SYS_unlink | SYS_rmdir => (LostChange::Removal, None, [cwd, first]),
            SYS_unlinkat => (LostChange::Removal, None, [first, second]),
            SYS_rename => (LostChange::Removal, Some([cwd, first]), [cwd, second]),
            SYS_renameat | SYS_renameat2 => {
                (LostChange::Removal, Some([first, second]), [third, fourth])
            }
            _ => return None,
        };
        let source = source.map(|it| self.locate(thread, it)).transpose();
        let target = self.locate(thread, target);
        let flags = if number == SYS_renameat2 { fifth as c_uint } else { 0 };
        let before = source.and_then(|source| target.and_then(|it| Ok((source, it.save()?, it))));
        if thread.execute() == 0 {
            if let Ok((source, _, target)) = &before {
                source.iter().chain([target]).for_each(|it| self.touch_directory(it, wall));
            }
            match before.ok() {
                Some((Some(source), _, target)) if flags == RENAME_EXCHANGE => {
                    let change = LostChange::Exchange(source.path.clone());
                    self.record(change, Some(source), target, None, now)
                }
                Some((source, replaced, target)) if flags & !RENAME_NOREPLACE == 0 => {
                    let rename =
                        source.as_ref().map(|source| LostChange::Rename(source.path.clone()));
                    self.record(rename.unwrap_or(change), source, target, replaced, now)
                }
                _ => self.cache().journal.commit(),
            }
        }
        Some(Outcome::Execute)
    }

    /// Finds the entry that a directory descriptor and the address of a path refer to.
    pub(super) fn locate(
        &self,
        thread: &Thread,
        [descriptor, address]: [u64; 2],
    ) -> io::Result<Target> {
        let bytes = thread.id.read(address, PATH_MAX as usize);
        let path =
            Path::new(OsStr::from_bytes(bytes.split(|it| *it == 0).next().unwrap_or_default()));
        let root = &self.0.root;
        let link = if descriptor as c_int == AT_FDCWD {
            "cwd".to_owned()
        } else {
            format!("fd/{}", descriptor as c_int)
        };
        let path = if path.is_absolute() {
            path.to_owned()
        } else {
            machine_path(root, &Path::new("/proc").join(thread.id.0.to_string()).join(link))?
                .join(path)
        };
        self.locate_path(&path)
    }

    /// Like [`Machine::locate`], but follows a final symbolic link, also to a missing entry.
    pub(super) fn locate_final_target(
        &self,
        thread: &Thread,
        path: [u64; 2],
    ) -> io::Result<Target> {
        let mut target = self.locate(thread, path)?;
        for _ in 0..SYMLINKS_MAX {
            let Ok(link) = fs::read_link(&target.entry.path) else {
                return Ok(target);
            };
            target.path.pop();
            target = self.locate_path(&target.path.join(link))?;
        }
        Err(io::Error::from_raw_os_error(ELOOP))
    }

    fn locate_path(&self, path: &Path) -> io::Result<Target> {
        let root = &self.0.root;
        let entry = Entry::find(root, path)?;
        let path = machine_path(root, &path_of(&entry.directory))?
            .join(path.file_name().unwrap_or_default());
        Ok(Target { path, inode: entry.metadata().ok().map(|it| it.ino()), entry })
    }

    /// Sets the modification time of the directory whose entry has changed. Python, for example,
    /// looks for new modules only then.
    pub(super) fn touch_directory(&self, target: &Target, wall: u64) {
        if let Ok(directory) = target.entry.directory.metadata()
            && let Some(id) = self.file_id(directory.dev(), directory.ino())
        {
            self.cache().modified.insert(id, wall);
        }
    }

    /// Records that `open` has created a file.
    pub(super) fn record_creation(&self, target: Target, now: u64) {
        self.record(LostChange::Creation, None, target, None, now);
    }

    /// Records a call that has succeeded. If there is a `source`, it is a rename or an exchange.
    fn record(
        &self,
        change: LostChange,
        source: Option<Target>,
        target: Target,
        replaced: Option<Saved>,
        time: u64,
    ) {
        let is_on_disk =
            target.entry.directory.metadata().is_ok_and(|it| it.dev() == self.0.device);
        // A rename between two hard links to one file has no effect.
        if !is_on_disk || source.as_ref().is_some_and(|it| it.inode == target.inode) {
            return;
        }
        let directories = source.iter().chain([&target]).map(|it| it.entry.directory.metadata());
        let inodes = directories
            .chain([target.entry.metadata()])
            .flatten()
            .map(|it| it.ino())
            .chain(target.inode)
            .collect();
        self.push_operation(Loss { path: target.path, change }, inodes, replaced, time);
    }

    /// Records a change of an attribute, which only a sync of the file itself persists.
    pub(super) fn record_attribute(
        &self,
        change: LostChange,
        target: Target,
        saved: Saved,
        time: u64,
    ) {
        if target.metadata().is_ok_and(|metadata| metadata.dev() == self.0.device) {
            let inodes = Vec::from_iter(target.inode);
            self.push_operation(Loss { path: target.path, change }, inodes, Some(saved), time);
        }
    }

    fn push_operation(&self, loss: Loss, inodes: Vec<u64>, replaced: Option<Saved>, time: u64) {
        let mut cache = self.cache();
        let number = cache.writes;
        cache.writes += 1;
        if cache.journal.0.len() == OPERATIONS_MAX {
            cache.journal.0.pop_front();
        }
        cache.journal.0.push_back(Operation { number, time, inodes, loss, replaced });
    }
}
