//! The workload operations, properties and metrics of links that carry strings.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::marker::PhantomData;

use base::property_table::{build_property_specs, is_guaranteed};
use kernel::id::NodeId;
use kernel::port::{Arrival, Group, Port, Transmit};
use kernel::port_spec::{PayloadScope, PortSpec, PropertySpec};
use kernel::property::Adapted;
use kernel::settings::Variation;
use kernel::text::Text;

use crate::property::{Guarantees, assertable, checker};

/// The port of a link that scenarios test directly. A protocol that offers `Link<Text, Q>` offers
/// this port with `.offering()`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PointToPoint<Q>(PhantomData<fn() -> Q>);

impl<Q: Guarantees> Port for PointToPoint<Q> {
    type Request = Transmit<Text>;
    type Indication = Arrival<Text>;
}

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Send a message to one node.
    #[setting(omit_names)]
    Send {
        /// Destination node.
        to: NodeId,
        /// Message payload.
        message: Text,
    },
    /// Send a separate message to each node.
    #[setting(omit_names)]
    SendToAll {
        /// Message payload.
        message: Text,
    },
}

impl<Q: Guarantees> PortSpec for PointToPoint<Q> {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Send({node}, "extra {n}")"#, r#"SendToAll("extra {n}")"#])];
    const HAS_DELIVERY_METRIC: bool = true;

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Send { to, message } => Transmit { to: Group::One(to), msg: message },
            Operation::SendToAll { message } => Transmit { to: Group::All, msg: message },
        }
    }

    const PAYLOAD_SCOPE: PayloadScope = PayloadScope::Node;

    fn payload(request: &mut Transmit<Text>) -> Option<&mut Text> {
        Some(&mut request.msg)
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(assertable::<Q>(), |name, overlay| {
            let checker = checker::<Text, Q>(name, overlay)?;
            Some(Box::new(Adapted::new(checker, |it| Some(it), |it| Some(it))))
        })
    }

    fn guarantees(property: &str) -> bool {
        is_guaranteed(property, Q::GUARANTEED, assertable::<Q>())
    }
}
