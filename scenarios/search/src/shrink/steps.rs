//! Shrinks a failure as an interleaving, which lists every delivery, timer firing and crash.
//!
//! Many events of a run only suppress others. For example, a leader's heartbeats postpone the next
//! election. As long as timers fire by themselves, removing such an event changes the rest of the
//! run. In an interleaving, every step that the failure does not need can be removed. Scott et al.
//! (2016) control the timers of real systems in the same way.

use std::collections::{BTreeMap, BTreeSet};

use engine::sim::{Interleaving, InterleavingStep, StepAction, StepOrigin, recorded_steps};
use engine::trace::{Trace, TraceEventKind};
use format::{NodeSet, Scenario, steps_without_node};
use kernel::driver::LinkEvent;
use kernel::time::{SimDuration, SimTime};
use run::Run;

use super::edits::{
    bypass_timer, fire_instead, independent_pairs, remove_crash, remove_duplicate,
    replace_exact_choices,
};
use super::losses::{Losses, without_random_loss};
use super::requests::expand_workload;
use super::{NODES_MAX, Shrinker};
use crate::fault_class::remaining_needs;
use crate::steps::{record, run_without_explanations, with_taken_steps, written};

/// The stop time of a run that ends with its last step.
const UNLIMITED: SimDuration = SimDuration::from_secs(1_000_000_000);
/// Maximum number of steps of a run that is converted.
const STEPS_MAX: usize = 20_000;
/// Maximum number of steps for which pairs of them are removed.
const PAIRS_MAX: usize = 40;
/// Maximum number of timers that are tried in place of a restart.
const TIMERS_MAX: usize = 8;
/// Maximum number of steps, if the policy limits them.
const LIMITED_STEPS_MAX: usize = 100;

/// A failing run, and the steps that repeat it.
pub(super) struct Listed {
    /// The scenario without the faults that the steps replace.
    pub(super) scenario: Scenario,
    pub(super) steps: Vec<InterleavingStep>,
    trace: Trace,
    /// The event of the last step.
    until: u64,
}

/// The condition under which a candidate has the same failure.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Test {
    /// It still needs the same classes of fault.
    SameNeeds,
    /// It may need fewer, because only faults were removed.
    Equivalent,
}

pub(super) fn is_timed(steps: &[InterleavingStep]) -> bool {
    steps.iter().any(|it| it.at.is_some())
}

/// Returns the number of crashes without a restart. A restart can also end the crash of a fault.
fn permanent_crashes(steps: &[InterleavingStep]) -> usize {
    let mut crashes: BTreeMap<_, usize> = BTreeMap::new();
    for step in steps {
        let count = crashes.entry(step.node).or_default();
        if step.action == StepAction::Restart {
            *count = count.saturating_sub(1);
        }
        *count += usize::from(step.crashes());
    }
    crashes.values().sum()
}

/// Returns the measure that each accepted candidate lowers.
pub(super) fn size(Listed { scenario, steps, .. }: &Listed) -> impl Ord + use<> {
    let count = |has: fn(&InterleavingStep) -> bool| steps.iter().filter(|it| has(it)).count();
    let crashes = count(InterleavingStep::crashes);
    let options = count(|it| it.crash_after.is_some())
        + count(|it| !it.choices.is_empty())
        + count(|it| it.choices.iter().any(|it| it.is_exact()));
    let has_links = !scenario.links.is_assumed();
    (
        scenario.nodes,
        has_links,
        steps.len() + crashes,
        is_timed(steps),
        options,
        scenario.workload.len(),
    )
}

/// Returns the scenarios whose steps repeat the `trace` of `original` up to the event `until`. The
/// first has one workload entry per request, which can change the payloads. The second keeps the
/// workload, whose closed loops can number their requests differently.
pub fn as_interleavings(
    original: &Scenario,
    trace: &Trace,
    until: u64,
) -> impl Iterator<Item = Scenario> {
    let stays = |position: usize| original.faults.get(position).is_some_and(|it| it.has_no_steps());
    let steps = recorded_steps(trace, until, &|it| stays(it.index()));
    let expanded = expand_workload(original, trace, until);
    expanded.into_iter().chain([original.environment.clone()]).filter_map(move |environment| {
        let mut environment = environment.with_edited_faults(|position, _| stays(position));
        environment.interleaving = None;
        let mut scenario = original.with(environment).ok()?;
        scenario.environment.interleaving =
            Some(Interleaving { steps: steps.clone(), ..Interleaving::default() });
        Some(scenario)
    })
}

impl Shrinker<'_> {
    /// Returns the scenario with a short interleaving, or `None` if that loses the failure.
    pub(super) fn as_interleaving(
        &mut self,
        current: &Scenario,
        losses: Losses,
    ) -> Option<Scenario> {
        let policy = self.constraints.policy;
        if !self.constraints.allows_interleaving
            || policy.uses_only_timed_faults
            || self.failure.is_metric()
        {
            return None;
        }
        let needs = self.failure.needs.clone();
        let listed = self.convert(current, losses).and_then(|mut listed| {
            self.walk_instead(&mut listed);
            self.reduce_steps(&mut listed, usize::MAX);
            self.try_walks(&mut listed);
            let is_too_long = policy.limits_steps && listed.steps.len() > LIMITED_STEPS_MAX;
            (!is_too_long).then(|| self.write(listed))?
        });
        match listed {
            Some(_) => self.constraints.allows_skipped_steps = false,
            None => self.failure.needs = needs,
        }
        // An interleaving has other deadlines, so it cannot show that an obligation is merely late.
        let is_expected = policy.limits_steps || self.failure.is_liveness();
        self.lacks_steps = listed.is_none() && (!is_expected || current.interleaving.is_some());
        listed
    }

    /// Repeats a run as an interleaving.
    fn convert(&mut self, current: &Scenario, losses: Losses) -> Option<Listed> {
        let mut original = current.clone();
        // The later restarts show which crashes are temporary.
        original.environment.stop.at = original.stop.at.max(self.duration);
        let run = record(&original);
        let mut until = self.last_relevant_event(&run)?;
        if losses == Losses::Listed {
            let (lossless, last_loss) = without_random_loss(&original, &run)?;
            original = lossless;
            until = until.max(last_loss);
        }
        let is_program = self.constraints.policy.has_processes;
        let steps_max = if is_program { LIMITED_STEPS_MAX } else { STEPS_MAX };
        as_interleavings(&original, run.trace.as_ref()?, until).find_map(|mut scenario| {
            let interleaving =
                scenario.environment.interleaving.take_if(|it| it.steps.len() <= steps_max)?;
            self.replay(scenario, interleaving.steps, Test::Equivalent)
        })
    }

    /// Returns the violating event. For a missed deadline, returns the last event before the calm
    /// period in which it was missed.
    pub(super) fn last_relevant_event(&self, run: &Run) -> Option<u64> {
        if !self.failure.is_liveness() {
            return Some(self.violation_moment(run)?.event);
        }
        let results = run.assertions.iter().filter(|it| it.subject == self.failure.property);
        let wait = results.filter_map(|it| it.violation.as_ref()?.wait.as_deref()).next()?;
        let calm = wait.deadline.map_or(wait.start.at, |it| it.calm_since.max(wait.start.at));
        let events = &run.trace.as_ref()?.events;
        let earlier = events.iter().take_while(|it| it.at <= calm).last();
        Some(run.interleaving.last_event.or(earlier.map(|it| it.id)).unwrap_or(0))
    }

    /// Runs some steps. If the failure recurs, returns the steps that the run has really taken.
    pub(super) fn replay(
        &mut self,
        mut scenario: Scenario,
        steps: Vec<InterleavingStep>,
        test: Test,
    ) -> Option<Listed> {
        if self.should_stop() {
            return None;
        }
        let keeps_times = is_timed(&steps);
        let interleaving = self.interleaving(steps);
        let ends_run = interleaving.ends_run;
        if ends_run {
            scenario.environment.stop.at = UNLIMITED;
        }
        scenario.environment.interleaving = Some(interleaving);
        let run = self.run_with(&scenario, record)?;
        let is_accepted = match test {
            Test::SameNeeds => self.is_reproduced(&scenario, &run),
            Test::Equivalent => self.accepts_as_equivalent(&scenario, &run),
        };
        if !is_accepted || !ends_run && run.interleaving.last_event.is_none() {
            return None;
        }
        let until = self.last_relevant_event(&run)?;
        let trace = run.trace?;
        let mut steps = recorded_steps(&trace, until, &|it| it.index() < scenario.faults.len());
        if !keeps_times {
            steps.iter_mut().for_each(|it| it.at = None);
        }
        scenario.environment.interleaving = None;
        Some(Listed { scenario, steps, trace, until })
    }

    /// Returns the interleaving of some steps.
    fn interleaving(&self, steps: Vec<InterleavingStep>) -> Interleaving {
        // A missed deadline must remain after the last step, when the network is fair again.
        Interleaving { steps, ends_run: !self.failure.is_liveness(), ..Interleaving::default() }
    }

    /// Replaces `listed` with a candidate that has the failure and is smaller. Returns whether it
    /// did. The candidate keeps the scenario, unless it has its own.
    fn try_candidate(
        &mut self,
        listed: &mut Listed,
        (scenario, steps): (Option<&Scenario>, Vec<InterleavingStep>),
        test: Test,
    ) -> bool {
        let scenario = scenario.unwrap_or(&listed.scenario);
        if self.should_stop()
            || permanent_crashes(&steps) > permanent_crashes(&listed.steps)
            || !self.may_fail((scenario, self.interleaving(steps.clone())))
        {
            return false;
        }
        let scenario = scenario.clone();
        let needs = self.failure.needs.clone();
        let current = size(listed);
        let result = self.replay(scenario, steps, test);
        let Some(smaller) = result.filter(|it| size(it) < current) else {
            self.failure.needs = needs;
            return false;
        };
        *listed = smaller;
        true
    }

    fn try_edit(
        &mut self,
        listed: &mut Listed,
        test: Test,
        edit: impl FnOnce(&mut Vec<InterleavingStep>),
    ) -> bool {
        let mut steps = listed.steps.clone();
        edit(&mut steps);
        steps != listed.steps && self.try_candidate(listed, (None, steps), test)
    }

    fn try_without(&mut self, listed: &mut Listed, removed: impl Fn(usize) -> bool) -> bool {
        self.try_edit(listed, Test::SameNeeds, |steps| {
            let mut positions = 0..;
            steps.retain(|_| !positions.next().is_some_and(&removed));
        })
    }

    /// Applies all reductions until none of them preserves the failure. The cheap ones come first, and
    /// the others follow only if those leave at most `steps_max` steps.
    pub(super) fn reduce_steps(&mut self, listed: &mut Listed, steps_max: usize) {
        loop {
            self.simplify(listed);
            // Each of these also runs if an earlier one has succeeded.
            let has_changed = self.remove_faulty_steps(listed)
                | self.remove_groups(listed)
                | self.remove_ranges(listed)
                | self.remove_requests(listed);
            if !has_changed && listed.steps.len() > steps_max {
                return;
            }
            let has_changed = has_changed
                || self.remove_node(listed)
                || self.remove_pair(listed)
                || self.remove_retry(listed)
                || self.replace_restart(listed)
                || self.bypass_forwarding(listed)
                || self.remove_options(listed);
            if !has_changed {
                return;
            }
        }
    }

    /// Removes the frames of links, the times and the exact choices, which takes one run each.
    pub(super) fn simplify(&mut self, listed: &mut Listed) {
        self.assume_links(listed);
        self.try_edit(listed, Test::SameNeeds, |all| all.iter_mut().for_each(|it| it.at = None));
        self.try_edit(listed, Test::SameNeeds, |all| all.retain(|it| !it.is_plain_loopback()));
        self.try_edit(listed, Test::SameNeeds, |all| {
            all.iter_mut().for_each(|it| replace_exact_choices(it, 0))
        });
    }

    /// Removes the drops, the duplicates and the crashes that only shifted the timing.
    fn remove_faulty_steps(&mut self, listed: &mut Listed) -> bool {
        let mut has_changed = self.try_edit(listed, Test::Equivalent, |steps| {
            steps.retain(|it| !matches!(it.action, StepAction::Drop(_)));
        });
        has_changed |= self.try_edit(listed, Test::Equivalent, |steps| {
            steps.retain(|it| !matches!(it.action, StepAction::Duplicate(_)));
        });
        for position in (0..listed.steps.len()).rev() {
            let remove = match listed.steps.get(position) {
                Some(step) if step.crashes() => remove_crash,
                Some(InterleavingStep { action: StepAction::Duplicate(_), .. }) => remove_duplicate,
                _ => continue,
            };
            has_changed |= self.try_edit(listed, Test::Equivalent, |steps| remove(steps, position));
        }
        has_changed
    }

    /// Replaces a restart with a timer. A restart may only make the node send a periodic message.
    fn replace_restart(&mut self, listed: &mut Listed) -> bool {
        let trace = &listed.trace;
        let timers = trace.events.iter().filter_map(|event| match event.kind {
            TraceEventKind::Arm(text, _) => Some((event.node, trace.string(text).to_owned())),
            _ => None,
        });
        let timers = BTreeSet::from_iter(timers);
        (0..listed.steps.len()).rev().any(|position| {
            let InterleavingStep { action, node, .. } = listed.steps[position];
            let own = timers.iter().filter(|it| it.0 == node && action == StepAction::Restart);
            own.take(TIMERS_MAX).any(|(_, text)| {
                self.try_edit(listed, Test::Equivalent, |steps| fire_instead(steps, position, text))
            })
        })
    }

    /// Removes all steps of one node, or all its steps of one kind from one sender.
    fn remove_groups(&mut self, listed: &mut Listed) -> bool {
        let groups_of = |step: &InterleavingStep| {
            let kind = step.origin.map_or("", |it| it.kind);
            [(step.node, None), (step.node, Some((step.sender(), kind)))]
        };
        let mut sizes: BTreeMap<_, usize> = BTreeMap::new();
        for group in listed.steps.iter().flat_map(groups_of) {
            *sizes.entry(group).or_default() += 1;
        }
        let mut groups = Vec::from_iter(sizes.into_iter().filter(|(_, size)| *size > 1));
        groups.sort_by_key(|(_, size)| std::cmp::Reverse(*size));
        let mut has_changed = false;
        for (group, _) in groups {
            has_changed |= self.try_edit(listed, Test::SameNeeds, |steps| {
                steps.retain(|it| !groups_of(it).contains(&group));
            });
        }
        has_changed
    }

    /// Removes half of the steps at a time, then a quarter, and so on.
    fn remove_ranges(&mut self, listed: &mut Listed) -> bool {
        let mut has_changed = false;
        let mut length = listed.steps.len().div_ceil(2);
        while length > 0 {
            // Start at the end, because late steps have the fewest steps that depend on them.
            let mut end = listed.steps.len();
            while end > 0 && !self.should_stop() {
                let removed = end.saturating_sub(length)..end;
                has_changed |= self.try_without(listed, |it| removed.contains(&it));
                end = removed.start.min(listed.steps.len());
            }
            length /= 2;
        }
        has_changed
    }

    fn remove_pair(&mut self, listed: &mut Listed) -> bool {
        if listed.steps.len() > PAIRS_MAX {
            return false;
        }
        let pairs = independent_pairs(&listed.steps);
        let empty = self.interleaving(Vec::new());
        let mut next = 0;
        loop {
            let candidate = |position: usize| {
                let mut steps = listed.steps.clone();
                pairs[position].iter().for_each(|removed| _ = steps.remove(*removed));
                (&listed.scenario, Interleaving { steps, ..empty.clone() })
            };
            let Some(position) = self.first_failing(next..pairs.len(), &candidate) else {
                return false;
            };
            if self.try_without(listed, |step| pairs[position].contains(&step)) {
                return true;
            }
            next = position + 1;
        }
    }

    /// Removes a timer's step, so that the messages of an earlier attempt take the place of its own.
    fn remove_retry(&mut self, listed: &mut Listed) -> bool {
        (0..listed.steps.len()).rev().any(|position| {
            self.try_edit(listed, Test::SameNeeds, |steps| bypass_timer(steps, position))
        })
    }

    /// Reduces the workload to the requests of the steps.
    fn remove_requests(&mut self, listed: &mut Listed) -> bool {
        let expanded = expand_workload(&listed.scenario, &listed.trace, listed.until);
        let Some(Ok(scenario)) = expanded.map(|it| listed.scenario.with(it)) else { return false };
        self.try_candidate(listed, (Some(&scenario), listed.steps.clone()), Test::SameNeeds)
    }

    /// Removes a node. A smaller cluster has a smaller quorum, so a failure that needs a minority
    /// may have to lose one more step.
    fn remove_node(&mut self, listed: &mut Listed) -> bool {
        for node in (0..listed.scenario.nodes).rev().take(NODES_MAX) {
            let Some(smaller) = listed.scenario.without_node(node) else { continue };
            let Ok(scenario) = listed.scenario.with(smaller) else { continue };
            let steps = steps_without_node(&listed.steps, node);
            let further = if steps.len() <= PAIRS_MAX { steps.len() } else { 0 };
            for removed in [None].into_iter().chain((0..further).rev().map(Some)) {
                let mut steps = steps.clone();
                removed.map(|it| steps.remove(it));
                if self.try_candidate(listed, (Some(&scenario), steps), Test::SameNeeds) {
                    return true;
                }
            }
        }
        false
    }

    /// Issues a request at the node to which its first step only forwards it.
    fn bypass_forwarding(&mut self, listed: &mut Listed) -> bool {
        (0..listed.steps.len()).any(|position| {
            let candidate = redirect_request(listed, position);
            candidate.is_some_and(|(scenario, steps)| {
                self.try_candidate(listed, (Some(&scenario), steps), Test::SameNeeds)
            })
        })
    }

    /// Resets random choices, and moves each crash out of the step that it interrupts.
    fn remove_options(&mut self, listed: &mut Listed) -> bool {
        let mut has_changed = false;
        for position in (0..listed.steps.len()).rev() {
            has_changed |= self.try_edit(listed, Test::SameNeeds, |steps| {
                steps.get_mut(position).into_iter().for_each(|it| it.choices.clear());
            });
            for option in [0, 1] {
                has_changed |= self.try_edit(listed, Test::SameNeeds, |steps| {
                    steps
                        .get_mut(position)
                        .into_iter()
                        .for_each(|it| replace_exact_choices(it, option));
                });
            }
            has_changed |= self.try_edit(listed, Test::SameNeeds, |steps| {
                if let Some(step) = steps.get_mut(position).filter(|it| it.crash_after.is_some()) {
                    step.crash_after = None;
                    let crash = InterleavingStep::new(StepAction::Crash, step.node);
                    let at = step.at;
                    steps.insert(position + 1, InterleavingStep { at, ..crash });
                }
            });
        }
        has_changed
    }

    /// Replaces the link layer with its guarantee, and its frames with the protocol's messages.
    fn assume_links(&mut self, listed: &mut Listed) {
        if let Some(guarantee) = listed.scenario.assumable_guarantee()
            && let Ok(scenario) = listed.scenario.edited(|it| it.assume_links(guarantee))
        {
            self.try_candidate(listed, (Some(&scenario), without_frames(listed)), Test::SameNeeds);
        }
    }

    /// Returns the scenario file of the steps, with round times and without digests if possible.
    /// It spends a few runs even if the shrinker has stopped, because its work would be lost.
    pub(super) fn write(
        &mut self,
        Listed { mut scenario, steps, trace, .. }: Listed,
    ) -> Option<Scenario> {
        let exact = written(steps, true);
        let mut plain = exact.clone();
        plain.iter_mut().for_each(|it| it.digest = None);
        let rounded = |steps: &[InterleavingStep], unit: u64| {
            let round =
                |at: SimDuration| SimDuration::from_nanos(at.as_nanos().next_multiple_of(unit));
            Vec::from_iter(
                steps.iter().map(|it| InterleavingStep { at: it.at.map(round), ..it.clone() }),
            )
        };
        if !self.failure.is_liveness() {
            let end = trace.events.last().map_or(SimTime::ZERO, |it| it.at).as_nanos();
            scenario.environment.stop.at =
                SimDuration::from_nanos((end + 1).next_multiple_of(100_000_000));
        }
        let may_skip_restarts = !scenario.faults.is_empty() && !is_timed(&exact);
        let units = [1_000_000, 1_000, 1];
        let candidates = [plain, exact].map(|steps| units.map(|unit| rounded(&steps, unit)));
        candidates.into_iter().flatten().find_map(|steps| {
            let interleaving = Interleaving { steps, ..Interleaving::default() };
            let parsed = scenario.edited(|it| it.interleaving = Some(interleaving)).ok()?;
            // A fault that stays can restart a node before the step that would.
            let parsed = if may_skip_restarts {
                with_taken_steps(&parsed, &self.failure).unwrap_or(parsed)
            } else {
                parsed
            };
            self.runs += 1;
            let run = run_without_explanations(&parsed, false);
            let is_exact = run.interleaving.skipped.is_empty() && self.failure.occurs_in(&run);
            if is_exact {
                // This run continues after its steps, so it can need fewer classes of fault. Every
                // later reduction would otherwise be rejected.
                self.failure.needs = remaining_needs(&parsed, &run, &self.failure);
            }
            is_exact.then_some(parsed)
        })
    }
}

/// If the step at `position` receives a message that a request has caused, returns the scenario and
/// the steps in which that step is the request.
fn redirect_request(listed: &Listed, position: usize) -> Option<(Scenario, Vec<InterleavingStep>)> {
    let delivery = listed.steps.get(position).filter(|it| it.sender().is_some())?;
    let parent = delivery.origin?.parent;
    let job = listed.trace.requests.get(&parent)?.job as usize;
    let request =
        listed.steps.iter().position(|it| it.origin.is_some_and(|it| it.event == parent))?;
    let receiver = NodeSet::One(delivery.node.0);
    let scenario = listed.scenario.edited(|it| it.workload[job].node = receiver).ok()?;
    let mut steps = listed.steps.clone();
    steps[position].action = StepAction::Request;
    steps[position].text.clone_from(&listed.steps[request].text);
    steps[position].digest = None;
    steps.remove(request);
    Some((scenario, steps))
}

/// Returns the steps of the protocol above the link: one for each message that the link passed on.
fn without_frames(listed: &Listed) -> Vec<InterleavingStep> {
    let mut received: BTreeMap<u64, Vec<_>> = BTreeMap::new();
    let mut timeouts = BTreeSet::new();
    for (input, _, event) in &listed.trace.link_events {
        match event {
            LinkEvent::Received(from, message) => {
                received.entry(*input).or_default().push((*from, message))
            }
            LinkEvent::Timeout => _ = timeouts.insert(*input),
            _ => (),
        }
    }
    let mut steps = Vec::new();
    for step in &listed.steps {
        let event = step.origin.map_or(0, |it| it.event);
        let is_links = step.sender().is_some() || timeouts.contains(&event);
        if !is_links {
            steps.push(step.clone());
            continue;
        }
        let messages = received.remove(&event).unwrap_or_default();
        if messages.is_empty() && step.crashes() {
            let crash = InterleavingStep::new(StepAction::Crash, step.node);
            steps.push(InterleavingStep { at: step.at, ..crash });
        }
        steps.extend(messages.into_iter().map(|(from, message)| InterleavingStep {
            action: StepAction::Deliver(from),
            text: message.text.clone(),
            digest: None,
            // The frame may have been a retransmission, so only the text identifies the message.
            origin: Some(StepOrigin {
                event,
                parent: u64::MAX,
                kind: message.digest.kind,
                hash: None,
            }),
            ..step.clone()
        }));
    }
    steps
}
