//! Hides the instructions that read the host's entropy, and the identity of the CPU.
//!
//! No setting makes `rdrand` fault, but programs use it only if `cpuid` lists it. Where the
//! processor allows it, `cpuid` therefore faults and is emulated, as in rr.

use super::sys::{self, Tid};
use super::thread::Thread;

/// The machine code of `cpuid`.
const CPUID: [u8; 2] = [0x0f, 0xa2];
/// The operation of `arch_prctl(2)` that enables or disables the instruction.
const ARCH_SET_CPUID: u64 = 0x1012;

/// The feature bits in leaf 1 and leaf 7.
const RDRAND: u32 = 1 << 30;
const RDSEED: u32 = 1 << 18;
/// The bits of leaf 1 that identify the CPU.
const APIC_ID: u32 = 0xff << 24;

/// Makes `cpuid` fault in a program that has not executed an instruction, until its next `exec`.
pub fn trap(thread: &Thread) {
    thread.execute_next(libc::SYS_arch_prctl, &[ARCH_SET_CPUID, 0]);
}

/// Emulates a faulting `cpuid`. Returns `false` for any other instruction.
pub fn emulate(thread: Tid) -> bool {
    let mut registers = thread.registers();
    if thread.read(registers.rip, CPUID.len()) != CPUID {
        return false;
    }
    let leaf = registers.rax as u32;
    let subleaf = registers.rcx as u32;
    let mut result = sys::cpuid(leaf, subleaf);
    match (leaf, subleaf) {
        (1, _) => {
            result.ebx &= !APIC_ID;
            result.ecx &= !RDRAND;
        }
        (7, 0) => result.ebx &= !RDSEED,
        // The topology leaves have the extended APIC ID.
        (0xb | 0x1f, _) => result.edx = 0,
        _ => (),
    }
    registers.rax = result.eax.into();
    registers.rbx = result.ebx.into();
    registers.rcx = result.ecx.into();
    registers.rdx = result.edx.into();
    registers.rip += CPUID.len() as u64;
    thread.set_registers(&registers);
    true
}
