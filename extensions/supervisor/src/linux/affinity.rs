//! Keeps a supervising thread and its programs on one CPU. They never run concurrently, and a
//! ptrace stop is several times faster if it does not wake another CPU.

use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::sync::{Mutex, PoisonError};

use super::sys;

/// The CPU of each pinned thread of this process.
static USED_CPUS: Mutex<Vec<usize>> = Mutex::new(Vec::new());

thread_local! {
    static CURRENT: RefCell<Weak<PinnedThread>> = const { RefCell::new(Weak::new()) };
}

/// A guard that restores the affinity of the thread when it is dropped.
#[derive(Debug)]
pub struct PinnedThread {
    cpu: Option<usize>,
    allowed: Vec<usize>,
}

/// Pins the calling thread to the CPU with the fewest pinned threads, unless it is already pinned.
pub fn pin_thread() -> Rc<PinnedThread> {
    CURRENT.with_borrow_mut(|current| {
        current.upgrade().unwrap_or_else(|| {
            let allowed = sys::allowed_cpus();
            let mut used = USED_CPUS.lock().unwrap_or_else(PoisonError::into_inner);
            let load = |cpu: &usize| used.iter().filter(|other| *other == cpu).count();
            let cpu = allowed.iter().copied().min_by_key(load);
            used.extend(cpu);
            sys::set_allowed_cpus(cpu.as_slice());
            let pinned = Rc::new(PinnedThread { cpu, allowed });
            *current = Rc::downgrade(&pinned);
            pinned
        })
    })
}

impl Drop for PinnedThread {
    fn drop(&mut self) {
        let mut used = USED_CPUS.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(index) = used.iter().position(|cpu| Some(*cpu) == self.cpu) {
            used.swap_remove(index);
        }
        sys::set_allowed_cpus(&self.allowed);
    }
}
