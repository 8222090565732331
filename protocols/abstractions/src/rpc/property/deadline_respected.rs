//! The deadline property of remote calls.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;
use sim_core::kernel::time::{SimDuration, SimTime};

use super::observer::{Observer, RpcObservation};
use crate::rpc::port::{IdempotencyKey, Rpc};
use crate::rpc::service::Service;

/// A checker for deadlines: every call that has a deadline ends at or before that deadline, with any outcome.
///
/// The client measures the deadline on its monotonic clock, but the checker uses simulated time, so it assumes that the
/// clock does not drift. A client that is paused past a deadline violates the property. The deadlines of a client are
/// canceled when it crashes, becomes Byzantine or is excluded.
#[derive(Clone, Debug, Hash)]
pub struct DeadlineRespected<S: Service> {
    observer: Observer,
    open: BTreeMap<IdempotencyKey, Open<S::Request>>,
    /// The pending calls, ordered by absolute deadline.
    due: BTreeSet<(SimTime, IdempotencyKey)>,
    ended: u64,
}

/// A pending call that has a deadline.
#[derive(Clone, Debug, Hash)]
struct Open<Q> {
    since: Moment,
    request: Q,
    deadline: SimDuration,
}

impl<Q> Open<Q> {
    const fn due(&self) -> SimTime {
        self.since.at.after(self.deadline)
    }
}

impl<S: Service> Default for DeadlineRespected<S> {
    fn default() -> Self {
        DeadlineRespected::new()
    }
}

impl<S: Service> DeadlineRespected<S> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        DeadlineRespected {
            observer: Observer::new(),
            open: BTreeMap::new(),
            due: BTreeSet::new(),
            ended: 0,
        }
    }

    /// Returns a violation for the call with the earliest deadline if `is_past` holds for that deadline.
    fn overdue(&self, is_past: impl Fn(SimTime) -> bool) -> Option<Violation> {
        let (due, key) = *self.due.first().filter(|(due, _)| is_past(*due))?;
        let open = self.open.get(&key)?;
        let what = format!(
            "node {} began {key} {} at {}ms with a deadline of {}, and it had not ended at {due}ms",
            key.client.0,
            summary(&open.request),
            open.since.at,
            open.deadline
        );
        Some(Violation::new(open.since, &[key.client], what))
    }

    fn close(&mut self, key: IdempotencyKey) -> bool {
        let open = self.open.remove(&key);
        open.is_some_and(|open| self.due.remove(&(open.due(), key)))
    }
}

impl<S: Service> Property<Rpc<S>> for DeadlineRespected<S> {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Rpc<S>>) -> Result<(), Violation> {
        if let Some(violation) = self.overdue(|due| due < moment.at) {
            return Err(violation);
        }
        match self.observer.see(moment, fact) {
            Some(RpcObservation::Begun {
                key,
                request,
                deadline: Some(deadline),
                ..
            }) if !self.open.contains_key(&key) => {
                let open = Open {
                    since: moment,
                    request: request.clone(),
                    deadline,
                };
                self.due.insert((open.due(), key));
                self.open.insert(key, open);
            }
            Some(RpcObservation::Ended { key, .. }) => self.ended += u64::from(self.close(key)),
            Some(RpcObservation::Crashed(node) | RpcObservation::Failed(node)) => {
                self.open.retain(|key, _| key.client != node);
                self.due.retain(|(_, key)| key.client != node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let is_past = |due| end.idle_since.is_some() || end.has_passed(due);
        self.overdue(is_past).map_or_else(
            || CheckResult::held(self.ended, "deadline"),
            CheckResult::Violated,
        )
    }
}

#[cfg(test)]
mod tests {
    use sim_core::kernel::id::NodeId;

    use super::super::harness::{Harness, panel};
    use super::*;
    use crate::rpc::CounterReply::Is;
    use crate::rpc::CounterRequest::{Add, Read};
    use crate::rpc::{CallOutcome, Counter};

    fn harness() -> Harness<DeadlineRespected<Counter>> {
        Harness::new(DeadlineRespected::new())
    }

    #[test]
    fn an_end_that_comes_too_late_is_caught() {
        let mut panel = panel::<Counter>();
        panel.ask(0, Add(1)).unwrap();
        let call = panel.follow(0, Add(1), Some(100));
        panel.execute(2, call, Add(1), Is(1), Some(1));
        panel.wait(101);
        panel.succeed(call, Is(1));
        assert_eq!(panel.violated(), ["deadline_respected"]);
    }

    #[test]
    fn may_end_in_the_very_instant_and_no_later() {
        let mut harness = harness();
        let calls = [100, 100].map(|deadline| harness.follow(0, Read, Some(deadline)));
        harness.begin(1, Read);
        harness.wait(100);
        harness.end_as(calls[0], CallOutcome::Unknown);
        harness.wait(1);
        assert_eq!(
            harness.ended(calls[1], CallOutcome::Unknown),
            Err(
                "node 0 began #0.2 Read at 0.000ms with a deadline of 100ms, \
                 and it had not ended at 100.000ms"
                    .into()
            )
        );
    }

    #[test]
    fn whatever_happens_next_shows_that_time_has_passed() {
        let mut harness = harness();
        harness.follow(0, Read, Some(100));
        harness.wait(50);
        harness.follow(1, Read, Some(100));
        harness.fact(&Observation::Crashed(NodeId(0))).unwrap();
        harness.wait(51);
        assert_eq!(
            harness.fact(&Observation::Healed),
            Ok(()),
            "a crashed client is exempt"
        );
        harness.wait(50);
        assert!(harness.fact(&Observation::Healed).is_err());
    }

    #[test]
    fn the_end_of_the_run_is_a_time_too() {
        let mut harness = harness();
        harness.follow(0, Read, Some(100));
        harness.wait(99);
        assert_eq!(
            harness.break_off(),
            CheckResult::NotExercised,
            "the deadline has not passed yet"
        );
        assert!(
            matches!(harness.finish(), CheckResult::Violated(_)),
            "the call can never end because the system is idle"
        );
        harness.wait(1);
        assert!(matches!(harness.break_off(), CheckResult::Violated(_)));
    }

    #[test]
    fn forgets_calls_that_are_over() {
        let mut harness = harness();
        for _ in 0..1_000 {
            let call = harness.follow(0, Read, Some(100));
            harness.wait(1);
            harness.end_as(call, CallOutcome::Unknown);
            assert!(harness.checker.open.is_empty() && harness.checker.due.is_empty());
        }
        assert_eq!(harness.finish(), CheckResult::Held("1000 deadlines".into()));
    }
}
