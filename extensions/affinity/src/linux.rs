//! The system calls of Linux.

use rustix::process::Pid;
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

pub use rustix::thread::sched_getcpu as current_cpu;

/// Returns the CPUs on which the calling thread may run.
pub fn allowed_cpus() -> Vec<usize> {
    let set = sched_getaffinity(None).unwrap_or_default();
    (0..CpuSet::MAX_CPU).filter(|cpu| set.is_set(*cpu)).collect()
}

/// Restricts a process, or else the calling thread, to some of the [`allowed_cpus`].
pub fn set_allowed_cpus(process: Option<u32>, cpus: &[usize]) {
    let mut set = CpuSet::new();
    cpus.iter().for_each(|cpu| set.set(*cpu));
    let _ = sched_setaffinity(process.and_then(|it| Pid::from_raw(it.cast_signed())), &set);
}
