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

pub mod editor;
mod expect;
mod faults;
mod heading;
mod library;
mod modify;
mod network;
pub mod overlay;
mod protocol;
mod read;
mod scenario;
pub mod stored;
mod sweep;
mod syntax;
mod table;
mod values;
mod workload;

pub use engine::sim::{FaultDuration, Loss, Repetition};
pub use expect::{
    AggregateSyntax, Assertion, AssertionClass, AssertionKind, AssertionOrigin, Comparison,
    MetricError, MetricExpr, MetricSyntax, Statistic, SyntaxError, Threshold, TimeWindow,
};
pub use faults::byzantine::BehaviorSpec;
pub use faults::chaos::{ChaosSettings, FaultFamily};
pub use faults::clocks::{Drift, Skew};
pub use faults::fault_kinds;
pub use faults::triggers::{FaultEnd, FaultInfo, FaultStart, TriggerEvent, TriggerSpec};
pub use faults::upgrade::{Downtime, Rollout, SettingChanges};
pub use faults::versions::Versions;
pub use faults::{
    DiskAfterCrash, DiskCapacity, FaultDefinition, FaultKind, FaultSpec, FileDamage, LostReceivers,
    ResumeOrder,
};
pub use kernel::protocol_spec::Trust;
pub use kernel::random::{Delay, Probability};
pub use library::{library_sources, scenario_summary};
pub use network::links::{AssumedGuarantee, LinkSpec};
pub use network::regions::Regions;
pub use network::scripted::{DelayedMessage, MessageSelector};
pub use network::{
    ChannelChanges, ChannelOverride, ChannelSpec, DEFAULT_QUEUE_BYTES, HostSpec, NetworkSpec,
    Routing, Timing,
};
pub use protocol::resolved::ResolvedSettings;
pub use protocol::setting_value::setting_value;
pub use read::examples::examples;
pub(crate) use read::file_value;
pub use read::invalid::InvalidScenario;
pub use read::protocol_settings::{Defaults, parse_settings};
pub use read::{
    Overrides, ReadResult, Variant, describe, includes_point, read, read_all_variants, read_axes,
    validate, with_default_settings,
};
pub use scenario::default_end::LATEST_END;
pub use scenario::environment::{Environment, steps_without_node};
pub use scenario::stop::{StopConditions, StopWhen};
pub use scenario::{Scenario, StatedFaultModel, TraceLevel, confidentiality};
pub use sweep::assertions::{
    SweepAssertion, SweepAssertionKind, evaluate_expression, evaluate_threshold,
};
pub use sweep::{PredictedValues, Prediction, Sweep, SweepAxis, SweepSeeds, axis_target};
pub use syntax::amount::{Amount, Dimension};
pub use syntax::codes::{Code, Explanation, UnknownCode};
pub use syntax::diagnostic::{Diagnostic, Edits, Severity};
pub use syntax::expr::{Value, evaluate_formula};
pub use syntax::file::{BUNDLE_MANIFEST, FAILURES_EXTENSION, is_inside, is_portable_file_name};
pub use syntax::message_text::{closest_match, sanitize_input};
pub use syntax::node_names::NodeNames;
pub use syntax::parse_errors::BYTES_MAX;
pub use syntax::range::{check_range_notation, parse_range};
pub use syntax::rate::{Rate, RateError};
pub use syntax::render::{
    DiagnosticStyle, render_diagnostic, render_diagnostic_json, render_diagnostic_line,
};
pub use syntax::separators::check_seed_separators;
pub use syntax::source_span::{PermittedProgram, SourceId, SourceSpan, Sources};
pub use syntax::units::{Offset, format_size, format_size_rounded, read_bytes};
pub use syntax::variation::{FreeSetting, Variation};
pub use syntax::vocabulary::{FieldDoc, Vocabulary, Word};
pub use values::field_spans::FieldSpans;
pub use values::nodes::{NODES_MAX, NodeSet};
pub use values::reduce::ReductionLimits;
pub use workload::{Operation, RequestInterval, RequestSchedule, WorkloadEntry};

#[cfg(test)]
mod tests;
