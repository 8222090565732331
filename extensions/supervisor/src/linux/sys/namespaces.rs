//! Creates and enters the namespaces of a machine. See `namespaces(7)`.
//!
//! These functions run between `fork` and `exec`, so they must not allocate.

use std::ffi::{CStr, CString, c_ulong};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::ptr::null;

use libc::*;
use rustix::fs::{Mode, OFlags};
use rustix::net::{AddressFamily, SocketType};

use super::check;

/// The directory over which a machine's file system is mounted. Every host has it, and no machine
/// needs its contents.
pub const STAGING: &CStr = c"/sys";
/// The user and group of the programs. Some servers refuse to run as root.
pub const USER_ID: u32 = 1_000;

fn mount(source: &CStr, target: &CStr, flags: c_ulong, options: &CStr) -> io::Result<()> {
    // SAFETY: All pointers refer to C strings.
    check(unsafe {
        libc::mount(
            source.as_ptr(),
            target.as_ptr(),
            source.as_ptr(),
            flags,
            options.as_ptr().cast(),
        )
    })
}

fn bind_read_only(source: &CStr, target: &CStr) -> io::Result<()> {
    mount(source, target, MS_BIND | MS_REC, c"")?;
    let attributes = [MOUNT_ATTR_RDONLY, 0, 0, 0];
    // SAFETY: The path is a C string, and the array has the layout and the size of a `mount_attr`.
    check(unsafe {
        syscall(
            SYS_mount_setattr,
            AT_FDCWD,
            target.as_ptr(),
            AT_RECURSIVE,
            attributes.as_ptr(),
            size_of_val(&attributes),
        )
    })
}

/// Assigns an address to an interface. It carries no traffic, but programs look up their own
/// addresses.
fn configure_interface(name: &[u8], address: Ipv4Addr) -> io::Result<()> {
    let socket = rustix::net::socket(AddressFamily::INET, SocketType::DGRAM, None)?;
    for (request, value) in [(SIOCSIFADDR, AF_INET), (SIOCSIFFLAGS, IFF_UP)] {
        let mut argument = [0; size_of::<ifreq>()];
        argument[..name.len()].copy_from_slice(name);
        argument[IFNAMSIZ..][..8]
            .copy_from_slice([value.to_ne_bytes(), address.octets()].as_flattened());
        // SAFETY: Both requests read one `ifreq`.
        check(unsafe { ioctl(socket.as_raw_fd(), request as _, argument.as_ptr()) })?;
    }
    Ok(())
}

/// Makes `command` start in new user, mount, network and UTS namespaces, with an empty file system
/// at [`STAGING`].
pub fn create_on_exec(command: &mut Command, name: String, address: Ipv4Addr) {
    let map = |id| format!("{USER_ID} {id} 1");
    let files = [
        (c"/proc/self/setgroups", "deny".to_owned()),
        (c"/proc/self/uid_map", map(rustix::process::geteuid().as_raw())),
        (c"/proc/self/gid_map", map(rustix::process::getegid().as_raw())),
    ];
    let prepare = move || {
        // SAFETY: The call has no pointer arguments.
        check(unsafe { unshare(CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWUTS) })?;
        for (path, text) in &files {
            rustix::io::write(
                rustix::fs::open(*path, OFlags::WRONLY, Mode::empty())?,
                text.as_bytes(),
            )?;
        }
        // SAFETY: The pointer and the length describe `name`.
        check(unsafe { sethostname(name.as_ptr().cast(), name.len()) })?;
        configure_interface(b"lo", Ipv4Addr::LOCALHOST)?;
        configure_interface(b"lo:0", address)?;
        mount(c"tmpfs", STAGING, 0, c"size=8g,nr_inodes=1m,mode=755")
    };
    // SAFETY: The closure makes only system calls.
    unsafe { command.pre_exec(prepare) };
}

/// Makes `command` join `namespaces` and start as process 1, with [`STAGING`] as its root. The
/// process that `Command::spawn` returns exits, and leaves a sibling in its process group.
///
/// Each directory in `emptied` gets a new file system, which outlives the process. Each of `mounts`
/// is a source and a target. Relative paths start at the root.
pub fn enter_on_exec(
    command: &mut Command,
    namespaces: Vec<RawFd>,
    emptied: &'static [&'static CStr],
    mounts: Vec<[CString; 2]>,
) {
    let prepare = move || {
        for namespace in &namespaces {
            // SAFETY: The call has no pointer arguments.
            check(unsafe { setns(*namespace, 0) })?;
        }
        rustix::process::chdir(STAGING)?;
        for directory in emptied {
            // SAFETY: The path is a C string. The call fails at the first boot.
            unsafe { umount2(directory.as_ptr(), MNT_DETACH | UMOUNT_NOFOLLOW) };
            mount(c"tmpfs", directory, 0, c"size=2g,nr_inodes=1m,mode=755")?;
        }
        let flags = CLONE_PARENT | CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWIPC | SIGCHLD;
        // SAFETY: Without a stack, `clone` acts like `fork`. This process has one thread and
        // nothing to clean up.
        unsafe {
            match syscall(SYS_clone, flags, null::<u8>(), 0, 0, 0) {
                1.. => _exit(0),
                result => check(result)?,
            }
        }
        for [source, target] in &mounts {
            bind_read_only(source, target)?;
        }
        mount(c"proc", c"proc", MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, c"")?;
        rustix::process::umask(Mode::WGRP | Mode::WOTH);
        rustix::process::chroot(c".")?;
        Ok(rustix::process::chdir(c"/data")?)
    };
    // SAFETY: The closure makes only system calls.
    unsafe { command.pre_exec(prepare) };
}
