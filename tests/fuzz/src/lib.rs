//! Helpers for the fuzz targets that read scenarios.

use abstractions::consensus::{Consensus, Uniform};
use abstractions::messaging::{self, Messaging};
use abstractions::multicast::{Multicast, Reliable};
use abstractions::publish_subscribe;
use abstractions::replicated_log::ReplicatedLog;
use abstractions::rpc::Rpc;
use scenarios::Services;
use scenarios::family::Family;
use scenarios::format::{
    About, Configured, Entry, Fields, Look, Mark, Messages, Need, Problem, Sources, flag, human,
    json, short, whole,
};
use scenarios::stage::{Experiment, Seen, Watched};
use sim_core::kernel::property::{self, End, Metric};
use sim_core::kernel::text::Text;
use sim_core::sim::{AnyEngine, Verdict};

/// Stubs for the protocols that the scenario library uses most. They parse the real operations, properties and metrics of their
/// ports, without the time it takes to compile the protocols with instrumentation.
pub static REGISTRY: [&dyn Entry; 10] = [
    &Stub::of::<Multicast<Text, Reliable>>("BestEffortMulticast"),
    &Stub::of::<Multicast<Text, Reliable>>("EagerMulticast"),
    &Stub::of::<Multicast<Text, Reliable>>("PushGossip"),
    &Stub::of::<messaging::Cluster<Messaging>>("PartitionedLog"),
    &Stub::of::<Consensus<Text, Uniform>>("Paxos"),
    &Stub::of::<messaging::Cluster<Messaging>>("Queue"),
    &Stub::of::<ReplicatedLog<Text>>("Raft"),
    &Stub::of::<Rpc<Services>>("ReplicatedService"),
    &Stub::of::<Rpc<Services>>("RetryRpc"),
    &Stub::of::<publish_subscribe::Cluster>("Topics"),
];

/// Renders each diagnostic in every output format.
pub fn render(sources: &Sources, problems: &[Problem]) {
    for problem in problems {
        let text = sources.text(problem.place.source);
        assert!(
            text.get(problem.place.range()).is_some(),
            "invalid span: {problem:?}"
        );
        let _ = human(sources, problem, Look::Plain);
        let _ = short(sources, problem);
        let _ = json(sources, problem);
    }
}

/// A protocol that can be parsed but not run.
#[derive(Clone, Copy, Debug)]
struct Stub {
    about: About,
    operations: &'static [&'static str],
    read_operation: fn(&mut Fields<'_>) -> bool,
    properties: fn() -> Vec<property::About>,
    metrics: fn() -> Vec<Metric>,
}

impl Stub {
    const fn of<P: Family>(name: &'static str) -> Stub {
        Stub {
            about: About {
                name,
                what: "",
                messages: Messages::About(""),
                source: "",
                layers: &[],
            },
            operations: P::OPERATIONS,
            read_operation: |fields| P::read(fields).is_some(),
            properties: || P::properties().iter().map(|one| one.about).collect(),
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

impl Entry for Stub {
    fn about(&self) -> &About {
        &self.about
    }

    fn needs(&self) -> Need {
        Need::FairLoss
    }

    fn properties(&self) -> Vec<property::About> {
        (self.properties)()
    }

    fn metrics(&self) -> Vec<Metric> {
        (self.metrics)()
    }

    fn marks(&self) -> &'static [Mark] {
        &[]
    }

    fn read(&self, args: &mut Fields<'_>) -> Box<dyn Configured> {
        args.field("relay", flag().or(true), "");
        args.field("fanout", whole(1..=100_u64).or(3), "");
        Box::new(*self)
    }
}

impl Configured for Stub {
    fn operation(&mut self, fields: &mut Fields<'_>) -> bool {
        (self.read_operation)(fields)
    }

    fn operations(&self) -> &[&'static str] {
        self.operations
    }

    fn properties(&self) -> Vec<property::About> {
        (self.properties)()
    }

    fn metrics(&self) -> Vec<Metric> {
        (self.metrics)()
    }

    fn marks(&self) -> Vec<&'static str> {
        vec!["leader_elected", "relay_saved_a_node"]
    }

    fn stage<'s>(&self, _: Experiment) -> Box<AnyEngine<'s>> {
        unreachable!("fuzz targets do not run scenarios")
    }

    fn judge(&self, _: &Watched, _: &[Seen], _: &End) -> Vec<Verdict> {
        unreachable!("fuzz targets do not run scenarios")
    }
}
