//! The session guarantees read-your-writes and monotonic reads.
//!
//! Source: Terry et al. 1994, "Session guarantees for weakly consistent replicated data", §3.1 and
//! §3.2.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

use kernel::prelude::{Either, NodeId};
use kernel::property::{
    CheckResult, Description, FailurePattern, Ignored, Moment, Observation, Property, RunEnd,
    Violation,
};
use rpc::{CallEvent, CallOutcome, IdempotencyKey};

use super::write_order::WriteOrder;
use crate::{CacheAccess, Data, Indication, Reply, ServiceGraph, Version};

/// A session guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Guarantee {
    ReadYourWrites,
    MonotonicReads,
}

/// For each store, the most recent version that a session has written or read, and when that call
/// finished.
type LowerBounds = Vec<(Version, Ignored<Moment>)>;

/// A checker for one session guarantee. A session spans the restarts of its client.
///
/// A read must include the earlier accesses of its own request, and those of the calls that
/// finished before it started.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Session {
    guarantee: Guarantee,
    failures: FailurePattern,
    /// The bounds by client and key.
    bounds: BTreeMap<(NodeId, u64), LowerBounds>,
    /// The key of each pending call, and its bounds when the call started.
    pending: BTreeMap<IdempotencyKey, (u64, LowerBounds)>,
    order: WriteOrder,
    /// The last time that a cache stored each version, by key.
    cached: BTreeSet<(u64, Version)>,
    checked: u64,
}

impl Session {
    pub(super) fn new(guarantee: Guarantee) -> Self {
        Session {
            guarantee,
            failures: FailurePattern::new(),
            bounds: BTreeMap::new(),
            pending: BTreeMap::new(),
            order: WriteOrder::default(),
            cached: BTreeSet::new(),
            checked: 0,
        }
    }

    fn on_success(
        &mut self,
        moment: Moment,
        call: IdempotencyKey,
        (key, at_start): (u64, LowerBounds),
        data: &Data,
    ) -> Result<(), Violation> {
        let (observed, verb) = match self.guarantee {
            Guarantee::ReadYourWrites => (&data.written, "written"),
            Guarantee::MonotonicReads => (&data.read, "read"),
        };
        let position = |version| self.order.position(key, version);
        let across_calls = data.read.iter().filter_map(|read| {
            let (bound, since) = at_start.iter().find(|it| it.0.store == read.store)?;
            Some((*read, *bound, Some(since.0)))
        });
        let within_call = data
            .program_order
            .iter()
            .filter(|it| it.follows_write == (self.guarantee == Guarantee::ReadYourWrites));
        for (read, bound, since) in
            across_calls.chain(within_call.map(|it| (it.read, it.earlier, None)))
        {
            self.checked += 1;
            if position(read) < position(bound) {
                let node = call.client.named();
                let message = format!(
                    "{node} read {read} for key {key} in {call}, although it had already {verb} \
                     {bound}"
                );
                let written = self.order.written_at(key, bound);
                let description = if self.cached.contains(&(key, read)) {
                    Description::about(format_args!("row {key}"), message)
                } else {
                    Description::about(call, message)
                };
                return Err(Violation {
                    conflicts_with: since.or(written),

                    ..Violation::new(moment, &[call.client], description)
                });
            }
        }
        for &version in observed {
            let bounds = self.bounds.entry((call.client, key)).or_default();
            bounds.retain(|(bound, _)| {
                bound.store != version.store || position(*bound) >= position(version)
            });
            if bounds.iter().all(|(bound, _)| bound.store != version.store) {
                bounds.push((version, Ignored(moment)));
            }
        }
        Ok(())
    }
}

impl Property<ServiceGraph> for Session {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, ServiceGraph>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        if let Observation::Indicated(node, indication) = *observation {
            self.order.observe(moment, node, indication);
        }
        match *observation {
            Observation::Indicated(_, Indication::Cache(event))
                if event.access == CacheAccess::Store =>
            {
                self.cached.extend(event.versions.iter().map(|it| (event.key, *it)));
            }
            Observation::Crashed(node, _) => {
                self.pending.retain(|call, _| call.client != node);
            }
            Observation::Indicated(node, _) if self.failures.is_byzantine(node) => (),
            Observation::Indicated(node, Indication::Rpc(Either::Left(event))) => match event {
                CallEvent::Started { key, request, .. } => {
                    let bounds = self.bounds.get(&(node, request.key)).cloned();
                    self.pending.insert(*key, (request.key, bounds.unwrap_or_default()));
                }
                CallEvent::Finished { key, outcome, .. } => {
                    if let (Some(call), CallOutcome::Success(Reply::Data(data))) =
                        (self.pending.remove(key), outcome)
                    {
                        return self.on_success(moment, *key, call, data);
                    }
                }
            },
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.checked, "read")
    }
}
