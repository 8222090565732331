//! Processes of any protocol, ready to run: what a scenario says of them, without the scenario, meets the type of the protocol
//! here, and is an engine without that type afterwards.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

use abstractions::byzantine::{Behaviour, Byzantine};
use abstractions::link::{AnyLink, Keyring, LinkChoice, Ttl};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::{Port, Req};
use sim_core::kernel::property::{
    Among, End, Fact, Finding, Metric, Moment, Most, Property, ReportExemptions, Violation,
};
use sim_core::kernel::protocol::{Node, Protocol};
use sim_core::kernel::time::{SimTime, Span};
use sim_core::kernel::wire;
use sim_core::sim::{AnyEngine, Job, Part, Setup, Sim, Verdict};

use crate::family::{Family, judges};
use crate::recipe::Recipe;

/// Deals the keys of each process.
pub type Keys = Rc<dyn Fn(NodeId) -> Keyring>;

/// All that there is to know of a cluster besides its protocol.
pub struct Experiment {
    /// Network, faults and limits.
    pub setup: Setup,
    /// What processes do that are Byzantine some time, in the order of the bits.
    pub behaviours: BTreeMap<NodeId, Vec<Behaviour>>,
    /// What lies between the protocol and the network.
    pub links: Links,
    /// Whether a message can reach the protocol more than once.
    pub may_duplicate: bool,
    /// The keys of each process.
    pub keys: Keys,
    /// What is asked of whom: operations of the protocol, by their places.
    pub jobs: Vec<ScheduledJob>,
    /// What is judged and measured.
    pub watched: Watched,
    /// Which part of it lives here, in real time; `None` for a simulation.
    pub part: Option<Part>,
    /// Is shown all that properties are shown.
    pub witness: Option<Witnessed>,
    /// Receives the end of the run, if there is a witness.
    pub witnessed_end: Rc<RefCell<Option<End>>>,
}

/// A job of a workload.
pub struct ScheduledJob {
    /// The operation, by its place, and when and whom it is asked.
    pub job: Job<usize>,
    /// What is repeated says each time which time it is.
    pub numbered: bool,
}

/// What is judged and measured at the port of a protocol.
#[derive(Clone)]
pub struct Watched {
    /// The properties.
    pub properties: Vec<Asked>,
    /// The metrics that somebody asks for.
    pub metrics: Vec<&'static str>,
    /// Some of them are quantities that the protocol tells as they rise and fall.
    pub levels: bool,
    /// Somebody asks what nodes remember.
    pub memory: bool,
    /// The overlay of the cluster.
    pub overlay: Overlay,
    /// How long a round of the protocol takes, if it goes by rounds.
    pub period: Option<Span>,
}

/// A property that is asked of a run.
#[derive(Clone, Debug)]
pub struct Asked {
    /// Its name.
    pub name: String,
    /// How long it may be owed.
    pub within: Span,
    /// Of which processes.
    pub whom: Whom,
}

/// Of which processes a property is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Whom {
    /// Of all.
    All,
    /// Of these, ascending.
    Only(Vec<NodeId>),
    /// Of so many thousandths of them, whichever they are.
    Most(u32),
}

/// What lies between a protocol and the network.
#[derive(Clone, Copy, Debug)]
pub struct Links {
    /// The link between two processes.
    pub link: LinkChoice,
    /// Messages are flooded so far; `None`: they go to neighbours.
    pub flooding: Option<Ttl>,
}

/// One fact that a part of a cluster saw at the edge of its port, with what passed through it in bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seen {
    /// When, and its event.
    pub moment: Moment,
    /// What.
    pub fact: SeenFact,
}

/// As [`Fact`], without types.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SeenFact {
    /// A process was asked for something.
    Requested(NodeId, Vec<u8>),
    /// A process said something.
    Indicated(NodeId, Vec<u8>),
    /// A process is no member of the group.
    Away(NodeId),
    /// A process crashed, or is away.
    Crashed(NodeId),
    /// A process recovered.
    Recovered(NodeId),
    /// A process began to deviate from its algorithm.
    Failed(NodeId),
    /// A node omitted a message for the first time.
    Omitted(NodeId),
    /// A temporary fault fired, and lasts until this time.
    Disrupted(SimTime),
    /// A partition healed, or a pause was over.
    Healed,
}

/// What a part saw, as it goes on.
pub type Witnessed = Rc<RefCell<Vec<Seen>>>;

/// Puts the layers of a protocol on their links, and gives the cluster its workload and its properties. Whoever may turn
/// Byzantine does so above the links: it owns its keys.
pub(crate) fn stage<'s, R: Recipe>(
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

fn start<'s, N: Node<Offers: Family>>(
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
        Some(part) => Sim::live(setup, part, program),
    };
    for ScheduledJob { job, numbered } in jobs {
        sim.job(Job {
            request: requests[job.request].clone(),
            again: if numbered {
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
                assert!(
                    is_there,
                    "the invariants of a protocol that was read are there"
                );
            }
        }
    }
    if watched.levels {
        sim.watch_levels();
    }
    if watched.memory {
        sim.watch_memory();
    }
    if let Some(witness) = witness {
        sim.watch(Box::new(Witness(witness, witnessed_end)), Span::ZERO);
    }
    sim.erased()
}

/// Who watches a run.
enum Watching<'w, P: Port> {
    /// A property of its port, and how long it may be owed.
    Port(Box<dyn Property<P>>, Span),
    /// Somebody at its port who finds figures.
    Figures(Box<dyn Property<P>>),
    /// The invariant of this name, about the state of its processes.
    State(&'w str),
}

impl Watched {
    /// Who judges a run, in the order of the properties; behind them those who measure what is asked for.
    fn watching<P: Family>(&self) -> Vec<Watching<'_, P>> {
        let (known, overlay) = (judges::<P>(), &self.overlay);
        let is_asked = |metric: &Metric| self.metrics.contains(&metric.name);
        let observers = P::observers().into_iter();
        let observers = observers
            .filter(|observer| observer.metrics.iter().any(is_asked))
            .map(|observer| Watching::Figures((observer.observer)(overlay, self.period)));
        let judged = self.properties.iter().map(|asked| {
            let Asked { name, within, whom } = asked;
            let Some(judge) = known.iter().find(|judge| judge.about.name == name) else {
                return Watching::State(name);
            };
            let property: Box<dyn Property<P>> =
                Box::new(ReportExemptions::new((judge.checker)(overlay)));
            Watching::Port(
                match whom {
                    Whom::All => property,
                    Whom::Most(permille) => {
                        let nodes = u64::from(overlay.nodes());
                        let spared = nodes * u64::from(1_000 - permille) / 1_000;
                        Box::new(Most::new(property, usize::try_from(spared).unwrap_or(0)))
                    }
                    Whom::Only(some) => {
                        let all = (0..overlay.nodes()).map(NodeId);
                        let others = all.filter(|node| some.binary_search(node).is_err());
                        Box::new(Among::new(property, others.collect()))
                    }
                },
                *within,
            )
        });
        judged.chain(observers).collect()
    }

    /// Judges what was seen of a run that is over.
    pub(crate) fn judge<P: Family>(&self, seen: &[Seen], end: &End) -> Vec<Verdict> {
        let verdict = |watching: Watching<'_, P>| {
            let (mut property, within) = match watching {
                Watching::Port(property, within) => (property, within),
                Watching::Figures(property) => (property, Span::MAX),
                Watching::State(_) => {
                    let why =
                        "not judged: the states of nodes that lived apart were never seen together";
                    return Verdict {
                        finding: Finding::Pending(why.to_owned()),
                        broken: None,
                        took: None,
                    };
                }
            };
            for Seen { moment, fact } in seen {
                if let Some(Err(violation)) = show(&mut *property, *moment, fact) {
                    return Verdict {
                        finding: Finding::Violated(violation),
                        broken: Some(*moment),
                        took: None,
                    };
                }
            }
            let end = End {
                within,
                ..end.clone()
            };
            Verdict::of(&mut *property, &end)
        };
        self.watching().into_iter().map(verdict).collect()
    }
}

/// A property that holds of everything, and remembers it.
#[derive(Clone)]
struct Witness(Witnessed, Rc<RefCell<Option<End>>>);

/// The history belongs to the caller, so it does not count against the memory limit.
impl Hash for Witness {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<P: Port> Property<P> for Witness {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        let fact = match fact {
            Fact::Requested(node, request) => SeenFact::Requested(*node, wire::encode(request)),
            Fact::Indicated(node, said) => SeenFact::Indicated(*node, wire::encode(said)),
            Fact::Away(node) => SeenFact::Away(*node),
            Fact::Crashed(node) => SeenFact::Crashed(*node),
            Fact::Recovered(node) => SeenFact::Recovered(*node),
            Fact::Failed(node) => SeenFact::Failed(*node),
            Fact::Omitted(node) => SeenFact::Omitted(*node),
            Fact::Disrupted(until) => SeenFact::Disrupted(*until),
            Fact::Healed => SeenFact::Healed,
            // Who notes everything is asked of all.
            Fact::Excused(_) => return Ok(()),
        };
        self.0.borrow_mut().push(Seen { moment, fact });
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        self.1.replace(Some(end.clone()));
        Finding::NotExercised
    }
}

/// Shows one fact; `None` if its bytes mean nothing to this port.
fn show<P: Port>(
    property: &mut dyn Property<P>,
    moment: Moment,
    fact: &SeenFact,
) -> Option<Result<(), Violation>> {
    Some(match fact {
        SeenFact::Requested(node, bytes) => {
            property.see(moment, &Fact::Requested(*node, &wire::decode(bytes)?))
        }
        SeenFact::Indicated(node, bytes) => {
            property.see(moment, &Fact::Indicated(*node, &wire::decode(bytes)?))
        }
        SeenFact::Away(node) => property.see(moment, &Fact::Away(*node)),
        SeenFact::Crashed(node) => property.see(moment, &Fact::Crashed(*node)),
        SeenFact::Recovered(node) => property.see(moment, &Fact::Recovered(*node)),
        SeenFact::Failed(node) => property.see(moment, &Fact::Failed(*node)),
        SeenFact::Omitted(node) => property.see(moment, &Fact::Omitted(*node)),
        SeenFact::Disrupted(until) => property.see(moment, &Fact::Disrupted(*until)),
        SeenFact::Healed => property.see(moment, &Fact::Healed),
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
