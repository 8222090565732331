//! Files referenced by a scenario. The scenario's identity depends on each file's content, but not
//! on its location.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use kernel::canonical::StableHasher;

use super::source_span::Sources;

/// The file that marks a directory as an unpacked bundle.
pub const BUNDLE_MANIFEST: &str = "stormglass.json";

/// The extension of the directory that holds a scenario's minimized failures. It is next to that
/// scenario.
pub const FAILURES_EXTENSION: &str = "failures";

/// A scenario's reference to a file or a directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileReference {
    /// The path as written, relative to the scenario's directory.
    pub(crate) source_path: String,
    pub(super) location: FileLocation,
    /// Hash of the content.
    pub(super) digest: u64,
    /// Whether the file is inside the directory of a scenario that the user named.
    pub is_own: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum FileLocation {
    /// A file on disk.
    Disk(PathBuf),
    /// A directory, whose content is not part of the scenario.
    Directory(PathBuf),
    /// A built-in file, stored among the sources under this name.
    BuiltIn(String),
}

impl Default for FileLocation {
    fn default() -> FileLocation {
        FileLocation::BuiltIn(String::new())
    }
}

impl FileReference {
    /// Returns the path by which a scenario in `directory` refers to the same file.
    pub fn path_from(&self, directory: &Path) -> String {
        match &self.location {
            FileLocation::Disk(path) => relative_path(directory, path),
            FileLocation::Directory(_) => {
                let path = relative_path(directory, &self.directory().unwrap_or_default());
                if path.is_empty() { ".".to_owned() } else { path }
            }
            FileLocation::BuiltIn(name) => name.clone(),
        }
    }

    /// Returns the absolute path if this is a reference to a directory.
    pub(crate) fn directory(&self) -> Option<PathBuf> {
        let FileLocation::Directory(path) = &self.location else {
            return None;
        };
        Some(dunce::canonicalize(path).unwrap_or_else(|_| path.clone()))
    }

    /// Returns the path if this is a reference to a file on disk.
    #[must_use]
    pub fn disk_path(&self) -> Option<PathBuf> {
        match &self.location {
            FileLocation::Disk(path) => Some(path.clone()),
            _ => None,
        }
    }

    /// Returns the path of the file in a self-contained directory. It is unique, and keeps the
    /// original extension.
    pub fn bundled_name(&self) -> String {
        let name = Path::new(&self.source_path).file_name().unwrap_or_default();
        format!("files/{}-{}", &self.content_hash()[..6], name.to_string_lossy())
    }

    /// Returns the path as the scenario states it.
    #[must_use]
    pub fn source_path(&self) -> &str {
        &self.source_path
    }

    /// Reads the file again.
    ///
    /// # Errors
    /// Fails if the file is unreadable, or has changed since the scenario was read.
    pub fn reread(&self, sources: &Sources) -> io::Result<String> {
        let (text, name) = match &self.location {
            FileLocation::Disk(path) | FileLocation::Directory(path) => {
                (read_text_file(path), path.display().to_string())
            }
            FileLocation::BuiltIn(name) => {
                let text = sources.text_by_name(name).map(str::to_owned);
                (text.ok_or_else(|| io::ErrorKind::NotFound.into()), name.clone())
            }
        };
        let text =
            text.map_err(|error| io::Error::new(error.kind(), format!("{name}: {error}")))?;
        if digest(&text) == self.digest {
            Ok(text)
        } else {
            Err(io::Error::other(format!("{name}: the file changed after it was loaded")))
        }
    }

    /// Returns an identifier that depends only on the file's content, not on its location.
    pub fn content_hash(&self) -> String {
        format!("{:016x}", self.digest)
    }
}

/// Returns whether `name` can name a file on Linux, macOS and Windows.
///
/// Windows rejects some characters, drops a trailing dot or space, and treats names such as `nul`
/// and `com1.txt` as devices.
#[must_use]
pub fn is_portable_file_name(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or(name).trim_end();
    let is_device = matches!(
        stem.to_ascii_lowercase().as_bytes(),
        b"con"
            | b"prn"
            | b"aux"
            | b"nul"
            | [b'c', b'o', b'm', b'1'..=b'9']
            | [b'l', b'p', b't', b'1'..=b'9']
    );
    !is_device
        && !name.is_empty()
        && !name.ends_with(['.', ' '])
        && !name.contains(|c: char| c.is_control() || r#"<>:"/\|?*"#.contains(c))
}

pub(super) fn digest(text: &str) -> u64 {
    let mut hasher = StableHasher::default();
    hasher.write_bytes(text.as_bytes());
    hasher.finish()
}

/// Reads a regular file within the size limit. Rejects pipes and other special files, because
/// reading them may never finish.
pub(super) fn read_text_file(path: &Path) -> io::Result<String> {
    // Fuzzer-generated paths must not reach the host's files.
    if cfg!(fuzzing) {
        return Err(io::ErrorKind::NotFound.into());
    }
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    input::read_file(path, input::DATA_BYTES_MAX)
}

/// Returns whether `file` exists below `directory`, after all links in both paths are resolved.
pub fn is_inside(file: &Path, directory: &Path) -> bool {
    let real = |path| dunce::canonicalize(Path::new(".").join(path));
    real(directory).is_ok_and(|directory| real(file).is_ok_and(|it| it.starts_with(directory)))
}

/// Returns the path of `file` relative to `directory`. If no relative path exists, returns the
/// absolute path of `file`.
fn relative_path(directory: &Path, file: &Path) -> String {
    // Resolve symlinks in directories, because `..` follows the link's target. Keep the file name
    // as written, even if it is a symlink.
    let real = |directory: &Path| dunce::canonicalize(Path::new(".").join(directory));
    let parent = file.parent().unwrap_or(file);
    let (Ok(from), Ok(parent)) = (real(directory), real(parent)) else {
        let whole = std::path::absolute(file).unwrap_or_else(|_| file.to_owned());
        return whole.display().to_string();
    };
    let to = parent.join(file.file_name().unwrap_or_default());
    let component_pairs = from.components().zip(to.components());
    let common_length = component_pairs.take_while(|(one, other)| one == other).count();
    if common_length == 0 {
        return to.display().to_string();
    }
    let up = from.components().skip(common_length).map(|_| "..".into());
    let down = to.components().skip(common_length);
    let down = down.map(|step| step.as_os_str().to_string_lossy());
    up.chain(down).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::{is_portable_file_name, relative_path};
    use std::path::Path;

    #[test]
    fn relative_path_traverses_parent_directories() {
        let relative =
            |directory: &str, file: &str| relative_path(Path::new(directory), Path::new(file));
        assert_eq!(relative("src", "Cargo.toml"), "../Cargo.toml");
        assert_eq!(relative("", "Cargo.toml"), "Cargo.toml");
        assert_eq!(relative("src/syntax", "src/editor/mod.rs"), "../editor/mod.rs");
        // There is no relative path from a nonexistent directory.
        assert!(Path::new(&relative("src/nowhere", "Cargo.toml")).is_absolute());
    }

    #[test]
    fn names_that_windows_rejects_are_not_portable() {
        for name in ["", "nul", "AUX", "con.ron", "Com1", "lpt9.a.b", "a.", "a ", "a:b", "a?"] {
            assert!(!is_portable_file_name(name), "{name:?}");
        }
        for name in ["null", "com", "com10", "con-1", "a.con", "v1.2", "two words"] {
            assert!(is_portable_file_name(name), "{name:?}");
        }
    }
}
