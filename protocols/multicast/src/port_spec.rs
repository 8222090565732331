//! The workload operations, properties and metrics of multicast of strings.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::{build_property_specs, is_guaranteed};
use kernel::port_spec::PayloadScope;
use kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};
use kernel::settings::Variation;
use kernel::text::Text;

use crate::property::{
    Completion, DeliveryLatency, Dissemination, Guarantees, assertable, checker,
};
use crate::{Multicast, MulticastPort};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Send a message to the whole group.
    #[setting(omit_names)]
    Multicast {
        /// Message payload.
        payload: Text,
    },
}

impl<G: Guarantees> PortSpec for MulticastPort<Text, G> {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Multicast("extra {n}")"#])];
    const HAS_DELIVERY_METRIC: bool = true;

    fn request(Operation::Multicast { payload }: Operation) -> Self::Request {
        Multicast(payload)
    }

    const PAYLOAD_SCOPE: PayloadScope = PayloadScope::Node;

    fn payload(request: &mut Multicast<Text>) -> Option<&mut Text> {
        Some(&mut request.0)
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(assertable::<G>(), |name, overlay| checker(name, overlay.nodes()))
    }

    fn guarantees(property: &str) -> bool {
        is_guaranteed(property, G::GUARANTEED, assertable::<G>())
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![
            MetricSpec {
                metrics: Dissemination::<Text>::METRICS,
                observer: |overlay, period| Box::new(Dissemination::new(overlay.nodes(), period)),
            },
            MetricSpec {
                metrics: DeliveryLatency::<Text>::METRICS,
                observer: |overlay, _| Box::new(DeliveryLatency::new(overlay.nodes())),
            },
            MetricSpec {
                metrics: Completion::<Text>::METRICS,
                observer: |overlay, _| Box::new(Completion::new(overlay.nodes())),
            },
        ]
    }
}
