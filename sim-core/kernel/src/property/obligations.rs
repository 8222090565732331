//! Tracks liveness obligations and their deadlines.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    CheckResult, Description, Disruptions, Ignored, Moment, Observation, RunEnd, Violation,
};
use crate::id::NodeId;
use crate::port::Port;
use crate::summary::pluralize;
use crate::time::{SimDuration, SimTime};

/// The status of an obligation at the end of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ObligationStatus {
    /// The obligation was discharged by its deadline.
    Discharged,
    /// The obligation was discharged after its deadline, at the given time.
    Late(SimTime),
    /// The obligation was not discharged, and either its deadline passed or the system went idle.
    Violated,
    /// The obligation was not discharged, but the run ended before its deadline.
    Pending,
}

impl ObligationStatus {
    /// Describes the status, given phrases for success and failure. For example, `"decided"` and
    /// `"did not decide"` produce `decided too late (at 17ms)`, `did not decide` or
    /// `did not decide before the run ended`.
    #[must_use]
    pub fn describe(self, done: &str, not_done: &str) -> String {
        match self {
            ObligationStatus::Discharged => done.to_owned(),
            ObligationStatus::Late(at) => format!("{done} too late (at {})", at.rounded()),
            ObligationStatus::Violated => not_done.to_owned(),
            ObligationStatus::Pending => format!("{not_done} before the run ended"),
        }
    }
}

impl RunEnd {
    /// Returns the status of an obligation that arose at `since`. `discharged` is the time at which
    /// it was discharged, or `None` if it is still pending.
    #[must_use]
    pub fn obligation_status(
        &self,
        since: SimTime,
        discharged: Option<SimTime>,
    ) -> ObligationStatus {
        match discharged {
            Some(at) if at > self.deadline(since) => ObligationStatus::Late(at),
            Some(_) => ObligationStatus::Discharged,
            None if self.is_final(since) => ObligationStatus::Violated,
            None => ObligationStatus::Pending,
        }
    }
}

/// An accumulator that combines the statuses of many obligations into one result. Only the oldest
/// violation and the oldest pending obligation are kept with a description.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ObligationSummary {
    /// The total number of obligations.
    pub count: u64,
    /// The number of obligations that are still pending.
    pub pending: u64,
    violations: u64,
    oldest_pending: Option<(Moment, String)>,
    oldest_violation: Option<Violation>,
}

impl ObligationSummary {
    /// Adds an obligation of `nodes` that arose at `since`. `message` describes the obligation and
    /// is called only if the description is needed.
    pub fn add<D: Into<Description>>(
        &mut self,
        since: Moment,
        status: ObligationStatus,
        nodes: &[NodeId],
        message: &dyn Fn() -> D,
    ) {
        self.count += 1;
        match status {
            ObligationStatus::Discharged => {}
            ObligationStatus::Pending => {
                self.pending += 1;
                let existing = self.oldest_pending.as_ref();
                if existing.is_none_or(|(existing, _)| since < *existing) {
                    self.oldest_pending = Some((since, message().into().message));
                }
            }
            ObligationStatus::Late(_) | ObligationStatus::Violated => {
                self.violations += 1;
                let existing = self.oldest_violation.as_ref();
                if existing.is_none_or(|existing| since < existing.since) {
                    self.oldest_violation = Some(Violation {
                        is_late: status != ObligationStatus::Violated,
                        ..Violation::new(since, nodes, message())
                    });
                }
            }
        }
    }

    /// Returns the combined result, which is the first of these that applies:
    ///
    /// 1. The oldest violation, with a count of the others. `noun` names the counted items. If it
    ///    is empty, the count is omitted.
    /// 2. The oldest pending obligation.
    /// 3. `NotExercised`, if there were no obligations.
    /// 4. `Held`, with the summary `held`.
    #[must_use]
    pub fn into_result(self, noun: &str, held: String) -> CheckResult {
        match (self.oldest_violation, self.oldest_pending) {
            (Some(mut violation), _) => {
                let more = self.violations - 1;
                if more > 0 && !noun.is_empty() {
                    let more = pluralize(more, &format!("more {noun}"));
                    let suffix = format!(" (and {more})");
                    violation.message.push_str(&suffix);
                }
                CheckResult::Violated(violation)
            }
            (None, Some((_, message))) => CheckResult::Pending(message),
            (None, None) if self.count == 0 => CheckResult::NotExercised,
            (None, None) => CheckResult::Held(held),
        }
    }
}

/// A response that is required but has not occurred yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Obligation<N = ()> {
    /// The event that created the obligation.
    pub since: Ignored<Moment>,
    /// The node that must produce or receive the response.
    pub node: NodeId,
    /// Additional data for the checker.
    pub data: N,
}

/// The nodes whose obligations are canceled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Exempt {
    /// Nodes that become Byzantine or are excluded.
    Untrusted,
    /// Untrusted nodes, and nodes that omit a message. Obligations survive a crash.
    UntrustedOrOmitting,
    /// Untrusted nodes, nodes that omit a message and nodes that crash. After a recovery, new
    /// obligations apply again.
    Faulty,
}

/// The pending obligations of a run, indexed by key.
///
/// This type implements *bounded response* properties (Manna and Pnueli 1992; Alur and Henzinger
/// 1993): every trigger must be followed by a response within a time limit. It stores all pending
/// obligations, but only the slowest of the discharged ones. If that one met its deadline, then so
/// did all other discharged obligations.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Obligations<K, N = ()> {
    pending: BTreeMap<K, Obligation<N>>,
    /// The discharged obligation with the longest undisrupted wait, and when it was discharged.
    slowest: Ignored<Option<(K, Obligation<N>, SimTime)>>,
    longest_wait: Ignored<SimDuration>,
    disruptions: Ignored<Disruptions>,
    exempt: BTreeSet<NodeId>,
}

impl<K, N> Default for Obligations<K, N> {
    fn default() -> Self {
        Obligations::new()
    }
}

impl<K, N> Obligations<K, N> {
    /// Creates an empty set of obligations.
    #[must_use]
    pub const fn new() -> Self {
        Obligations {
            pending: BTreeMap::new(),
            slowest: Ignored(None),
            longest_wait: Ignored(SimDuration::ZERO),
            disruptions: Ignored(Disruptions::new()),
            exempt: BTreeSet::new(),
        }
    }

    /// Suspends deadlines from `moment` to `until`. [`observe`](Self::observe) calls this for every
    /// [`Observation::Disrupted`].
    pub fn suspend(&mut self, moment: Moment, until: SimTime) {
        self.disruptions.add(moment.at, until);
    }

    /// Returns the number of pending obligations.
    #[must_use]
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// Returns the pending obligations.
    pub fn iter(&self) -> impl Iterator<Item = &Obligation<N>> {
        self.pending.values()
    }
}

impl<K: Ord, N> Obligations<K, N> {
    /// Handles a fault: cancels the obligations of an `exempt` node, or suspends the deadlines
    /// during a temporary fault. Ignores all other observations.
    pub fn observe<P: Port>(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
        exempt: Exempt,
    ) {
        match *observation {
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.cancel_for_node(node)
            }
            Observation::Omitted(node) if exempt != Exempt::Untrusted => self.exempt(node),
            Observation::Crashed(node) if exempt == Exempt::Faulty => self.cancel_for_node(node),
            Observation::Disrupted(until) => self.suspend(moment, until),
            _ => (),
        }
    }

    /// Adds an obligation. Does nothing if one with the same key is already pending or if `node` is
    /// exempt.
    pub fn add(&mut self, key: K, since: Moment, node: NodeId, data: N) {
        if !self.exempt.contains(&node) {
            let since = Ignored(since);
            let obligation = Obligation { since, node, data };
            self.pending.entry(key).or_insert(obligation);
        }
    }

    /// Removes a pending obligation without discharging it, so that it can be added under another
    /// key with the same deadline.
    pub fn take(&mut self, key: &K) -> Option<Obligation<N>> {
        self.pending.remove(key)
    }

    /// Discharges the obligation with this key. Returns whether it was pending.
    pub fn discharge(&mut self, key: &K, moment: Moment) -> bool {
        let Some((key, done)) = self.pending.remove_entry(key) else {
            return false;
        };
        let wait = self.disruptions.longest_wait(done.since.at, moment.at);
        if self.slowest.is_none() || wait > *self.longest_wait {
            *self.slowest = Some((key, done, moment.at));
            *self.longest_wait = wait;
        }
        true
    }

    /// Cancels all pending obligations of `node`, for example because it crashed and lost its
    /// outstanding requests.
    pub fn cancel_for_node(&mut self, node: NodeId) {
        self.retain(|_, obligation| obligation.node != node);
    }

    /// Cancels the pending obligations of a node that is no longer correct, and ignores any that
    /// are added for it later.
    pub fn exempt(&mut self, node: NodeId) {
        self.exempt.insert(node);
        self.cancel_for_node(node);
    }

    /// Cancels the pending obligations for which the predicate returns `false`.
    pub fn retain(&mut self, keep: impl Fn(&K, &Obligation<N>) -> bool) {
        self.pending.retain(|key, obligation| keep(key, obligation));
    }

    /// Returns the data of a pending obligation.
    pub fn data_mut(&mut self, key: &K) -> Option<&mut N> {
        self.pending.get_mut(key).map(|existing| &mut existing.data)
    }

    /// Returns the smallest key of a pending obligation that is greater than or equal to `key`.
    pub fn first_key_from(&self, key: &K) -> Option<&K> {
        self.pending.range(key..).next().map(|(key, _)| key)
    }

    /// Returns the result at the end of the run, which is the first of these that applies:
    ///
    /// 1. A violation for the oldest obligation that was never discharged.
    /// 2. A violation for the slowest discharged obligation, if it was late.
    /// 3. The oldest pending obligation.
    /// 4. `held`.
    ///
    /// `describe` formats an obligation and its status. `noun` is the word used to count further
    /// violations, as in `(and 1 more request)`.
    pub fn finish<D: Into<Description>>(
        &self,
        end: &RunEnd,
        noun: &str,
        held: CheckResult,
        describe: impl Fn(&K, &Obligation<N>, ObligationStatus) -> D,
    ) -> CheckResult {
        let mut summary = ObligationSummary::default();
        let mut add = |key, obligation: &Obligation<N>, discharged| {
            let status = end.obligation_status(obligation.since.at, discharged);
            let message = || describe(key, obligation, status);
            summary.add(*obligation.since, status, &[obligation.node], &message);
            status == ObligationStatus::Violated
        };
        let mut is_violated = false;
        for (key, obligation) in &self.pending {
            is_violated |= add(key, obligation, None);
        }
        if let Some((key, done, at)) = self.slowest.as_ref()
            && !is_violated
        {
            add(key, done, Some(*at));
        }
        match summary.into_result(noun, String::new()) {
            CheckResult::Held(_) | CheckResult::NotExercised => held,
            result => result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_ms(ms: u64) -> SimTime {
        SimTime::ZERO.after(SimDuration::from_millis(ms))
    }

    /// Returns the end of a run that was stopped at 30 ms, with a time limit of 10 ms per
    /// obligation.
    fn run_end(disruptions: Disruptions) -> RunEnd {
        RunEnd {
            at: SimTime::ZERO.after(SimDuration::from_millis(30)),
            complete: true,
            idle_since: None,
            within: SimDuration::from_millis(10),
            disruptions,
        }
    }

    #[test]
    fn deadline_starts_at_the_obligation_or_the_end_of_a_fault() {
        let status = |fault_end, since, done: Option<u64>| {
            run_end(Disruptions::between(at_ms(0), at_ms(fault_end)))
                .obligation_status(at_ms(since), done.map(at_ms))
        };
        assert_eq!(status(0, 5, Some(15)), ObligationStatus::Discharged);
        assert_eq!(status(0, 5, Some(16)), ObligationStatus::Late(at_ms(16)));
        assert_eq!(status(6, 5, Some(16)), ObligationStatus::Discharged);
        assert_eq!(status(0, 20, None), ObligationStatus::Violated);
        assert_eq!(status(0, 21, None), ObligationStatus::Pending);
    }

    #[test]
    fn only_a_fault_that_fires_before_the_deadline_extends_it() {
        // The deadline of "b" is at 12 ms. The fault ends at 18 ms.
        for fault_start in [12, 13] {
            let mut obligations = Obligations::new();
            let moment = |event| Moment { at: at_ms(event), event };
            obligations.suspend(moment(fault_start), at_ms(18));
            // "c" takes longer than "b", but mostly during the fault.
            for (key, since, done) in [("a", 1, 5), ("b", 2, 14), ("c", 11, 24)] {
                obligations.add(key, moment(since), NodeId(0), ());
                assert!(obligations.discharge(&key, moment(done)));
                assert!(
                    !obligations.discharge(&key, moment(done)),
                    "an obligation should be discharged only once"
                );
            }
            let held = CheckResult::Held(String::new());
            let end = run_end(Disruptions::between(at_ms(fault_start), at_ms(18)));
            let result = obligations
                .finish(&end, "", held.clone(), |key, _, status| status.describe(key, "nothing"));
            let late = Violation {
                is_late: true,
                ..Violation::new(moment(2), &[NodeId(0)], "b too late (at 14ms)")
            };
            let expected = if fault_start == 13 { CheckResult::Violated(late) } else { held };
            assert_eq!(result, expected);
        }
    }
}
