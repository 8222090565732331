//! The engine: takes the next event and lets it happen.
//!
//! It has no type parameters, so it is compiled once for all protocols. Its state belongs to parts, each with a file of its own:
//! [`Schedule`] knows when what is due, [`Wire`] the network and the messages in flight, [`Processes`] who is up and what impairs
//! whom, [`Timers`] what is armed, [`Workload`] when who is asked, [`Faults`] what goes wrong when, [`Journal`] what has happened
//! so far. Behind all of them stands the [`Cluster`]: the processes with their types.
//!
//! This file says what each event means. The loop is in `run.rs`, the rule of interpretation in `interpret.rs`, the way of a message out
//! in `transmit.rs` and `fate.rs`, its way in in `arrive.rs`.

use std::rc::Rc;

use crate::kernel::env::{Choices, Env};
use crate::kernel::id::NodeId;
use crate::kernel::property::Moment;
use crate::kernel::random::{Key, Purpose};
use crate::kernel::time::SimTime;
use crate::trace::{Record, Recorder, TextId, What};

use super::activity::{Activity, CurrentActivity};
use super::cluster::{Cluster, HandlerContext, PlainEvent, PlainFact, Value};
use super::expiries::Expiries;
use super::faults::Faults;
use super::faults::fault::newcomers;
use super::interpret::Cause;
use super::journal::{EventKind, Journal};
use super::live::Live;
use super::lull::Lull;
use super::outcome::{Counters, Ended};
use super::processes::Processes;
use super::processes::busy::Waiting;
use super::processes::impairment::Impairments;
use super::run::{FIRST_LOOK, Progress};
use super::schedule::{Due, Schedule};
use super::setup::{Limits, Setup};
use super::timers::Timers;
use super::wire::Wire;
use super::workload::{Timetable, Workload};

/// A run. `C` is the cluster: of a known type where a run is made, and `dyn Cluster` in all code that lets it go on.
pub struct Engine<'s, C: ?Sized> {
    pub(super) limits: Limits,
    pub(super) schedule: Schedule,
    pub(super) wire: Wire,
    pub(super) processes: Processes,
    pub(super) timers: Timers,
    /// The only moments at which timers run out, if they are written out.
    pub(super) expiries: Option<Rc<Expiries>>,
    pub(super) workload: Workload,
    pub(super) faults: Faults,
    pub(super) journal: Journal<'s>,
    pub(super) step: HandlerContext,
    pub(super) lull: Lull,
    /// Somebody asked for an invariant of the states of processes.
    pub(super) inspects: bool,
    /// Accounted bytes of the states of processes and of the overlay, when they were last looked at; if it was too much, what all
    /// of it would take.
    pub(super) state: u64,
    /// They are looked at again at this event.
    pub(super) look_at: u64,
    /// What there is to know of the world outside, in real time.
    pub(super) live: Option<Live>,
    pub(super) activity: CurrentActivity,
    pub(super) progress: Progress,
    /// The last field, so that its type can be forgotten: `&mut Engine<Programs<P>>` becomes `&mut AnyEngine`.
    pub(super) cluster: C,
}

/// A run of any protocol: nearly all code of the engine is written for this type.
pub type AnyEngine<'s> = Engine<'s, dyn Cluster + 's>;

impl<'s, C> Engine<'s, C> {
    pub(super) fn new(mut setup: Setup, live: Option<Live>, cluster: C) -> Self {
        let (base, since) = live.as_ref().map_or((0, SimTime::ZERO), Live::begin);
        setup.limits.events = setup.limits.events.saturating_add(base);
        let choices = live.as_ref().map_or(setup.seed, Live::choices);
        let env = environment(&setup, choices);
        let wire = Wire::new(&setup, live.is_some());
        Engine {
            limits: setup.limits,
            schedule: Schedule::new(wire.network(), since),
            processes: Processes::new(setup.nodes, setup.seed, setup.timers_first),
            timers: Timers::default(),
            expiries: setup.expiries.map(Rc::new),
            workload: Workload::new(setup.seed),
            journal: Journal::new(base, setup.counted),
            faults: Faults::new(setup.faults, setup.counted, wire.network().stabilises()),
            wire,
            step: HandlerContext {
                env,
                effects: Vec::new(),
            },
            lull: Lull::default(),
            inspects: false,
            state: 0,
            look_at: FIRST_LOOK,
            live,
            activity: CurrentActivity::default(),
            progress: Progress::Ready,
            cluster,
        }
    }

    /// The same run in the same state, with the fork of its cluster. It goes on by itself, without a recorder.
    pub(super) fn fork<'t>(&self, cluster: C) -> Engine<'t, C> {
        Engine {
            limits: self.limits,
            schedule: self.schedule.clone(),
            wire: self.wire.clone(),
            processes: self.processes.clone(),
            timers: self.timers.clone(),
            expiries: self.expiries.clone(),
            workload: self.workload.clone(),
            faults: self.faults.clone(),
            journal: self.journal.fork(),
            step: self.step.clone(),
            lull: self.lull,
            inspects: self.inspects,
            state: self.state,
            look_at: self.look_at,
            live: self.live.clone(),
            activity: CurrentActivity::default(),
            progress: self.progress,
            cluster,
        }
    }
}

impl<'s> AnyEngine<'s> {
    /// Records a trace from here on. The run is the same with and without it. What is in flight already arrives without a cause.
    pub fn record(&mut self, recorder: Recorder<'s>) {
        self.journal.record(recorder);
    }
}

impl AnyEngine<'_> {
    /// Shows on `activity` what the simulation is doing.
    pub fn show_on(&mut self, activity: CurrentActivity) {
        self.activity = activity;
    }

    /// The last event so far: where a protocol panicked, if it did.
    #[must_use]
    pub fn position(&self) -> Moment {
        self.moment(self.journal.events())
    }

    /// What has been counted so far.
    #[must_use]
    pub const fn counters(&self) -> &Counters {
        self.journal.counters()
    }

    /// Starts a process, with what its disk holds.
    pub(super) fn boot(&mut self, node: NodeId, cause: Cause) {
        let incarnation = self.processes.incarnation(node);
        self.handle(node, PlainEvent::Boot { incarnation }, cause);
    }

    /// Lets the next event happen.
    #[inline]
    pub(super) fn step(&mut self) {
        let Some((at, node, due)) = self.schedule.pop() else {
            return;
        };
        self.activity.set(Activity::Engine);
        let last = self.schedule.now();
        // In real time things happen when there is time for them, never before they are due.
        self.schedule.advance(at);
        match due {
            Due::Message(_) | Due::Unicast(_) if self.is_engaged(node) => {
                self.wait_or_work(node, Waiting::Event(due));
            }
            Due::Message(_) | Due::Unicast(_) => self.arrive(node, due),
            Due::Timer(row) if !self.timers.is_armed(row) => {
                self.expire(node, row);
                let events = self.journal.events();
                self.lull.extend(last, events, events);
            }
            Due::Timer(_) if self.was_missed(at) => {
                self.schedule.push(self.schedule.now(), node, due)
            }
            Due::Timer(_) if self.is_engaged(node) => self.wait_or_work(node, Waiting::Event(due)),
            Due::Timer(row) => self.expire(node, row),
            Due::Job(row) => self.job_is_due(node, row, at),
            Due::Fault(row) => self.fault_is_due(row, last),
            Due::Resume => self.resume(node),
        }
    }

    /// Is the process busy or slow, so that what happens to it waits or takes time?
    #[inline]
    pub(super) fn is_engaged(&self, node: NodeId) -> bool {
        self.processes
            .has(node, Impairments::BUSY.with(Impairments::SLOW))
    }

    /// The entry of a timer has come up: it runs out, unless it was stopped.
    pub(super) fn expire(&mut self, node: NodeId, row: u32) {
        let Some(expired) = self.timers.expire(node, row) else {
            self.cluster.free(Value::Timer(row));
            return;
        };
        self.journal.counters_mut().timers += 1;
        let event = self.event(EventKind::Timer, node, expired.hash);
        self.note(event, expired.cause, node, |text| {
            What::Timer(text(Value::Timer(row)))
        });
        let depth = expired.depth;
        self.handle(node, PlainEvent::Timer(row), Cause { event, depth });
    }

    /// Takes a job into the workload.
    pub(super) fn add_job(&mut self, job: Timetable) {
        let row = self.workload.add(job);
        self.begin_job(row);
        // Who was quiet has something to do again.
        if matches!(self.progress, Progress::Over(Ended::Quiescent, _)) {
            self.progress = Progress::Running;
        }
    }

    /// Schedules the first request of a job to each process. One entry a process, so that budgets are looked at between any two.
    pub(super) fn begin_job(&mut self, row: u32) {
        let since = self.since().max(self.schedule.now());
        for (node, at) in self.workload.begin(row, since.as_nanos()) {
            if self.is_here(node) {
                self.schedule
                    .push(SimTime::from_nanos(at), node, Due::Job(row));
            }
        }
    }

    fn job_is_due(&mut self, node: NodeId, row: u32, at: SimTime) {
        if self.is_closed() {
            return;
        }
        let (n, again) = self.workload.due(row, node, at.as_nanos());
        if let Some(at) = again {
            self.schedule
                .push(SimTime::from_nanos(at), node, Due::Job(row));
        }
        if self.is_engaged(node) {
            self.wait_or_work(node, Waiting::Job(row, n));
        } else {
            self.ask_job(node, row, n);
        }
    }

    /// Asks a process for what a job wants of it that has asked it `n` times before.
    pub(super) fn ask_job(&mut self, node: NodeId, job: u32, n: u64) {
        let number = self.workload.number(job, node, n);
        let (row, hash) = self.cluster.request(job, number);
        self.requested(node, row, hash);
    }

    /// A process is asked for something; if it is down, nobody hears it.
    pub(super) fn requested(&mut self, node: NodeId, row: u32, hash: u64) {
        let request = Value::Request(row);
        if !self.processes.is_up(node) {
            self.journal.counters_mut().requests_to_crashed += 1;
            let event = self.event(EventKind::Skip, node, hash);
            self.note(event, 0, node, |text| What::Skip(text(request)));
            return self.cluster.free(request);
        }
        self.journal.counters_mut().requests += 1;
        let event = self.event(EventKind::Request, node, hash);
        self.note(event, 0, node, |text| What::Request(text(request)));
        self.observe(event, PlainFact::Requested(node, row));
        self.handle(node, PlainEvent::Request(row), Cause { event, depth: 0 });
    }

    /// Gives the next event its number, and takes it into the fingerprint.
    #[inline]
    pub(super) fn event(&mut self, kind: EventKind, node: NodeId, detail: u64) -> u64 {
        self.journal.event(self.schedule.now(), kind, node, detail)
    }

    /// This event, now.
    #[inline]
    pub(super) fn moment(&self, event: u64) -> Moment {
        Moment {
            at: self.schedule.now(),
            event,
        }
    }

    /// A fault has made a difference in this event.
    pub(super) fn fire(&mut self, fault: u32, event: u64) {
        let moment = self.moment(event);
        self.journal.fault(fault, moment);
        self.activate(fault, event);
    }

    /// Writes an event down, if somebody records. `what` is given a way to the summaries of values.
    #[inline(always)]
    pub(super) fn note(
        &mut self,
        id: u64,
        cause: u64,
        node: NodeId,
        what: impl FnOnce(&mut dyn FnMut(Value) -> TextId) -> What,
    ) {
        if self.journal.is_recording() {
            self.write_down(id, cause, node, what);
        }
    }

    #[cold]
    fn write_down(
        &mut self,
        id: u64,
        cause: u64,
        node: NodeId,
        what: impl FnOnce(&mut dyn FnMut(Value) -> TextId) -> What,
    ) {
        let Some(recorder) = self.journal.recorder() else {
            return;
        };
        let before = self.activity.read();
        self.activity.set(Activity::Trace);
        let cluster = &self.cluster;
        let what = what(&mut |value| recorder.summary(cluster.value(value)));
        recorder.record(Record {
            id,
            cause,
            at: self.schedule.now(),
            node,
            what,
        });
        self.activity.set(before);
    }

    /// Shows something to the properties.
    pub(super) fn observe(&mut self, event: u64, seen: PlainFact) {
        self.activity.set(Activity::Properties);
        let moment = self.moment(event);
        if let Some(gst) = self.faults.take_unstable_until() {
            let at = SimTime::ZERO;
            self.cluster
                .observe(Moment { at, event }, PlainFact::Disrupted(gst));
        }
        if let Some(at) = self.faults.stabilised(moment.at) {
            self.cluster
                .observe(Moment { at, event }, PlainFact::Healed);
        }
        self.cluster.observe(moment, seen);
        self.activity.set(Activity::Engine);
    }

    /// Shows the states of processes to the invariants, after an event of this process.
    #[cold]
    pub(super) fn inspect(&mut self, node: NodeId, event: u64) {
        self.activity.set(Activity::Properties);
        let (moment, processes) = (self.moment(event), &self.processes);
        self.cluster
            .inspect(moment, node, &|node| processes.is_up(node));
        self.activity.set(Activity::Engine);
    }
}

/// The world as processes see it whose choices are drawn from this seed.
pub(super) fn environment(setup: &Setup, choices: u64) -> Env {
    let choices = Choices::Keyed {
        key: Key::new(choices, Purpose::Choice),
        made: 0,
    };
    let mut env = Env::new(NodeId(0), setup.nodes, choices);
    env.overlay = setup.network.overlay.clone();
    env.newcomers = newcomers(&setup.faults).into_keys().collect();
    env
}

/// The number of the process at this place.
pub(super) fn node_id(place: usize) -> NodeId {
    NodeId(u32::try_from(place).expect("processes have numbers of 32 bits"))
}
