//! Operating system differences.
//!
//! The rest of this crate is portable. Linux has a few optimizations, all of which are in
//! `linux.rs`; macOS and Windows use the fallbacks in this file. Setting the environment variable
//! `STORMGLASS_PORTABLE` selects the fallbacks on Linux too, which is how the tests cover them.

#[cfg(target_os = "linux")]
mod linux;

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use mio::Poll;
use mio::net::UdpSocket;
use rustix::io::Errno;
use socket2::{SockRef, Socket};

/// On Linux, makes the enclosing function return `$result`. Does nothing if the portable fallbacks
/// are in use.
macro_rules! prefer_linux {
    ($result:expr) => {
        #[cfg(target_os = "linux")]
        if linux::is_enabled() {
            return $result;
        }
    };
}

/// Default period of the Windows system timer, rounded up. A poll can overshoot by this much.
const SYSTEM_TICK: Duration = Duration::from_millis(16);
/// Longest sleep between two polls when the deadline is less than [`SYSTEM_TICK`] away.
const SLEEP_SLICE: Duration = Duration::from_micros(200);

/// Returns the part of `timeout` that can be passed to `mio` without overshooting the deadline.
///
/// `mio` rounds timeouts up to whole milliseconds, except with kqueue. The caller waits for the
/// remainder with [`short_wait`].
pub(crate) fn poll_timeout(timeout: Duration) -> Duration {
    let whole_millis = Duration::new(timeout.as_secs(), timeout.subsec_millis() * 1_000_000);
    prefer_linux!(whole_millis);
    if cfg!(target_os = "macos") { timeout } else { whole_millis.saturating_sub(SYSTEM_TICK) }
}

/// Blocks for at most `timeout`, with sub-millisecond resolution. May return early.
#[expect(
    clippy::disallowed_methods,
    reason = "`sleep` uses a high-resolution timer on Windows, and a poll does not"
)]
pub(crate) fn short_wait(_poll: &Poll, timeout: Duration) -> io::Result<()> {
    prefer_linux!(linux::short_wait(_poll, timeout));
    std::thread::sleep(timeout.min(SLEEP_SLICE));
    Ok(())
}

/// Asks the kernel to fire this thread's timers on time instead of coalescing them.
pub(crate) fn reduce_timer_slack() {
    #[cfg(target_os = "linux")]
    if linux::is_enabled() {
        linux::reduce_timer_slack();
    }
}

/// Sets the socket options that not every platform has.
pub(crate) fn tune_socket(_socket: &Socket, _address: SocketAddr) -> io::Result<()> {
    prefer_linux!(linux::tune_socket(_socket, _address));
    Ok(())
}

/// Makes `socket` send from the address of `main`, and receive nothing. Its datagrams go to `peer`.
pub(crate) fn share_address(
    _socket: &Socket,
    _main: &UdpSocket,
    _peer: SocketAddr,
) -> io::Result<()> {
    // Other systems bound the datagrams that wait for a neighbor without charging the socket.
    cfg_select! {
        target_os = "linux" => linux::share_address(_socket, _main, _peer),
        _ => Err(io::ErrorKind::Unsupported.into()),
    }
}

/// Binds a socket that receives a multicast group. Several sockets can share the group and port.
pub(crate) fn bind_multicast(socket: &Socket, group: SocketAddr) -> io::Result<()> {
    socket.set_reuse_address(true)?;
    prefer_linux!(socket.bind(&group.into()));
    // Bind the wildcard address, because Windows cannot bind a multicast address. On BSD, several
    // sockets can share a wildcard address only with SO_REUSEPORT.
    #[cfg(unix)]
    socket.set_reuse_port(true)?;
    let wildcard: IpAddr = match group {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    socket.bind(&SocketAddr::new(wildcard, group.port()).into())
}

/// Returns the size of a socket's receive buffer in bytes, excluding the kernel's bookkeeping, or 0
/// if the system does not report it.
pub(crate) fn receive_buffer_size(socket: &UdpSocket) -> io::Result<usize> {
    let mut reported = 0;
    optional(SockRef::from(socket).recv_buffer_size().map(|size| reported = size))?;
    // Linux reports twice the size that it granted (socket(7)).
    Ok(reported / if cfg!(target_os = "linux") { 2 } else { 1 })
}

/// Returns the number of incoming datagrams that the kernel dropped for these sockets, or 0 if the
/// platform does not report it.
pub(crate) fn kernel_drops<'a>(_sockets: impl Iterator<Item = &'a UdpSocket>) -> u64 {
    prefer_linux!(linux::kernel_drops(_sockets));
    0
}

/// Returns whether [`kernel_drops`] is supported.
pub(crate) fn counts_kernel_drops() -> bool {
    prefer_linux!(true);
    false
}

/// Returns options that create a file which only its owner can access.
///
/// On Windows the file inherits the access control list of its directory.
#[expect(clippy::disallowed_methods, reason = "creating a new file follows no link")]
pub(crate) fn private_file() -> OpenOptions {
    let mut options = File::options();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options
}

/// Restricts an existing file to its owner on Unix, if this process may.
pub(crate) fn make_private(_file: &File) {
    #[cfg(unix)]
    let _ = _file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(0o600));
}

/// Creates a directory and its parents, accessible only to their owner on Unix.
#[expect(clippy::disallowed_methods, reason = "the caller names the directory")]
pub(crate) fn create_private_directory(path: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(path)
}

/// Makes a directory's entries durable. Does nothing on Windows, which has no such call. NTFS
/// journals directory entries instead.
pub(crate) fn sync_directory(path: &Path) -> io::Result<()> {
    if cfg!(windows) {
        return Ok(());
    }
    optional(File::open(path)?.sync_all())
}

/// Ignores the error with which an emulator, a sandbox or a file system lacks a call.
pub(crate) fn optional(result: io::Result<()>) -> io::Result<()> {
    let lacks_call = |error: &io::Error| {
        let errno = Errno::from_io_error(error);
        #[cfg(unix)]
        if [Errno::NOTSUP, Errno::NOLCK].map(Some).contains(&errno) {
            return true;
        }
        error.kind() == io::ErrorKind::Unsupported
            || [Errno::INVAL, Errno::OPNOTSUPP, Errno::NOPROTOOPT].map(Some).contains(&errno)
    };
    result.or_else(|error| if lacks_call(&error) { Ok(()) } else { Err(error) })
}

/// Raises the soft limit on open files to 10,240 if the hard limit allows it.
///
/// The default on macOS is 256, and every node needs a socket or two pipes.
pub fn raise_open_file_limit() {
    #[cfg(unix)]
    {
        use rustix::process::{Resource, getrlimit, setrlimit};
        // OPEN_MAX on macOS, which rejects larger values even if the hard limit is infinite.
        const TARGET: u64 = 10_240;
        let mut limit = getrlimit(Resource::Nofile);
        if limit.current.is_some_and(|current| current < TARGET) {
            limit.current = Some(limit.maximum.map_or(TARGET, |hard| hard.min(TARGET)));
            // Ignore the error. If the limit stays too low, opening a socket fails later with a
            // clear message.
            let _ = setrlimit(Resource::Nofile, limit);
        }
    }
}

/// If standard input is a terminal, blocks until it has input for this process. A background job
/// that reads from its terminal would be suspended.
pub fn wait_for_foreground_input() {
    #[cfg(unix)]
    {
        use rustix::event::{PollFd, PollFlags, poll};
        const RETRY: Duration = Duration::from_millis(200);
        let stdin = io::stdin();
        while rustix::termios::tcgetpgrp(&stdin).is_ok() {
            // Any error, such as a signal, only ends the wait early.
            let is_readable = poll(&mut [PollFd::new(&stdin, PollFlags::IN)], None).is_ok();
            if is_readable && rustix::termios::tcgetpgrp(&stdin) == Ok(rustix::process::getpgrp()) {
                return;
            }
            std::thread::park_timeout(RETRY);
        }
    }
}

/// Returns whether this process should survive SIGHUP, as under `nohup`.
/// Call it before installing a handler.
#[cfg(unix)]
#[must_use]
pub fn ignores_hangup() -> bool {
    prefer_linux!(linux::ignores_hangup());
    // No safe call reads the disposition of a signal, but a child inherits it.
    let child = std::process::Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).output();
    child.is_ok_and(|output| output.status.success())
}

/// Terminates this process like a crash: no destructor runs and no file buffer is flushed.
///
/// Uses SIGKILL on Unix. Elsewhere the exit code is 137, which is how shells report SIGKILL.
pub fn crash() -> ! {
    #[cfg(unix)]
    {
        use rustix::process::{Signal, getpid, kill_process};
        let _ = kill_process(getpid(), Signal::KILL);
    }
    std::process::exit(137)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unsupported_call_is_ignored() {
        for errno in [Errno::INVAL, Errno::OPNOTSUPP, Errno::NOPROTOOPT] {
            assert!(optional(Err(errno.into())).is_ok());
        }
        for errno in [Errno::ACCESS, Errno::BADF, Errno::NOBUFS] {
            assert!(optional(Err(errno.into())).is_err());
        }
    }
}
