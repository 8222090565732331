//! The scenario file format. Parses a file and its command-line overrides into a [`Scenario`].
//!
//! ```text
//! text ──ron──▶ one level at a time (raw) ──▶ Fields: read, check, record, describe ──▶ Scenario
//!                 ▲ overrides: variant, -p, --set                  └─▶ all diagnostics
//! ```
//!
//! The `ron` crate checks the syntax. All diagnostics are reported together, including those that
//! appear only after a suggested fix.
//!
//! **Each field is declared once.** The call that reads a field also supplies its default and its
//! description, so the parser and `stormglass explain` always agree.
//!
//! Tools edit the typed [`Environment`] of a scenario. [`Scenario::with`] validates the result, and
//! [`Scenario::text`] writes it with serde.

mod axis;
mod byzantine;
mod chaos;
mod checks;
mod churn;
mod clocks;
pub mod confidentiality;
mod delay;
pub mod editor;
mod environment;
mod examples;
mod expect;
mod fault_model;
mod fault_value;
mod faults;
mod field_spans;
mod library;
mod links;
mod metric_labels;
mod modify;
mod names;
mod network;
mod nodes;
pub mod overlay;
mod parse;
mod partitions;
mod permit;
mod phases;
mod protocol_settings;
mod read;
mod reduce;
mod regions;
mod resolved_settings;
mod saved_failure;
mod scenario;
mod scripted;
mod settings;
mod shorthand;
mod stop;
mod sweep;
mod sweep_assertions;
mod syntax;
mod topology;
mod triggers;
mod upgrade;
mod upgrade_plan;
mod versions;
mod workload;
mod write;

pub use crate::syntax::amount::{Amount, Dimension};
pub use crate::syntax::codes::{Code, Explanation, UnknownCode};
pub use crate::syntax::diagnostic::{Diagnostic, Edits, Severity};
pub use crate::syntax::expr::{Value, evaluate_formula};
pub use crate::syntax::file::{
    BUNDLE_MANIFEST, FAILURES_EXTENSION, is_inside, is_portable_file_name,
};
pub use crate::syntax::message_text::{closest_match, sanitize_input};
pub use crate::syntax::node_names::NodeNames;
pub use crate::syntax::parse_errors::BYTES_MAX;
pub use crate::syntax::range::{check_range_notation, parse_range};
pub use crate::syntax::rate::{Rate, RateError};
pub use crate::syntax::render::{
    DiagnosticStyle, render_diagnostic, render_diagnostic_json, render_diagnostic_line,
};
pub use crate::syntax::source_span::{PermittedProgram, SourceId, SourceSpan, Sources};
pub use crate::syntax::units::{Offset, format_size, format_size_rounded, read_bytes};
pub use crate::syntax::variation::{FreeSetting, Variation};
pub use crate::syntax::vocabulary::{FieldDoc, Vocabulary, Word};
pub use byzantine::BehaviorSpec;
pub use chaos::{ChaosSettings, FaultFamily};
pub use clocks::{Drift, Skew};
pub use engine::sim::{FaultDuration, Loss, Repetition};
pub use environment::{Environment, steps_without_node};
pub use examples::examples;
pub use expect::{
    Assertion, AssertionClass, AssertionKind, AssertionOrigin, Comparison, MetricError, MetricExpr,
    MetricSyntax, Statistic, SyntaxError, Threshold, TimeWindow,
};
pub use faults::fault_kinds;
pub use faults::{
    DiskAfterCrash, DiskCapacity, FaultDefinition, FaultKind, FaultSpec, FileDamage, LostReceivers,
    ResumeOrder,
};
pub use field_spans::FieldSpans;
pub use kernel::protocol_spec::Trust;
pub use kernel::random::{Delay, Probability};
pub use library::{library_sources, scenario_summary};
pub use links::{AssumedGuarantee, LinkSpec};
pub use modify::InvalidScenario;
pub use network::{
    ChannelChanges, ChannelOverride, ChannelSpec, DEFAULT_QUEUE_BYTES, HostSpec, NetworkSpec,
    Routing, Timing,
};
pub use nodes::{NODES_MAX, NodeSet};
pub use protocol_settings::parse_settings;
pub(crate) use read::file_value;
pub use read::{Overrides, ReadResult, Variant, describe, includes_point, read, validate};
pub use reduce::ReductionLimits;
pub use regions::Regions;
pub use resolved_settings::ResolvedSettings;
pub use scenario::{Scenario, StatedFaultModel, TraceLevel};
pub use scripted::{DelayedMessage, MessageSelector};
pub use stop::{StopConditions, StopWhen};
pub use sweep::{PredictedValues, Prediction, Sweep, SweepAxis, SweepSeeds, axis_target};
pub use sweep_assertions::{
    SweepAssertion, SweepAssertionKind, evaluate_expression, evaluate_threshold,
};
pub use triggers::{FaultEnd, FaultInfo, FaultStart, TriggerEvent, TriggerSpec};
pub use upgrade::{Downtime, Rollout, SettingChanges};
pub use versions::Versions;
pub use workload::{Operation, RequestInterval, RequestSchedule, WorkloadEntry};

#[cfg(test)]
mod tests;
