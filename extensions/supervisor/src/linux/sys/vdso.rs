//! A replacement for `vdso(7)` that reads virtual time from shared memory, so that most clock reads
//! need no stop.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::ptr::null_mut;
use std::sync::atomic::AtomicU64;

use crate::linux::durations::{CLOCK_READ_TIME, UPTIME};

const PAGE: usize = 4_096;
/// The size of the mapping: one page with the library, and one with the clocks.
pub const SIZE: u64 = 2 * PAGE as u64;
/// One in this many reads is a system call, so that the supervisor notices a loop that polls a
/// clock. The number is prime, so that a loop with several reads is not always suspended at the
/// same one.
pub const READS_PER_CALL: u32 = 61;

std::arch::global_asm!(
    include_str!("vdso.s"),
    page = const PAGE,
    read_time = const CLOCK_READ_TIME,
    reads_per_call = const READS_PER_CALL,
    uptime = const UPTIME,
);

// SAFETY: `vdso.s` defines the symbol as one page of constant data.
unsafe extern "C" {
    safe static STORMGLASS_VDSO: [u8; PAGE];
}

/// The start of the second page. All times are in nanoseconds.
#[repr(C)]
pub struct SharedClocks {
    pub now: AtomicU64,
    pub wall_offset: AtomicU64,
}

/// The supervisor's mapping of a process's clocks.
#[derive(Debug)]
pub struct Vdso(*mut libc::c_void);

impl Vdso {
    /// Writes the library to an empty file, and maps its clocks.
    pub fn new(file: &File) -> Option<Vdso> {
        file.set_len(SIZE).and_then(|()| file.write_all_at(&STORMGLASS_VDSO, 0)).ok()?;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: The kernel chooses an unused address.
        let address = unsafe {
            libc::mmap(null_mut(), PAGE, access, libc::MAP_SHARED, file.as_raw_fd(), PAGE as _)
        };
        (address != libc::MAP_FAILED).then(|| Vdso(address))
    }

    pub fn clocks(&self) -> &SharedClocks {
        // SAFETY: The page is aligned and lives as long as `self`. Atomic integers allow any
        // contents and shared writes.
        unsafe { &*self.0.cast() }
    }
}

impl Drop for Vdso {
    fn drop(&mut self) {
        // SAFETY: This value owns the mapping, and no reference to it remains.
        unsafe { libc::munmap(self.0, PAGE) };
    }
}
