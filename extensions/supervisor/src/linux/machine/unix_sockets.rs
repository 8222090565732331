//! Confines a machine to its own Unix sockets. See `unix(7)`.
//!
//! A read-only mount does not prevent a connection to a socket of the host. Abstract addresses
//! need no check, because they belong to the network namespace.

use std::mem::offset_of;

use libc::*;

use super::Machine;
use crate::linux::outcome::{Outcome, error};
use crate::linux::thread::Thread;

impl Machine {
    /// Executes a call that is addressed to a path, or refuses it if the path leads out of the
    /// machine's file system. Returns `None` for all other calls.
    pub(in crate::linux) fn unix_socket_call(&self, thread: &Thread) -> Option<Outcome> {
        // The kernel can read some memory that a tracer cannot, such as a write-only page.
        let Some(paths) = destinations(thread) else {
            return Some(error(EFAULT));
        };
        if paths.is_empty() {
            return None;
        }
        let status = thread.scratch();
        let name = status.wrapping_add(size_of::<stat>() as u64);
        // The thread resolves each path itself, so links mean the same as in its own call.
        for (index, path) in paths.iter().enumerate() {
            thread.id.write(name, path);
            let result = match index {
                0 => thread.execute_instead(SYS_stat, &[name, status]),
                _ => thread.execute_next(SYS_stat, &[name, status]),
            };
            if result < 0 {
                return Some(Outcome::Return(result));
            }
            let [device, inode] = thread.id.read_words(status);
            if self.file_id(device, inode).is_none() {
                return Some(error(ECONNREFUSED));
            }
        }
        let (number, arguments) = thread.call();
        Some(Outcome::Return(thread.execute_next(number, &arguments)))
    }
}

/// Returns the null-terminated paths to which the current call connects or sends, or `None` if an
/// argument is unreadable.
fn destinations(thread: &Thread) -> Option<Vec<Vec<u8>>> {
    let (number, [_, second, third, _, fifth, sixth]) = thread.call();
    // A `msghdr` starts with a socket address and its length.
    let header = |index: u64| {
        let start = second.wrapping_add(index * size_of::<mmsghdr>() as u64);
        let mut words = [[0; 8]; 2];
        thread.id.read_into(start, words.as_flattened_mut()).then(|| words.map(u64::from_ne_bytes))
    };
    let addresses = match number {
        SYS_connect => vec![[second, third]],
        SYS_sendto => vec![[fifth, sixth]],
        SYS_sendmsg => vec![header(0)?],
        SYS_sendmmsg => {
            let count = (third as u32).min(UIO_MAXIOV as u32);
            (0..count.into()).map(header).collect::<Option<_>>()?
        }
        _ => Vec::new(),
    };
    let mut paths = Vec::new();
    for [address, length] in addresses.into_iter().filter(|[address, _]| *address != 0) {
        let mut bytes = vec![0; size_of::<sockaddr_un>().min(length as socklen_t as usize)];
        if !thread.id.read_into(address, &mut bytes) {
            return None;
        }
        paths.extend(socket_path(&bytes));
    }
    Some(paths)
}

fn socket_path(address: &[u8]) -> Option<Vec<u8>> {
    let (family, path) = address.split_at_checked(offset_of!(sockaddr_un, sun_path))?;
    let is_path = family == (AF_UNIX as sa_family_t).to_ne_bytes() && *path.first()? != 0;
    is_path.then(|| [path, &[0]].concat())
}
