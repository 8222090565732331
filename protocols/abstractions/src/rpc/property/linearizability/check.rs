//! Checks whether a history is linearizable, and finds the first illegal response if it is not.

use alloc::vec;
use alloc::vec::Vec;

use super::history::{History, Operation, PendingCount, Response};
use super::search::{Goal, PossibleState, Search, SearchResult, Steps};
use crate::rpc::service::Service;

/// The divisor that limits each probe of the binary search for the first illegal response to a fraction of the
/// remaining steps.
const PART: u64 = 3;
/// The base step budget for finding legal replies, which only improve the violation message.
const OTHER_REPLIES: u64 = 10_000;
/// The additional step budget per call for finding legal replies.
const OTHER_REPLIES_PER_CALL: u64 = 1_000;
/// The maximum number of alternative replies to try in place of an illegal one.
const INSTEAD: usize = 16;
/// The base step budget for finding all final states of a history.
const CUT: u64 = 256;
/// The additional step budget per call and initial state for finding all final states.
const CUT_PER_CALL: u64 = 8;
/// The maximum number of final states that may replace a history. If there are more, the history is kept.
const POSSIBLE_MAX: usize = 64;

/// The result of a linearizability check.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Verdict<R> {
    /// Some linearization of the calls produces all replies.
    Linearizable,
    /// No linearization exists.
    Unexplained(Unexplained<R>),
    /// The search exhausted its step or memory budget.
    Undecided,
}

/// The first response that makes a history non-linearizable. The prefix of the history before this response is
/// linearizable.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Unexplained<R> {
    /// The index of the operation in the history.
    pub place: usize,
    /// The replies that would have been legal, sorted. The list may be incomplete.
    pub instead: Vec<R>,
}

/// Checks whether a history is linearizable, using at most `steps` search steps.
///
/// The object starts in its default state. The operations must be sorted by invocation time.
#[must_use]
pub fn check<S: Service>(history: &[Operation<S>], steps: u64) -> Verdict<S::Reply> {
    check_within(history, steps, u64::MAX)
}

/// Checks a history like [`check`], but returns [`Verdict::Undecided`] rather than retain more than about `memory`
/// bytes.
#[must_use]
pub fn check_within<S: Service>(
    history: &[Operation<S>],
    steps: u64,
    memory: u64,
) -> Verdict<S::Reply> {
    Start::new().check(
        history,
        &mut Steps {
            memory,
            ..Steps::new(steps)
        },
    )
}

/// The initial conditions of a history, which summarize all earlier operations on the object.
#[derive(Clone, Debug, Hash)]
pub(super) struct Start<S: Service> {
    /// The possible states of the object.
    pub(super) possible: Vec<PossibleState<S>>,
    /// The earlier operations that are still pending and may yet take effect.
    pub(super) pending: Vec<PendingCount<S::Request>>,
}

impl<S: Service> Start<S> {
    /// Returns the initial conditions of a new object.
    pub(super) fn new() -> Self {
        Start {
            possible: vec![PossibleState {
                state: S::State::default(),
                used: Vec::new(),
            }],
            pending: Vec::new(),
        }
    }

    pub(super) fn check(&self, history: &[Operation<S>], steps: &mut Steps) -> Verdict<S::Reply> {
        match self.search(history, u64::MAX, steps) {
            SearchResult::Explained(_) => Verdict::Linearizable,
            SearchResult::Impossible(furthest) => {
                Verdict::Unexplained(self.name(history, furthest, steps))
            }
            SearchResult::Undecided => Verdict::Undecided,
        }
    }

    /// Returns the initial conditions for the operations that follow `history`, which must have no calls in flight.
    ///
    /// Returns `None` if the search exceeds a small step budget or finds too many final states.
    ///
    /// # Errors
    /// Returns the first illegal response if the history is not linearizable.
    pub(super) fn after(
        &self,
        history: &[Operation<S>],
        steps: &mut Steps,
    ) -> Result<Option<Self>, Unexplained<S::Reply>> {
        let all = History::new(&self.pending, history, u64::MAX);
        let size = (history.len() * self.possible.len()) as u64;
        let explored = steps.up_to(CUT + CUT_PER_CALL * size, |steps| {
            Search::new(&all).explore(&self.possible, Goal::All, steps)
        });
        match explored {
            SearchResult::Explained(possible) if possible.len() <= POSSIBLE_MAX => {
                let pending = all.pending.iter().map(|group| group.count()).collect();
                let mut start = Start { possible, pending };
                start.drop_used();
                Ok(Some(start))
            }
            SearchResult::Impossible(furthest) => Err(self.name(history, furthest, steps)),
            SearchResult::Explained(_) | SearchResult::Undecided => Ok(None),
        }
    }

    /// Removes the pending operations that have taken effect in every possible state, and then the empty groups.
    fn drop_used(&mut self) {
        for (place, pending) in self.pending.iter_mut().enumerate() {
            let used = self.possible.iter().map(|possible| possible.used[place]);
            let by_all = used.min().unwrap_or(0);
            pending.count -= by_all;
            for possible in &mut self.possible {
                possible.used[place] -= by_all;
            }
        }
        for possible in &mut self.possible {
            let mut pending = self.pending.iter();
            let is_left = |_: &_| pending.next().is_some_and(|pending| pending.count > 0);
            possible.used.retain(is_left);
        }
        self.pending.retain(|pending| pending.count > 0);
    }

    /// Searches for a linearization of the prefix of `history` that ends at time `until`.
    fn search(&self, history: &[Operation<S>], until: u64, steps: &mut Steps) -> SearchResult<S> {
        let history = History::new(&self.pending, history, until);
        Search::new(&history).explore(&self.possible, Goal::One, steps)
    }

    /// Finds the first illegal response of a non-linearizable history by binary search over its prefixes.
    ///
    /// The prefix before `furthest` is linearizable, so the result is the response at that time or a later one. It is
    /// usually the one at `furthest`, which is therefore tried first. A probe that runs out of steps counts as
    /// non-linearizable, so the result may be too early.
    fn name(
        &self,
        history: &[Operation<S>],
        furthest: u64,
        steps: &mut Steps,
    ) -> Unexplained<S::Reply> {
        let ended = |(place, operation): (usize, &Operation<S>)| match operation.response {
            Response::Returned(ended, _) if ended >= furthest => Some((ended, place)),
            _ => None,
        };
        let mut ends: Vec<_> = history.iter().enumerate().filter_map(ended).collect();
        ends.sort();
        let (mut low, mut high, mut next) = (0, ends.len() - 1, 0);
        while low < high {
            let explored = steps.up_to(steps.left / PART, |steps| {
                self.search(history, ends[next].0, steps)
            });
            if matches!(explored, SearchResult::Explained(_)) {
                low = next + 1;
            } else {
                high = next;
            }
            next = usize::midpoint(low, high);
        }
        let (until, place) = ends[high];
        let most = OTHER_REPLIES + OTHER_REPLIES_PER_CALL * history.len() as u64;
        let instead = steps.up_to(most, |steps| self.instead(history, until, place, steps));
        Unexplained { place, instead }
    }

    /// Returns replies of the operation at `index` that would make the prefix up to `until` linearizable.
    fn instead(
        &self,
        history: &[Operation<S>],
        until: u64,
        place: usize,
        steps: &mut Steps,
    ) -> Vec<S::Reply> {
        let begun = history[place].begun;
        let mut history = History::new(&self.pending, history, until);
        let mut returned = history.returned.iter();
        let Some(at) = returned.position(|returned| returned.operation.begun == begun) else {
            return Vec::new();
        };
        let mut search = Search::new(&history).watching(at);
        search.explore(&self.possible, Goal::One, steps);
        let mut instead = core::mem::take(&mut search.instead);
        instead.truncate(INSTEAD);
        let mut fitting = Vec::new();
        for reply in &instead {
            history.returned[at].reply = reply;
            let explored = Search::new(&history).explore(&self.possible, Goal::One, steps);
            if matches!(explored, SearchResult::Explained(_)) {
                fitting.push(reply.clone());
            }
        }
        fitting.sort();
        fitting
    }
}
