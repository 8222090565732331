//! Sagas, as scenarios see them.

use abstractions::saga::property::{ASKABLE, Measures, checker};
use abstractions::saga::{Begin, Cluster, of_cluster};
use sim_core::kernel::either::Either;
use sim_core::kernel::port::Req;

use super::judges;
use crate::family::{Family, Judge, Observer};
use crate::format::{Fields, Variation};

impl Family for Cluster {
    const OPERATIONS: &'static [&'static str] = &["Begin"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Begin"])];

    fn read(operation: &mut Fields<'_>) -> Option<Req<Self>> {
        (operation.name() == "Begin").then_some(Either::Left(Begin))
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(ASKABLE.iter().copied(), |name, _| {
            checker(name).map(of_cluster)
        })
    }

    /// What a saga has done others see at once.
    fn promises(property: &str) -> bool {
        property != "isolation"
    }

    fn observers() -> Vec<Observer<Self>> {
        vec![Observer {
            metrics: Measures::METRICS,
            observer: |_, _| of_cluster(Box::new(Measures::default())),
        }]
    }
}
