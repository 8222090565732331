//! Dispatches the intercepted system calls, and throttles threads that poll. See `syscalls(2)` for
//! the arguments.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use libc::*;
use rand_chacha::rand_core::Rng;

use super::durations::{MILLISECOND, SECOND};
use super::io::{self, TRANSFER_MAX};
use super::outcome::{Outcome, SPIN_THRESHOLD, error};
use super::sys::Tid;
use super::thread::{Contention, State, Thread, Wait};
use super::time::{TIMESPEC, read_time};
use super::{Supervisor, filter};

/// The shortest wait, in nanoseconds, as with the default timer slack of Linux. Repeating it is a
/// form of spinning.
const TIMER_SLACK: u64 = 50_000;
/// A longer timeout is treated as infinite.
const TIMEOUT_MAX: u64 = 365 * 86_400 * SECOND;
/// A spinning thread is suspended after every this many calls. Like `READS_PER_CALL`, it is prime.
const SPIN_BURST: u32 = 7;
/// The time for which a spinning thread is suspended.
pub const SPIN_PAUSE: u64 = 2 * MILLISECOND;
/// The size of the memory that a program sees, in bytes.
const MEMORY: u64 = 4 << 30;

/// The time at which each unsupported call first failed, and its thread. The programs of a machine
/// share it.
pub type Rejections = Rc<RefCell<BTreeMap<c_long, (u64, Tid)>>>;

impl Supervisor {
    /// Handles the system call at which a thread is stopped. Returns whether the thread keeps
    /// running.
    pub(super) fn on_system_call(&mut self, thread: &mut Thread) -> bool {
        thread.wait = Wait::default();
        // A thread that sets another timer has a fallback, as `timeout` of coreutils does.
        if matches!(thread.call().0, SYS_alarm | SYS_setitimer) {
            let mut rejections = self.rejections.borrow_mut();
            rejections
                .retain(|call, (_, caller)| (*call, *caller) != (SYS_timer_create, thread.id));
        }
        let outcome = self.emulate(thread);
        let earlier_attempt = thread.contention.take();
        // Two waiting threads must not keep waking each other.
        self.turn +=
            u64::from(earlier_attempt.is_none() || !matches!(outcome, Outcome::Contend(_)));
        match outcome {
            Outcome::Execute => (),
            Outcome::Contend(timeout) => {
                let deadline =
                    timeout.filter(|it| *it < TIMEOUT_MAX).map(|it| self.now + it.max(TIMER_SLACK));
                thread.wait.deadline = earlier_attempt.map_or(deadline, |it| it.deadline);
                thread.contention = Some(Contention { deadline: thread.wait.deadline });
                thread.state = State::Contending(self.turn);
                return false;
            }
            Outcome::Return(result) => thread.set_result(result),
            Outcome::Block(state, timeout) => {
                let timeout = timeout.filter(|timeout| *timeout < TIMEOUT_MAX);
                thread.idle_calls = match timeout {
                    Some(..TIMER_SLACK) => SPIN_THRESHOLD.min(thread.idle_calls + 1),
                    _ => 0,
                };
                let minimum =
                    if thread.idle_calls < SPIN_THRESHOLD { TIMER_SLACK } else { SPIN_PAUSE };
                thread.wait.deadline = timeout.map(|timeout| self.now + timeout.max(minimum));
                thread.state = state;
                return false;
            }
            Outcome::Idle(result) => {
                result.inspect(|result| thread.set_result(*result));
                thread.wait = Wait::default();
                thread.idle_calls += 1;
                if thread.idle_calls < SPIN_THRESHOLD {
                    return thread.call().0 != SYS_sched_yield;
                }
                // By the end of the pause, another thread may have taken the event that keeps this
                // call from blocking.
                if result.is_none() {
                    thread.execute();
                }
                thread.idle_calls = SPIN_THRESHOLD - SPIN_BURST;
                thread.state = State::Throttled;
                thread.wait.deadline = Some(self.now + SPIN_PAUSE);
                return false;
            }
        }
        true
    }

    /// Handles a call that only the disk must know of, and returns whether it is one. It has no
    /// effect on the schedule.
    pub(super) fn observe(&mut self, thread: &Thread) -> bool {
        match (&self.machine, thread.call().0) {
            (Some(machine), SYS_mprotect) => machine.allow_stores(thread, self.now),
            (Some(machine), number) if filter::contains(filter::PERMISSIONS, number) => {
                machine.change_permissions(thread, self.now);
            }
            (Some(_), _) => return false,
            (None, _) => return self.guard_call(thread),
        }
        true
    }

    fn emulate(&mut self, thread: &mut Thread) -> Outcome {
        (self.process_call(thread))
            .or_else(|| self.time_call(thread))
            .or_else(|| io::poll_call(thread))
            .or_else(|| self.host_call(thread))
            .or_else(|| self.contended_call(thread))
            .or_else(|| self.open_process_status(thread))
            .or_else(|| self.open_fifo(thread))
            .or_else(|| {
                filter::contains(filter::POLLED, thread.call().0).then_some(Outcome::Execute)
            })
            .or_else(|| self.sync_mapping(thread))
            .or_else(|| {
                self.machine.as_ref()?.directory_call(thread, self.now, self.clock(CLOCK_REALTIME))
            })
            .or_else(|| self.machine.as_ref()?.call(thread, self.now, self.clock(CLOCK_REALTIME)))
            .or_else(|| self.descriptor_call(thread))
            .unwrap_or(Outcome::Execute)
    }

    /// Handles the calls with which threads and processes coordinate.
    fn process_call(&mut self, thread: &mut Thread) -> Option<Outcome> {
        let id = thread.id;
        let (number, [first, second, third, fourth, ..]) = thread.call();
        Some(match number {
            SYS_futex => self.futex(thread),
            SYS_sched_yield => Outcome::Idle(Some(0)),
            SYS_getpid => Outcome::Return(thread.process.virtual_id.cast_signed()),
            SYS_kill | SYS_tkill | SYS_tgkill | SYS_rt_sigqueueinfo | SYS_rt_tgsigqueueinfo => {
                self.send_signal(thread)
            }
            SYS_setsid | SYS_setpgid | SYS_getpgid | SYS_getpgrp => self.group_call(thread),
            SYS_signalfd | SYS_signalfd4 => {
                thread.process.signalfd_mask.update(|it| it | id.read_word(second));
                Outcome::Execute
            }
            SYS_pause => Outcome::Block(State::Sleeping, None),
            SYS_rt_sigsuspend => {
                thread.is_signaled = true;
                thread.wait.mask = Some(id.read_word(first));
                Outcome::Block(State::Suspended(0), None)
            }
            SYS_rt_sigtimedwait => {
                thread.is_signaled = true;
                Outcome::Block(
                    State::Suspended(id.read_word(first)),
                    read_time(id, third, TIMESPEC),
                )
            }
            SYS_wait4 => wait_for_child(first as pid_t, third as c_int),
            SYS_waitid if first as idtype_t == P_PID => {
                wait_for_child(second as pid_t, fourth as c_int)
            }
            SYS_waitid => wait_for_child(-1, fourth as c_int),
            // The kernel would not report the exit of the first thread until all others have
            // exited.
            SYS_exit if id == thread.process.id && self.has_threads(id) => {
                self.release_robust_mutexes(thread);
                Outcome::Block(State::Exiting, None)
            }
            SYS_exit => Outcome::Execute,
            SYS_exit_group => {
                thread.state = State::Exiting;
                Outcome::Execute
            }
            _ => return None,
        })
    }

    /// Handles the calls that would expose the host. The program sees an idle machine with one CPU.
    fn host_call(&mut self, thread: &Thread) -> Option<Outcome> {
        let id = thread.id;
        let (number, [first, second, third, ..]) = thread.call();
        let respond = |address, words: &[u64], result: u64| {
            id.write_words(address, words);
            Outcome::Return(result.cast_signed())
        };
        let uptime = self.clock(CLOCK_MONOTONIC);
        Some(match number {
            SYS_getrandom => self.random_bytes(id, first, second),
            SYS_getcpu => {
                id.write(first, &[0; 4]);
                id.write(second, &[0; 4]);
                Outcome::Return(0)
            }
            SYS_sched_getaffinity if second < 8 => error(EINVAL),
            SYS_sched_getaffinity => respond(third, &[1], 8),
            SYS_getrusage => respond(second, &[0; size_of::<rusage>() / 8], 0),
            SYS_sysinfo => respond(
                first,
                &[uptime / SECOND, 0, 0, 0, MEMORY, MEMORY, 0, 0, 0, 0, 1, 0, 0, 1],
                0,
            ),
            // Programs have fallbacks for these recent calls.
            SYS_rseq | SYS_pidfd_open | SYS_pidfd_send_signal => error(ENOSYS),
            _ if filter::contains(filter::UNSUPPORTED, number) => self.reject(thread),
            SYS_sched_setaffinity => Outcome::Return(0),
            _ => return None,
        })
    }

    /// Fails an unsupported call, and remembers it in case the program cannot do without it.
    pub(super) fn reject(&mut self, thread: &Thread) -> Outcome {
        self.rejections.borrow_mut().entry(thread.call().0).or_insert((self.now, thread.id));
        error(ENOSYS)
    }

    /// Returns an unsupported call without which the program has never run for a second.
    pub(super) fn fatal_rejection(&self) -> Option<String> {
        let rejections = self.rejections.borrow();
        rejections
            .iter()
            .find(|(_, (time, _))| self.now < *time + SECOND)
            .and_then(|(number, _)| filter::name(*number))
            .map(str::to_owned)
    }

    pub(super) fn random_bytes(&mut self, thread: Tid, address: u64, length: u64) -> Outcome {
        let mut bytes = vec![0; length.min(TRANSFER_MAX) as usize];
        self.entropy.fill_bytes(&mut bytes);
        thread.write(address, &bytes);
        Outcome::Return(bytes.len() as i64)
    }
}

fn wait_for_child(id: pid_t, options: c_int) -> Outcome {
    match options & WNOHANG {
        0 => Outcome::Block(State::Reaping((id > 0).then_some(id)), None),
        _ => Outcome::Idle(None),
    }
}
