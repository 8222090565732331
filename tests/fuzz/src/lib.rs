//! Helpers for the fuzz targets that read scenarios.

use std::marker::PhantomData;
use std::sync::LazyLock;

use consensus::replicated_log::ReplicatedLog;
use consensus::{Consensus, Uniform};
use format::{
    Diagnostic, DiagnosticStyle, Sources, render_diagnostic, render_diagnostic_json,
    render_diagnostic_line,
};
use kernel::prelude::*;
use kernel::text::Text;
use messaging::publish_subscribe::PubSubCluster;
use messaging::{Messaging, MessagingCluster};
use multicast::MulticastPort;
use registry::{Registry, RegistryEntry};
use rpc::{ExampleServices, Rpc};

/// Defines a protocol for each name and port, and returns a registry with all of them.
macro_rules! stubs {
    ($($name:ident: $port:ty,)+) => {{
        $(
            #[derive(Clone, Debug, macros::Settings)]
            #[marks(leader_elected = "", delivered_via_relay = "")]
            struct $name {
                /// A flag.
                #[setting(name = "relay", default = true)]
                _relay: bool,
                /// An integer.
                #[setting(name = "fanout", default = 3, range = 1..=100)]
                _fanout: u64,
            }

            impl ProtocolSpec for $name {
                const INFO: ProtocolInfo = ProtocolInfo::new(stringify!($name), "");
                type Port = $port;
                type Links = FairLoss;

                fn layers(self, _: NodeId) -> impl Layers<Self> {
                    Idle(PhantomData)
                }
            }
        )+
        Registry::new()$(.with::<$name>())+
    }};
}

/// Stubs for the protocols that the scenario library uses most. The stubs parse the same
/// operations, properties and metrics as the real protocols, which would be slow to compile with
/// fuzzing instrumentation.
pub static REGISTRY: LazyLock<Vec<RegistryEntry>> = LazyLock::new(|| {
    let registry = stubs! {
        BestEffortMulticast: MulticastPort<Text, Reliable>,
        EagerMulticast: MulticastPort<Text, Reliable>,
        PushGossip: MulticastPort<Text, Reliable>,
        PartitionedLog: MessagingCluster<Messaging>,
        Paxos: Consensus<Text, Uniform>,
        Queue: MessagingCluster<Messaging>,
        Raft: ReplicatedLog<Text>,
        ReplicatedService: Rpc<ExampleServices>,
        RetryRpc: Rpc<ExampleServices>,
        Topics: PubSubCluster,
    };
    registry.entries().to_vec()
});

/// Renders each diagnostic in every output format.
pub fn render(sources: &Sources, problems: &[Diagnostic]) {
    for problem in problems {
        let text = sources.text(problem.span.source);
        assert!(text.get(problem.span.range()).is_some(), "invalid span: {problem:?}");
        let _ = render_diagnostic(sources, problem, DiagnosticStyle::Plain);
        let _ = render_diagnostic_line(sources, problem);
        let _ = render_diagnostic_json(sources, problem);
    }
}

/// A protocol that ignores all events.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Idle<P>(PhantomData<fn() -> P>);

impl<P: Port> Protocol for Idle<P> {
    type Offers = P;
    type Needs = Link<u32, FairLoss>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, _: Event<Self>, _: &mut impl Effects<Self>) {}
}
