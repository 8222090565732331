//! Creation, locking and integrity checking of the database file.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, SeekFrom};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use redb::backends::FileBackend;
use redb::{BackendError, Builder, Database, StorageBackend};

use super::error::{InternalError, InternalResult};
use crate::platform;

/// Size of the database cache in bytes. It is small because writes far outnumber reads.
const CACHE_BYTES: usize = 8 << 20;

/// Creates a database that only its owner can access. Fails if the file exists.
///
/// The file gets its name only after `initialize`, so a crash leaves it whole or not at all.
#[expect(
    clippy::disallowed_methods,
    reason = "changes only the file that it has created and locked"
)]
pub(super) fn create<T>(
    path: &Path,
    initialize: impl FnOnce(Database) -> InternalResult<T>,
) -> InternalResult<T> {
    let ensure_missing = || match path.symlink_metadata() {
        Ok(_) => Err(InternalError::Exists),
        Err(_) => Ok(()),
    };
    ensure_missing()?;
    let partial = path.with_added_extension("part");
    if partial.is_symlink() {
        fs::remove_file(&partial)?;
    }
    // The file remains from a crash, unless another process holds its lock.
    let file = platform::private_file().create_new(false).create(true).read(true).open(&partial)?;
    lock(&file)?;
    let created = ensure_missing().and_then(|()| {
        platform::make_private(&file);
        file.set_len(0)?;
        let initialized = initialize(with_backend(FileBackend::new(file))?)?;
        fs::rename(&partial, path)?;
        Ok(initialized)
    });
    let initialized = created.inspect_err(|_| _ = fs::remove_file(&partial))?;
    sync_parent_directory(path).inspect_err(|_| _ = fs::remove_file(path))?;
    Ok(initialized)
}

/// Opens the database in `backend`, or creates one if the backend is empty.
pub(super) fn with_backend(bytes: impl StorageBackend) -> InternalResult<Database> {
    Ok(builder().create_with_backend(SyncOnResize(bytes))?)
}

/// Opens a database after verifying all page checksums and running `validate` on it.
///
/// Crash recovery modifies the file. The checks therefore run on an in-memory overlay first, so
/// that a rejected file is left unchanged.
#[expect(clippy::disallowed_methods, reason = "only a valid database of this node is modified")]
pub(super) fn open(
    path: &Path,
    validate: impl FnOnce(&Database) -> InternalResult<()>,
) -> InternalResult<Database> {
    let file = OpenOptions::new().read(true).write(true).open(path);
    let file = file.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => InternalError::Missing,
        _ => InternalError::Io(error),
    })?;
    lock(&file)?;
    if let Err(error) = verify(&file, validate) {
        // Closing the file is not enough, because `verify` may leak a handle that shares the lock.
        platform::optional(file.unlock())?;
        return Err(error);
    }
    platform::make_private(&file);
    catch_corruption(|| with_backend(FileBackend::new(file)))
}

/// Checks a locked database file without modifying it.
fn verify(
    file: &File,
    validate: impl FnOnce(&Database) -> InternalResult<()>,
) -> InternalResult<()> {
    validate_header(file)?;
    // Clone the handle that holds the lock. Locks are mandatory on Windows, so a separately opened
    // handle could not read the file.
    let overlay = Overlay::new(file.try_clone()?)?;
    catch_corruption(|| {
        let mut database = builder().create_with_backend(overlay)?;
        // A successful repair after a crash is fine. Only unrepairable damage is an error.
        if let Err(error) = database.check_integrity() {
            // Dropping the database would attempt a commit and panic.
            std::mem::forget(database);
            return Err(error.into());
        }
        validate(&database)
    })
}

/// Runs `read` and converts a panic into a corruption error. redb trusts the file's contents and
/// panics on invalid data.
fn catch_corruption<T>(read: impl FnOnce() -> InternalResult<T>) -> InternalResult<T> {
    catch_unwind(AssertUnwindSafe(read))
        .unwrap_or_else(|_| Err(InternalError::corrupted("the database contents are invalid")))
}

/// Syncs the parent directory, so that the file's directory entry is durable.
fn sync_parent_directory(path: &Path) -> InternalResult<()> {
    let directory = match path.parent() {
        Some(directory) if directory != Path::new("") => directory,
        _ => Path::new("."),
    };
    Ok(platform::sync_directory(directory)?)
}

fn builder() -> Builder {
    let mut builder = Builder::new();
    builder.set_cache_size(CACHE_BYTES);
    builder
}

/// Locks the file until it is closed, so that no other process uses it. redb's own locks would begin
/// only after the verification, and on Linux they do not exclude a node of an earlier release.
///
/// On a file system without locks, only the node's port excludes a second process.
///
/// Waits up to half a second for the lock. A child process inherits its parent's open files until
/// it has started, so it can briefly hold the lock on a file that the parent has already closed.
#[expect(
    clippy::disallowed_methods,
    reason = "the store is opened before the event loop starts, so sleeping is safe"
)]
fn lock(file: &File) -> InternalResult<()> {
    for _ in 0..50 {
        match file.try_lock() {
            Ok(()) => return Ok(()),
            Err(TryLockError::WouldBlock) => thread::sleep(Duration::from_millis(10)),
            Err(TryLockError::Error(error)) => return Ok(platform::optional(Err(error))?),
        }
    }
    Err(InternalError::InUse)
}

/// Validates the file header and length. redb does not checksum them and panics if they are
/// invalid.
///
/// The header fields are little-endian. Their offsets are 12 (page size), 16 (header pages per
/// region), 20 (pages per full region), 24 (number of full regions) and 28 (pages in the trailing
/// partial region).
fn validate_header(mut file: &File) -> InternalResult<()> {
    const MAGIC: &[u8] = b"redb\x1a\x0a\xa9\x0d\x0a";
    const PAGE: u64 = 4096;
    const REGION_PAGES: u64 = 1 << 20;
    let len = file.metadata()?.len();
    if len == 0 {
        return Err(InternalError::corrupted("the file is empty"));
    }
    let mut header = [0; 32];
    if len < PAGE {
        return Err(InternalError::corrupted("the file is truncated"));
    }
    file.rewind()?;
    file.read_exact(&mut header)?;
    if !header.starts_with(MAGIC) {
        return Err(InternalError::corrupted("the file is not a database"));
    }
    let number = |position: usize| {
        let bytes =
            [header[position], header[position + 1], header[position + 2], header[position + 3]];
        u64::from(u32::from_le_bytes(bytes))
    };
    if (number(12), number(16), number(20)) != (PAGE, 0, REGION_PAGES) {
        return Err(InternalError::corrupted("the page layout in the header is invalid"));
    }
    // The fields are 32 bits wide, so this cannot overflow.
    let pages = 1 + number(24) * REGION_PAGES + number(28);
    if pages > len.div_ceil(PAGE) || len % PAGE != 0 {
        return Err(InternalError::corrupted("the file is truncated"));
    }
    Ok(())
}

/// A storage backend that syncs after every change of the file length.
///
/// When the file grows, redb writes the new length to its header and then syncs both changes
/// together. If a crash persisted the header but not the new length, redb would consider the file
/// truncated.
///
/// It omits the methods for locks, because [`lock`] has locked the file.
#[derive(Debug)]
struct SyncOnResize<B>(B);

impl<B: StorageBackend> StorageBackend for SyncOnResize<B> {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.0.set_len(len)?;
        self.0.sync_data()
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.0.write(offset, data)
    }

    fn close(&self) -> Result<(), BackendError> {
        self.0.close()
    }
}

/// A copy-on-write overlay that reads from a file and keeps all writes in memory.
#[derive(Debug)]
struct Overlay {
    file: File,
    changes: Mutex<OverlayChanges>,
}

/// The in-memory changes of an overlay.
#[derive(Debug)]
struct OverlayChanges {
    len: u64,
    /// Modified pages, keyed by page number.
    pages: BTreeMap<u64, Vec<u8>>,
}

/// Page size of the overlay, in bytes.
const OVERLAY_PAGE_SIZE: u64 = 4096;

impl Overlay {
    fn new(file: File) -> io::Result<Overlay> {
        let len = file.metadata()?.len();
        let changes = Mutex::new(OverlayChanges { len, pages: BTreeMap::new() });
        Ok(Overlay { file, changes })
    }

    /// Locks the changes. Poisoning is ignored, because any panic rejects the whole file.
    fn changes(&self) -> MutexGuard<'_, OverlayChanges> {
        self.changes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads a page from the underlying file, padded with zeros past the end.
    fn page(&self, number: u64) -> io::Result<Vec<u8>> {
        let page_size = usize::try_from(OVERLAY_PAGE_SIZE).expect("the page size fits in a usize");
        let mut file = &self.file;
        let mut page = Vec::with_capacity(page_size);
        file.seek(SeekFrom::Start(number * OVERLAY_PAGE_SIZE))?;
        file.take(OVERLAY_PAGE_SIZE).read_to_end(&mut page)?;
        page.resize(page_size, 0);
        Ok(page)
    }
}

/// Splits a byte range at page boundaries. Yields the page number, the range within the page and
/// the range within the buffer.
fn split_by_page(
    offset: u64,
    len: usize,
) -> impl Iterator<Item = (u64, std::ops::Range<usize>, std::ops::Range<usize>)> {
    let page_size =
        usize::try_from(OVERLAY_PAGE_SIZE).expect("the page size should fit in a usize");
    let mut processed = 0;
    std::iter::from_fn(move || {
        let position =
            offset + u64::try_from(processed).expect("the byte count should fit in a u64");
        let start = usize::try_from(position % OVERLAY_PAGE_SIZE)
            .expect("an offset within a page should fit in a usize");
        let count = (page_size - start).min(len - processed);
        let chunk =
            (position / OVERLAY_PAGE_SIZE, start..start + count, processed..processed + count);
        processed += count;
        (count > 0).then_some(chunk)
    })
}

impl StorageBackend for Overlay {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.changes().len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let changes = self.changes();
        let end = offset
            .checked_add(u64::try_from(out.len()).expect("the buffer length should fit in a u64"));
        if end.is_none_or(|end| end > changes.len) {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        for (number, in_page, in_buffer) in split_by_page(offset, out.len()) {
            match changes.pages.get(&number) {
                Some(page) => out[in_buffer].copy_from_slice(&page[in_page]),
                None => out[in_buffer].copy_from_slice(&self.page(number)?[in_page]),
            }
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.changes().len = len;
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut changes = self.changes();
        for (number, in_page, in_buffer) in split_by_page(offset, data.len()) {
            let page = match changes.pages.entry(number) {
                Entry::Occupied(page) => page.into_mut(),
                Entry::Vacant(entry) => entry.insert(self.page(number)?),
            };
            page[in_page].copy_from_slice(&data[in_buffer]);
        }
        Ok(())
    }
}
