//! The files in a machine's `/proc` that describe its processes, as in `proc_pid_stat(5)`.

use std::ffi::c_int;
use std::fs;

use libc::{AT_FDCWD, CLOCK_REALTIME, EIO, ENOENT, MFD_CLOEXEC, O_CLOEXEC};
use libc::{SYS_memfd_create, SYS_open, SYS_openat};

use super::Supervisor;
use super::durations::{MILLISECOND, SECOND};
use super::outcome::{Outcome, error};
use super::thread::{Process, Thread};
use crate::START_OF_RUN;

/// The wall clock at the boot that `/proc/stat` states, in nanoseconds.
const BOOT_TIME: u64 = START_OF_RUN - 1_000 * SECOND;
/// The unit of the start time of a process.
const TICK: u64 = 10 * MILLISECOND;

/// The simulated state of a process.
struct Status {
    name: String,
    id: c_int,
    /// The letter and the word for the state.
    state: (char, &'static str),
    parent: c_int,
    group: c_int,
    threads: usize,
    start_ticks: u64,
}

impl Status {
    fn stat(&self) -> String {
        let Status { name, id, state: (state, _), parent, group, threads, start_ticks } = self;
        let unused = " 0".repeat(28);
        format!(
            "{id} ({name}) {state} {parent} {group} {group} 0 -1 0 0 0 0 0 0 0 0 0 20 0 {threads} 0 \
             {start_ticks} 4096 1{unused}\n"
        )
    }

    fn status(&self) -> String {
        let Status { name, id, state: (letter, word), parent, threads, .. } = self;
        let user = super::sys::namespaces::USER_ID;
        let users = format!("{user}\t{user}\t{user}\t{user}");
        format!(
            "Name:\t{name}\nState:\t{letter} ({word})\nTgid:\t{id}\nPid:\t{id}\nPPid:\t{parent}\n\
             Uid:\t{users}\nGid:\t{users}\nVmSize:\t4 kB\nVmRSS:\t4 kB\nThreads:\t{threads}\n"
        )
    }
}

impl Supervisor {
    /// Handles an `open` of `/proc/PID/stat`, `/proc/PID/status` or `/proc/uptime` on a machine.
    pub(super) fn open_process_status(&self, thread: &Thread) -> Option<Outcome> {
        self.machine.as_ref()?;
        let (directory, path, flags) = match thread.call() {
            (SYS_open, [path, flags, ..]) => (AT_FDCWD, path, flags),
            (SYS_openat, [directory, path, flags, ..]) => (directory as c_int, path, flags),
            _ => return None,
        };
        let path = absolute_path(thread, directory, path)?;
        let text = match path.strip_prefix("/proc/")?.split_once('/') {
            None if path == "/proc/uptime" => {
                let ticks = ticks_since_boot(self.clock(CLOCK_REALTIME));
                Some(format!("{}.{:02} 1000.00\n", ticks / 100, ticks % 100))
            }
            Some((name, "stat")) => self.status_of(thread, name).map(|status| status.stat()),
            Some((name, "status")) => self.status_of(thread, name).map(|status| status.status()),
            _ => return None,
        };
        Some(text.map_or(error(ENOENT), |text| open_text(thread, &text, flags as c_int)))
    }

    /// Returns the status of the process whose directory in `/proc` has this name.
    fn status_of(&self, caller: &Thread, name: &str) -> Option<Status> {
        let id =
            if name.ends_with("self") { caller.process.local_id } else { name.parse().ok()? };
        let running = || [caller].into_iter().chain(&self.threads).map(|thread| &*thread.process);
        let zombies = self.zombies.iter().map(|zombie| &**zombie);
        let process: &Process = running()
            .chain(zombies.filter(|zombie| zombie.id.signal(0)))
            .find(|process| process.local_id == id)?;
        let threads = running().filter(|other| other.id == process.id).count();
        // Process 1 adopts the orphans.
        let parent = process.parent.map_or(0, |parent| {
            running().find(|other| other.id == parent).map_or(1, |other| other.local_id)
        });
        Some(Status {
            name: process.name.borrow().clone(),
            id,
            state: match threads {
                0 => ('Z', "zombie"),
                _ if process.id == caller.process.id => ('R', "running"),
                _ => ('S', "sleeping"),
            },
            parent,
            group: process.local_group.get(),
            threads: threads.max(1),
            start_ticks: ticks_since_boot(process.started_at.or(self.started_at)?),
        })
    }
}

const fn ticks_since_boot(wall: u64) -> u64 {
    wall.saturating_sub(BOOT_TIME) / TICK
}

/// Reads the path of an `open`. Resolves only the relative paths with which `ps` reads a status.
fn absolute_path(thread: &Thread, directory: c_int, address: u64) -> Option<String> {
    let bytes = thread.id.read(address, 64);
    let path = str::from_utf8(bytes.split(|byte| *byte == 0).next()?).ok()?;
    if path.starts_with('/') {
        return Some(path.to_owned());
    }
    if !path.ends_with("stat") && !path.ends_with("status") {
        return None;
    }
    let link = if directory == AT_FDCWD { "cwd".to_owned() } else { format!("fd/{directory}") };
    let directory = fs::read_link(format!("/proc/{}/{link}", thread.id.0)).ok()?;
    directory.join(path).into_os_string().into_string().ok()
}

/// Makes an `open` return a new file with this text.
fn open_text(thread: &Thread, text: &str, flags: c_int) -> Outcome {
    thread.id.write(thread.scratch(), b"status\0");
    let flags = if flags & O_CLOEXEC == 0 { 0 } else { MFD_CLOEXEC.into() };
    let descriptor = thread.execute_instead(SYS_memfd_create, &[thread.scratch(), flags]);
    match thread.file(descriptor.cast_unsigned()) {
        Some(file) if rustix::io::pwrite(&file, text.as_bytes(), 0).is_err() => error(EIO),
        _ => Outcome::Return(descriptor),
    }
}
