//! The local states of nodes, and the memoized steps between them.

use std::hash::{BuildHasher, Hasher};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use kernel::driver::ReadCounts;
use kernel::env::ChoiceValue;
use kernel::env::{ChoicePoint, ChoiceSource};
use kernel::id::NodeId;
use kernel::protocol_spec::HostingError;
use kernel::random::mix;
use kernel::time::{LocalTime, SimDuration, SimTime};

use super::clients::{Clients, Group};
use super::{Abort, ExploreError, Interner, Memo, Mode, Part, Start, Violated, to_id};
use crate::sim::cluster::{ErasedEffect, ErasedEvent, ErasedObservation};
use crate::sim::engine::{AnyEngine, PendingKind};
use crate::sim::ids::node_id;
use crate::sim::value::ValueRef;

/// Maximum number of combinations of random choices in one call of a handler.
const MAX_COMBINATIONS: usize = 4_096;

/// Maximum number of options of a choice that is enumerated. Of more, only one is tried.
const MAX_OPTIONS: u32 = 4_096;

/// Estimated bytes of memory per byte that a state feeds to a hasher, and per entry of a cache.
pub(super) const BYTES_PER_HASHED_BYTE: u64 = 3;
pub(super) const BYTES_PER_ENTRY: u64 = 128;

/// An observation with an interned value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Observed {
    Requested(NodeId, u32),
    Indicated(NodeId, u32),
    Probed(NodeId, u32),
    Crashed(NodeId),
    Recovered(NodeId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Status {
    NotBooted,
    Up,
    Down,
}

/// The part of a global state that belongs to one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct LocalState {
    pub(super) node: NodeId,
    pub(super) status: Status,
    /// The program and the disk, as saved in the cluster. The program of a crashed node is in its
    /// initial state.
    pub(super) process: u32,
    incarnation: u32,
    /// The time at which the monotonic clock was zero.
    booted_at: SimTime,
    /// The number of requests that the node has yet to receive.
    pub(super) remaining_requests: usize,
    pub(super) clients: Clients,
    /// The values of the armed timers in ascending order. The durations are zero unless the search
    /// has a clock.
    pub(super) timers: Vec<(u32, SimDuration)>,
    /// The values that the node has sent to itself. They bypass the network, so they are neither
    /// lost nor reordered.
    pub(super) loopback: Vec<u32>,
}

/// A message between two different nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Message {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) value: u32,
}

/// The input of a local step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Input {
    Boot,
    /// A request of an open loop, or of a client in the group at this position.
    Request(Option<u32>),
    Timer(u32),
    Loopback,
    Deliver(u32),
    Lose(u32),
    Crash,
    Restart,
}

impl Input {
    /// Packs the input into one word, which is faster to hash.
    #[inline]
    fn code(self) -> u64 {
        let (kind, id): (u64, u32) = match self {
            Input::Boot => (0, 0),
            Input::Request(group) => (1, group.map_or(0, |it| it + 1)),
            Input::Timer(id) => (2, id),
            Input::Loopback => (3, 0),
            Input::Deliver(id) => (4, id),
            Input::Lose(id) => (5, id),
            Input::Crash => (6, 0),
            Input::Restart => (7, 0),
        };
        kind << 29 | u64::from(id)
    }
}

/// The outcomes of a local step.
#[derive(Clone, Debug)]
pub(super) struct Step {
    /// The indexes of the outcomes.
    pub(super) outcomes: Range<u32>,
    /// Whether the step is a delivery, and changes nothing in any outcome.
    pub(super) is_ignored: bool,
}

/// One possible result of a local step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Outcome {
    pub(super) local: u32,
    /// The messages, in the order in which they were sent.
    pub(super) sent: Vec<u32>,
    /// The ID of the list of observations. The empty list has ID 0.
    pub(super) observed: u32,
    /// A panic or a violation of a step invariant.
    pub(super) violated: Option<Violated>,
    /// Whether the node crashes in this step.
    pub(super) crashes: bool,
    /// The sum of the hashes of the new local state and of the messages.
    pub(super) hash: u64,
}

/// The data that a counterexample needs to reproduce an [`Outcome`].
#[derive(Clone, Debug, Default)]
pub(super) struct Witness {
    pub(super) choices: Vec<u32>,
    pub(super) crash_after: Option<u32>,
    pub(super) armed: Vec<(u32, SimDuration)>,
}

/// An effect with interned values. A send to a group becomes one effect per receiver.
#[derive(Clone, Copy, Debug)]
enum LocalEffect {
    /// Sends a message, which is `None` if there is no channel to the receiver.
    Send(Option<u32>),
    SendToSelf(u32),
    Indicate(u32),
    Probe(u32),
    Persist(u32),
    Arm(u32, SimDuration),
    Disarm(u32),
}

impl LocalEffect {
    /// Returns whether the effect is still visible after the node crashes.
    const fn survives_crash(self) -> bool {
        matches!(self, LocalEffect::Send(_) | LocalEffect::Indicate(_) | LocalEffect::Persist(_))
    }
}

/// The interned values and local states of a search.
pub(super) struct Locals<'e, 's> {
    pub(super) engine: &'e mut AnyEngine<'s>,
    pub(super) mode: Mode,
    may_crash: bool,
    /// The kind and encoding of each protocol-specific value, and the slot that holds it.
    encodings: Interner<(std::mem::Discriminant<ValueRef>, Vec<u8>)>,
    pub(super) values: Vec<ValueRef>,
    pub(super) messages: Interner<Message>,
    pub(super) states: Interner<LocalState>,
    pub(super) observations: Interner<Vec<Observed>>,
    /// The requests of each node, last one first.
    pub(super) requests: Vec<Vec<u32>>,
    pub(super) groups: Vec<Group<u32>>,
    pub(super) handler_calls: u64,
    /// The saved processes, by hash.
    processes: Memo<u64, Vec<u32>>,
    steps: Memo<(u64, SimTime), Step>,
    pub(super) outcomes: Vec<Outcome>,
    pub(super) witnesses: Vec<Witness>,
    pub(super) sampled_choice: Option<&'static str>,
    /// The estimated memory use in bytes.
    pub(super) memory: u64,
}

impl<'e, 's> Locals<'e, 's> {
    pub(super) fn new(engine: &'e mut AnyEngine<'s>, mode: Mode, may_crash: bool) -> Self {
        Locals {
            requests: vec![Vec::new(); engine.processes.len()],
            engine,
            mode,
            may_crash,
            encodings: Interner::default(),
            values: Vec::new(),
            messages: Interner::default(),
            states: Interner::default(),
            observations: Interner::from_iter([Vec::new()]),
            groups: Vec::new(),
            handler_calls: 0,
            processes: Memo::default(),
            steps: Memo::default(),
            outcomes: Vec::new(),
            witnesses: Vec::new(),
            sampled_choice: None,
            memory: 0,
        }
    }

    /// Returns the initial local states and the initial messages in flight.
    pub(super) fn initial(&mut self, start: &Start) -> (Vec<u32>, Vec<u32>) {
        let mut states = Vec::new();
        let mut in_flight = Vec::new();
        for &Group { node, clients, ref requests } in &start.clients {
            let intern = |request: &ValueRef| {
                let copy = self.engine.cluster.values_mut().duplicate(*request);
                self.intern_value(copy)
            };
            let requests = requests.iter().map(intern).collect();
            self.groups.push(Group { node, clients, requests });
        }
        for (index, &saved) in start.processes.iter().enumerate() {
            let node = node_id(index);
            self.engine.cluster.nodes_mut().load_process(node, saved);
            let uptime = self.engine.processes.clock(node).monotonic(start.at).as_nanos();
            let mut state = LocalState {
                node,
                status: match (start.has_booted, self.engine.processes.is_up(node)) {
                    (false, _) => Status::NotBooted,
                    (true, true) => Status::Up,
                    (true, false) => Status::Down,
                },
                process: self.intern_process(node),
                incarnation: self.engine.processes.incarnation(node),
                booted_at: SimTime::from_nanos(start.at.as_nanos().saturating_add_signed(-uptime)),
                remaining_requests: 0,
                clients: Clients::new(node, &self.groups),
                timers: Vec::new(),
                loopback: Vec::new(),
            };
            for pending in start.pending.iter().filter(|pending| pending.node == node) {
                let copy = self.engine.cluster.values_mut().duplicate(pending.value);
                let value = self.intern_value(copy);
                match pending.kind {
                    PendingKind::Message { from, .. } if from == node => state.loopback.push(value),
                    PendingKind::Message { from, .. } => {
                        in_flight.push(self.intern_message(from, node, value))
                    }
                    PendingKind::Timer { duration, .. } => self.arm(&mut state, value, duration),
                    PendingKind::Request { .. } => self.requests[index].push(value),
                }
            }
            self.requests[index].reverse();
            state.remaining_requests = self.requests[index].len();
            states.push(self.intern_state(state));
        }
        (states, in_flight)
    }

    /// Returns the next request of the open loops or of a group of clients, if it can arrive.
    #[inline]
    pub(super) fn next_request(&self, state: &LocalState, group: Option<u32>) -> Option<u32> {
        match group {
            None => {
                Some(self.requests[state.node.index()][state.remaining_requests.checked_sub(1)?])
            }
            Some(_) if state.status != Status::Up => None,
            Some(group) => state.clients.next_request(group, &self.groups[group as usize]),
        }
    }

    /// Returns the pretty-printed layers of at most about `count` of the distinct states of nodes.
    /// The disk is one further layer with a single field.
    pub(super) fn sample_states(&mut self, count: usize) -> Vec<Vec<String>> {
        let running = self.states.iter().filter(|it| it.status == Status::Up);
        let distinct = Interner::from_iter(running.map(|it| (it.node, it.process)));
        let cluster = &mut self.engine.cluster;
        let print = |&(node, process): &(NodeId, u32)| {
            cluster.nodes_mut().load_process(node, process);
            let mut layers = cluster.nodes().format_layers(node);
            cluster.nodes().visit_state(node, &mut |label, part| {
                if !label.is_empty() {
                    layers.push(format!("Node {{\n{}: {part:?},\n}}", label.trim()));
                }
            });
            layers
        };
        distinct.iter().step_by(distinct.len() / count + 1).map(print).collect()
    }

    /// Returns the outcomes of a step. `clock` must be constant unless the search has a clock.
    #[inline]
    pub(super) fn step(&mut self, local: u32, input: Input, clock: SimTime) -> Result<Step, Abort> {
        match self.steps.get(&(u64::from(local) << 32 | input.code(), clock)) {
            Some(step) => Ok(step.clone()),
            None => self.compute_step(local, input, clock),
        }
    }

    #[cold]
    fn compute_step(&mut self, local: u32, input: Input, clock: SimTime) -> Result<Step, Abort> {
        let first = self.outcomes.len();
        let mut state = self.states[local as usize].clone();
        let node = state.node;
        let mut observed = Vec::new();
        let handled = match input {
            Input::Boot => {
                state.status = Status::Up;
                Some(None)
            }
            Input::Restart => {
                state.status = Status::Up;
                state.incarnation += 1;
                state.booted_at = clock;
                observed.push(Observed::Recovered(node));
                Some(None)
            }
            Input::Request(group) => {
                let request = self.next_request(&state, group).expect("a request should be due");
                state.remaining_requests -= usize::from(group.is_none());
                if state.status == Status::Up {
                    state.clients.on_request(group);
                    observed.push(Observed::Requested(node, request));
                }
                Some(Some((node, request)))
            }
            Input::Timer(timer) => {
                state.timers.retain(|(armed, _)| *armed != timer);
                Some(Some((node, timer)))
            }
            Input::Loopback => Some(Some((node, state.loopback.remove(0)))),
            Input::Deliver(message) => {
                let Message { from, value, .. } = self.messages[message as usize];
                Some(Some((from, value)))
            }
            Input::Lose(_) | Input::Crash => None,
        };
        match handled {
            Some(value) if state.status == Status::Up => {
                self.enumerate_choices(&state, value, &observed, clock)?
            }
            _ => {
                self.engine.cluster.nodes_mut().load_process(node, state.process);
                let outcome = self.apply(state, observed, &[], input == Input::Crash);
                self.add_outcome(first, outcome, Witness::default());
            }
        }
        let changes_nothing = |it: &Outcome| {
            it.local == local && it.observed == 0 && it.sent.is_empty() && it.violated.is_none()
        };
        let step = Step {
            outcomes: to_id(first)..to_id(self.outcomes.len()),
            is_ignored: matches!(input, Input::Deliver(_))
                && self.outcomes[first..].iter().all(changes_nothing),
        };
        self.steps.insert((u64::from(local) << 32 | input.code(), clock), step.clone());
        Ok(step)
    }

    /// Adds the outcomes of a handler for every combination of its random choices and every point
    /// at which the node can crash. `input` holds the sender and the value that the handler
    /// receives, and is `None` for a boot.
    fn enumerate_choices(
        &mut self,
        state: &LocalState,
        input: Option<(NodeId, u32)>,
        observed: &[Observed],
        clock: SimTime,
    ) -> Result<(), Abort> {
        let first = self.outcomes.len();
        let node = state.node;
        let mut choices = Vec::new();
        // The outcome for each combination of the choices that are not durations.
        let mut by_other_choices: Memo<Vec<u32>, Outcome> = Memo::default();
        for count in 1.. {
            let (effects, points) = self.call_handler(state, input, &choices, clock)?;
            let is_wide = |point: &ChoicePoint| point.options > MAX_OPTIONS && !point.is_duration;
            if let Some(index) = (choices.len()..points.len()).find(|it| is_wide(&points[*it])) {
                // Code relies on such numbers being distinct, so they depend on the node's state.
                let ChoicePoint { label, options, .. } = points[index];
                let hash =
                    mix(Part::Process.hash(state.process) ^ (index as u64) << 8 ^ node.0 as u64);
                choices.resize(index, 0);
                choices.push(u32::try_from(hash % u64::from(options)).unwrap_or_default());
                self.sampled_choice.get_or_insert(label);
                continue;
            }
            choices.resize(points.len(), 0);
            let last_nonzero = choices.iter().rposition(|choice| *choice != 0);
            let mut witness = Witness {
                choices: choices[..last_nonzero.map_or(0, |index| index + 1)].to_vec(),
                ..Witness::default()
            };
            let Some(effects) = effects else {
                self.engine.cluster.nodes_mut().load_process(node, state.process);
                let mut outcome = self.apply(state.clone(), Vec::new(), &[], false);
                outcome.violated = Some(Violated::Panic);
                self.add_outcome(first, outcome, witness);
                break;
            };
            let mut outcome = self.apply(state.clone(), observed.to_vec(), &effects, false);
            let after = self.states[outcome.local as usize].process;
            let violated = self.engine.cluster.check_saved_step(node, [state.process, after]);
            outcome.violated = violated.map(Violated::Property);
            let other_choices = choices.iter().zip(&points).filter(|(_, point)| !point.is_duration);
            let other_choices = other_choices.map(|(choice, _)| *choice).collect();
            if *by_other_choices.entry(other_choices).or_insert_with(|| outcome.clone()) != outcome
            {
                let duration = points.iter().find(|point| point.is_duration);
                self.sampled_choice = self.sampled_choice.or(duration.map(|point| point.label));
            }
            let armed = effects.iter().filter_map(|effect| match *effect {
                LocalEffect::Arm(timer, duration) => Some((timer, duration)),
                _ => None,
            });
            witness.armed = armed.collect();
            self.add_outcome(first, outcome, witness.clone());
            let is_first_boot = input.is_none() && observed.is_empty();
            let is_observed = input.is_none() || !observed.is_empty();
            for (done, end) in self.crash_points(&effects, is_observed, is_first_boot) {
                self.engine.cluster.nodes_mut().load_process(node, state.process);
                let outcome = self.apply(state.clone(), observed.to_vec(), &effects[..end], true);
                witness.crash_after = Some(done);
                self.add_outcome(first, outcome, witness.clone());
            }
            // With a clock, the search is no proof anyway, and trying long durations would multiply
            // the states.
            let has_next = |(choice, point): (&u32, &ChoicePoint)| {
                choice + 1 < point.options
                    && !is_wide(point)
                    && !(point.is_duration && self.mode.has_clock)
            };
            let Some(last) = choices.iter().zip(&points).rposition(has_next) else {
                break;
            };
            choices.truncate(last + 1);
            choices[last] += 1;
            if count >= MAX_COMBINATIONS {
                let widest =
                    points.iter().max_by_key(|point| point.options).unwrap_or(&points[last]);
                return Err(Abort::Error(ExploreError::TooManyChoices(widest.label)));
            }
        }
        Ok(())
    }

    /// Returns the points at which a node can crash during a step, each as the number of surviving
    /// effects and the number of all effects before it.
    ///
    /// A crash before the first effect equals a crash before the step, unless the start of the step
    /// `is_observed`. A crash after the last effect equals a crash after the step, unless other
    /// nodes have yet to boot.
    fn crash_points(
        &self,
        effects: &[LocalEffect],
        is_observed: bool,
        is_first_boot: bool,
    ) -> Vec<(u32, usize)> {
        if !self.may_crash {
            return Vec::new();
        }
        // As in the timed engine, a crash directly follows a surviving effect, and precedes the
        // probes after it.
        let surviving = (0..effects.len()).filter(|index| effects[*index].survives_crash());
        let mut ends = Vec::from_iter([0].into_iter().chain(surviving.map(|index| index + 1)));
        let hides_probe = |end: &usize| {
            effects[*end..].iter().any(|effect| matches!(effect, LocalEffect::Probe(_)))
        };
        ends.pop_if(|end| !is_first_boot && !hides_probe(end));
        (0..).zip(ends).skip(usize::from(!is_observed)).collect()
    }

    /// Runs a handler. Returns its effects, or `None` if it panicked, and its random choices.
    fn call_handler(
        &mut self,
        state: &LocalState,
        input: Option<(NodeId, u32)>,
        choices: &[u32],
        clock: SimTime,
    ) -> Result<(Option<Vec<LocalEffect>>, Vec<ChoicePoint>), Abort> {
        self.handler_calls += 1;
        let engine = &mut *self.engine;
        let node = state.node;
        engine.cluster.nodes_mut().load_process(node, state.process);
        let input = input.map(|(from, value)| {
            (from, engine.cluster.values_mut().duplicate(self.values[value as usize]))
        });
        let event = match input {
            Some((from, ValueRef::Message(slot))) => {
                ErasedEvent::Message { from, slot, is_last_copy: true }
            }
            Some((_, ValueRef::Timer(slot))) => ErasedEvent::Timer(slot),
            Some((_, ValueRef::Request(slot))) => ErasedEvent::Request(slot),
            _ => ErasedEvent::Boot { incarnation: state.incarnation },
        };
        let context = &mut engine.step;
        context.set_node_and_clock(node, clock);
        context.env.monotonic = LocalTime::default().after(clock.since(state.booted_at));
        let choices = choices.iter().copied().map(ChoiceValue::Option);
        context.env.choices = ChoiceSource::enumerated(choices.collect());
        context.env.host.reads.set(ReadCounts::default());
        // The node's state is loaded again before its next use, so a panic cannot expose a broken
        // state.
        let result = catch_unwind(AssertUnwindSafe(|| engine.cluster.handle(node, event, context)));
        let result = result.map_err(|payload| {
            if payload.is::<HostingError>() {
                resume_unwind(payload);
            }
        });
        context.flush_link_sends();
        let effects = std::mem::take(&mut context.effects);
        let reads = context.env.host.reads.get();
        if !self.mode.has_clock && reads.wall + reads.monotonic > 0 {
            return Err(Abort::NeedsClock);
        }
        let ChoiceSource::Enumerated { points, .. } = &mut context.env.choices else {
            unreachable!("a handler should not replace its source of choices")
        };
        let points = std::mem::take(points);
        Ok((result.is_ok().then(|| self.intern_effects(node, effects)), points))
    }

    fn intern_effects(&mut self, from: NodeId, effects: Vec<ErasedEffect>) -> Vec<LocalEffect> {
        let mut interned = Vec::new();
        let overlay = self.engine.step.env.overlay.clone();
        for effect in effects {
            let Some(value) = effect.value().map(|value| self.intern_value(value)) else {
                continue;
            };
            match effect {
                ErasedEffect::Send(transmission) => {
                    for to in transmission.to.receivers(from, &overlay).iter() {
                        let size = transmission.digest.size.into();
                        let has_channel = to.0 < overlay.nodes()
                            && self.engine.net.model().check_sendable(from, to, size).is_ok();
                        interned.push(if to == from {
                            LocalEffect::SendToSelf(value)
                        } else {
                            LocalEffect::Send(
                                has_channel.then(|| self.intern_message(from, to, value)),
                            )
                        });
                    }
                }
                ErasedEffect::Indicate { .. } => interned.push(LocalEffect::Indicate(value)),
                ErasedEffect::Probe(_) => interned.push(LocalEffect::Probe(value)),
                ErasedEffect::Arm { duration, .. } => {
                    interned.push(LocalEffect::Arm(value, duration))
                }
                ErasedEffect::Disarm { .. } => interned.push(LocalEffect::Disarm(value)),
                ErasedEffect::Persist { .. } => interned.push(LocalEffect::Persist(value)),
                ErasedEffect::Mark(_)
                | ErasedEffect::Gauge(..)
                | ErasedEffect::Sample(..)
                | ErasedEffect::CountSends(_) => (),
            }
        }
        interned
    }

    /// Applies effects to `state` and to the node's current process in the cluster, and then
    /// optionally crashes the node.
    fn apply(
        &mut self,
        mut state: LocalState,
        mut observed: Vec<Observed>,
        effects: &[LocalEffect],
        crashes: bool,
    ) -> Outcome {
        let node = state.node;
        let mut sent = Vec::new();
        for effect in effects {
            match *effect {
                LocalEffect::Send(message) => sent.extend(message),
                LocalEffect::SendToSelf(value) => state.loopback.push(value),
                LocalEffect::Indicate(value) => observed.push(Observed::Indicated(node, value)),
                LocalEffect::Probe(value) => observed.push(Observed::Probed(node, value)),
                LocalEffect::Persist(value) => {
                    let copy =
                        self.engine.cluster.values_mut().duplicate(self.values[value as usize]);
                    self.engine.cluster.apply_write(node, copy.write());
                }
                LocalEffect::Arm(timer, duration) => self.arm(&mut state, timer, duration),
                LocalEffect::Disarm(timer) => state.timers.retain(|(armed, _)| *armed != timer),
            }
        }
        if !state.clients.is_empty() {
            self.update_clients(&mut state.clients, &observed);
        }
        if crashes {
            state.clients.on_crash();
            self.engine.cluster.nodes_mut().rebuild(node, self.engine.processes.version(node));
            state.status = Status::Down;
            state.timers = Vec::new();
            state.loopback = Vec::new();
            observed.push(Observed::Crashed(node));
        }
        state.process = self.intern_process(node);
        let local = self.intern_state(state);
        let hashes = sent.iter().map(|message| Part::Message.hash(*message));
        Outcome {
            hash: hashes.fold(Part::Local.hash(local), u64::wrapping_add),
            local,
            sent,
            observed: to_id(self.observations.insert_full(observed).0),
            violated: None,
            crashes,
        }
    }

    fn update_clients(&self, clients: &mut Clients, observed: &[Observed]) {
        let value = |id: u32| self.values[id as usize];
        for observation in observed {
            let erased = match *observation {
                Observed::Requested(node, id) => {
                    ErasedObservation::Requested(node, value(id).request())
                }
                Observed::Indicated(node, id) => {
                    ErasedObservation::Indicated(node, value(id).indication())
                }
                Observed::Probed(..) | Observed::Crashed(_) | Observed::Recovered(_) => continue,
            };
            if let Some(correlation) = self.engine.cluster.values().correlate(erased) {
                clients.correlate(correlation);
            }
        }
    }

    fn arm(&self, state: &mut LocalState, timer: u32, duration: SimDuration) {
        let duration = if self.mode.has_clock { duration } else { SimDuration::ZERO };
        match state.timers.binary_search_by_key(&timer, |(armed, _)| *armed) {
            Ok(index) => state.timers[index].1 = duration,
            Err(index) => state.timers.insert(index, (timer, duration)),
        }
    }

    /// Adds an outcome, unless it equals one of the outcomes from index `first` on.
    fn add_outcome(&mut self, first: usize, outcome: Outcome, witness: Witness) {
        if !self.outcomes[first..].contains(&outcome) {
            self.memory += 2 * BYTES_PER_ENTRY;
            self.outcomes.push(outcome);
            self.witnesses.push(witness);
        }
    }

    /// Takes ownership of a value and returns its ID.
    fn intern_value(&mut self, value: ValueRef) -> u32 {
        let encoding = self.engine.cluster.values().get(value).encode();
        let bytes = BYTES_PER_ENTRY + (1 + BYTES_PER_HASHED_BYTE) * encoding.len() as u64;
        let (index, is_new) =
            self.encodings.insert_full((std::mem::discriminant(&value), encoding));
        if is_new {
            self.memory += bytes;
            self.values.push(value);
        } else {
            self.engine.cluster.values_mut().free(value);
        }
        to_id(index)
    }

    fn intern_message(&mut self, from: NodeId, to: NodeId, value: u32) -> u32 {
        assert!(
            self.messages.len().max(self.values.len()) < 1 << 29,
            "the ID of an input should fit in 29 bits"
        );
        to_id(self.messages.insert_full(Message { from, to, value }).0)
    }

    fn intern_state(&mut self, state: LocalState) -> u32 {
        let (index, is_new) = self.states.insert_full(state);
        self.memory += u64::from(is_new) * BYTES_PER_ENTRY;
        to_id(index)
    }

    /// Returns the ID of a saved process that equals the node's current program and disk.
    fn intern_process(&mut self, node: NodeId) -> u32 {
        let cluster = &mut self.engine.cluster;
        let mut hasher = foldhash::fast::FixedState::default().build_hasher();
        cluster.nodes().hash_process(node, &mut hasher);
        // Two versions can have equal states, because a protocol need not compare its settings.
        hasher.write_usize(self.engine.processes.version(node).0);
        let candidates = self.processes.entry(hasher.finish()).or_default();
        if let Some(saved) =
            candidates.iter().find(|saved| cluster.nodes().equals_saved_process(node, **saved))
        {
            return *saved;
        }
        self.memory += BYTES_PER_ENTRY + BYTES_PER_HASHED_BYTE * cluster.nodes().state_bytes(node);
        let saved = cluster.nodes_mut().save_process(node);
        candidates.push(saved);
        saved
    }
}
