//! The description that makes a protocol available to scenarios: its layer stack, fault model and
//! documentation.

mod declarations;
mod faults;
mod final_phase;
mod hosting;
mod info;
mod instrumentation;
mod properties;
pub(crate) mod roles;

use core::fmt::Debug;

use super::driver::ProbeSource;
use super::id::NodeId;
use super::invariant::Invariant;
use super::port::{Guarantee, Link, Payload, Port, Req};
use super::protocol::Protocol;
use super::settings::{Reader, Settings, Variation};

pub use super::permit::{Permit, Trust};
pub use declarations::Declarations;
pub use faults::{FaultAssumptions, FaultFamily, FaultModel, FaultTolerance, RoleBudget};
pub use final_phase::{FinalPhase, FinalStep, RecoverySchedule};
pub use hosting::{
    ExternalProgram, ForeignPanic, HostContext, Hosting, HostingError, ProgramFailure, Terminal,
};
pub use info::{MessageComplexity, MessageCost, ProtocolInfo, Shorthand, Template};
pub use instrumentation::{Instrumentation, Label, LabeledGraph, LabeledValues, MetricLabels};
pub use properties::{Checks, Obligations, Properties, SystemObligations};
pub use roles::{Role, Roles};

/// A type that stands for a protocol in scenarios: a [`Node`](crate::node::Node) with `#[defaults]`,
/// or a [`ProtocolSpec`].
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be used as a protocol in scenarios",
    label = "neither a `Node` with `#[defaults]` nor a `ProtocolSpec`",
    note = "put `#[defaults]` on `impl Node for {Self}`, which also adds the types that you omit",
    note = "for a stack of layers, register its settings type, which has `impl ProtocolSpec for ..`"
)]
pub trait HasSpec {
    /// The description of the protocol.
    type Spec: ProtocolSpec;
}

#[diagnostic::do_not_recommend]
impl<S: ProtocolSpec> HasSpec for S {
    type Spec = S;
}

/// A stack of layers that scenarios can use. To add one, derive [`Settings`] and implement this trait
/// for its settings struct, then add the type to a registry.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be used as a protocol in scenarios",
    label = "neither a `Node` with `#[defaults]` nor a `ProtocolSpec`"
)]
pub trait ProtocolSpec: Settings + Clone + Debug + Send + Sync + 'static {
    /// The name, documentation and guarantees.
    const INFO: ProtocolInfo;
    /// The top-level port. A registry accepts only ports that implement `PortSpec`.
    type Port: Port;
    /// The minimum guarantee required of the links.
    type Links: Guarantee;

    /// Validates a parsed workload request against these settings and reports errors, such as an
    /// unknown name.
    fn check(&self, _operation: &dyn Reader, _request: &Req<Self::Port>) {}

    /// Returns the faults that these settings tolerate in a cluster of the given size. By default,
    /// any number of nodes may fail in the ways that [`ProtocolInfo::fault_model`] allows.
    fn fault_assumptions(&self, _nodes: u32) -> FaultAssumptions {
        FaultAssumptions::default()
    }

    /// Returns the roles, in the order of their nodes. By default, all nodes are equal.
    fn roles(&self) -> Vec<Role> {
        Vec::new()
    }

    /// Returns the way in which the nodes run third-party code, if they do.
    fn hosting(&self) -> Hosting {
        Hosting::default()
    }

    /// Stores the permit that the nodes need to start the program of [`ProtocolSpec::hosting`].
    fn grant(&mut self, _permit: Permit) {}

    /// Stores the conditions under which third-party code runs, for one execution.
    fn set_context(&mut self, _context: HostContext) {}

    /// Returns the names that the protocol declares at run time, if its code is in another
    /// language.
    fn declarations(&self) -> Option<Declarations> {
        None
    }

    /// Parses one of the [declared operations](Declarations::operations). Returns `None` if there
    /// are none.
    fn read_request(&self, _operation: &mut dyn Reader) -> Option<Req<Self::Port>> {
        None
    }

    /// Adds the protocol's own properties to those of the port, with [`Properties::safety`] and
    /// [`Properties::liveness`].
    fn properties(&self, _properties: &mut Properties<Self::Port>) {}

    /// Returns the invariants of code in another language, which the types of its layers lack.
    #[doc(hidden)] // For the adapters.
    fn declared_invariants(&self) -> Vec<Invariant> {
        Vec::new()
    }

    /// Returns the probes that the [properties](ProtocolSpec::properties) of such code need.
    #[doc(hidden)] // For the adapters.
    fn declared_probes(&self) -> Vec<ProbeSource> {
        Vec::new()
    }

    /// Returns the generator of the final operations, if [`ProtocolInfo::has_final_phase`] is set.
    fn final_phase(&self, _schedule: RecoverySchedule) -> Option<Box<dyn FinalPhase<Self::Port>>> {
        None
    }

    /// Returns the facts about these settings that the port's metrics depend on.
    fn instrumentation(&self) -> Instrumentation {
        Instrumentation::default()
    }

    /// Returns the operations that `check --vary-settings` adds to this workload. `None` selects
    /// those of the port.
    fn sample_operations(&self, _workload: &[Req<Self::Port>]) -> Option<&'static [Variation]> {
        None
    }

    /// Returns a copy of these settings for each capacity that can be doubled, with a description
    /// such as `db: cores from 2 to 4`. The explanation of a violated metric bound reports those
    /// that meet it. The number of nodes must not change.
    fn doubled_capacities(&self) -> Vec<(String, Self)> {
        Vec::new()
    }

    /// Connects the versions of a scenario with upgrades, which are in the order of their
    /// [IDs](crate::id::VersionId). A protocol that supports `Kill` changes its version without a
    /// boot, so it must keep the settings of all versions.
    fn link_versions(_versions: &mut [Self], _reader: &dyn Reader) {}

    /// Builds the layers of `node` above the links. The scenario selects the links.
    fn layers(self, node: NodeId) -> impl Layers<Self>;
}

/// A protocol stack that offers the port of `S` and runs on its links. Every such [`Protocol`]
/// implements this trait.
pub trait Layers<S: ProtocolSpec>:
    Protocol<Offers = S::Port, Needs = Link<<Self as Layers<S>>::Message, S::Links>>
{
    /// The type of the messages that the stack sends over the links.
    type Message: Payload;
}

impl<S: ProtocolSpec, M: Payload, P> Layers<S> for P
where
    P: Protocol<Offers = S::Port, Needs = Link<M, S::Links>>,
{
    type Message = M;
}
