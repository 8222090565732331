//! Global states and the transitions between them.

use kernel::random::mix;
use kernel::time::SimTime;

use super::budgets::Budgets;
use super::local::{Input, Locals, Status, Step};
use super::observers::{CheckerStep, Observers};
use super::{Abort, Bounds, Interner, Loopbacks, Mode, Part, Start, Violated, to_id};

/// The number of words that precede the local states: the IDs of the [`Shared`] part and of the
/// checkers.
const HEADER: usize = 2;

/// The part of a global state that belongs to no node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Shared {
    remaining: Bounds,
    /// The reading of all clocks. It advances when a timer fires, by the duration of that timer, so
    /// that the order of firings does not matter.
    clock: SimTime,
}

/// A global state: the header, one local state per node, and the messages in flight. The messages
/// are sorted by ID, or by channel and then in send order if the channels are FIFO.
#[derive(Clone, Copy)]
pub(super) struct State<'w> {
    shared: u32,
    pub(super) checkers: u32,
    pub(super) locals: &'w [u32],
    pub(super) in_flight: &'w [u32],
}

/// A step from one global state to another.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transition {
    pub(super) fingerprint: u64,
    pub(super) node: usize,
    pub(super) input: Input,
    pub(super) outcome: u32,
    shared: u32,
    checkers: u32,
    /// The position of the message that leaves the network. It is `None` for the delivery of a
    /// duplicate.
    pub(super) removed: Option<u32>,
    pub(super) violated: Option<Violated>,
}

/// The transition relation.
pub(super) struct System<'e, 's> {
    pub(super) locals: Locals<'e, 's>,
    pub(super) observers: Observers,
    shared: Interner<Shared>,
    budgets: Budgets,
    nodes: usize,
    is_fifo: bool,
    is_reduced: bool,
    loopbacks: Loopbacks,
    pub(super) reached_timer_bound: bool,
    pub(super) has_loopbacks: bool,
    scratch: Vec<u32>,
}

/// The source state of the transitions that are being generated.
#[derive(Clone, Copy)]
struct Source<'w> {
    state: State<'w>,
    fingerprint: u64,
    shared: Shared,
}

impl<'e, 's> System<'e, 's> {
    /// Returns the system, its initial state, and the property that this state violates, if any.
    pub(super) fn new(
        mut locals: Locals<'e, 's>,
        start: &Start,
        bounds: Bounds,
        mode: Mode,
    ) -> Result<(Self, Vec<u32>, Option<u32>), Abort> {
        let (states, in_flight) = locals.initial(start);
        let (observers, checkers) = Observers::new(&mut locals, start, mode, bounds.restarts > 0)?;
        let down = down_nodes(&locals, &states);
        let system = System {
            locals,
            observers,
            shared: Interner::from_iter([Shared { remaining: bounds, clock: start.at }]),
            budgets: Budgets::new(&start.budgets, bounds.essential_nodes, down),
            nodes: states.len(),
            is_fifo: start.is_fifo,
            is_reduced: mode.is_reduced,
            loopbacks: mode.loopbacks,
            reached_timer_bound: false,
            has_loopbacks: false,
            scratch: Vec::new(),
        };
        let mut words = [&[0, checkers.unwrap_or(0)][..], &states].concat();
        for message in in_flight {
            system.insert_message(&mut words, HEADER + system.nodes, message);
        }
        Ok((system, words, checkers.err()))
    }

    #[inline]
    pub(super) fn state<'w>(&self, words: &'w [u32]) -> State<'w> {
        let (locals, in_flight) = words[HEADER..].split_at(self.nodes);
        State { shared: words[0], checkers: words[1], locals, in_flight }
    }

    /// Returns the first node that has not booted yet. Nodes boot in order, before all other steps.
    #[inline]
    pub(super) fn next_to_boot(&self, state: State<'_>) -> Option<usize> {
        let has_not_booted =
            |local: &u32| self.locals.states[*local as usize].status == Status::NotBooted;
        state.locals.last().filter(|last| has_not_booted(last))?;
        state.locals.iter().position(has_not_booted)
    }

    pub(super) fn fingerprint(&self, state: State<'_>) -> u64 {
        let header =
            Part::Shared.hash(state.shared).wrapping_add(Part::Checkers.hash(state.checkers));
        let locals = state.locals.iter().map(|local| Part::Local.hash(*local));
        let messages = state.in_flight.iter().map(|message| Part::Message.hash(*message));
        let messages = if self.is_fifo {
            messages.fold(0, |earlier, hash| mix(earlier ^ hash))
        } else {
            messages.fold(0, u64::wrapping_add)
        };
        locals.fold(header.wrapping_add(messages), u64::wrapping_add)
    }

    /// Replaces the contents of `out` with the transitions from a state. Returns whether the state
    /// is quiescent, which it can be with messages in flight whose senders are down.
    pub(super) fn expand(
        &mut self,
        state: State<'_>,
        out: &mut Vec<Transition>,
    ) -> Result<bool, Abort> {
        out.clear();
        let shared = self.shared[state.shared as usize];
        let source = Source { state, fingerprint: self.fingerprint(state), shared };
        if let Some(node) = self.next_to_boot(state) {
            self.add(source, (node, Input::Boot), None, shared, out)?;
            return Ok(false);
        }
        let has_loopbacks = self.add_loopbacks(source, out)?;
        if has_loopbacks && self.loopbacks == Loopbacks::Immediate {
            return Ok(false);
        }
        let remaining = shared.remaining;
        let spend = |budget: fn(&mut Bounds) -> &mut u8| {
            let mut next = shared;
            let budget = budget(&mut next.remaining);
            *budget = budget.checked_sub(1)?;
            Some(next)
        };
        let mut is_quiescent = !has_loopbacks;
        let mut is_down = 0_u64;
        for (node, &id) in state.locals.iter().enumerate() {
            let local = &self.locals.states[id as usize];
            let status = local.status;
            let timers = local.timers.len();
            if local.remaining_requests > 0 {
                is_quiescent = false;
                self.add(source, (node, Input::Request(None)), None, shared, out)?;
            }
            for group in (0..to_id(self.locals.groups.len())).map(Some) {
                if self.locals.next_request(&self.locals.states[id as usize], group).is_some() {
                    is_quiescent = false;
                    self.add(source, (node, Input::Request(group)), None, shared, out)?;
                }
            }
            for index in 0..timers {
                is_quiescent = false;
                let Some(mut next) = spend(|it| &mut it.timers) else {
                    self.reached_timer_bound = true;
                    break;
                };
                let (timer, duration) = self.locals.states[id as usize].timers[index];
                next.clock = next.clock.after(duration);
                self.add(source, (node, Input::Timer(timer)), None, next, out)?;
            }
            is_down |= u64::from(status == Status::Down) << node;
        }
        let is_gone = if remaining.restarts == 0 { is_down } else { 0 };
        let mut previous = None;
        for (position, &id) in (0..).zip(state.in_flight) {
            let message = self.locals.messages[id as usize];
            // Equal messages are interchangeable, and a FIFO channel delivers only its first
            // message.
            let class = (message.from, message.to, if self.is_fifo { 0 } else { id });
            let node = message.to.index();
            let is_first = previous.replace(class) != Some(class);
            if is_gone >> node & 1 == 1 {
                continue;
            }
            // A crash can lose the sender's messages. Never delivering one has the same effect,
            // unless the sender restarts. A FIFO channel can lose only a suffix.
            let is_orphan = is_down >> message.from.0 & 1 == 1;
            if is_orphan && remaining.restarts > 0 && (self.is_fifo || !self.is_reduced) {
                let next = state
                    .in_flight
                    .get(position as usize + 1)
                    .map(|it| self.locals.messages[*it as usize]);
                let is_last = next.is_none_or(|it| (it.from, it.to) != (message.from, message.to));
                if self.is_fifo && is_last || !self.is_fifo && is_first {
                    self.add(source, (node, Input::Lose(id)), Some(position), shared, out)?;
                }
            }
            if !is_first {
                continue;
            }
            let delivery = (node, Input::Deliver(id));
            let step = self.locals.step(state.locals[node], delivery.1, shared.clock)?;
            if step.is_ignored && self.is_reduced {
                continue;
            }
            is_quiescent &= is_orphan;
            self.add_outcomes(source, delivery, &step, Some(position), shared, out)?;
            if let Some(next) = spend(|it| &mut it.duplicates)
                && !step.is_ignored
            {
                self.add_outcomes(source, delivery, &step, None, next, out)?;
            }
            // With the reduction, a message that is never delivered stands for a lost one.
            if let Some(next) = spend(|it| &mut it.losses)
                && !self.is_reduced
            {
                self.add(source, (node, Input::Lose(id)), Some(position), next, out)?;
            }
        }
        if remaining.crashes > 0 || remaining.restarts > 0 {
            for (node, &id) in state.locals.iter().enumerate() {
                if self.locals.states[id as usize].status == Status::Up {
                    self.add(source, (node, Input::Crash), None, shared, out)?;
                } else if let Some(next) = spend(|it| &mut it.restarts)
                    && self.can_recover(is_down & !(1 << node), next)
                {
                    self.add(source, (node, Input::Restart), None, next, out)?;
                }
            }
        }
        Ok(is_quiescent && self.budgets.excess(is_down) == 0)
    }

    /// Replaces the contents of `out` with those first transitions of [`System::expand`] that include
    /// the deliveries of all loopbacks.
    pub(super) fn expand_loopbacks(
        &mut self,
        state: State<'_>,
        out: &mut Vec<Transition>,
    ) -> Result<(), Abort> {
        out.clear();
        let has_loopback = |id: &u32| !self.locals.states[*id as usize].loopback.is_empty();
        if state.locals.iter().any(has_loopback) && self.next_to_boot(state).is_none() {
            let shared = self.shared[state.shared as usize];
            self.add_loopbacks(
                Source { state, fingerprint: self.fingerprint(state), shared },
                out,
            )?;
        }
        Ok(())
    }

    /// Returns whether one of `all` transitions of a state is a loopback that adds no depth. One with
    /// a random result does, because a series of those would multiply the states of one level.
    pub(super) fn is_free(&self, transition: &Transition, all: &[Transition]) -> bool {
        let is_result = |other: &&Transition| {
            (other.node, other.input) == (transition.node, Input::Loopback)
                && !self.locals.outcomes[other.outcome as usize].crashes
        };
        transition.input == Input::Loopback && all.iter().filter(is_result).count() <= 1
    }

    /// Adds the deliveries of the messages from nodes to themselves, and returns whether there are
    /// any. If they are immediate, also adds the crashes that lose them.
    fn add_loopbacks(
        &mut self,
        source: Source<'_>,
        out: &mut Vec<Transition>,
    ) -> Result<bool, Abort> {
        let mut has_loopbacks = false;
        for (node, &id) in source.state.locals.iter().enumerate() {
            if self.locals.states[id as usize].loopback.is_empty() {
                continue;
            }
            has_loopbacks = true;
            self.add(source, (node, Input::Loopback), None, source.shared, out)?;
            if self.loopbacks == Loopbacks::Immediate && source.shared.remaining.crashes > 0 {
                self.add(source, (node, Input::Crash), None, source.shared, out)?;
            }
        }
        self.has_loopbacks |= has_loopbacks;
        Ok(has_loopbacks)
    }

    /// Returns whether a transition needs a fault or a restart, or delivers a message that a crash
    /// may have lost. A system cannot rely on such a step to make progress.
    pub(super) fn is_optional(&self, state: State<'_>, transition: &Transition) -> bool {
        let is_optional_input = match transition.input {
            Input::Boot | Input::Request(_) | Input::Timer(_) | Input::Loopback => false,
            Input::Lose(_) | Input::Crash => true,
            Input::Restart => {
                let down = down_nodes(&self.locals, state.locals);
                self.budgets.excess(down) == self.budgets.excess(down & !(1 << transition.node))
            }
            Input::Deliver(id) => {
                let sender = state.locals[self.locals.messages[id as usize].from.index()];
                let is_duplicate = transition.removed.is_none();
                is_duplicate || self.locals.states[sender as usize].status == Status::Down
            }
        };
        is_optional_input || self.locals.outcomes[transition.outcome as usize].crashes
    }

    /// Returns whether the remaining restarts suffice to bring the `down` nodes within the budgets.
    fn can_recover(&self, down: u64, shared: Shared) -> bool {
        self.budgets.excess(down) <= shared.remaining.restarts.into()
    }

    fn may_crash(&self, state: State<'_>, node: usize, shared: Shared) -> bool {
        self.budgets.is_empty()
            || self.can_recover(down_nodes(&self.locals, state.locals) | 1 << node, shared)
    }

    /// Returns whether a timer is armed, even if the bound keeps it from firing.
    pub(super) fn has_timer(&self, state: State<'_>) -> bool {
        state.locals.iter().any(|id| !self.locals.states[*id as usize].timers.is_empty())
    }

    /// Adds the transitions of a local step. `shared` already accounts for the step's input.
    fn add(
        &mut self,
        source: Source<'_>,
        (node, input): (usize, Input),
        removed: Option<u32>,
        shared: Shared,
        out: &mut Vec<Transition>,
    ) -> Result<(), Abort> {
        let step = self.locals.step(source.state.locals[node], input, shared.clock)?;
        self.add_outcomes(source, (node, input), &step, removed, shared, out)
    }

    #[inline(always)]
    fn add_outcomes(
        &mut self,
        Source { state, fingerprint, shared: previous }: Source<'_>,
        (node, input): (usize, Input),
        step: &Step,
        removed: Option<u32>,
        shared: Shared,
        out: &mut Vec<Transition>,
    ) -> Result<(), Abort> {
        let taken =
            removed.map_or(0, |position| Part::Message.hash(state.in_flight[position as usize]));
        let unchanged =
            fingerprint.wrapping_sub(taken).wrapping_sub(Part::Local.hash(state.locals[node]));
        for index in step.outcomes.clone() {
            let outcome = &self.locals.outcomes[index as usize];
            let observed = outcome.observed;
            let mut violated = outcome.violated;
            let mut next = shared;
            let Some(crashes) = next.remaining.crashes.checked_sub(outcome.crashes.into()) else {
                continue;
            };
            if outcome.crashes && !self.may_crash(state, node, shared) {
                continue;
            }
            next.remaining.crashes = crashes;
            let mut fingerprint = unchanged.wrapping_add(outcome.hash);
            let mut replace = |part: Part, old: u32, new: u32| {
                if old != new {
                    fingerprint =
                        fingerprint.wrapping_sub(part.hash(old)).wrapping_add(part.hash(new));
                }
            };
            let shared = if next == previous {
                state.shared
            } else {
                to_id(self.shared.insert_full(next).0)
            };
            replace(Part::Shared, state.shared, shared);
            let checkers: CheckerStep =
                self.observers.step(&mut self.locals, state.checkers, observed)?;
            violated = checkers.err().map(Violated::Property).or(violated);
            let checkers = checkers.unwrap_or(state.checkers);
            replace(Part::Checkers, state.checkers, checkers);
            let mut transition = Transition {
                fingerprint,
                node,
                input,
                outcome: index,
                shared,
                checkers,
                removed,
                violated,
            };
            // The order of the messages matters on FIFO channels, so their hashes cannot simply be
            // added.
            if self.is_fifo {
                let mut words = std::mem::take(&mut self.scratch);
                words.clear();
                self.write_successor(state, &transition, &mut words);
                transition.fingerprint = self.fingerprint(self.state(&words));
                self.scratch = words;
            }
            out.push(transition);
        }
        Ok(())
    }

    /// Appends the target state of a transition to `words`.
    #[inline]
    pub(super) fn write_successor(
        &self,
        state: State<'_>,
        transition: &Transition,
        words: &mut Vec<u32>,
    ) {
        let outcome = &self.locals.outcomes[transition.outcome as usize];
        words.extend([transition.shared, transition.checkers]);
        let first_local = words.len();
        words.extend_from_slice(state.locals);
        words[first_local + transition.node] = outcome.local;
        let first_message = words.len();
        words.extend_from_slice(state.in_flight);
        if let Some(position) = transition.removed {
            words.remove(first_message + position as usize);
        }
        for message in &outcome.sent {
            self.insert_message(words, first_message, *message);
        }
    }

    /// Inserts a message into the sorted messages at the end of `words`, which start at index
    /// `first`.
    #[inline]
    fn insert_message(&self, words: &mut Vec<u32>, first: usize, message: u32) {
        let channel = |id: u32| {
            let message = self.locals.messages[id as usize];
            (message.to, message.from)
        };
        let position = words[first..].partition_point(|other| {
            if self.is_fifo { channel(*other) <= channel(message) } else { *other <= message }
        });
        words.insert(first + position, message);
    }
}

/// Returns one bit for each node that is down, given the ID of each local state.
fn down_nodes(locals: &Locals<'_, '_>, states: &[u32]) -> u64 {
    let is_down = |id: &u32| locals.states[*id as usize].status == Status::Down;
    (0..).zip(states).fold(0, |bits, (node, id)| bits | u64::from(is_down(id)) << node)
}
