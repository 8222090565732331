//! How long it takes until subscribers hear of an event: a figure, which promises nothing.

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::distribution::Distribution;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    End, Fact, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::messaging::{MessageId, Producing};
use crate::publish_subscribe::port::{Notice, PubSub};
use crate::seen::Seen;

/// The observer. A client hears of an event once: what it says again is a copy, or comes from its journal.
#[derive(Clone, Debug, Default, Hash)]
pub struct Latency {
    published: BTreeMap<MessageId, SimTime>,
    /// Who has heard of the events of whom.
    heard: Seen<(NodeId, Producing)>,
    times: Distribution,
    notices: u64,
}

impl Latency {
    /// What it finds.
    pub const METRICS: &'static [Metric] = &[
        Metric::times(
            "notice_latency",
            "time from the publishing of an event until a subscriber hears of it",
        ),
        Metric::number(
            "notices",
            "how often a client has heard of an event, copies aside",
        ),
    ];
}

impl Property<PubSub> for Latency {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, PubSub>) -> Result<(), Violation> {
        match fact {
            Fact::Indicated(_, Notice::Published { id, .. }) => {
                self.published.insert(*id, moment.at);
            }
            Fact::Indicated(node, Notice::Notified { id, .. }) => {
                let is_new = self.heard.insert_from((*node, id.producer), id.number);
                self.notices += u64::from(is_new);
                if let Some(published) = self.published.get(id).filter(|_| is_new) {
                    self.times.add(*published, moment);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::Measured(vec![
            Measure {
                name: "notice_latency",
                quantity: Quantity::Times(self.times.clone()),
            },
            Measure {
                name: "notices",
                quantity: Quantity::Count(self.notices),
            },
        ])
    }
}
