//! Simulates the cluster of a scenario.

use std::any::Any;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};

use sim_core::kernel::property::{CheckResult, Moment};
use sim_core::sim::{AnyEngine, CurrentActivity, SimOutcome};

use super::ExplanationStep;
use super::cluster::{RecordingTarget, build_cluster, enable_recording, keys_from_seed};
use super::plan::LatencyMode;
use super::time_series::MetricSampler;
use crate::format::Scenario;

thread_local! {
    static PANIC_LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Records where this thread panicked, for [`ProtocolPanic::location`]. Call it from the panic hook.
pub fn record_panic_location(panic: &PanicHookInfo<'_>) {
    let location = panic.location();
    PANIC_LOCATION.set(location.map(|at| format!("{}:{}", at.file(), at.line())));
}

/// A panic in protocol code, which usually means that an internal invariant was violated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProtocolPanic {
    /// The last event before the panic.
    pub at: Moment,
    /// The panic message.
    pub message: String,
    /// The source location as `file:line`, if the panic hook calls [`record_panic_location`].
    pub location: Option<String>,
    /// The events that led to the panic, in causal order.
    pub explanation: Vec<ExplanationStep>,
}

impl ProtocolPanic {
    /// Returns a panic without a location or an explanation.
    #[must_use]
    pub const fn new(at: Moment, message: String) -> ProtocolPanic {
        ProtocolPanic {
            at,
            message,
            location: None,
            explanation: Vec::new(),
        }
    }

    /// Converts a payload that `catch_unwind` caught at the moment `at`.
    #[must_use]
    pub fn from_payload(payload: &(dyn Any + Send), at: Moment) -> ProtocolPanic {
        let text = payload
            .downcast_ref::<&str>()
            .map(|text| (*text).to_owned());
        let message = text
            .or_else(|| payload.downcast_ref::<String>().cloned())
            .unwrap_or_default();
        ProtocolPanic {
            location: PANIC_LOCATION.take(),
            ..ProtocolPanic::new(at, message)
        }
    }
}

/// The outcome of a simulation, and the panic if the protocol panicked.
pub(super) struct SimulationResult {
    pub(super) outcome: SimOutcome,
    /// The sampler with the metric snapshots taken during the run.
    pub(super) sampler: MetricSampler,
    pub(super) panicked: Option<ProtocolPanic>,
}

/// Builds a new engine for the scenario.
pub(super) fn build_engine<'s>(scenario: &Scenario, latency: LatencyMode) -> Box<AnyEngine<'s>> {
    let cluster = build_cluster(scenario, latency, keys_from_seed(scenario.seed));
    scenario.protocol.build_engine(cluster)
}

/// Runs the scenario on the engine, publishing progress to `activity` and taking metric snapshots with the sampler.
///
/// The verdicts in the outcome are in the order of [`super::cluster::property_assertions`].
pub(super) fn simulate<'s>(
    sim: &mut AnyEngine<'s>,
    scenario: &Scenario,
    recorded: Option<RecordingTarget<'s>>,
    activity: Option<&CurrentActivity>,
    mut sampler: MetricSampler,
) -> SimulationResult {
    if let Some(recorded) = recorded {
        enable_recording(sim, scenario, recorded);
    }
    if let Some(activity) = activity {
        sim.report_activity_to(activity.clone());
    }
    // A protocol panic is reported as a result of the run. Catching it is safe, because the panic occurred inside a
    // handler while the engine's own state was consistent. Afterward the engine is only queried about earlier events.
    let run = AssertUnwindSafe(|| {
        sampler.sample_run(sim);
        sim.run()
    });
    match catch_unwind(run) {
        Ok(outcome) => SimulationResult {
            panicked: check_declarations(scenario, &outcome),
            outcome,
            sampler,
        },
        Err(payload) => {
            let panicked = ProtocolPanic::from_payload(payload.as_ref(), sim.position());
            SimulationResult {
                outcome: sim.outcome_after_panic(),
                panicked: Some(panicked),
                sampler,
            }
        }
    }
}

/// Reports an undeclared mark or metric as a panic, in debug builds only.
///
/// Protocols must declare their marks, and observers must declare their metrics, because the scenario parser validates
/// names against these lists.
fn check_declarations(scenario: &Scenario, outcome: &SimOutcome) -> Option<ProtocolPanic> {
    if !cfg!(debug_assertions) {
        return None;
    }
    let marks = scenario.protocol.marks();
    let mut recorded = outcome.marks.iter();
    if let Some((name, mark)) = recorded.find(|(name, _)| !marks.contains(name)) {
        let message = format!(
            "the protocol emitted the mark `{name}`, which is not declared in the `#[marks(..)]` of its settings"
        );
        return Some(ProtocolPanic::new(mark.first, message));
    }
    let metrics = scenario.protocol.metrics();
    let measured = outcome
        .verdicts
        .iter()
        .filter_map(|verdict| match &verdict.result {
            CheckResult::Measured(measures) => Some(measures),
            _ => None,
        });
    let name = measured
        .flatten()
        .map(|measure| measure.name)
        .find(|name| metrics.iter().all(|metric| metric.name != *name))?;
    let at = Moment {
        at: outcome.end_time,
        event: outcome.events,
    };
    let message = format!("the metric `{name}` was measured, but its observer does not declare it");
    Some(ProtocolPanic::new(at, message))
}
