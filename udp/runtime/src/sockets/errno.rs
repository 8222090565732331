//! Classification of socket errors.
//!
//! The layers above expect a lossy network, so almost every error counts as a lost message, even
//! one that looks like a programming error. A route can cause `EINVAL`, and a firewall can cause
//! `EPERM`. Only errors that no network can cause are treated as bugs.

use std::io;

use rustix::io::Errno;

const NO_ROUTE: &str = "no route to the multicast group; for the IPv6 loopback interface on Linux, \
    run `ip -6 route add local ff00::/8 dev lo`";

/// The class of a failed send or receive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ErrorClass {
    /// A signal interrupted the call. Retry it.
    Interrupted,
    /// The send buffer is full, or the receive buffer is empty.
    WouldBlock,
    /// The device queue is full, although the socket still polls as writable.
    DeviceFull,
    /// No route to the destination.
    Unreachable,
    /// An ICMP error for an earlier datagram. Unlike other systems, Windows reports these even on
    /// unconnected sockets.
    Icmp,
    /// Rejected by a firewall or a prohibit route.
    Prohibited,
    /// Larger than the maximum datagram size or the link MTU.
    TooLong,
    /// Any other error. It counts as a loss.
    Other,
    /// An error that only a bug in this crate can cause.
    Bug,
}

impl ErrorClass {
    pub(super) fn from_error(error: &io::Error) -> Self {
        match Errno::from_io_error(error) {
            Some(Errno::INTR) => ErrorClass::Interrupted,
            Some(Errno::AGAIN) => ErrorClass::WouldBlock,
            Some(Errno::NOBUFS) => ErrorClass::DeviceFull,
            Some(Errno::NETUNREACH | Errno::HOSTUNREACH | Errno::NETDOWN | Errno::HOSTDOWN) => {
                ErrorClass::Unreachable
            }
            Some(Errno::CONNRESET | Errno::CONNREFUSED | Errno::NETRESET) => ErrorClass::Icmp,
            _ if error.kind() == io::ErrorKind::PermissionDenied => ErrorClass::Prohibited,
            Some(Errno::MSGSIZE) => ErrorClass::TooLong,
            Some(Errno::BADF | Errno::NOTSOCK | Errno::FAULT) => ErrorClass::Bug,
            _ => ErrorClass::Other,
        }
    }
}

/// Adds context and a readable cause to a socket creation error. Preserves the error kind.
pub(super) fn with_context(context: &str, error: &io::Error) -> io::Error {
    let reason = match Errno::from_io_error(error) {
        Some(Errno::ADDRINUSE) => "the address is in use".to_owned(),
        Some(Errno::ADDRNOTAVAIL) => "this host has no such address".to_owned(),
        _ if error.kind() == io::ErrorKind::PermissionDenied => {
            "permission denied; the port is privileged (below 1024) or reserved".to_owned()
        }
        Some(Errno::MFILE) => {
            "too many open files; each node needs one file descriptor, see `ulimit -n`".to_owned()
        }
        // Only a multicast group needs a route when the sockets are created.
        Some(Errno::NETUNREACH | Errno::HOSTUNREACH) => NO_ROUTE.to_owned(),
        #[cfg(unix)]
        Some(Errno::NODEV) => NO_ROUTE.to_owned(),
        Some(Errno::AFNOSUPPORT) => "this host does not support this IP version".to_owned(),
        _ => error.to_string(),
    };
    io::Error::new(error.kind(), format!("{context}: {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Only three errors count as bugs. A firewall or a missing route must not stop a node.
    #[test]
    fn network_errors_are_not_classified_as_bugs() {
        let classify = |errno: Errno| ErrorClass::from_error(&errno.into());
        for errno in [Errno::BADF, Errno::NOTSOCK, Errno::FAULT] {
            assert_eq!(classify(errno), ErrorClass::Bug);
        }
        assert_eq!(classify(Errno::INVAL), ErrorClass::Other);
        assert_eq!(classify(Errno::ACCESS), ErrorClass::Prohibited);
        assert_eq!(classify(Errno::CONNRESET), ErrorClass::Icmp);
        assert_eq!(classify(Errno::NETUNREACH), ErrorClass::Unreachable);
        assert_eq!(classify(Errno::NOBUFS), ErrorClass::DeviceFull);
        assert_eq!(
            ErrorClass::from_error(&io::Error::other("an error without an errno")),
            ErrorClass::Other
        );
    }

    /// A user who starts a hundred nodes needs an error message that names the fix.
    #[test]
    fn emfile_error_mentions_descriptor_limit() {
        let message = with_context("n7 at 127.0.0.1:0", &Errno::MFILE.into()).to_string();
        assert_eq!(
            message,
            "n7 at 127.0.0.1:0: too many open files; each node needs one file descriptor, see \
             `ulimit -n`"
        );
    }
}
