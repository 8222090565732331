//! Which protocols scenarios can name.

use std::marker::PhantomData;

use abstractions::link::{AnyFrame, Hop};
use serde::Deserialize;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::invariant::Invariant;
use sim_core::kernel::kinds::kinds;
use sim_core::kernel::port::Req;
use sim_core::kernel::property::{About as PropertyAbout, End, Metric};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;
use sim_core::sim::{AnyEngine, Verdict};

use crate::family::{Family, judges};
use crate::format::{
    About, Beginning, Configured, Entry, FaultFamily, Fields, Mark, MetricAbout, Need, Resilience,
    Variation,
};
use crate::library::LibraryFile;
use crate::recipe::{Recipe, Required};
use crate::stage::{Experiment, Seen, Watched, stage};
use crate::{marks, metrics};

/// The protocols that scenarios can name.
///
/// ```ignore
/// Registry::new().with::<Flood>().with::<Echo>().and(shipped())
/// ```
#[derive(Clone, Default)]
pub struct Registry {
    entries: Vec<&'static dyn Entry>,
    library: Vec<LibraryFile>,
}

impl Registry {
    /// None.
    #[must_use]
    pub const fn new() -> Registry {
        Registry {
            entries: Vec::new(),
            library: Vec::new(),
        }
    }

    /// These, and the protocol `R`.
    ///
    /// # Panics
    /// If its port has a metric of a name that every run has, or two of its properties have one name.
    #[must_use]
    pub fn with<R: Recipe>(mut self) -> Registry {
        let entry = &Registered::<R>(PhantomData);
        assert_unambiguous(entry);
        self.entries.push(entry);
        self
    }

    /// These, and those of `others`. Of two protocols of one name, the first is taken; so it is with scenarios.
    #[must_use]
    pub fn and(mut self, others: &Registry) -> Registry {
        self.entries.extend(&others.entries);
        self.library.extend(&others.library);
        self
    }

    /// These, and scenarios that are found by their names.
    #[must_use]
    pub fn with_library(mut self, files: &[LibraryFile]) -> Registry {
        self.library.extend(files);
        self
    }

    /// The scenarios that are found by their names, and the graphs beside them.
    #[must_use]
    pub fn library(&self) -> &[LibraryFile] {
        &self.library
    }

    /// The protocols, for readers of scenarios.
    #[must_use]
    pub fn entries(&self) -> &[&'static dyn Entry] {
        &self.entries
    }

    /// What can be measured of these protocols. A name that has a meaning at each of two ports is there twice.
    #[must_use]
    pub fn metrics(&self) -> Vec<MetricAbout> {
        let mut of_ports: Vec<Metric> = Vec::new();
        for metric in self.entries.iter().flat_map(|entry| entry.metrics()) {
            if !of_ports.contains(&metric) {
                of_ports.push(metric);
            }
        }
        metrics::all(of_ports).collect()
    }
}

/// A name in a scenario means one thing.
fn assert_unambiguous(entry: &dyn Entry) {
    let protocol = entry.about().name;
    for metric in entry.metrics() {
        let (name, is_taken) = (metric.name, metrics::is_counted(metric.name));
        assert!(
            !is_taken,
            "{protocol}: every run has a metric `{name}`; call that of the port another name"
        );
    }
    let mut known: Vec<PropertyAbout> = Vec::new();
    for about in entry.properties() {
        let other = known.iter().find(|other| other.name == about.name);
        assert!(
            other.is_none(),
            "{protocol}: two properties are called `{}`; call one another name",
            about.name
        );
        known.push(about);
    }
}

/// A recipe as an entry of a registry.
struct Registered<R>(PhantomData<fn() -> R>);

impl<R: Recipe> Entry for Registered<R> {
    fn about(&self) -> &About {
        &R::ABOUT
    }

    fn needs(&self) -> Need {
        R::Links::NEED
    }

    fn properties(&self) -> Vec<PropertyAbout> {
        properties::<R>()
    }

    fn promises(&self, property: &str) -> bool {
        R::Port::promises(property) && !R::NOT_PROMISED.contains(&property)
    }

    fn beginning(&self) -> Beginning {
        R::BEGINNING
    }

    fn metrics(&self) -> Vec<Metric> {
        measured::<R>()
    }

    fn marks(&self) -> &'static [Mark] {
        R::MARKS
    }

    fn read(&self, args: &mut Fields<'_>) -> Box<dyn Configured> {
        Box::new(ConfiguredRecipe {
            recipe: R::read(args),
            requests: Vec::new(),
        })
    }
}

/// A recipe that a scenario has chosen, with what its workload asks.
#[derive(Debug)]
struct ConfiguredRecipe<R: Recipe> {
    recipe: R,
    requests: Vec<Req<R::Port>>,
}

/// What can be asked of a protocol: what its port promises, then the invariants of its layers. Of a layer that it has twice they
/// are one.
fn properties<R: Recipe>() -> Vec<PropertyAbout> {
    fn invariants<R: Recipe, P: Protocol>(_: fn(R, NodeId) -> P) -> Vec<Invariant> {
        P::invariants()
    }
    with_invariants(judged::<R::Port>(), &invariants(R::layers))
}

/// What is promised at a port.
fn judged<P: Family>() -> Vec<PropertyAbout> {
    let judges = judges::<P>().into_iter();
    judges.map(|judge| judge.about).collect()
}

fn with_invariants(mut all: Vec<PropertyAbout>, invariants: &[Invariant]) -> Vec<PropertyAbout> {
    let of_port = all.len();
    for invariant in invariants {
        if !all[of_port..].contains(&invariant.about) {
            all.push(invariant.about);
        }
    }
    all
}

/// What is measured at the port of a protocol, and what that tells itself.
fn measured<R: Recipe>() -> Vec<Metric> {
    [&measured_at::<R::Port>()[..], R::LEVELS].concat()
}

fn measured_at<P: Family>() -> Vec<Metric> {
    let observers = P::observers().into_iter();
    let metrics = observers.flat_map(|observer| observer.metrics).copied();
    let deliveries = P::DELIVERS.then_some(metrics::DELIVERIES);
    deliveries.into_iter().chain(metrics).collect()
}

// What follows is compiled once, and not for every protocol.

fn names<T>(all: &[T], name: fn(&T) -> &'static str) -> Vec<&'static str> {
    all.iter().map(name).collect()
}

/// The kinds of the messages that built links send of their own, and that of their frames if the message inside is of none.
fn kinds_of_links(carry_unnamed: bool) -> Option<Vec<&'static str>> {
    #[derive(Deserialize)]
    struct Named;

    if carry_unnamed {
        return kinds::<Hop<AnyFrame<()>>>();
    }
    let mut all = kinds::<Hop<AnyFrame<Named>>>()?;
    all.retain(|kind| *kind != "Named");
    Some(all)
}

/// These, and what is new of `others`.
fn together(mut all: Vec<&'static str>, others: Vec<&'static str>) -> Vec<&'static str> {
    for one in others {
        if !all.contains(&one) {
            all.push(one);
        }
    }
    all
}

impl<R: Recipe> Configured for ConfiguredRecipe<R> {
    fn operation(&mut self, operation: &mut Fields<'_>) -> bool {
        let request = R::Port::read(operation);
        if let Some(request) = request.as_ref().filter(|_| !operation.describing()) {
            self.recipe.check(operation, request);
        }
        let known = request.is_some();
        self.requests.extend(request);
        known
    }

    fn operations(&self) -> &[&'static str] {
        R::Port::OPERATIONS
    }

    fn properties(&self) -> Vec<PropertyAbout> {
        properties::<R>()
    }

    fn invariants(&self) -> Vec<&'static str> {
        let all = &properties::<R>()[judges::<R::Port>().len()..];
        names(all, |about| about.name)
    }

    fn between(&self) -> &'static [&'static str] {
        R::Port::BETWEEN_PROCESSES
    }

    fn metrics(&self) -> Vec<Metric> {
        measured::<R>()
    }

    fn kinds(&self) -> Option<Vec<&'static str>> {
        let own = kinds::<R::Message>()?;
        let links = kinds_of_links(own.is_empty())?;
        Some(together(own, links))
    }

    fn bears(&self, nodes: u32) -> Option<Resilience> {
        self.recipe.bears(nodes)
    }

    fn warning(&self, name: &str) -> Option<&'static Mark> {
        let mark = R::MARKS.iter().find(|mark| mark.name == name)?;
        R::WARNINGS.contains(&name).then_some(mark)
    }

    fn tolerates_restarts(&self) -> bool {
        R::CRASH_RECOVERY
    }

    fn excludes(&self, family: FaultFamily) -> Option<&'static str> {
        self.recipe.excludes(family)
    }

    fn sample_operations(&self) -> &'static [Variation] {
        self.recipe.sample_operations(&self.requests)
    }

    fn while_calm(&self) -> &'static [&'static str] {
        R::WHILE_CALM
    }

    fn period(&self) -> Option<Span> {
        self.recipe.period()
    }

    fn takes_requests(&self, node: NodeId) -> bool {
        self.recipe.takes_requests(node)
    }

    fn role(&self, node: NodeId) -> &'static str {
        self.recipe.role(node)
    }

    fn costs_as_stated(&self, node: NodeId) -> bool {
        self.recipe.costs_as_stated(node)
    }

    fn marks(&self) -> Vec<&'static str> {
        names(&[R::MARKS, marks::COMMON].concat(), |mark| mark.name)
    }

    fn stage<'s>(&self, experiment: Experiment) -> Box<AnyEngine<'s>> {
        stage(&self.recipe, &self.requests, experiment)
    }

    fn judge(&self, watched: &Watched, seen: &[Seen], end: &End) -> Vec<Verdict> {
        watched.judge::<R::Port>(seen, end)
    }
}
