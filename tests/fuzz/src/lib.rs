//! Helpers for the fuzz targets that read scenarios.

use scenarios::Services;
use scenarios::engine_builder::{Experiment, MonitorConfig, RecordedObservation};
use scenarios::format::{
    ConfiguredProtocol, Diagnostic, DiagnosticStyle, Fields, LinkGuarantee, MarkInfo,
    MessageComplexity, ProtocolInfo, RegistryEntry, Sources, flag, integer, render_diagnostic,
    render_diagnostic_json, render_diagnostic_line,
};
use scenarios::port_spec::PortSpec;
use sim_core::kernel::property::{self, Metric, RunEnd};
use sim_core::kernel::text::Text;
use sim_core::sim::{AnyEngine, PropertyVerdict};
use spec::consensus::{Consensus, Uniform};
use spec::messaging::{self, Messaging};
use spec::multicast::{MulticastPort, Reliable};
use spec::publish_subscribe;
use spec::replicated_log::ReplicatedLog;
use spec::rpc::Rpc;

/// Stubs for the protocols that the scenario library uses most. The stubs parse the same operations, properties and
/// metrics as the real protocols, which would be slow to compile with fuzzing instrumentation.
pub static REGISTRY: [&dyn RegistryEntry; 10] = [
    &Stub::of::<MulticastPort<Text, Reliable>>("BestEffortMulticast"),
    &Stub::of::<MulticastPort<Text, Reliable>>("EagerMulticast"),
    &Stub::of::<MulticastPort<Text, Reliable>>("PushGossip"),
    &Stub::of::<messaging::MessagingCluster<Messaging>>("PartitionedLog"),
    &Stub::of::<Consensus<Text, Uniform>>("Paxos"),
    &Stub::of::<messaging::MessagingCluster<Messaging>>("Queue"),
    &Stub::of::<ReplicatedLog<Text>>("Raft"),
    &Stub::of::<Rpc<Services>>("ReplicatedService"),
    &Stub::of::<Rpc<Services>>("RetryRpc"),
    &Stub::of::<publish_subscribe::PubSubCluster>("Topics"),
];

/// Renders each diagnostic in every output format.
pub fn render(sources: &Sources, problems: &[Diagnostic]) {
    for problem in problems {
        let text = sources.text(problem.span.source);
        assert!(
            text.get(problem.span.range()).is_some(),
            "invalid span: {problem:?}"
        );
        let _ = render_diagnostic(sources, problem, DiagnosticStyle::Plain);
        let _ = render_diagnostic_line(sources, problem);
        let _ = render_diagnostic_json(sources, problem);
    }
}

/// A protocol that can be parsed but not run.
#[derive(Clone, Copy, Debug)]
struct Stub {
    about: ProtocolInfo,
    operations: &'static [&'static str],
    read_operation: fn(&mut Fields<'_>) -> bool,
    properties: fn() -> Vec<property::PropertyInfo>,
    metrics: fn() -> Vec<Metric>,
}

impl Stub {
    const fn of<P: PortSpec>(name: &'static str) -> Stub {
        Stub {
            about: ProtocolInfo {
                name,
                description: "",
                messages: MessageComplexity::Approximate(""),
                source: "",
                layers: &[],
            },
            operations: P::OPERATIONS,
            read_operation: |fields| P::read(fields).is_some(),
            properties: || P::properties().iter().map(|one| one.info).collect(),
            metrics: || {
                P::observers()
                    .iter()
                    .flat_map(|one| one.metrics)
                    .copied()
                    .collect()
            },
        }
    }
}

impl RegistryEntry for Stub {
    fn info(&self) -> &ProtocolInfo {
        &self.about
    }

    fn required_links(&self) -> LinkGuarantee {
        LinkGuarantee::FairLoss
    }

    fn properties(&self) -> Vec<property::PropertyInfo> {
        (self.properties)()
    }

    fn metrics(&self) -> Vec<Metric> {
        (self.metrics)()
    }

    fn marks(&self) -> &'static [MarkInfo] {
        &[]
    }

    fn read(&self, args: &mut Fields<'_>) -> Box<dyn ConfiguredProtocol> {
        args.field("relay", flag().or(true), "");
        args.field("fanout", integer(1..=100_u64).or(3), "");
        Box::new(*self)
    }
}

impl ConfiguredProtocol for Stub {
    fn read_operation(&mut self, fields: &mut Fields<'_>) -> bool {
        (self.read_operation)(fields)
    }

    fn operations(&self) -> &[&'static str] {
        self.operations
    }

    fn properties(&self) -> Vec<property::PropertyInfo> {
        (self.properties)()
    }

    fn metrics(&self) -> Vec<Metric> {
        (self.metrics)()
    }

    fn marks(&self) -> Vec<&'static str> {
        vec!["leader_elected", "delivered_via_relay"]
    }

    fn build_engine<'s>(&self, _: Experiment) -> Box<AnyEngine<'s>> {
        unreachable!("fuzz targets do not run scenarios")
    }

    fn check(
        &self,
        _: &MonitorConfig,
        _: &[RecordedObservation],
        _: &RunEnd,
    ) -> Vec<PropertyVerdict> {
        unreachable!("fuzz targets do not run scenarios")
    }
}
