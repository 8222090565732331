//! The session guarantees read-your-writes and monotonic reads.
//!
//! Source: Terry et al. 1994, "Session guarantees for weakly consistent replicated data", §3.1 and §3.2.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use kernel::prelude::{Either, NodeId};
use kernel::property::{
    CheckResult, Description, FailurePattern, Ignored, Moment, Observation, Property, RunEnd,
    Violation,
};

use crate::services::{Data, Indication, Reply, ServiceGraph, Version};
use crate::{CallEvent, CallOutcome, IdempotencyKey};

/// A session guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Guarantee {
    ReadYourWrites,
    MonotonicReads,
}

/// For each store, the most recent version that a session has written or read, and when that call finished.
type LowerBounds = Vec<(Version, Ignored<Moment>)>;

/// A checker for one session guarantee. A session ends when its client crashes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Session {
    guarantee: Guarantee,
    failures: FailurePattern,
    /// The bounds by client and key.
    bounds: BTreeMap<(NodeId, u64), LowerBounds>,
    /// The key of each pending call, and its bounds when the call started.
    pending: BTreeMap<IdempotencyKey, (u64, LowerBounds)>,
    checked: u64,
}

impl Session {
    pub(super) const fn new(guarantee: Guarantee) -> Self {
        Session {
            guarantee,
            failures: FailurePattern::new(),
            bounds: BTreeMap::new(),
            pending: BTreeMap::new(),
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
        for read in &data.read {
            let Some((bound, since)) = at_start.iter().find(|it| it.0.store == read.store) else {
                continue;
            };
            self.checked += 1;
            if read.number < bound.number {
                let node = call.client.0;
                let message = Description::about(
                    call,
                    format!(
                        "node {node} read {read} for key {key} in {call}, although it had already {verb} {bound}"
                    ),
                );
                return Err(Violation {
                    conflicts_with: Some(since.0),
                    ..Violation::new(moment, &[call.client], message)
                });
            }
        }
        for &version in observed {
            let bounds = self.bounds.entry((call.client, key)).or_default();
            bounds.retain(|(bound, _)| bound.store != version.store || *bound >= version);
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
        match *observation {
            Observation::Crashed(node) => {
                self.bounds.retain(|(client, _), _| *client != node);
                self.pending.retain(|call, _| call.client != node);
            }
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, Indication::Rpc(Either::Left(event))) => match event {
                CallEvent::Started { key, request, .. } => {
                    let bounds = self.bounds.get(&(node, request.key)).cloned();
                    self.pending
                        .insert(*key, (request.key, bounds.unwrap_or_default()));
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
