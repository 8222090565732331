//! Finds the cycles of states on which an obligation is open.
//!
//! The graph omits the optional transitions, such as crashes, so they are no way out of a cycle.
//! None of them is on a cycle either, because each one uses up a bound or a message of a crashed
//! node.

use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, NodeIndex};

use super::observers::Observers;
use super::transitions::{State, System, Transition};
use super::{Memo, to_id};

/// Estimated bytes per state and per transition while the strongly connected components are
/// computed.
const COMPONENT_BYTES_PER_STATE: usize = 96;
const COMPONENT_BYTES_PER_TRANSITION: usize = 24;

/// The states of a search, numbered in the order of their discovery, and the transitions between
/// them that are not optional.
pub(super) struct StateGraph {
    /// The number of each state, by fingerprint.
    numbers: Memo<u64, u32>,
    states: Vec<ExpandedState>,
    /// The targets of the transitions, ordered by their sources.
    targets: Vec<u32>,
    /// The states that are on a cycle or reachable from one, in ascending order.
    candidates: Vec<u32>,
    /// The estimated bytes that [`StateGraph::check_cycles`] allocates.
    component_bytes: usize,
}

struct ExpandedState {
    /// The index of the state's first transition in [`StateGraph::targets`].
    first_target: usize,
    checkers: u32,
    has_timer: bool,
}

/// A set of states that cannot be left, and in all of which a property has an open obligation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Livelock {
    /// The number of the first of these states.
    pub(super) state: u32,
    pub(super) property: u32,
}

impl StateGraph {
    /// Creates a graph whose initial state has this fingerprint.
    pub(super) fn new(fingerprint: u64) -> StateGraph {
        StateGraph {
            numbers: Memo::from_iter([(fingerprint, 0)]),
            states: Vec::new(),
            targets: Vec::new(),
            candidates: Vec::new(),
            component_bytes: 0,
        }
    }

    /// Gives the next number to the state with this fingerprint.
    pub(super) fn discover(&mut self, fingerprint: u64) {
        self.numbers.insert(fingerprint, to_id(self.numbers.len()));
    }

    /// Adds the next state in the order of discovery, with all of its transitions. Their targets
    /// must have been discovered.
    #[inline(never)]
    pub(super) fn add(
        &mut self,
        system: &System<'_, '_>,
        state: State<'_>,
        transitions: &[Transition],
    ) {
        self.states.push(ExpandedState {
            first_target: self.targets.len(),
            checkers: state.checkers,
            has_timer: system.has_timer(state),
        });
        let required = transitions.iter().filter(|step| !system.is_optional(state, step));
        self.targets.extend(required.filter_map(|step| self.numbers.get(&step.fingerprint)));
    }

    /// Finds the states that a cycle leads to, and returns whether there are any. They are the ones
    /// that remain after a topological sort (Kahn, 1962), so most protocols have none.
    pub(super) fn find_candidates(&mut self) -> bool {
        let all_states = 0..to_id(self.states.len());
        let mut predecessors = vec![0_u32; self.states.len()];
        for target in &self.targets {
            predecessors[*target as usize] += 1;
        }
        let mut sources: Vec<u32> =
            all_states.clone().filter(|it| predecessors[*it as usize] == 0).collect();
        while let Some(source) = sources.pop() {
            for &target in self.successors(source) {
                predecessors[target as usize] -= 1;
                if predecessors[target as usize] == 0 {
                    sources.push(target);
                }
            }
        }
        self.candidates = all_states.filter(|it| predecessors[*it as usize] > 0).collect();
        self.component_bytes = self.candidates.len() * COMPONENT_BYTES_PER_STATE
            + self.candidate_transitions() * COMPONENT_BYTES_PER_TRANSITION;
        !self.candidates.is_empty()
    }

    /// Passes each state on a cycle to the checkers, and returns the nearest livelock.
    pub(super) fn check_cycles(&self, observers: &mut Observers) -> Option<Livelock> {
        let mut livelocks = Vec::new();
        for component in kosaraju_scc(&self.candidate_graph()) {
            let mut states: Vec<u32> =
                component.iter().map(|it| self.candidates[it.index()]).collect();
            states.sort();
            let first = states[0];
            if states.len() == 1 && !self.successors(first).contains(&first) {
                continue;
            }
            let checkers = |state: &u32| self.states[*state as usize].checkers;
            for state in &states {
                observers.check_on_cycle(checkers(state));
            }
            if self.has_exit(&states) {
                continue;
            }
            let open = |state: &u32| observers.open_properties(checkers(state));
            let stays_open = |property: &u32| states.iter().all(|it| open(it).contains(property));
            if let Some(property) = open(&first).iter().copied().find(stays_open) {
                livelocks.push(Livelock { state: first, property });
            }
        }
        livelocks.into_iter().min()
    }

    /// Returns the memory use in bytes, including the next growth of the table of numbers if it is
    /// imminent.
    pub(super) fn memory(&self) -> u64 {
        let capacity = self.numbers.capacity();
        let table = capacity / 7 * 8 * (size_of::<(u64, u32)>() + 1);
        let is_about_to_grow = self.numbers.len() > capacity / 16 * 15;
        // `find_candidates` needs up to three words per state.
        let per_state = size_of::<ExpandedState>() + 3 * size_of::<u32>();
        let lists = self.states.len() * per_state + size_of_val(&self.targets[..]);
        (table * if is_about_to_grow { 3 } else { 1 } + lists + self.component_bytes) as u64
    }

    fn successors(&self, state: u32) -> &[u32] {
        let state = state as usize;
        let end = self.states.get(state + 1).map_or(self.targets.len(), |it| it.first_target);
        &self.targets[self.states[state].first_target..end]
    }

    fn candidate_transitions(&self) -> usize {
        self.candidates.iter().map(|it| self.successors(*it).len()).sum()
    }

    /// Returns the graph of the candidates, in which each has its index in their list.
    fn candidate_graph(&self) -> DiGraph<(), ()> {
        let mut graph = DiGraph::with_capacity(self.candidates.len(), self.candidate_transitions());
        for _ in &self.candidates {
            graph.add_node(());
        }
        for (source, state) in self.candidates.iter().enumerate() {
            for target in self.successors(*state) {
                let target = self.candidates.binary_search(target);
                let target = target.expect("the successor of a candidate should be a candidate");
                graph.add_edge(NodeIndex::new(source), NodeIndex::new(target), ());
            }
        }
        graph
    }

    /// Returns whether a sorted set of states can be left. A timer is a way out even if the bound
    /// keeps it from firing.
    fn has_exit(&self, states: &[u32]) -> bool {
        states.iter().any(|&state| {
            self.states[state as usize].has_timer
                || self.successors(state).iter().any(|it| states.binary_search(it).is_err())
        })
    }
}
