//! Checks whether a history is linearizable, and finds the first illegal response if it is not.

use alloc::vec;
use alloc::vec::Vec;

use super::SequentialSpec;
use super::history::{History, Operation, PendingCount, Response};
use super::search::{Goal, PossibleState, Search, SearchResult, StepBudget};

/// The first illegal response is found by binary search. Each probe of that search may use the
/// remaining steps divided by this number.
const PROBE_BUDGET_DIVISOR: u64 = 3;
/// The base step budget for finding legal replies. These replies appear only in the violation
/// message and do not affect the verdict.
const LEGAL_REPLY_STEPS: u64 = 10_000;
/// The additional step budget per call for finding legal replies.
const LEGAL_REPLY_STEPS_PER_CALL: u64 = 1_000;
/// The maximum number of alternative replies to try in place of an illegal one.
const CANDIDATE_REPLIES_MAX: usize = 16;
/// The base step budget for finding all final states of a history.
const COMPACTION_STEPS: u64 = 256;
/// The additional step budget per call and initial state for finding all final states.
const COMPACTION_STEPS_PER_CALL: u64 = 8;
/// The maximum number of final states that may replace a history. If there are more, the history is
/// kept.
const FINAL_STATES_MAX: usize = 64;

/// The result of a linearizability check.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Verdict<R> {
    /// Some linearization of the calls produces all replies.
    Linearizable,
    /// No linearization exists.
    NotLinearizable(IllegalResponse<R>),
    /// The search exhausted its step or memory budget.
    Inconclusive,
}

/// The first response that makes a history non-linearizable. The prefix of the history before this
/// response is linearizable.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct IllegalResponse<R> {
    /// The index of the operation in the history.
    pub index: usize,
    /// The replies that would have been legal, sorted. The list may be incomplete.
    pub legal_replies: Vec<R>,
}

/// Checks whether a history is linearizable, using at most `steps` search steps.
///
/// The object starts in its default state. The operations must be sorted by invocation time.
#[must_use]
pub fn check<S: SequentialSpec>(history: &[Operation<S>], steps: u64) -> Verdict<S::Reply> {
    check_within(history, steps, u64::MAX)
}

/// Like [`check`], but returns [`Verdict::Inconclusive`] if the search needs more than about
/// `memory` bytes.
#[must_use]
pub fn check_within<S: SequentialSpec>(
    history: &[Operation<S>],
    steps: u64,
    memory: u64,
) -> Verdict<S::Reply> {
    InitialConditions::new().check(history, &mut StepBudget { memory, ..StepBudget::new(steps) })
}

/// The initial conditions of a history, which summarize all earlier operations on the object.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct InitialConditions<S: SequentialSpec> {
    /// The possible states of the object.
    pub(super) possible: Vec<PossibleState<S>>,
    /// The earlier operations that are still pending and may yet take effect.
    pub(super) pending: Vec<PendingCount<S::Request>>,
}

impl<S: SequentialSpec> InitialConditions<S> {
    /// Returns the initial conditions of a new object.
    pub(super) fn new() -> Self {
        InitialConditions {
            possible: vec![PossibleState { state: S::State::default(), used: Vec::new() }],
            pending: Vec::new(),
        }
    }

    pub(super) fn check(
        &self,
        history: &[Operation<S>],
        steps: &mut StepBudget,
    ) -> Verdict<S::Reply> {
        match self.search(history, u64::MAX, steps) {
            SearchResult::Linearizable(_) => Verdict::Linearizable,
            SearchResult::NotLinearizable(furthest) => {
                Verdict::NotLinearizable(self.first_illegal_response(history, furthest, steps))
            }
            SearchResult::Inconclusive => Verdict::Inconclusive,
        }
    }

    /// Returns the initial conditions for the operations that follow `history`, which must have no
    /// calls in flight.
    ///
    /// Returns `None` if the search exceeds a small step budget or finds too many final states.
    ///
    /// # Errors
    /// Returns the first illegal response if the history is not linearizable.
    pub(super) fn after(
        &self,
        history: &[Operation<S>],
        steps: &mut StepBudget,
    ) -> Result<Option<Self>, IllegalResponse<S::Reply>> {
        let all = History::new(&self.pending, history, u64::MAX);
        let size = (history.len() * self.possible.len()) as u64;
        let result = steps
            .with_limit(COMPACTION_STEPS + COMPACTION_STEPS_PER_CALL * size, |steps| {
                Search::new(&all).explore(&self.possible, Goal::All, steps)
            });
        match result {
            SearchResult::Linearizable(possible) if possible.len() <= FINAL_STATES_MAX => {
                let pending = all.pending.iter().map(|group| group.count()).collect();
                let mut start = InitialConditions { possible, pending };
                start.drop_used();
                Ok(Some(start))
            }
            SearchResult::NotLinearizable(furthest) => {
                Err(self.first_illegal_response(history, furthest, steps))
            }
            SearchResult::Linearizable(_) | SearchResult::Inconclusive => Ok(None),
        }
    }

    /// Removes the pending operations that have taken effect in every possible state. Then removes
    /// the groups that have become empty.
    fn drop_used(&mut self) {
        for (index, pending) in self.pending.iter_mut().enumerate() {
            let used = self.possible.iter().map(|possible| possible.used[index]);
            let used_by_all = used.min().unwrap_or(0);
            pending.count -= used_by_all;
            for possible in &mut self.possible {
                possible.used[index] -= used_by_all;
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
    fn search(
        &self,
        history: &[Operation<S>],
        until: u64,
        steps: &mut StepBudget,
    ) -> SearchResult<S> {
        let history = History::new(&self.pending, history, until);
        Search::new(&history).explore(&self.possible, Goal::One, steps)
    }

    /// Finds the first illegal response of a non-linearizable history by binary search over its
    /// prefixes.
    ///
    /// The prefix before time `furthest` is linearizable, so the first illegal response occurs at
    /// `furthest` or later. It usually occurs exactly at `furthest`, so that time is probed first.
    /// If a probe runs out of steps, its prefix counts as non-linearizable, so the reported
    /// response may precede the actual first illegal one.
    fn first_illegal_response(
        &self,
        history: &[Operation<S>],
        furthest: u64,
        steps: &mut StepBudget,
    ) -> IllegalResponse<S::Reply> {
        let ended = |(index, operation): (usize, &Operation<S>)| match operation.response {
            Response::Returned(ended, _) if ended >= furthest => Some((ended, index)),
            _ => None,
        };
        let mut ends: Vec<_> = history.iter().enumerate().filter_map(ended).collect();
        ends.sort();
        let mut low = 0;
        let mut high = ends.len() - 1;
        let mut next = 0;
        while low < high {
            let result = steps.with_limit(steps.remaining / PROBE_BUDGET_DIVISOR, |steps| {
                self.search(history, ends[next].0, steps)
            });
            if matches!(result, SearchResult::Linearizable(_)) {
                low = next + 1;
            } else {
                high = next;
            }
            next = usize::midpoint(low, high);
        }
        let (until, index) = ends[high];
        let budget = LEGAL_REPLY_STEPS + LEGAL_REPLY_STEPS_PER_CALL * history.len() as u64;
        let legal_replies =
            steps.with_limit(budget, |steps| self.legal_replies(history, until, index, steps));
        IllegalResponse { index, legal_replies }
    }

    /// Returns alternative replies for the operation at `index`. Each of them would make the
    /// history linearizable up to time `until`.
    fn legal_replies(
        &self,
        history: &[Operation<S>],
        until: u64,
        index: usize,
        steps: &mut StepBudget,
    ) -> Vec<S::Reply> {
        let begun = history[index].invoked_at;
        let mut history = History::new(&self.pending, history, until);
        let mut returned = history.returned.iter();
        let Some(at) = returned.position(|returned| returned.operation.invoked_at == begun) else {
            return Vec::new();
        };
        let mut search = Search::new(&history).watching(at);
        search.explore(&self.possible, Goal::One, steps);
        let mut legal_replies = core::mem::take(&mut search.alternative_replies);
        legal_replies.truncate(CANDIDATE_REPLIES_MAX);
        let mut confirmed = Vec::new();
        for reply in &legal_replies {
            history.returned[at].reply = reply;
            let result = Search::new(&history).explore(&self.possible, Goal::One, steps);
            if matches!(result, SearchResult::Linearizable(_)) {
                confirmed.push(reply.clone());
            }
        }
        confirmed.sort();
        confirmed
    }
}
