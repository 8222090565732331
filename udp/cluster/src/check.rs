//! Checks the assertions of a real run.

use std::collections::BTreeMap;

use engine::sim::{SimOutcome, Stall, StallCause, StopReason};
use format::{Scenario, StopWhen};
use kernel::id::NodeId;
use kernel::property::{Delayer, Moment};
use kernel::protocol_spec::FaultModel;
use kernel::time::{SimDuration, SimTime};
use run::report::Note;
use run::{
    ClockOffsets, ClockShifts, Doubt, ProtocolPanic, RealFault, Run, RunOptions, evaluate_outcome,
    explain_real_run,
};
use udp::recording::Mode;
use udp::stats::LoopStats;

use crate::membership::Membership;
use crate::merge::{MergeOptions, Merged, ReplayError, merge};
use crate::recordings::{RecordingFile, with_limits_of};
use crate::traffic::{Traffic, correct_bytes};

/// The message of a panic that only a recording reports.
const UNKNOWN_PANIC: &str = "from a recording";

/// A real run with its results, and the simulation of the same scenario.
pub struct CheckedRun {
    /// The real run.
    pub run: Run,
    /// The simulation.
    pub simulated: Run,
    /// Whether the simulation has all requests of the real run, so that their results should agree.
    pub is_comparable: bool,
    /// The real faults, and the other facts that only the recordings have.
    pub notes: Vec<Note>,
    /// The bound on the difference between the nodes' clocks, if there is one.
    pub clock_uncertainty: Option<SimDuration>,
    /// The latest counters of each process.
    pub loop_stats: Vec<LoopStats>,
    /// Whether a process was killed.
    pub has_killed_process: bool,
}

/// The facts about a run that its recordings lack.
#[derive(Default)]
pub struct CheckOptions<'a> {
    /// The simulation, if the caller has one.
    pub simulated: Option<Run>,
    /// The message of the protocol's panic, if it is known.
    pub panic: Option<String>,
    /// Receives the time that the replay has reached.
    pub progress: Option<&'a mut dyn FnMut(SimTime)>,
}

/// Simulates a scenario, with its trace.
#[must_use]
pub fn simulate(scenario: &Scenario) -> Run {
    run::evaluate(scenario, RunOptions { record: true, ..RunOptions::default() })
}

/// Replays the recordings of one complete run, and checks its assertions.
///
/// # Errors
/// Fails if a recording is unreadable, or if the protocol does not reproduce it.
pub fn check_recordings(
    scenario: &Scenario,
    recordings: &[RecordingFile],
    options: CheckOptions<'_>,
) -> Result<CheckedRun, ReplayError> {
    let [recording] = recordings else {
        return check_processes(scenario, recordings, options);
    };
    if recording.header.mode != Mode::WholeCluster {
        return check_processes(scenario, recordings, options);
    }
    let replayed = recording.replay(scenario, run::real_time_trace_limit(scenario))?;
    if let Some(divergence) = replayed.divergence {
        return Err(ReplayError::Divergence(recording.path.clone(), Box::new(divergence)));
    }
    let panicked = recorded_panic(&replayed.outcome, options.panic);
    let simulated = options.simulated.unwrap_or_else(|| simulate(scenario));
    Ok(check_whole_cluster(scenario, recording, replayed.outcome, panicked, simulated))
}

/// Evaluates the outcome of a process that ran all nodes, and has checked their properties.
pub(crate) fn check_whole_cluster(
    scenario: &Scenario,
    recording: &RecordingFile,
    mut outcome: SimOutcome,
    panicked: Option<ProtocolPanic>,
    simulated: Run,
) -> CheckedRun {
    correct_bytes(scenario, std::iter::once(traffic(recording)), &mut outcome);
    let mut run = evaluate_outcome(scenario, outcome, panicked, simulated.metrics.steps);
    apply_suspensions(scenario, std::slice::from_ref(recording), &mut run);
    run::apply_stalled_links(scenario, &simulated, &mut run);
    explain_real_run(scenario, &mut run, |limit| {
        let replayed = recording.replay(scenario, limit).ok()?;
        if replayed.divergence.is_some() {
            return None;
        }
        replayed.outcome.trace
    });
    CheckedRun::new(run, simulated, std::slice::from_ref(recording))
}

fn check_processes(
    scenario: &Scenario,
    recordings: &[RecordingFile],
    options: CheckOptions<'_>,
) -> Result<CheckedRun, ReplayError> {
    let mode = recordings[0].header.mode;
    let replayed = &with_limits_of(mode, scenario);
    let trace_limit = run::real_time_trace_limit(scenario);
    let progress = options.progress.map(|it| it as &mut dyn FnMut(SimTime));
    let Merged { run: mut merged, clocks, mut network, requests, mut panicked } = merge(
        replayed,
        recordings,
        MergeOptions { trace_limit, progress, ..MergeOptions::default() },
    )?;
    let membership = Membership::of(recordings);
    merged.add_membership(&membership.absent, &membership.joins);
    let faults = [&network.certain[..], &absences(recordings, &membership)].concat();
    merged.add_faults(&faults);
    merged.lost_to_crashes.append(&mut network.lost_to_crashes);
    merged.lost_in_network.append(&mut network.lost);

    let summaries = || recordings.iter().map(|it| &it.summary);
    let stopped_at = summaries().map(|it| it.last_activity()).max().unwrap_or(SimTime::ZERO);
    let limit = SimTime::ZERO.after(scenario.stop.at);
    let is_stopped_early =
        merged.idle_since.is_none() && !merged.stop_reason.is_cut_short() && stopped_at < limit;
    let mut judged = scenario.clone();
    if is_stopped_early {
        // The simulation must cover the same period to be comparable, and counts could still have
        // grown.
        judged.environment.stop.at = stopped_at.since(SimTime::ZERO);
        judged.environment.stop.when = StopWhen::Quiescent;
        merged.end_time = merged.end_time.min(stopped_at);
    }
    let mut outcome = merged.outcome(&judged);
    correct_bytes(scenario, recordings.iter().map(traffic), &mut outcome);
    let simulated = match options.simulated {
        Some(simulated) if !is_stopped_early => simulated,
        _ => {
            let mut scenario = judged.clone();
            scenario.environment.stop.events =
                replayed.stop.events.min(2 * outcome.events).max(scenario.stop.events);
            simulate(&scenario)
        }
    };
    if let Some(panic) = panicked.as_mut().filter(|it| it.message.is_empty()) {
        panic.message = options.panic.unwrap_or_else(|| UNKNOWN_PANIC.to_owned());
    }
    let mut run = evaluate_outcome(&judged, outcome, panicked, simulated.metrics.steps);

    let errors = Vec::from_iter(recordings.iter().map(|it| Some(it.header.alignment?.error)));
    let offsets = ClockOffsets {
        nodes: recordings.iter().map(RecordingFile::node).collect(),
        max_lead: match mode {
            Mode::Standalone => clocks.max_leads(&errors, stopped_at),
            // All processes read the clock of one host.
            Mode::Child | Mode::WholeCluster => {
                vec![vec![Some(SimDuration::ZERO); recordings.len()]; recordings.len()]
            }
        },
        communicating: std::mem::take(&mut network.communicating),
    };
    let uncertainty = merged.clock_uncertainty(&offsets);
    let shifted = |shifts: &ClockShifts| shifted_run(replayed, recordings, &faults, shifts);
    merged.apply_clock_uncertainty(&judged, &offsets, shifted, &mut run);
    merged.apply_possible_faults(&judged, &network.possible, Doubt::PossibleOutage, &mut run);
    let blocked = blocked_outputs(recordings);
    if !blocked.is_empty() {
        let faults = [blocked, network.possible].concat();
        merged.apply_possible_faults(&judged, &faults, Doubt::BlockedOutput, &mut run);
    }
    apply_suspensions(&judged, recordings, &mut run);
    run::apply_stalled_links(&judged, &simulated, &mut run);
    // The time limit also interrupts an idle node, if the clock of a peer is behind.
    let mut stops = Vec::from_iter(final_interruptions(recordings));
    if stops.is_empty() && merged.idle_since.is_some() {
        stops.extend(offsets.nodes.iter().map(|node| (*node, limit)));
    }
    merged.apply_interruptions(&judged, &stops, &offsets, &mut run);
    drop(merged);
    explain_real_run(&judged, &mut run, |trace_limit| {
        let options = MergeOptions { trace_limit, ..MergeOptions::default() };
        merge(replayed, recordings, options).ok()?.run.trace
    });

    let has_doubt = run.assertions.iter().any(|it| it.doubt == Some(Doubt::PossibleOutage));
    network.notes.retain(|it| has_doubt || matches!(it, Note::Outage { is_certain: true, .. }));
    let mut checked = CheckedRun::new(run, simulated, recordings);
    checked.clock_uncertainty = uncertainty;
    checked.notes.append(&mut network.notes);
    if requests.count > 0 {
        checked.is_comparable = false;
        checked.notes.push(Note::ExternalRequests {
            requests: requests.count,
            has_equal_requests: requests.has_equal_ones(),
        });
    }
    if mode == Mode::Standalone {
        checked.add_lifecycle_notes(scenario, recordings, is_stopped_early.then_some(stopped_at));
    }
    Ok(checked)
}

/// Returns the nodes that were stopped permanently, and when. A stop before a restart is a crash.
fn final_interruptions(recordings: &[RecordingFile]) -> impl Iterator<Item = (NodeId, SimTime)> {
    let has_successor = |it: &RecordingFile| {
        let mut of_node = recordings.iter().filter(|other| other.node() == it.node());
        of_node
            .any(|other| other.summary.has_booted && other.summary.booted_at > it.summary.booted_at)
    };
    recordings
        .iter()
        .filter(move |it| !has_successor(it))
        .filter_map(|recording| Some((recording.node(), recording.summary.interrupted_at?)))
}

fn recorded_panic(outcome: &SimOutcome, message: Option<String>) -> Option<ProtocolPanic> {
    let at = Moment { at: outcome.end_time, event: outcome.events };
    let message = message.unwrap_or_else(|| UNKNOWN_PANIC.to_owned());
    (outcome.stop_reason == StopReason::Panicked).then(|| ProtocolPanic::new(at, message))
}

/// Returns the run with other offsets between its clocks.
fn shifted_run(
    scenario: &Scenario,
    recordings: &[RecordingFile],
    faults: &[RealFault],
    ClockShifts { shifts, reference }: &ClockShifts,
) -> Option<run::DistributedRun> {
    let options = MergeOptions { shifts, ..MergeOptions::default() };
    let mut run = merge(scenario, recordings, options).ok()?.run;
    let membership = Membership::of(recordings);
    run.add_membership(&membership.absent, &membership.joins);
    let shift = |fault: &RealFault| RealFault {
        from: fault.from.after(*reference),
        until: fault.until.after(*reference),
        ..*fault
    };
    run.add_faults(&Vec::from_iter(faults.iter().map(shift)));
    Some(run)
}

/// Returns the period from time zero to the first boot of each node that started late.
fn absences(recordings: &[RecordingFile], membership: &Membership) -> Vec<RealFault> {
    let late = recordings.iter().filter(|it| membership.starts_late(it));
    let absences = late.map(|it| RealFault {
        cause: Delayer::LateStart(it.node()),
        from: SimTime::ZERO,
        until: it.summary.booted_at,
        has_ended: true,
    });
    absences.collect()
}

/// Returns the periods in which a process waited for the reader of its output.
fn blocked_outputs(recordings: &[RecordingFile]) -> Vec<RealFault> {
    let periods = recordings.iter().flat_map(|it| &it.summary.blocked);
    let fault =
        |(&from, &until)| RealFault { cause: Delayer::Outage, from, until, has_ended: true };
    periods.map(fault).collect()
}

fn apply_suspensions(scenario: &Scenario, recordings: &[RecordingFile], run: &mut Run) {
    let stalls = recordings.iter().flat_map(|it| &it.summary.stalls);
    let ends = stalls.filter(|it| it.cause == StallCause::Suspension).map(|it| it.until);
    if let Some(resumed_at) = ends.max() {
        run::apply_suspension(scenario, resumed_at, run);
    }
}

impl CheckedRun {
    fn new(run: Run, simulated: Run, recordings: &[RecordingFile]) -> CheckedRun {
        CheckedRun {
            run,
            simulated,
            is_comparable: true,
            notes: stall_notes(recordings),
            clock_uncertainty: Some(SimDuration::ZERO),
            loop_stats: recordings.iter().map(|it| it.summary.stats.clone()).collect(),
            has_killed_process: recordings.iter().any(|it| it.summary.end.is_none()),
        }
    }

    /// Describes the restarts, kills and stops of nodes that were started by hand.
    fn add_lifecycle_notes(
        &mut self,
        scenario: &Scenario,
        recordings: &[RecordingFile],
        stopped_early_at: Option<SimTime>,
    ) {
        let model = match scenario.fault_model() {
            FaultModel::CrashRecovery => "",
            _ => "; a restart is outside the protocol's fault model",
        };
        let skipped = if scenario.workload.is_empty() {
            ""
        } else {
            ", and skipped the requests that were due while it was down"
        };
        let joins = Membership::of(recordings).joins.into_iter();
        let joined =
            |(node, at): (NodeId, SimTime)| (at, format!("{node} joined at {}", at.rounded()));
        let mut events = Vec::from_iter(joins.map(joined));
        for recording in recordings {
            let node = recording.node();
            let summary = &recording.summary;
            if summary.is_restart {
                let at = summary.booted_at;
                events.push((at, format!("{node} restarted at {}{skipped}{model}", at.rounded())));
            }
            if let (Some(at), None) = (summary.interrupted_at, summary.cut_by) {
                events.push((at, format!("{node} was stopped at {}", at.rounded())));
            }
            if summary.end.is_none() {
                let at = summary.exited_at();
                events.push((
                    at,
                    format!(
                        "{node} crashed or was killed: its recording breaks off at {}",
                        at.rounded()
                    ),
                ));
            }
        }
        events.sort();
        self.notes
            .extend(events.into_iter().map(|(_, description)| Note::Lifecycle { description }));
        let has_schedule = !scenario.workload.is_empty() || !scenario.faults.is_empty();
        if let Some(at) = stopped_early_at
            && has_schedule
            && self.simulated.stop_reason == StopReason::Time
        {
            self.notes.push(Note::StoppedEarly { at_ns: at.as_nanos() });
        }
        let [issued, planned] = [&self.run, &self.simulated].map(|it| it.metrics.counters.requests);
        if issued < planned {
            self.notes.push(Note::MissingRequests { issued, planned });
        }
    }
}

/// Names the processes that started late, were suspended or had a blocked output.
fn stall_notes(recordings: &[RecordingFile]) -> Vec<Note> {
    let name =
        |node: Option<NodeId>| node.map_or_else(|| "the process".to_owned(), |it| it.to_string());
    let mut notes = Vec::new();
    let membership = Membership::of(recordings);
    let mut suspensions = BTreeMap::<_, Vec<&Stall>>::new();
    for recording in recordings {
        let node = (recording.header.mode != Mode::WholeCluster).then(|| recording.node());
        if membership.starts_late(recording) {
            notes.push(Note::LateStart {
                process: name(node),
                at_ns: recording.summary.booted_at.as_nanos(),
            });
        }
        let blocked = recording.summary.blocked.iter().map(|(from, to)| (to.since(*from), *from));
        if let Some((longest, at)) = blocked.max() {
            notes.push(Note::BlockedOutput {
                process: name(node),
                longest_ns: longest.as_nanos(),
                at_ns: at.as_nanos(),
            });
        }
        let stalls = recording.summary.stalls.iter();
        suspensions
            .entry(node)
            .or_default()
            .extend(stalls.filter(|it| it.cause == StallCause::Suspension));
    }
    for (node, stalls) in suspensions {
        if let Some(longest) = stalls.iter().max_by_key(|it| it.until.since(it.from)) {
            notes.push(Note::Suspended {
                process: name(node),
                count: stalls.len() as u64,
                longest_ns: longest.until.since(longest.from).as_nanos(),
                at_ns: longest.from.as_nanos(),
            });
        }
    }
    notes
}

fn traffic(recording: &RecordingFile) -> Traffic {
    recording.summary.traffic.with_encryption(&recording.summary.stats.encryption)
}
