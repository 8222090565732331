//! The linearizability property of remote calls, and a checker for recorded histories.

mod check;
mod history;
mod search;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use sim_core::kernel::property::{
    CheckResult, Ignored, Moment, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::{pluralize, summary};

use super::observer::{Observer, Occurrence, RpcObservation};
use crate::rpc::port::{CallOutcome, Executed, IdempotencyKey, Rpc};
use crate::rpc::service::Service;
use check::InitialConditions;
use search::StepBudget;

pub use check::{IllegalResponse, Verdict, check, check_within};
pub use history::{Operation, Response};

/// The base step budget of the linearizability search.
pub const STEPS: u64 = 2_000_000;
/// The additional step budget per call.
pub const STEPS_PER_CALL: u64 = 8;
/// The maximum total length of the retained histories. If they grow longer, the result is inconclusive.
const RETAINED_CALLS_MAX: usize = 1 << 18;
/// The maximum number of legal replies that a violation message lists.
const LISTED_REPLIES_MAX: usize = 4;

/// A checker for linearizability: each call appears to take effect at a single instant between its invocation and its
/// response (Herlihy and Wing 1990).
///
/// The history consists of the outcomes that clients report:
///
/// * A successful call took effect and returned its reply.
/// * A call that was rejected or failed did not take effect.
/// * A call is *pending* if its outcome is unknown, it has not ended, or its client crashed. It may take effect at any
///   time after its invocation, or not at all.
///
/// Reports from servers serve only as search hints, except for the calls of Byzantine or excluded clients. The checker
/// ignores such a client's own reports, but its writes can still change the state. Each write that a server executes
/// for such a client is therefore added to the history as a pending call.
///
/// Each object ([`Service::object_id`]) is checked separately, because a history is linearizable if the history of each
/// object is (locality). Whenever an object has no calls in flight, the checker compacts its history into the set of
/// possible final states. If that is too expensive, the checker keeps the history and checks it later, at the latest
/// when the run ends.
///
/// The search has a budget of [`STEPS`] steps plus [`STEPS_PER_CALL`] per call. If it exhausts the budget, the result
/// is inconclusive.
///
/// Replies must depend only on the preceding requests, so [time-dependent](Service::is_time_dependent) calls are not
/// checked.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Linearizability<S: Service> {
    observer: Observer,
    objects: BTreeMap<u64, Object<S>>,
    /// The object ID and history index of each retained call that has no definite outcome.
    unresolved: BTreeMap<IdempotencyKey, (u64, usize)>,
    /// A logical clock that counts observations.
    clock: u64,
    steps: StepBudget,
    calls: u64,
    /// The total number of calls in the retained histories.
    retained: usize,
    gave_up: bool,
}

/// An object and its history since the last compaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Object<S: Service> {
    start: InitialConditions<S>,
    history: Vec<Operation<S>>,
    /// The metadata of each operation, at the same index as in `history`.
    calls: Vec<Call>,
    in_flight: usize,
    /// The minimum history length for the next compaction. A failed compaction sets it to twice the current length.
    compaction_threshold: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Call {
    key: IdempotencyKey,
    in_flight: bool,
    /// The time at which the call ended. Until the call ends, this is its start time.
    last: Ignored<Moment>,
}

impl<S: Service> Default for Linearizability<S> {
    fn default() -> Self {
        Linearizability::new()
    }
}

impl<S: Service> Linearizability<S> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        Linearizability {
            observer: Observer::new(),
            objects: BTreeMap::new(),
            unresolved: BTreeMap::new(),
            clock: 0,
            steps: StepBudget::new(STEPS),
            calls: 0,
            retained: 0,
            gave_up: false,
        }
    }

    /// Adds a call to the history of its object as a pending operation. Does nothing if the call is already in the
    /// history or is time-dependent.
    fn add(&mut self, moment: Moment, key: IdempotencyKey, request: &S::Request, in_flight: bool) {
        if self.unresolved.contains_key(&key) || S::is_time_dependent(request) {
            return;
        }
        self.steps.remaining += STEPS_PER_CALL;
        self.calls += 1;
        self.retained += 1;
        let object_id = S::object_id(request);
        let object = self.objects.entry(object_id).or_insert_with(Object::new);
        self.unresolved.insert(key, (object_id, object.calls.len()));
        object.in_flight += usize::from(in_flight);
        object.calls.push(Call {
            key,
            in_flight,
            last: Ignored(moment),
        });
        object.history.push(Operation {
            request: request.clone(),
            invoked_at: self.clock,
            response: Response::Pending,
            hint: Operation::<S>::NO_HINT,
        });
    }

    fn on_ended(
        &mut self,
        moment: Moment,
        key: IdempotencyKey,
        outcome: &CallOutcome<S::Reply>,
    ) -> Result<(), Violation> {
        let response = match outcome {
            CallOutcome::Success(reply) => Response::Returned(self.clock, reply.clone()),
            CallOutcome::Rejected | CallOutcome::Failed(_) => Response::NotExecuted,
            CallOutcome::Unknown | CallOutcome::Expired => Response::Pending,
        };
        let Some((object_id, index)) = self.unresolved.get(&key).copied() else {
            return Ok(());
        };
        if response != Response::Pending {
            self.unresolved.remove(&key);
        }
        let object = self
            .objects
            .get_mut(&object_id)
            .expect("the object of a retained call should exist");
        let call = &mut object.calls[index];
        if !core::mem::replace(&mut call.in_flight, false) {
            return Ok(());
        }
        *call.last = moment;
        object.in_flight -= 1;
        object.history[index].response = response;
        self.compact(object_id)
    }

    fn on_executed(&mut self, moment: Moment, executed: &Executed<S::Request, S::Reply>) {
        let Executed { key, request, .. } = executed;
        if let Some((object_id, index)) = self.unresolved.get(key).copied() {
            let object = self
                .objects
                .get_mut(&object_id)
                .expect("the object of a retained call should exist");
            let operation = &mut object.history[index];
            operation.hint = operation.hint.min(self.clock);
        } else if self.observer.failures.is_untrusted(key.client) && !S::is_read_only(request) {
            self.add(moment, *key, request, false);
        }
    }

    /// Tries to replace the object's history with its possible final states, provided that no call on the object is in
    /// flight.
    fn compact(&mut self, object_id: u64) -> Result<(), Violation> {
        let object = self
            .objects
            .get_mut(&object_id)
            .expect("the object of an ended call should exist");
        if object.in_flight > 0 || object.history.len() < object.compaction_threshold {
            return Ok(());
        }
        let after = object.start.after(&object.history, &mut self.steps);
        let Some(start) = after.map_err(|illegal| object.violation(&illegal))? else {
            object.compaction_threshold = 2 * object.history.len();
            return Ok(());
        };
        self.retained -= object.calls.len();
        for call in &object.calls {
            self.unresolved.remove(&call.key);
        }
        *object = Object {
            start,
            ..Object::new()
        };
        Ok(())
    }

    fn inconclusive(&self) -> CheckResult {
        CheckResult::Pending(format!(
            "inconclusive after {} of search through {}",
            pluralize(self.steps.taken, "step"),
            pluralize(self.calls, "call")
        ))
    }
}

impl<S: Service> Property<Rpc<S>> for Linearizability<S> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Rpc<S>>,
    ) -> Result<(), Violation> {
        if self.gave_up {
            return Ok(());
        }
        self.clock += 1;
        match self.observer.observe(moment, observation) {
            Some(RpcObservation::Begun { key, request, .. }) => {
                self.add(moment, key, request, true)
            }
            Some(RpcObservation::Ended { key, outcome, .. }) => {
                self.on_ended(moment, key, outcome)?
            }
            Some(RpcObservation::Executed {
                executed,
                occurrence: Occurrence::New | Occurrence::Rewound,
                ..
            }) => self.on_executed(moment, executed),
            // The client will never report an outcome for its pending calls.
            Some(RpcObservation::Crashed(client) | RpcObservation::Untrusted(client)) => {
                let calls = self.unresolved.keys().copied();
                let calls: Vec<IdempotencyKey> = calls.filter(|key| key.client == client).collect();
                for key in calls {
                    self.on_ended(moment, key, &CallOutcome::Unknown)?;
                }
            }
            _ => (),
        }
        // The result will be inconclusive, so free the histories.
        if self.steps.remaining == 0 || self.retained > RETAINED_CALLS_MAX {
            self.gave_up = true;
            self.objects.clear();
            self.unresolved.clear();
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let (mut violation, mut decided) = (None::<Violation>, !self.gave_up);
        for object in self.objects.values() {
            match object.start.check(&object.history, &mut self.steps) {
                Verdict::Linearizable => (),
                Verdict::Inconclusive => decided = false,
                Verdict::NotLinearizable(illegal) => {
                    let found = object.violation(&illegal);
                    if violation
                        .as_ref()
                        .is_none_or(|known| found.since < known.since)
                    {
                        violation = Some(found);
                    }
                }
            }
        }
        match violation {
            Some(violation) => CheckResult::Violated(violation),
            None if !decided => self.inconclusive(),
            None if self.calls == 0 => CheckResult::NotExercised,
            None => CheckResult::Held(format!(
                "{}, {}",
                pluralize(self.calls, "call"),
                pluralize(self.steps.taken, "step")
            )),
        }
    }
}

impl<S: Service> Object<S> {
    fn new() -> Self {
        Object {
            start: InitialConditions::new(),
            history: Vec::new(),
            calls: Vec::new(),
            in_flight: 0,
            compaction_threshold: 0,
        }
    }

    fn violation(&self, illegal: &IllegalResponse<S::Reply>) -> Violation {
        let Call { key, last, .. } = self.calls[illegal.index];
        let operation = &self.history[illegal.index];
        let received = match &operation.response {
            Response::Returned(_, reply) => summary(reply),
            Response::Pending | Response::NotExecuted => String::new(),
        };
        let legal_replies: Vec<String> = illegal.legal_replies.iter().map(summary).collect();
        let allowed = match &legal_replies[..] {
            [] => None,
            [only] => Some(only.clone()),
            [few @ .., last] if legal_replies.len() <= LISTED_REPLIES_MAX => {
                Some(format!("{} or {last}", few.join(", ")))
            }
            many => Some(format!(
                "{} and others",
                many[..LISTED_REPLIES_MAX].join(", ")
            )),
        };
        let reason = match allowed {
            None => "which no order of the calls explains".into(),
            Some(allowed) => format!("but the earlier responses allow only {allowed}"),
        };
        let (node, request) = (key.client.0, summary(&operation.request));
        let message = format!("node {node} received {received} for {key} {request}, {reason}");
        Violation::new(*last, &[key.client], message)
    }

    /// Returns the number of stored entries, as a measure of memory use.
    #[cfg(test)]
    fn entries(&self) -> usize {
        self.start.possible.len() + self.start.pending.len() + self.history.len()
    }
}

#[cfg(test)]
mod tests {
    use sim_core::kernel::id::NodeId;

    use super::super::harness::{Harness, all_checkers};
    use super::*;
    use crate::rpc::CounterReply::Value;
    use crate::rpc::CounterRequest::{Add, Read};
    use crate::rpc::{Counter, FencedRegister, FencedReply, FencedRequest};

    fn harness() -> Harness<Linearizability<Counter>> {
        Harness::new(Linearizability::new())
    }

    /// The read goes to a server that has not applied the write.
    #[test]
    fn detects_stale_read() {
        let mut harness = all_checkers::<Counter>();
        let add = harness.begin(0, Add(1));
        harness.execute(2, add, Add(1), Value(1), Some(1));
        harness.succeed(add, Value(1));
        let read = harness.begin(1, Read);
        harness.execute(3, read, Read, Value(0), None);
        harness.succeed(read, Value(0));
        assert_eq!(harness.violated(), ["linearizability"]);
    }

    #[test]
    fn violation_lists_legal_replies() {
        let mut harness = harness();
        let add = harness.begin(0, Add(1));
        harness.succeed(add, Value(1));
        let (add, read) = (harness.begin(0, Add(2)), harness.begin(1, Read));
        harness.end_as(add, CallOutcome::Unknown);
        assert_eq!(
            harness.try_end(read, CallOutcome::Success(Value(2))),
            Err(
                "node 1 received 2 for #1.1 Read, but the earlier responses allow only 1 or 3"
                    .into()
            )
        );
    }

    /// A read of 0 after a read of 1 is illegal, regardless of when the pending addition takes effect.
    #[test]
    fn reports_first_illegal_response() {
        let mut harness = harness();
        let slow = harness.begin(0, Add(1));
        for (client, value) in [(1, 0), (2, 1), (1, 0), (2, 1)] {
            let read = harness.begin(client, Read);
            harness.succeed(read, Value(value));
        }
        let CheckResult::Violated(violation) = harness.finish() else {
            panic!("reading 1 and then 0 should be a violation");
        };
        assert_eq!(
            violation.message,
            "node 1 received 0 for #1.2 Read, but the earlier responses allow only 1"
        );
        assert_eq!(violation.nodes, [NodeId(1)]);
        assert!(
            harness
                .try_end(slow, CallOutcome::Success(Value(1)))
                .is_err()
        );
    }

    #[test]
    fn pending_call_may_take_effect_at_any_time() {
        for crash in [false, true] {
            let mut harness = harness();
            let call = harness.begin(0, Add(1));
            if crash {
                harness.observe(&Observation::Crashed(NodeId(0))).unwrap();
            } else {
                harness.end_as(call, CallOutcome::Unknown);
            }
            for value in [0, 0, 1, 1] {
                let read = harness.begin(1, Read);
                harness.succeed(read, Value(value));
            }
            assert_eq!(
                harness.checker.objects[&0].entries(),
                1,
                "the pending call has taken effect and should be discarded"
            );
            let read = harness.begin(1, Read);
            assert!(
                harness
                    .try_end(read, CallOutcome::Success(Value(0)))
                    .is_err()
            );
        }
    }

    #[test]
    fn rejected_call_has_no_effect() {
        let mut harness = harness();
        let (refused, read) = (harness.begin(0, Add(1)), harness.begin(1, Read));
        harness.end_as(refused, CallOutcome::Rejected);
        assert!(
            harness
                .try_end(read, CallOutcome::Success(Value(1)))
                .is_err()
        );
    }

    /// For a Byzantine client, the history contains the request that the server executed, as a pending call.
    #[test]
    fn uses_server_reports_for_byzantine_clients() {
        let mut harness = harness();
        harness.observe(&Observation::Byzantine(NodeId(0))).unwrap();
        let call = harness.begin(0, Add(1));
        harness.execute(2, call, Add(5), Value(5), Some(1));
        harness.succeed(call, Value(7));
        for value in [0, 5] {
            let read = harness.begin(1, Read);
            harness.succeed(read, Value(value));
        }
        assert!(matches!(harness.finish(), CheckResult::Held(_)));
    }

    #[test]
    fn skips_time_dependent_calls() {
        let mut harness = all_checkers::<FencedRegister>();
        let look = harness.begin(0, FencedRequest::ReadRegister);
        let reply = FencedReply::Value("never written".into());
        harness.execute(2, look, FencedRequest::ReadRegister, reply.clone(), None);
        harness.succeed(look, reply);
        assert_eq!(harness.violated(), [""; 0]);
    }

    #[test]
    fn discards_completed_calls() {
        let mut harness = harness();
        let peak = harness.run_many_calls(|checker| {
            let objects = checker.objects.values();
            let entries: usize = objects.map(Object::entries).sum();
            entries + checker.unresolved.len() + checker.retained
        });
        assert!(peak <= 12, "{peak}");
        let CheckResult::Held(message) = harness.finish() else {
            panic!("the history should be linearizable");
        };
        assert!(message.starts_with("30000 calls, "), "{message}");
    }

    /// Half of the additions with unknown outcomes took effect. They are identical, so the checker does not need to
    /// determine which ones.
    #[test]
    fn groups_identical_pending_calls() {
        for (rounds, is_compacted) in [(200, true), (10_000, false)] {
            let (mut harness, mut sum) = (harness(), 0);
            for round in 0..rounds {
                let lost = harness.begin(0, Add(1));
                harness.end_as(lost, CallOutcome::Unknown);
                sum += 1 + round % 2;
                let add = harness.begin(1, Add(1));
                harness.succeed(add, Value(sum));
            }
            let entries = harness.checker.objects[&0].entries();
            assert_eq!(entries <= 4, is_compacted, "{entries}");
            assert!(matches!(harness.finish(), CheckResult::Held(_)));
        }
    }

    /// The subsets of 200 pending writes with 50 different values are too many to search.
    #[test]
    fn exhausted_budget_is_inconclusive() {
        let mut harness = harness();
        for by in 0..200 {
            let lost = harness.begin(0, Add(1 << (by % 50)));
            harness.end_as(lost, CallOutcome::Unknown);
        }
        let read = harness.begin(1, Read);
        harness.succeed(read, Value(-1));
        let CheckResult::Pending(message) = harness.finish() else {
            panic!("the result should be inconclusive");
        };
        assert!(
            message.starts_with("inconclusive after 2001608 steps"),
            "{message}"
        );
    }
}
