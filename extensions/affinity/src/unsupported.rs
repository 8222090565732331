//! The systems on which no thread is pinned.

pub const fn current_cpu() -> usize {
    0
}

pub const fn allowed_cpus() -> Vec<usize> {
    Vec::new()
}

pub const fn set_allowed_cpus(_: Option<u32>, _: &[usize]) {}
