//! Keeps a thread and the processes that it waits for on one CPU. They never run concurrently, and a
//! round trip between them is several times faster if it does not wake another CPU.
//!
//! Only Linux supports this. A failure costs nothing but time, so none is reported.

#[cfg(target_os = "linux")]
#[path = "linux.rs"]
mod system;
#[cfg(not(target_os = "linux"))]
#[path = "unsupported.rs"]
mod system;

use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::sync::{LazyLock, Mutex, PoisonError};

/// The CPUs of this process. They are read only once, because a new thread inherits the pin of its
/// parent.
static ALLOWED_CPUS: LazyLock<Vec<usize>> = LazyLock::new(system::allowed_cpus);

/// The CPU of each pinned thread of this process.
static USED_CPUS: Mutex<Vec<usize>> = Mutex::new(Vec::new());

thread_local! {
    static CURRENT: RefCell<Weak<PinnedThread>> = const { RefCell::new(Weak::new()) };
}

/// A guard that lets the thread move again when it is dropped. A process that the thread starts in
/// the meantime stays on the CPU.
#[derive(Debug)]
pub struct PinnedThread {
    cpu: Option<usize>,
}

/// Pins the calling thread to the CPU with the fewest pinned threads, unless it is already pinned.
#[must_use]
pub fn pin_thread() -> Rc<PinnedThread> {
    CURRENT.with_borrow_mut(|current| {
        current.upgrade().unwrap_or_else(|| {
            let pinned = Rc::new(PinnedThread { cpu: claim_cpu() });
            system::set_allowed_cpus(None, pinned.cpu.as_slice());
            *current = Rc::downgrade(&pinned);
            pinned
        })
    })
}

/// Prefers the present CPU, which the scheduler has chosen with the other processes in mind.
fn claim_cpu() -> Option<usize> {
    let present = system::current_cpu();
    let mut used = USED_CPUS.lock().unwrap_or_else(PoisonError::into_inner);
    let load = |cpu: usize| used.iter().filter(|other| **other == cpu).count();
    let cpu = ALLOWED_CPUS.iter().copied().min_by_key(|cpu| (load(*cpu), *cpu != present));
    used.extend(cpu);
    cpu
}

impl PinnedThread {
    /// Moves the main thread of a process to the same CPU.
    pub fn attract(&self, process: u32) {
        system::set_allowed_cpus(Some(process), self.cpu.as_slice());
    }
}

impl Drop for PinnedThread {
    fn drop(&mut self) {
        let mut used = USED_CPUS.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(index) = used.iter().position(|cpu| Some(*cpu) == self.cpu) {
            used.swap_remove(index);
        }
        system::set_allowed_cpus(None, &ALLOWED_CPUS);
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn threads_get_different_cpus_until_their_guards_are_dropped() {
        let allowed = system::allowed_cpus();
        let first = pin_thread();
        assert_eq!(system::allowed_cpus(), first.cpu.as_slice());
        let second = std::thread::spawn(|| pin_thread().cpu).join().expect("the thread should end");
        assert_eq!(second != first.cpu, allowed.len() > 1);
        drop(first);
        assert_eq!(system::allowed_cpus(), allowed);
    }
}
