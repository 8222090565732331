//! Executes a thread one instruction at a time.

use std::ffi::c_int;
use std::os::unix::process::ExitStatusExt;

use super::sys;
use super::thread::{SYSCALL, Thread};

/// The number of equal iterations that make a cycle. A counter in memory changes the parity flag
/// within this many.
pub const ITERATIONS: usize = 4;

/// Executes one instruction. Otherwise, returns the signal to deliver, or 0.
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
