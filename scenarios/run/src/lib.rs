//! Runs a scenario, evaluates its assertions and explains any violations.
//!
//! ```text
//! Scenario ──plan──▶ configuration ──execute──▶ Execution ──judge──▶ Run ──diagnose──▶ Run with an explanation
//! ```
//!
//! Each stage imports only the earlier ones. A rerun is a value of `Variation`, which `diagnose`
//! passes to the earlier stages.

mod diagnose;
mod distributed;
mod excerpt;
mod execute;
pub mod explanation;
mod jepsen;
mod judge;
mod limitations;
pub mod metrics;
mod plan;
mod playback;
mod policy;
pub mod pool;
mod profile;
pub mod report;
mod settle;
mod shard;
pub mod snapshot;
mod steps;
pub mod storage;
pub mod testing;

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use engine::sim::{SimOutcome, StopReason};
use engine::trace::{Trace, TraceSink};
use format::{Scenario, TraceLevel as Level};
use kernel::protocol_spec::Terminal;
use kernel::spelling::Spelling;

use execute::cluster::RecordingOptions;
use execute::{Execution, Executor, Probes, RECORDED_FULL_MAX, RECORDED_MAX, execute};
use judge::{describe_faults, judge};
use policy::Policy;

pub use diagnose::Trials;
pub use diagnose::most_varied_field;
pub use diagnose::{diagnose, is_slow_to_diagnose, locate_divergence};
pub use distributed::{
    ClockOffsets, ClockShifts, DistributedRun, Merger, PartId, RealFault, apply_stalled_links,
    apply_suspension,
};
pub use excerpt::excerpt;
pub use execute::cluster::keys_from_seed;
pub use execute::cluster::may_duplicate;
pub use execute::interrupt::{current_interrupt, interruptible};
pub use execute::{
    CheckSelection, Extent, FaultSelection, LiveRun, Unexplored, Variation, Weakening,
    explore_engine,
};
pub use execute::{
    FaultClass, Interruption, ProtocolPanic, TimeSeries, is_simulating, real_time_runner,
    real_time_trace_limit, record_panic_location, unchecked_runner,
};
pub use execute::{Patience, Settled, Settling};
pub use jepsen::{jepsen_history, record_history};
pub use judge::{
    AssertionResult, AssertionStatus, Doubt, Objection, Run, RunDivergence, TooManyFaulty, Verdict,
};
pub use judge::{Measured, MetricEstimate, decide};
pub use kernel::time::format_instant;
pub use limitations::real_time_limitations;
pub use plan::property_assertions;
use plan::stable_fault_names;
pub use plan::{FaultReport, PartitionLayout, fault_names, partition_layouts};
pub use plan::{job_streams, percentile, with_sampled_nodes};
pub use playback::{Playback, StatusChange, inspect, playback};
pub use profile::CheckerProfile;
pub use registry::engine_builder::{EncodedObservation, Keys, RecordedObservation, SharedHistory};
pub use settle::{observe_settling, planned_stop, settled_end};
pub use shard::Shard;
pub use steps::RepeatedStep;

/// Options for running a scenario. None of them affects the events of the run.
#[derive(Clone, Debug, Default)]
pub struct RunOptions {
    /// Runs the scenario twice and compares the runs event by event.
    pub check_determinism: bool,
    /// Makes the run inconclusive if a fault never fired, because the run then does not test that
    /// fault, or if a property does not apply.
    pub strict: bool,
    /// Records messages even if the scenario does not request a trace.
    pub record: bool,
    /// Records all events, including timers and disk writes.
    pub record_all: bool,
    /// Records messages without a limit on their number. Use it only with [`evaluate_into`].
    pub no_recording_limit: bool,
    /// Takes metric snapshots at regular intervals, for time series charts.
    pub time_series: bool,
    /// Also records the kinds and hashes of the values in the trace.
    pub record_types: bool,
    /// Records the whole text of each value instead of its summary, as a trace file has it.
    pub record_whole_values: bool,
    /// The spelling of the values in the trace.
    #[doc(hidden)]
    pub spelling: Spelling,
    /// Attributes the time of [`Replications`] to their checkers.
    pub profile: Option<Arc<CheckerProfile>>,
    /// Shows the prints of third-party code, and lets it start a debugger. It applies only to the
    /// first execution.
    pub terminal: Option<Arc<dyn Terminal>>,
    /// A function that the run polls. Once it returns true, the run ends with its results so far.
    pub is_interrupted: Option<fn() -> bool>,
}

/// Runs a scenario, evaluates its assertions and explains any violations.
#[must_use]
pub fn run(scenario: &Scenario, options: RunOptions) -> Run {
    let mut run = evaluate(scenario, options);
    diagnose(scenario, &mut run);
    run
}

/// Runs a scenario and evaluates its assertions. [`diagnose()`] explains the violations, which
/// takes many more executions.
#[must_use]
pub fn evaluate(scenario: &Scenario, options: RunOptions) -> Run {
    options.evaluate(scenario, None)
}

/// Like [`evaluate`], but streams the trace to `sink`, so that a full trace has no length limit.
///
/// If the run is nondeterministic, the first differing event is not reported, because that requires
/// a trace in memory.
pub fn evaluate_into(scenario: &Scenario, options: RunOptions, sink: &mut dyn TraceSink) -> Run {
    if Policy::of(scenario).can_repeat {
        return options.evaluate(scenario, Some(sink));
    }
    // A run that cannot be repeated is recorded in memory, so that its violations can be explained.
    let has_whole_values = options.record_whole_values;
    let run = evaluate(scenario, options);
    if let Some(mut trace) = run.trace.clone() {
        if !has_whole_values {
            trace.truncate_summaries();
        }
        trace.write_to(sink);
    }
    run
}

/// Evaluates the outcome of a real-time run. [`explain_real_run`] explains its violations.
///
/// `steps` is the number of communication steps. It must come from a simulation, because it is
/// defined on a network where all messages have the same latency.
#[must_use]
pub fn evaluate_outcome(
    scenario: &Scenario,
    outcome: SimOutcome,
    panicked: Option<ProtocolPanic>,
    steps: Option<u32>,
) -> Run {
    let execution = Execution::real_time(scenario, outcome, panicked, steps);
    let mut run = judge(scenario, execution);
    describe_faults(scenario, &mut run.faults);
    run
}

/// Explains the panic or the first violation of a real-time run. If its trace is too short for
/// that, `replay` must return a trace with the given number of events, or `None` if it cannot.
pub fn explain_real_run(
    scenario: &Scenario,
    run: &mut Run,
    replay: impl FnOnce(usize) -> Option<Trace>,
) {
    let is_truncated = run.trace.as_ref().is_some_and(|it| it.unrecorded_events > 0);
    let violations = run.assertions.iter().filter(|it| it.is_violation());
    let moments = violations.map(|it| {
        let of_violation = it.violation.as_ref().map(|it| it.since);
        it.detected_at.or(of_violation).or(it.slowest.or(it.peak).map(|(_, end)| end))
    });
    let failures = moments.flatten().chain(run.panicked.as_ref().map(|it| it.at));
    let first_failure = failures.map(|it| usize::try_from(it.event).unwrap_or(usize::MAX)).min();
    if let Some(event) = first_failure.filter(|it| is_truncated && *it < RECORDED_FULL_MAX) {
        // The later events show the fates of the messages.
        let limit = (2 * event + RECORDED_MAX).min(RECORDED_FULL_MAX);
        run.trace = replay(limit).or(run.trace.take());
    }
    diagnose::explain(scenario, run, false);
}

/// Returns the encoded request of a scenario from [`Scenario::with_only_request`].
///
/// # Errors
/// Fails with the reason if the node takes no requests.
pub fn encode_only_request(scenario: &Scenario) -> Result<Vec<u8>, &'static str> {
    let job = plan::scheduled_jobs(scenario).find(|it| !it.job.nodes.is_empty());
    let job = job.ok_or("this node accepts no requests; choose a client")?;
    Ok(scenario.protocol.spec.encode_request(&job))
}

impl RunOptions {
    fn evaluate(&self, scenario: &Scenario, sink: Option<&mut dyn TraceSink>) -> Run {
        let variation = Variation::default();
        let recording = self.recording(scenario, sink.is_some());
        let trace = recording.map(|it| (it, sink.map(|it| it as _)));
        let probes = Probes {
            trace,
            time_series: self.time_series,
            terminal: self.terminal.clone(),
            finds_repeated_step: true,
            is_interrupted: self.is_interrupted,
            ..Probes::default()
        };
        let execution = execute(scenario, &variation, probes);
        let mut run = judge(scenario, execution);
        describe_faults(scenario, &mut run.faults);
        self.conclude(scenario, recording, run)
    }

    fn recording(&self, scenario: &Scenario, has_sink: bool) -> Option<RecordingOptions> {
        let is_full = self.record_all || !Policy::of(scenario).can_repeat;
        let (details, limit, is_unlimited) =
            match if is_full { Level::Full } else { scenario.trace } {
                Level::Off | Level::Summary if !self.record => return None,
                Level::Off | Level::Summary | Level::Messages => {
                    (false, RECORDED_MAX, self.no_recording_limit)
                }
                Level::Full => (true, RECORDED_FULL_MAX, has_sink),
            };
        Some(RecordingOptions {
            details,
            is_typed: self.record_types || !Policy::of(scenario).can_repeat,
            spelling: self.spelling,
            has_whole_values: self.record_whole_values,
            limit: if is_unlimited { usize::MAX } else { limit },
        })
    }

    /// Completes the verdict with the checks that the options request.
    fn conclude(
        &self,
        scenario: &Scenario,
        recording: Option<RecordingOptions>,
        mut run: Run,
    ) -> Run {
        if self.check_determinism
            && Policy::of(scenario).can_repeat
            && run.hosting_error().is_none()
            && run.stop_reason != StopReason::Interrupted
        {
            run.divergence = diagnose::find_divergence(scenario, recording, &run);
        }
        if run.divergence.is_some() {
            run.verdict = Verdict::Nondeterministic;
        } else if self.strict
            && let Some(objection) = run.vacuity()
        {
            run.object(objection);
        }
        run
    }
}

/// Independent replications: runs of one scenario with different seeds, which reuse one engine.
///
/// Each run is identical to a run on a new engine. It has no explanations or fault descriptions.
pub struct Replications {
    /// A scenario is large, and this value moves several times per run.
    scenario: Box<Scenario>,
    variation: Variation,
    executor: Executor,
    checker_activity: Option<Arc<AtomicUsize>>,
}

impl Replications {
    /// Creates a runner that starts with the scenario's seed.
    #[must_use]
    pub fn new(scenario: Scenario) -> Replications {
        Replications::checking(scenario, CheckSelection::All)
    }

    /// Creates a runner that evaluates only some assertions.
    pub fn checking(scenario: Scenario, checks: CheckSelection) -> Replications {
        let variation = Variation { checks, ..Variation::default() };
        let scenario = Box::new(scenario);
        Replications { scenario, variation, executor: Executor::default(), checker_activity: None }
    }

    /// Gives few events to the waits after the default end. An endless retry then costs little.
    #[doc(hidden)]
    pub const fn shorten_waits(&mut self) -> &mut Replications {
        self.variation.has_short_waits = true;
        self
    }

    /// Sets the reaction of the next runs to having settled. Any reaction disables the snapshots of
    /// metrics.
    #[doc(hidden)]
    pub const fn set_settling(&mut self, settling: Settling) -> &mut Replications {
        self.variation.settling = settling;
        self
    }

    /// Returns the scenario with its current seed.
    #[must_use]
    pub const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Returns the scenario, so that a search can replace its faults, network and timing.
    pub const fn scenario_mut(&mut self) -> &mut Scenario {
        &mut self.scenario
    }

    /// Switches to another seed. Returns `None` if the topology is random, in which case the
    /// scenario must be parsed again.
    #[must_use]
    pub fn with_seed(mut self, seed: u64) -> Option<Replications> {
        self.scenario.reseed(seed).then_some(self)
    }

    /// Runs the scenario with its current seed and evaluates its assertions.
    pub fn run(&mut self) -> Run {
        self.run_with(&RunOptions::default())
    }

    /// Like [`Replications::run`], with additional options.
    pub fn run_with(&mut self, options: &RunOptions) -> Run {
        let Replications { scenario, variation, executor, checker_activity } = self;
        let recording = options.recording(scenario, false);
        let probes = Probes {
            time_series: options.time_series,
            is_interrupted: options.is_interrupted,
            checker_activity: options
                .profile
                .as_ref()
                .map(|it| Arc::clone(checker_activity.get_or_insert_with(|| it.register()))),
            ..recording.map(Probes::recording).unwrap_or_default()
        };
        let run = judge(scenario, executor.execute(scenario, variation, probes));
        options.conclude(scenario, recording, run)
    }
}
