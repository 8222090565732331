//! What can be measured at mutual exclusion: how long processes wait, and how long nobody is inside although somebody wants to be.

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::distribution::Distribution;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    End, Fact, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::exclusion::port::{Demand, Exclusion, Notice};

/// The observer.
#[derive(Clone, Debug, Default, Hash)]
pub struct Measures {
    /// Who waits, since when.
    waiting: BTreeMap<NodeId, SimTime>,
    inside: Option<NodeId>,
    /// When somebody left, if others waited then.
    left: Option<SimTime>,
    entries: u64,
    waits: Distribution,
    delays: Distribution,
}

impl Measures {
    /// What it finds. The messages are counted by whoever runs the processes.
    pub const METRICS: &'static [Metric] = &[
        Metric::number("entries", "how often a node entered the critical section"),
        Metric::number("messages_per_entry", "messages to other nodes, an entry"),
        Metric::times("waiting_time", "time from asking to enter until entering"),
        Metric::times(
            "synchronization_delay",
            "time from an exit until the next entry, if a node waited already",
        ),
    ];
}

impl Property<Exclusion> for Measures {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Exclusion>) -> Result<(), Violation> {
        match *fact {
            Fact::Requested(node, Demand::Enter) if self.inside != Some(node) => {
                self.waiting.entry(node).or_insert(moment.at);
            }
            Fact::Indicated(node, Notice::Entered) => {
                self.entries += 1;
                self.inside = Some(node);
                if let Some(since) = self.waiting.remove(&node) {
                    self.waits.add(since, moment);
                }
                if let Some(left) = self.left.take() {
                    self.delays.add(left, moment);
                }
            }
            Fact::Indicated(_, Notice::Exited) => {
                self.inside = None;
                self.left = (!self.waiting.is_empty()).then_some(moment.at);
            }
            Fact::Crashed(node) => {
                self.waiting.remove(&node);
                self.inside.take_if(|inside| *inside == node);
                if self.waiting.is_empty() {
                    self.left = None;
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        let times = |name, times: &Distribution| Measure {
            name,
            quantity: Quantity::Times(times.clone()),
        };
        Finding::Measured(vec![
            Measure {
                name: "entries",
                quantity: Quantity::Count(self.entries),
            },
            times("waiting_time", &self.waits),
            times("synchronization_delay", &self.delays),
        ])
    }
}
