//! Files of secrets: made for their owner alone, and read only if that is so.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::error::KeyError;
use crate::platform;

/// What stands above the digits.
pub(super) const HEAD: &[u8] = b"stormglass secret key 1\n";

/// Far more than a key takes, in bytes.
const LEN_MAX: u64 = 256;

/// All that is in the file, if it is one that only its owner can read.
pub(super) fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, KeyError> {
    // Check the open file rather than the path, which could be replaced in between.
    let file = open(path)?;
    let metadata = file
        .metadata()
        .map_err(|error| KeyError::io(path, &error))?;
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
            return Err(KeyError::Readable { path, mode });
        }
    }
    let capacity = usize::try_from(LEN_MAX).expect("a length fits");
    // As large as it can become: what is moved when a vector grows is not wiped.
    let mut text = Zeroizing::new(Vec::with_capacity(capacity));
    file.take(LEN_MAX)
        .read_to_end(&mut text)
        .map_err(|error| KeyError::io(path, &error))?;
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
        _ if path.is_symlink() => Err(KeyError::Link { path }),
        Err(_) if path.is_dir() => Err(KeyError::Malformed { path }),
        file => file.map_err(|error| KeyError::io(&path, &error)),
    }
}

/// Makes a folder for its owner alone, if there is none.
pub(super) fn make_folder(folder: &Path) -> Result<(), KeyError> {
    platform::create_private_directory(folder).map_err(|error| KeyError::io(folder, &error))
}

/// Makes durable which files are in a folder.
pub(super) fn sync(folder: &Path) -> Result<(), KeyError> {
    platform::sync_directory(folder).map_err(|error| KeyError::io(folder, &error))
}

/// The files that were made, removed again unless all of them could be.
#[derive(Debug, Default)]
pub(super) struct Made(Vec<PathBuf>);

impl Made {
    /// Makes the file of a secret, of these digits.
    pub(super) fn write(&mut self, path: PathBuf, digits: &str) -> Result<(), KeyError> {
        let mut file = match platform::private_file().open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                return Err(KeyError::Exists { path });
            }
            Err(error) => return Err(KeyError::io(&path, &error)),
        };
        self.0.push(path.clone());
        file.write_all(HEAD)
            .and_then(|()| file.write_all(digits.as_bytes()))
            .and_then(|()| file.write_all(b"\n"))
            .and_then(|()| file.sync_all())
            .map_err(|error| KeyError::io(&path, &error))
    }

    /// They are complete.
    pub(super) fn keep(mut self) {
        self.0.clear();
    }
}

impl Drop for Made {
    fn drop(&mut self) {
        for path in &self.0 {
            // What stays is noticed when somebody tries again: it is not overwritten.
            let _ = fs::remove_file(path);
        }
    }
}
