//! The search for a linearization: the algorithm of Wing and Gong (1993) with the memoization of Lowe (2017).
//!
//! ```text
//! search(H, s):                          the history H begins in the state s
//!     if all operations of H are pending, there is a linearization
//!     for each minimal operation o of H: no other one had returned before o was invoked
//!         apply o to s, which gives s' and a reply
//!         if that is the reply that o returned, and (H - o, s') is new: search(H - o, s')
//! ```
//!
//! A state with the set of operations that have led to it is a *configuration*. What may follow does not depend on their
//! order, so a configuration is explored once. The recursion is a path of levels, as histories are long.
//!
//! A read that gives its reply may come next whatever else follows, and so may a refusal: the search tries nothing in their place. That
//! is not true of a write that happens to leave the state as it is, because it may be needed after another write.
//!
//! A pending operation may have taken effect or not. It is applied only in front of an operation that returned, and only if it
//! changes the state. Of two ways to one state the one with fewer pending operations allows all that the other does. If no
//! order explains the next reply, there are many configurations that differ in pending operations alone, so the search looks
//! first at those that are near: with one pending operation at most in front of each that returned, then two, then four, and
//! then without a limit.
//!
//! If there is no order at all, the sets of pending operations are often too many to try. So the search also solves a relaxed problem, in
//! which a pending operation may take effect several times and only the total number of them is bounded. If that has no solution, the
//! history has no linearization.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::canonical::{Digest, digest};
use sim_core::kernel::time::LocalTime;

use super::history::History;
use crate::rpc::service::Service;

/// How many ways to a configuration are remembered that used different pending operations. To forget one costs only time.
const REMEMBERED: usize = 16;

/// Estimated bytes for a memoized configuration or a level of the path, excluding its state.
const CONFIGURATION_BYTES: u64 = 384;

/// A state that an object may be in, and how many pending operations of each group have led to it.
#[derive(Clone, Debug, Hash)]
pub(super) struct PossibleState<S: Service> {
    pub(super) state: S::State,
    pub(super) used: Vec<u32>,
}

/// How far the search is to go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Goal {
    /// To the first linearization.
    One,
    /// To all states in which linearizations end.
    All,
}

/// What the search has found.
#[derive(Clone, Debug, Hash)]
pub(super) enum SearchResult<S: Service> {
    /// There are linearizations, which end in these states.
    Explained(Vec<PossibleState<S>>),
    /// There is none: no order explains all replies up to this time.
    Impossible(u64),
    /// The steps were used up before the search was complete.
    Undecided,
}

/// How many steps may be taken, and how many have been. A step is an operation that is tried in a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Steps {
    pub(super) left: u64,
    pub(super) taken: u64,
    /// Estimated bytes that one search may retain.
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

    /// Does something with at most so many of the steps.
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

/// How many pending operations of each group have been applied.
type Used = Rc<[u32]>;

/// The search for linearizations of one history.
pub(super) struct Search<'a, S: Service> {
    history: &'a History<'a, S>,
    states: States<S>,
    /// The present order, a level for each returned operation in it.
    path: Vec<Level>,
    /// The configurations that were explored, and how few pending operations have led to each.
    seen: BTreeMap<(u32, Rc<Linearized>), Vec<Used>>,
    ends: Vec<(u32, Used)>,
    /// The latest time up to which some order explains all replies.
    furthest: u64,
    /// How far from the guesses to look.
    reach: Reach,
    /// More could have been tried.
    cut_short: bool,
    /// The search collects other replies that this operation might have returned.
    watched: Option<usize>,
    pub(super) instead: Vec<S::Reply>,
}

/// How far from the guesses the search looks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Reach {
    /// Between two returned operations, the order departs from the guesses for at most so many pending ones.
    Near(u32),
    /// Pending operations may take effect several times.
    Relaxed,
    /// Everywhere.
    All,
}

/// A level of the depth-first search: all orders that contain the same returned operations so far.
struct Level {
    linearized: Rc<Linearized>,
    /// The minimal operations among the others that returned: the most probable one first, and reads if nobody knows.
    minimal: Vec<usize>,
    /// One of them had returned by then, so it has to come before all that were invoked later.
    horizon: u64,
    /// When the first of them probably took effect: pending operations from before are tried first.
    until: u64,
    /// The configurations that are being explored, the last one first.
    expansions: Vec<Expansion>,
    /// Configurations with more pending operations, to be explored later.
    later: VecDeque<Configuration>,
}

/// What an order of operations has led to.
#[derive(Clone, Hash)]
struct Configuration {
    state: u32,
    /// The pending operations in the order.
    used: Used,
    /// How often the order has departed from the guesses since its last returned operation.
    chain: u32,
    /// When the last operation probably took effect.
    now: u64,
}

/// A configuration, and what has not been tried in it.
struct Expansion {
    configuration: Configuration,
    /// There may be pending operations that probably took effect before the next returned one.
    has_due: bool,
    /// So many of the minimal operations have been tried.
    tried: usize,
    /// Groups of pending operations.
    pending: Vec<usize>,
}

/// What is tried next.
enum Next {
    /// A minimal operation that returned.
    Returned(usize),
    /// A pending operation of this group that probably took effect now.
    Due(usize),
    /// A pending operation of this group, for want of anything better.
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

    /// Collects other replies that this returned operation might have given.
    pub(super) const fn watching(mut self, returned: usize) -> Self {
        self.watched = Some(returned);
        self
    }

    /// Explores from these states on.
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

    /// Tries one more operation at the last level, or leaves the level; false if there is no step left.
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

    /// Applies a returned operation, and goes on from there if it gives the reply that was given.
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
            && (S::reads(request) || !S::took_effect(request, &reply))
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

    /// Applies a pending operation. If it changes the state, that gives another configuration at the same level, which is explored
    /// `first`, or last.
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

    /// Begins a new level with this configuration, unless the order is complete or the configuration is known.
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

/// Is this configuration new, or reached with fewer pending operations than before?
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

/// Does `fewer` use no more of any kind than `more`?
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
            let is_read = S::reads(&returned.operation.request);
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

    /// Explores this configuration next.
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

    /// What is to be tried next, and in which configuration; `None` if there is nothing left.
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

/// The states that the search has met, by numbers.
struct States<S: Service> {
    states: Vec<S::State>,
    /// By digests, which may coincide.
    numbers: BTreeSet<(u64, u32)>,
    /// Estimated bytes of all states.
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
        let number = u32::try_from(self.states.len()).expect("each state takes a step");
        self.numbers.insert((digest, number));
        // A short string takes about eleven times its encoded size: a header and a heap block.
        self.bytes += 128 + 12 * u64::from(size);
        self.states.push(state);
        number
    }
}

/// The returned operations in an order: so many words of 64 are full, and then a bit each.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Linearized {
    full: usize,
    words: Vec<u64>,
}

impl Linearized {
    /// The set with one more operation.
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

    /// Which of so many operations are not in it, in order.
    fn missing(&self, count: usize) -> impl Iterator<Item = usize> + '_ {
        let is_missing = |place: &usize| {
            let word = self.words.get(place / 64 - self.full);
            word.is_none_or(|word| word >> (place % 64) & 1 == 0)
        };
        (self.full * 64..count).filter(is_missing)
    }
}
