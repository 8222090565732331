//! The seam between the format and the registry: what a protocol must say about itself to be used in a scenario.

use super::chaos::FaultFamily;
use crate::reader::fields::Fields;
use crate::reader::variation::Variation;
use crate::stage::{Experiment, Seen, Watched};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{self, Course, End, Metric};
use sim_core::kernel::time::Span;
use sim_core::sim::{AnyEngine, Verdict};
use std::fmt::{self, Debug};

/// What links promise, and what a protocol's own promises rest on. Numbers of modules as in CGR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// May lose, duplicate and reorder (2.1).
    FairLoss,
    /// What is sent once arrives again and again (2.2).
    Stubborn,
    /// Neither loses nor duplicates (2.3, perfect links).
    Reliable,
    /// Reliable even if the receiver crashes and recovers (2.4).
    Logged,
    /// Reliable, and in the order of sending (2.11).
    Fifo,
    /// Reliable, and nobody speaks in another's name (2.5).
    Authenticated,
}

impl Need {
    /// All of them.
    pub const ALL: [Need; 6] = [
        Need::FairLoss,
        Need::Stubborn,
        Need::Reliable,
        Need::Logged,
        Need::Fifo,
        Need::Authenticated,
    ];

    /// As a file names such links.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Need::FairLoss => "FairLoss",
            Need::Stubborn => "Stubborn",
            Need::Reliable => "Reliable",
            Need::Logged => "Logged",
            Need::Fifo => "Fifo",
            Need::Authenticated => "Authenticated",
        }
    }

    /// Do links that promise this promise `other` too?
    #[must_use]
    pub fn is_at_least(self, other: Need) -> bool {
        let reliable = matches!(self, Need::Logged | Need::Fifo | Need::Authenticated);
        self == other || other == Need::FairLoss || other == Need::Reliable && reliable
    }
}

/// What `stormglass list protocols` prints.
#[derive(Clone, Copy, Debug)]
pub struct About {
    /// As written in a scenario: `EagerMulticast`.
    pub name: &'static str,
    /// In a few words: `relay every first copy`.
    pub what: &'static str,
    /// What one operation costs without faults.
    pub messages: Messages,
    /// Where it comes from: `CGR 3.3`.
    pub source: &'static str,
    /// Its layers, from the top.
    pub layers: &'static [&'static str],
}

/// What one operation costs, if nothing fails and no other operation runs beside it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Messages {
    /// Exactly so much, whatever the delays: one formula for each form of the protocol.
    Exactly(&'static [Cost]),
    /// About so much, in words or as a formula: `2 a lease`.
    About(&'static str),
}

/// An exact cost. The formulas are expressions over `n` and the protocol's own parameters, as scenarios write them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cost {
    /// Which form of the protocol it is about, as its arguments: `originator: Literal`. Empty: with the defaults.
    pub form: &'static str,
    /// Messages between distinct processes.
    pub net: &'static str,
    /// The same with the copies that processes send themselves.
    pub with_self: &'static str,
    /// Latency of the last delivery, if every message takes one unit of time.
    pub steps: &'static str,
    /// The kinds of messages that count; all, if there are none. What a failure detector sends, for one, does not.
    pub kinds: &'static [&'static str],
}

/// The formulas of the messages between distinct processes: `n*(n-1); originator: Literal n*n-1`.
impl fmt::Display for Messages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Messages::About(words) => f.write_str(words),
            Messages::Exactly(costs) => {
                for (place, Cost { form, net, .. }) in costs.iter().enumerate() {
                    if place > 0 {
                        f.write_str("; ")?;
                    }
                    if !form.is_empty() {
                        write!(f, "{form} ")?;
                    }
                    f.write_str(net)?;
                }
                Ok(())
            }
        }
    }
}

/// Something that can be measured of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricAbout {
    /// As an expectation names it.
    pub name: &'static str,
    /// What it is compared with.
    pub unit: Unit,
    /// How many numbers a run has of it.
    pub samples: Samples,
    /// What it says of a part of a run.
    pub course: Course,
    /// It is a sum over messages, so that an expectation may ask for those of one kind: `messages(Ack)`.
    pub by_kind: bool,
    /// In a few words.
    pub what: &'static str,
}

/// A mark that a protocol may leave in a trace, for `sometimes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    /// As an expectation names it.
    pub name: &'static str,
    /// What it says, in a few words.
    pub what: &'static str,
}

/// How many nodes may fail before a protocol no longer keeps its promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resilience {
    /// So many.
    pub faulty: u32,
    /// Where that comes from, as the books write it: `n > 3f`.
    pub rule: &'static str,
    /// Which nodes these may be, from the first to the last; all others have to be correct.
    pub among: (u32, u32),
}

impl Resilience {
    /// They may be any nodes.
    pub const ANYBODY: (u32, u32) = (0, u32::MAX);

    /// May this node fail?
    #[must_use]
    pub const fn bears(&self, node: NodeId) -> bool {
        self.among.0 <= node.0 && node.0 <= self.among.1
    }
}

/// How many numbers a run has of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Samples {
    /// One.
    One,
    /// Many, so that an expectation asks for a statistic: `p99(delivery_latency)`.
    Many,
    /// One at any time, so that an expectation asks for its `min`, `mean` or `max`.
    Level,
}

/// What a metric is compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// A number.
    Number,
    /// A time: `2s`.
    Time,
    /// A number of bytes: `64KiB`.
    Size,
}

/// How a new scenario begins with a protocol, so that this keeps its promises whatever happens that it bears.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Beginning {
    /// Parameters as a file writes them, `order: ByKey`; none if the defaults will do.
    pub parameters: &'static str,
    /// How long may be owed what it promises, as a file writes it.
    pub within: &'static str,
}

impl Beginning {
    /// The defaults, and a second.
    pub const PLAIN: Beginning = Beginning {
        parameters: "",
        within: "1s",
    };

    /// The defaults, and ten seconds: for a protocol that waits for timeouts.
    pub const PATIENT: Beginning = Beginning {
        parameters: "",
        within: "10s",
    };
}

/// One protocol of the registry.
pub trait Entry: Sync {
    /// What it is.
    fn about(&self) -> &About;
    /// The links that it needs.
    fn needs(&self) -> Need;
    /// The properties that can be asked of it.
    fn properties(&self) -> Vec<property::About>;
    /// Does it promise this one, if nothing goes wrong that it does not bear?
    fn promises(&self, _property: &str) -> bool {
        true
    }
    /// How a new scenario begins with it.
    fn beginning(&self) -> Beginning {
        Beginning::PLAIN
    }
    /// What is measured at its port.
    fn metrics(&self) -> Vec<Metric>;
    /// The marks that it may leave.
    fn marks(&self) -> &'static [Mark];
    /// Reads its parameters, the arguments of `EagerMulticast(relay: true)`.
    fn read(&self, args: &mut Fields<'_>) -> Box<dyn Configured>;
}

/// A protocol with its parameters, collecting the operations that its clients will ask for.
pub trait Configured: Debug + Send + Sync {
    /// Reads one operation of the workload, such as `Multicast("hello")`, and appends it to the protocol's own list.
    /// False if there is no operation of that name (nothing is appended then).
    fn operation(&mut self, op: &mut Fields<'_>) -> bool;
    /// The names of its operations.
    fn operations(&self) -> &[&'static str];
    /// What its port promises.
    fn properties(&self) -> Vec<property::About>;
    /// Those of its properties that are invariants of the states of processes.
    fn invariants(&self) -> Vec<&'static str> {
        Vec::new()
    }
    /// Those that are broken between processes, so that nobody can say whose fault it is.
    fn between(&self) -> &'static [&'static str] {
        &[]
    }
    /// What is measured at its port, besides what can be measured of any run.
    fn metrics(&self) -> Vec<Metric>;
    /// The kinds of messages that it and its links send, those of its own first; `None` if they are not known.
    fn kinds(&self) -> Option<Vec<&'static str>> {
        None
    }
    /// How many faulty nodes it bears in a cluster of `nodes`, if it keeps its promises only up to a bound.
    fn bears(&self, _nodes: u32) -> Option<Resilience> {
        None
    }
    /// Returns the mark with this name if it can explain a violation.
    fn warning(&self, _name: &str) -> Option<&'static Mark> {
        None
    }
    /// Returns whether its fault model is crash-recovery rather than crash-stop.
    fn tolerates_restarts(&self) -> bool {
        false
    }
    /// Returns the reason why this family of faults is outside its fault model, if it is.
    fn excludes(&self, _family: FaultFamily) -> Option<&'static str> {
        None
    }
    /// Returns the operations that a search may add to a workload.
    fn sample_operations(&self) -> &'static [Variation] {
        &[]
    }
    /// Those of its properties that it promises only while nothing is lost or late and nobody crashes.
    fn while_calm(&self) -> &'static [&'static str] {
        &[]
    }
    /// How long a round of it takes, if it goes by rounds.
    fn period(&self) -> Option<Span> {
        None
    }
    /// Whether this process takes requests; the others of a set are left out.
    fn takes_requests(&self, _node: NodeId) -> bool {
        true
    }
    /// What this process is, if not all are the same: `server`.
    fn role(&self, _node: NodeId) -> &'static str {
        "node"
    }
    /// Does an operation that this process begins cost what the protocol says of itself?
    fn costs_as_stated(&self, _node: NodeId) -> bool {
        true
    }
    /// The marks that it may set.
    fn marks(&self) -> Vec<&'static str>;

    /// The processes of a cluster of it, ready to run.
    fn stage<'s>(&self, experiment: Experiment) -> Box<AnyEngine<'s>>;
    /// Judges what was seen at its port in a run that is over: a verdict for each property, then for each metric.
    fn judge(&self, watched: &Watched, seen: &[Seen], end: &End) -> Vec<Verdict>;
}

/// A protocol with its entry in the registry.
pub(super) type ConfiguredProtocol<'e> = (&'e dyn Entry, Box<dyn Configured>);
