//! Single leader: one term, one leader. It is what is seen of election safety (Ongaro and Ousterhout 2014, fig. 3) at the port.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::replicated_log::port::{Notice, ReplicatedLog};

/// How many terms are remembered.
const KEPT_MAX: usize = 4096;

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct SingleLeader {
    failures: FailurePattern,
    /// Who leads in a term, and since when that is known.
    leaders: BTreeMap<u64, (NodeId, Moment)>,
    count: u64,
}

impl<C: Payload> Property<ReplicatedLog<C>> for SingleLeader {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, ReplicatedLog<C>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let Fact::Indicated(
            node,
            Notice::Leader {
                term,
                leader: Some(leader),
            },
        ) = fact
        else {
            return Ok(());
        };
        if self.failures.has_failed(*node) {
            return Ok(());
        }
        if !self.leaders.contains_key(term) {
            self.count += 1;
        }
        let (known, since) = *self.leaders.entry(*term).or_insert((*leader, moment));
        if known != *leader {
            let what = format!(
                "node {} hears that node {} leads in term {term}, where node {} did",
                node.0, leader.0, known.0
            );
            return Err(Violation {
                before: Some(since),
                ..Violation::new(moment, &[*leader, known], what)
            });
        }
        if self.leaders.len() > KEPT_MAX {
            self.leaders.pop_first();
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.count, "leader")
    }
}
