//! File descriptors that close at a deterministic point.
//!
//! Between `fork` and `exec`, a new process holds a copy of every descriptor of every thread. A
//! socket that a parallel simulation closes in that interval would stay open, so closing and
//! forking exclude each other.

use std::fs::File;
use std::ops::Deref;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::path::PathBuf;
use std::sync::{PoisonError, RwLock};

use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::fs::{OFlags, fcntl_getfl};

static FORKING: RwLock<()> = RwLock::new(());

/// Calls `spawn`, which must not return before its child has closed the inherited descriptors.
pub fn while_forking<T>(spawn: impl FnOnce() -> T) -> T {
    let _guard = FORKING.write().unwrap_or_else(PoisonError::into_inner);
    spawn()
}

/// A file whose closing a supervised program can observe.
#[derive(Debug)]
pub struct Descriptor {
    file: File,
    /// Dropped after the file.
    _barrier: ForkBarrier,
}

#[derive(Debug)]
struct ForkBarrier;

impl Drop for ForkBarrier {
    fn drop(&mut self) {
        drop(FORKING.read());
    }
}

impl From<OwnedFd> for Descriptor {
    fn from(descriptor: OwnedFd) -> Descriptor {
        Descriptor { file: descriptor.into(), _barrier: ForkBarrier }
    }
}

impl Deref for Descriptor {
    type Target = File;

    fn deref(&self) -> &File {
        &self.file
    }
}

impl AsFd for Descriptor {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}

impl Descriptor {
    pub fn is_nonblocking(&self) -> bool {
        fcntl_getfl(self).is_ok_and(|it| it.contains(OFlags::NONBLOCK))
    }

    /// Returns whether the file has one of the `poll` events now.
    pub fn is_ready(&self, events: i16) -> bool {
        poll([(self, events)]).any(|it| it != 0)
    }
}

/// Returns the current `poll` events of each file.
pub fn poll<'a>(
    files: impl IntoIterator<Item = (&'a Descriptor, i16)>,
) -> impl Iterator<Item = i16> {
    let entry = |(file, events): (_, i16)| {
        PollFd::new(file, PollFlags::from_bits_retain(events.cast_unsigned()))
    };
    let mut entries: Vec<_> = files.into_iter().map(entry).collect();
    let _ =
        rustix::io::retry_on_intr(|| rustix::event::poll(&mut entries, Some(&Timespec::default())));
    entries.into_iter().map(|it| it.revents().bits().cast_signed())
}

/// Returns a path to an open file, which may be in another mount namespace.
pub fn path_of(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}
