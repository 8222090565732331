//! The safety property of mutual exclusion and leases.

use alloc::collections::BTreeMap;
use alloc::format;
use core::marker::PhantomData;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use super::exclusive::{AccessEvent, Exclusive};

/// Checker for mutual exclusion (ME1): at most one process has exclusive access at any time.
///
/// A process has access from the grant until it reports the end of its access or crashes. A paused process reports
/// nothing, so it keeps its access. Byzantine and excluded processes are ignored.
#[derive(Clone, Debug, Hash)]
pub struct MutualExclusion<P> {
    /// The processes that have access, each with the moment of its grant.
    holders: BTreeMap<NodeId, Moment>,
    failures: FailurePattern,
    grants: u64,
    port: PhantomData<fn() -> P>,
}

impl<P> MutualExclusion<P> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        MutualExclusion {
            holders: BTreeMap::new(),
            failures: FailurePattern::new(),
            grants: 0,
            port: PhantomData,
        }
    }
}

impl<P> Default for MutualExclusion<P> {
    fn default() -> Self {
        MutualExclusion::new()
    }
}

impl<P: Exclusive> Property<P> for MutualExclusion<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, indication)
                if P::classify_indication(indication) == AccessEvent::Granted =>
            {
                self.grants += 1;
                let mut others = self.holders.iter().filter(|(holder, _)| **holder != node);
                if let Some((holder, since)) = others.next() {
                    let (new, old, wording) = (node.0, holder.0, P::WORDING);
                    let (acquired, held) = (wording.acquired, wording.held);
                    let message = format!("node {new} {acquired} while node {old} {held}");
                    return Err(Violation {
                        conflicts_with: Some(*since),
                        ..Violation::new(moment, &[*holder, node], message)
                    });
                }
                self.holders.entry(node).or_insert(moment);
            }
            Observation::Indicated(node, _)
            | Observation::Crashed(node)
            | Observation::Byzantine(node)
            | Observation::Excluded(node) => {
                self.holders.remove(&node);
            }
            Observation::Requested(..)
            | Observation::Absent(_)
            | Observation::Recovered(_)
            | Observation::Omitted(_)
            | Observation::Disrupted(_)
            | Observation::Healed => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.grants, P::WORDING.noun)
    }
}
