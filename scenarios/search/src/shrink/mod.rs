//! Minimizes a failing scenario by removing everything that the failure does not need.
//!
//! Random choices are keyed draws, so removing one part of a scenario does not change the choices
//! for the rest. Most unrelated parts can therefore be removed on the first attempt. The faults
//! are shrunk first. The run then becomes an interleaving, whose [steps](steps) are
//! shrunk in turn.

mod constraints;
mod edits;
mod losses;
mod minimized;
mod numbering;
mod pin;
mod requests;
mod reseed;
mod screen;
mod steps;
mod undisturbed;
mod walks;

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use engine::sim::{StepAction, StopReason};
use engine::trace::Trace;
use format::{Environment, FaultKind, ReductionLimits, Scenario, StopConditions, TraceLevel};
use kernel::canonical::digest;
use kernel::property::Moment;
use kernel::time::SimDuration;
use run::{FaultClass, Run};

use crate::chaos::relaxed::is_safety;
use crate::failed_run::{FailedRun, operations};
use crate::failure::{Failure, FailureKind};
use crate::fault_class::{fails_for_same_reason, remaining_needs};
use crate::policy::Policy;
use crate::steps::{run_without_explanations, with_taken_steps};
use constraints::Constraints;
use losses::Losses;
use screen::Screen;
use undisturbed::UndisturbedRun;

pub use minimized::{MinimizedScenario, ShrinkObstacle};
pub use steps::as_interleavings;

/// Maximum number of nodes that the shrinker tries to remove.
const NODES_MAX: usize = 9;

/// A run with at most this many faults and events may be clearest without an interleaving.
const SMALL_RUN_FAULTS: usize = 2;
const SMALL_RUN_EVENTS: u64 = 500;

/// The limit on the work of a minimization, as a multiple of the budget of a default search.
const BUDGET_FACTOR: u64 = 6;

/// A callback that is invoked before each run and can stop the work by returning `Break`.
pub type ProgressCallback<'p> = dyn Fn() -> ControlFlow<()> + Sync + 'p;

/// The limits of a minimization.
#[derive(Clone, Copy, Debug)]
pub struct ShrinkOptions<'k> {
    /// Maximum number of runs, apart from those that look for a shorter random walk. Default: 10,000.
    pub runs_max: u64,
    /// Maximum number of parallel runs. It changes no result. Default: 1.
    pub jobs: usize,
    /// Whether to stop after a quarter of the work of a default search, because a test waits.
    /// Otherwise, the limit is six times that work.
    pub is_brief: bool,
    /// The failures that are already minimized. The minimization stops if its failure turns out to
    /// be one of them.
    pub known: &'k [Failure],
    /// Whether the minimized scenario must not delay messages or timers, because the protocol may
    /// rely on their timing.
    pub keeps_timing: bool,
    /// Whether the requests before the violation stay, because the protocol may depend on them.
    pub keeps_workload: bool,
    /// Whether the search itself delays messages, timers and requests without a bound.
    pub allows_any_timing: bool,
    /// The time that the protocol needs to decide its assertions. Default: `stop.at`.
    pub duration: Option<SimDuration>,
}

impl Default for ShrinkOptions<'_> {
    fn default() -> Self {
        ShrinkOptions {
            runs_max: 10_000,
            jobs: 1,
            is_brief: false,
            known: &[],
            keeps_timing: false,
            keeps_workload: false,
            allows_any_timing: false,
            duration: None,
        }
    }
}

/// Minimizes a scenario while preserving `failure`, which can turn out to need fewer classes of
/// fault.
///
/// `progress` is called before each candidate and can stop the minimization.
#[must_use]
pub fn shrink(
    scenario: &Scenario,
    failure: &Failure,
    options: ShrinkOptions<'_>,
    progress: &ProgressCallback<'_>,
) -> MinimizedScenario {
    shrink_run(&FailedRun::new(scenario.clone(), failure, Vec::new()), options, progress)
}

/// Like [`shrink`], for a run of a search.
pub(crate) fn shrink_run(
    failed: &FailedRun,
    options: ShrinkOptions<'_>,
    progress: &ProgressCallback<'_>,
) -> MinimizedScenario {
    let FailedRun { scenario, failure, run: first, .. } = failed;
    let ShrinkOptions { runs_max, jobs, is_brief, known, keeps_timing, .. } = options;
    // A corrected protocol must also get as far as the violation.
    let duration = if failed.is_extended { Some(scenario.stop.at) } else { options.duration };
    let original = failed.regression_test();
    // Shrinking removes the user's assumptions about timing, without which even a corrected protocol
    // can fail.
    let is_untimed = matches!(failure.kind, FailureKind::Panic(_))
        || original.expect.iter().all(|it| is_safety(&original, it));
    let may_be_test = options.allows_any_timing && is_untimed;
    let budget = Policy::of(scenario).costs.budget;
    let mut shrinker = Shrinker {
        may_be_test,
        failure: failure.clone(),
        known,
        tested: BTreeSet::new(),
        constraints: Constraints::new(scenario, first, failure),
        undisturbed: UndisturbedRun::of(scenario, first, failure, options.duration),
        runs: 1,
        runs_max,
        work: 0,
        work_max: if is_brief { budget / 4 } else { budget * BUDGET_FACTOR },
        jobs,
        screen: Screen::default(),
        duration: scenario.stop.at,
        is_stopped: false,
        lacks_steps: false,
        progress,
    };
    shrinker.constraints.allows_interleaving &= !keeps_timing || scenario.interleaving.is_some();
    if options.keeps_workload {
        shrinker.constraints.requests_min =
            shrinker.run_to_violation(scenario).metrics.counters.requests;
    }
    let mut current = scenario.clone();
    current.trace = TraceLevel::Off;
    current.measure.clear();
    // Limit the number of events, so that a candidate that never settles is rejected quickly.
    let events = first.continuation.map_or(first.metrics.events, |it| it.events);
    current.environment.stop.events = (2 * events + 1_000).min(scenario.stop.events);
    current.environment.stop.keep_running();

    current = shrinker.minimize(current);
    let is_runaway = first.stop_reason.is_cut_short();
    current = shrinker.with_full_duration(&current, duration, is_runaway).unwrap_or(current);
    // The steps that a walk has added to `stop.at` are mostly gone.
    if let (Some(duration), Some(_)) = (duration, &current.interleaving)
        && failure.is_liveness()
    {
        let shorter = current.edited(|it| it.stop.at = duration).ok();
        current = shorter.filter(|it| shrinker.reproduces(it)).unwrap_or(current);
    }
    current = with_taken_steps(&current, failure).unwrap_or(current);
    current = current.without_annotations();
    show_implicated_settings(&mut current);
    let mut failure = shrinker.failure.clone();
    if Policy::of(scenario).uses_only_timed_faults {
        if failure.needs.contains(&FaultClass::PowerLoss)
            && !failure.needs.contains(&FaultClass::Kill)
        {
            failure.needs.push(FaultClass::Kill);
            failure.needs.sort();
        }
        failure.needs.retain(|class| class.occurs_in(&current));
    }
    // One operation can be a precondition of another.
    let is_test = may_be_test && operations(&current) == operations(&original)
        || original.text() == current.text();
    MinimizedScenario {
        original: (!is_test).then(|| Box::new(failed.without_unfired_faults())),
        changes: failed.changes.clone(),
        runs: shrinker.runs,
        deliveries: shrinker.count_deliveries(&current),
        obstacle: if shrinker.should_stop() {
            Some(ShrinkObstacle::Stopped)
        } else {
            shrinker.lacks_steps.then_some(ShrinkObstacle::NoSteps)
        },
        failure,
        scenario: Box::new(current),
    }
}

/// Makes the scenario state the protocol settings that the warnings of its run depend on, even if
/// they have their default values.
fn show_implicated_settings(scenario: &mut Scenario) {
    let marks = run_without_explanations(scenario, false).marks;
    for (mark, setting) in scenario.protocol.entry.info.warning_settings {
        if marks.contains_key(mark) {
            scenario.environment.settings.show(setting);
        }
    }
}

struct Shrinker<'s> {
    failure: Failure,
    known: &'s [Failure],
    /// The hash of each tested candidate. Hashes save memory, because scenarios can be large.
    tested: BTreeSet<u64>,
    constraints: Constraints,
    /// Set if the original scenario passes without its faults.
    undisturbed: Option<UndisturbedRun>,
    runs: u64,
    runs_max: u64,
    /// The estimated cost of the runs so far, and its limit.
    work: u64,
    work_max: u64,
    jobs: usize,
    screen: Screen,
    /// The original `stop.at`.
    duration: SimDuration,
    is_stopped: bool,
    /// Whether the result can be the regression test.
    may_be_test: bool,
    /// Whether the conversion to an interleaving has failed, although it was needed.
    lacks_steps: bool,
    progress: &'s ProgressCallback<'s>,
}

impl Shrinker<'_> {
    /// Applies all passes, those that shorten the later runs first.
    fn minimize(&mut self, mut current: Scenario) -> Scenario {
        current = self.stop_after_violation(&current).unwrap_or(current);
        current = self.pin_draws(&current).unwrap_or(current);
        current = self.pin_fault_targets(&current).unwrap_or(current);
        self.remove_faults(&mut current);
        // A program allows only a few hundred runs, so its faults come first.
        if self.constraints.policy.has_processes {
            current = self.with_single_fault(&current).unwrap_or(current);
            current = self.stop_after_violation(&current).unwrap_or(current);
            if !self.constraints.policy.uses_only_timed_faults && !self.failure.is_metric() {
                current = self.with_listed_requests(&current).unwrap_or(current);
            }
            self.reduce(&mut current);
        }
        current = self.shorten_run(current);
        // The reduced scenario may fail earlier.
        current = self.stop_after_violation(&current).unwrap_or(current);
        // The earlier stop time may have made more parts unnecessary.
        self.reduce(&mut current);
        while let Some(smaller) = self.without_redundant_fault(&current) {
            current = smaller;
            self.reduce(&mut current);
        }
        // This comes late, because nodes are easier to remove while the losses are random.
        if let Some(listed) = self.with_listed_losses(&current) {
            current = listed;
            self.reduce(&mut current);
        }
        if self.constraints.policy.uses_only_timed_faults {
            self.replace_crashes_by_kills(&mut current);
        }
        current = self.without_seed(&current).unwrap_or(current);
        self.with_ordered_payloads(&current).unwrap_or(current)
    }

    /// Replaces each power loss by a kill, if the failure needs no lost write. `kill -9` then
    /// reproduces it.
    fn replace_crashes_by_kills(&mut self, current: &mut Scenario) {
        for index in 0..current.faults.len() {
            let FaultKind::Crash { node, .. } = current.faults[index].kind.clone() else {
                continue;
            };
            let mut candidate = current.environment.clone();
            candidate.faults[index].definition.kind = FaultKind::Kill { node };
            if let Some(killed) = self.test(current, candidate) {
                *current = killed;
            }
        }
    }

    /// Converts the run to an interleaving with few steps, unless its faults describe it better.
    /// Without an interleaving, searches for a failing run with fewer messages.
    fn shorten_run(&mut self, mut current: Scenario) -> Scenario {
        let is_small = self.is_small(&current);
        if is_small {
            self.reduce(&mut current);
            current = self.without_seed(&current).unwrap_or(current);
        }
        let needs = self.failure.needs.clone();
        if let Some(listed) = self.as_interleaving(&current, Losses::Random) {
            let is_kept =
                is_small && needs == self.failure.needs && self.is_plainer(&current, &listed);
            return if is_kept { current } else { listed };
        }
        self.lacks_steps &= !is_small;
        if !self.constraints.policy.has_processes {
            current = self.with_assumed_links(&current).unwrap_or(current);
            while let Some(shorter) = self.with_another_seed(&current) {
                current = shorter;
            }
        }
        self.reduce(&mut current);
        current
    }

    fn is_small(&mut self, scenario: &Scenario) -> bool {
        let Some(run) = self.run(scenario, false) else { return false };
        let is_short = run.metrics.events <= SMALL_RUN_EVENTS || self.failure.is_liveness();
        scenario.interleaving.is_none() && scenario.faults.len() <= SMALL_RUN_FAULTS && is_short
    }

    /// Returns whether a scenario has at most one fault, and is not longer than its interleaving.
    fn is_plainer(&mut self, scenario: &Scenario, listed: &Scenario) -> bool {
        // Only listed steps still reach the bug after a harmless change of a timeout.
        let mut steps = listed.interleaving.iter().flat_map(|it| &it.steps);
        let needs_steps = self.may_be_test && steps.any(|it| it.action == StepAction::Fire);
        if scenario.faults.len() > 1 || needs_steps {
            return false;
        }
        self.failure.is_liveness()
            || scenario.seed == 0
                && self.count_deliveries(scenario) <= self.count_deliveries(listed)
    }

    /// Removes the faults that the failure does not need: first half of them at a time, then a
    /// quarter, and so on.
    fn remove_faults(&mut self, current: &mut Scenario) {
        let mut size = current.faults.len();
        while size > 1 {
            size = size.div_ceil(2);
            for start in (0..current.faults.len()).step_by(size).rev() {
                if self.should_stop() {
                    return;
                }
                let removed = start..start + size;
                let candidate = current.with_edited_faults(|it, _| !removed.contains(&it));
                if let Some(smaller) = self.test(current, candidate) {
                    *current = smaller;
                }
            }
        }
    }

    /// Removes a fault that only makes another one appear necessary. Reductions keep it, because
    /// they preserve the classes of fault.
    fn without_redundant_fault(&mut self, current: &Scenario) -> Option<Scenario> {
        if current.faults.len() < 2 || self.failure.needs.is_empty() {
            return None;
        }
        (0..current.faults.len()).find_map(|removed| {
            if self.should_stop() {
                return None;
            }
            let candidate = current.with(current.with_edited_faults(|it, _| it != removed)).ok()?;
            let run = self.run(&candidate, false)?;
            self.accepts_as_equivalent(&candidate, &run).then_some(candidate)
        })
    }

    /// Applies reductions until none of them preserves the failure.
    fn reduce(&mut self, current: &mut Scenario) {
        let limits = ReductionLimits {
            keeps_load: self.failure.is_metric(),
            keeps_recovery: self.failure.is_liveness(),
            changes_only_faults: self.constraints.policy.uses_only_timed_faults,
        };
        let mut has_changed = true;
        while has_changed {
            while let Some(smaller_cluster) = self.with_fewer_nodes(current) {
                *current = smaller_cluster;
            }
            has_changed = false;
            // Reductions that were rejected before a change are retried in the next pass.
            let mut index = 0;
            while let Some(candidate) = current.reduction(index, limits) {
                if self.should_stop() {
                    return;
                }
                match self.test(current, candidate) {
                    Some(smaller) => {
                        *current = smaller;
                        has_changed = true;
                    }
                    None => index += 1,
                }
            }
        }
    }

    /// Returns the scenario without one or two of its nodes, if the failure persists.
    fn with_fewer_nodes(&mut self, current: &Scenario) -> Option<Scenario> {
        // A metric depends on the number of nodes.
        if self.failure.is_metric() {
            return None;
        }
        // One node at a time would take quadratic time in a large cluster.
        let mut count = current.nodes / 2;
        while count as usize > NODES_MAX {
            let mut highest = (current.nodes - count..current.nodes).rev();
            let smaller =
                highest.try_fold(current.environment.clone(), |it, node| it.without_node(node));
            if let Some(smaller) = smaller.and_then(|it| self.test(current, it)) {
                return Some(smaller);
            }
            count /= 2;
        }
        // Try only the nodes with the highest IDs. If none of them can be removed, the others
        // rarely can.
        let highest = (0..current.nodes).rev().take(NODES_MAX);
        let smaller = highest.clone().find_map(|it| self.test(current, current.without_node(it)?));
        // A quorum bug can depend on whether the number of nodes is even.
        if smaller.is_some() || !(4..=5).contains(&current.nodes) {
            return smaller;
        }
        let mut pairs = highest.flat_map(|first| (0..first).rev().map(move |it| (first, it)));
        pairs.find_map(|(first, second)| {
            self.test(current, current.without_node(first)?.without_node(second)?)
        })
    }

    /// Returns the number of messages received before the violation.
    fn count_deliveries(&mut self, scenario: &Scenario) -> u64 {
        self.run_to_violation(scenario).metrics.counters.received
    }

    fn run_to_violation(&mut self, scenario: &Scenario) -> Run {
        self.runs += u64::from(!self.should_stop());
        let mut run = run_without_explanations(scenario, false);
        if let Some(detection) = self.violation_moment(&run) {
            // A checker can need later events to confirm a violation.
            let results = run.assertions.iter().filter(|it| it.subject == self.failure.property);
            let violation = results.filter_map(|it| it.violation.as_ref()).next();
            let moment = violation.map_or(detection, |it| it.since);
            self.runs += u64::from(!self.should_stop());
            let mut shortened = scenario.clone();
            shortened.environment.stop.events = moment.event;
            run = run_without_explanations(&shortened, false);
        }
        run
    }

    /// Returns whether the run budget is exhausted or the shrinker was stopped.
    const fn should_stop(&self) -> bool {
        self.is_stopped || self.runs >= self.runs_max
    }

    /// Returns the current scenario in the `candidate` environment, if that is valid, has not been
    /// tested before and reproduces the failure.
    fn test(&mut self, current: &Scenario, candidate: Environment) -> Option<Scenario> {
        // Reading a scenario can load its code.
        let candidate = Some(candidate).filter(|it| self.constraints.allow_upgrades(it))?;
        let scenario = current.with(candidate).ok()?;
        let is_new = self.tested.insert(digest(&scenario.text()).hash);
        (is_new && self.reproduces(&scenario)).then_some(scenario)
    }

    fn reproduces(&mut self, scenario: &Scenario) -> bool {
        let Some(run) = self.run(scenario, false) else { return false };
        let is_complete =
            self.constraints.allows_skipped_steps || run.interleaving.skipped.is_empty();
        is_complete && self.is_reproduced(scenario, &run)
    }

    /// Returns whether a run has the failure, and still needs its classes of fault.
    fn is_reproduced(&mut self, scenario: &Scenario, run: &Run) -> bool {
        !self.failure.is_late_in(run)
            && self.constraints.allow(scenario, run)
            && fails_for_same_reason(scenario, run, &self.failure)
            && self.passes_undisturbed(scenario, run)
    }

    /// Returns whether a candidate passes without its faults, or the original did not either.
    fn passes_undisturbed(&mut self, scenario: &Scenario, run: &Run) -> bool {
        self.undisturbed.as_mut().is_none_or(|condition| condition.passes(scenario, run))
    }

    /// Like [`Shrinker::is_reproduced`], for a candidate with the same steps as the current
    /// scenario. It is the same failure even if it needs fewer classes of fault, because the others
    /// only affected the timing.
    fn accepts_as_equivalent(&mut self, scenario: &Scenario, run: &Run) -> bool {
        let is_accepted = self.failure.occurs_in(run)
            && self.constraints.allow(scenario, run)
            && self.passes_undisturbed(scenario, run);
        if is_accepted {
            self.failure.needs = remaining_needs(scenario, run, &self.failure);
            self.is_stopped |= self.known.contains(&self.failure);
        }
        is_accepted
    }

    fn trace(&mut self, scenario: &Scenario) -> Option<Trace> {
        let mut traced = scenario.clone();
        traced.trace = TraceLevel::Messages;
        self.run(&traced, true)?.trace
    }

    fn run(&mut self, scenario: &Scenario, record: bool) -> Option<Run> {
        self.run_with(scenario, |scenario| run_without_explanations(scenario, record))
    }

    fn run_with(
        &mut self,
        scenario: &Scenario,
        execute: impl FnOnce(&Scenario) -> Run,
    ) -> Option<Run> {
        let run = self.may_run(scenario).then(|| execute(scenario))?;
        self.charge(self.constraints.policy.costs.of_whole(scenario, &run));
        Some(run)
    }

    /// Reports the progress, and returns whether the next run may have this scenario.
    fn may_run(&mut self, scenario: &Scenario) -> bool {
        self.is_stopped =
            self.is_stopped || self.work >= self.work_max || (self.progress)().is_break();
        !self.is_stopped && self.constraints.allow_upgrades(scenario)
    }

    /// Counts a run.
    const fn charge(&mut self, cost: u64) {
        self.runs += 1;
        self.work = self.work.saturating_add(cost);
    }

    /// Returns the moment of the violation or panic, or `None` if no event caused the failure.
    fn violation_moment(&self, run: &Run) -> Option<Moment> {
        if let Some(panicked) = &run.panicked {
            return Some(panicked.at);
        }
        let results = run.assertions.iter();
        let mut matching = results.filter(|result| result.subject == self.failure.property);
        matching.find_map(|result| result.violating_event())
    }

    /// Moves the stop time to just after the violation, rounded up to two significant digits.
    /// Returns `None` if no event caused the failure.
    fn stop_after_violation(&mut self, current: &Scenario) -> Option<Scenario> {
        let run = self.run(current, false)?;
        let nanos = self.violation_moment(&run)?.at.as_nanos() + 1;
        let unit = 10_u64.pow(nanos.ilog10().saturating_sub(1));
        let mut candidate = current.environment.clone();
        candidate.stop.at = SimDuration::from_nanos(nanos.next_multiple_of(unit));
        self.test(current, candidate)
    }

    /// Resets the seed to its default, if the failure persists.
    fn without_seed(&mut self, current: &Scenario) -> Option<Scenario> {
        current.edited(|it| it.seed = 0).ok().filter(|it| self.reproduces(it))
    }

    /// Restores the limits of the original scenario. A run that stopped at its violation would
    /// leave a corrected protocol no time to decide the assertion. A runaway execution keeps its
    /// event limit, unless its violation ends it.
    fn with_full_duration(
        &self,
        current: &Scenario,
        duration: Option<SimDuration>,
        is_runaway: bool,
    ) -> Option<Scenario> {
        // A deadline counts from the end of the faults, for which a search extends the run.
        let duration = duration.filter(|_| !self.failure.is_liveness()).unwrap_or(self.duration);
        let StopConditions { at: end, when, memory, .. } = current.stop;
        // The steps of an interleaving can take longer than the original run.
        let is_late = current.interleaving.is_some() && end.saturating_mul(2) > duration;
        let is_late = is_late && !self.failure.is_liveness();
        let at = if is_late { end.saturating_add(duration) } else { duration.max(end) };
        let default = StopConditions::default_for(current.protocol.nodes);
        let full =
            current.edited(|it| it.stop = StopConditions { at, when, memory, ..default }).ok()?;
        let mut limited = full.clone();
        if is_runaway {
            limited.environment.stop.events = current.stop.events;
        }
        let run = run_without_explanations(&limited, false);
        let result = if run.stop_reason == StopReason::Events { limited } else { full };
        self.failure.occurs_in(&run).then_some(result)
    }
}
