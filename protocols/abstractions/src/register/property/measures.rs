//! What can be measured at a register: how many reads are stale.

use alloc::vec::Vec;

use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{
    End, Fact, Finding, Measure, Metric, Moment, Property, Quantity, Violation,
};

use super::regularity::Regularity;
use crate::register::port::Register;

/// The observer.
#[derive(Clone, Debug, Hash)]
pub struct Measures<V> {
    regularity: Regularity<V>,
    stale: u64,
}

impl<V> Default for Measures<V> {
    fn default() -> Self {
        Measures::new()
    }
}

impl<V> Measures<V> {
    /// What it finds.
    pub const METRICS: &'static [Metric] = &[Metric::number(
        "stale_ratio",
        "share of the reads that returned a value that had been overwritten",
    )];

    /// For any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        Measures {
            regularity: Regularity::new(),
            stale: 0,
        }
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Measures<V> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Register<V, G>>) -> Result<(), Violation> {
        self.stale += u64::from(self.regularity.see(moment, fact).is_err());
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        let (part, whole) = (self.stale, self.regularity.reads());
        let ratio = (whole > 0).then_some(Measure {
            name: "stale_ratio",
            quantity: Quantity::Ratio { part, whole },
        });
        Finding::Measured(ratio.into_iter().collect::<Vec<_>>())
    }
}
