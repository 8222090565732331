//! What a protocol must say of itself to be named in a scenario.
//!
//! A [`Recipe`] is one protocol: its parameters, the stack that it makes of them, and the words about it. A [`Family`]
//! is a port with its workload and its properties, shared by all protocols that offer it. A
//! [`Registry`](crate::registry::Registry) holds recipes.

use std::fmt::Debug;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{
    Authentic, FairLoss, Fifo, Guarantee, Link, Logged, Payload, Perfect, Req, Stubborn,
};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use crate::family::Family;
use crate::format::{About, Beginning, FaultFamily, Fields, Mark, Need, Resilience, Variation};

/// A protocol that scenarios can name. Adding one is a module with a recipe and a line in a registry.
#[diagnostic::on_unimplemented(
    message = "scenarios do not know `{Self}`: it is no recipe",
    label = "this is no recipe of a protocol",
    note = "a registry takes the type with the parameters of the protocol, which says `impl Recipe for ..`; the process itself is what `Recipe::layers` makes of it"
)]
pub trait Recipe: Clone + Debug + Send + Sync + 'static {
    /// What `stormglass list protocols` prints.
    const ABOUT: About;
    /// The marks that it may leave.
    const MARKS: &'static [Mark] = &[];
    /// The quantities that it tells as they rise and fall, such as the length of a queue: `Metric::level(name, meaning)`.
    const LEVELS: &'static [Metric] = &[];
    /// Those properties that it promises only while nothing is lost or late and nobody crashes. Where trouble is drawn they are not
    /// judged, unless somebody asks for it.
    const WHILE_CALM: &'static [&'static str] = &[];
    /// The names of those [`MARKS`](Self::MARKS) that can explain a violation, such as an expired timeout or a truncated log.
    /// If the description of such a mark names a setting in backticks, a minimized scenario shows that setting.
    const WARNINGS: &'static [&'static str] = &[];
    /// Whether its fault model is crash-recovery. `check --chaos` then restarts nodes even if they persist nothing.
    const CRASH_RECOVERY: bool = false;
    /// Those properties of its port that it does not promise. They can be asked all the same, but a new scenario does not begin with them.
    const NOT_PROMISED: &'static [&'static str] = &[];
    /// How a new scenario begins with it.
    const BEGINNING: Beginning = Beginning::PLAIN;
    /// The port on top.
    type Port: Family;
    /// What it sends over its links.
    type Message: Payload;
    /// What its links have to promise, at the least.
    type Links: Required;

    /// Reads its parameters. Each call names a field, its default and its meaning.
    fn read(args: &mut Fields<'_>) -> Self;

    /// Reports what is wrong with a request of the workload for this protocol with these parameters: a name that is not there, say. The
    /// port has read it.
    fn check(&self, _operation: &Fields<'_>, _request: &Req<Self::Port>) {}

    /// How long a round takes, if the protocol goes by rounds.
    fn period(&self) -> Option<Span> {
        None
    }

    /// How many faulty processes it bears in a group of `nodes`, if it keeps its promises only up to a bound.
    fn bears(&self, _nodes: u32) -> Option<Resilience> {
        None
    }

    /// Returns the reason why this family of faults is outside the fault model, if it is. `check --chaos` then injects it
    /// only when the family is named explicitly.
    fn excludes(&self, _family: FaultFamily) -> Option<&'static str> {
        None
    }

    /// Returns the operations that `check --vary-settings` adds to this workload. Default: those of the port.
    fn sample_operations(&self, _workload: &[Req<Self::Port>]) -> &'static [Variation] {
        Self::Port::SAMPLE_OPERATIONS
    }

    /// Adapts the settings to links that can deliver a message more than once.
    fn expect_duplicates(&mut self) {}

    /// Whether the process `node` takes requests. A job that names a set of nodes asks those of them that do.
    fn takes_requests(&self, _node: NodeId) -> bool {
        true
    }

    /// What the process `node` is, if not all are the same.
    fn role(&self, node: NodeId) -> &'static str {
        match self.takes_requests(node) {
            true => "client",
            false => "server",
        }
    }

    /// Does an operation that the process `node` begins cost what [`Recipe::ABOUT`] says?
    fn costs_as_stated(&self, _node: NodeId) -> bool {
        true
    }

    /// The layers of the process `node` above its links. Which links these are is the scenario's choice.
    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Self::Links>>;
}

/// What a protocol can require of its links, as a type and as scenarios say it.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is nothing that links can promise",
    label = "not a guarantee of links",
    note = "write `FairLoss`, `Stubborn`, `Perfect`, `Logged`, `Fifo` or `Authentic`"
)]
pub trait Required: Guarantee {
    /// The same as a value.
    const NEED: Need;
}

impl Required for FairLoss {
    const NEED: Need = Need::FairLoss;
}

impl Required for Stubborn {
    const NEED: Need = Need::Stubborn;
}

impl Required for Perfect {
    const NEED: Need = Need::Reliable;
}

impl Required for Logged {
    const NEED: Need = Need::Logged;
}

impl Required for Fifo {
    const NEED: Need = Need::Fifo;
}

impl Required for Authentic {
    const NEED: Need = Need::Authenticated;
}
