//! Builds a type-erased engine from a concrete protocol type and the protocol-independent configuration of a scenario.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

use abstractions::byzantine::{Byzantine, ByzantineBehavior};
use abstractions::link::{AnyLink, Keyring, LinkConfig, Ttl};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::{Port, Req};
use sim_core::kernel::property::{
    CheckResult, ExcludeNodes, Metric, Moment, MostNodes, Observation, Property, ReportExemptions,
    RunEnd, Violation,
};
use sim_core::kernel::protocol::{Node, Protocol};
use sim_core::kernel::time::{SimDuration, SimTime};
use sim_core::kernel::wire;
use sim_core::sim::{AnyEngine, InstanceConfig, Job, PropertyVerdict, Setup, Sim};

use crate::port_spec::{PortSpec, property_specs};
use crate::protocol_spec::ProtocolSpec;

/// A function that returns the keyring of each node.
pub type Keys = Rc<dyn Fn(NodeId) -> Keyring>;

/// The configuration of a cluster, excluding its protocol.
pub struct Experiment {
    /// Network, faults and limits.
    pub setup: Setup,
    /// The behaviors of each node that becomes Byzantine during the run, in bitmask order.
    pub behaviours: BTreeMap<NodeId, Vec<ByzantineBehavior>>,
    /// The layers between the protocol and the network.
    pub links: Links,
    /// Whether a message can reach the protocol more than once.
    pub may_duplicate: bool,
    /// The keyring of each node.
    pub keys: Keys,
    /// The workload. Jobs refer to the protocol's operations by index.
    pub jobs: Vec<ScheduledJob>,
    /// The properties to check and the metrics to collect.
    pub watched: Watched,
    /// The part of the cluster that this instance runs in real time. `None` for a simulation.
    pub part: Option<InstanceConfig>,
    /// If set, the history in which to record every observation passed to the checkers.
    pub witness: Option<SharedHistory>,
    /// The end of the run, which is stored here if `history` is set.
    pub witnessed_end: Rc<RefCell<Option<RunEnd>>>,
}

/// A workload job.
pub struct ScheduledJob {
    /// The operation's index, its schedule and its target nodes.
    pub job: Job<usize>,
    /// Whether each repetition includes its sequence number in the payload.
    pub numbered: bool,
}

/// The properties and metrics requested at a protocol's port.
#[derive(Clone)]
pub struct Watched {
    /// The properties to check.
    pub properties: Vec<RequestedProperty>,
    /// The metrics to collect.
    pub metrics: Vec<&'static str>,
    /// Whether any requested metric is a gauge.
    pub levels: bool,
    /// Whether the memory metric is requested.
    pub memory: bool,
    /// The overlay of the cluster.
    pub overlay: Overlay,
    /// The round duration of a round-based protocol.
    pub period: Option<SimDuration>,
}

/// A property to check in a run.
#[derive(Clone, Debug)]
pub struct RequestedProperty {
    /// The property's name.
    pub name: String,
    /// The deadline for pending liveness obligations.
    pub within: SimDuration,
    /// The nodes to which the property applies.
    pub whom: NodeScope,
}

/// The nodes to which a property applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeScope {
    /// All nodes.
    All,
    /// The listed nodes, in ascending order.
    Only(Vec<NodeId>),
    /// Any subset of at least this size, in thousandths of all nodes.
    Most(u32),
}

/// The layers between a protocol and the network.
#[derive(Clone, Copy, Debug)]
pub struct Links {
    /// The point-to-point link.
    pub link: LinkConfig,
    /// The TTL for flooding. If `None`, messages go only to neighbors.
    pub flooding: Option<Ttl>,
}

/// An observation recorded at the port by one instance of a real-time cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedObservation {
    /// The time and event of the observation.
    pub moment: Moment,
    /// The observation, with its payload encoded.
    pub fact: EncodedObservation,
}

/// A type-erased [`Observation`] with encoded payloads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EncodedObservation {
    /// A node received a request.
    Requested(NodeId, Vec<u8>),
    /// A node emitted an indication.
    Indicated(NodeId, Vec<u8>),
    /// A node is not a member of the group.
    Away(NodeId),
    /// A node crashed or left the group.
    Crashed(NodeId),
    /// A node recovered.
    Recovered(NodeId),
    /// A node became Byzantine.
    Failed(NodeId),
    /// A node omitted a message for the first time.
    Omitted(NodeId),
    /// A temporary fault fired, and lasts until this time.
    Disrupted(SimTime),
    /// A partition healed or a pause ended.
    Healed,
}

/// The observations that an instance has recorded so far.
pub type SharedHistory = Rc<RefCell<Vec<RecordedObservation>>>;

/// Stacks a protocol's layers on the links and attaches the workload and checkers. Byzantine behavior is injected above
/// the links, because a Byzantine node holds its own keys.
pub(crate) fn stage<'s, R: ProtocolSpec>(
    recipe: &R,
    requests: &[Req<R::Port>],
    mut experiment: Experiment,
) -> Box<AnyEngine<'s>> {
    let mut recipe = recipe.clone();
    if experiment.may_duplicate {
        recipe.expect_duplicates();
    }
    let behaviours = std::mem::take(&mut experiment.behaviours);
    let layers = move |node: NodeId| {
        let own = behaviours.get(&node).cloned().unwrap_or_default();
        Byzantine::new(recipe.clone().layers(node), own)
    };
    let (links, keys) = (experiment.links, Rc::clone(&experiment.keys));
    start(experiment, requests, move |node| {
        layers(node).over::<AnyLink<_, R::Links>>(match links {
            Links {
                link,
                flooding: None,
            } => AnyLink::new(link, keys(node)),
            Links {
                link,
                flooding: Some(ttl),
            } => AnyLink::flooding(link, keys(node), ttl),
        })
    })
}

fn start<'s, N: Node<Offers: PortSpec>>(
    experiment: Experiment,
    requests: &[Req<N::Offers>],
    program: impl Fn(NodeId) -> N + 'static,
) -> Box<AnyEngine<'s>> {
    let Experiment {
        setup,
        jobs,
        watched,
        part,
        witness,
        witnessed_end,
        ..
    } = experiment;
    let mut sim = match part {
        None => Sim::new(setup, program),
        Some(part) => Sim::real_time(setup, part, program),
    };
    for ScheduledJob { job, numbered } in jobs {
        sim.add_job(Job {
            request: requests[job.request].clone(),
            nth_request: if numbered {
                N::Offers::again
            } else {
                |request, _| request.clone()
            },
            at: job.at,
            repeat: job.repeat,
            nodes: job.nodes,
        });
    }
    for watching in watched.watching() {
        match watching {
            Watching::Port(property, within) => sim.watch(property, within),
            Watching::Figures(property) => sim.measure(property),
            Watching::State(name) => {
                let is_there = sim.watch_invariant(name);
                assert!(is_there, "the parser has validated the invariant names");
            }
        }
    }
    if watched.levels {
        sim.watch_gauges();
    }
    if watched.memory {
        sim.watch_memory();
    }
    if let Some(witness) = witness {
        sim.watch(
            Box::new(HistoryRecorder(witness, witnessed_end)),
            SimDuration::ZERO,
        );
    }
    sim.into_erased()
}

/// A checker or observer attached to a run.
enum Watching<'w, P: Port> {
    /// A checker for a port property, with its liveness deadline.
    Port(Box<dyn Property<P>>, SimDuration),
    /// An observer that computes metrics at the port.
    Figures(Box<dyn Property<P>>),
    /// The named invariant over node states.
    State(&'w str),
}

impl Watched {
    /// Returns the checkers in property order, followed by the observers for the requested metrics.
    fn watching<P: PortSpec>(&self) -> Vec<Watching<'_, P>> {
        let (known, overlay) = (property_specs::<P>(), &self.overlay);
        let is_asked = |metric: &Metric| self.metrics.contains(&metric.name);
        let observers = P::observers().into_iter();
        let observers = observers
            .filter(|observer| observer.metrics.iter().any(is_asked))
            .map(|observer| Watching::Figures((observer.observer)(overlay, self.period)));
        let judged = self.properties.iter().map(|asked| {
            let RequestedProperty { name, within, whom } = asked;
            let Some(judge) = known.iter().find(|judge| judge.about.name == name) else {
                return Watching::State(name);
            };
            let property: Box<dyn Property<P>> =
                Box::new(ReportExemptions::new((judge.checker)(overlay)));
            Watching::Port(
                match whom {
                    NodeScope::All => property,
                    NodeScope::Most(permille) => {
                        let nodes = u64::from(overlay.nodes());
                        let spared = nodes * u64::from(1_000 - permille) / 1_000;
                        Box::new(MostNodes::new(
                            property,
                            usize::try_from(spared).unwrap_or(0),
                        ))
                    }
                    NodeScope::Only(some) => {
                        let all = (0..overlay.nodes()).map(NodeId);
                        let others = all.filter(|node| some.binary_search(node).is_err());
                        Box::new(ExcludeNodes::new(property, others.collect()))
                    }
                },
                *within,
            )
        });
        judged.chain(observers).collect()
    }

    /// Checks the recorded history of a finished run.
    pub(crate) fn check_history<P: PortSpec>(
        &self,
        seen: &[RecordedObservation],
        end: &RunEnd,
    ) -> Vec<PropertyVerdict> {
        let verdict = |watching: Watching<'_, P>| {
            let (mut property, within) = match watching {
                Watching::Port(property, within) => (property, within),
                Watching::Figures(property) => (property, SimDuration::MAX),
                Watching::State(_) => {
                    let why =
                        "not checked: nodes in separate processes have no global state snapshot";
                    return PropertyVerdict {
                        result: CheckResult::Pending(why.to_owned()),
                        violated_at: None,
                        recovery_time: None,
                    };
                }
            };
            for RecordedObservation { moment, fact } in seen {
                if let Some(Err(violation)) = show(&mut *property, *moment, fact) {
                    return PropertyVerdict {
                        result: CheckResult::Violated(violation),
                        violated_at: Some(*moment),
                        recovery_time: None,
                    };
                }
            }
            let end = RunEnd {
                within,
                ..end.clone()
            };
            PropertyVerdict::from_property(&mut *property, &end)
        };
        self.watching().into_iter().map(verdict).collect()
    }
}

/// A property that always holds and records every observation.
#[derive(Clone)]
struct HistoryRecorder(SharedHistory, Rc<RefCell<Option<RunEnd>>>);

/// The history belongs to the caller, so it does not count against the memory limit.
impl Hash for HistoryRecorder {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<P: Port> Property<P> for HistoryRecorder {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, P>) -> Result<(), Violation> {
        let fact = match fact {
            Observation::Requested(node, request) => {
                EncodedObservation::Requested(*node, wire::encode(request))
            }
            Observation::Indicated(node, said) => {
                EncodedObservation::Indicated(*node, wire::encode(said))
            }
            Observation::Away(node) => EncodedObservation::Away(*node),
            Observation::Crashed(node) => EncodedObservation::Crashed(*node),
            Observation::Recovered(node) => EncodedObservation::Recovered(*node),
            Observation::Byzantine(node) => EncodedObservation::Failed(*node),
            Observation::Omitted(node) => EncodedObservation::Omitted(*node),
            Observation::Disrupted(until) => EncodedObservation::Disrupted(*until),
            Observation::Healed => EncodedObservation::Healed,
            // The recorder applies to all nodes, so none is excluded.
            Observation::Excluded(_) => return Ok(()),
        };
        self.0
            .borrow_mut()
            .push(RecordedObservation { moment, fact });
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.1.replace(Some(end.clone()));
        CheckResult::NotExercised
    }
}

/// Decodes an observation and passes it on. Returns `None` if the payload is invalid for this port.
fn show<P: Port>(
    property: &mut dyn Property<P>,
    moment: Moment,
    fact: &EncodedObservation,
) -> Option<Result<(), Violation>> {
    Some(match fact {
        EncodedObservation::Requested(node, bytes) => property.observe(
            moment,
            &Observation::Requested(*node, &wire::decode(bytes)?),
        ),
        EncodedObservation::Indicated(node, bytes) => property.observe(
            moment,
            &Observation::Indicated(*node, &wire::decode(bytes)?),
        ),
        EncodedObservation::Away(node) => property.observe(moment, &Observation::Away(*node)),
        EncodedObservation::Crashed(node) => property.observe(moment, &Observation::Crashed(*node)),
        EncodedObservation::Recovered(node) => {
            property.observe(moment, &Observation::Recovered(*node))
        }
        EncodedObservation::Failed(node) => {
            property.observe(moment, &Observation::Byzantine(*node))
        }
        EncodedObservation::Omitted(node) => property.observe(moment, &Observation::Omitted(*node)),
        EncodedObservation::Disrupted(until) => {
            property.observe(moment, &Observation::Disrupted(*until))
        }
        EncodedObservation::Healed => property.observe(moment, &Observation::Healed),
    })
}

impl fmt::Debug for Experiment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Experiment")
            .field("setup", &self.setup)
            .field("links", &self.links)
            .finish_non_exhaustive()
    }
}
