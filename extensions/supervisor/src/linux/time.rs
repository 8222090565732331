//! Clocks, sleeps and interval timers. All times are in nanoseconds.

use std::os::fd::AsRawFd;

use libc::*;

use super::Supervisor;
use super::durations::{CLOCK_READ_TIME, MILLISECOND, SECOND, UPTIME};
use super::outcome::{Outcome, error};
use super::sys::vdso::READS_PER_CALL;
use super::sys::{Descriptor, Tid};
use super::thread::{State, Thread};

/// The units of the fractions in a `timespec` and in a `timeval`.
pub const TIMESPEC: u64 = 1;
pub const TIMEVAL: u64 = 1_000;

/// The alarm of a process, or one of its `timerfd`s.
pub struct Timer {
    process: Tid,
    /// The descriptor of a `timerfd`, and the `eventfd` that stands in for it.
    file: Option<(c_int, Descriptor)>,
    clock: clockid_t,
    pub deadline: Option<u64>,
    interval: u64,
}

impl Supervisor {
    pub(super) fn time_call(&mut self, thread: &mut Thread) -> Option<Outcome> {
        let id = thread.id;
        let (number, [first, second, third, fourth, ..]) = thread.call();
        let mut clock_result = |result: u64| {
            thread.idle_calls += READS_PER_CALL - 1;
            Outcome::Idle(Some(result.cast_signed()))
        };
        Some(match number {
            SYS_clock_gettime => {
                write_time(id, second, self.read_clock(first as c_int), TIMESPEC);
                clock_result(0)
            }
            SYS_gettimeofday => {
                write_time(id, first, self.read_clock(CLOCK_REALTIME), TIMEVAL);
                id.write_words(second, &[0]);
                clock_result(0)
            }
            SYS_times => {
                id.write_words(first, &[0; 4]);
                Outcome::Idle(Some(
                    (self.read_clock(CLOCK_MONOTONIC) / (10 * MILLISECOND)).cast_signed(),
                ))
            }
            SYS_time => {
                let seconds = self.read_clock(CLOCK_REALTIME) / SECOND;
                id.write_words(first, &[seconds]);
                clock_result(seconds)
            }
            SYS_clock_nanosleep if second as c_int & TIMER_ABSTIME != 0 => {
                let end = read_time(id, third, TIMESPEC);
                Outcome::Block(
                    State::Sleeping,
                    end.map(|it| it.saturating_sub(self.clock(first as c_int))),
                )
            }
            SYS_nanosleep | SYS_clock_nanosleep => {
                let (duration, remainder) =
                    if number == SYS_nanosleep { (first, second) } else { (third, fourth) };
                thread.wait.remainder = Some((remainder, TIMESPEC));
                Outcome::Block(State::Sleeping, read_time(id, duration, TIMESPEC))
            }
            SYS_timerfd_create => {
                let result = thread.execute_instead(SYS_eventfd2, &[0, second]);
                if let Some(file) = thread.file(result.cast_unsigned()) {
                    self.add_timer(thread, Some((result as c_int, file)), first as c_int);
                }
                Outcome::Return(result)
            }
            SYS_timerfd_settime => {
                self.set_timer(thread, Some(first as c_int), second as c_int, third, fourth)
            }
            SYS_timerfd_gettime => self.set_timer(thread, Some(first as c_int), 0, 0, second),
            // Computation takes no time, so a timer on CPU time never expires.
            SYS_setitimer if first as c_int != ITIMER_REAL => Outcome::Return(0),
            SYS_setitimer => self.set_timer(thread, None, 0, second, third),
            SYS_alarm => {
                let value = thread.scratch();
                id.write_words(value, &[0, 0, (first as u32).into(), 0]);
                self.set_timer(thread, None, 0, value, value);
                Outcome::Return(read_time(id, value + 16, TIMEVAL)?.div_ceil(SECOND).cast_signed())
            }
            _ => return None,
        })
    }

    /// Returns the value of a clock. CPU-time clocks follow the monotonic clock.
    pub(super) const fn clock(&self, clock: clockid_t) -> u64 {
        match clock {
            CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_TAI => {
                self.now.wrapping_add(self.wall_offset)
            }
            _ => self.now + UPTIME,
        }
    }

    const fn read_clock(&mut self, clock: clockid_t) -> u64 {
        self.now += CLOCK_READ_TIME;
        self.clock(clock)
    }

    fn find_timer(&self, thread: &Thread, descriptor: Option<c_int>) -> Option<usize> {
        self.timers.iter().position(|it| {
            it.process == thread.process.id && it.file.as_ref().map(|it| it.0) == descriptor
        })
    }

    fn add_timer(
        &mut self,
        thread: &Thread,
        file: Option<(c_int, Descriptor)>,
        clock: clockid_t,
    ) -> usize {
        if let Some(closed) = self.find_timer(thread, file.as_ref().map(|it| it.0)) {
            self.timers.remove(closed);
        }
        self.timers.push(Timer {
            process: thread.process.id,
            file,
            clock,
            deadline: None,
            interval: 0,
        });
        self.timers.len() - 1
    }

    /// Sets a `timerfd` or the alarm. `new` and `old` are null, or the addresses of an interval and
    /// an expiration.
    fn set_timer(
        &mut self,
        thread: &Thread,
        descriptor: Option<c_int>,
        flags: c_int,
        new: u64,
        old: u64,
    ) -> Outcome {
        let index = match self.find_timer(thread, descriptor) {
            Some(index) => index,
            None if descriptor.is_some() => return error(EBADF),
            None => self.add_timer(thread, None, CLOCK_MONOTONIC),
        };
        let start =
            if flags & TFD_TIMER_ABSTIME == 0 { 0 } else { self.clock(self.timers[index].clock) };
        let timer = &mut self.timers[index];
        let unit = descriptor.map_or(TIMEVAL, |_| TIMESPEC);
        let previous =
            [(0, timer.interval), (16, timer.deadline.map_or(0, |it| it.saturating_sub(self.now)))];
        if let Some(interval) = read_time(thread.id, new, unit) {
            let value = read_time(thread.id, new.wrapping_add(16), unit).filter(|it| *it > 0);
            timer.deadline = value.map(|it| self.now.saturating_add(it.saturating_sub(start)));
            timer.interval = interval;
            if let Some((_, file)) = &timer.file
                && file.is_ready(POLLIN)
            {
                let _ = rustix::io::read(file, &mut [0; 8]);
            }
        }
        for (offset, time) in previous {
            write_time(thread.id, old.wrapping_add(offset), time, unit);
        }
        Outcome::Return(0)
    }

    pub(super) fn remove_timers(&mut self, process: Tid) {
        self.timers.retain(|it| it.process != process);
    }

    pub(super) fn fire_timers(&mut self) {
        for index in 0..self.timers.len() {
            let timer = &mut self.timers[index];
            let Some(deadline) = timer.deadline.take_if(|it| *it <= self.now) else {
                continue;
            };
            let count = (self.now - deadline).checked_div(timer.interval).map(|missed| missed + 1);
            timer.deadline = count.map(|count| deadline.saturating_add(count * timer.interval));
            let process = timer.process;
            match &timer.file {
                Some((number, file))
                    if eventfd_id(process.0, *number) == eventfd_id("self", file.as_raw_fd()) =>
                {
                    let _ = rustix::io::write(file, &count.unwrap_or(1).to_ne_bytes());
                }
                // The program has closed its descriptor.
                Some(_) => timer.deadline = None,
                None => {
                    process.signal(SIGALRM);
                    self.note_signal(Some(process));
                }
            }
        }
    }

    /// Emulates a faulting `rdtsc` or `rdtscp` with a counter of 1 GHz. Returns `false` for any
    /// other instruction.
    pub(super) fn emulate_rdtsc(&mut self, thread: Tid) -> bool {
        let mut registers = thread.registers();
        match thread.read(registers.rip, 3)[..] {
            [0x0f, 0x31, _] => registers.rip += 2,
            [0x0f, 0x01, 0xf9] => (registers.rip, registers.rcx) = (registers.rip + 3, 0),
            _ => return false,
        }
        let count = self.read_clock(CLOCK_MONOTONIC);
        registers.rax = count & u64::from(u32::MAX);
        registers.rdx = count >> 32;
        thread.set_registers(&registers);
        true
    }
}

fn eventfd_id(process: impl std::fmt::Display, descriptor: c_int) -> Option<String> {
    let text = std::fs::read_to_string(format!("/proc/{process}/fdinfo/{descriptor}")).ok()?;
    text.lines().find(|it| it.starts_with("eventfd-id")).map(str::to_owned)
}

/// Reads a [`TIMESPEC`] or a [`TIMEVAL`]. Returns `None` if `address` is null.
pub fn read_time(thread: Tid, address: u64, unit: u64) -> Option<u64> {
    (address != 0).then(|| {
        let [seconds, fraction] = thread.read_words(address);
        seconds.saturating_mul(SECOND).saturating_add(fraction.saturating_mul(unit))
    })
}

pub fn write_time(thread: Tid, address: u64, time: u64, unit: u64) {
    thread.write_words(address, &[time / SECOND, time % SECOND / unit]);
}
