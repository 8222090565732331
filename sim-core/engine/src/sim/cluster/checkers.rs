//! The property and invariant checkers of a run, and the violations that they have found.
//!
//! This code is compiled once per port, so it uses loops where iterator adapters would generate
//! many more functions.

use std::hash::Hasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use kernel::invariant::{Invariant, NodeLayer};
use kernel::port::Port;
use kernel::property::Delayer;
use kernel::property::{
    CheckResult, Measurement, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::time::{SimDuration, SimTime};

use super::monitor::{Inspection, Monitor};
use crate::sim::outcome::PropertyVerdict;

/// The checkers and the metric collectors of a run, in the order in which they were added.
pub trait Checkers {
    /// Hashes the states of all checkers and metrics, to measure them.
    fn hash_states(&self, hasher: &mut dyn Hasher);

    /// Returns the event at which a checker reported a violation, if it has.
    fn violating_event(&self, checker: usize) -> Option<u64>;

    /// Returns whether a checker has an obligation that is overdue at `end`.
    fn has_missed_deadline(&mut self, checker: usize, end: &RunEnd) -> bool;

    /// Returns whether a property with a time limit has an open obligation at `end`, or must still
    /// stay true.
    fn has_pending_deadline(&self, end: &RunEnd) -> bool;

    /// Returns the metrics and the verdicts on liveness at the stop time. The other verdicts are
    /// pending until [`Checkers::conclude_safety`], because the run may continue.
    fn verdicts_at_stop(&mut self, end: &RunEnd) -> Vec<PropertyVerdict>;

    /// Opens no further obligations after the stop time `at`.
    fn stop_opening(&mut self, at: SimTime);

    /// Makes a copy of each ledger, which [`Checkers::stop_opening`] does not affect. Only the
    /// violations of such a copy count, so a late obligation never leaves a verdict undecided.
    fn watch_late_obligations(&mut self);

    /// Replaces the verdict of each property that was open at the stop time, as if the run ended
    /// now.
    fn update_verdicts(&mut self, end: &RunEnd, verdicts: &mut [PropertyVerdict]);

    /// Adds the verdicts on safety, which cover every event, and the violations of late
    /// obligations.
    fn conclude_safety(&mut self, end: &RunEnd, verdicts: &mut [PropertyVerdict]);

    /// Reports that the system has become active or inactive. Returns whether a checker needs that.
    fn observe_activity(&mut self, moment: Moment, is_active: bool) -> bool;

    /// Reports a message that its Byzantine sender delays until `until`.
    fn observe_byzantine_delay(&mut self, moment: Moment, until: SimTime, cause: Delayer);

    /// Returns the metrics as if the run ended now.
    fn measure(&self, end: &RunEnd) -> Vec<Measurement>;

    /// Returns the verdicts that the end of the run would give now, without modifying the
    /// checkers.
    fn verdicts(&self, end: &RunEnd) -> Vec<PropertyVerdict>;

    /// Like [`Checkers::verdicts`], for one checker.
    fn verdict(&self, checker: usize, end: &RunEnd) -> PropertyVerdict;

    /// Stores the position of the running checker in `slot` from now on, counting from 1, and 0 while
    /// none is running. Another thread can sample it to profile the checkers.
    fn publish_activity(&mut self, slot: Arc<AtomicUsize>);

    /// Saves a copy of the property checkers, and returns the ID of the copy.
    fn save(&mut self) -> u32;

    /// Replaces the property checkers with a saved copy, and clears all violations.
    fn load(&mut self, saved: u32);

    /// Hashes the states of the property checkers.
    fn hash_properties(&self, hasher: &mut dyn Hasher);

    /// Returns the index of the first checker that has reported a violation.
    fn first_violation(&self) -> Option<u32>;

    /// Returns whether there are any global or pairwise invariants.
    fn has_state_invariants(&self) -> bool;
}

/// The checkers of a run whose top-level port is `P`. Properties observe only the events at that
/// port, not individual messages. Invariants are checked after every event.
pub(in crate::sim) struct TypedCheckers<P: Port> {
    entries: Vec<CheckerEntry<P>>,
    /// Index of the first entry that collects metrics instead of checking a property.
    first_metric_index: usize,
    /// The indexes of the entries with invariants.
    monitors: Vec<usize>,
    /// Copies of the property checkers, saved by an exploration.
    saved: Vec<Vec<Box<dyn Property<P>>>>,
    activity: Activity,
}

/// The slot in which a profiler sees which checker is running.
struct Activity(Option<Arc<AtomicUsize>>);

impl Activity {
    /// Publishes the position of a checker, counting from 1, or 0 for none.
    #[inline]
    fn set(&self, position: usize) {
        if let Some(slot) = &self.0 {
            slot.store(position, Ordering::Relaxed);
        }
    }
}

struct CheckerEntry<P: Port> {
    check: Check<P>,
    /// Whether the property has a time limit.
    has_limit: bool,
    violation: Option<(Moment, Violation)>,
    /// See [`Checkers::watch_late_obligations`].
    late_copy: Option<Box<dyn Property<P>>>,
}

enum Check<P: Port> {
    /// A property of the port, and a copy of its initial state for resets.
    Property {
        property: Box<dyn Property<P>>,
        initial: Box<dyn Property<P>>,
    },
    Invariant(Monitor),
}

impl<P: Port> Clone for Check<P> {
    fn clone(&self) -> Self {
        match self {
            Check::Property { property, initial } => {
                Check::Property { property: property.fork(), initial: initial.fork() }
            }
            Check::Invariant(monitor) => {
                Check::Invariant(Monitor::new(monitor.invariant.clone(), monitor.states))
            }
        }
    }
}

impl<P: Port> TypedCheckers<P> {
    pub(super) const fn new() -> Self {
        TypedCheckers {
            entries: Vec::new(),
            first_metric_index: usize::MAX,
            monitors: Vec::new(),
            saved: Vec::new(),
            activity: Activity(None),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn watch(&mut self, mut property: Box<dyn Property<P>>, within: SimDuration) {
        property.set_limit(within);
        let initial = property.fork();
        self.add(Check::Property { property, initial }, within > SimDuration::ZERO);
    }

    pub(super) fn watch_invariant(&mut self, invariant: Invariant) {
        self.monitors.push(self.entries.len());
        self.add(Check::Invariant(Monitor::new(invariant, 0)), false);
    }

    /// Marks the most recently added property as a metric collector, which can be read during the
    /// run.
    pub fn mark_as_metric(&mut self) {
        self.first_metric_index = self.first_metric_index.min(self.entries.len() - 1);
    }

    fn add(&mut self, check: Check<P>, has_limit: bool) {
        self.entries.push(CheckerEntry { check, has_limit, violation: None, late_copy: None });
    }

    pub(super) fn reset(&mut self) {
        for entry in &mut self.entries {
            match &mut entry.check {
                Check::Property { property, initial } => *property = initial.fork(),
                Check::Invariant(monitor) => monitor.states = 0,
            }
            entry.violation = None;
            entry.late_copy = None;
        }
    }

    pub(super) fn notify_metrics(&mut self, moment: Moment, observation: &Observation<'_, P>) {
        self.observe_from(self.first_metric_index, moment, observation);
    }

    pub(super) fn observe(&mut self, moment: Moment, observation: &Observation<'_, P>) {
        self.observe_from(0, moment, observation);
    }

    fn observe_from(&mut self, first: usize, moment: Moment, observation: &Observation<'_, P>) {
        for index in first..self.entries.len() {
            let entry = &mut self.entries[index];
            if let (Check::Property { property, .. }, None) = (&mut entry.check, &entry.violation) {
                self.activity.set(index + 1);
                if let Err(violation) = property.observe(moment, observation) {
                    entry.violation = Some((moment, violation));
                } else if let Some(copy) = &mut entry.late_copy
                    && let Err(violation) = copy.observe(moment, observation)
                {
                    entry.violation = Some((moment, violation));
                }
            }
        }
        self.activity.set(0);
    }

    /// Returns whether any invariant that matches `filter` has not been violated yet.
    fn has_unviolated_invariant(&self, filter: fn(&Invariant) -> bool) -> bool {
        self.entries.iter().any(|entry| match &entry.check {
            Check::Invariant(monitor) => entry.violation.is_none() && filter(&monitor.invariant),
            Check::Property { .. } => false,
        })
    }

    /// Saves the values that the step invariants need from the layers of a node that is about to
    /// handle an event.
    pub(super) fn begin_step(&mut self, layers: &[NodeLayer<'_>]) {
        for index in &self.monitors {
            let entry = &mut self.entries[*index];
            if let (Check::Invariant(monitor), None) = (&mut entry.check, &entry.violation) {
                monitor.begin_step(layers);
            }
        }
    }

    /// See [`Monitor::forget_inputs`].
    pub(super) fn forget_inputs(&mut self) {
        for index in &self.monitors {
            if let Check::Invariant(monitor) = &mut self.entries[*index].check {
                monitor.forget_inputs();
            }
        }
    }

    pub(super) fn check_invariants(&mut self, moment: Moment, inspection: &Inspection<'_, '_>) {
        for index in &self.monitors {
            self.activity.set(index + 1);
            let entry = &mut self.entries[*index];
            if let (Check::Invariant(monitor), None) = (&mut entry.check, &entry.violation)
                && let Err(message) = monitor.check(inspection)
            {
                let violation = Violation::new(moment, &[inspection.node], message);
                entry.violation = Some((moment, violation));
            }
        }
        self.activity.set(0);
    }

    /// Returns the index of the first invariant for which `is_violated` returns true. Does not
    /// record the violation.
    pub(super) fn find_invariant(&self, is_violated: &dyn Fn(&Invariant) -> bool) -> Option<u32> {
        let is_match = |entry: &CheckerEntry<P>| {
            matches!(
                &entry.check,
                Check::Invariant(monitor) if is_violated(&monitor.invariant)
            )
        };
        self.entries.iter().position(is_match).map(checker_id)
    }

    fn is_safety(&self, index: usize) -> bool {
        index < self.first_metric_index && !self.entries[index].has_limit
    }
}

impl<P: Port> CheckerEntry<P> {
    fn verdict(&mut self, end: &RunEnd) -> PropertyVerdict {
        let verdict = match (&self.violation, &mut self.check) {
            (Some((moment, violation)), _) => PropertyVerdict::violated(*moment, violation.clone()),
            (None, Check::Property { property, .. }) => {
                PropertyVerdict::from_property(&mut **property, end)
            }
            (None, Check::Invariant(monitor)) => {
                PropertyVerdict::at_end(CheckResult::held(monitor.states, "state"))
            }
        };
        PropertyVerdict { is_open: self.has_limit && awaits_deadline(&verdict), ..verdict }
    }

    /// Returns the verdict of the late copy, if that is a violation.
    fn late_violation(&mut self, end: &RunEnd) -> Option<PropertyVerdict> {
        let verdict = PropertyVerdict::from_property(&mut **self.late_copy.as_mut()?, end);
        let is_violated = matches!(verdict.result, CheckResult::Violated(_));
        is_violated.then_some(PropertyVerdict { is_continued: true, ..verdict })
    }
}

impl<P: Port> Checkers for TypedCheckers<P> {
    fn hash_states(&self, hasher: &mut dyn Hasher) {
        for entry in &self.entries {
            if let Check::Property { property, .. } = &entry.check {
                property.hash_state(hasher);
            }
        }
    }

    fn violating_event(&self, checker: usize) -> Option<u64> {
        let (moment, _) = self.entries.get(checker)?.violation.as_ref()?;
        Some(moment.event)
    }

    fn has_missed_deadline(&mut self, checker: usize, end: &RunEnd) -> bool {
        let Some(Check::Property { property, .. }) =
            self.entries.get_mut(checker).map(|it| &mut it.check)
        else {
            return false;
        };
        // Only a ledger guarantees that no later event can undo the violation.
        property.judge().is_some()
            && matches!(property.fork().finish(end), CheckResult::Violated(_))
    }

    fn has_pending_deadline(&self, end: &RunEnd) -> bool {
        self.entries.iter().any(|entry| match &entry.check {
            Check::Property { property, .. } if entry.has_limit && entry.violation.is_none() => {
                let verdict = PropertyVerdict::from_property(&mut *property.fork(), end);
                matches!(verdict.result, CheckResult::Pending(_))
            }
            _ => false,
        })
    }

    fn verdicts_at_stop(&mut self, end: &RunEnd) -> Vec<PropertyVerdict> {
        let mut verdicts = Vec::with_capacity(self.entries.len());
        for index in 0..self.entries.len() {
            self.activity.set(index + 1);
            verdicts.push(if self.is_safety(index) {
                PropertyVerdict::at_end(CheckResult::Pending(String::new()))
            } else {
                self.entries[index].verdict(end)
            });
        }
        self.activity.set(0);
        verdicts
    }

    fn stop_opening(&mut self, at: SimTime) {
        for entry in self.entries.iter_mut().take(self.first_metric_index) {
            if let Check::Property { property, .. } = &mut entry.check
                && let Some(judge) = property.judge()
            {
                judge.stop_opening(at);
            }
        }
    }

    fn watch_late_obligations(&mut self) {
        for entry in self.entries.iter_mut().take(self.first_metric_index) {
            // The obligation of `quiescent` stays open for as long as the system is active.
            if let Check::Property { property, .. } = &mut entry.check
                && entry.has_limit
                && property.judge().is_some()
                && property.quiescence().is_none()
            {
                entry.late_copy = Some(property.fork());
            }
        }
    }

    fn update_verdicts(&mut self, end: &RunEnd, verdicts: &mut [PropertyVerdict]) {
        for (entry, verdict) in self.entries.iter_mut().zip(verdicts) {
            if verdict.is_open || verdict.is_continued {
                *verdict = PropertyVerdict { is_continued: true, ..entry.verdict(end) };
            }
        }
    }

    fn conclude_safety(&mut self, end: &RunEnd, verdicts: &mut [PropertyVerdict]) {
        for (index, verdict) in verdicts.iter_mut().enumerate() {
            self.activity.set(index + 1);
            let is_violated = matches!(verdict.result, CheckResult::Violated(_));
            // A liveness property can also have a safety part.
            let has_new_violation = self.entries[index].violation.is_some() && !is_violated;
            if self.is_safety(index) || has_new_violation {
                *verdict = self.entries[index].verdict(end);
            } else if !is_violated && let Some(late) = self.entries[index].late_violation(end) {
                *verdict = late;
            }
        }
        self.activity.set(0);
    }

    fn observe_activity(&mut self, moment: Moment, is_active: bool) -> bool {
        let mut is_needed = false;
        for entry in &mut self.entries {
            if let Check::Property { property, .. } = &mut entry.check
                && let Some(quiescence) = property.quiescence()
            {
                quiescence.observe_activity(moment, is_active);
                is_needed = true;
            }
        }
        is_needed
    }

    fn observe_byzantine_delay(&mut self, moment: Moment, until: SimTime, cause: Delayer) {
        for entry in &mut self.entries {
            if let Check::Property { property, .. } = &mut entry.check
                && let Some(quiescence) = property.quiescence()
            {
                // No protocol can stop such a node, so its delay counts like a temporary fault.
                quiescence.observe_trigger::<P>(moment, &Observation::Disrupted(until, cause));
            }
        }
    }

    fn measure(&self, end: &RunEnd) -> Vec<Measurement> {
        let mut all = Vec::new();
        for entry in &self.entries[self.first_metric_index.min(self.entries.len())..] {
            if let Check::Property { property, .. } = &entry.check
                && let CheckResult::Measured(measurements) = property.fork().finish(end)
            {
                all.extend(measurements);
            }
        }
        all
    }

    fn verdicts(&self, end: &RunEnd) -> Vec<PropertyVerdict> {
        Vec::from_iter((0..self.entries.len()).map(|checker| self.verdict(checker, end)))
    }

    fn verdict(&self, checker: usize, end: &RunEnd) -> PropertyVerdict {
        let CheckerEntry { check, has_limit, violation, .. } = &self.entries[checker];
        let mut copy = CheckerEntry {
            check: check.clone(),
            has_limit: *has_limit,
            violation: violation.clone(),
            late_copy: None,
        };
        copy.verdict(end)
    }

    fn publish_activity(&mut self, slot: Arc<AtomicUsize>) {
        self.activity = Activity(Some(slot));
    }

    fn save(&mut self) -> u32 {
        let mut copies = Vec::new();
        for entry in &self.entries {
            if let Check::Property { property, .. } = &entry.check {
                copies.push(property.fork());
            }
        }
        self.saved.push(copies);
        u32::try_from(self.saved.len() - 1).expect("there should be fewer than 2^32 saved checkers")
    }

    fn load(&mut self, saved: u32) {
        let mut copies = self.saved[saved as usize].iter();
        for entry in &mut self.entries {
            entry.violation = None;
            match &mut entry.check {
                Check::Property { property, .. } => {
                    *property = copies.next().expect("each property should have a copy").fork()
                }
                // The explorer evaluates invariants on saved processes.
                Check::Invariant(monitor) => monitor.states = 1,
            }
        }
    }

    fn hash_properties(&self, hasher: &mut dyn Hasher) {
        for entry in &self.entries {
            if let Check::Property { property, .. } = &entry.check {
                property.hash_state(hasher);
            }
        }
    }

    fn first_violation(&self) -> Option<u32> {
        self.entries.iter().position(|entry| entry.violation.is_some()).map(checker_id)
    }

    fn has_state_invariants(&self) -> bool {
        self.has_unviolated_invariant(|invariant| !invariant.is_step())
    }
}

/// Returns whether a property with a time limit is undecided because of an open obligation.
fn awaits_deadline(verdict: &PropertyVerdict) -> bool {
    matches!(verdict.result, CheckResult::Pending(_))
        && verdict.obligations.as_ref().is_none_or(|it| it.open > 0)
}

fn checker_id(index: usize) -> u32 {
    u32::try_from(index).expect("there should be fewer than 2^32 checkers")
}
