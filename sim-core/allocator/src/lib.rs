//! Returns freed memory to the operating system.
//!
//! glibc gives each thread an arena, and other threads cannot reuse the memory that is freed there. Threads that take turns with
//! a large workload would therefore each keep its peak size resident.

/// Returns the free pages of all arenas to the operating system. Does nothing unless the target uses glibc.
///
/// The call locks each arena in turn, so use it only after freeing a large amount of memory. For the rest of the process, glibc also
/// keeps at most 128 KiB at the top of an arena. See `malloc_trim(3)` and `mallopt(3)`.
pub fn release_free_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        // `malloc_trim` skips the top of a thread's arena. `free` trims it above a threshold, which glibc raises to as much as
        // 64 MiB unless the program sets it.
        const TRIM_THRESHOLD: libc::c_int = 128 << 10;
        // SAFETY: The calls have no pointer arguments, take the allocator's locks, and do not affect live allocations.
        unsafe {
            libc::mallopt(libc::M_TRIM_THRESHOLD, TRIM_THRESHOLD);
            libc::malloc_trim(0);
        }
    }
}
