//! The scenario file format. Parses a file and its command-line overrides into a [`Scenario`].
//!
//! ```text
//! text ──ron──▶ one level at a time (raw) ──▶ Fields: read, check, record, describe ──▶ Scenario
//!                 ▲ overrides: variant, -p, --set                  └─▶ all diagnostics
//! ```
//!
//! The `ron` crate checks the syntax, and parsing stops at the first syntax error. All other diagnostics are collected
//! and reported together.
//!
//! **Each field is declared once.** The call that reads a field also supplies its default and its description, so the
//! parser, the resolved scenario and `stormglass explain` always agree.

mod axis;
mod chaos;
mod columns;
mod declare;
mod declare_byzantine;
mod declare_churn;
mod declare_clocks;
mod declare_delay;
mod declare_faults;
mod declare_links;
mod declare_names;
mod declare_network;
mod declare_partitions;
mod declare_regions;
mod declare_sweep;
mod declare_topology;
mod declare_trigger;
mod declare_workload;
mod entry;
mod examples;
mod expect;
mod fault_value;
mod faults;
mod links;
mod network;
mod nodes;
mod read;
mod recorded;
mod scenario;
mod scripted;
mod settings;
mod shorthand;
mod sweep;
mod sweep_assertions;
mod triggers;

pub use crate::syntax::amount::{Amount, Dimension};
pub use crate::syntax::codes::{Code, Explanation, UnknownCode};
pub use crate::syntax::diagnostic::{Diagnostic, Edits, Severity};
pub use crate::syntax::expr::{Value, evaluate_formula};
pub use crate::syntax::fields::Fields;
pub use crate::syntax::forms::{Form, Leaf, constructor, list, structure};
pub use crate::syntax::message_text::closest_match;
pub use crate::syntax::node_names::NodeNames;
pub use crate::syntax::range::{check_range_notation, parse_range};
pub use crate::syntax::rate::{Rate, RateError};
pub use crate::syntax::render::{
    DiagnosticStyle, render_diagnostic, render_diagnostic_json, render_diagnostic_line,
};
pub use crate::syntax::scalars::{
    flag, integer, number, one_of, one_of_named, positive_time, probability, signed_integer,
    signed_time, size, text, time,
};
pub use crate::syntax::source_span::{SourceId, SourceSpan, Sources};
pub use crate::syntax::units::{Offset, format_size, format_size_rounded, read_bytes};
pub use crate::syntax::variation::Variation;
pub use crate::syntax::vocabulary::{FieldDoc, Vocabulary, Word};
pub use chaos::{ChaosSettings, FaultFamily};
pub use declare_byzantine::BehaviorSpec;
pub use declare_clocks::{Drift, Skew};
pub use declare_delay::delay_distribution;
pub use declare_faults::fault_kinds;
pub(crate) use declare_faults::is_fault_end_field;
pub(crate) use declare_names::name_fault_targets;
pub use declare_partitions::Flap;
pub use entry::{
    ConfiguredProtocol, FaultModel, FaultTolerance, LinkGuarantee, MarkInfo, MessageComplexity,
    MessageCost, MetricInfo, MetricKind, MetricUnit, ProtocolInfo, RegistryEntry, Template,
};
pub use examples::examples;
pub use expect::{
    Assertion, AssertionKind, Comparison, MetricExpr, Statistic, Threshold, TimeWindow,
};
pub(crate) use fault_value::FaultValue;
pub use faults::{
    DiskAfterCrash, DiskCapacity, FaultDefinition, FaultEnd, FaultInfo, FaultKind, FaultSpec,
    FaultStart, ResumeOrder,
};
pub use links::{AssumedGuarantee, LinkLayerSpec, LinkSpec, RetransmitSettings};
pub use network::{
    ChannelChanges, ChannelOverride, ChannelSpec, NetworkSpec, Regions, Routing, Timing,
};
pub use nodes::{NODES_MAX, NodeSet, node, nodes};
pub(crate) use read::read_tree;
pub use read::{Overrides, ReadResult, Variant, describe, includes_point, read, validate};
pub use recorded::NetworkRecording;
pub use scenario::{
    FieldSpans, RequestInterval, RequestSchedule, Scenario, StopConditions, StopWhen, TraceLevel,
    WorkloadEntry,
};
pub use scripted::{DelayedMessage, MessageSelector, ScriptedDelivery, ScriptedTimer};
pub use sim_core::kernel::random::{Delay, Probability};
pub use sim_core::sim::{FaultDuration, Loss};
pub use sweep::{PredictedValues, Prediction, Sweep, SweepAxis, SweepSeeds};
pub use sweep_assertions::{
    SweepAssertion, SweepAssertionKind, SweepMetric, evaluate_expression, evaluate_threshold,
};
pub use triggers::{TriggerEvent, TriggerSpec};

#[cfg(test)]
pub(crate) mod tests;
