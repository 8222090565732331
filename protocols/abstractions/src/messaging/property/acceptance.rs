//! What can be measured of what a broker accepts: how long that takes, how much it takes, and how long it keeps it.

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::distribution::Distribution;
use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::messaging::MessageId;
use crate::messaging::port::{End as Ending, Messaging, Progress};

/// The observer. It remembers what was published as long as the broker may have it.
#[derive(Clone, Debug, Default, Hash)]
pub struct Acceptance {
    failures: FailurePattern,
    published: BTreeMap<MessageId, SimTime>,
    latency: Distribution,
    kept: Distribution,
    accepted: u64,
}

impl Acceptance {
    /// What it finds.
    pub const METRICS: &'static [Metric] = &[
        Metric::times(
            "accept_latency",
            "time from the publishing of a message until its producer hears that the broker has accepted it",
        ),
        Metric::number(
            "accepted_per_second",
            "messages of which producers have heard that the broker has accepted them, a second of virtual time",
        ),
        Metric::times(
            "kept",
            "time from the publishing of a record until the log deletes it, because its retention is over",
        ),
    ];
}

impl Property<Messaging> for Acceptance {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Indicated(node, _) if self.failures.has_failed(*node) => (),
            Fact::Indicated(_, Progress::Published(id)) => {
                self.published.insert(*id, moment.at);
            }
            Fact::Indicated(_, Progress::Refused(id)) => {
                self.published.remove(id);
            }
            Fact::Indicated(_, Progress::Accepted(id)) => {
                self.accepted += 1;
                if let Some(published) = self.published.get(id) {
                    self.latency.add(*published, moment);
                }
            }
            Fact::Indicated(_, Progress::Ended { id, why, .. }) => {
                if let (Some(published), Ending::Deleted) = (self.published.remove(id), why) {
                    self.kept.add(published, moment);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let times = |name, times: &Distribution| Measure {
            name,
            quantity: Quantity::Times(times.clone()),
        };
        let mut measures = vec![
            times("accept_latency", &self.latency),
            times("kept", &self.kept),
        ];
        measures.extend(Measure::per_second(
            "accepted_per_second",
            self.accepted,
            end,
        ));
        Finding::Measured(measures)
    }
}
