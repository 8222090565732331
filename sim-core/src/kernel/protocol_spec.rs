//! The description that makes a protocol available to scenarios: its layer stack, fault model and documentation.

use core::fmt::{self, Debug};
use core::ops::Range;

use super::id::NodeId;
use super::interposer::Interposer;
use super::port::{Guarantee, Link, Payload, Port, Req};
use super::property::Metric;
use super::protocol::Protocol;
use super::settings::{Reader, Settings, Variation};
use super::time::SimDuration;

/// A protocol that scenarios can use. To add one, derive [`Settings`] and implement this trait for its
/// settings struct, then add the type to a registry.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be used as a protocol in scenarios",
    label = "this type does not implement `ProtocolSpec`",
    note = "register the protocol's settings type, which has `impl ProtocolSpec for ..`; `ProtocolSpec::layers` builds the process from it"
)]
pub trait ProtocolSpec: Settings + Clone + Debug + Send + Sync + 'static {
    /// The description printed by `stormglass list protocols`.
    const INFO: ProtocolInfo;
    /// The gauges that the protocol reports, such as a queue length: `Metric::gauge(name, meaning)`.
    const GAUGES: &'static [Metric] = &[];
    /// The properties that are guaranteed only in runs without message loss, late messages or crashes. When random
    /// faults are injected, these properties are not checked unless they are explicitly requested.
    const FAULT_FREE_ONLY: &'static [&'static str] = &[];
    /// The names of the [`MARKS`](Settings::MARKS) that can explain a violation, such as an expired timeout or a
    /// truncated log. If the description of such a mark names a setting in backticks, a minimized scenario shows that
    /// setting.
    const WARNING_MARKS: &'static [&'static str] = &[];
    /// The node failures that the protocol tolerates. A run reports a fault outside this model. With
    /// [`FaultModel::CrashRecovery`], `check --chaos` restarts nodes even if they persist nothing.
    const FAULT_MODEL: FaultModel = FaultModel::CrashStop;
    /// The port's properties that this protocol does not guarantee. They can still be asserted, but generated scenarios
    /// omit them.
    const NOT_GUARANTEED: &'static [&'static str] = &[];
    /// The template for new scenarios that use this protocol.
    const TEMPLATE: Template = Template::DEFAULT;
    /// The replacement for the operating system's entropy and clocks in the handlers of a hosted state machine. With an
    /// interposer, each run starts on a new thread, because libraries keep their random state in thread-local storage.
    const INTERPOSER: Option<&'static dyn Interposer> = None;
    /// The top-level port. A registry accepts only ports that implement `PortSpec`.
    type Port: Port;
    /// The message type sent over the links.
    type Message: Payload;
    /// The minimum guarantee required of the links.
    type Links: Guarantee;

    /// Validates a parsed workload request against these settings and reports errors, such as an unknown name.
    fn check(&self, _operation: &dyn Reader, _request: &Req<Self::Port>) {}

    /// Returns the round duration of a round-based protocol.
    fn round_duration(&self) -> Option<SimDuration> {
        None
    }

    /// Returns the maximum number of faulty nodes that the protocol tolerates in a cluster of the given size. Returns
    /// `None` if its guarantees do not depend on such a bound.
    fn fault_tolerance(&self, _nodes: u32) -> Option<FaultTolerance> {
        None
    }

    /// Returns the reason why the given fault family is outside the protocol's fault model. Returns `None` if the
    /// protocol does not exclude the family. `check --chaos` injects an excluded family only if the user names it
    /// explicitly.
    fn exclusion_reason(&self, _family: FaultFamily) -> Option<&'static str> {
        None
    }

    /// Returns the operations that `check --vary-settings` adds to this workload. `None` selects those of the port.
    fn sample_operations(&self, _workload: &[Req<Self::Port>]) -> Option<&'static [Variation]> {
        None
    }

    /// Adapts the settings to links that can deliver a message more than once.
    fn expect_duplicates(&mut self) {}

    /// Returns whether `node` accepts requests. A workload entry skips the nodes that do not.
    fn accepts_requests(&self, _node: NodeId) -> bool {
        true
    }

    /// Returns the role of `node`, for protocols whose nodes have different roles.
    fn role(&self, node: NodeId) -> &'static str {
        match self.accepts_requests(node) {
            true => "client",
            false => "server",
        }
    }

    /// Returns named groups of consecutive nodes, which start at node 0 and have no gaps. A scenario can refer to a
    /// group by its name, and to the first member of `api` as `api.0`.
    fn node_groups(&self) -> Vec<(String, Range<u32>)> {
        Vec::new()
    }

    /// Returns the labels that a metric accepts, such as `api` in `success_ratio(api)`.
    fn metric_labels(&self, _metric: &str) -> Vec<String> {
        Vec::new()
    }

    /// Returns whether an operation started at `node` has the cost stated in [`ProtocolSpec::INFO`].
    fn has_documented_cost(&self, _node: NodeId) -> bool {
        true
    }

    /// Returns the node that models the environment of the protocol, if there is one. It must be the last node. The
    /// `faults` of a scenario never affect it or its links.
    fn fault_exempt_node(&self) -> Option<NodeId> {
        None
    }

    /// Returns the program that each node runs in a separate process, if there is one.
    fn external_program(&self) -> Option<ExternalProgram> {
        None
    }

    /// Builds the layers of `node` above the links. The scenario selects the links.
    fn layers(self, node: NodeId) -> impl Layers<Self>;
}

/// A protocol stack that offers the port of `S` and runs on its links. Every such [`Protocol`] implements this trait.
pub trait Layers<S: ProtocolSpec>:
    Protocol<Offers = S::Port, Needs = Link<S::Message, S::Links>>
{
}

impl<S: ProtocolSpec, P> Layers<S> for P where
    P: Protocol<Offers = S::Port, Needs = Link<S::Message, S::Links>>
{
}

/// A program that the nodes of a scenario run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalProgram {
    /// The path or name of the executable.
    pub path: String,
    /// The working directory, at which a relative `path` starts.
    pub directory: std::path::PathBuf,
    /// Whether the program runs in virtual time. A run in real time cannot be repeated.
    pub is_reproducible: bool,
}

/// The payload of a panic with which a handler reports that it took too much real time. Another run would stop at a
/// different event, so the run is not repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RealTimeExceeded(pub String);

/// The protocol metadata that `stormglass list protocols` prints.
#[derive(Clone, Copy, Debug)]
pub struct ProtocolInfo {
    /// The name used in scenarios, such as `EagerMulticast`.
    pub name: &'static str,
    /// A short description of the protocol.
    pub description: &'static str,
    /// The message complexity of one operation in a fault-free run.
    pub messages: MessageComplexity,
    /// The literature reference, such as `CGR 3.3`.
    pub source: &'static str,
    /// The layers of the protocol stack, from top to bottom.
    pub layers: &'static [&'static str],
}

impl ProtocolInfo {
    /// Creates metadata without a message complexity, a literature reference or a list of layers.
    #[must_use]
    pub const fn new(name: &'static str, description: &'static str) -> ProtocolInfo {
        ProtocolInfo {
            name,
            description,
            messages: MessageComplexity::Approximate("not stated"),
            source: "",
            layers: &[],
        }
    }
}

/// The message complexity of one operation, assuming no faults and no concurrent operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageComplexity {
    /// Exact costs that do not depend on message delays, one for each configuration of the protocol.
    Exact(&'static [MessageCost]),
    /// An approximate cost in words or as a formula, such as `2 per lease`.
    Approximate(&'static str),
}

/// The exact cost of one operation. The formulas are scenario expressions over the number of nodes, `n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageCost {
    /// The protocol arguments that this cost applies to, such as `originator: Textbook`. Empty if the cost applies to
    /// the default arguments.
    pub arguments: &'static str,
    /// The number of messages between distinct processes.
    pub to_others: &'static str,
    /// The number of messages, including those that processes send to themselves.
    pub with_self: &'static str,
    /// The time until the last delivery, assuming that every message takes one time unit.
    pub steps: &'static str,
    /// The message kinds to count. An empty list counts all kinds. A protocol can use this list to exclude failure
    /// detector traffic, for example.
    pub kinds: &'static [&'static str],
}

impl MessageCost {
    /// Creates the cost for the default arguments, counting all message kinds.
    #[must_use]
    pub const fn new(
        to_others: &'static str,
        with_self: &'static str,
        steps: &'static str,
    ) -> MessageCost {
        MessageCost {
            arguments: "",
            to_others,
            with_self,
            steps,
            kinds: &[],
        }
    }

    /// Sets the protocol arguments that this cost applies to.
    #[must_use]
    pub const fn arguments(self, arguments: &'static str) -> MessageCost {
        MessageCost { arguments, ..self }
    }

    /// Sets the message kinds to count.
    #[must_use]
    pub const fn kinds(self, kinds: &'static [&'static str]) -> MessageCost {
        MessageCost { kinds, ..self }
    }
}

/// Formats the number of messages between distinct processes: `n*(n-1); originator: Textbook n*n-1`.
impl fmt::Display for MessageComplexity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MessageComplexity::Approximate(text) => f.write_str(text),
            MessageComplexity::Exact(costs) => {
                for (
                    index,
                    MessageCost {
                        arguments,
                        to_others,
                        ..
                    },
                ) in costs.iter().enumerate()
                {
                    if index > 0 {
                        f.write_str("; ")?;
                    }
                    if !arguments.is_empty() {
                        write!(f, "{arguments} ")?;
                    }
                    f.write_str(to_others)?;
                }
                Ok(())
            }
        }
    }
}

/// The ways in which the nodes of a protocol may fail (Cachin, Guerraoui and Rodrigues, §2.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultModel {
    /// A node may crash, and then never restarts.
    CrashStop,
    /// A node may crash and restart. Its stable storage survives the crash.
    CrashRecovery,
    /// A faulty node may behave arbitrarily. A correct node never restarts.
    Byzantine,
}

impl FaultModel {
    /// Returns the model's name in the literature, such as `crash-stop`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            FaultModel::CrashStop => "crash-stop",
            FaultModel::CrashRecovery => "crash-recovery",
            FaultModel::Byzantine => "Byzantine",
        }
    }
}

/// The maximum number of faulty nodes that a protocol tolerates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultTolerance {
    /// The maximum number of faulty nodes.
    pub max_faulty: u32,
    /// The bound in textbook notation, such as `n > 3f`.
    pub rule: &'static str,
    /// The inclusive range of nodes that may be faulty. All other nodes must be correct.
    pub faultable_nodes: (u32, u32),
}

impl FaultTolerance {
    /// The range that allows any node to be faulty.
    pub const ANY_NODE: (u32, u32) = (0, u32::MAX);

    /// The fault tolerance of a protocol that needs every node to be correct.
    pub const NO_CRASH: FaultTolerance = FaultTolerance {
        max_faulty: 0,
        rule: "no crashes",
        faultable_nodes: FaultTolerance::ANY_NODE,
    };

    /// The fault tolerance of a protocol that tolerates no permanent crash.
    pub const ALL_RESTART: FaultTolerance = FaultTolerance {
        rule: "every crashed node must restart",
        ..FaultTolerance::NO_CRASH
    };

    /// Returns the fault tolerance of a protocol that needs a correct majority of `nodes`.
    #[must_use]
    pub const fn majority(nodes: u32) -> FaultTolerance {
        FaultTolerance {
            max_faulty: nodes.saturating_sub(1) / 2,
            rule: "n > 2f",
            faultable_nodes: FaultTolerance::ANY_NODE,
        }
    }

    /// Returns whether `node` is allowed to be faulty.
    #[must_use]
    pub const fn may_fail(&self, node: NodeId) -> bool {
        self.faultable_nodes.0 <= node.0 && node.0 <= self.faultable_nodes.1
    }
}

/// The settings that a newly generated scenario uses for a protocol. With these settings, the protocol's guarantees
/// hold under all faults in its fault model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Template {
    /// The protocol parameters in scenario syntax, such as `order: ByKey`. Empty if the defaults are suitable.
    pub parameters: &'static str,
    /// The deadline for liveness assertions, in scenario syntax.
    pub deadline: &'static str,
}

impl Template {
    /// Default parameters and a deadline of one second.
    pub const DEFAULT: Template = Template {
        parameters: "",
        deadline: "1s",
    };

    /// Default parameters and a deadline of ten seconds, for protocols that wait for timeouts.
    pub const LONG_DEADLINE: Template = Template {
        parameters: "",
        deadline: "10s",
    };
}

/// A family of related faults. Each run enables some families and disables the rest, because this approach finds more
/// bugs than mixing all families in every run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultFamily {
    /// Processes crash, either at a given time or partway through handling an event.
    Crashes,
    /// Processes crash and restart. Applies only to protocols that persist state.
    Restarts,
    /// The network is partitioned temporarily.
    Partitions,
    /// Processes are paused or slowed down temporarily.
    Pauses,
    /// Message latencies vary, which reorders messages.
    Delays,
    /// A few individual messages are delayed, and processes may be given priorities, to change the delivery order. Most
    /// bugs need only a few specific reorderings to appear (Burckhardt et al. 2010).
    TargetedDelays,
    /// Links fail intermittently, so messages are lost. Some messages are duplicated.
    Losses,
    /// Clocks are skewed, drift and jump.
    Clocks,
    /// Disk writes take time, so a crash can interrupt one. Writes also fail on processes that are allowed to crash.
    Disks,
    /// Some processes are Byzantine. Applies only if links are authenticated and the protocol tolerates Byzantine
    /// faults.
    Byzantine,
}

impl FaultFamily {
    /// All families, with their command-line names.
    pub const ALL: [(&'static str, FaultFamily); 10] = [
        ("crashes", FaultFamily::Crashes),
        ("restarts", FaultFamily::Restarts),
        ("partitions", FaultFamily::Partitions),
        ("pauses", FaultFamily::Pauses),
        ("delays", FaultFamily::Delays),
        ("targeted-delays", FaultFamily::TargetedDelays),
        ("losses", FaultFamily::Losses),
        ("clocks", FaultFamily::Clocks),
        ("disks", FaultFamily::Disks),
        ("byzantine", FaultFamily::Byzantine),
    ];

    /// Returns the family's command-line name.
    #[must_use]
    pub fn name(self) -> &'static str {
        let entry = FaultFamily::ALL.iter().find(|(_, family)| *family == self);
        entry.map_or("", |(name, _)| name)
    }
}
