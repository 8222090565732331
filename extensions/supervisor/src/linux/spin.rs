//! Deterministic preemption of spin loops.
//!
//! The watchdog interrupts a thread that makes no system calls, at an arbitrary instruction. If the
//! thread's registers then repeat in a cycle, only another thread can end the loop. The thread is
//! suspended at a canonical point of that cycle, so the result does not depend on the moment of the
//! interruption. A loop that counts is never preempted.

use std::ffi::c_int;
use std::os::unix::process::ExitStatusExt;

use super::sys;
use super::thread::{SYSCALL, Thread};

/// Maximum number of instructions in a cycle.
const PERIOD_MAX: usize = 1_000;
/// The number of equal iterations that make a cycle. A counter in memory changes the parity flag
/// within this many.
const ITERATIONS: usize = 4;

/// Single-steps a thread to the canonical point of its cycle. Without a cycle, returns the signal
/// to deliver, or 0.
pub fn find_cycle(thread: &Thread) -> Result<(), c_int> {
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

fn single_step(thread: &Thread) -> Result<(), c_int> {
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

/// Returns the registers, or `None` if the thread is in a system call or about to make one.
fn read_state(thread: &Thread) -> Option<impl Ord> {
    const STATUS_FLAGS: u64 = 0x8d5;
    let it = thread.id.registers();
    let low = [it.rax, it.rbx, it.rcx, it.rdx, it.rsi, it.rdi, it.rbp, it.rsp];
    let high = [it.r8, it.r9, it.r10, it.r11, it.r12, it.r13, it.r14, it.r15];
    let state = (it.rip, low, high, it.eflags & STATUS_FLAGS, thread.id.vector_registers());
    (it.orig_rax.cast_signed() < 0 && thread.id.read(it.rip, 2) != SYSCALL).then_some(state)
}
