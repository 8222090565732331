//! Tests as programs: a script reacts to a paused run, and its actions are recorded as an ordinary
//! scenario.
//!
//! Four rules make a plain run of the recording equal to the scripted run:
//!
//! 1. Each action takes effect in a nanosecond in which no other event is due.
//! 2. Entries are only appended, so that no earlier entry changes its number or its draws.
//! 3. The verdicts come from the plain run. The scripted run has no checkers, which would take an
//!    open fault to be permanent.
//! 4. `stop.at` is the script's time limit. The run continues to it after the script. If the
//!    scenario leaves it to the default, the plain run also covers the script's late actions.

use std::sync::Arc;

use engine::sim::Traffic;
use format::editor::{Change, edit, source_of};
use format::{
    BYTES_MAX, DiskAfterCrash, FaultDuration, FaultEnd, FaultKind, FaultSpec, InvalidScenario,
    ResumeOrder, Scenario, StopWhen, WorkloadEntry,
};
use kernel::id::NodeId;
use kernel::protocol::StateSummary;
use kernel::protocol_spec::Terminal;
use kernel::random::{DrawKey, Purpose};
use kernel::time::{SimDuration, SimTime};
use run::{Interruption, LiveRun, RecordedObservation, Run};

mod driver;

pub use driver::{ScriptResult, ShownRun, search};

/// The entity of the draws of [`Session::choose`]. Faults and workload entries use small numbers.
const SCRIPT_ENTITY: u64 = u64::MAX;

/// The reason why an action of a script is impossible.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScriptError {
    /// The run cannot continue.
    #[error(transparent)]
    Interrupted(#[from] Interruption),
    /// An entry is invalid. Holds the diagnostics.
    #[error("{0}")]
    Invalid(String),
    /// A script cannot do this. Holds the reason.
    #[error("{0}")]
    Unsupported(&'static str),
}

impl From<InvalidScenario> for ScriptError {
    fn from(error: InvalidScenario) -> ScriptError {
        ScriptError::Invalid(match error {
            InvalidScenario::TooLarge(bytes) => format!(
                "the recording of this test has {bytes} bytes, but a scenario may have only \
                 {BYTES_MAX}; issue fewer or smaller requests, or move some to the scenario's `workload`"
            ),
            InvalidScenario::Rejected { .. } => error.to_string(),
        })
    }
}

/// A fault that a script has injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultHandle(usize);

/// A paused run, with the actions that a script has taken so far.
pub struct Session {
    /// The scenario with the injected faults, but without the requests.
    scenario: Scenario,
    requests: Vec<WorkloadEntry>,
    /// The position of each injected fault in the scenario.
    faults: Vec<usize>,
    run: LiveRun,
    choices: u64,
    /// Whether the scenario left `stop.at` to the default before the script's actions.
    has_default_end: bool,
}

/// A panic of a script, such as that of a failed `assert!`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptFailure {
    /// The virtual time.
    pub at: SimTime,
    /// The panic message.
    pub message: String,
    /// The source location as `file:line`, if the panic hook calls
    /// [`record_panic_location`](run::record_panic_location).
    pub location: Option<String>,
}

/// The result of a script for one seed.
#[derive(Clone, Debug)]
pub struct Recording {
    /// The scenario with the script's actions. After a failure of the script, it stops at that
    /// time.
    pub scenario: Scenario,
    /// The fingerprint of the scripted run, or the failure of the script.
    pub result: Result<u64, ScriptFailure>,
    /// The time up to which the scripted run has lasted.
    limit: SimDuration,
}

impl Recording {
    /// Returns whether a plain run of the recording has the events of the scripted run, as it does
    /// if the protocol is deterministic.
    #[must_use]
    pub fn is_repeated_by(&self, run: &Run) -> bool {
        if self.result == Ok(run.fingerprint) {
            return true;
        }
        // Only a plain run has a final phase, and omits futile retransmissions and the endless
        // faults of an idle system.
        let mut series = self.scenario.faults.iter().filter_map(|it| it.repetition.as_ref());
        let has_endless_fault = series.any(|it| it.until.is_none() && it.count.is_none());
        let is_longer = run.metrics.virtual_time_ns > self.limit.as_nanos();
        (run.has_stalled_links || has_endless_fault || is_longer || self.scenario.has_final_phase())
            && self.result
                == Ok(LiveRun::drive(&self.scenario.ending_at(self.limit), None, LiveRun::finish))
    }
}

/// Runs a script on a scenario. `terminal` shows the prints of third-party code.
///
/// # Errors
/// Fails if the scenario runs in real time or has an interleaving, or if the recording is too
/// large.
pub fn record(
    scenario: &Scenario,
    terminal: Option<Arc<dyn Terminal>>,
    script: impl FnOnce(&mut Session) + Send,
) -> Result<Recording, ScriptError> {
    if !scenario.protocol.nodes.is_reproducible() {
        return Err(ScriptError::Unsupported("a script needs nodes that run in virtual time"));
    }
    if scenario.interleaving.is_some() {
        return Err(ScriptError::Unsupported("a script cannot be combined with `interleaving`"));
    }
    LiveRun::drive(scenario, terminal, |run| {
        let mut session = Session {
            scenario: scenario.clone(),
            requests: Vec::new(),
            faults: Vec::new(),
            run,
            choices: 0,
            has_default_end: scenario.has_default_end(),
        };
        let panic = LiveRun::catch_failure(|| script(&mut session));
        // After a panic of the protocol, the script has only been interrupted.
        let failure = if session.run.has_panicked() { None } else { panic };
        session.finish(failure.map(|it| (it.message, it.location)))
    })
}

impl Session {
    /// Returns the scenario that the script started from, with the faults that it has injected.
    #[must_use]
    pub const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Returns the time up to which all events have been processed.
    #[must_use]
    pub const fn now(&self) -> SimTime {
        self.run.now()
    }

    /// Returns whether a node exists, is a member of the cluster and has not crashed.
    #[must_use]
    pub fn is_up(&self, node: NodeId) -> bool {
        node.0 < self.scenario.nodes && self.run.is_up(node)
    }

    /// Returns the summary of a node, if it is up and has one.
    #[must_use]
    pub fn summary(&self, node: NodeId) -> Option<StateSummary> {
        self.is_up(node).then(|| self.run.summary(node)).flatten()
    }

    /// Returns the messages between a node and the others, in all of its incarnations.
    #[must_use]
    pub fn traffic(&self, node: NodeId) -> Traffic {
        self.run.traffic(node).unwrap_or_default()
    }

    /// Returns the size of a node's state in bytes, as in the `memory` gauge. Returns `None` if the
    /// node is down or its state is opaque.
    #[must_use]
    pub fn state_size(&self, node: NodeId) -> Option<u64> {
        self.is_up(node).then(|| self.run.state_size(node)).flatten()
    }

    /// Returns a copy of a node's state, if the node is up and its protocol exports one.
    #[must_use]
    pub fn export_state(&self, node: NodeId) -> Option<String> {
        self.is_up(node).then(|| self.run.export_state(node)).flatten()
    }

    /// Returns the recording so far, and the number of the event at which it has the present state.
    ///
    /// # Errors
    /// Fails if the recording is too large.
    pub fn checkpoint(&self) -> Result<(Scenario, u64), ScriptError> {
        Ok((self.recorded(self.scenario.stop.at)?, self.run.last_event()))
    }

    /// Returns an index below `count`, which must be positive. It depends only on the seed and on
    /// the number of earlier choices.
    pub fn choose(&mut self, count: usize) -> usize {
        let draws =
            DrawKey::new(self.scenario.seed, Purpose::Selection).at(SCRIPT_ENTITY, self.choices);
        self.choices += 1;
        usize::try_from(draws.below(0, count as u64)).unwrap_or_default()
    }

    /// Returns the observations at the port since the last call.
    pub fn take_observations(&mut self) -> Vec<RecordedObservation> {
        self.run.take_observations()
    }

    /// Processes all events up to and including the time `at`, unless that has passed.
    ///
    /// # Errors
    /// Fails if the run ends earlier.
    pub fn run_until(&mut self, at: SimTime) -> Result<(), ScriptError> {
        Ok(self.run.run_until(at.max(self.now()))?)
    }

    /// Processes the events of the next instant, or advances to `deadline` if that is earlier.
    ///
    /// # Errors
    /// Fails if the run ends earlier.
    pub fn step(&mut self, deadline: SimTime) -> Result<(), ScriptError> {
        let next = self.run.next_instant();
        self.run_until(next.map_or(deadline, |it| it.min(deadline)))
    }

    /// Passes an operation in scenario syntax, such as `Append("x")`, to a node. Returns the
    /// encoded request.
    ///
    /// # Errors
    /// Fails if the operation is invalid, if the node accepts no requests, if a later entry of the
    /// workload has the same payload, or if the run has ended.
    pub fn request(&mut self, node: NodeId, operation: &str) -> Result<Vec<u8>, ScriptError> {
        let at = self.run.reserve_instant()?;
        let parsed = self.scenario.with_only_request(at, node, operation)?;
        let request = self.run.add_request(&parsed).map_err(ScriptError::Unsupported)?;
        self.requests.extend(parsed.environment.workload);
        self.run_until(SimTime::ZERO.after(at)).map(|()| request)
    }

    /// Starts a fault in scenario syntax, such as `Crash(node: 1)`. Unless it has the field `for`,
    /// it lasts until [`Session::end`]. An `Upgrade` always ends by itself.
    ///
    /// # Errors
    /// Fails if the fault is invalid, has its own start, would have no effect or must be known
    /// before the nodes boot, or if the run has ended.
    pub fn inject(&mut self, fault: &str) -> Result<FaultHandle, ScriptError> {
        if ["at", "when"].into_iter().any(|it| source_of(fault, None, &[it]).is_some()) {
            return Err(ScriptError::Unsupported(
                "an injected fault starts immediately; remove its `at` or `when`",
            ));
        }
        let at = self.run.reserve_instant()?;
        let parsed = self.parse_fault(fault, at)?;
        if !can_inject(&parsed.kind)
            || parsed.repetition.is_some() && !parsed.kind.traits().is_partition
        {
            return Err(ScriptError::Unsupported(
                "this fault must be known before the nodes boot; declare it in the scenario's \
                 `faults`",
            ));
        }
        let index = self.scenario.faults.len();
        let is_upgrade = parsed.kind.is_upgrade();
        self.scenario.environment.faults.push(FaultSpec { index, ..parsed });
        let result = if is_upgrade {
            self.load_versions()
        } else {
            self.run.add_fault(&self.scenario, at).map_err(ScriptError::Unsupported)
        };
        result.inspect_err(|_| self.scenario.environment.faults.truncate(index))?;
        self.faults.push(index);
        self.run_until(SimTime::ZERO.after(at))?;
        Ok(FaultHandle(self.faults.len() - 1))
    }

    /// Repeats the run so far with the versions of all upgrades, because a running engine cannot
    /// get further ones.
    fn load_versions(&mut self) -> Result<(), ScriptError> {
        if self.scenario.protocol.hosting.interposer.is_some() {
            return Err(ScriptError::Unsupported(
                "the versions of hosted code must be known before the nodes boot; declare the \
                 upgrade in the scenario's `faults`",
            ));
        }
        let mut recorded = self.recorded(self.scenario.stop.at)?;
        // A crash that is still open may lose its disk.
        recorded.environment.faults.clone_from(&self.scenario.faults);
        self.run.repeat(&recorded)?;
        recorded.environment.workload.truncate(self.scenario.workload.len());
        self.scenario = recorded;
        Ok(())
    }

    /// Ends a fault. For example, a crashed node restarts and a partition heals.
    ///
    /// # Errors
    /// Fails if the fault cannot end or already has an end, or if the run has ended.
    pub fn end(&mut self, fault: FaultHandle) -> Result<(), ScriptError> {
        let index = *self
            .faults
            .get(fault.0)
            .ok_or(ScriptError::Unsupported("this fault belongs to another run"))?;
        let definition = &mut self.scenario.environment.faults[index].definition;
        if matches!(definition.kind.info().end, FaultEnd::Never | FaultEnd::Instant) {
            return Err(ScriptError::Unsupported("this kind of fault has no end"));
        }
        if let Some(repetition) =
            definition.repetition.as_mut().filter(|it| it.until.is_none() && it.count.is_none())
        {
            let at = self.run.reserve_instant()?;
            repetition.until = Some(at);
            self.run.end_fault(index, at);
            return self.run_until(SimTime::ZERO.after(at));
        }
        if definition.end != FaultDuration::Forever || definition.kind.is_upgrade() {
            return Err(ScriptError::Unsupported("this fault already has an end"));
        }
        let at = self.run.reserve_instant()?;
        definition.end = FaultDuration::Until(at);
        self.run.end_fault(index, at);
        self.run_until(SimTime::ZERO.after(at))
    }

    fn parse_fault(&self, fault: &str, at: SimDuration) -> Result<FaultSpec, ScriptError> {
        // If the text has no place for the field, the parser explains why.
        let with = |text: &str, field, time: SimDuration| {
            edit(text, None, &[field], &Change::Set(format!("\"{time}\"")))
                .unwrap_or_else(|| text.to_owned())
        };
        let parse = |text: String| -> Result<FaultSpec, ScriptError> {
            let parsed = self.scenario.with_only_fault(&text)?;
            Ok(parsed.faults[parsed.faults.len() - 1].clone())
        };
        let timed = with(fault, "at", at);
        parse(timed.clone()).or_else(|error| {
            // The parser requires a restart for a lost disk, but the script has not chosen its time
            // yet.
            let ended: Option<FaultSpec> =
                parse(with(&timed, "for", SimDuration::from_secs(1))).ok();
            let is_open = source_of(fault, None, &["for"]).is_none();
            let mut crash = ended
                .filter(|it| is_open && matches!(it.kind, FaultKind::Crash { .. }))
                .ok_or(error)?;
            crash.definition.end = FaultDuration::Forever;
            Ok(crash)
        })
    }

    /// Returns the scenario with the script's actions, which stops at the time `stop`.
    fn recorded(&self, stop: SimDuration) -> Result<Scenario, InvalidScenario> {
        self.scenario.edited(|environment| {
            environment.workload.extend_from_slice(&self.requests);
            for index in &self.faults {
                let fault = &mut environment.faults[*index].definition;
                // The disk of a node that never restarts makes no difference.
                if let (FaultKind::Crash { disk, .. }, FaultDuration::Forever) =
                    (&mut fault.kind, fault.end)
                {
                    *disk = DiskAfterCrash::Durable;
                }
            }
            if stop != environment.stop.at {
                environment.stop.at = stop;
                environment.stop.when = StopWhen::Never;
            }
        })
    }

    /// Returns the recording that stops at the present time, if that is valid.
    fn recorded_until_now(&self) -> Option<Scenario> {
        self.recorded(self.now().since(SimTime::ZERO).max(SimDuration::from_nanos(1))).ok()
    }

    fn finish(self, failure: Option<(String, Option<String>)>) -> Result<Recording, ScriptError> {
        let limit = self.scenario.stop.at;
        let mut scenario = self.recorded(limit)?;
        if let Some((message, location)) = failure {
            let result = Err(ScriptFailure { at: self.now(), message, location });
            // A script that has failed leaves its faults open, which would violate liveness
            // properties in the remaining time.
            let scenario = self.recorded_until_now().unwrap_or(scenario);
            return Ok(Recording { scenario, result, limit });
        }
        if self.has_default_end {
            scenario.environment.stop.at = scenario.default_stop().at;
        }
        Ok(Recording { scenario, result: Ok(self.run.finish()), limit })
    }
}

/// Returns whether a fault has the same events if the engine learns of it only when it starts.
fn can_inject(kind: &FaultKind) -> bool {
    let is_late_bound = match kind {
        // The run is repeated with it.
        FaultKind::Upgrade { .. } => true,
        FaultKind::Pause { resume_order, .. } => *resume_order == ResumeOrder::InOrder,
        FaultKind::Crash { .. }
        | FaultKind::Kill { .. }
        | FaultKind::CorruptFile { .. }
        | FaultKind::Leave { .. }
        | FaultKind::Slow { .. }
        | FaultKind::BrownOut { .. }
        | FaultKind::Omission { .. }
        | FaultKind::SlowDisk { .. }
        | FaultKind::LostWrites { .. }
        | FaultKind::FullDisk { .. }
        | FaultKind::FailingDisk { .. }
        | FaultKind::Drift { .. }
        | FaultKind::Step { .. }
        | FaultKind::Partition { .. }
        | FaultKind::OneWay { .. }
        | FaultKind::Degrade { .. }
        | FaultKind::Bridge { .. }
        | FaultKind::MajorityRing { .. }
        | FaultKind::Isolate { .. } => true,
        FaultKind::Join { .. }
        | FaultKind::Churn { .. }
        | FaultKind::Byzantine { .. }
        | FaultKind::Eavesdrop { .. }
        | FaultKind::Skew { .. } => false,
    };
    is_late_bound && kind.target_mark().is_none()
}
