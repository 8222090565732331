//! The cluster that a scenario describes, as the protocol that it chose takes it.

use std::collections::BTreeSet;
use std::rc::Rc;

use abstractions::link::{
    BACKLOG, Keyring, LinkChoice, Pace, Retransmission, Rto, Stubbornness, Ttl, Until,
};
use sim_core::kernel::property::{Metric, Unit};
use sim_core::kernel::time::Span;
use sim_core::sim::AnyEngine;
use sim_core::trace::{Recorder, Sink};

use super::plan::{self, Faults};

use crate::format::{self, Layer, Probability, Retries, Routing, Scenario, Sentence};
use crate::metrics::MEMORY;
use crate::stage::{Asked, Experiment, Keys, Links, Watched};

/// The keys that a simulation deals: they come from the seed.
#[must_use]
pub fn keys_of_seed(seed: u64) -> Keys {
    Rc::new(move |node| Keyring::of_seed(seed, node))
}

/// How much to record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Recording {
    pub(super) details: bool,
    pub(super) limit: usize,
}

/// How much to record, and where it goes if it is not kept in memory.
pub(super) type Recorded<'s> = (Recording, Option<&'s mut dyn Sink>);

/// Which delays messages have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Latency {
    /// Those of the scenario.
    AsWritten,
    /// One millisecond each, to count steps.
    Unit,
}

/// All that a scenario says of a cluster, but its protocol.
pub(super) fn cluster(scenario: &Scenario, latency: Latency, keys: Keys) -> Experiment {
    let Faults { list, behaviours } = plan::faults(scenario);
    let places = 0..scenario.workload.len();
    Experiment {
        setup: plan::setup(scenario, list, latency),
        behaviours,
        links: links(scenario),
        may_duplicate: may_duplicate(scenario),
        keys,
        jobs: places.map(|place| plan::order(scenario, place)).collect(),
        watched: watched(scenario),
        part: None,
        witness: None,
        witnessed_end: Rc::default(),
    }
}

/// Returns whether a message from a correct node can reach the protocol more than once.
fn may_duplicate(scenario: &Scenario) -> bool {
    let network = &scenario.network;
    let overrides = network.between.iter().filter_map(|it| it.differs.duplicate);
    let mut listed = BTreeSet::new();
    let mut deliveries = network.deliver.iter().flatten();
    let network_duplicates = overrides
        .chain([network.duplicate])
        .any(|p| p != Probability::NEVER)
        || deliveries.any(|delivery| !listed.insert(&delivery.message));
    let (format::Links::Built(layer) | format::Links::Weaker(layer)) = scenario.links else {
        return network_duplicates;
    };
    match layer {
        Layer::FairLoss | Layer::Batching(_) => network_duplicates,
        Layer::Logged(_) => false,
        // These retransmit, and a receiver that restarts forgets what it has delivered.
        Layer::Stubborn { .. } | Layer::Reliable(_) | Layer::Fifo(_) | Layer::Authenticated(_) => {
            true
        }
    }
}

/// Records a run.
pub(super) fn record<'s>(
    engine: &mut AnyEngine<'s>,
    scenario: &Scenario,
    (Recording { details, limit }, sink): Recorded<'s>,
) {
    let recorder = Recorder::new(details, limit);
    engine.record(match sink {
        Some(sink) => recorder.into_sink(sink),
        None => recorder.with_faults(plan::fault_names(scenario)),
    });
}

/// What is judged and measured in a run.
pub(super) fn watched(scenario: &Scenario) -> Watched {
    let properties = judged(scenario).map(|(place, name, within)| Asked {
        name: name.to_owned(),
        within,
        whom: scenario.expect[place].whom.clone(),
    });
    let metrics = scenario.protocol.metrics().into_iter();
    let mut assertions = scenario.expect.iter();
    let checks_recovery = assertions.any(|one| matches!(one.sentence, Sentence::Recovery { .. }));
    let asked: Vec<Metric> = metrics
        .filter(|metric| {
            scenario.asks_for(metric.name)
                || checks_recovery && metric.name == "pending_calls"
                // The explanation of a low ratio lists the failed calls by outcome.
                || metric.name == "unknown_calls" && scenario.asks_for("success_ratio")
        })
        .collect();
    Watched {
        levels: asked.iter().any(|metric| metric.unit == Unit::Level),
        memory: scenario.asks_for(MEMORY.name),
        properties: properties.collect(),
        metrics: asked.iter().map(|metric| metric.name).collect(),
        overlay: scenario.overlay.clone(),
        period: scenario.protocol.period(),
    }
}

/// The expectations that are judged by a property while the run goes on: place, property, and how long it may be owed.
pub(super) fn judged(scenario: &Scenario) -> impl Iterator<Item = (usize, &str, Span)> {
    let properties = scenario.protocol.properties();
    let is_property = move |name: &str| properties.iter().any(|about| about.name == name);
    let asked = scenario
        .expect
        .iter()
        .enumerate()
        .filter(|(_, expectation)| expectation.is_asked());
    asked.filter_map(move |(place, expectation)| match &expectation.sentence {
        Sentence::Always { property } => Some((place, property.as_str(), Span::ZERO)),
        Sentence::Eventually { property, within } => Some((place, property.as_str(), *within)),
        // A goal is a mark, or a property that has to find something to judge.
        Sentence::Sometimes { goal } if is_property(goal) => {
            Some((place, goal.as_str(), Span::MAX))
        }
        Sentence::Sometimes { .. } | Sentence::Metric { .. } | Sentence::Recovery { .. } => None,
    })
}

/// What lies between the protocol of a scenario and the network.
fn links(scenario: &Scenario) -> Links {
    let link = match scenario.links {
        format::Links::Assumed(_) => LinkChoice::Passing,
        format::Links::Built(layer) | format::Links::Weaker(layer) => choice(layer),
    };
    let flooding = match scenario.routing {
        Routing::Direct => None,
        Routing::Flooding { ttl } => Some(ttl.map_or(Ttl::Unlimited, Ttl::Hops)),
    };
    Links { link, flooding }
}

fn choice(layer: Layer) -> LinkChoice {
    let patient = |retries: Retries| Retransmission {
        rto: retries.rto.map_or(Rto::Estimated, Rto::Fixed),
        attempts: retries.attempts,
        backlog: BACKLOG,
        pace: match retries.congestion {
            true => Pace::Adaptive,
            false => Pace::Full,
        },
    };
    match layer {
        Layer::FairLoss => LinkChoice::Passing,
        Layer::Batching(batching) => LinkChoice::Batching(batching),
        Layer::Stubborn { every, acks } => LinkChoice::Stubborn(Stubbornness {
            every,
            until: if acks { Until::Acked } else { Until::Forever },
            most: BACKLOG,
        }),
        Layer::Reliable(retries) => LinkChoice::Perfect(patient(retries)),
        Layer::Logged(retries) => LinkChoice::Logged(patient(retries)),
        Layer::Fifo(retries) => LinkChoice::Fifo(patient(retries)),
        Layer::Authenticated(retries) => LinkChoice::Authenticated(patient(retries)),
    }
}
