//! Protocols that can be configured, but do nothing.

use std::marker::PhantomData;
use std::sync::LazyLock;

use kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};
use kernel::prelude::*;
use kernel::property::{Metric, PropertyInfo, PropertyKind, Quiescence};
use macros::Settings;
use registry::{Registry, RegistryEntry};

pub(super) static REGISTRY: LazyLock<Vec<RegistryEntry>> =
    LazyLock::new(|| Registry::new().with::<Eager>().with::<Gossip>().entries().to_vec());

#[derive(Clone, Debug, Settings)]
#[marks(delivered_via_relay = "")]
#[expect(dead_code, reason = "the field is read through the Debug output")]
struct Eager {
    /// Relay each message to all nodes on first receipt.
    #[setting(default = true)]
    relay: bool,
}

#[derive(Clone, Debug, Settings)]
#[marks(delivered_via_relay = "")]
#[expect(dead_code, reason = "the field is read through the Debug output")]
struct Gossip {
    /// Number of nodes that each rumor is pushed to.
    #[setting(default = 3, range = 1..=100)]
    fanout: u64,
}

impl ProtocolSpec for Eager {
    const INFO: ProtocolInfo = ProtocolInfo::new("EagerMulticast", "");
    type Port = FakePort;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Idle(PhantomData)
    }
}

impl ProtocolSpec for Gossip {
    const INFO: ProtocolInfo = ProtocolInfo::new("PushGossip", "");
    type Port = FakePort;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Idle(PhantomData)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Idle<Q>(PhantomData<fn() -> Q>);

impl<Q: Guarantee> Protocol for Idle<Q> {
    type Offers = FakePort;
    type Needs = Link<AnyKind, Q>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, _: Event<Self>, _: &mut impl Effects<Self>) {}
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct FakePort;

impl Port for FakePort {
    type Request = String;
    type Indication = u32;
}

#[derive(Settings)]
enum Operation {
    /// Send a message to the whole group.
    #[setting(omit_names)]
    Multicast {
        /// Payload to deliver.
        payload: String,
    },
}

impl PortSpec for FakePort {
    type Operation = Operation;

    fn request(Operation::Multicast { payload }: Operation) -> String {
        payload
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        let property = |name, number, kind| {
            let info = PropertyInfo::new(name, kind, "").numbered(number);
            PropertySpec::new(info, |_| Quiescence::default())
        };
        vec![
            property("agreement", "RB4", PropertyKind::Liveness),
            property("no_duplication", "RB2", PropertyKind::Safety),
            property("no_creation", "RB3", PropertyKind::Safety),
        ]
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        const METRICS: &[Metric] =
            &[Metric::durations("delivery_latency", ""), Metric::fraction("delivery_ratio", "")];
        vec![MetricSpec { metrics: METRICS, observer: |_, _| Box::new(Quiescence::default()) }]
    }
}

/// A message whose kind depends on its value, so that the parser accepts every kind.
#[macros::payload]
#[serde(transparent)]
#[display("")]
struct AnyKind((u32, u32));
