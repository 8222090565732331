//! The event loop. It processes events until the system is quiescent, a limit is reached or the
//! caller's breakpoint is hit.

use kernel::id::NodeId;
use kernel::property::{Measurement, RunEnd};
use kernel::time::SimTime;

use super::AnyEngine;
use super::final_phase::next_slice;
use crate::sim::cluster::ErasedObservation;
use crate::sim::footprint::{BYTES_PER_HASHED_BYTE, BYTES_PER_NODE, SizeEstimator};
use crate::sim::ids::{EventCause, node_id};
use crate::sim::outcome::{PropertyVerdict, SimOutcome, StopReason};
use crate::sim::schedule::ScheduledEvent;
use crate::trace::{EventId, Recorder, Trace};

/// Bytes that a queue entry and a timer count toward the memory limit, as measured on a 64-bit
/// machine.
const BYTES_PER_ENTRY: u64 = 16;
const BYTES_PER_TIMER: u64 = 32;
/// Bytes that each of these items counts toward the memory limit: a backlog entry, a message held
/// by a partition, a channel state and a job counter.
const BYTES_PER_BACKLOG_ITEM: u64 = 32;

/// Number of events before the first periodic measurement of the node and checker state sizes. The
/// measurement is repeated whenever the event count has grown by 25%, or by 6% above 256 MiB.
///
/// This schedule must not depend on the limit. Otherwise a run could fit a low limit and exceed a
/// higher one.
pub const FIRST_MEMORY_CHECK: u64 = 1 << 15;

/// State size above which measurements are more frequent, so that a run cannot overshoot its limit
/// by much.
const LARGE_STATE_BYTES: u64 = 256 << 20;

/// Number of nodes plus messages up to which a run is assumed to fit in the CPU cache. Larger runs
/// use prefetching.
const PREFETCH_THRESHOLD: usize = 10_000;

/// Maximum number of events to prefetch.
const MAX_PREFETCH: usize = 32;

/// A point at which a run pauses. The run stops as soon as either bound is reached.
#[derive(Clone, Copy, Debug)]
struct Breakpoint {
    /// Pause once this event has been processed.
    event: EventId,
    /// Pause before the first event after this time.
    at: SimTime,
}

/// The lifecycle state of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunState {
    /// No node has booted yet.
    Ready,
    /// Events are being processed.
    Running,
    /// The run has stopped. Holds the reason and, if the system is idle, the time at which it
    /// became idle.
    Stopped(StopReason, Option<SimTime>),
    /// The outcome has been returned.
    Finished,
}

impl AnyEngine<'_> {
    /// Runs until the system is quiescent or a limit is reached. Resumes the run if
    /// [`AnyEngine::run_to`] paused it.
    ///
    /// # Panics
    /// Panics if the run has already returned its outcome, or if the protocol panics. In the latter
    /// case, [`AnyEngine::outcome_after_panic`] returns the partial results.
    pub fn run(&mut self) -> SimOutcome {
        let mut outcome = self.run_to_stop();
        self.checkers().conclude_safety(&outcome.end, &mut outcome.verdicts);
        outcome
    }

    /// Like [`AnyEngine::run`], for a run that may [continue](AnyEngine::continue_after_stop). The
    /// verdicts on safety are still pending.
    ///
    /// # Panics
    /// Panics in the same cases as [`AnyEngine::run`].
    pub fn run_to_stop(&mut self) -> SimOutcome {
        while self.run_to(u64::MAX) {}
        let RunState::Stopped(stop_reason, idle_since) = self.run_state else {
            unreachable!("the run should have stopped")
        };
        self.run_state = RunState::Finished;
        self.outcome_at_stop(stop_reason, idle_since)
    }

    /// Returns the hash of all events so far.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        self.event_log.fingerprint(self.step.env.choice_record.hash)
    }

    /// Continues a run that has returned its outcome, with its workload and faults, up to
    /// [`Limits::horizon`](crate::sim::Limits) and the event `max_events`. The checkers observe
    /// every event, but open no new obligation. [`AnyEngine::run_until`] advances the run.
    pub fn continue_after_stop(&mut self, max_events: u64) {
        let stop_time = self.stop_time();
        self.checkers().stop_opening(stop_time);
        self.limits.max_time = self.limits.max_time.max(self.limits.horizon);
        self.limits.max_events = max_events;
        self.limits.stop_when_quiescent = true;
        self.run_state = RunState::Running;
    }

    /// Returns the time at which the run stops. A random walk postpones it.
    #[must_use]
    pub fn stop_time(&self) -> SimTime {
        SimTime::ZERO.after(self.limits.max_time)
    }

    /// Returns the reason why the run or its continuation has stopped, until the outcome is taken.
    #[must_use]
    pub const fn stop_reason(&self) -> Option<StopReason> {
        match self.run_state {
            RunState::Stopped(reason, _) => Some(reason),
            _ => None,
        }
    }

    /// Returns the metrics of a resumed run.
    #[must_use]
    pub fn measurements(&self) -> Vec<Measurement> {
        self.cluster.checkers().measure(&self.continuation_end())
    }

    /// Replaces the verdicts that were open at the stop time with those of the resumed run.
    pub fn update_verdicts(&mut self, verdicts: &mut [PropertyVerdict]) {
        let end = self.continuation_end();
        self.checkers().update_verdicts(&end, verdicts);
    }

    /// Returns the state in which a resumed run would end now.
    #[must_use]
    pub fn continuation_end(&self) -> RunEnd {
        let now = self.scheduler.now();
        match self.run_state {
            RunState::Stopped(reason, idle_since) => self.run_end_at(now, reason, idle_since),
            // A handler has panicked.
            RunState::Finished => self.run_end_at(now, StopReason::Panicked, None),
            RunState::Ready | RunState::Running => self.run_end_at(now, StopReason::Time, None),
        }
    }

    /// Adds the effects of faults during the continuation to the outcome at the stop time.
    pub fn update_faults(&self, outcome: &mut SimOutcome) {
        for (count, later) in outcome.faults.iter_mut().zip(self.event_log.faults()) {
            count.fired_after_stop = count.fired == 0 && later.fired > 0;
            count.has_begun = later.has_begun;
            count.first = later.first;
        }
        outcome.version_changes.clone_from(&self.faults.versions.changes);
        if let Some(contacts) = &mut outcome.version_contacts {
            contacts.clone_from(&self.faults.versions.contacts);
        }
    }

    /// Starts a time window of the metrics at `at`, which must be later than the start of every
    /// operation so far.
    pub fn start_window(&mut self, at: SimTime) {
        self.cluster.observe(self.position(), ErasedObservation::WindowStart(at));
    }

    /// Runs until the event with the given number has been processed. The run can overshoot
    /// slightly, because an event and all effects of its handler are processed atomically. Returns
    /// `false` if the run stops first.
    ///
    /// # Panics
    /// Panics in the same cases as [`AnyEngine::run`].
    pub fn run_to(&mut self, event: u64) -> bool {
        let at = SimTime::from_nanos(u64::MAX);
        self.run_to_breakpoint(Breakpoint { event: EventId::new(event), at })
    }

    /// Processes all events up to and including time `at`. Returns `false` if the run stops first.
    ///
    /// # Panics
    /// Panics in the same cases as [`AnyEngine::run`].
    pub fn run_until(&mut self, at: SimTime) -> bool {
        self.run_to_breakpoint(Breakpoint { event: EventId::MAX, at })
    }

    /// Like [`AnyEngine::run_to`] and [`AnyEngine::run_until`], whichever pauses first.
    pub fn run_to_either(&mut self, event: u64, at: SimTime) -> bool {
        self.run_to_breakpoint(Breakpoint { event: EventId::new(event), at })
    }

    fn run_to_breakpoint(&mut self, breakpoint: Breakpoint) -> bool {
        // Mark the run as finished for now, so that it cannot be resumed if a handler panics.
        match std::mem::replace(&mut self.run_state, RunState::Finished) {
            RunState::Ready => {
                self.boot_all();
                self.start_reporting_activity();
            }
            RunState::Running => (),
            stopped @ RunState::Stopped(..) => {
                self.run_state = stopped;
                return false;
            }
            RunState::Finished => panic!("the simulation has already finished"),
        }
        if let Some(event) = self.interleaving_start().filter(|event| *event <= breakpoint.event) {
            if self.event_log.last_event() < event {
                self.event_loop(Breakpoint { event, ..breakpoint });
            }
            if self.event_log.last_event() >= event && self.state_bytes <= self.limits.max_memory {
                self.start_interleaving();
            }
        }
        let mut stop = self.run_slices(breakpoint);
        if stop.is_some() && self.continue_after_walk() {
            stop = self.event_loop(breakpoint);
        }
        self.run_state = match stop {
            Some((stop_reason, idle_since)) => RunState::Stopped(stop_reason, idle_since),
            None => RunState::Running,
        };
        self.run_state == RunState::Running
    }

    /// Like [`AnyEngine::event_loop`], but lets a final phase move the time limit.
    fn run_slices(&mut self, breakpoint: Breakpoint) -> Option<(StopReason, Option<SimTime>)> {
        while self.final_phase.is_some() {
            let next = self.scheduler.next_at().map_or(self.scheduler.now(), SimTime::from_nanos);
            let at = next_slice(next);
            if at >= breakpoint.at {
                break;
            }
            let stop = self.event_loop(Breakpoint { at, ..breakpoint });
            if stop.is_some() || self.event_log.last_event() >= breakpoint.event {
                return stop;
            }
        }
        self.event_loop(breakpoint)
    }

    /// Returns the event after which an interleaving will start.
    fn interleaving_start(&self) -> Option<EventId> {
        self.interleaving.as_ref()?.start_event().map(EventId::new)
    }

    /// Boots all nodes that are up. Stops early if their states exceed the memory limit.
    fn boot_all(&mut self) {
        let nodes = self.processes.len();
        self.measure_state_size(self.cluster.nodes().built_count());
        let exceeds_memory =
            self.cluster.nodes().built_count() < nodes || self.state_bytes > self.limits.max_memory;
        if exceeds_memory || self.interleaving_start() == Some(EventId::NONE) {
            return;
        }
        self.report_unstable_network(EventId::NONE);
        self.begin_initial_faults();
        let mut estimator = SizeEstimator::default();
        let overlay = self.step.env.overlay.memory_bytes();
        for index in 0..nodes {
            let node = node_id(index);
            if self.processes.is_up(node) {
                self.boot(node, EventCause::NONE);
            }
            let is_sampled = estimator.sample(index, || self.own_state_bytes(node));
            if is_sampled
                && overlay.saturating_add(estimator.estimate(index + 1)) > self.limits.max_memory
            {
                break;
            }
        }
        self.state_bytes = overlay.saturating_add(estimator.estimate(nodes));
    }

    /// Processes events until the run stops or pauses. Returns `None` on a pause. Otherwise returns
    /// the stop reason and, if the system is idle, the time at which it became idle.
    fn event_loop(&mut self, breakpoint: Breakpoint) -> Option<(StopReason, Option<SimTime>)> {
        let end = SimTime::from_nanos(self.limits.max_time.as_nanos());
        let last_time = end.min(breakpoint.at).as_nanos();
        if self.state_bytes > self.limits.max_memory {
            return Some((StopReason::Memory, None));
        }
        let max_event = breakpoint.event.min(EventId::new(self.limits.max_events));
        let mut next_check = self.next_check(max_event);
        loop {
            // A run of a fixed length also simulates futile retransmissions and all faults.
            let has_ended = if self.limits.stop_when_quiescent {
                self.is_quiescent()
            } else {
                self.is_drained()
            };
            if has_ended {
                if !self.limits.stop_when_quiescent && last_time < end.as_nanos() {
                    return None;
                }
                self.check_slot_leaks();
                let idle_since =
                    Some(self.idle_period.since(self.scheduler.now(), self.event_log.last_event()));
                if self.limits.stop_when_quiescent {
                    return Some((StopReason::Quiescent, idle_since));
                }
                self.scheduler.advance(end);
                return Some((StopReason::Time, idle_since));
            }
            if self.event_log.last_event() >= next_check {
                if let Some(reason) = self.exceeded_limit().or_else(|| self.poll_early_stop()) {
                    return Some((reason, None));
                }
                if self.event_log.last_event_number() >= self.next_memory_check {
                    self.measure_memory();
                } else if self.event_log.last_event() >= max_event {
                    return None;
                }
                next_check = self.next_check(max_event);
                continue;
            }
            if self.exceeds_memory_limit() {
                return Some((StopReason::Memory, None));
            }
            if self.processes.len() + self.net.slots() > PREFETCH_THRESHOLD {
                self.prefetch();
            }
            match self.scheduler.next_at() {
                Some(at) if at <= last_time => self.step(),
                Some(_) if last_time < end.as_nanos() => return None,
                None if self.follows_interleaving() => return Some((StopReason::Time, None)),
                _ => {
                    let last_event = self.event_log.last_event();
                    self.idle_period.extend(self.scheduler.now(), last_event, last_event);
                    self.scheduler.advance(end);
                    let since = self.idle_period.since(end, last_event);
                    return Some((StopReason::Time, self.is_quiescent().then_some(since)));
                }
            }
        }
    }

    /// Returns the event after which the event loop must examine its limits.
    fn next_check(&self, max_event: EventId) -> EventId {
        max_event.min(EventId::new(self.next_memory_check)).min(self.early_stop.next_poll())
    }

    /// Estimates the memory of the nodes and checkers during a run, and schedules the next
    /// measurement.
    #[cold]
    fn measure_memory(&mut self) {
        self.measure_state_size(self.processes.len());
        let fixed =
            self.step.env.overlay.memory_bytes() + self.processes.len() as u64 * BYTES_PER_NODE;
        let nodes = self.state_bytes.saturating_sub(fixed).saturating_mul(BYTES_PER_HASHED_BYTE);
        self.state_bytes =
            nodes.saturating_add(fixed).saturating_add(self.cluster.checkers().accounted_bytes());
        let events = self.event_log.last_event_number();
        let is_large = self.state_bytes > LARGE_STATE_BYTES;
        self.next_memory_check = events + events / if is_large { 16 } else { 4 };
    }

    /// Declares that the states of the nodes are in another process, which has its own memory limit.
    pub const fn exclude_states_from_memory(&mut self) {
        self.has_remote_states = true;
    }

    /// Returns the memory that the state of a node takes in this process.
    fn own_state_bytes(&self, node: NodeId) -> u64 {
        if self.has_remote_states { 0 } else { self.cluster.nodes().state_bytes(node) }
    }

    /// Estimates the total size of the node states from the first `built_count` nodes.
    fn measure_state_size(&mut self, built_count: usize) {
        let mut estimator = SizeEstimator::default();
        for index in 0..built_count {
            estimator.sample(index, || self.own_state_bytes(node_id(index)));
        }
        let overlay = self.step.env.overlay.memory_bytes();
        self.state_bytes = overlay.saturating_add(estimator.estimate(self.processes.len()));
    }

    /// Loads the data of the upcoming events into the CPU cache. A large cluster causes many cache
    /// misses, but the CPU can overlap independent loads.
    #[inline]
    fn prefetch(&mut self) {
        let mut next = [(NodeId(0), ScheduledEvent::Resume); MAX_PREFETCH];
        let mut count = 0;
        for (next, upcoming) in next.iter_mut().zip(self.scheduler.upcoming()) {
            *next = upcoming;
            count += 1;
        }
        if count > 0 {
            // One short loop per table lets the CPU issue the loads in parallel.
            let next = &next[..count];
            let checksum = self.net.prefetch(next) ^ self.processes.prefetch(next);
            // Keep the compiler from removing the loads as dead code.
            std::hint::black_box(checksum ^ self.cluster.prefetch(next));
        }
    }

    /// Returns the stop reason if the event limit or the memory limit has been reached.
    #[inline]
    pub(super) fn exceeded_limit(&self) -> Option<StopReason> {
        if self.event_log.last_event_number() >= self.limits.max_events {
            return Some(StopReason::Events);
        }
        self.exceeds_memory_limit().then_some(StopReason::Memory)
    }

    /// Returns whether the estimated memory usage exceeds the limit.
    #[inline]
    fn exceeds_memory_limit(&self) -> bool {
        self.pending_bytes().saturating_add(self.state_bytes) > self.limits.max_memory
    }

    /// Checks in debug builds that a quiescent run has leaked no slots. Every path that drops an
    /// effect or a message must free its slot. Only faulty disks and partitions may retain values
    /// indefinitely.
    fn check_slot_leaks(&self) {
        if cfg!(debug_assertions)
            && self.is_drained()
            && self.net.held() == 0
            && self.processes.has_no_fault_state()
        {
            let occupied = self.cluster.values().occupied_slots();
            let stopped = self.timers.tombstones();
            assert!(
                occupied == stopped,
                "leaked slots: {occupied} are occupied, but there are {stopped} canceled timers"
            );
        }
    }

    /// Returns whether the system is idle: nothing is due that can affect a node, even after the
    /// time limit. Retransmissions that can never arrive do not count, and neither does an endless
    /// series of faults that a silent system does not notice.
    #[inline]
    #[must_use]
    pub fn is_quiescent(&self) -> bool {
        let phases = self.scheduler.fault_phases();
        if self.scheduler.pending() > self.timers.tombstones() + phases {
            return self.is_stalled_and_idle();
        }
        self.processes.pending_inputs() == 0
            && !self.follows_interleaving()
            && (phases == 0 || !self.faults.has_due_phase() && !self.can_held_message_arrive())
    }

    /// Returns whether the system is quiescent, although links still retransmit.
    #[inline]
    fn is_stalled_and_idle(&self) -> bool {
        self.timers.has_only_link_timers()
            && !self.scheduler.has_requests()
            && self.scheduler.fault_phases() == 0
            && self.processes.pending_inputs() == 0
            && !self.follows_interleaving()
            && self.has_only_futile_traffic()
            && !self.can_links_trigger()
    }

    /// Returns whether no event at all is pending.
    #[inline]
    fn is_drained(&self) -> bool {
        self.scheduler.pending() == self.timers.tombstones()
            && self.processes.pending_inputs() == 0
            && !self.follows_interleaving()
    }

    /// Returns the bytes that messages in flight, timers and other pending events count toward the
    /// memory limit. Deferred multicast copies count as if they were queued, because the limit is
    /// independent of actual memory use. See
    /// [`Limits::max_memory`](crate::sim::Limits::max_memory).
    #[inline]
    #[must_use]
    pub fn pending_bytes(&self) -> u64 {
        // Each count is bounded by the available memory, so the sum cannot overflow. The sum is
        // computed for every event, and overflow checks would double its cost.
        let entries = self.scheduler.pending() as u64;
        let other_items = [
            self.processes.pending_inputs(),
            self.net.held(),
            self.net.channels(),
            self.workload.counter_count(),
        ]
        .iter()
        .fold(0, |sum: u64, &count| sum.wrapping_add(count as u64));
        let timers = self.timers.slots() as u64;
        entries
            .wrapping_mul(BYTES_PER_ENTRY)
            .wrapping_add(other_items.wrapping_mul(BYTES_PER_BACKLOG_ITEM))
            .wrapping_add(timers.wrapping_mul(BYTES_PER_TIMER))
            .wrapping_add(self.net.bytes())
    }
}

impl<'s> AnyEngine<'s> {
    /// Ends this run soon after `is_interrupted` returns true.
    pub fn stop_on_interrupt(&mut self, is_interrupted: fn() -> bool) {
        self.early_stop.stop_on_interrupt(is_interrupted);
    }

    /// Records the next `events` events of a run that a limit has ended, and that has returned its
    /// outcome.
    ///
    /// # Panics
    /// Panics if the protocol panics.
    pub fn record_beyond_limit(&mut self, recorder: Recorder<'s>, events: u64) -> Option<Trace> {
        self.early_stop.remove_limit();
        self.continue_after_stop(self.event_log.last_event_number().saturating_add(events));
        self.record(recorder);
        self.run_to(u64::MAX);
        self.event_log.end_recording()
    }

    /// Returns the reason to stop now, if any. It acts at the same events however often it is called.
    pub(super) fn poll_early_stop(&mut self) -> Option<StopReason> {
        let event = self.event_log.last_event();
        if event < self.early_stop.next_poll() {
            return None;
        }
        self.early_stop.check_violations(&self.cluster);
        if self.early_stop.start_deadline_check(self.event_log.event_count()) {
            let end = self.run_end_at(self.scheduler.now(), StopReason::Violation, None);
            self.early_stop.check_deadlines(&mut self.cluster, &end, event);
        }
        self.early_stop.poll(event)
    }
}
