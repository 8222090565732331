//! Returns freed memory to the operating system. The functions do nothing unless the target uses
//! glibc.
//!
//! glibc gives each thread an arena, and other threads cannot reuse the memory that is freed there.
//! Threads that take turns with a large workload would therefore each keep its peak size resident.

/// Limits the free memory at the top of each arena to `bytes` for the rest of the process.
/// [`release_free_memory`] skips that memory.
///
/// glibc's own limit grows to 64 MiB, so larger values are ignored. Smaller ones also fix the size
/// above which glibc maps an allocation separately. Call this function before starting the threads.
/// See `mallopt(3)`.
pub fn limit_retained_memory(bytes: u64) {
    if bytes < 64 << 20 {
        // SAFETY: The call has no pointer arguments. It sets parameters that `free` also adjusts
        // without a lock.
        #[cfg(all(target_os = "linux", target_env = "gnu"))]
        unsafe {
            libc::mallopt(libc::M_TRIM_THRESHOLD, bytes as libc::c_int);
        }
    }
}

/// Returns the free pages of all arenas to the operating system.
///
/// The call locks each arena in turn, so use it only after freeing a large amount of memory. See
/// `malloc_trim(3)`.
pub fn release_free_memory() {
    // SAFETY: The call is thread-safe, has no pointer arguments and does not affect live
    // allocations.
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    unsafe {
        libc::malloc_trim(0);
    }
}
