//! The search for a linearization: the algorithm of Wing and Gong (1993) with the memoization of Lowe (2017).
//!
//! ```text
//! search(H, s):                          H is the remaining history, s is the current state
//!     if all operations of H are pending, return success
//!     for each minimal operation o of H (no operation of H returned before o was invoked):
//!         apply o to s, which gives s' and a reply
//!         if that is the reply that o returned, and (H - o, s') is new: search(H - o, s')
//! ```
//!
//! A *configuration* is a state together with the set of operations linearized so far. The rest of the search does not
//! depend on the order of those operations, so each configuration is explored once. Histories are long, so the search
//! uses an explicit stack instead of recursion.
//!
//! If a minimal operation is a read or a rejected request, and it produces its recorded reply, it is always safe to
//! linearize it next. The search then tries no alternatives. This does not hold for a write that happens to leave the
//! state unchanged, because that write may be needed after another one.
//!
//! A pending operation may or may not have taken effect. The search applies one only before a completed operation, and
//! only if it changes the state. Of two paths to the same state, the one that uses a subset of the other's pending
//! operations dominates. When no order produces the next reply, many configurations differ only in their pending
//! operations. The search therefore uses iterative deepening: it allows at most one pending operation before each
//! completed one, then two, then four, and finally any number.
//!
//! If no linearization exists, there are often too many subsets of pending operations to try. The search therefore also
//! solves a relaxed problem, in which a pending operation may take effect several times and only the total count is
//! bounded. If the relaxed problem has no solution, the history is not linearizable.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::canonical::{Digest, digest};
use sim_core::kernel::time::LocalTime;

use super::history::History;
use crate::rpc::service::Service;

/// The maximum number of sets of pending operations to memoize per configuration. Omitting one costs time but does not
/// affect correctness.
const REMEMBERED: usize = 16;

/// The estimated size in bytes of a memoized configuration or a stack level, excluding its state.
const CONFIGURATION_BYTES: u64 = 384;

/// A possible state of an object, with the number of pending operations from each group that were applied to reach it.
#[derive(Clone, Debug, Hash)]
pub(super) struct PossibleState<S: Service> {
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
pub(super) enum SearchResult<S: Service> {
    /// The history is linearizable. The linearizations that were found end in these states.
    Explained(Vec<PossibleState<S>>),
    /// The history is not linearizable. The search did not get past the response at this time.
    Impossible(u64),
    /// The search exhausted its step or memory budget.
    Undecided,
}

/// The remaining and consumed budget of a search. One step tries one operation in one configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Steps {
    pub(super) left: u64,
    pub(super) taken: u64,
    /// The maximum estimated memory of one search, in bytes.
    pub(super) memory: u64,
}

impl Steps {
    pub(super) const fn new(left: u64) -> Self {
        Steps {
            left,
            taken: 0,
            memory: u64::MAX,
        }
    }

    const fn take(&mut self) -> bool {
        if self.left == 0 {
            return false;
        }
        self.left -= 1;
        self.taken += 1;
        true
    }

    /// Runs `work` with at most `limit` of the remaining steps, and deducts the steps that it takes.
    pub(super) fn up_to<T>(&mut self, most: u64, work: impl FnOnce(&mut Steps) -> T) -> T {
        let mut some = Steps {
            memory: self.memory,
            ..Steps::new(self.left.min(most))
        };
        let done = work(&mut some);
        self.left -= some.taken;
        self.taken += some.taken;
        done
    }
}

/// The number of applied pending operations in each group.
type Used = Rc<[u32]>;

/// A depth-first search for the linearizations of one history.
pub(super) struct Search<'a, S: Service> {
    history: &'a History<'a, S>,
    states: States<S>,
    /// The search stack, with one level per completed operation in the current partial linearization.
    path: Vec<Level>,
    /// The explored configurations, each with the minimal sets of pending operations that reached it.
    seen: BTreeMap<(u32, Rc<Linearized>), Vec<Used>>,
    ends: Vec<(u32, Used)>,
    /// The latest time before which some partial linearization produces all replies.
    furthest: u64,
    /// The restriction on pending operations in the current pass.
    reach: Reach,
    /// Whether the current pass skipped a branch because of its depth bound.
    cut_short: bool,
    /// The index of a completed operation whose alternative replies are collected in `alternative_replies`.
    watched: Option<usize>,
    pub(super) instead: Vec<S::Reply>,
}

/// The restriction on pending operations in one pass of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Reach {
    /// Between two completed operations, the order may deviate from the hints for at most this many pending operations.
    Near(u32),
    /// A pending operation may take effect several times.
    Relaxed,
    /// No restriction: the search is exhaustive.
    All,
}

/// A level of the depth-first search, which covers all partial linearizations with the same set of completed
/// operations.
struct Level {
    linearized: Rc<Linearized>,
    /// The minimal operations among the remaining completed ones, sorted by hint. Reads come first if hints are equal
    /// or missing.
    minimal: Vec<usize>,
    /// The earliest response time of a minimal operation. That operation must precede all operations that were invoked
    /// later.
    horizon: u64,
    /// The earliest hint of a minimal operation. Pending operations with earlier hints are tried first.
    until: u64,
    /// The stack of configurations that are being explored.
    expansions: Vec<Expansion>,
    /// A queue of configurations with more pending operations, which are explored afterward.
    later: VecDeque<Configuration>,
}

/// The result of applying a partial linearization.
#[derive(Clone, Hash)]
struct Configuration {
    state: u32,
    /// The number of applied pending operations in each group.
    used: Used,
    /// The number of deviations from the hints since the last completed operation.
    chain: u32,
    /// The latest hint that the partial linearization has passed.
    now: u64,
}

/// A configuration and the operations that remain to be tried in it.
struct Expansion {
    configuration: Configuration,
    /// Whether a pending operation may still have a hint that precedes the next completed operation.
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

impl<'a, S: Service> Search<'a, S> {
    pub(super) fn new(history: &'a History<'a, S>) -> Self {
        Search {
            history,
            states: States::new(),
            path: Vec::new(),
            seen: BTreeMap::new(),
            ends: Vec::new(),
            furthest: 0,
            reach: Reach::All,
            cut_short: false,
            watched: None,
            instead: Vec::new(),
        }
    }

    /// Makes the search collect alternative replies for the completed operation with this index.
    pub(super) const fn watching(mut self, returned: usize) -> Self {
        self.watched = Some(returned);
        self
    }

    /// Searches from each of the initial states. For [`Goal::One`], cheaper bounded and relaxed passes run before the
    /// exhaustive one.
    pub(super) fn explore(
        &mut self,
        starts: &[PossibleState<S>],
        goal: Goal,
        steps: &mut Steps,
    ) -> SearchResult<S> {
        let first = [
            Reach::Near(1),
            Reach::Relaxed,
            Reach::Near(2),
            Reach::Near(4),
        ];
        for reach in first.into_iter().filter(|_| goal == Goal::One) {
            let explored = steps.up_to(steps.left / 8, |steps| {
                self.explore_within(reach, starts, goal, steps)
            });
            match explored {
                SearchResult::Explained(_) if reach != Reach::Relaxed => return explored,
                SearchResult::Impossible(_) if !self.cut_short => return explored,
                _ => (),
            }
        }
        self.explore_within(Reach::All, starts, goal, steps)
    }

    fn explore_within(
        &mut self,
        reach: Reach,
        starts: &[PossibleState<S>],
        goal: Goal,
        steps: &mut Steps,
    ) -> SearchResult<S> {
        (self.reach, self.cut_short) = (reach, false);
        self.path.clear();
        self.seen.clear();
        for start in starts {
            let mut used = start.used.clone();
            used.resize(self.history.pending.len(), 0);
            if reach == Reach::Relaxed {
                used = vec![used.iter().sum()];
            }
            let configuration = Configuration {
                state: self.states.number(start.state.clone()),
                used: used.into(),
                chain: 0,
                now: 0,
            };
            self.enter(Rc::default(), configuration);
            while !self.path.is_empty() && (goal == Goal::All || self.ends.is_empty()) {
                if !self.advance(steps) {
                    self.ends.clear();
                    return SearchResult::Undecided;
                }
            }
        }
        if self.ends.is_empty() {
            return SearchResult::Impossible(self.furthest);
        }
        let possible = |(state, used): (u32, Used)| PossibleState {
            state: self.states.get(state).clone(),
            used: used.to_vec(),
        };
        SearchResult::Explained(self.ends.drain(..).map(possible).collect())
    }

    /// Tries one more operation at the top level, or backtracks. Returns `false` if the step or memory budget is
    /// exhausted.
    fn advance(&mut self, steps: &mut Steps) -> bool {
        let Some(level) = self.path.last_mut() else {
            return true;
        };
        let next = level.next(self.history, self.reach, &mut self.cut_short);
        let Some((configuration, next)) = next else {
            match level.later.pop_front() {
                Some(configuration) => level.expand(self.history, self.reach, configuration),
                None => drop(self.path.pop()),
            }
            return true;
        };
        let configurations = self.seen.len() + self.path.len();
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

    /// Applies a completed operation, and descends one level if the operation produces its recorded reply.
    fn linearize(&mut self, mut configuration: Configuration, place: usize) {
        let returned = &self.history.returned[place];
        let mut state = self.states.get(configuration.state).clone();
        let reply = S::apply(
            &mut state,
            &returned.operation.request,
            LocalTime::default(),
        );
        if reply != *returned.reply {
            let is_watched = self.watched == Some(place) && self.reach != Reach::Relaxed;
            if is_watched && !self.instead.contains(&reply) {
                self.instead.push(reply);
            }
            return;
        }
        let before = configuration.state;
        configuration.state = self.states.number(state);
        configuration.chain = 0;
        let request = &returned.operation.request;
        if configuration.state == before
            && (S::is_read_only(request) || !S::took_effect(request, &reply))
            && let Some(level) = self.path.last_mut()
        {
            level.expansions.pop();
        }
        if returned.operation.guess < u64::MAX {
            configuration.now = configuration.now.max(returned.operation.guess);
        }
        if let Some(level) = self.path.last() {
            self.enter(Rc::new(level.linearized.with(place)), configuration);
        }
    }

    /// Applies a pending operation. If the state changes, the result is another configuration at the same level. That
    /// configuration is explored immediately if `first` is set, and queued otherwise.
    fn apply_pending(&mut self, mut configuration: Configuration, group: usize, first: bool) {
        let before = self.states.get(configuration.state);
        let mut state = before.clone();
        let request = self.history.pending[group].request;
        S::apply(&mut state, request, LocalTime::default());
        if state == *before {
            return;
        }
        configuration.state = self.states.number(state);
        let counted = if self.reach == Reach::Relaxed {
            0
        } else {
            group
        };
        Rc::make_mut(&mut configuration.used)[counted] += 1;
        let Some(level) = self.path.last_mut() else {
            return;
        };
        match is_new(&mut self.seen, &level.linearized, &configuration) {
            true if first => level.expand(self.history, self.reach, configuration),
            true => level.later.push_back(configuration),
            false => (),
        }
    }

    /// Pushes a new level for the configuration, or records a final state if the linearization is complete. Skips
    /// configurations that were already explored.
    fn enter(&mut self, linearized: Rc<Linearized>, configuration: Configuration) {
        if !is_new(&mut self.seen, &linearized, &configuration) {
            return;
        }
        let count = self.history.returned.len();
        if linearized.missing(count).next().is_some() {
            let mut level = Level::new(self.history, linearized);
            if self.reach != Reach::Relaxed {
                self.furthest = self.furthest.max(level.horizon);
            }
            level.expand(self.history, self.reach, configuration);
            self.path.push(level);
        } else {
            let Configuration { state, used, .. } = configuration;
            self.ends
                .retain(|(end, more)| *end != state || !covers(&used, more));
            self.ends.push((state, used));
        }
    }
}

/// Memoizes the configuration and returns `true`, unless it was already reached with a subset of its pending
/// operations.
fn is_new(
    seen: &mut BTreeMap<(u32, Rc<Linearized>), Vec<Used>>,
    linearized: &Rc<Linearized>,
    Configuration { state, used, .. }: &Configuration,
) -> bool {
    let known = seen.entry((*state, linearized.clone())).or_default();
    if known.iter().any(|fewer| covers(fewer, used)) {
        return false;
    }
    known.retain(|more| !covers(used, more));
    if known.len() < REMEMBERED {
        known.push(used.clone());
    }
    true
}

/// Returns whether `fewer` uses at most as many pending operations as `more` in every group.
fn covers(fewer: &[u32], more: &[u32]) -> bool {
    fewer.iter().zip(more).all(|(fewer, more)| fewer <= more)
}

impl Level {
    fn new<S: Service>(history: &History<'_, S>, linearized: Rc<Linearized>) -> Self {
        let (mut minimal, mut horizon, mut until) = (Vec::new(), u64::MAX, u64::MAX);
        for place in linearized.missing(history.returned.len()) {
            let returned = &history.returned[place];
            if returned.operation.begun > horizon {
                break;
            }
            horizon = horizon.min(returned.ended);
            until = until.min(returned.operation.guess);
            let is_read = S::is_read_only(&returned.operation.request);
            let guess = returned.operation.guess;
            minimal.push((guess, !is_read, returned.ended, place));
        }
        minimal.sort();
        Level {
            linearized,
            horizon,
            until,
            minimal: minimal.into_iter().map(|(.., place)| place).collect(),
            expansions: Vec::new(),
            later: VecDeque::new(),
        }
    }

    /// Schedules the configuration to be explored next.
    fn expand<S: Service>(
        &mut self,
        history: &History<'_, S>,
        reach: Reach,
        configuration: Configuration,
    ) {
        let is_relaxed = reach == Reach::Relaxed;
        let may_be_next = |group: &usize| {
            let used = match is_relaxed {
                true if configuration.used[0] >= history.pending_count => return false,
                true => 0,
                false => configuration.used[*group],
            };
            let begun = history.pending[*group].begun(used);
            begun.is_some_and(|begun| begun <= self.horizon)
        };
        self.expansions.push(Expansion {
            has_due: !is_relaxed,
            tried: 0,
            pending: (0..history.pending.len()).filter(may_be_next).collect(),
            configuration,
        });
    }

    /// Returns the next operation to try and its configuration, or `None` if the expansion stack is exhausted.
    fn next<S: Service>(
        &mut self,
        history: &History<'_, S>,
        reach: Reach,
        cut_short: &mut bool,
    ) -> Option<(Configuration, Next)> {
        let chain_max = match reach {
            Reach::Near(chain_max) => chain_max,
            Reach::Relaxed | Reach::All => u32::MAX,
        };
        while let Some(expansion) = self.expansions.last_mut() {
            let configuration = &mut expansion.configuration;
            if expansion.has_due && configuration.now < self.until {
                let guess =
                    |group: &usize| (history.pending[*group].guess(configuration.now), *group);
                let next = expansion.pending.iter().map(guess).min();
                if let Some((guess, group)) = next.filter(|(guess, _)| *guess < self.until) {
                    configuration.now = guess;
                    let due = configuration.clone();
                    configuration.chain += 1;
                    if due.chain <= chain_max {
                        return Some((due, Next::Due(group)));
                    }
                    *cut_short = true;
                }
                expansion.has_due = false;
            }
            if let Some(operation) = self.minimal.get(expansion.tried) {
                expansion.tried += 1;
                return Some((configuration.clone(), Next::Returned(*operation)));
            }
            if configuration.chain >= chain_max && !expansion.pending.is_empty() {
                *cut_short = true;
            } else if let Some(group) = expansion.pending.pop() {
                let mut configuration = configuration.clone();
                configuration.chain += 1;
                return Some((configuration, Next::Pending(group)));
            }
            self.expansions.pop();
        }
        None
    }
}

/// An interner that assigns a number to each distinct state.
struct States<S: Service> {
    states: Vec<S::State>,
    /// The state numbers, indexed by digest. Digests may collide.
    numbers: BTreeSet<(u64, u32)>,
    /// The estimated size of all states, in bytes.
    bytes: u64,
}

impl<S: Service> States<S> {
    const fn new() -> Self {
        States {
            states: Vec::new(),
            numbers: BTreeSet::new(),
            bytes: 0,
        }
    }

    fn get(&self, number: u32) -> &S::State {
        &self.states[number as usize]
    }

    fn number(&mut self, state: S::State) -> u32 {
        let Digest {
            hash: digest, size, ..
        } = digest(&state);
        let mut same = self.numbers.range((digest, 0)..=(digest, u32::MAX));
        if let Some((_, known)) = same.find(|(_, known)| *self.get(*known) == state) {
            return *known;
        }
        let number = u32::try_from(self.states.len())
            .expect("the step budget should bound the number of states");
        self.numbers.insert((digest, number));
        // A short string takes about eleven times its encoded size: a header and a heap block.
        self.bytes += 128 + 12 * u64::from(size);
        self.states.push(state);
        number
    }
}

/// A bit set of the completed operations in a partial linearization. The first `full` 64-bit words are all ones and are
/// not stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Linearized {
    full: usize,
    words: Vec<u64>,
}

impl Linearized {
    /// Returns a copy of the set with the operation at `index` added.
    fn with(&self, place: usize) -> Self {
        let Linearized {
            mut full,
            mut words,
        } = self.clone();
        let word = place / 64 - full;
        words.resize(words.len().max(word + 1), 0);
        words[word] |= 1 << (place % 64);
        let more = words.iter().take_while(|word| **word == u64::MAX).count();
        words.drain(..more);
        full += more;
        Linearized { full, words }
    }

    /// Returns the indexes below `count` that are not in the set, in ascending order.
    fn missing(&self, count: usize) -> impl Iterator<Item = usize> + '_ {
        let is_missing = |place: &usize| {
            let word = self.words.get(place / 64 - self.full);
            word.is_none_or(|word| word >> (place % 64) & 1 == 0)
        };
        (self.full * 64..count).filter(is_missing)
    }
}
