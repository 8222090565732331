//! Opening a named pipe, which waits for its other end. See `fifo(7)`.
//!
//! The call is executed without blocking, so a waiting thread has its end open, as in Linux. Any
//! later `open` of the other end wakes it.

use std::path::Path;

use libc::*;
use rustix::fs::{Mode, OFlags, fstat, open};
use rustix::pipe::{SpliceFlags, tee};

use crate::linux::Supervisor;
use crate::linux::outcome::Outcome;
use crate::linux::sys::Descriptor;
use crate::linux::thread::{PipeEnd, State, Thread};

impl Supervisor {
    /// Handles a call if it opens a named pipe.
    pub(in crate::linux) fn open_fifo(&mut self, thread: &Thread) -> Option<Outcome> {
        let machine = self.machine.as_ref().filter(|it| it.0.has_fifos.get())?;
        let (number, mut arguments) = thread.call();
        let (directory, index) = match number {
            SYS_open => (AT_FDCWD as u64, 0),
            SYS_openat => (arguments[0], 1),
            _ => return None,
        };
        let flags = Some(arguments[index + 1] as c_int).filter(|it| it & O_PATH == 0)?;
        let target = machine.locate(thread, [directory, arguments[index]]).ok()?;
        let path = target.fifo_path()?;
        let mode = flags & O_ACCMODE;
        let is_blocking = flags & O_NONBLOCK == 0;

        // Without a reader, the kernel would reject a writer.
        let stand_in = (is_blocking && mode == O_WRONLY).then(|| open_end(path, OFlags::RDONLY));
        arguments[index + 1] |= O_NONBLOCK as u64;
        let result = thread.execute_instead(number, &arguments);
        drop(stand_in);
        let Some(pipe) = thread.file(result.cast_unsigned()) else {
            return Some(Outcome::Return(result));
        };
        // Neither call can fail for an open pipe.
        let _ = rustix::io::ioctl_fionbio(&pipe, !is_blocking);
        let identity = fstat(&pipe).map(|it| (it.st_dev, it.st_ino)).unwrap_or_default();
        for other in &mut self.threads {
            if matches!(other.state, State::Opening(it) if it.pipe == identity && it.mode != mode) {
                other.state = State::Ready;
            }
        }
        let is_alone = || match mode {
            O_RDONLY => !has_writer(&pipe, path),
            // The event is `POLLERR`.
            O_WRONLY => pipe.is_ready(0),
            _ => false,
        };
        if !is_blocking || !is_alone() {
            return Some(Outcome::Return(result));
        }
        thread.set_result(result);
        let end = PipeEnd { pipe: identity, mode, descriptor: result.cast_unsigned() };
        Some(Outcome::Block(State::Opening(end), None))
    }
}

fn open_end(path: &Path, mode: OFlags) -> Option<Descriptor> {
    open(path, mode | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).ok().map(Descriptor::from)
}

/// Returns whether the pipe of a new reader has a writer.
fn has_writer(reader: &Descriptor, path: &Path) -> bool {
    if reader.is_ready(POLLIN) {
        // A reader gets `POLLHUP` only after some writer has left.
        drop(open_end(path, OFlags::WRONLY));
        return !reader.is_ready(0);
    }
    // Copying from an empty pipe would block only if it has a writer.
    std::io::pipe()
        .is_ok_and(|(_output, input)| tee(reader, &input, 1, SpliceFlags::NONBLOCK).is_err())
}
