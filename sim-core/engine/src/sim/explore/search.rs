//! The breadth-first search.

use std::ops::ControlFlow;

use kernel::random::mix;

use super::counterexample::{Path, counterexample};
use super::cycles::StateGraph;
use super::local::{Locals, Status};
use super::transitions::{State, System, Transition};
use super::{
    Abort, Bounds, CounterexampleEnd, Exploration, ExplorationEnd, ExplorationProgress, Mode, Part,
    Start, Violated, to_id,
};
use crate::sim::engine::AnyEngine;
use crate::sim::ids::node_id;

/// The number of states that are expanded between two progress reports.
const REPORT_INTERVAL: usize = 256;

/// The number of consecutive loopbacks that add no depth. Without a limit, a node that keeps sending
/// messages to itself would hide all other steps.
const FREE_LOOPBACKS: u32 = 16;

/// Maximum number of the states of nodes that the result of a stopped search contains.
const SAMPLED_STATES: usize = 500;

/// A set of fingerprints, as a table with linear probing. A lookup costs one cache miss, where a
/// general-purpose hash set needs two, and the misses of several lookups can overlap.
struct Fingerprints {
    /// The length is a power of two. Zero marks an empty slot.
    slots: Vec<u64>,
    len: usize,
}

impl Default for Fingerprints {
    fn default() -> Fingerprints {
        Fingerprints { slots: vec![0; 1024], len: 0 }
    }
}

impl Fingerprints {
    #[inline]
    #[expect(clippy::cast_possible_truncation, reason = "the index uses only the low bits")]
    fn first_index(&self, fingerprint: u64) -> usize {
        fingerprint.rotate_left(32) as usize & (self.slots.len() - 1)
    }

    /// Loads the slots of the targets of some transitions into the CPU cache.
    #[inline]
    fn prefetch(&self, transitions: &[Transition]) {
        let slots = transitions.iter().map(|it| self.slots[self.first_index(it.fingerprint)]);
        std::hint::black_box(slots.fold(0, |checksum, slot| checksum ^ slot));
    }

    /// Adds a fingerprint, and returns whether it is new.
    #[inline]
    fn insert(&mut self, fingerprint: u64) -> bool {
        let fingerprint = fingerprint.max(1);
        let mut index = self.first_index(fingerprint);
        while self.slots[index] != 0 {
            if self.slots[index] == fingerprint {
                return false;
            }
            index = (index + 1) & (self.slots.len() - 1);
        }
        self.slots[index] = fingerprint;
        self.len += 1;
        if self.len > self.capacity() {
            self.grow();
        }
        true
    }

    fn capacity(&self) -> usize {
        self.slots.len() / 4 * 3
    }

    #[cold]
    fn grow(&mut self) {
        let larger = Fingerprints { slots: vec![0; 2 * self.slots.len()], len: 0 };
        for fingerprint in std::mem::replace(self, larger).slots {
            if fingerprint != 0 {
                self.insert(fingerprint);
            }
        }
    }

    /// Returns the memory use in bytes. While the table grows, both it and one of twice its size
    /// are allocated.
    fn memory(&self) -> u64 {
        let is_about_to_grow = self.len + 64 * REPORT_INTERVAL > self.capacity();
        size_of_val(&self.slots[..]) as u64 * if is_about_to_grow { 3 } else { 1 }
    }
}

/// The transition through which a state was first reached: the number of its source state, and its
/// index among the transitions from that state.
#[derive(Clone, Copy)]
struct Parent {
    state: u32,
    transition: u32,
}

pub(super) struct Search<'e, 's> {
    system: System<'e, 's>,
    visited: Fingerprints,
    /// The combinations of processes for which the invariants have been checked, if there are any
    /// invariants.
    checked_processes: Option<Fingerprints>,
    /// The parent of each state, in the order of their discovery.
    parents: Vec<Parent>,
    /// The transitions between the states, if a checker has obligations.
    graph: Option<StateGraph>,
    expanded: usize,
    booting_states: usize,
    /// The greatest number of words that the frontier has held.
    peak_frontier: usize,
    depth: u32,
    transitions: u64,
    quiescent_states: u64,
}

impl<'e, 's> Search<'e, 's> {
    pub(super) fn run(
        engine: &'e mut AnyEngine<'s>,
        start: &Start,
        bounds: Bounds,
        mode: Mode,
        report: &mut dyn FnMut(ExplorationProgress) -> ControlFlow<()>,
    ) -> Result<Exploration, Abort> {
        let has_invariants = engine.cluster.checkers().has_state_invariants();
        let locals = Locals::new(engine, mode, bounds.crashes > 0);
        let (system, initial, violated) = System::new(locals, start, bounds, mode)?;
        let fingerprint = system.fingerprint(system.state(&initial));
        let mut search = Search {
            system,
            visited: Fingerprints::default(),
            checked_processes: has_invariants.then(Fingerprints::default),
            parents: vec![Parent { state: 0, transition: 0 }],
            graph: mode.has_obligations.then(|| StateGraph::new(fingerprint)),
            expanded: 0,
            booting_states: 0,
            peak_frontier: 0,
            depth: 0,
            transitions: 0,
            quiescent_states: 0,
        };
        let result = match violated {
            Some(property) => {
                ControlFlow::Break(Some(search.path(Violated::Property(property), 0)))
            }
            None => search.visit_all(&initial, report)?,
        };
        let end = match result {
            ControlFlow::Continue(()) => ExplorationEnd::Complete,
            ControlFlow::Break(None) => ExplorationEnd::Stopped,
            ControlFlow::Break(Some(path)) => {
                ExplorationEnd::Violated(counterexample(&mut search.system, start, initial, &path)?)
            }
        };
        let sampled_states = match end {
            ExplorationEnd::Stopped => search.system.locals.sample_states(SAMPLED_STATES),
            ExplorationEnd::Complete | ExplorationEnd::Violated(_) => Vec::new(),
        };
        Ok(Exploration {
            end,
            progress: search.progress(),
            transitions: search.transitions,
            quiescent_states: search.quiescent_states,
            reached_timer_bound: search.system.reached_timer_bound,
            has_loopbacks: search.system.has_loopbacks,
            is_reduced: mode.is_reduced,
            reads_clock: mode.has_clock,
            sampled_choice: search.system.locals.sampled_choice,
            sampled_states,
            coverage: search.system.observers.coverage,
        })
    }

    /// Visits the states level by level. Breaks with the path to a violation, or with `None` if
    /// `report` stops the search.
    fn visit_all(
        &mut self,
        initial: &[u32],
        report: &mut dyn FnMut(ExplorationProgress) -> ControlFlow<()>,
    ) -> Result<ControlFlow<Option<Path>>, Abort> {
        self.visited.insert(self.system.fingerprint(self.system.state(initial)));
        // In a level, each state is preceded by its length.
        let mut level = [&[to_id(initial.len())], initial].concat();
        let mut next = Vec::new();
        let mut transitions = Vec::new();
        loop {
            let mut rest = &level[..];
            let mut is_booting = false;
            while let Some((&length, tail)) = rest.split_first() {
                let state = self.system.state(&tail[..length as usize]);
                rest = &tail[length as usize..];
                self.peak_frontier = self.peak_frontier.max(level.len() + next.len());
                if self.should_stop(self.expanded, report) {
                    return Ok(ControlFlow::Break(None));
                }
                is_booting = self.system.next_to_boot(state).is_some();
                self.booting_states += usize::from(is_booting);
                if let Some(path) = self.expand(state, &mut transitions, &mut next)? {
                    return Ok(ControlFlow::Break(Some(path)));
                }
                self.expanded += 1;
            }
            if next.is_empty() {
                return Ok(self.check_cycles(report));
            }
            level.clear();
            std::mem::swap(&mut level, &mut next);
            if let end @ ControlFlow::Break(_) = self.add_loopback_states(&mut level, report)? {
                return Ok(end);
            }
            self.depth += u32::from(!is_booting);
        }
    }

    /// Appends the new states that loopbacks lead to from those of a `level`, none of which has been
    /// expanded. The states thus stay in the order of their numbers.
    fn add_loopback_states(
        &mut self,
        level: &mut Vec<u32>,
        report: &mut dyn FnMut(ExplorationProgress) -> ControlFlow<()>,
    ) -> Result<ControlFlow<Option<Path>>, Abort> {
        let mut number = self.expanded;
        let mut start = 0;
        let mut added = Vec::new();
        let mut free: Vec<u32> = Vec::new();
        let mut transitions = Vec::new();
        for _ in 0..FREE_LOOPBACKS {
            let mut rest = &level[start..];
            while let Some((&length, tail)) = rest.split_first() {
                let state = self.system.state(&tail[..length as usize]);
                rest = &tail[length as usize..];
                self.peak_frontier = self.peak_frontier.max(level.len() + 2 * added.len());
                if self.should_stop(number, report) {
                    return Ok(ControlFlow::Break(None));
                }
                self.system.expand_loopbacks(state, &mut transitions)?;
                let numbered = (0..).zip(&transitions);
                free.clear();
                free.extend(
                    numbered
                        .filter(|(_, step)| self.system.is_free(step, &transitions))
                        .map(|(index, _)| index),
                );
                let loopbacks = free.iter().map(|index| (*index, &transitions[*index as usize]));
                if let Some(path) = self.follow(number, state, loopbacks, &mut added) {
                    return Ok(ControlFlow::Break(Some(path)));
                }
                number += 1;
            }
            start = level.len();
            level.append(&mut added);
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Reports the progress if that is due at the state with this number.
    #[inline]
    fn should_stop(
        &self,
        number: usize,
        report: &mut dyn FnMut(ExplorationProgress) -> ControlFlow<()>,
    ) -> bool {
        let is_full = self.parents.len() > u32::MAX as usize / 2;
        number.is_multiple_of(REPORT_INTERVAL) && (is_full || report(self.progress()).is_break())
    }

    /// Checks a state and its transitions, and appends its new successors to `next`.
    #[inline]
    fn expand(
        &mut self,
        state: State<'_>,
        transitions: &mut Vec<Transition>,
        next: &mut Vec<u32>,
    ) -> Result<Option<Path>, Abort> {
        if self.system.expand(state, transitions)? {
            self.quiescent_states += 1;
            if let Some(property) = self.system.observers.check_quiescent(state.checkers) {
                let path = self.path(Violated::Property(property), self.expanded);
                return Ok(Some(Path { ending: CounterexampleEnd::Quiescence, ..path }));
            }
        }
        self.visited.prefetch(transitions);
        self.transitions += transitions.len() as u64;
        if let Some(path) = self.follow(self.expanded, state, (0..).zip(transitions.iter()), next) {
            return Ok(Some(path));
        }
        if let Some(graph) = &mut self.graph {
            graph.add(&self.system, state, transitions);
        }
        Ok(None)
    }

    /// Checks some transitions of the state with this number, each with its index, and appends
    /// their new targets to `next`. Returns the path to a violation, if there is one.
    #[inline]
    fn follow<'t>(
        &mut self,
        number: usize,
        state: State<'_>,
        transitions: impl Iterator<Item = (u32, &'t Transition)>,
        next: &mut Vec<u32>,
    ) -> Option<Path> {
        for (index, transition) in transitions {
            let mut violated = transition.violated;
            if violated.is_none() && self.visited.insert(transition.fingerprint) {
                self.parents.push(Parent { state: to_id(number), transition: index });
                if let Some(graph) = &mut self.graph {
                    graph.discover(transition.fingerprint);
                }
                let start = next.len();
                next.push(0);
                self.system.write_successor(state, transition, next);
                next[start] = to_id(next.len() - start - 1);
                violated =
                    self.check_invariants(self.system.state(&next[start + 1..]), transition.node);
            }
            if let Some(violated) = violated {
                let mut path = self.path(violated, number);
                path.transitions.push(index);
                return Some(path);
            }
        }
        None
    }

    /// Checks the infinite executions, after all states have been expanded. Breaks with the path to
    /// a livelock, or with `None` if `report` stops the search.
    fn check_cycles(
        &mut self,
        report: &mut dyn FnMut(ExplorationProgress) -> ControlFlow<()>,
    ) -> ControlFlow<Option<Path>> {
        let Some(graph) = &mut self.graph else {
            return ControlFlow::Continue(());
        };
        if !graph.find_candidates() {
            return ControlFlow::Continue(());
        }
        // The candidates increase the estimate of the memory.
        if report(self.progress()).is_break() {
            return ControlFlow::Break(None);
        }
        let observers = &mut self.system.observers;
        let Some(livelock) = self.graph.as_ref().and_then(|it| it.check_cycles(observers)) else {
            return ControlFlow::Continue(());
        };
        ControlFlow::Break(Some(Path {
            violated: Violated::Property(livelock.property),
            transitions: self.transitions_to(livelock.state as usize),
            ending: CounterexampleEnd::Livelock,
        }))
    }

    /// Checks the invariants after a step of the node at index `changed`.
    #[inline]
    fn check_invariants(&mut self, state: State<'_>, changed: usize) -> Option<Violated> {
        let checked = self.checked_processes.as_mut()?;
        let locals = &mut self.system.locals;
        let processes = state.locals.iter().map(|id| {
            let local = &locals.states[*id as usize];
            (local.process, local.status != Status::Down)
        });
        let hash = |hash: u64, (process, is_up): (u32, bool)| {
            mix(hash ^ Part::Process.hash(process) ^ u64::from(is_up))
        };
        if !checked.insert(processes.clone().fold(0, hash)) {
            return None;
        }
        let processes: Vec<_> = processes.collect();
        let violated = locals.engine.cluster.check_saved_state(node_id(changed), &processes);
        violated.map(Violated::Property)
    }

    /// Returns the path to the state with this number.
    fn path(&self, violated: Violated, state: usize) -> Path {
        let transitions = self.transitions_to(state);
        Path { violated, transitions, ending: CounterexampleEnd::Violation }
    }

    /// Returns the transitions that first led to the state with this number.
    fn transitions_to(&self, mut state: usize) -> Vec<u32> {
        let mut transitions = Vec::new();
        while state > 0 {
            transitions.push(self.parents[state].transition);
            state = self.parents[state].state as usize;
        }
        transitions.reverse();
        transitions
    }

    fn progress(&self) -> ExplorationProgress {
        let tables = [Some(&self.visited), self.checked_processes.as_ref()].into_iter().flatten();
        let lists = size_of_val(&self.parents[..]) + self.peak_frontier * size_of::<u32>();
        ExplorationProgress {
            states: (self.parents.len() - self.booting_states) as u64,
            depth: self.depth,
            handler_calls: self.system.locals.handler_calls,
            frontier: (self.parents.len() - self.expanded) as u64,
            memory: tables.map(Fingerprints::memory).sum::<u64>()
                + lists as u64
                + self.graph.as_ref().map_or(0, StateGraph::memory)
                + self.system.locals.memory,
        }
    }
}
