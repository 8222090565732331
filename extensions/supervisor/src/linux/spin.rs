//! Deterministic preemption of spin loops.
//!
//! The watchdog interrupts a thread that makes no system calls, at an arbitrary instruction. If the
//! thread's registers then repeat in a cycle, only another thread can end the loop. The thread is
//! suspended at a canonical point of that cycle, so the result does not depend on the moment of the
//! interruption. [`polling`](super::polling) handles the loops that count.

use std::ffi::c_int;
use std::time::Duration;

use super::polling::PollingLoop;
use super::stepping::{ITERATIONS, read_state, single_step};
use super::thread::Thread;

/// Maximum number of instructions in a cycle.
const PERIOD_MAX: usize = 1_000;

/// The CPU time without a system call after which a loop may be one that polls and counts. A thread
/// that was only descheduled has used less.
const KNOWN_LOOP_TIME: Duration = Duration::from_millis(30);
pub const NEW_LOOP_TIME: Duration = Duration::from_millis(200);

/// Single-steps a thread to the canonical point of a loop that only another thread can end. Without
/// such a loop, returns the signal to deliver, or 0.
///
/// `known` is the thread's latest polling loop. `busy` is the CPU time for which the thread has run,
/// or `None` if it was suspended in a loop.
pub fn find_loop(
    thread: &Thread,
    known: &mut Option<PollingLoop>,
    busy: Option<Duration>,
) -> Result<(), c_int> {
    let mut result = Err(0);
    if let Some(known) = known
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
        *known = Some(found);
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
        if address >= end.ok()? {
            return None;
        }
        let distance = address.checked_sub(start.ok()?)?;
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
