//! A run from its beginning to its end: one event after the other, until nothing is left to happen, a limit is reached or somebody wants
//! to look.

use super::activity::Activity;
use super::engine::{AnyEngine, node_id};
use super::footprint::Sample;
use super::interpret::Cause;
use super::outcome::{Ended, Outcome};
use super::schedule::Due;
use crate::kernel::id::NodeId;
use crate::kernel::time::SimTime;

/// Accounted bytes of one entry of the queue and of one timer: what they take on a 64-bit machine.
const BYTES_ENTRY: u64 = 16;
const BYTES_TIMER: u64 = 32;
/// And of what waits for a process, for a heal, or of what a channel or a job remembers.
const BYTES_WAITING: u64 = 32;

/// Number of events after which the state of processes and checkers is first measured again. Each later
/// measurement follows after 25% more events.
pub(super) const FIRST_LOOK: u64 = 1 << 17;

/// So many processes and messages fit into the fast part of any machine's memory.
const FEW: usize = 10_000;

/// So many events are looked at ahead at most.
const PREFETCHED: usize = 32;

/// Where a run pauses: before the first event beyond one of these.
#[derive(Clone, Copy, Debug)]
struct Pause {
    /// The number of an event.
    event: u64,
    /// A time.
    at: SimTime,
}

/// How far a run has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// No process has been started.
    Ready,
    /// Events happen.
    Running,
    /// Nothing happens any more: why, and since when all was quiet, if it was.
    Over(Ended, Option<SimTime>),
    /// And its outcome has been told.
    Told,
}

impl AnyEngine<'_> {
    /// Runs until the system is quiet or a limit is reached, from the beginning or from where [`AnyEngine::run_to`] has stopped.
    ///
    /// # Panics
    /// If it has come to its end before, or if the protocol panics; then [`AnyEngine::panicked`] tells what had happened so far.
    pub fn run(&mut self) -> Outcome {
        while self.run_to(u64::MAX) {}
        let Progress::Over(ended, quiet_since) = self.progress else {
            unreachable!("it is over")
        };
        self.progress = Progress::Told;
        self.outcome(ended, quiet_since)
    }

    /// Runs until the event of this number has happened. The numbers of its last events may be a little higher: an event happens
    /// whole, with all that its handler does. False if the run is over before.
    ///
    /// # Panics
    /// As [`AnyEngine::run`].
    pub fn run_to(&mut self, event: u64) -> bool {
        let at = SimTime::from_nanos(u64::MAX);
        self.run_up_to(Pause { event, at })
    }

    /// Runs until all has happened that is due up to this time. False if the run is over before.
    ///
    /// # Panics
    /// As [`AnyEngine::run`].
    pub fn run_until(&mut self, at: SimTime) -> bool {
        let event = u64::MAX;
        self.run_up_to(Pause { event, at })
    }

    fn run_up_to(&mut self, pause: Pause) -> bool {
        // If a handler panics, the run does not begin anew.
        match std::mem::replace(&mut self.progress, Progress::Told) {
            Progress::Ready => self.start_all(),
            Progress::Running => (),
            over @ Progress::Over(..) => {
                self.progress = over;
                return false;
            }
            Progress::Told => panic!("a simulation is run once"),
        }
        self.progress = match self.go_on(pause) {
            Some((ended, quiet_since)) => Progress::Over(ended, quiet_since),
            None => Progress::Running,
        };
        self.progress == Progress::Running
    }

    /// Starts all processes that are up, as long as their states take no more memory than they may.
    fn start_all(&mut self) {
        self.activity.set(Activity::Engine);
        let nodes = self.processes.len();
        self.look(self.cluster.built());
        if self.cluster.built() < nodes || self.state > self.limits.memory {
            return;
        }
        self.begin_faults_from_the_start();
        let (mut sample, overlay) = (Sample::default(), self.step.env.overlay.bytes());
        for place in 0..nodes {
            let node = node_id(place);
            if self.processes.is_up(node) {
                self.boot(node, Cause { event: 0, depth: 0 });
            }
            let is_known = sample.look(place, || self.cluster.state_bytes(node));
            if is_known && overlay.saturating_add(sample.of(place + 1)) > self.limits.memory {
                break;
            }
        }
        self.state = overlay.saturating_add(sample.of(nodes));
    }

    /// Takes one event after the other, until the run is over or pauses. Gives why it is over, and since when all was quiet, if it
    /// was.
    fn go_on(&mut self, pause: Pause) -> Option<(Ended, Option<SimTime>)> {
        let end = SimTime::from_nanos(self.limits.at.as_nanos());
        let last = end.min(pause.at).as_nanos();
        if self.state > self.limits.memory {
            return Some((Ended::Memory, None));
        }
        let most = pause.event.min(self.limits.events);
        let mut stop = most.min(self.look_at);
        loop {
            if self.is_quiet() {
                self.check_rows();
                let quiet_since = Some(self.lull.since(self.schedule.now(), self.journal.events()));
                if self.limits.when_quiescent {
                    return Some((Ended::Quiescent, quiet_since));
                }
                self.schedule.advance(end);
                return Some((Ended::Time, quiet_since));
            }
            if self.journal.events() >= stop {
                if let Some(budget) = self.budget() {
                    return Some((budget, None));
                }
                if self.journal.events() < self.look_at {
                    return None;
                }
                self.look_at = self.journal.events() + self.journal.events() / 4;
                self.look(self.processes.len());
                self.state = self.state.saturating_add(self.cluster.checker_bytes());
                stop = most.min(self.look_at);
                continue;
            }
            if self.is_too_large() {
                return Some((Ended::Memory, None));
            }
            self.activity.set(Activity::Queue);
            if self.processes.len() + self.wire.rows() > FEW {
                self.prefetch();
            }
            match self.schedule.next_at() {
                Some(at) if at <= last => self.step(),
                Some(_) if last < end.as_nanos() => return None,
                _ => {
                    self.schedule.advance(end);
                    return Some((Ended::Time, None));
                }
            }
        }
    }

    /// Looks how much memory the states of processes take, if the others are like the first `built`.
    fn look(&mut self, built: usize) {
        let mut sample = Sample::default();
        for place in 0..built {
            sample.look(place, || self.cluster.state_bytes(node_id(place)));
        }
        let overlay = self.step.env.overlay.bytes();
        self.state = overlay.saturating_add(sample.of(self.processes.len()));
    }

    /// Reads what the next events will need, before they need it. The memory of a large cluster is slow, but reads that do not
    /// depend on each other go on at the same time.
    #[inline]
    fn prefetch(&mut self) {
        let mut next = [(NodeId(0), Due::Resume); PREFETCHED];
        let mut count = 0;
        for (next, upcoming) in next.iter_mut().zip(self.schedule.upcoming()) {
            *next = upcoming;
            count += 1;
        }
        if count > 0 {
            // One short loop for each table: the processor looks ahead in these, too.
            let next = &next[..count];
            let seen = self.wire.prefetch(next) ^ self.processes.prefetch(next);
            // Else the reads would be taken for useless.
            std::hint::black_box(seen ^ self.cluster.prefetch(next));
        }
    }

    /// The budget that is used up, if one is.
    #[inline]
    pub(super) fn budget(&self) -> Option<Ended> {
        if self.journal.events() >= self.limits.events {
            return Some(Ended::Events);
        }
        self.is_too_large().then_some(Ended::Memory)
    }

    /// Does the run take more memory than it may?
    #[inline]
    fn is_too_large(&self) -> bool {
        self.accounted().saturating_add(self.state) > self.limits.memory
    }

    /// Where nothing is in flight, armed or planned, no value of the protocol waits for anything: every path that drops an effect
    /// or a message frees its row. Only bad disks and partitions keep some for ever.
    fn check_rows(&self) {
        if cfg!(debug_assertions) && self.wire.held() == 0 && self.processes.never_impaired() {
            let (taken, stopped) = (self.cluster.rows(), self.timers.tombstones());
            assert!(
                taken == stopped,
                "{taken} values wait, {stopped} stopped timers"
            );
        }
    }

    /// Is nothing in flight, armed or planned? Flaps of a partition that no message waits for do not count.
    #[inline]
    #[must_use]
    pub fn is_quiet(&self) -> bool {
        let idle = self.timers.tombstones() + self.faults.flaps_planned();
        self.schedule.pending() == idle
            && self.processes.waiting() == 0
            && (self.wire.held() == 0 || self.faults.flaps_planned() == 0)
    }

    /// Accounted bytes of all that is in flight or armed. Deferred copies count too: how much memory they really take is no
    /// business of a limit, see [`Limits::memory`](super::setup::Limits::memory).
    #[inline]
    #[must_use]
    pub fn accounted(&self) -> u64 {
        // What is counted lies in memory, so no sum overflows; looking for that would cost as much as the sum, at every event.
        let entries = self.schedule.pending() as u64;
        let remembered = [
            self.processes.waiting(),
            self.wire.held(),
            self.wire.channels(),
            self.workload.remembered(),
        ]
        .iter()
        .fold(0, |sum: u64, &count| sum.wrapping_add(count as u64));
        let timers = self.timers.rows() as u64;
        entries
            .wrapping_mul(BYTES_ENTRY)
            .wrapping_add(remembered.wrapping_mul(BYTES_WAITING))
            .wrapping_add(timers.wrapping_mul(BYTES_TIMER))
            .wrapping_add(self.wire.bytes())
    }
}
