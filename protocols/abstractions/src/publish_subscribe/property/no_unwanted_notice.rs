//! No unwanted notice: nobody hears of what it has never asked for.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::publish_subscribe::port::{Demand, Notice, PubSub};
use crate::publish_subscribe::{Pattern, Watch};

/// The checker. A subscription that has ended is one that was asked for: its last events may be under way.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoUnwantedNotice {
    failures: FailurePattern,
    asked: BTreeMap<NodeId, BTreeSet<Pattern>>,
    notices: u64,
}

impl Property<PubSub> for NoUnwantedNotice {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, PubSub>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Requested(
                node,
                Demand::Subscribe(pattern) | Demand::Watch(Watch { pattern, .. }),
            ) => {
                self.asked.entry(node).or_default().insert(pattern.clone());
            }
            Fact::Indicated(node, Notice::Notified { id, topic })
                if !self.failures.has_failed(node) =>
            {
                let asked = self.asked.get(&node).into_iter().flatten();
                if !asked.into_iter().any(|pattern| pattern.matches(topic)) {
                    let what = format!("node {} heard of {id} {topic}, and had not asked", node.0);
                    return Err(Violation::new(moment, &[node], what));
                }
                self.notices += 1;
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.notices, "notice")
    }
}
