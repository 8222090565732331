//! Secret key files. They are created with owner-only permissions, and a file with wider
//! permissions is rejected.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::error::KeyError;
use crate::platform;

/// The start of a key file, which the version of its format follows.
pub(super) const PREFIX: &str = "stormglass secret key ";
/// The first line of a key file.
pub(super) const HEADER: &[u8] = b"stormglass secret key 1\n";

/// Maximum size of a key file in bytes. A valid file is much smaller.
const LEN_MAX: u64 = 256;

/// Returns the contents of the file after checking that only its owner can access it.
pub(super) fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, KeyError> {
    // Check the permissions of the open file, not of the path. The file at the path could be
    // replaced between the check and the read.
    let file = open(path)?;
    let metadata = file.metadata().map_err(|error| KeyError::io(path, &error))?;
    if !metadata.is_file() || metadata.len() > LEN_MAX {
        let path = path.to_owned();
        return Err(KeyError::Malformed { path });
    }
    // Windows has access control lists instead of mode bits. They are not checked.
    #[cfg(unix)]
    {
        let mode = std::os::unix::fs::MetadataExt::mode(&metadata) & 0o7777;
        if mode & 0o077 != 0 {
            let path = path.to_owned();
            return Err(KeyError::InsecurePermissions { path, mode });
        }
    }
    let capacity = usize::try_from(LEN_MAX).expect("the size limit should fit in a usize");
    // Allocate the full capacity up front, because reallocation would leave a copy that is not
    // zeroized.
    let mut text = Zeroizing::new(Vec::with_capacity(capacity));
    file.take(LEN_MAX).read_to_end(&mut text).map_err(|error| KeyError::io(path, &error))?;
    Ok(text)
}

/// Opens a key file. Rejects symbolic links, and does not block on a named pipe.
fn open(path: &Path) -> Result<File, KeyError> {
    #[cfg(unix)]
    let file = {
        use rustix::fs::{Mode, OFlags};
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC | OFlags::NONBLOCK;
        let descriptor = rustix::fs::open(path, flags, Mode::empty());
        descriptor.map(File::from).map_err(io::Error::from)
    };
    #[cfg(not(unix))]
    let file = File::open(path);
    let path = path.to_owned();
    match file {
        _ if path.is_symlink() => Err(KeyError::Symlink { path }),
        Err(_) if path.is_dir() => Err(KeyError::Malformed { path }),
        file => file.map_err(|error| KeyError::io(&path, &error)),
    }
}

/// Creates a directory with owner-only permissions, unless it exists.
pub(super) fn create_directory(directory: &Path) -> Result<(), KeyError> {
    platform::create_private_directory(directory).map_err(|error| KeyError::io(directory, &error))
}

/// Makes the directory's entries durable.
pub(super) fn sync(directory: &Path) -> Result<(), KeyError> {
    platform::sync_directory(directory).map_err(|error| KeyError::io(directory, &error))
}

/// A guard that removes the newly created key files when it is dropped, unless
/// [`CreatedFiles::keep`] was called.
#[derive(Debug, Default)]
pub(super) struct CreatedFiles(Vec<PathBuf>);

impl CreatedFiles {
    /// Creates a key file that contains the hexadecimal `digits`.
    pub(super) fn write(&mut self, path: PathBuf, digits: &str) -> Result<(), KeyError> {
        let mut file = match platform::private_file().open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                return Err(KeyError::Exists { path });
            }
            Err(error) => return Err(KeyError::io(&path, &error)),
        };
        self.0.push(path.clone());
        file.write_all(HEADER)
            .and_then(|()| file.write_all(digits.as_bytes()))
            .and_then(|()| file.write_all(b"\n"))
            .and_then(|()| file.sync_all())
            .map_err(|error| KeyError::io(&path, &error))
    }

    /// Disarms the guard and keeps the files.
    pub(super) fn keep(mut self) {
        self.0.clear();
    }
}

impl Drop for CreatedFiles {
    #[expect(clippy::disallowed_methods, reason = "removes only the files that it created")]
    fn drop(&mut self) {
        for path in &self.0 {
            // Ignore the error. If a file is left behind, the next key generation reports it and
            // does not overwrite it.
            let _ = fs::remove_file(path);
        }
    }
}
