//! Passes the calls that change a file by its path to a [`WriteGuard`].

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::{fs, io};

use libc::*;

use super::Supervisor;
use super::filter::WRITING_FLAGS;
use super::thread::Thread;
use crate::{Access, WriteGuard};

impl Supervisor {
    /// Handles a call of a program without a machine, and returns whether it is a guarded one.
    pub(super) fn guard_call(&mut self, thread: &Thread) -> bool {
        let Some(paths) = accessed_paths(thread) else {
            return false;
        };
        let Some(guard) = &self.guard else {
            return true;
        };
        let mut results = paths.into_iter().map(|path| prepare(&**guard, thread, path));
        if let Some(error) = results.find_map(Result::err) {
            thread.set_result((-EACCES).into());
            self.outputs[1].bytes.extend(format!("stormglass: {error}\n").as_bytes());
        }
        true
    }
}

/// A directory descriptor, the address of a path, and the use of that path.
type AccessedPath = (u64, u64, Access);

fn accessed_paths(thread: &Thread) -> Option<Vec<AccessedPath>> {
    use Access::{Contents, Entry, NewEntry, WorkingDirectory};
    let (number, [first, second, third, fourth, ..]) = thread.call();
    let cwd = AT_FDCWD as u64;
    Some(match number {
        SYS_openat2 if thread.id.read_word(third) as c_int & WRITING_FLAGS == 0 => Vec::new(),
        SYS_open | SYS_creat | SYS_truncate | SYS_chmod | SYS_utime | SYS_utimes => {
            vec![(cwd, first, Contents)]
        }
        // With a null path, the file is the descriptor itself.
        SYS_utimensat if second == 0 => Vec::new(),
        SYS_openat | SYS_openat2 | SYS_fchmodat | SYS_fchmodat2 | SYS_utimensat => {
            vec![(first, second, Contents)]
        }
        SYS_unlink | SYS_rmdir => vec![(cwd, first, Entry)],
        SYS_unlinkat => vec![(first, second, Entry)],
        SYS_rename => vec![(cwd, first, Entry), (cwd, second, Entry)],
        SYS_renameat | SYS_renameat2 => vec![(first, second, Entry), (third, fourth, Entry)],
        SYS_mkdir | SYS_mknod => vec![(cwd, first, NewEntry)],
        SYS_mkdirat | SYS_mknodat => vec![(first, second, NewEntry)],
        SYS_symlink => vec![(cwd, second, NewEntry)],
        SYS_symlinkat => vec![(second, third, NewEntry)],
        // A write to the new name would change the old file.
        SYS_link => vec![(cwd, first, Contents), (cwd, second, NewEntry)],
        SYS_linkat => vec![(first, second, Contents), (third, fourth, NewEntry)],
        SYS_chdir => vec![(cwd, first, WorkingDirectory)],
        _ => return None,
    })
}

fn prepare(
    guard: &dyn WriteGuard,
    thread: &Thread,
    (descriptor, address, access): AccessedPath,
) -> io::Result<()> {
    let bytes = thread.id.read(address, PATH_MAX as usize);
    let path = OsStr::from_bytes(bytes.split(|byte| *byte == 0).next().unwrap_or_default());
    let base = match descriptor as c_int {
        _ if Path::new(path).is_absolute() => Ok("/".into()),
        AT_FDCWD => fs::read_link(format!("/proc/{}/cwd", thread.id.0)),
        descriptor => fs::read_link(format!("/proc/{}/fd/{descriptor}", thread.id.0)),
    };
    // The kernel rejects an invalid descriptor itself.
    base.map_or(Ok(()), |base| guard.prepare(&base, Path::new(path), access))
}
