//! From a history to a verdict.

use alloc::vec;
use alloc::vec::Vec;

use super::history::{History, Operation, PendingCount, Response};
use super::search::{Goal, PossibleState, Search, SearchResult, Steps};
use crate::rpc::service::Service;

/// To find the first call that cannot be explained, each further search may take this part of the steps that are left.
const PART: u64 = 3;
/// The search for replies that it could have had only improves a report. It may take so many steps …
const OTHER_REPLIES: u64 = 10_000;
/// … and so many for each call.
const OTHER_REPLIES_PER_CALL: u64 = 1_000;
/// How many other replies are tried in place of one that cannot be explained.
const INSTEAD: usize = 16;
/// The search for all states in which a history may end may take so many steps …
const CUT: u64 = 256;
/// … and so many for each call and state before.
const CUT_PER_CALL: u64 = 8;
/// If an object may be in more states than this, the history that tells them apart is kept.
const POSSIBLE_MAX: usize = 64;

/// Whether a history is linearizable.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Verdict<R> {
    /// An order of the calls explains all replies.
    Linearizable,
    /// None does.
    Unexplained(Unexplained<R>),
    /// The steps were used up before the search was complete.
    Undecided,
}

/// A call whose reply no order explains, though some order explains all replies before.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Unexplained<R> {
    /// Its place in the history.
    pub place: usize,
    /// Replies that could be explained, sorted; only a few if there are many.
    pub instead: Vec<R>,
}

/// Judges a history that begins with the default state, in so many steps. Operations are in the order of their beginnings.
#[must_use]
pub fn judge<S: Service>(history: &[Operation<S>], steps: u64) -> Verdict<S::Reply> {
    judge_within(history, steps, u64::MAX)
}

/// Checks a history like [`judge`], but returns [`Verdict::Undecided`] rather than retain more than about `memory` bytes.
#[must_use]
pub fn judge_within<S: Service>(
    history: &[Operation<S>],
    steps: u64,
    memory: u64,
) -> Verdict<S::Reply> {
    Start::new().judge(
        history,
        &mut Steps {
            memory,
            ..Steps::new(steps)
        },
    )
}

/// How a history may begin.
#[derive(Clone, Debug, Hash)]
pub(super) struct Start<S: Service> {
    /// The states in which the object may be.
    pub(super) possible: Vec<PossibleState<S>>,
    /// Operations from before that may still take effect.
    pub(super) pending: Vec<PendingCount<S::Request>>,
}

impl<S: Service> Start<S> {
    /// The object is new.
    pub(super) fn new() -> Self {
        Start {
            possible: vec![PossibleState {
                state: S::State::default(),
                used: Vec::new(),
            }],
            pending: Vec::new(),
        }
    }

    pub(super) fn judge(&self, history: &[Operation<S>], steps: &mut Steps) -> Verdict<S::Reply> {
        match self.search(history, u64::MAX, steps) {
            SearchResult::Explained(_) => Verdict::Linearizable,
            SearchResult::Impossible(furthest) => {
                Verdict::Unexplained(self.name(history, furthest, steps))
            }
            SearchResult::Undecided => Verdict::Undecided,
        }
    }

    /// How another history may begin after this one, in which no call is under way any more; `None` if that is not found in
    /// few steps.
    ///
    /// # Errors
    /// The first call that cannot be explained.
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

    /// Forgets pending operations that have taken effect in every possible state, and groups in which none is left.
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

    /// Is there an order that explains all replies up to the time `until`?
    fn search(&self, history: &[Operation<S>], until: u64, steps: &mut Steps) -> SearchResult<S> {
        let history = History::new(&self.pending, history, until);
        Search::new(&history).explore(&self.possible, Goal::One, steps)
    }

    /// The first call of a history that cannot be explained, if no order explains the reply at `furthest`: all replies before can be
    /// explained, so it is this call or a later one. Most often it is this one, which is named also if there are not enough steps
    /// to be sure.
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

    /// Which other replies could have been given at the end of a history.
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
