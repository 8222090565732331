//! The linearizability property of remote calls, and a checker for recorded histories.

mod check;
mod history;
mod search;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::{pluralize, summary};

use super::observer::{Observer, Occurrence, RpcObservation};
use crate::rpc::port::{CallOutcome, Executed, IdempotencyKey, Rpc};
use crate::rpc::service::Service;
use check::Start;
use search::Steps;

pub use check::{Unexplained, Verdict, check, check_within};
pub use history::{Operation, Response};

/// The base step budget of the linearizability search.
pub const STEPS: u64 = 2_000_000;
/// The additional step budget per call.
pub const STEPS_PER_CALL: u64 = 8;
/// The maximum total length of the retained histories. Beyond it, the result is inconclusive.
const KEPT_MAX: usize = 1 << 18;
/// The maximum number of legal replies that a violation message lists.
const NAMED_MAX: usize = 4;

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
/// Reports from servers serve only as search hints, with one exception. A Byzantine or excluded client is ignored, so
/// each write that a server executes for it is added to the history as a pending call.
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
#[derive(Clone, Debug, Hash)]
pub struct Linearizability<S: Service> {
    observer: Observer,
    objects: BTreeMap<u64, Object<S>>,
    /// The object ID and history index of each retained call that has no definite outcome.
    unanswered: BTreeMap<IdempotencyKey, (u64, usize)>,
    /// A logical clock that counts observations.
    clock: u64,
    steps: Steps,
    calls: u64,
    /// The total number of calls in the retained histories.
    kept: usize,
    gave_up: bool,
}

/// An object and its history since the last compaction.
#[derive(Clone, Debug, Hash)]
struct Object<S: Service> {
    start: Start<S>,
    history: Vec<Operation<S>>,
    /// The metadata of each operation, at the same index as in `history`.
    calls: Vec<Call>,
    under_way: usize,
    /// The minimum history length for the next compaction. A failed compaction sets it to twice the current length.
    worth: usize,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Call {
    key: IdempotencyKey,
    under_way: bool,
    /// The time at which the call ended, or at which it started if it has not ended.
    last: Moment,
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
            unanswered: BTreeMap::new(),
            clock: 0,
            steps: Steps::new(STEPS),
            calls: 0,
            kept: 0,
            gave_up: false,
        }
    }

    /// Adds a call to the history of its object as a pending operation, unless it is already there or is
    /// time-dependent.
    fn add(&mut self, moment: Moment, key: IdempotencyKey, request: &S::Request, under_way: bool) {
        if self.unanswered.contains_key(&key) || S::is_time_dependent(request) {
            return;
        }
        self.steps.left += STEPS_PER_CALL;
        self.calls += 1;
        self.kept += 1;
        let number = S::object_id(request);
        let object = self.objects.entry(number).or_insert_with(Object::new);
        self.unanswered.insert(key, (number, object.calls.len()));
        object.under_way += usize::from(under_way);
        object.calls.push(Call {
            key,
            under_way,
            last: moment,
        });
        object.history.push(Operation {
            request: request.clone(),
            begun: self.clock,
            response: Response::Pending,
            guess: Operation::<S>::NO_GUESS,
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
            CallOutcome::Refused | CallOutcome::Failed(_) => Response::NotExecuted,
            CallOutcome::Unknown | CallOutcome::Expired => Response::Pending,
        };
        let Some((number, place)) = self.unanswered.get(&key).copied() else {
            return Ok(());
        };
        if response != Response::Pending {
            self.unanswered.remove(&key);
        }
        let object = self
            .objects
            .get_mut(&number)
            .expect("the object of a retained call should exist");
        let call = &mut object.calls[place];
        if !core::mem::replace(&mut call.under_way, false) {
            return Ok(());
        }
        call.last = moment;
        object.under_way -= 1;
        object.history[place].response = response;
        self.settle(number)
    }

    fn on_executed(&mut self, moment: Moment, executed: &Executed<S::Request, S::Reply>) {
        let Executed { key, request, .. } = executed;
        if let Some((number, place)) = self.unanswered.get(key).copied() {
            let object = self
                .objects
                .get_mut(&number)
                .expect("the object of a retained call should exist");
            let operation = &mut object.history[place];
            operation.guess = operation.guess.min(self.clock);
        } else if self.observer.failures.is_untrusted(key.client) && !S::is_read_only(request) {
            self.add(moment, *key, request, false);
        }
    }

    /// Tries to replace the object's history with its possible final states, provided that no call on the object is in
    /// flight.
    fn settle(&mut self, number: u64) -> Result<(), Violation> {
        let object = self
            .objects
            .get_mut(&number)
            .expect("the object of an ended call should exist");
        if object.under_way > 0 || object.history.len() < object.worth {
            return Ok(());
        }
        let after = object.start.after(&object.history, &mut self.steps);
        let Some(start) = after.map_err(|unexplained| object.violation(&unexplained))? else {
            object.worth = 2 * object.history.len();
            return Ok(());
        };
        self.kept -= object.calls.len();
        for call in &object.calls {
            self.unanswered.remove(&call.key);
        }
        *object = Object {
            start,
            ..Object::new()
        };
        Ok(())
    }

    fn undecided(&self) -> CheckResult {
        CheckResult::Pending(format!(
            "inconclusive after {} of search through {}",
            pluralize(self.steps.taken, "step"),
            pluralize(self.calls, "call")
        ))
    }
}

impl<S: Service> Property<Rpc<S>> for Linearizability<S> {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Rpc<S>>) -> Result<(), Violation> {
        if self.gave_up {
            return Ok(());
        }
        self.clock += 1;
        match self.observer.see(moment, fact) {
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
            Some(RpcObservation::Crashed(client) | RpcObservation::Failed(client)) => {
                let calls = self.unanswered.keys().copied();
                let calls: Vec<IdempotencyKey> = calls.filter(|key| key.client == client).collect();
                for key in calls {
                    self.on_ended(moment, key, &CallOutcome::Unknown)?;
                }
            }
            _ => (),
        }
        // The result will be inconclusive, so free the histories.
        if self.steps.left == 0 || self.kept > KEPT_MAX {
            self.gave_up = true;
            self.objects.clear();
            self.unanswered.clear();
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let (mut violation, mut decided) = (None::<Violation>, !self.gave_up);
        for object in self.objects.values() {
            match object.start.check(&object.history, &mut self.steps) {
                Verdict::Linearizable => (),
                Verdict::Undecided => decided = false,
                Verdict::Unexplained(unexplained) => {
                    let found = object.violation(&unexplained);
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
            None if !decided => self.undecided(),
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
            start: Start::new(),
            history: Vec::new(),
            calls: Vec::new(),
            under_way: 0,
            worth: 0,
        }
    }

    fn violation(&self, unexplained: &Unexplained<S::Reply>) -> Violation {
        let Call { key, last, .. } = self.calls[unexplained.place];
        let operation = &self.history[unexplained.place];
        let answered = match &operation.response {
            Response::Returned(_, reply) => summary(reply),
            Response::Pending | Response::NotExecuted => String::new(),
        };
        let instead: Vec<String> = unexplained.instead.iter().map(summary).collect();
        let allowed = match &instead[..] {
            [] => None,
            [only] => Some(only.clone()),
            [few @ .., last] if instead.len() <= NAMED_MAX => {
                Some(format!("{} or {last}", few.join(", ")))
            }
            many => Some(format!("{} and others", many[..NAMED_MAX].join(", "))),
        };
        let why = match allowed {
            None => "which no order of the calls explains".into(),
            Some(allowed) => format!("but the earlier responses allow only {allowed}"),
        };
        let (node, request) = (key.client.0, summary(&operation.request));
        let what = format!("node {node} received {answered} for {key} {request}, {why}");
        Violation::new(last, &[key.client], what)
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

    use super::super::harness::{Harness, panel};
    use super::*;
    use crate::rpc::CounterReply::Is;
    use crate::rpc::CounterRequest::{Add, Read};
    use crate::rpc::{Counter, FencedRegister, FencedReply, FencedRequest};

    fn harness() -> Harness<Linearizability<Counter>> {
        Harness::new(Linearizability::new())
    }

    /// The read goes to a server that has not applied the write.
    #[test]
    fn a_stale_read_is_caught() {
        let mut panel = panel::<Counter>();
        let add = panel.begin(0, Add(1));
        panel.execute(2, add, Add(1), Is(1), Some(1));
        panel.succeed(add, Is(1));
        let read = panel.begin(1, Read);
        panel.execute(3, read, Read, Is(0), None);
        panel.succeed(read, Is(0));
        assert_eq!(panel.violated(), ["linearizability"]);
    }

    #[test]
    fn says_what_could_have_been_answered() {
        let mut harness = harness();
        let add = harness.begin(0, Add(1));
        harness.succeed(add, Is(1));
        let (add, read) = (harness.begin(0, Add(2)), harness.begin(1, Read));
        harness.end_as(add, CallOutcome::Unknown);
        assert_eq!(
            harness.ended(read, CallOutcome::Success(Is(2))),
            Err(
                "node 1 received 2 for #1.1 Read, but the earlier responses allow only 1 or 3"
                    .into()
            )
        );
    }

    /// A read of 0 after a read of 1 is illegal, regardless of when the pending addition takes effect.
    #[test]
    fn names_the_first_call_that_cannot_be_explained() {
        let mut harness = harness();
        let slow = harness.begin(0, Add(1));
        for (client, value) in [(1, 0), (2, 1), (1, 0), (2, 1)] {
            let read = harness.begin(client, Read);
            harness.succeed(read, Is(value));
        }
        let CheckResult::Violated(violation) = harness.finish() else {
            panic!("reading 1 and then 0 should be a violation");
        };
        assert_eq!(
            violation.message,
            "node 1 received 0 for #1.2 Read, but the earlier responses allow only 1"
        );
        assert_eq!(violation.nodes, [NodeId(1)]);
        assert!(harness.ended(slow, CallOutcome::Success(Is(1))).is_err());
    }

    #[test]
    fn what_is_not_known_may_happen_at_any_time_or_never() {
        for crash in [false, true] {
            let mut harness = harness();
            let call = harness.begin(0, Add(1));
            if crash {
                harness.fact(&Observation::Crashed(NodeId(0))).unwrap();
            } else {
                harness.end_as(call, CallOutcome::Unknown);
            }
            for value in [0, 0, 1, 1] {
                let read = harness.begin(1, Read);
                harness.succeed(read, Is(value));
            }
            assert_eq!(
                harness.checker.objects[&0].entries(),
                1,
                "the pending call has taken effect and should be discarded"
            );
            let read = harness.begin(1, Read);
            assert!(harness.ended(read, CallOutcome::Success(Is(0))).is_err());
        }
    }

    #[test]
    fn what_was_refused_has_not_happened() {
        let mut harness = harness();
        let (refused, read) = (harness.begin(0, Add(1)), harness.begin(1, Read));
        harness.end_as(refused, CallOutcome::Refused);
        assert!(harness.ended(read, CallOutcome::Success(Is(1))).is_err());
    }

    /// For a Byzantine client, the history contains the request that the server executed, as a pending call.
    #[test]
    fn failed_clients_are_not_heard_but_what_they_did_counts() {
        let mut harness = harness();
        harness.fact(&Observation::Byzantine(NodeId(0))).unwrap();
        let call = harness.begin(0, Add(1));
        harness.execute(2, call, Add(5), Is(5), Some(1));
        harness.succeed(call, Is(7));
        for value in [0, 5] {
            let read = harness.begin(1, Read);
            harness.succeed(read, Is(value));
        }
        assert!(matches!(harness.finish(), CheckResult::Held(_)));
    }

    #[test]
    fn services_that_look_at_the_clock_are_not_judged() {
        let mut panel = panel::<FencedRegister>();
        let look = panel.begin(0, FencedRequest::Look);
        let reply = FencedReply::Is("never written".into());
        panel.execute(2, look, FencedRequest::Look, reply.clone(), None);
        panel.succeed(look, reply);
        assert_eq!(panel.violated(), [""; 0]);
    }

    #[test]
    fn forgets_calls_that_are_over() {
        let mut harness = harness();
        let most = harness.a_million_calls(|checker| {
            let objects = checker.objects.values();
            let entries: usize = objects.map(Object::entries).sum();
            entries + checker.unanswered.len() + checker.kept
        });
        assert!(most <= 12, "{most}");
        let CheckResult::Held(what) = harness.finish() else {
            panic!("the history should be linearizable");
        };
        assert!(what.starts_with("999999 calls, "), "{what}");
    }

    /// Half of the additions with unknown outcomes took effect. They are identical, so the checker does not need to
    /// determine which ones.
    #[test]
    fn lost_calls_that_look_alike_are_one_thing_to_remember() {
        for (rounds, settles) in [(200, true), (10_000, false)] {
            let (mut harness, mut sum) = (harness(), 0);
            for round in 0..rounds {
                let lost = harness.begin(0, Add(1));
                harness.end_as(lost, CallOutcome::Unknown);
                sum += 1 + round % 2;
                let add = harness.begin(1, Add(1));
                harness.succeed(add, Is(sum));
            }
            let entries = harness.checker.objects[&0].entries();
            assert_eq!(entries <= 4, settles, "{entries}");
            assert!(matches!(harness.finish(), CheckResult::Held(_)));
        }
    }

    /// The subsets of 200 pending writes with 50 different values are too many to search.
    #[test]
    fn says_so_if_it_cannot_decide() {
        let mut harness = harness();
        for by in 0..200 {
            let lost = harness.begin(0, Add(1 << (by % 50)));
            harness.end_as(lost, CallOutcome::Unknown);
        }
        let read = harness.begin(1, Read);
        harness.succeed(read, Is(-1));
        let CheckResult::Pending(what) = harness.finish() else {
            panic!("the result should be inconclusive");
        };
        assert!(
            what.starts_with("inconclusive after 2001608 steps"),
            "{what}"
        );
    }
}
