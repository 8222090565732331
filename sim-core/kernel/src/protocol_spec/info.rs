//! The facts about a protocol that do not depend on its settings.

use core::fmt;

use super::FaultModel;
use crate::property::Metric;

/// The documentation and guarantees of a protocol. Set the fields that apply, followed by
/// `..ProtocolInfo::new(name, description)`.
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
    /// The node failures that the protocol tolerates. `check` injects them, and a run
    /// reports a fault outside this model. A protocol that leaves the default but has a `Disk` type,
    /// or whose fault assumptions are about restarts, claims the crash-recovery model.
    pub fault_model: FaultModel,
    /// Pairs of a fault that a scenario must not inject and the suggested alternative. The default
    /// lists `Kill`, which a protocol has to [implement](crate::driver::Kills).
    pub unsupported_faults: &'static [(&'static str, &'static str)],
    /// A safety property that every scenario checks, even if it does not assert it. A search passes
    /// only if every run decides it.
    pub implied_property: Option<&'static str>,
    /// Whether only the operations and the logs of the nodes are meaningful, and not their
    /// messages, timers or writes. A search then injects faults at random times and shrinks only
    /// those faults, and an explanation shows no messages.
    pub is_black_box: bool,
    /// Whether a run with a workload ends with a [`FinalPhase`](super::FinalPhase). `stop.at` then
    /// limits only the workload.
    pub has_final_phase: bool,
    /// Whether the protocol models or assumes a separate transport, such as TCP. Its messages are
    /// then neither fragmented nor limited in size.
    pub has_own_transport: bool,
    /// Whether the protocol assumes bounds on the speed of nodes and messages. A search then
    /// injects no fault that makes one of them late, and a run reports such a fault.
    pub is_synchronous: bool,
    /// The properties that are guaranteed only in runs without message loss, late messages or
    /// crashes. When random faults are injected, these properties are not checked unless they are
    /// explicitly requested.
    pub fault_free_only: &'static [&'static str],
    /// The port's properties that this protocol does not guarantee. They can still be asserted, but
    /// generated scenarios omit them.
    pub not_guaranteed: &'static [&'static str],
    /// The names of the marks that can explain a violation, such as an expired timeout or a
    /// truncated log.
    pub warning_marks: &'static [&'static str],
    /// The names of the marks at which the model differs from real systems. The report of a run
    /// describes those that occurred.
    pub limit_marks: &'static [&'static str],
    /// The mark that a black box emits when it starts a sync. A search aims faults at it.
    pub sync_mark: Option<&'static str>,
    /// Pairs of a warning mark and the setting that controls it. If the mark occurs in a minimized
    /// scenario, the scenario shows the setting even if it has its default value.
    pub warning_settings: &'static [(&'static str, &'static str)],
    /// The metrics that the protocol reports itself: [`Metric::gauge`] for a level, such as a queue
    /// length, and [`Metric::samples`] for one value per event, such as the hops of a lookup.
    pub metrics: &'static [Metric],
    /// The names of the settings, at any depth, that an `Upgrade` cannot change.
    pub fixed_settings: &'static [&'static str],
    /// The names of the settings, at any depth, on which the meaning of a node's disk depends. An
    /// `Upgrade` cannot change them, and a UDP node refuses a database with other values. A path such
    /// as `queues.name` selects the settings within another, and `nodes` is the number of nodes.
    pub disk_settings: &'static [&'static str],
    /// The names of the settings that most users need. `explain` describes the others only on
    /// request. Default: all settings.
    pub main_settings: &'static [&'static str],
    /// The template for new scenarios that use this protocol.
    pub template: Template,
    /// The top-level field that selects this protocol, if there is one.
    pub shorthand: Option<Shorthand>,
}

impl ProtocolInfo {
    /// The values of the optional fields: a crash-stop protocol that guarantees all properties of
    /// its port.
    pub const DEFAULT: ProtocolInfo = ProtocolInfo::new("", "");

    /// Returns whether the protocol supports the fault with this name, such as `Kill`.
    #[must_use]
    pub fn supports_fault(&self, name: &str) -> bool {
        self.unsupported_faults.iter().all(|(unsupported, _)| *unsupported != name)
    }

    /// Creates metadata without a message complexity, a literature reference or a list of layers.
    #[must_use]
    pub const fn new(name: &'static str, description: &'static str) -> ProtocolInfo {
        ProtocolInfo {
            name,
            description,
            messages: MessageComplexity::Approximate("not stated"),
            source: "",
            layers: &[],
            fault_model: FaultModel::CrashStop,
            unsupported_faults: &[("Kill", "use `Crash`"), ("CorruptFile", "use `LostWrites`")],
            implied_property: None,
            is_black_box: false,
            has_final_phase: false,
            has_own_transport: false,
            is_synchronous: false,
            fault_free_only: &[],
            not_guaranteed: &[],
            warning_marks: &[],
            limit_marks: &[],
            sync_mark: None,
            warning_settings: &[],
            metrics: &[],
            fixed_settings: &[],
            disk_settings: &[],
            main_settings: &[],
            template: Template::DEFAULT,
            shorthand: None,
        }
    }
}

/// The message complexity of one operation, assuming no faults and no concurrent operations.
///
/// If the port has several operations, this is the cost of the first. A sweep omits the formula if
/// its workload has any other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageComplexity {
    /// Exact costs on a complete graph that do not depend on message delays, one for each
    /// configuration of the protocol.
    Exact(&'static [MessageCost]),
    /// An approximate cost in words, such as `2 per lease`, or the messages per request as a
    /// formula over `n`, such as `3*n-1`. Sweeps plot a formula on any topology.
    Approximate(&'static str),
}

/// The exact cost of one operation. The formulas are scenario expressions over the number of nodes,
/// `n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageCost {
    /// The protocol arguments that this cost applies to, such as `originator: Textbook`. Empty if
    /// the cost applies to the default arguments.
    pub arguments: &'static str,
    /// The number of messages between distinct processes.
    pub to_others: &'static str,
    /// The number of messages, including those that processes send to themselves.
    pub with_self: &'static str,
    /// The time until the last delivery, assuming that every message takes one time unit.
    pub steps: &'static str,
    /// The message kinds to count. An empty list counts all kinds. A protocol can use this list to
    /// exclude failure detector traffic, for example.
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
        MessageCost { arguments: "", to_others, with_self, steps, kinds: &[] }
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

/// Formats the number of messages between distinct processes:
/// `n*(n-1); originator: Textbook n*n-1`.
impl fmt::Display for MessageComplexity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MessageComplexity::Approximate(text) => f.write_str(text),
            MessageComplexity::Exact(costs) => {
                for (index, MessageCost { arguments, to_others, .. }) in costs.iter().enumerate() {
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

/// The settings that a newly generated scenario uses for a protocol. With these settings, the
/// protocol's guarantees hold under all faults in its fault model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Template {
    /// The protocol parameters in scenario syntax, such as `order: ByKey`. Empty if the defaults
    /// are suitable.
    pub parameters: &'static str,
    /// The deadline for liveness assertions, in scenario syntax.
    pub deadline: &'static str,
    /// The workload entries in scenario syntax. Empty if one request of each kind is a typical
    /// workload.
    pub workload: &'static [&'static str],
    /// The assertions, in scenario syntax. Empty if those of the port's guarantees are suitable.
    pub assertions: &'static [&'static str],
    /// The lines of a comment above the protocol, such as the files that the user must supply.
    pub comment: &'static [&'static str],
}

impl Template {
    /// Default parameters and a deadline of one second.
    pub const DEFAULT: Template =
        Template { parameters: "", deadline: "1s", workload: &[], assertions: &[], comment: &[] };

    /// Default parameters and a deadline of ten seconds, for protocols that wait for timeouts.
    pub const LONG_DEADLINE: Template = Template { deadline: "10s", ..Template::DEFAULT };
}

/// A top-level scenario field that selects a protocol and sets its only parameter, which has the
/// same name. It replaces `protocol` and `nodes`, because the protocol's node groups determine the
/// size of the cluster.
#[derive(Clone, Copy, Debug)]
pub struct Shorthand {
    /// The name of the field.
    pub field: &'static str,
    /// The help text of the field.
    pub help: &'static str,
}
