//! The `single_leader` property.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::replicated_log::port::{LogIndication, ReplicatedLog};

/// The maximum number of terms that the checker stores.
const MAX_STORED_TERMS: usize = 4096;

/// Checks that all replicas that report a leader for a term report the same leader. This is Election Safety (Ongaro and
/// Ousterhout 2014, fig. 3) as observed at the port.
#[derive(Clone, Debug, Default, Hash)]
pub struct SingleLeader {
    failures: FailurePattern,
    /// The leader of each term, and the moment at which it was first reported.
    leaders: BTreeMap<u64, (NodeId, Moment)>,
    count: u64,
}

impl<C: Payload> Property<ReplicatedLog<C>> for SingleLeader {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, ReplicatedLog<C>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        let Observation::Indicated(
            node,
            LogIndication::Leader {
                term,
                leader: Some(leader),
            },
        ) = observation
        else {
            return Ok(());
        };
        if self.failures.is_untrusted(*node) {
            return Ok(());
        }
        if !self.leaders.contains_key(term) {
            self.count += 1;
        }
        let (known, since) = *self.leaders.entry(*term).or_insert((*leader, moment));
        if known != *leader {
            let description = format!(
                "node {} reported node {} as the leader of term {term}, which node {} already led",
                node.0, leader.0, known.0
            );
            return Err(Violation {
                conflicts_with: Some(since),
                ..Violation::new(moment, &[*leader, known], description)
            });
        }
        if self.leaders.len() > MAX_STORED_TERMS {
            self.leaders.pop_first();
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.count, "leader")
    }
}
