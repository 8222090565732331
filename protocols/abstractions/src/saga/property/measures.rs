//! What can be measured of sagas: how long others see half of them.

use alloc::collections::BTreeMap;
use alloc::vec;

use sim_core::kernel::distribution::Distribution;
use sim_core::kernel::property::{
    End, Fact, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::saga::port::{Progress, SagaId, Sagas};

/// The observer.
#[derive(Clone, Debug, Default, Hash)]
pub struct Measures {
    /// Sagas that have begun and not ended, and when the first step of each was done.
    open: BTreeMap<SagaId, Option<SimTime>>,
    times: Distribution,
}

impl Measures {
    /// What it finds.
    pub const METRICS: &'static [Metric] = &[Metric::times(
        "half_done",
        "time from the first step of a saga until it ends: so long others see what may be taken back",
    )];
}

impl Property<Sagas> for Measures {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Sagas>) -> Result<(), Violation> {
        match *fact {
            Fact::Indicated(_, Progress::Begun { saga, .. }) => {
                self.open.entry(*saga).or_default();
            }
            // Who recovers says once more what is over.
            Fact::Indicated(_, Progress::Done(saga)) => {
                if let Some(since) = self.open.get_mut(saga) {
                    since.get_or_insert(moment.at);
                }
            }
            Fact::Indicated(_, Progress::Ended(saga, _)) => {
                if let Some(Some(since)) = self.open.remove(saga) {
                    self.times.add(since, moment);
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::Measured(vec![Measure {
            name: "half_done",
            quantity: Quantity::Times(self.times.clone()),
        }])
    }
}
