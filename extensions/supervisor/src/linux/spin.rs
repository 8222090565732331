//! Deterministic preemption of spin loops.
//!
//! The watchdog interrupts a thread that makes no system calls, at an arbitrary instruction. If the
//! thread's registers then repeat in a cycle, only another thread can end the loop. The thread is
//! suspended at a canonical point of that cycle, so the result does not depend on the moment of the
//! interruption. [`polling`](super::polling) handles the loops that count.

use std::ffi::c_int;
use std::os::unix::process::ExitStatusExt;
use std::time::Duration;

use super::polling::PollingLoop;
use super::sys;
use super::thread::{SYSCALL, Thread};

/// Maximum number of instructions in a cycle.
const PERIOD_MAX: usize = 1_000;
/// The number of equal iterations that make a cycle. A counter in memory changes the parity flag
/// within this many.
pub const ITERATIONS: usize = 4;

/// The CPU time without a system call after which a loop may be one that polls and counts. A thread
/// that was only descheduled has used less.
const KNOWN_LOOP_TIME: Duration = Duration::from_millis(30);
pub const NEW_LOOP_TIME: Duration = Duration::from_millis(200);

/// Single-steps a thread to the canonical point of a loop that only another thread can end. Without
/// such a loop, returns the signal to deliver, or 0.
///
/// `busy` is the CPU time for which the thread has run, or `None` if it was suspended in a loop.
pub fn find_loop(thread: &mut Thread, busy: Option<Duration>) -> Result<(), c_int> {
    let mut result = Err(0);
    if let Some(known) = &thread.polling_loop
        && busy.is_none_or(|it| it >= KNOWN_LOOP_TIME)
    {
        result = known.follow(thread);
    }
    if result == Err(0) {
        result = find_cycle(thread);
    }
    if result == Err(0) && busy.is_some_and(|it| it >= NEW_LOOP_TIME) {
        let found = PollingLoop::find(thread)?;
        result = found.follow(thread);
        thread.polling_loop = Some(found);
    }
    result
}

/// Describes the place at which a thread is stopped, as in "thread `main` at db+0x1f20". The
/// number is an offset in that file.
pub fn describe_place(thread: &Thread) -> String {
    let read = |name: &str| {
        let bytes = std::fs::read(format!("/proc/{}/{name}", thread.id.0)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    };
    let address = thread.id.registers().rip;
    let place = read("maps").lines().find_map(|line| {
        let fields = Vec::from_iter(line.split_whitespace());
        let (start, end) = fields.first()?.split_once('-')?;
        let [start, end, offset] =
            [start, end, fields.get(2)?].map(|it| u64::from_str_radix(it, 16));
        let distance =
            address.checked_sub(start.ok()?).filter(|_| end.is_ok_and(|it| address < it))?;
        let file = fields.get(5)?.rsplit('/').next()?;
        Some(format!("{file}+{:#x}", offset.ok()? + distance))
    });
    let place = place.unwrap_or_else(|| format!("{address:#x}"));
    format!("thread `{}` at {place}", read("comm").trim_end())
}

/// Like [`find_loop`], for a loop whose registers repeat.
fn find_cycle(thread: &Thread) -> Result<(), c_int> {
    let mut states = Vec::new();
    let mut period = None;
    loop {
        let index = states.len();
        let state = read_state(thread).ok_or(0)?;
        match period {
            None if states.first() == Some(&state) => period = Some(index),
            None if index == PERIOD_MAX => return Err(0),
            Some(period) if states[index - period] != state => return Err(0),
            Some(period)
                if index >= ITERATIONS * period
                    && states[..period].iter().all(|it| state <= *it) =>
            {
                return Ok(());
            }
            _ => (),
        }
        states.push(state);
        single_step(thread)?;
    }
}

pub fn single_step(thread: &Thread) -> Result<(), c_int> {
    loop {
        thread.id.single_step();
        match sys::wait(thread.process.group).and_then(|(_, status)| status.stopped_signal()) {
            Some(libc::SIGTRAP) => return Ok(()),
            Some(libc::SIGSTOP) => (),
            // The instruction faults again when the thread continues.
            Some(libc::SIGSEGV) | None => return Err(0),
            Some(signal) => return Err(signal),
        }
    }
}

/// The registers of a thread.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct ThreadState {
    pub address: u64,
    low: [u64; 7],
    pub stack_pointer: u64,
    high: [u64; 8],
    flags: u64,
    vectors: [u32; 64],
}

/// Returns the registers, or `None` if the thread is in a system call or about to make one.
pub fn read_state(thread: &Thread) -> Option<ThreadState> {
    const STATUS_FLAGS: u64 = 0x8d5;
    let it = thread.id.registers();
    (it.orig_rax.cast_signed() < 0 && thread.id.read(it.rip, 2) != SYSCALL).then(|| ThreadState {
        address: it.rip,
        low: [it.rax, it.rbx, it.rcx, it.rdx, it.rsi, it.rdi, it.rbp],
        stack_pointer: it.rsp,
        high: [it.r8, it.r9, it.r10, it.r11, it.r12, it.r13, it.r14, it.r15],
        flags: it.eflags & STATUS_FLAGS,
        vectors: thread.id.vector_registers(),
    })
}
