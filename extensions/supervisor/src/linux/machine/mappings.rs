//! The system calls on the shared mappings of a machine's files.

use std::ops::Range;

use libc::*;

use super::Machine;
use crate::linux::Supervisor;
use crate::linux::outcome::Outcome;
use crate::linux::synced_part::SyncedPart;
use crate::linux::thread::{State, Thread};

impl Machine {
    /// Observes an `mprotect` that allows stores.
    pub(in crate::linux) fn allow_stores(&self, thread: &Thread, now: u64) {
        if self.cache().read_only_mappings.is_empty() {
            return;
        }
        for SyncedPart { inode, .. } in self.mapped_parts(thread) {
            let file = self.cache().read_only_mappings.remove(&inode);
            if let Some(file) = file {
                self.cache().map(&file, inode, now);
            }
        }
    }

    /// Returns the parts of files on the disk that are shared in the memory that the first two
    /// arguments of the current call delimit.
    fn mapped_parts(&self, thread: &Thread) -> Vec<SyncedPart> {
        let (_, [address, length, ..]) = thread.call();
        let addresses = address..address.saturating_add(length);
        let disk = format!("{:02x}:{:02x}", major(self.0.device), minor(self.0.device));
        let maps = std::fs::read(format!("/proc/{}/maps", thread.id.0)).unwrap_or_default();
        let maps = String::from_utf8_lossy(&maps);
        maps.lines().filter_map(|line| shared_part(line, &disk, &addresses)).collect()
    }
}

impl Supervisor {
    /// Handles `msync`.
    pub(in crate::linux) fn sync_mapping(&mut self, thread: &Thread) -> Option<Outcome> {
        let (machine, (SYS_msync, [_, _, flags, ..])) = (self.machine.as_ref()?, thread.call())
        else {
            return None;
        };
        // Linux ignores `MS_ASYNC`.
        let parts =
            if flags as c_int & MS_SYNC == 0 { Vec::new() } else { machine.mapped_parts(thread) };
        // The kernel rejects an unaligned address, and a range with a gap.
        if thread.execute() != 0 || parts.is_empty() {
            return Some(Outcome::Execute);
        }
        let end = machine.cache().writes;
        Some(self.wait_for_disk(State::Syncing(parts, end)))
    }
}

/// Returns the part of a file on `device` that a line of `/proc/PID/maps` shares at `addresses`.
fn shared_part(line: &str, device: &str, addresses: &Range<u64>) -> Option<SyncedPart> {
    let fields: Vec<&str> = line.split(' ').take(5).collect();
    let [range, permissions, offset, line_device, inode] = fields[..] else {
        return None;
    };
    let (start, end) = range.split_once('-')?;
    let [start, end, offset] = [start, end, offset].map(|text| u64::from_str_radix(text, 16).ok());
    let (start, offset) = (start?, offset?);
    let overlap = addresses.start.max(start)..addresses.end.min(end?);
    if line_device != device || !permissions.ends_with('s') || overlap.is_empty() {
        return None;
    }
    let offsets = offset + (overlap.start - start)..offset + (overlap.end - start);
    Some(SyncedPart { inode: inode.parse().ok()?, offsets })
}
