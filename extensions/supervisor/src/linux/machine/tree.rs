//! Access to a machine's files from outside. A symbolic link would lead to the host's files here,
//! so none is ever followed.

#![expect(
    clippy::disallowed_methods,
    reason = "writes only below a machine's root directory, and sorts directories"
)]

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, FileType, Mode, OFlags, ResolveFlags, mknodat, openat2};

use super::path_of;

const BLOCK: usize = 1 << 16;

/// A name in an open directory.
pub struct Entry {
    pub directory: File,
    /// A path that is valid in this process as long as `directory` is open.
    pub path: PathBuf,
}

impl Entry {
    /// Opens the parent of a path on the machine with the root directory `root`. The entry itself
    /// need not exist.
    pub fn find(root: &File, path: &Path) -> io::Result<Entry> {
        let (parent, name) =
            path.parent().zip(path.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let scope = ResolveFlags::IN_ROOT | ResolveFlags::NO_MAGICLINKS;
        // The kernel refuses to resolve `..` during any rename on the host.
        let open = || openat2(root, parent, flags, Mode::empty(), scope);
        let result =
            std::iter::repeat_with(open).find(|it| !matches!(it, Err(rustix::io::Errno::AGAIN)));
        let directory = File::from(result.expect("the attempts should be endless")?);
        Ok(Entry { path: path_of(&directory).join(name), directory })
    }

    pub fn metadata(&self) -> io::Result<Metadata> {
        self.path.symlink_metadata()
    }
}

/// Returns the path on a machine of the target of a link in `/proc`.
pub fn machine_path(root: &File, link: &Path) -> io::Result<PathBuf> {
    let root = fs::read_link(path_of(root))?;
    let target = fs::read_link(link)?;
    Ok(Path::new("/").join(target.strip_prefix(root).unwrap_or(&target)))
}

/// Returns a relative path and the paths below it, in order, with their metadata. It omits the
/// contents of other file systems.
pub fn list(base: &Path, path: &Path) -> io::Result<Vec<(PathBuf, Metadata)>> {
    let metadata = base.join(path).symlink_metadata()?;
    let mut all = vec![(path.to_owned(), metadata.clone())];
    if metadata.is_dir() && metadata.dev() == base.metadata()?.dev() {
        let mut names = fs::read_dir(base.join(path))?
            .map(|it| Ok(it?.file_name()))
            .collect::<io::Result<Vec<_>>>()?;
        names.sort();
        for name in names {
            all.extend(list(base, &path.join(name))?);
        }
    }
    Ok(all)
}

/// Creates a copy of a file. Blocks of zeros occupy no memory.
pub fn copy_file(source: &File, target: &Path) -> io::Result<()> {
    let metadata = source.metadata()?;
    let copy = File::create_new(target)?;
    let mut buffer = vec![0; BLOCK];
    for offset in (0..metadata.len()).step_by(BLOCK) {
        let block = &mut buffer[..BLOCK.min((metadata.len() - offset) as usize)];
        source.read_exact_at(block, offset)?;
        if *block != [0; BLOCK][..block.len()] {
            copy.write_all_at(block, offset)?;
        }
    }
    copy.set_len(metadata.len())?;
    copy.set_permissions(metadata.permissions())
}

/// Copies the entries of one root that another lacks. Returns the new inode of each old one.
pub fn copy_tree(from: &File, to: &File) -> io::Result<BTreeMap<u64, u64>> {
    let from = path_of(from);
    let to = path_of(to);
    let entries = list(&from, Path::new("."))?;
    let mut copies = BTreeMap::new();
    for (path, metadata) in &entries {
        let source = from.join(path);
        let target = to.join(path);
        match target.symlink_metadata() {
            Ok(existing) if existing.file_type() == metadata.file_type() => continue,
            Ok(_) => {
                return Err(io::Error::other(format!("`{}` has been replaced", path.display())));
            }
            Err(_) => (),
        }
        match copies.get(&metadata.ino()) {
            Some(first) => fs::hard_link(first, &target)?,
            None if metadata.is_dir() => fs::create_dir(&target)?,
            None if metadata.is_symlink() => symlink(fs::read_link(source)?, &target)?,
            None if metadata.is_file() => copy_file(&File::open(source)?, &target)?,
            None if metadata.file_type().is_fifo() => {
                mknodat(CWD, &target, FileType::Fifo, Mode::from_raw_mode(metadata.mode()), 0)?
            }
            // A socket is useless without its process.
            None => continue,
        }
        copies.insert(metadata.ino(), target);
    }
    for (path, metadata) in entries.iter().rev().filter(|it| it.1.is_dir()) {
        fs::set_permissions(to.join(path), metadata.permissions())?;
    }
    copies.into_iter().map(|(inode, copy)| Ok((inode, copy.symlink_metadata()?.ino()))).collect()
}
