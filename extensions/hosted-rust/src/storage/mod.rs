//! Files with buffered writes and explicit syncs.

mod image;
mod log;

use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use kernel::disk::Disk;
use kernel::env::Env;

use image::{Attachment, Files, Inode, Operation};
pub(crate) use image::{Change, DiskImage};
pub use log::Log;

/// Maximum size of a file, in bytes. Files are kept in memory.
const FILE_BYTES_MAX: usize = 1 << 30;

/// A node's directory of files. Clones refer to the same directory.
///
/// Reads see all earlier operations, but an operation is durable only after a sync. In a crash, the
/// directory and each file independently keep a random prefix of their unsynced operations, and the
/// next write can be torn. A rename can therefore survive a crash that loses the file's data
/// (Pillai et al. 2014, §2.2).
///
/// Operations do not fail because of disk faults. `FullDisk` and `FailingDisk` stop the node
/// instead.
#[derive(Clone, Debug)]
pub struct Storage(Arc<Mutex<PageCache>>);

#[derive(Debug)]
struct PageCache {
    files: Files,
    /// The number of operations so far, in all incarnations.
    operations: u64,
    /// The changes that have not been passed to the engine yet.
    changes: Vec<Change>,
    attachment: Attachment,
}

impl PageCache {
    fn apply(&mut self, operation: Operation) {
        self.files.apply(&operation);
        self.operations += 1;
        self.changes.push(Change::Buffer(operation));
    }

    const fn sync(&self, inode: Option<Inode>, is_blocking: bool) -> Change {
        let end = self.operations;
        Change::Sync { inode, end, is_blocking }
    }

    fn ensure_exists(&self, name: &str) -> io::Result<()> {
        if self.files.names.contains_key(name) {
            Ok(())
        } else {
            Err(io::Error::new(ErrorKind::NotFound, format!("there is no file `{name}`")))
        }
    }

    fn contents(&self, inode: Inode) -> io::Result<&Vec<u8>> {
        let contents = self.files.contents.get(&inode);
        contents.ok_or_else(|| io::Error::new(ErrorKind::NotFound, "the file has been removed"))
    }
}

impl Storage {
    /// Opens a file for reading and writing at position 0. Creates the file if it does not exist.
    #[must_use]
    pub fn open(&self, name: &str) -> File {
        let mut cache = self.lock();
        let inode = cache.files.names.get(name).copied().unwrap_or_else(|| {
            let name = name.to_owned();
            let inode = cache.operations;
            cache.apply(Operation::Create { name, inode });
            inode
        });
        File { storage: self.clone(), inode, position: 0 }
    }

    /// Returns the contents of a file, or `None` if it does not exist.
    #[must_use]
    pub fn read(&self, name: &str) -> Option<Vec<u8>> {
        let files = &self.lock().files;
        files.contents.get(files.names.get(name)?).cloned()
    }

    /// Returns the names of all files, in ascending order.
    #[must_use]
    pub fn list(&self) -> Vec<String> {
        self.lock().files.names.keys().cloned().collect()
    }

    /// Renames a file atomically. Replaces the file `to` if it exists.
    ///
    /// # Errors
    /// Fails if the file `from` does not exist.
    pub fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut cache = self.lock();
        cache.ensure_exists(from)?;
        let from = from.to_owned();
        let to = to.to_owned();
        cache.apply(Operation::Rename { from, to });
        Ok(())
    }

    /// Removes a file. Its open handles fail from then on.
    ///
    /// # Errors
    /// Fails if the file does not exist.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        let mut cache = self.lock();
        cache.ensure_exists(name)?;
        let name = name.to_owned();
        cache.apply(Operation::Remove { name });
        Ok(())
    }

    /// Blocks the node until all earlier creations, renames and removals are durable.
    pub fn sync_directory(&self) {
        self.sync(None);
    }

    /// Returns a value that lives as long as this disk does in this process: it survives restarts,
    /// but not the loss of the disk or the end of the run.
    ///
    /// # Panics
    /// Panics if the disk has a value of another type.
    #[doc(hidden)]
    #[must_use]
    pub fn attachment<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        let value = Arc::clone(self.lock().attachment.get_or_init(|| Arc::new(T::default())));
        value.downcast().expect("a disk should have one type of attachment")
    }

    /// Returns the storage of a new incarnation, and whether the preceding crash lost or tore an
    /// operation.
    pub(crate) fn recover(disk: &DiskImage, env: &mut Env) -> (Storage, bool) {
        let (mut disk, crash) = (disk.clone(), disk.crash(env));
        let has_lost_writes = matches!(
            &crash,
            Some(Change::Recover { kept, unsynced, is_torn })
                if *is_torn || kept.len() < *unsynced
        );
        if let Some(change) = &crash {
            disk.apply(change.clone());
        }
        let cache = PageCache {
            files: disk.durable,
            operations: disk.operations,
            changes: crash.into_iter().collect(),
            attachment: Arc::clone(&disk.attachment),
        };
        (Storage(Arc::new(Mutex::new(cache))), has_lost_writes)
    }

    /// Removes and returns the changes that the engine has not received.
    pub(crate) fn take_changes(&self) -> Vec<Change> {
        std::mem::take(&mut self.lock().changes)
    }

    fn sync(&self, inode: Option<Inode>) {
        let mut cache = self.lock();
        let change = cache.sync(inode, true);
        cache.changes.push(change);
    }

    fn lock(&self) -> MutexGuard<'_, PageCache> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An open file of a [`Storage`]. It implements `Read`, `Write` and `Seek`, and holds at most 1
/// GiB.
///
/// As with `std::fs::File`, `flush` does not make writes durable. Unlike there, each clone has its
/// own position.
#[derive(Clone, Debug)]
pub struct File {
    storage: Storage,
    inode: Inode,
    position: u64,
}

impl File {
    /// Truncates the file, or extends it with zeros. The position does not change.
    ///
    /// # Errors
    /// Fails if the file has been removed or would be too large.
    pub fn set_len(&self, length: u64) -> io::Result<()> {
        let mut cache = self.storage.lock();
        let inode = self.inode;
        let length = checked_offset(length)?;
        cache.contents(inode)?;
        cache.apply(Operation::SetLength { inode, length });
        Ok(())
    }

    /// Blocks the node until all earlier operations on this file and on the directory are durable,
    /// like `fsync` on ext4.
    ///
    /// The call returns immediately, but the node's later sends and indications wait for the disk,
    /// and so do its next events.
    /// [`Context::sync_in_background`](crate::Context::sync_in_background) does not block the node.
    pub fn sync(&self) {
        self.storage.sync(Some(self.inode));
    }

    /// Returns the change that completes a background sync of the operations so far.
    pub(crate) fn sync_completion(&self) -> Change {
        self.storage.lock().sync(Some(self.inode), false)
    }
}

fn checked_offset(offset: u64) -> io::Result<usize> {
    let offset = usize::try_from(offset).ok().filter(|it| *it <= FILE_BYTES_MAX);
    offset.ok_or_else(|| io::Error::new(ErrorKind::FileTooLarge, "a file holds at most 1 GiB"))
}

impl Read for File {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let cache = self.storage.lock();
        let start = usize::try_from(self.position).unwrap_or(usize::MAX);
        let mut rest = cache.contents(self.inode)?.get(start..).unwrap_or_default();
        let count = rest.read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Write for File {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let mut cache = self.storage.lock();
        let inode = self.inode;
        cache.contents(inode)?;
        if !data.is_empty() {
            let end = checked_offset(self.position.saturating_add(data.len() as u64))?;
            let offset = end - data.len();
            let data = data.to_vec();
            cache.apply(Operation::Write { inode, offset, data });
            self.position = end as u64;
        }
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for File {
    fn seek(&mut self, target: SeekFrom) -> io::Result<u64> {
        let position = match target {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
            SeekFrom::End(offset) => {
                let length = self.storage.lock().contents(self.inode)?.len();
                (length as u64).checked_add_signed(offset)
            }
        };
        let invalid = || io::Error::new(ErrorKind::InvalidInput, "the position is out of range");
        self.position = position.ok_or_else(invalid)?;
        Ok(self.position)
    }
}

#[cfg(test)]
mod tests;
