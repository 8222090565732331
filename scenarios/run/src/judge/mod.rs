//! The second stage of a run: evaluates the assertions on an [`Execution`]. It simulates nothing.

mod assertions;
mod bound;
mod breakdown;
mod fault_notes;
mod fault_tolerance;
mod latency;
mod obligations;
mod result;

use std::collections::{BTreeMap, BTreeSet};

use engine::sim::{MarkCount, SimOutcome, StopReason};
use engine::trace::{FaultNumber, Trace};
use format::{Assertion, Scenario};
use kernel::id::{NodeId, VersionId};
use kernel::property::Moment;
use kernel::time::{SimDuration, SimTime};

use super::execute::{Execution, Extent, ProtocolPanic, Settled, TimeSeries, Variation};
use super::plan::FaultReport;
use crate::explanation::Explanation;
use crate::metrics::Metrics;
use crate::steps::RepeatedStep;

pub(super) use assertions::verdict;
pub use bound::{Measured, MetricEstimate, decide};
pub(super) use fault_notes::describe_faults;
pub(super) use latency::{counts_late_operations, nanos};
pub(super) use obligations::{describe_delayers, process_name};
pub use result::{AssertionResult, AssertionStatus, Doubt, Objection, Verdict};

/// A warning that more nodes were faulty than the protocol tolerates, so that its guarantees do not
/// apply to the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TooManyFaulty {
    /// The number of nodes that crashed permanently, were Byzantine, omitted messages or had not
    /// recovered yet.
    pub faulty: u32,
    /// The number of nodes to which the limit applies: those of the cluster, or of one role.
    pub nodes: u32,
    /// The number of faulty nodes among them that the protocol tolerates.
    pub tolerated: u32,
    /// The reason for that limit.
    pub rule: String,
}

/// The results of one run of a scenario.
#[derive(Clone, Debug)]
pub struct Run {
    /// The overall result.
    pub verdict: Verdict,
    /// The reason for an inconclusive verdict, if no assertion has one.
    #[doc(hidden)]
    pub objection: Option<Objection>,
    /// The result of each assertion.
    pub assertions: Vec<AssertionResult>,
    /// The reason why the run ended.
    pub stop_reason: StopReason,
    /// Whether nothing more could happen at that point.
    pub is_idle: bool,
    /// The end of the events after `stop.at`, if the run had to continue.
    #[doc(hidden)]
    pub continuation: Option<Extent>,
    /// Whether the limit of the continuation came before a timer that it waited for.
    pub(crate) has_unfired_timer: bool,
    /// The time at which the run had settled, if it looked for that.
    #[doc(hidden)]
    pub settled: Settled,
    /// Whether the run ended idle while links were retransmitting to unreachable peers, or has
    /// suspended such retransmissions.
    pub has_stalled_links: bool,
    /// The longest time that a lost call waited for its retransmission by an assumed TCP connection.
    #[doc(hidden)]
    pub longest_resend_timeout: SimDuration,
    /// The most frequent step at the end of a run that reached an event limit.
    #[doc(hidden)]
    pub repeated_step: Option<RepeatedStep>,
    /// The network faults, followed by the scenario's faults in order.
    #[doc(hidden)]
    pub faults: Vec<FaultReport>,
    /// Set if more nodes were faulty than the protocol tolerates, unless the scenario expects a
    /// violation.
    #[doc(hidden)]
    pub too_many_faulty: Option<TooManyFaulty>,
    /// The nodes that have stopped permanently, omitted a message or acted Byzantine.
    pub faulty_nodes: BTreeSet<NodeId>,
    /// The faulty nodes, and those that permanent partitions separate from the rest.
    #[doc(hidden)]
    pub unavailable_nodes: BTreeSet<NodeId>,
    /// The numbers of the crashes that exceeded the fault tolerance while another node was faulty
    /// or still recovering.
    #[doc(hidden)]
    pub excess_crashes: Vec<FaultNumber>,
    /// The metrics of the whole run.
    pub metrics: Metrics,
    /// The metric snapshots that the assertions or options requested.
    #[doc(hidden)]
    pub time_series: TimeSeries,
    /// The recorded marks, by name.
    pub marks: BTreeMap<&'static str, MarkCount>,
    /// The crashed nodes and the moment of each crash.
    pub crashed: BTreeMap<NodeId, Moment>,
    /// The upgrades of single nodes, in the order of their times.
    #[doc(hidden)]
    pub version_changes: Vec<engine::sim::VersionChange>,
    /// The pairs of different versions that have sent and received a message, if they are known.
    #[doc(hidden)]
    pub version_contacts: Option<BTreeSet<(VersionId, VersionId)>>,
    /// The longest wait of a closed-loop client, if it was long enough to distort the metrics.
    #[doc(hidden)]
    pub blocked_client: Option<engine::sim::BlockedClient>,
    /// The number of requests of each closed loop, by its position in the workload.
    pub(crate) client_requests: BTreeMap<usize, u64>,
    /// The way in which the run followed its interleaving, if it has one.
    #[doc(hidden)]
    pub interleaving: engine::sim::InterleavingOutcome,
    /// The estimated memory used by all node states and the overlay graph, in bytes.
    pub state_bytes: u64,
    /// A 64-bit hash of all events.
    pub fingerprint: u64,
    /// The trace, if one was recorded in memory rather than sent to a sink.
    #[doc(hidden)]
    pub trace: Option<Trace>,
    /// The panic, if the protocol panicked.
    #[doc(hidden)]
    pub panicked: Option<ProtocolPanic>,
    /// The error that ended the run after an assertion had been violated.
    pub later_error: Option<String>,
    /// The explanation of the panic or the first violation, once the run has been diagnosed.
    #[doc(hidden)]
    pub explanation: Option<Explanation>,
    /// The first divergence between two runs, if the scenario was nondeterministic.
    #[doc(hidden)]
    pub divergence: Option<RunDivergence>,
}

/// The point at which two runs with the same scenario and seed diverge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunDivergence {
    /// The first differing event of each run, as a trace line. `None` if that run had already ended
    /// or the event was not recorded.
    pub lines: [Option<String>; 2],
    /// The fingerprints of the two runs.
    pub fingerprints: [u64; 2],
}

impl Run {
    /// Returns the part of the scenario that the run does not test, which `--strict` rejects.
    #[must_use]
    #[doc(hidden)]
    pub fn vacuity(&self) -> Option<Objection> {
        if self.assertions.iter().any(|it| it.status == AssertionStatus::DoesNotApply) {
            return Some(Objection::InapplicableProperty);
        }
        self.faults.iter().any(FaultReport::is_vacuous).then_some(Objection::UnfiredFault)
    }

    /// Returns the variation that repeats the events of this run without its checks.
    pub(crate) fn repetition(&self) -> Variation {
        let max_events = (self.stop_reason == StopReason::Violation).then_some(self.metrics.events);
        Variation { max_events, ..Variation::default().unchecked() }
    }

    /// Returns the end of the run, without its continuation.
    pub(crate) const fn extent(&self) -> Extent {
        Extent {
            at: SimTime::from_nanos(self.metrics.virtual_time_ns),
            events: self.metrics.events,
            fingerprint: self.fingerprint,
            is_idle: self.is_idle,
        }
    }

    /// Returns the time of the first panic or violation after `stop.at`, if there is one. A missed
    /// deadline counts from its trigger.
    #[must_use]
    pub fn late_failure(&self) -> Option<SimTime> {
        self.continuation?;
        let violations = self.assertions.iter().filter_map(AssertionResult::decisive_event);
        let failures = violations.chain(self.panicked.as_ref().map(|it| it.at));
        failures.map(|it| it.at).filter(|at| *at > self.extent().at).min()
    }

    /// Returns the scenario with a `stop.at` that includes the [late failures](Run::late_failure) of
    /// this run, if it has any. They then depend on no other assertion, and are in the trace.
    #[must_use]
    #[doc(hidden)]
    pub fn extend_to_failure(&self, scenario: &Scenario) -> Option<Scenario> {
        self.late_failure()?;
        let mut extended = scenario.clone();
        extended.environment.stop.at =
            SimDuration::from_millis(self.continuation?.at.as_nanos().div_ceil(1_000_000));
        Some(extended)
    }

    /// Makes a passing run inconclusive.
    #[doc(hidden)]
    pub fn object(&mut self, objection: Objection) {
        if self.verdict == Verdict::Pass {
            self.verdict = Verdict::Inconclusive;
            self.objection = Some(objection);
        }
    }

    /// Returns the reason why the nodes' program could not be simulated, if that ended the run.
    #[must_use]
    pub fn hosting_error(&self) -> Option<&str> {
        self.panicked.as_ref().filter(|it| it.is_hosting_error).map(|it| it.message.as_str())
    }
}

/// Evaluates the assertions of a scenario. A run in which the protocol panicked has no results.
/// Neither has a run that ended with an error, unless a violation came first.
pub(super) fn judge(scenario: &Scenario, execution: Execution) -> Run {
    let Execution {
        outcome,
        time_series,
        continuation,
        has_unfired_timer,
        has_due_input,
        settled,
        mut panicked,
        repeated_step,
    } = execution;
    if let Some(panic) = panicked.as_mut().filter(|it| it.is_failure_after_fault) {
        panic.is_hosting_error =
            outcome.faults.iter().all(|it| it.fired == 0 && !it.fired_after_stop);
    }
    let _names = scenario.names.enter();
    let assertions = match &panicked {
        Some(it) if it.is_hosting_error => {
            assertions::evaluate_before_error(scenario, &outcome, &time_series)
        }
        Some(_) => Vec::new(),
        None => assertions::evaluate(scenario, &outcome, &time_series),
    };
    let later_error = panicked.take_if(|_| !assertions.is_empty()).map(|it| it.message);

    let assumptions = scenario.fault_assumptions();
    let unavailable_nodes = match assumptions.tolerance {
        Some(_) => fault_tolerance::unavailable_nodes(scenario, &outcome),
        // Finding the isolated nodes takes quadratic time.
        None => outcome.faulty_nodes.clone(),
    };
    let verdict = match &panicked {
        Some(it) if it.is_hosting_error => Verdict::Inconclusive,
        Some(_) => Verdict::Panicked,
        None => verdict(scenario, &assertions),
    };
    let is_unchecked = verdict == Verdict::Inconclusive
        && panicked.is_none()
        && assertions.iter().all(AssertionResult::is_as_expected);
    let is_satisfied = assertions.iter().flat_map(|it| it.parts.values()).all(|it| *it);
    let has_unreached_input = has_due_input || has_unreached_input(scenario, &outcome);
    let mut run = Run {
        verdict,
        objection: is_unchecked.then_some(Objection::UncheckedViolation),
        assertions,
        stop_reason: outcome.stop_reason,
        is_idle: outcome.end.idle_since.is_some(),
        continuation,
        has_unfired_timer,
        settled,
        repeated_step,
        has_stalled_links: outcome.has_stalled_links,
        longest_resend_timeout: outcome.longest_resend_timeout,
        faults: fault_notes::fault_reports(scenario, &outcome),
        too_many_faulty: fault_tolerance::too_many_faulty(scenario, &assumptions, &outcome),
        excess_crashes: fault_tolerance::excess_crashes(&assumptions, &outcome, &unavailable_nodes),
        faulty_nodes: outcome.faulty_nodes,
        unavailable_nodes,
        metrics: time_series.total(),
        time_series,
        marks: outcome.marks,
        crashed: outcome.crashed_nodes,
        version_changes: outcome.version_changes,
        version_contacts: outcome.version_contacts,
        blocked_client: outcome.blocked_client,
        client_requests: outcome.client_requests,
        interleaving: outcome.interleaving,
        state_bytes: outcome.state_bytes,
        fingerprint: outcome.fingerprint,
        trace: outcome.trace,
        panicked,
        later_error,
        explanation: None,
        divergence: None,
    };
    if run.stop_reason == StopReason::Interrupted {
        run.object(Objection::Interrupted);
    }
    if has_unreached_input {
        run.object(Objection::UnreachedInput);
    }
    if !is_satisfied {
        run.object(Objection::UnsatisfiedPart);
    }
    let is_skipped = |assertion: &Assertion| assertion.skip_reason.is_some();
    if run.assertions.is_empty() && scenario.expect.iter().any(is_skipped) {
        run.object(Objection::AllSkipped);
    }
    run
}

/// Returns whether a limit has ended a run before an input that its default end covers.
fn has_unreached_input(scenario: &Scenario, outcome: &SimOutcome) -> bool {
    let has_due_fault = outcome.faults.iter().any(|count| count.unreached_change.is_some());
    let is_unreached = match outcome.stop_reason {
        StopReason::Events | StopReason::Memory => has_due_fault || !outcome.has_workload_ended,
        // The default end has an upper limit too.
        StopReason::Time => {
            has_due_fault && outcome.end_time >= SimTime::ZERO.after(format::LATEST_END)
        }
        _ => false,
    };
    is_unreached && scenario.has_default_end()
}
