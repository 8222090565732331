//! The only way to write a file. `clippy.toml` bans the others.
//!
//! A run directory may come from someone else, with symbolic links to any of the user's files, and
//! with names such as `../..` in its data. An output path therefore records which part the user
//! named. The rest follows no link and cannot leave that part. This protects against the contents
//! of a directory, not against a process that changes it concurrently.

#![expect(clippy::disallowed_methods, reason = "this module wraps them")]

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::{Component, Path, PathBuf};
use std::process;

use super::files::error_with_path;
use super::unfinished::Unfinished;

/// The path of a file or a directory that Stormglass writes.
///
/// Every method that writes creates the missing directories between the named part and the target.
/// It fails if one of them is a symbolic link, and every error message includes the path.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Deref)]
pub struct OutputPath {
    /// The part that the user named, which can contain links.
    named: PathBuf,
    /// The part that Stormglass or a received file chose.
    derived: PathBuf,
    #[deref(forward)]
    whole: PathBuf,
    /// Whether only the owner may access the files and directories that are created.
    is_private: bool,
}

impl OutputPath {
    /// Returns a path that the user named. It can be a link, a pipe or a device such as
    /// `/dev/stdout`.
    pub fn named(path: impl Into<PathBuf>) -> OutputPath {
        let named = path.into();
        OutputPath { whole: named.clone(), named, derived: PathBuf::new(), is_private: false }
    }

    /// Returns the path that the user named, or else `default` in the current directory.
    pub fn named_or(path: Option<&Path>, default: impl AsRef<Path>) -> OutputPath {
        path.map_or_else(|| OutputPath::named("").join(default), OutputPath::named)
    }

    /// Appends a relative path that the user did not name.
    #[must_use]
    pub fn join(&self, path: impl AsRef<Path>) -> OutputPath {
        let derived = self.derived.join(path);
        let whole = self.named.join(&derived);
        OutputPath { named: self.named.clone(), whole, derived, is_private: self.is_private }
    }

    /// Returns this path for data that other users must not read. On Unix, only the owner can access
    /// the file or directory, and the files created through [`OutputPath::join`].
    #[must_use]
    pub fn private(self) -> OutputPath {
        OutputPath { is_private: true, ..self }
    }

    /// Returns the path of another entry in the same directory.
    #[must_use]
    pub fn with_file_name(&self, name: impl AsRef<Path>) -> OutputPath {
        OutputPath { is_private: self.is_private, ..self.directory().join(name) }
    }

    /// Replaces the file with `bytes`, like [`OutputPath::create`].
    pub fn write(&self, bytes: impl AsRef<[u8]>) -> io::Result<()> {
        let mut file = self.create()?;
        file.write_all(bytes.as_ref())?;
        file.commit()
    }

    /// Starts to replace the file atomically. Readers see the old contents until
    /// [`OutputFile::commit`], and a failure leaves no partial file.
    ///
    /// If the user named a link, a pipe or a device, it is written in place instead.
    pub fn create(&self) -> io::Result<OutputFile> {
        self.prepare()?;
        let existing = fs::symlink_metadata(self).ok();
        let (file, temporary) =
            if self.is_named() && existing.as_ref().is_some_and(|it| !it.is_file()) {
                (self.locate(File::create(self))?, None)
            } else {
                let (file, temporary) = self.create_temporary(|path| self.create_file(path))?;
                if let Some(existing) = existing.filter(|it| it.is_file() && !self.is_private) {
                    // Some file systems have no permissions.
                    let _ = file.set_permissions(existing.permissions());
                }
                (file, Some(temporary))
            };
        Ok(OutputFile {
            writer: BufWriter::with_capacity(1 << 16, file),
            temporary,
            target: self.clone(),
        })
    }

    /// Writes a new file, which the caller must keep. Fails with [`ErrorKind::AlreadyExists`] if
    /// the path exists.
    pub fn write_new(&self, mut contents: impl io::Read) -> io::Result<Unfinished> {
        self.prepare()?;
        let (mut file, unfinished) =
            self.locate(Unfinished::create(self, |path| self.create_file(path)))?;
        let result = io::copy(&mut contents, &mut file);
        // Windows cannot remove an open file.
        drop(file);
        self.locate(result.map(|_| unfinished))
    }

    /// Opens or creates a log, whose contents must be readable while it grows.
    pub fn append(&self) -> io::Result<File> {
        self.open(self.file_options().append(true))
    }

    /// Like [`OutputPath::append`], for a handle that can also truncate the file on Windows.
    pub fn open_in_place(&self) -> io::Result<File> {
        self.open(self.file_options().write(true))
    }

    /// Creates this directory and its parents, unless they exist.
    pub fn create_dir(&self) -> io::Result<()> {
        self.check_components()?;
        if self.is_private && !self.is_dir() {
            self.directory().create_dir()?;
            // The steps below report a failure, unless another process was first.
            let _ = self.dir_builder().create(self);
        }
        let mut directory = self.named.clone();
        fs::create_dir_all(&directory).map_err(|error| directory_error(&directory, error))?;
        for name in &self.derived {
            directory.push(name);
            let created = fs::create_dir(&directory);
            if directory.is_symlink() {
                let reason = "refusing to write through a symbolic link; remove it, or choose \
                    another output directory";
                return Err(error_with_path(&directory, &io::Error::other(reason)));
            } else if !directory.is_dir() {
                created.map_err(|error| directory_error(&directory, error))?;
            }
        }
        Ok(())
    }

    /// Creates this directory. Fails with [`ErrorKind::AlreadyExists`] if the path exists.
    pub fn create_new_dir(&self) -> io::Result<()> {
        self.prepare()?;
        self.locate(self.dir_builder().create(self))
    }

    /// Removes the file or link, if it exists.
    pub fn remove_file(&self) -> io::Result<()> {
        self.remove(|path| fs::remove_file(path))
    }

    /// Removes the directory and its contents, if it exists.
    pub fn remove_dir(&self) -> io::Result<()> {
        self.remove(|path| fs::remove_dir_all(path))
    }

    /// Replaces this file with an unfinished one.
    pub(super) fn replace_with(&self, file: Unfinished) -> io::Result<()> {
        self.prepare()?;
        self.locate(file.rename(self))
    }

    /// Removes the directory if it is empty.
    pub(super) fn remove_empty_dir(&self) {
        let _ = self.remove(|path| fs::remove_dir(path));
    }

    /// Atomically replaces the file with a symbolic link to `target`.
    #[cfg(unix)]
    pub(crate) fn link_to(&self, target: &Path) -> io::Result<()> {
        self.prepare()?;
        let ((), link) = self.create_temporary(|path| std::os::unix::fs::symlink(target, path))?;
        self.replace_with(link)
    }

    fn create_file(&self, path: &Path) -> io::Result<File> {
        self.file_options().write(true).create_new(true).open(path)
    }

    fn file_options(&self) -> OpenOptions {
        #[cfg_attr(not(unix), expect(unused_mut, reason = "only Unix has modes"))]
        let mut options = File::options();
        #[cfg(unix)]
        if self.is_private {
            std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        }
        options
    }

    fn dir_builder(&self) -> DirBuilder {
        #[cfg_attr(not(unix), expect(unused_mut, reason = "only Unix has modes"))]
        let mut builder = DirBuilder::new();
        #[cfg(unix)]
        if self.is_private {
            std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        }
        builder
    }

    fn is_named(&self) -> bool {
        self.derived.as_os_str().is_empty()
    }

    fn directory(&self) -> OutputPath {
        match self.derived.parent() {
            Some(parent) => OutputPath::named(&self.named).join(parent),
            None => OutputPath::named(self.named.parent().unwrap_or(&self.named)),
        }
    }

    fn check_components(&self) -> io::Result<()> {
        if self.derived.components().all(|it| matches!(it, Component::Normal(_))) {
            return Ok(());
        }
        let reason =
            format!("refusing to write outside {}", Path::new(".").join(&self.named).display());
        self.locate(Err(io::Error::other(reason)))
    }

    /// Creates and checks the directories above the target.
    fn prepare(&self) -> io::Result<()> {
        self.check_components()?;
        if self.is_named() { Ok(()) } else { self.directory().create_dir() }
    }

    fn open(&self, options: &mut OpenOptions) -> io::Result<File> {
        self.prepare()?;
        if !self.is_named() && fs::symlink_metadata(self).is_ok_and(|it| !it.is_file()) {
            self.remove_file()?;
        }
        self.locate(options.create(true).open(self))
    }

    fn remove(&self, remove: fn(&Path) -> io::Result<()>) -> io::Result<()> {
        self.check_components()?;
        if fs::symlink_metadata(self).is_err() {
            return Ok(());
        }
        self.prepare()?;
        match remove(self) {
            // Another process removed it first.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            result => self.locate(result),
        }
    }

    /// Creates an entry next to the target, under a name that no other process uses. `create` must
    /// fail if its path exists.
    fn create_temporary<T>(
        &self,
        create: impl Fn(&Path) -> io::Result<T>,
    ) -> io::Result<(T, Unfinished)> {
        let mut attempt = 0_u64;
        loop {
            let path =
                self.whole.with_file_name(format!(".stormglass-{}-{attempt}.new", process::id()));
            match Unfinished::create(&path, &create) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => attempt += 1,
                result => return self.locate(result),
            }
        }
    }

    fn locate<T>(&self, result: io::Result<T>) -> io::Result<T> {
        result.map_err(|error| error_with_path(self, &error))
    }
}

impl AsRef<Path> for OutputPath {
    fn as_ref(&self) -> &Path {
        self
    }
}

/// Reserves [`ErrorKind::AlreadyExists`] for the target itself, so that callers can try another
/// name.
fn directory_error(directory: &Path, error: io::Error) -> io::Error {
    let is_file = error.kind() == ErrorKind::AlreadyExists;
    error_with_path(directory, &if is_file { ErrorKind::NotADirectory.into() } else { error })
}

/// The new contents of a file. Dropping this value without [`OutputFile::commit`] keeps the old
/// contents.
pub struct OutputFile {
    // Windows cannot remove an open file, so this field is dropped first.
    writer: BufWriter<File>,
    /// `None` if the target is written in place.
    temporary: Option<Unfinished>,
    target: OutputPath,
}

impl OutputFile {
    /// Replaces the target with the contents that have been written.
    pub fn commit(mut self) -> io::Result<()> {
        self.flush()?;
        drop(self.writer);
        self.temporary.map_or(Ok(()), |file| self.target.locate(file.rename(&self.target)))
    }
}

impl Write for OutputFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.target.locate(self.writer.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.target.locate(self.writer.flush())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unfinished_replacement_leaves_only_the_old_file() {
        let directory = tempfile::tempdir().unwrap();
        for path in [
            OutputPath::named(directory.path().join("a")),
            OutputPath::named(directory.path()).join("a"),
        ] {
            path.write("old").unwrap();
            let mut file = path.create().unwrap();
            file.write_all(b"new").unwrap();
            file.flush().unwrap();
            assert_eq!(fs::read(&path).unwrap(), b"old");
            drop(file);
            assert_eq!(fs::read(&path).unwrap(), b"old");
            assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
        }
    }

    #[test]
    fn a_derived_path_stays_inside_the_named_directory() {
        let directory = tempfile::tempdir().unwrap();
        let root = OutputPath::named(directory.path().join("root"));
        for path in
            [PathBuf::from("../a"), "a/../../a".into(), "..".into(), directory.path().join("a")]
        {
            let path = root.join(path);
            assert!(
                path.write("").is_err() && path.append().is_err() && path.create_dir().is_err()
            );
        }
        assert!(root.join("..").remove_dir().is_err());
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    #[cfg(unix)]
    fn a_named_link_is_followed_and_permissions_are_kept() {
        use std::os::unix::fs::{PermissionsExt, symlink};

        let directory = tempfile::tempdir().unwrap();
        let [file, link] = ["file", "link"].map(|it| OutputPath::named(directory.path().join(it)));
        symlink(&file, &link).unwrap();
        link.write("through the link").unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"through the link");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        file.write("").unwrap();
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
