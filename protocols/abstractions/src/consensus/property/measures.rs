//! What can be measured at consensus: how long a decision takes.

use alloc::collections::BTreeSet;
use alloc::vec;

use sim_core::kernel::distribution::Distribution;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Payload, Port};
use sim_core::kernel::property::{
    End, Fact, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::consensus::port::{Decide, Propose};

/// The observer.
#[derive(Clone, Debug, Default, Hash)]
pub struct Measures {
    first: Option<SimTime>,
    decided: BTreeSet<NodeId>,
    times: Distribution,
}

impl Measures {
    /// What it finds.
    pub const METRICS: &'static [Metric] = &[Metric::times(
        "decision_time",
        "time from the first proposal until a node decides",
    )];
}

impl<V: Payload, P: Port<Request = Propose<V>, Indication = Decide<V>>> Property<P> for Measures {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        match fact {
            Fact::Requested(..) => {
                self.first.get_or_insert(moment.at);
            }
            Fact::Indicated(node, _) if self.decided.insert(*node) => {
                let first = self.first.unwrap_or(moment.at);
                self.times.add(first, moment);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::Measured(vec![Measure {
            name: "decision_time",
            quantity: Quantity::Times(self.times.clone()),
        }])
    }
}
