//! The search for a linearization: the algorithm of Wing and Gong (1993) with the memoization of
//! Lowe (2017).
//!
//! ```text
//! search(H, s):                          H is the remaining history, s is the current state
//!     if all operations of H are pending, return success
//!     for each minimal operation o of H (no operation of H returned before o was invoked):
//!         apply o to s, which gives s' and a reply
//!         if that is the reply that o returned, and (H - o, s') is new: search(H - o, s')
//! ```
//!
//! A *configuration* is a state together with the set of operations linearized so far. The rest of
//! the search does not depend on the order of those operations, so each configuration is explored
//! once. Histories are long, so the search uses an explicit stack instead of recursion.
//!
//! If a minimal operation is a read or a rejected request, and it produces its recorded reply, it
//! is always safe to linearize it next. The search then tries no alternatives. The shortcut is not
//! safe for a write that happens to leave the state unchanged, because the only valid order may
//! place that write after a different write.
//!
//! A pending operation may or may not have taken effect. The search applies one only before a
//! completed operation, and only if it changes the state. If two paths reach the same state and the
//! first uses a subset of the second's pending operations, only the first is explored. When no
//! order produces the next reply, many configurations differ only in their pending operations. The
//! search therefore uses iterative deepening: it allows at most one pending operation before each
//! completed one, then two, then four, and finally any number.
//!
//! If no linearization exists, there are often too many subsets of pending operations to try. The
//! search therefore also solves a relaxed problem, in which a pending operation may take effect
//! several times and only the total count is bounded. If the relaxed problem has no solution, the
//! history is not linearizable.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

use kernel::canonical::{Digest, digest};
use kernel::time::LocalTime;

use super::SequentialSpec;
use super::frontier::{Frontier, Linearized, Orders};
use super::history::History;

/// The maximum number of pending-operation sets to memoize per configuration. If a set is not
/// memoized, the search may repeat work, but its result is still correct.
const MEMO_ENTRIES_MAX: usize = 16;

/// The estimated size in bytes of a memoized configuration or a stack level, excluding its state.
const CONFIGURATION_BYTES: u64 = 384;
/// The number of levels at the top of the stack that keep their minimal operations. The others
/// recompute them after backtracking, so that memory does not grow with the product of length and
/// concurrency.
const LEVELS_CACHED: usize = 64;

/// A possible state of an object. For each group of pending operations, `used` counts the
/// operations that were applied to reach the state.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct PossibleState<S: SequentialSpec> {
    pub(super) state: S::State,
    pub(super) used: Vec<u32>,
}

/// The stopping condition of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Goal {
    /// Stop at the first linearization.
    One,
    /// Find the final states of all linearizations.
    All,
}

/// The result of a search.
#[derive(Clone, Debug, Hash)]
pub(super) enum SearchResult<S: SequentialSpec> {
    /// The history is linearizable. The linearizations that were found end in these states.
    Linearizable(Vec<PossibleState<S>>),
    /// The history is not linearizable. Holds the time of the furthest response that the search
    /// reached.
    NotLinearizable(u64),
    /// The search exhausted its step or memory budget.
    Inconclusive,
}

/// The remaining and consumed budget of a search. One step tries one operation in one
/// configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct StepBudget {
    pub(super) remaining: u64,
    pub(super) taken: u64,
    /// The maximum estimated memory of one search, in bytes.
    pub(super) memory: u64,
}

impl StepBudget {
    pub(super) const fn new(remaining: u64) -> Self {
        StepBudget { remaining, taken: 0, memory: u64::MAX }
    }

    const fn take(&mut self) -> bool {
        if self.remaining == 0 {
            return false;
        }
        self.remaining -= 1;
        self.taken += 1;
        true
    }

    /// Runs `work` with at most `limit` of the remaining steps, and deducts the steps that it
    /// takes.
    pub(super) fn with_limit<T>(
        &mut self,
        limit: u64,
        work: impl FnOnce(&mut StepBudget) -> T,
    ) -> T {
        let mut budget =
            StepBudget { memory: self.memory, ..StepBudget::new(self.remaining.min(limit)) };
        let result = work(&mut budget);
        self.remaining -= budget.taken;
        self.taken += budget.taken;
        result
    }
}

/// The number of applied pending operations in each group.
type Used = Rc<[u32]>;

/// A depth-first search for the linearizations of one history.
pub(super) struct Search<'a, S: SequentialSpec> {
    history: &'a History<'a, S>,
    orders: Orders,
    states: StateInterner<S>,
    /// The search stack, with one level per completed operation in the current partial
    /// linearization.
    stack: Vec<Level>,
    /// The explored configurations, each with the minimal sets of pending operations that reached
    /// it.
    seen: BTreeMap<(u32, Rc<Linearized>), Vec<Used>>,
    final_states: Vec<(u32, Used)>,
    /// The time of the furthest response that the search has reached. Some partial linearization
    /// produces all earlier replies.
    furthest: u64,
    /// The restriction on pending operations in the current pass.
    mode: SearchMode,
    /// Whether the current pass skipped a branch because of its depth bound.
    pruned: bool,
    /// The index of a completed operation whose alternative replies are collected in
    /// `alternative_replies`.
    watched: Option<usize>,
    pub(super) alternative_replies: Vec<S::Reply>,
}

/// The restriction on pending operations in one pass of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum SearchMode {
    /// Between two completed operations, the search may deviate from the hints at most this many
    /// times. Applying a pending operation that has no matching hint is a deviation, and so is
    /// skipping one that has.
    Bounded(u32),
    /// A pending operation may take effect several times.
    Relaxed,
    /// No restriction: the search is exhaustive.
    Exhaustive,
}

/// A level of the depth-first search, which covers all partial linearizations with the same set of
/// completed operations.
struct Level {
    linearized: Rc<Linearized>,
    frontier: Frontier,
    /// The stack of configurations that are being explored.
    expansions: Vec<Expansion>,
    /// A queue of configurations with more pending operations, which are explored afterward.
    deferred: VecDeque<Configuration>,
}

/// The result of applying a partial linearization.
#[derive(Clone, Hash)]
struct Configuration {
    state: u32,
    /// The number of applied pending operations in each group.
    used: Used,
    /// The number of deviations from the hints since the last completed operation.
    deviations: u32,
    /// The latest hint that the partial linearization has passed.
    now: u64,
}

/// A configuration and the operations that remain to be tried in it.
struct Expansion {
    configuration: Configuration,
    /// Whether a pending operation may still have a hint that precedes the next completed
    /// operation.
    has_due: bool,
    /// The number of minimal operations tried so far.
    tried: usize,
    /// The groups of pending operations that remain to be tried.
    pending: Vec<usize>,
}

/// The next operation to try.
enum Next {
    /// The minimal completed operation with this index.
    Returned(usize),
    /// A pending operation from this group that comes next according to the hints.
    Due(usize),
    /// A pending operation from this group, tried after all minimal operations.
    Pending(usize),
}

impl<'a, S: SequentialSpec> Search<'a, S> {
    pub(super) fn new(history: &'a History<'a, S>) -> Self {
        Search {
            history,
            orders: Orders::new(history),
            states: StateInterner::new(),
            stack: Vec::new(),
            seen: BTreeMap::new(),
            final_states: Vec::new(),
            furthest: 0,
            mode: SearchMode::Exhaustive,
            pruned: false,
            watched: None,
            alternative_replies: Vec::new(),
        }
    }

    /// Makes the search collect alternative replies for the completed operation with this index.
    pub(super) const fn watching(mut self, returned: usize) -> Self {
        self.watched = Some(returned);
        self
    }

    /// Searches from each of the initial states. For [`Goal::One`], cheaper bounded and relaxed
    /// passes run before the exhaustive one.
    pub(super) fn explore(
        &mut self,
        starts: &[PossibleState<S>],
        goal: Goal,
        steps: &mut StepBudget,
    ) -> SearchResult<S> {
        let first = [
            SearchMode::Bounded(1),
            SearchMode::Relaxed,
            SearchMode::Bounded(2),
            SearchMode::Bounded(4),
        ];
        if goal == Goal::One {
            for mode in first {
                let result = steps.with_limit(steps.remaining / 8, |steps| {
                    self.explore_within(mode, starts, goal, steps)
                });
                match result {
                    SearchResult::Linearizable(_) if mode != SearchMode::Relaxed => return result,
                    SearchResult::NotLinearizable(_) if !self.pruned => return result,
                    _ => (),
                }
            }
        }
        self.explore_within(SearchMode::Exhaustive, starts, goal, steps)
    }

    fn explore_within(
        &mut self,
        mode: SearchMode,
        starts: &[PossibleState<S>],
        goal: Goal,
        steps: &mut StepBudget,
    ) -> SearchResult<S> {
        self.mode = mode;
        self.pruned = false;
        self.stack.clear();
        self.seen.clear();
        for start in starts {
            // The levels of the successful search remain, and would pass for the parents of the next.
            if goal != Goal::All && !self.final_states.is_empty() {
                break;
            }
            let mut used = start.used.clone();
            used.resize(self.history.pending.len(), 0);
            if mode == SearchMode::Relaxed {
                used = vec![used.iter().sum()];
            }
            let configuration = Configuration {
                state: self.states.intern(start.state.clone()),
                used: used.into(),
                deviations: 0,
                now: 0,
            };
            self.enter(Rc::default(), configuration);
            while !self.stack.is_empty() && (goal == Goal::All || self.final_states.is_empty()) {
                if !self.advance(steps) {
                    self.final_states.clear();
                    return SearchResult::Inconclusive;
                }
            }
        }
        if self.final_states.is_empty() {
            return SearchResult::NotLinearizable(self.furthest);
        }
        let possible = |(state, used): (u32, Used)| PossibleState {
            state: self.states.get(state).clone(),
            used: used.to_vec(),
        };
        SearchResult::Linearizable(self.final_states.drain(..).map(possible).collect())
    }

    /// Tries one more operation at the top level, or backtracks. Returns `false` if the step or
    /// memory budget is exhausted.
    fn advance(&mut self, steps: &mut StepBudget) -> bool {
        let Some(level) = self.stack.last_mut() else {
            return true;
        };
        let next = level.next(self.history, self.mode, &mut self.pruned);
        let Some((configuration, next)) = next else {
            match level.deferred.pop_front() {
                Some(configuration) => level.expand(self.history, self.mode, configuration),
                None => drop(self.stack.pop()),
            }
            return true;
        };
        let configurations = self.seen.len() + self.stack.len();
        let bytes = self.states.bytes + configurations as u64 * CONFIGURATION_BYTES;
        if bytes > steps.memory || !steps.take() {
            return false;
        }
        match next {
            Next::Returned(operation) => self.linearize(configuration, operation),
            Next::Due(group) => self.apply_pending(configuration, group, true),
            Next::Pending(group) => self.apply_pending(configuration, group, false),
        }
        true
    }

    /// Applies a completed operation, and descends one level if the operation produces its recorded
    /// reply.
    fn linearize(&mut self, mut configuration: Configuration, index: usize) {
        let returned = &self.history.returned[index];
        let mut state = self.states.get(configuration.state).clone();
        let reply = S::apply(&mut state, &returned.operation.request, LocalTime::default());
        if reply != *returned.reply {
            let is_watched = self.watched == Some(index) && self.mode != SearchMode::Relaxed;
            if is_watched && !self.alternative_replies.contains(&reply) {
                self.alternative_replies.push(reply);
            }
            return;
        }
        let before = configuration.state;
        configuration.state = self.states.intern(state);
        configuration.deviations = 0;
        let request = &returned.operation.request;
        if configuration.state == before
            && (S::is_read_only(request) || !S::took_effect(request, &reply))
            && let Some(level) = self.stack.last_mut()
        {
            level.expansions.pop();
        }
        if returned.operation.hint < u64::MAX {
            configuration.now = configuration.now.max(returned.operation.hint);
        }
        if let Some(level) = self.stack.last() {
            self.enter(Rc::new(level.linearized.with(index)), configuration);
        }
    }

    /// Applies a pending operation. If the state changes, the result is another configuration at
    /// the same level. That configuration is explored immediately if `first` is set, and queued
    /// otherwise.
    fn apply_pending(&mut self, mut configuration: Configuration, group: usize, first: bool) {
        let before = self.states.get(configuration.state);
        let mut state = before.clone();
        let request = self.history.pending[group].request;
        S::apply(&mut state, request, LocalTime::default());
        if state == *before {
            return;
        }
        configuration.state = self.states.intern(state);
        let counted = if self.mode == SearchMode::Relaxed { 0 } else { group };
        Rc::make_mut(&mut configuration.used)[counted] += 1;
        let Some(level) = self.stack.last_mut() else {
            return;
        };
        if is_new(&mut self.seen, &level.linearized, &configuration) {
            if first {
                level.expand(self.history, self.mode, configuration);
            } else {
                level.deferred.push_back(configuration);
            }
        }
    }

    /// Pushes a new level for the configuration, or records a final state if the linearization is
    /// complete. Skips configurations that were already explored.
    fn enter(&mut self, linearized: Rc<Linearized>, configuration: Configuration) {
        if !is_new(&mut self.seen, &linearized, &configuration) {
            return;
        }
        let count = self.history.returned.len();
        if linearized.missing(count).next().is_some() {
            let root = Frontier::default();
            let previous = self.stack.last().map_or(&root, |it| &it.frontier);
            let frontier = previous.advanced(self.history, &self.orders, &linearized);
            let mut level = Level::new(linearized, frontier);
            if self.mode != SearchMode::Relaxed {
                self.furthest = self.furthest.max(level.frontier.horizon);
            }
            level.expand(self.history, self.mode, configuration);
            self.stack.push(level);
            if let Some(level) = self.stack.iter_mut().nth_back(LEVELS_CACHED) {
                level.frontier.shrink();
                level.expansions.shrink_to_fit();
            }
        } else {
            let Configuration { state, used, .. } = configuration;
            self.final_states.retain(|(end, more)| *end != state || !dominates(&used, more));
            self.final_states.push((state, used));
        }
    }
}

/// Memoizes the configuration and returns `true`. If the search has already reached the
/// configuration with a subset of its pending operations, returns `false` instead.
fn is_new(
    seen: &mut BTreeMap<(u32, Rc<Linearized>), Vec<Used>>,
    linearized: &Rc<Linearized>,
    Configuration { state, used, .. }: &Configuration,
) -> bool {
    let known = seen.entry((*state, linearized.clone())).or_default();
    if known.iter().any(|fewer| dominates(fewer, used)) {
        return false;
    }
    known.retain(|more| !dominates(used, more));
    if known.len() < MEMO_ENTRIES_MAX {
        known.reserve_exact(1);
        known.push(used.clone());
    }
    true
}

/// Returns whether `fewer` uses at most as many pending operations as `more` in every group.
fn dominates(fewer: &[u32], more: &[u32]) -> bool {
    fewer.iter().zip(more).all(|(fewer, more)| fewer <= more)
}

impl Level {
    const fn new(linearized: Rc<Linearized>, frontier: Frontier) -> Self {
        Level { linearized, frontier, expansions: Vec::new(), deferred: VecDeque::new() }
    }

    /// Schedules the configuration to be explored next.
    fn expand<S: SequentialSpec>(
        &mut self,
        history: &History<'_, S>,
        mode: SearchMode,
        configuration: Configuration,
    ) {
        let is_relaxed = mode == SearchMode::Relaxed;
        let may_be_next = |group: &usize| {
            if is_relaxed && configuration.used[0] >= history.pending_count {
                return false;
            }
            let used = if is_relaxed { 0 } else { configuration.used[*group] };
            let begun = history.pending[*group].invoked_at(used);
            begun.is_some_and(|begun| begun <= self.frontier.horizon)
        };
        self.expansions.push(Expansion {
            has_due: !is_relaxed,
            tried: 0,
            pending: (0..history.pending.len()).filter(may_be_next).collect(),
            configuration,
        });
    }

    /// Returns the next operation to try and its configuration, or `None` if the expansion stack is
    /// exhausted.
    fn next<S: SequentialSpec>(
        &mut self,
        history: &History<'_, S>,
        mode: SearchMode,
        pruned: &mut bool,
    ) -> Option<(Configuration, Next)> {
        let max_deviations = match mode {
            SearchMode::Bounded(max_deviations) => max_deviations,
            SearchMode::Relaxed | SearchMode::Exhaustive => u32::MAX,
        };
        while let Some(expansion) = self.expansions.last_mut() {
            let configuration = &mut expansion.configuration;
            if expansion.has_due && configuration.now < self.frontier.earliest_hint {
                let hint =
                    |group: &usize| (history.pending[*group].hint(configuration.now), *group);
                let next = expansion.pending.iter().map(hint).min();
                if let Some((hint, group)) =
                    next.filter(|(hint, _)| *hint < self.frontier.earliest_hint)
                {
                    configuration.now = hint;
                    let due = configuration.clone();
                    configuration.deviations += 1;
                    if due.deviations <= max_deviations {
                        return Some((due, Next::Due(group)));
                    }
                    *pruned = true;
                }
                expansion.has_due = false;
            }
            if let Some(operation) = self.frontier.get(expansion.tried, history, &self.linearized) {
                expansion.tried += 1;
                return Some((configuration.clone(), Next::Returned(operation)));
            }
            if configuration.deviations >= max_deviations && !expansion.pending.is_empty() {
                *pruned = true;
            } else if let Some(group) = expansion.pending.pop() {
                let mut configuration = configuration.clone();
                configuration.deviations += 1;
                return Some((configuration, Next::Pending(group)));
            }
            self.expansions.pop();
        }
        None
    }
}

/// An interner that assigns a number to each distinct state.
struct StateInterner<S: SequentialSpec> {
    states: Vec<S::State>,
    /// The state numbers, indexed by digest. Digests may collide.
    numbers: BTreeSet<(u64, u32)>,
    /// The estimated size of all states, in bytes.
    bytes: u64,
}

impl<S: SequentialSpec> StateInterner<S> {
    const fn new() -> Self {
        StateInterner { states: Vec::new(), numbers: BTreeSet::new(), bytes: 0 }
    }

    fn get(&self, number: u32) -> &S::State {
        &self.states[number as usize]
    }

    fn intern(&mut self, state: S::State) -> u32 {
        let Digest { hash: digest, size, .. } = digest(&state);
        let mut same = self.numbers.range((digest, 0)..=(digest, u32::MAX));
        if let Some((_, known)) = same.find(|(_, known)| *self.get(*known) == state) {
            return *known;
        }
        let number = u32::try_from(self.states.len())
            .expect("the step budget should bound the number of states");
        self.numbers.insert((digest, number));
        // In memory, a short string takes about eleven times its encoded size, because it needs a
        // header and a heap block.
        self.bytes += 128 + 12 * u64::from(size);
        self.states.push(state);
        number
    }
}
