//! Histories: the invocations and responses of the operations on one object (Herlihy and Wing
//! 1990).

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use super::SequentialSpec;

/// A call as observed by its client. All times are logical event numbers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Operation<S: SequentialSpec> {
    /// The request that the client sent.
    pub request: S::Request,
    /// The invocation time.
    pub invoked_at: u64,
    /// The response, if one is known.
    pub response: Response<S::Reply>,
    /// An estimate of the linearization point, or [`Self::NO_HINT`] if there is none. The search
    /// first tries to linearize the operation at the estimated time. The hint affects only the
    /// speed of the search, not whether the history is linearizable.
    pub hint: u64,
}

/// The response to a call.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Response<R> {
    /// The call returned this reply at this time.
    Returned(u64, R),
    /// No response is known. The call may take effect at any time after its invocation, or not at
    /// all.
    Pending,
    /// The call is known not to have taken effect.
    NotExecuted,
}

impl<S: SequentialSpec> Operation<S> {
    /// The value for an operation that has no linearization point hint.
    pub const NO_HINT: u64 = u64::MAX;
}

/// Pending operations that have the same request and were invoked before the history starts. They
/// are interchangeable, so only their count is stored.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct PendingCount<Q> {
    pub(super) request: Q,
    pub(super) count: u32,
}

/// A history in the form that the search uses, split into completed and pending operations.
pub(super) struct History<'a, S: SequentialSpec> {
    /// The completed operations, in invocation order.
    pub(super) returned: Vec<Returned<'a, S>>,
    /// The pending operations, grouped by request.
    pub(super) pending: Vec<PendingGroup<'a, S::Request>>,
    /// The total number of pending operations in all groups.
    pub(super) pending_count: u32,
}

/// A completed operation with its response.
pub(super) struct Returned<'a, S: SequentialSpec> {
    pub(super) operation: &'a Operation<S>,
    pub(super) ended: u64,
    pub(super) reply: &'a S::Reply,
}

/// The pending operations that have the same request. The search uses them in invocation order,
/// because an earlier one can be linearized wherever a later one can.
pub(super) struct PendingGroup<'a, Q> {
    pub(super) request: &'a Q,
    /// The invocation times, in ascending order. Operations from before the history have time 0.
    invoked_at: Vec<u64>,
    hints: Vec<u64>,
}

impl<'a, S: SequentialSpec> History<'a, S> {
    /// Builds the prefix of a history up to time `until`. The `operations` must be in invocation
    /// order. `earlier` lists the pending operations from before the history.
    pub(super) fn new(
        earlier: &'a [PendingCount<S::Request>],
        operations: &'a [Operation<S>],
        until: u64,
    ) -> Self {
        let group = |request, count| PendingGroup {
            request,
            invoked_at: vec![0; count as usize],
            hints: Vec::new(),
        };
        let mut returned = Vec::new();
        let mut pending = Vec::new();
        let mut group_indexes = BTreeMap::new();
        for PendingCount { request, count } in earlier {
            group_indexes.insert(request, pending.len());
            pending.push(group(request, *count));
        }
        for operation in operations.iter().take_while(|known| known.invoked_at <= until) {
            match &operation.response {
                Response::NotExecuted => (),
                Response::Returned(ended, reply) if *ended <= until => {
                    returned.push(Returned { operation, ended: *ended, reply })
                }
                // A pending read has no effect and no observed reply, so it can be dropped.
                _ if S::is_read_only(&operation.request) => (),
                _ => {
                    let index = *group_indexes.entry(&operation.request).or_insert(pending.len());
                    if index == pending.len() {
                        pending.push(group(&operation.request, 0));
                    }
                    pending[index].invoked_at.push(operation.invoked_at);
                    if operation.hint < u64::MAX {
                        pending[index].hints.push(operation.hint);
                    }
                }
            }
        }
        for group in &mut pending {
            group.hints.sort();
        }
        let counts = pending.iter().map(|group| group.invoked_at.len());
        let pending_count = u32::try_from(counts.sum::<usize>()).unwrap_or(u32::MAX);
        History { returned, pending, pending_count }
    }
}

impl<Q: Clone> PendingGroup<'_, Q> {
    /// Summarizes the group for a later history, which starts after all of these invocations.
    pub(super) fn count(&self) -> PendingCount<Q> {
        PendingCount {
            request: self.request.clone(),
            count: u32::try_from(self.invoked_at.len()).unwrap_or(u32::MAX),
        }
    }

    /// Skips the first `used` operations and returns the invocation time of the next one. Returns
    /// `None` if no operation remains.
    pub(super) fn invoked_at(&self, used: u32) -> Option<u64> {
        self.invoked_at.get(used as usize).copied()
    }

    /// Returns the first linearization point hint later than `after`, or `u64::MAX` if there is
    /// none.
    pub(super) fn hint(&self, after: u64) -> u64 {
        let next = self.hints.partition_point(|hint| *hint <= after);
        self.hints.get(next).copied().unwrap_or(u64::MAX)
    }
}
