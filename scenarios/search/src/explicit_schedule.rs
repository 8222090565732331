//! Shrinks failures using an explicit schedule of message deliveries and timer firings, which does
//! not depend on randomness.
//!
//! Many events in a run only suppress other events. For example, a leader's heartbeats postpone the
//! next election. As long as timers fire automatically, removing such an event changes the rest of
//! the run, so few events can be removed. Once every timer firing is scheduled explicitly, all
//! events that the failure does not need can be removed. Scott et al. (2016) control the timers of
//! real systems in the same way.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{Trace, TraceEvent, TraceEventKind};
use format::{
    FaultDefinition, FaultDuration, NodeSet, RonValue, Scenario, TraceLevel as Level, TriggerEvent,
    TriggerSpec,
};
use kernel::id::NodeId;
use kernel::time::SimDuration;

use super::generate::crash;
use super::requests::{expand_workload, redirect_request};
use super::schedule::{EditedSchedule, RunSchedule};
use super::shrink::Shrinker;

/// Maximum number of steps in an explicit schedule.
const STEPS_MAX: usize = 20_000;

/// The run budget of the first attempt to shrink a schedule.
const FIRST_ATTEMPT_RUNS: u64 = 600;

/// Maximum number of steps that may remain after the first attempt. A longer schedule is abandoned.
const FIRST_ATTEMPT_STEPS_MAX: usize = 400;

/// Maximum length of a schedule, in steps, for which the shrinker tries to remove pairs of steps.
const PAIRS_MAX: usize = 24;

/// Maximum length of a schedule, in steps, for which the shrinker tries to replace deliveries with
/// alternative events.
const REPLACEMENT_STEPS_MAX: usize = 48;

/// Maximum length of a list of deliveries, if the constraints limit it.
const LISTED_DELIVERIES_MAX: u64 = 40;

/// The way in which an explicit schedule repeats a crash that interrupted a step.
#[derive(Clone, Copy, PartialEq)]
enum CrashPoint {
    AfterStep,
    BeforeStep,
    /// After the same message, if the step had sent one.
    AfterSend,
}

impl Shrinker<'_> {
    /// Runs a scenario and returns three things: the schedule up to the violation, the trace, and
    /// the number of the violating event.
    ///
    /// Returns `None` if the schedule is too long or no event caused the failure, as in a liveness
    /// violation. Such failures are excluded because an explicit schedule could reproduce them
    /// trivially, by delivering no messages.
    fn record_schedule(&mut self, scenario: &mut Scenario) -> Option<(RunSchedule, Trace, u64)> {
        scenario.trace = Level::Full;
        let run = self.run(scenario, true)?;
        let until = self.violation_moment(&run)?.event;
        let trace = run.trace?;
        let schedule = RunSchedule::from_trace(&trace, until);
        (schedule.len() <= STEPS_MAX).then_some((schedule, trace, until))
    }

    /// Lists all deliveries before the violation in `network.deliver`. Returns `None` if the
    /// failure disappears.
    ///
    /// If `with_times` is false, the entries have no delivery times, so the messages use the
    /// network's latency.
    fn with_explicit_deliveries(&mut self, tree: &RonValue, with_times: bool) -> Option<RonValue> {
        let mut scenario = self.loader.read(tree)?;
        let (schedule, ..) = self.record_schedule(&mut scenario)?;
        let mut messages = schedule.without_steps(&BTreeSet::new(), 1).messages;
        for message in &mut messages {
            if !with_times {
                message.at = None;
            }
        }
        let messages = RonValue::texts(&messages);
        let mut tree = scenario.tree();
        let network = tree.field_mut("network")?;
        let field_names = ["latency", "between", "fifo"];
        let kept = field_names.map(|name| Some((name, network.field_mut(name)?.clone())));
        let kept = kept.into_iter().flatten();
        *network.expand_default() =
            RonValue::Struct(String::new(), kept.chain([("deliver", messages)]).collect());
        tree.set("trace", RonValue::Leaf("Off".to_owned()));
        self.test_equivalent(&tree)
    }

    /// Lists the deliveries explicitly, if that preserves the failure, and then reduces the
    /// scenario.
    pub(super) fn reduce_deliveries(&mut self, tree: &mut RonValue) {
        // Explicit times can fail to reproduce a run with pauses, because the trace records when a
        // paused node received a message, not when the message arrived. In that case, reduce
        // without times, which may remove the pauses, and then try with times again.
        let original = tree.clone();
        for with_times in [true, false, true] {
            if let Some(explicit) = self.with_explicit_deliveries(tree, with_times) {
                *tree = explicit;
                // A partition would otherwise remain, and replace the list.
                while self.remove_fault_by_content(tree) {}
                self.reduce(tree);
                while self.remove_fault_by_content(tree) {
                    self.reduce(tree);
                }
                if with_times {
                    break;
                }
            }
        }
        if self.is_too_long_to_list(tree) {
            *tree = original;
            self.backtrack();
        }
    }

    pub(super) fn is_too_long_to_list(&mut self, tree: &RonValue) -> bool {
        self.constraints.policy.limits_delivery_lists
            && self.count_deliveries(tree) > Some(LISTED_DELIVERIES_MAX)
    }

    /// Converts the run to an explicit schedule and reduces it. Keeps the result and returns `true`
    /// if it has fewer deliveries.
    ///
    /// Skips runs with fewer than `min_steps` steps. Uses the first factor in `stretches` that
    /// preserves the failure.
    pub(super) fn reduce_schedule(
        &mut self,
        tree: &mut RonValue,
        min_steps: usize,
        stretches: &[u64],
    ) -> bool {
        let Some(mut explicit) = self.with_explicit_schedule(tree, min_steps, stretches) else {
            return false;
        };
        // If the first attempt removes little, the steps depend on each other, and thousands of
        // further runs would not help.
        self.with_budget(FIRST_ATTEMPT_RUNS, |shrinker| shrinker.remove_steps(&mut explicit));
        if self.schedule_of(&explicit).is_some_and(|it| it.len() > FIRST_ATTEMPT_STEPS_MAX) {
            self.backtrack();
            return false;
        }
        self.remove_steps(&mut explicit);
        loop {
            while self.remove_fault_by_content(&mut explicit) {}
            self.reduce(&mut explicit);
            if !self.remove_fault_by_content(&mut explicit)
                && !self.remove_steps(&mut explicit)
                && !self.replace_deliveries(&mut explicit)
                && !self.bypass_forwarding(&mut explicit)
                && self.shrink_quorum(&mut explicit).is_none()
            {
                break;
            }
        }
        if self.is_too_long_to_list(&explicit) {
            self.backtrack();
            return false;
        }
        self.keep_if_smaller(tree, explicit)
    }

    /// Returns the scenario with explicit times for all deliveries, timers, requests and crashes.
    ///
    /// Returns `None` if timers must not fire late, or if the failure disappears.
    pub(super) fn with_explicit_schedule(
        &mut self,
        tree: &RonValue,
        min_steps: usize,
        stretches: &[u64],
    ) -> Option<RonValue> {
        if !self.constraints.allows_late_timers {
            return None;
        }
        let mut scenario = self.loader.read(tree)?;
        let (schedule, trace, until) = self.record_schedule(&mut scenario)?;
        if schedule.len() < min_steps {
            return None;
        }
        let events = trace.events.iter();
        let events: Vec<&TraceEvent> = events.take_while(|event| event.id <= until).collect();
        for &stretch in stretches {
            for crash in [
                Some(CrashPoint::AfterStep),
                Some(CrashPoint::BeforeStep),
                Some(CrashPoint::AfterSend),
                None,
            ] {
                let mut tree = scenario.tree();
                let explicit = schedule.without_steps(&BTreeSet::new(), stretch);
                apply_schedule(&mut tree, explicit);
                // The last attempt (`crash` is `None`) keeps the original faults. If `stretch` is
                // 1, it also keeps the original workload.
                if stretch > 1 || crash.is_some() {
                    let Some(workload) = expand_workload(&scenario, &trace, until, stretch) else {
                        continue;
                    };
                    tree.set("workload", workload);
                }
                if let Some(point) = crash {
                    let fault_list = explicit_faults(&scenario, &events, point);
                    tree.set("faults", fault_list);
                }
                if let Some(faults) = tree.field_mut("faults") {
                    stretch_times(faults, stretch);
                }
                if let Some(stop) = tree.field_mut("stop") {
                    stretch_times(stop, stretch);
                }
                tree.set("trace", RonValue::Leaf("Off".to_owned()));
                if let Some(explicit) = self.test_equivalent(&tree) {
                    return Some(explicit);
                }
            }
        }
        None
    }

    /// Replaces deliveries with alternative events and then removes steps. Keeps the result and
    /// returns `true` if it has fewer deliveries.
    fn replace_deliveries(&mut self, tree: &mut RonValue) -> bool {
        let mut other = tree.clone();
        let Some(mut schedule) = self.schedule_of(tree) else {
            return false;
        };
        let mut index = 0;
        while schedule.len() <= REPLACEMENT_STEPS_MAX
            && let Some(change) = schedule.replacements().get(index)
        {
            let edited = schedule.with_replacement(change);
            index = match self.try_schedule(&mut other, &mut schedule, edited) {
                true => 0,
                false => index + 1,
            };
        }
        self.remove_steps(&mut other);
        self.keep_if_smaller(tree, other)
    }

    /// Eliminates a message that only forwards a request, by issuing the request directly at the
    /// message's receiver. Returns whether a message was eliminated.
    fn bypass_forwarding(&mut self, tree: &mut RonValue) -> bool {
        let Some(schedule) = self.schedule_of(tree).filter(|it| it.len() <= REPLACEMENT_STEPS_MAX)
        else {
            return false;
        };
        let mut timed = tree.clone();
        let edited = schedule.without_steps(&BTreeSet::new(), 1);
        let messages = edited.messages.clone();
        let jobs = edited.requests.len();
        apply_schedule(&mut timed, edited);
        let all = (0..messages.len()).flat_map(|message| (0..jobs).map(move |job| (message, job)));
        for other in
            all.rev().filter_map(|(message, job)| redirect_request(&timed, &messages, message, job))
        {
            if !self.should_stop()
                && let Some(other) = self.test_candidate(&other)
            {
                *tree = other;
                return true;
            }
        }
        false
    }

    /// Removes a node together with one step. A smaller cluster has a smaller quorum, so a failure
    /// that needs a minority disappears unless the minority shrinks too. Returns `None` if no such
    /// pair can be removed.
    fn shrink_quorum(&mut self, tree: &mut RonValue) -> Option<()> {
        let schedule = self.schedule_of(tree).filter(|it| it.len() <= PAIRS_MAX)?;
        *tree = (0..schedule.len()).rev().find_map(|step| {
            let mut shorter = tree.clone();
            apply_schedule(&mut shorter, schedule.without_steps(&BTreeSet::from([step]), 1));
            (!self.should_stop()).then(|| self.with_fewer_nodes(&shorter)).flatten()
        })?;
        Some(())
    }

    /// Replaces `tree` with `other` if `other` has fewer deliveries. Returns whether it did.
    fn keep_if_smaller(&mut self, tree: &mut RonValue, other: RonValue) -> bool {
        let is_better = self.count_deliveries(&other) < self.count_deliveries(tree);
        match is_better {
            true => *tree = other,
            false => self.backtrack(),
        }
        is_better
    }

    /// Removes steps until no more can be removed. Returns whether any were removed.
    fn remove_steps(&mut self, tree: &mut RonValue) -> bool {
        let mut has_changed = false;
        while let Some(mut schedule) = self.schedule_of(tree)
            && self.remove_steps_once(tree, &mut schedule)
        {
            has_changed = true;
        }
        has_changed
    }

    fn remove_steps_once(&mut self, tree: &mut RonValue, schedule: &mut RunSchedule) -> bool {
        let mut try_remove =
            |tree: &mut RonValue, schedule: &mut RunSchedule, removed: BTreeSet<usize>| {
                let edited = schedule.without_steps(&removed, 1);
                self.try_schedule(tree, schedule, edited)
            };
        let mut has_changed = false;
        let mut groups = schedule.similar_groups().into_iter();
        while let Some(group) = groups.next() {
            if try_remove(tree, schedule, group) {
                has_changed = true;
                groups = schedule.similar_groups().into_iter();
            }
        }
        let mut size = schedule.len().div_ceil(2);
        while size > 0 {
            // Start at the end, because late steps have the fewest steps that depend on them.
            let mut end = schedule.len();
            while end > 0 {
                let removed = (end.saturating_sub(size)..end).collect();
                has_changed |= try_remove(tree, schedule, removed);
                end = end.saturating_sub(size).min(schedule.len());
            }
            size /= 2;
        }
        if has_changed || schedule.len() > PAIRS_MAX {
            return has_changed;
        }
        let mut pairs =
            (0..schedule.len()).flat_map(|first| (0..first).map(move |other| [first, other]));
        pairs.any(|pair| try_remove(tree, schedule, pair.into()))
    }

    /// Applies an edited schedule if it preserves the failure. Returns whether it did.
    fn try_schedule(
        &mut self,
        tree: &mut RonValue,
        schedule: &mut RunSchedule,
        edited: EditedSchedule,
    ) -> bool {
        if self.should_stop() {
            return false;
        }
        let mut other = tree.clone();
        apply_schedule(&mut other, edited);
        let Some(other) = self.test_candidate(&other) else {
            return false;
        };
        let Some(updated) = self.schedule_of(&other) else {
            return false;
        };
        *tree = other;
        *schedule = updated;
        true
    }

    pub(super) fn schedule_of(&mut self, tree: &RonValue) -> Option<RunSchedule> {
        let mut scenario = self.loader.read(tree)?;
        self.record_schedule(&mut scenario).map(|(schedule, ..)| schedule)
    }
}

/// Writes an edited schedule into the scenario, deletes the jobs of removed requests, and adjusts
/// the crashes that count sends.
fn apply_schedule(tree: &mut RonValue, edited: EditedSchedule) {
    let messages = RonValue::texts(&edited.messages);
    let timers = RonValue::texts(&edited.timers);
    // Preserve the FIFO order of links if the network guarantees it.
    let network = tree.field_mut("network");
    let fifo = network.and_then(|network| Some(("fifo", network.field_mut("fifo")?.clone())));
    let fields = fifo.into_iter().chain([("deliver", messages)]);
    let network = RonValue::Struct(String::new(), fields.collect());
    let timing = RonValue::Struct("Scripted".to_owned(), vec![("timers", timers)]);
    tree.set("network", network);
    tree.set("timing", timing);
    for (fault, sends) in edited.crashes {
        if let Some(RonValue::List(faults)) = tree.field_mut("faults")
            && let Some(RonValue::Tuple(name, count)) =
                faults.get_mut(fault as usize).and_then(|it| it.field_mut("when"))
            && name == "AfterSends"
        {
            *count = vec![RonValue::Leaf(sends.to_string())];
        }
    }
    if let Some(RonValue::List(jobs)) = tree.field_mut("workload").map(RonValue::expand_default)
        && jobs.len() == edited.requests.len()
    {
        let mut is_kept = edited.requests.into_iter();
        jobs.retain(|_| is_kept.next().unwrap_or(true));
    }
}

/// Multiplies all durations in a value by the stretch factor.
fn stretch_times(value: &mut RonValue, stretch: u64) {
    match value {
        RonValue::Leaf(text) => {
            let quoted = text.trim_matches('"');
            if quoted.len() < text.len()
                && let Ok(at) = quoted.parse::<SimDuration>()
            {
                *value = RonValue::text(&at.saturating_mul(stretch).to_string());
            }
        }
        RonValue::Struct(_, fields) => {
            fields.iter_mut().for_each(|(_, value)| stretch_times(value, stretch))
        }
        RonValue::Tuple(_, items) | RonValue::List(items) => {
            items.iter_mut().for_each(|value| stretch_times(value, stretch));
        }
        RonValue::File(_) | RonValue::Map(_) | RonValue::Default(_) => {}
    }
}

/// Returns the fault list for an explicit schedule: each recorded crash at its time, and the faults
/// that do more than delay events.
fn explicit_faults(scenario: &Scenario, events: &[&TraceEvent], point: CrashPoint) -> RonValue {
    let faults = scenario.faults.iter();
    let kept = faults.filter(|fault| fault.kind.traits().stays_in_schedule);
    let mut all: Vec<FaultDefinition> = kept.map(|fault| fault.definition.clone()).collect();
    let mut down: BTreeMap<NodeId, (usize, u64)> = BTreeMap::new();
    // The number of messages that each node has sent, and the input that caused the last one.
    let mut sends: BTreeMap<NodeId, (u64, u64)> = BTreeMap::new();
    for event in events {
        match event.kind {
            TraceEventKind::Send { to, .. } if to != event.node => {
                let (count, input) = sends.entry(event.node).or_default();
                *count += 1;
                *input = event.cause;
            }
            TraceEventKind::Crash(_) => {
                let last_send = sends.get(&event.node).filter(|it| {
                    point == CrashPoint::AfterSend && event.cause > 0 && it.1 == event.cause
                });
                let at = event.at.as_nanos().saturating_add(u64::from(
                    point != CrashPoint::BeforeStep && last_send.is_none(),
                ));
                down.insert(event.node, (all.len(), at));
                let trigger = last_send
                    .map_or(TriggerSpec::At(SimDuration::from_nanos(at)), |it| {
                        TriggerSpec::When(TriggerEvent::AfterSends(it.0))
                    });
                all.push(crash(NodeSet::One(event.node.0)).starting(trigger));
            }
            TraceEventKind::Recover(_) => {
                if let Some((index, since)) = down.remove(&event.node) {
                    let downtime = event.at.as_nanos().saturating_sub(since);
                    all[index].end = FaultDuration::For(SimDuration::from_nanos(downtime));
                }
            }
            _ => {}
        }
    }
    RonValue::List(all.iter().map(FaultDefinition::to_ron).collect())
}
