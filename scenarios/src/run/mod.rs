//! Runs a scenario, evaluates its assertions and explains any violations.
//!
//! ```text
//! Scenario ──plan──▶ configuration ──simulate──▶ SimOutcome ──evaluate──▶ Run (verdict, assertions, metrics, trace)
//!                                                           └─explain───▶ causes, with scenario line numbers
//! ```

mod assertions;
mod breakdown;
mod cluster;
mod counterfactual;
mod distributed;
mod explain;
mod fault_notes;
mod limitations;
mod metric_explanations;
mod plan;
mod playback;
mod replications;
mod simulate;
mod time_series;
mod uncertainty;

use std::collections::BTreeMap;
use std::ops::DerefMut;

use engine::sim::{
    AnyEngine, CurrentActivity, InstanceConfig, MarkCount, Setup, SimOutcome, StopReason,
};
use engine::trace::{FaultName, Trace, TraceEvent, TraceSink, text};
use kernel::id::NodeId;
use kernel::property::{Moment, RunEnd};
pub use kernel::time::format_instant;

use crate::engine_builder::Experiment;
use crate::format::{FaultTolerance, Scenario, SourceSpan, TraceLevel as Level};
use crate::metrics::Metrics;

pub use crate::engine_builder::{EncodedObservation, Keys, RecordedObservation, SharedHistory};
pub use assertions::{AssertionResult, AssertionStatus, ExplanationStep};
pub use cluster::keys_from_seed;
use cluster::{RecordingOptions, build_cluster, enable_recording};
pub(crate) use cluster::{may_duplicate, property_assertions};
pub use distributed::{DistributedRun, PartRun};
use plan::LatencyMode;
pub use plan::PartitionLayout;
pub use playback::{Playback, StateChange, StatusChange, playback};
pub use replications::Replications;
pub(crate) use simulate::explore_engine;
pub use simulate::{ProtocolPanic, is_simulating, record_panic_location};
use simulate::{SimulationResult, build_engine, isolated, rerun, simulate};
use time_series::MetricSampler;
pub use time_series::TimeSeries;

/// Maximum number of recorded events unless the scenario sets `trace: Full`.
const RECORDED_MAX: usize = 100_000;
/// Maximum number of events kept in memory with `trace: Full`, or when a run is repeated to explain a failure.
const RECORDED_FULL_MAX: usize = 2_000_000;
/// Estimated memory per event while building an explanation, in bytes: the event, its text and the causal index.
const BYTES_PER_EVENT: u64 = 160;
/// The options that record a full trace in memory.
const FULL_RECORDING: RecordingOptions = RecordingOptions {
    details: true,
    limit: RECORDED_FULL_MAX,
};
/// Counting communication steps may need a second run. That run is skipped if the first one sent more than this many
/// messages.
const STEPS_MESSAGES_MAX: u64 = 1_000_000;

/// Options for running a scenario. None of them affects the events of the run.
#[derive(Clone, Debug, Default)]
pub struct RunOptions {
    /// Runs the scenario twice and compares the runs event by event.
    pub check_determinism: bool,
    /// Makes the run inconclusive if a fault never fired, because the run then does not test that fault.
    pub strict: bool,
    /// Records messages even if the scenario does not request a trace.
    pub record: bool,
    /// Records all events, including timers and disk writes.
    pub record_all: bool,
    /// Records messages without a limit on their number. Use it only with [`run_into`].
    pub no_recording_limit: bool,
    /// A handle through which a profiler can observe the simulator's current activity.
    pub activity: Option<CurrentActivity>,
    /// Takes metric snapshots at regular intervals, for time series charts.
    pub time_series: bool,
    /// Skips the explanation of violations.
    pub skip_explanations: bool,
    /// Omits the time that each liveness property took to hold after the last repair, which is expensive to measure.
    pub skip_recovery_times: bool,
}

/// The overall result of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Verdict {
    /// Every assertion held.
    Pass,
    /// The run ended too early to decide an assertion, or did not exercise it.
    Inconclusive,
    /// An assertion was violated, or an expected violation did not occur.
    Fail,
    /// Two runs with the same scenario and seed diverged.
    Nondeterministic,
    /// The protocol panicked.
    Panicked,
}

impl Verdict {
    /// Returns the name of the verdict in JSON output.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Verdict::Pass => "pass",
            Verdict::Inconclusive => "inconclusive",
            Verdict::Fail => "fail",
            Verdict::Nondeterministic => "nondeterministic",
            Verdict::Panicked => "panicked",
        }
    }
}

/// A fault of the scenario and the number of times it fired.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultReport {
    /// The path of the fault in the scenario, such as `faults[0]` or `network.loss`.
    pub id: String,
    /// A description of the fault, such as `crash after 2 sends`.
    pub description: String,
    /// The number of times the fault fired.
    pub fired: u64,
    /// Whether it is acceptable for the fault never to fire.
    pub is_optional: bool,
    /// The location of the fault in the scenario file.
    pub span: Option<SourceSpan>,
    /// The reason why the fault never fired, if it [is vacuous](FaultReport::is_vacuous).
    pub why_never_fired: Option<String>,
    /// The reason why the protocol may not tolerate the fault, if the fault fired and is outside the protocol's fault
    /// model. Not set if the scenario expects a violation.
    pub outside_model: Option<&'static str>,
}

impl FaultReport {
    /// Returns whether the fault was expected to fire but never did, so that the run does not test it.
    #[must_use]
    pub const fn is_vacuous(&self) -> bool {
        self.fired == 0 && !self.is_optional
    }
}

/// A warning that more nodes were faulty than the protocol tolerates, so that its guarantees do not apply to the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooManyFaulty {
    /// The number of nodes that crashed permanently, were Byzantine or omitted messages.
    pub faulty: u32,
    /// The number of faulty nodes that the protocol tolerates, and the reason for that bound.
    pub tolerance: FaultTolerance,
}

/// The results of one run of a scenario.
#[derive(Clone, Debug)]
pub struct Run {
    /// The overall result.
    pub verdict: Verdict,
    /// The result of each assertion.
    pub assertions: Vec<AssertionResult>,
    /// The reason why the run ended.
    pub stop_reason: StopReason,
    /// The network faults, followed by the scenario's faults in order.
    pub faults: Vec<FaultReport>,
    /// Set if more nodes were faulty than the protocol tolerates, unless the scenario expects a violation.
    pub too_many_faulty: Option<TooManyFaulty>,
    /// The metrics of the whole run.
    pub metrics: Metrics,
    /// The metric snapshots that the assertions or options requested.
    pub time_series: TimeSeries,
    /// The recorded marks, by name.
    pub marks: BTreeMap<&'static str, MarkCount>,
    /// The crashed nodes and the moment of each crash.
    pub crashed: BTreeMap<NodeId, Moment>,
    /// The estimated memory used by all node states and the overlay graph, in bytes.
    pub state_bytes: u64,
    /// A 64-bit hash of all events.
    pub fingerprint: u64,
    /// The trace, if one was recorded in memory rather than sent to a sink.
    pub trace: Option<Trace>,
    /// The panic, if the protocol panicked.
    pub panicked: Option<ProtocolPanic>,
    /// The first divergence between two runs, if the scenario was nondeterministic.
    pub divergence: Option<RunDivergence>,
}

/// The point at which two runs with the same scenario and seed diverge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunDivergence {
    /// The first differing event of each run, as a trace line. `None` if that run had already ended or the event was
    /// not recorded.
    pub lines: [Option<String>; 2],
    /// The fingerprints of the two runs.
    pub fingerprints: [u64; 2],
}

/// Runs a scenario and evaluates its assertions.
#[must_use]
pub fn run(scenario: &Scenario, options: RunOptions) -> Run {
    run_with(scenario, options, None)
}

/// Like [`run`], but streams the trace to `sink`, so that a full trace has no length limit.
///
/// If the run is nondeterministic, the first differing event is not reported, because that requires a trace in memory.
pub fn run_into(scenario: &Scenario, options: RunOptions, sink: &mut dyn TraceSink) -> Run {
    run_with(scenario, options, Some(sink))
}

/// Builds an engine that runs one part of a scenario's cluster, including its faults, under a real-time driver.
///
/// `history` receives every observation that the property checkers receive, for use with [`DistributedRun`].
#[must_use]
pub fn real_time_engine(
    scenario: &Scenario,
    instance: InstanceConfig,
    history: Option<SharedHistory>,
) -> Box<AnyEngine<'static>> {
    // The keys of the link layer need not be secret, because the transport authenticates the sender of every message.
    let keys = keys_from_seed(scenario.seed);
    let mut engine = scenario.protocol.spec.build_engine(Experiment {
        instance: Some(instance),
        history,
        ..build_cluster(scenario, LatencyMode::Configured, keys)
    });
    // Record everything, because a real-time run cannot be repeated to explain a failure.
    enable_recording(&mut engine, scenario, (FULL_RECORDING, None));
    engine
}

/// Simulates a scenario and returns the input of the property checkers: the history and the end of the run.
///
/// # Panics
/// If the protocol panics.
#[must_use]
pub fn record_history(scenario: &Scenario) -> (Vec<RecordedObservation>, RunEnd) {
    isolated(scenario, || {
        let history = SharedHistory::default();
        let experiment = Experiment {
            history: Some(history.clone()),
            ..build_cluster(
                scenario,
                LatencyMode::Configured,
                keys_from_seed(scenario.seed),
            )
        };
        let end = experiment.recorded_end.clone();
        scenario.protocol.spec.build_engine(experiment).run();
        (
            history.take(),
            end.take().expect("the run should have ended"),
        )
    })
}

fn run_with(scenario: &Scenario, options: RunOptions, sink: Option<&mut dyn TraceSink>) -> Run {
    isolated(scenario, || {
        run_on(build_engine(scenario), scenario, options, sink)
    })
}

/// Runs the scenario on `engine`. If `engine` is passed by value, it is dropped before any rerun, which frees its
/// memory.
fn run_on<'s>(
    mut engine: impl DerefMut<Target = AnyEngine<'s>>,
    scenario: &Scenario,
    options: RunOptions,
    sink: Option<&'s mut dyn TraceSink>,
) -> Run {
    if options.skip_recovery_times {
        engine.skip_recovery_times();
    }
    // A run that cannot be repeated is recorded in memory, so that its violations can be explained.
    let is_reproducible = scenario.protocol.hosting.is_reproducible();
    let (sink, deferred_sink) = match is_reproducible {
        true => (sink, None),
        false => (None, sink),
    };
    let requested = match options.record_all || !is_reproducible {
        true => Level::Full,
        false => scenario.trace,
    };
    let level = match requested {
        Level::Off | Level::Summary if !options.record => None,
        Level::Off | Level::Summary | Level::Messages => Some(RecordingOptions {
            details: false,
            limit: match options.no_recording_limit {
                true => usize::MAX,
                false => RECORDED_MAX,
            },
        }),
        Level::Full => Some(RecordingOptions {
            details: true,
            limit: match sink {
                Some(_) => usize::MAX,
                None => RECORDED_FULL_MAX,
            },
        }),
    };
    let recording = level.map(|level| (level, sink));
    let activity = options.activity.as_ref();
    let sampler = MetricSampler::new(scenario, options.time_series);
    let SimulationResult {
        outcome,
        sampler,
        mut panicked,
    } = simulate(&mut engine, scenario, recording, activity, sampler);
    drop(engine);
    if let (Some(sink), Some(trace)) = (deferred_sink, &outcome.trace) {
        trace.write_to(sink);
    }
    let has_timed_out = panicked.as_ref().is_some_and(|it| it.is_timeout);
    let mut divergence = (options.check_determinism && is_reproducible && !has_timed_out)
        .then(|| find_divergence(scenario, level, &outcome))
        .flatten();
    let mut metrics =
        Metrics::from_outcome(&outcome, scenario.nodes, None, scenario.port_metrics());
    metrics.steps = communication_steps(scenario, &outcome, &metrics);
    let time_series = sampler.finish(scenario, metrics);
    let mut assertions = evaluate_assertions(scenario, &outcome, &time_series, panicked.as_ref());
    if !options.skip_explanations && divergence.is_none() && !has_timed_out {
        metric_explanations::explain(scenario, outcome.end_time, &mut assertions);
        divergence = explain(scenario, &outcome, &mut assertions, panicked.as_mut()).err();
    }
    let evaluation = Evaluation {
        time_series,
        assertions,
        panicked,
        divergence,
    };
    evaluation.into_run(scenario, outcome, options)
}

/// Evaluates the outcome of a real-time run and explains violations from its full trace.
///
/// `steps` is the number of communication steps. It must come from a simulation, because it is defined on a network
/// where all messages have the same latency.
#[must_use]
pub fn evaluate_outcome(
    scenario: &Scenario,
    outcome: SimOutcome,
    panicked: Option<ProtocolPanic>,
    steps: Option<u32>,
) -> Run {
    let metrics = Metrics::from_outcome(&outcome, scenario.nodes, steps, scenario.port_metrics());
    let time_series = MetricSampler::default().finish(scenario, metrics);
    let mut assertions = evaluate_assertions(scenario, &outcome, &time_series, panicked.as_ref());
    if let Some(trace) = outcome
        .trace
        .as_ref()
        .filter(|trace| trace.unrecorded_events == 0)
    {
        explain::explain(
            scenario,
            (trace, u64::MAX),
            &outcome.faults,
            &mut assertions,
        );
    }
    let evaluation = Evaluation {
        time_series,
        assertions,
        panicked,
        divergence: None,
    };
    evaluation.into_run(scenario, outcome, RunOptions::default())
}

/// Returns the name of each fault in a trace, indexed by fault number: `faults[0]: crash after 2 sends`.
#[must_use]
pub fn fault_names(scenario: &Scenario) -> Vec<FaultName> {
    plan::fault_names(scenario)
}

pub(crate) use plan::stable_fault_names;

/// Returns the node groups of each network partition in a scenario, ordered by fault number.
#[must_use]
pub fn partition_layouts(scenario: &Scenario) -> Vec<PartitionLayout> {
    plan::partition_layouts(scenario)
}

/// Returns one message for each feature of the scenario that a real-time run does not support.
///
/// `separate_processes` specifies whether each node runs in a separate OS process.
#[must_use]
pub fn real_time_limitations(scenario: &Scenario, separate_processes: bool) -> Vec<String> {
    limitations::real_time_limitations(scenario, separate_processes)
}

/// The results of evaluating an outcome.
struct Evaluation {
    time_series: TimeSeries,
    assertions: Vec<AssertionResult>,
    panicked: Option<ProtocolPanic>,
    divergence: Option<RunDivergence>,
}

/// Evaluates the assertions. Returns no results if the protocol panicked.
fn evaluate_assertions(
    scenario: &Scenario,
    outcome: &SimOutcome,
    time_series: &TimeSeries,
    panicked: Option<&ProtocolPanic>,
) -> Vec<AssertionResult> {
    match panicked {
        Some(_) => vec![],
        None => assertions::evaluate(scenario, outcome, time_series),
    }
}

impl Evaluation {
    fn into_run(self, scenario: &Scenario, outcome: SimOutcome, options: RunOptions) -> Run {
        let Evaluation {
            time_series,
            mut assertions,
            mut panicked,
            divergence,
        } = self;
        substitute_names(scenario, &mut assertions, panicked.as_mut());
        let mut faults = plan::fault_reports(scenario, &outcome.faults);
        fault_notes::annotate(scenario, &outcome, &mut faults);
        let too_many_faulty = too_many_faulty(scenario, &outcome);
        let vacuous = options.strict && faults.iter().any(FaultReport::is_vacuous);
        let verdict = match (&divergence, &panicked) {
            (Some(_), _) => Verdict::Nondeterministic,
            (None, Some(_)) => Verdict::Panicked,
            (None, None) if vacuous => {
                assertions::verdict(scenario, &assertions).max(Verdict::Inconclusive)
            }
            (None, None) => assertions::verdict(scenario, &assertions),
        };
        Run {
            verdict,
            assertions,
            stop_reason: outcome.stop_reason,
            faults,
            too_many_faulty,
            metrics: time_series.total(),
            time_series,
            marks: outcome.marks,
            crashed: outcome.crashed_nodes,
            state_bytes: outcome.state_bytes,
            fingerprint: outcome.fingerprint,
            trace: outcome.trace,
            panicked,
            divergence,
        }
    }
}

/// Replaces node IDs with their names in the results and their explanations.
fn substitute_names(
    scenario: &Scenario,
    assertions: &mut [AssertionResult],
    panicked: Option<&mut ProtocolPanic>,
) {
    let substitute = |text: &mut String| *text = scenario.names.substitute(text);
    let mut steps: Vec<_> = panicked
        .into_iter()
        .flat_map(|it| &mut it.explanation)
        .collect();
    for result in assertions {
        substitute(&mut result.detail);
        if let Some(violation) = &mut result.violation {
            substitute(&mut violation.message);
        }
        steps.extend(&mut result.explanation);
    }
    steps
        .into_iter()
        .for_each(|step| substitute(&mut step.text));
}

/// Checks whether more nodes were faulty than the protocol tolerates. Scenarios that expect a violation are exempt.
fn too_many_faulty(scenario: &Scenario, outcome: &SimOutcome) -> Option<TooManyFaulty> {
    let tolerance = scenario.fault_assumptions().tolerance?;
    let faulty = plan::faulty_nodes(scenario, outcome);
    let has_essential_node_failed = faulty.iter().any(|node| !tolerance.may_fail(*node));
    let faulty = u32::try_from(faulty.len()).unwrap_or(u32::MAX);
    let is_exceeded = (faulty > tolerance.max_faulty || has_essential_node_failed)
        && scenario.expect_violation.is_empty();
    is_exceeded.then_some(TooManyFaulty { faulty, tolerance })
}

/// Adds an explanation to each violation.
///
/// An explanation needs a full trace, including timers. If no full trace was recorded, the run is repeated with full
/// recording, which produces the same events. If the full trace does not fit in memory, only its beginning is used.
///
/// Fails if the repeated run differs from the original, because its trace then cannot explain the original violation.
fn explain(
    scenario: &Scenario,
    outcome: &SimOutcome,
    assertions: &mut [AssertionResult],
    panicked: Option<&mut ProtocolPanic>,
) -> Result<(), RunDivergence> {
    let is_explainable = |result: &AssertionResult| explain::last_relevant_event(result).is_some();
    if !assertions.iter().any(is_explainable) && panicked.is_none() {
        return Ok(());
    }
    let is_reproducible = scenario.protocol.hosting.is_reproducible();
    let explain_from_trace = |trace: &Trace, last_known, assertions: &mut [AssertionResult]| {
        explain::explain(scenario, (trace, last_known), &outcome.faults, assertions);
        for result in assertions.iter_mut().filter(|_| is_reproducible) {
            counterfactual::clear_unrelated_faults(scenario, outcome, result);
        }
        if let Some(panicked) = panicked {
            panicked.explanation = explain::explain_panic(scenario, trace, &outcome.faults);
        }
    };
    let recording = outcome.trace.as_ref().filter(|trace| {
        !is_reproducible || scenario.trace == Level::Full && trace.unrecorded_events == 0
    });
    if let Some(trace) = recording {
        explain_from_trace(trace, u64::MAX, assertions);
        return Ok(());
    }
    let budget = event_budget(scenario, outcome);
    // If the trace is truncated, a message that is in flight at the cutoff looks lost even though it may still arrive
    // in time. So explain only the violations in the first half of the trace.
    let last_known = match outcome.events <= budget {
        true => u64::MAX,
        false => budget / 2,
    };
    let truncate =
        |setup: &mut Setup| setup.limits.max_events = setup.limits.max_events.min(budget);
    let repeated = rerun(
        scenario,
        Some(FULL_RECORDING),
        LatencyMode::Configured,
        truncate,
    );
    if outcome.events < budget && repeated.fingerprint != outcome.fingerprint {
        return Err(describe_divergence(outcome, &repeated, false));
    }
    if let Some(trace) = &repeated.trace {
        explain_from_trace(trace, last_known, assertions);
    }
    let fallback = match outcome.events <= budget {
        true => "no event in this run caused the violation".to_owned(),
        false => format!(
            "no explanation available: the run has {} events, but only the first {budget} fit in memory (use \
                `stormglass check --shrink` to minimize it)",
            outcome.events
        ),
    };
    let lacks_explanation =
        |result: &&mut AssertionResult| is_explainable(result) && result.explanation.is_empty();
    for result in assertions.iter_mut().filter(lacks_explanation) {
        result.explanation.push(ExplanationStep {
            event: 0,
            text: fallback.clone(),
            cause: None,
            span: None,
        });
    }
    Ok(())
}

/// Returns how many trace events fit in the memory that the node states leave free under the memory limit.
fn event_budget(scenario: &Scenario, outcome: &SimOutcome) -> u64 {
    let free = scenario.stop.memory.saturating_sub(outcome.state_bytes);
    (free / BYTES_PER_EVENT).min(RECORDED_FULL_MAX as u64)
}

/// Returns the number of communication steps: the time of the last delivery if every message takes one time unit.
///
/// If all latencies are equal, the original run provides the number. If they differ, a second run with unit latency is
/// needed. The second run happens only if the scenario uses `steps` or `rounds` and `metrics` lacks the value.
fn communication_steps(
    scenario: &Scenario,
    outcome: &SimOutcome,
    metrics: &Metrics,
) -> Option<u32> {
    if plan::has_uniform_latency(scenario) {
        return Some(outcome.counters.depth);
    }
    let is_missing = |name: &str| scenario.uses_metric(name) && metrics.get(name).is_none();
    if !is_missing("steps") && !is_missing("rounds") {
        return None;
    }
    if outcome.counters.messages > STEPS_MESSAGES_MAX || outcome.stop_reason == StopReason::Panicked
    {
        return None;
    }
    let unit = rerun(scenario, None, LatencyMode::Unit, |_| ());
    (unit.stop_reason != StopReason::Panicked).then_some(unit.counters.depth)
}

/// Repeats the run and returns the first divergence, if any.
fn find_divergence(
    scenario: &Scenario,
    level: Option<RecordingOptions>,
    first: &SimOutcome,
) -> Option<RunDivergence> {
    let second = rerun(scenario, level, LatencyMode::Configured, |_| ());
    let is_same = (second.fingerprint, second.events) == (first.fingerprint, first.events);
    (!is_same).then(|| describe_divergence(first, &second, true))
}

/// Describes the divergence of two runs. Compares their traces only if both were recorded with the same options.
fn describe_divergence(
    first: &SimOutcome,
    second: &SimOutcome,
    same_options: bool,
) -> RunDivergence {
    let fingerprints = [first.fingerprint, second.fingerprint];
    let (Some(a), Some(b), true) = (&first.trace, &second.trace, same_options) else {
        return RunDivergence {
            lines: [None, None],
            fingerprints,
        };
    };
    let line = |trace: &Trace, event: Option<&TraceEvent>| {
        event.map(|event| text::line(trace, event).to_string())
    };
    let is_same_event =
        |(x, y): &(&TraceEvent, &TraceEvent)| x == y && line(a, Some(x)) == line(b, Some(y));
    let index = a
        .events
        .iter()
        .zip(&b.events)
        .take_while(is_same_event)
        .count();
    RunDivergence {
        lines: [line(a, a.events.get(index)), line(b, b.events.get(index))],
        fingerprints,
    }
}
