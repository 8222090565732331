//! Futexes, whose waiters the supervisor queues itself. See `futex(2)`.

use libc::*;

use super::Supervisor;
use super::outcome::{Outcome, error};
use super::thread::{State, Thread, Wait};
use super::time::{TIMESPEC, read_time};

/// Maximum number of entries of a robust list, as in Linux. The list may be corrupt.
const ROBUST_LIST_MAX: usize = 2_048;

impl Supervisor {
    pub(super) fn futex(&mut self, thread: &Thread) -> Outcome {
        let [address, operation, value, timeout, ..] = thread.call().1;
        let operation = operation as c_int;
        let value = value as u32;
        let time = || read_time(thread.id, timeout, TIMESPEC);
        let timeout = match operation & FUTEX_CMD_MASK {
            FUTEX_WAIT => time(),
            FUTEX_WAIT_BITSET => {
                let is_wall_clock = operation & FUTEX_CLOCK_REALTIME != 0;
                let now = self.clock(if is_wall_clock { CLOCK_REALTIME } else { CLOCK_MONOTONIC });
                time().map(|time| time.saturating_sub(now))
            }
            command @ (FUTEX_WAKE | FUTEX_WAKE_BITSET | FUTEX_REQUEUE | FUTEX_CMP_REQUEUE) => {
                // Spurious wakeups are allowed, so waking all threads can replace moving them to
                // another futex. A shared futex can have another address in another process.
                let is_requeue = matches!(command, FUTEX_REQUEUE | FUTEX_CMP_REQUEUE);
                let is_shared = operation & FUTEX_PRIVATE_FLAG == 0;
                let limit = if is_requeue || is_shared { usize::MAX } else { value as usize };
                let count = self.wake_futex_waiters(limit, |waiter, other, value| {
                    if waiter.process.id == thread.process.id {
                        other == address
                    } else {
                        is_shared
                            && (other == address || waiter.id.read(other, value.len()) != value)
                    }
                });
                return Outcome::Return(count);
            }
            _ => return self.reject(thread),
        };
        match thread.id.read(address, 4) {
            current if current == value.to_ne_bytes() => {
                Outcome::Block(State::Futex(address, current), timeout)
            }
            _ => error(EAGAIN),
        }
    }

    /// Marks the robust mutexes of a process's first thread as abandoned, in place of the kernel,
    /// because its exit is deferred. See `set_robust_list(2)`.
    pub(super) fn release_robust_mutexes(&mut self, thread: &Thread) {
        let id = thread.id;
        let scratch = thread.scratch();
        if thread.execute_instead(SYS_get_robust_list, &[0, scratch, scratch + 8]) != 0 {
            return;
        }
        let head = id.read_word(scratch);
        let [first, offset] = id.read_words(head);
        let entries = std::iter::successors(Some(first), |it| Some(id.read_word(*it)));
        for entry in entries.take_while(|it| *it != head).take(ROBUST_LIST_MAX) {
            let address = entry.wrapping_add(offset);
            let value = id.read_word(address) as u32;
            if value & FUTEX_TID_MASK == thread.process.local_id.cast_unsigned() {
                id.write(address, &(value & FUTEX_WAITERS | FUTEX_OWNER_DIED).to_ne_bytes());
            }
        }
        self.wake_changed_futexes();
    }

    /// Wakes up to `limit` selected futex waiters, longest waiting first, and returns their number.
    pub(super) fn wake_futex_waiters(
        &mut self,
        limit: usize,
        is_selected: impl Fn(&Thread, u64, &[u8]) -> bool,
    ) -> i64 {
        let waiters = self.threads.iter_mut().filter(|it| {
            matches!(&it.state, State::Futex(address, value) if is_selected(it, *address, value))
        });
        let mut count = 0;
        for waiter in waiters.take(limit) {
            waiter.set_result(0);
            waiter.state = State::Ready;
            waiter.wait = Wait::default();
            count += 1;
        }
        count
    }
}
