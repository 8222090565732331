//! Histories: the calls on one object, as their clients saw them (Herlihy and Wing 1990).

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use crate::rpc::service::Service;

/// A call as its client saw it. Times are numbers of events.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Operation<S: Service> {
    /// What was asked.
    pub request: S::Request,
    /// When it began.
    pub begun: u64,
    /// How it ended.
    pub response: Response<S::Reply>,
    /// When it probably took effect (its linearization point). The search tries this time first; no verdict depends on it.
    pub guess: u64,
}

/// The response to a call.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Response<R> {
    /// The call returned this reply at this time.
    Returned(u64, R),
    /// No response is known: the call took effect at any time after it began, or not at all.
    Pending,
    /// The call is known not to have taken effect.
    NotExecuted,
}

impl<S: Service> Operation<S> {
    /// There is no guess.
    pub const NO_GUESS: u64 = u64::MAX;
}

/// Pending operations with the same request that began before the history. One is as good as another, so they are only counted.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct PendingCount<Q> {
    pub(super) request: Q,
    pub(super) count: u32,
}

/// A history for which a linearization is sought.
pub(super) struct History<'a, S: Service> {
    /// The operations that returned, in the order of their beginnings.
    pub(super) returned: Vec<Returned<'a, S>>,
    /// The pending ones, by their requests.
    pub(super) pending: Vec<PendingGroup<'a, S::Request>>,
    /// How many pending ones there are in all groups.
    pub(super) pending_count: u32,
}

/// An operation that returned.
pub(super) struct Returned<'a, S: Service> {
    pub(super) operation: &'a Operation<S>,
    pub(super) ended: u64,
    pub(super) reply: &'a S::Reply,
}

/// The pending operations with one request. The search takes the one that began first: it can stand wherever another one can.
pub(super) struct PendingGroup<'a, Q> {
    pub(super) request: &'a Q,
    /// When they began; those from before the history at 0.
    begun: Vec<u64>,
    guesses: Vec<u64>,
}

impl<'a, S: Service> History<'a, S> {
    /// The history of `operations`, which are in the order of their beginnings, up to the time `until`. The `earlier` ones are
    /// pending since before.
    pub(super) fn new(
        earlier: &'a [PendingCount<S::Request>],
        operations: &'a [Operation<S>],
        until: u64,
    ) -> Self {
        let group = |request, count| PendingGroup {
            request,
            begun: vec![0; count as usize],
            guesses: Vec::new(),
        };
        let (mut returned, mut pending) = (Vec::new(), Vec::new());
        let mut places = BTreeMap::new();
        for PendingCount { request, count } in earlier {
            places.insert(request, pending.len());
            pending.push(group(request, *count));
        }
        for operation in operations.iter().take_while(|known| known.begun <= until) {
            match &operation.response {
                Response::NotExecuted => (),
                Response::Returned(ended, reply) if *ended <= until => returned.push(Returned {
                    operation,
                    ended: *ended,
                    reply,
                }),
                // A pending read changes nothing, and nobody has seen its reply.
                _ if S::reads(&operation.request) => (),
                _ => {
                    let place = *places.entry(&operation.request).or_insert(pending.len());
                    if place == pending.len() {
                        pending.push(group(&operation.request, 0));
                    }
                    pending[place].begun.push(operation.begun);
                    if operation.guess < u64::MAX {
                        pending[place].guesses.push(operation.guess);
                    }
                }
            }
        }
        for group in &mut pending {
            group.guesses.sort();
        }
        let counts = pending.iter().map(|group| group.begun.len());
        let pending_count = u32::try_from(counts.sum::<usize>()).unwrap_or(u32::MAX);
        History {
            returned,
            pending,
            pending_count,
        }
    }
}

impl<Q: Clone> PendingGroup<'_, Q> {
    /// The same for a later history: all of them began before it.
    pub(super) fn count(&self) -> PendingCount<Q> {
        PendingCount {
            request: self.request.clone(),
            count: u32::try_from(self.begun.len()).unwrap_or(u32::MAX),
        }
    }

    /// When the next one began, if the search has used so many; `None` if there is none.
    pub(super) fn begun(&self, used: u32) -> Option<u64> {
        self.begun.get(used as usize).copied()
    }

    /// When the next one after a time probably took effect.
    pub(super) fn guess(&self, after: u64) -> u64 {
        let next = self.guesses.partition_point(|guess| *guess <= after);
        self.guesses.get(next).copied().unwrap_or(u64::MAX)
    }
}
