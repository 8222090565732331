//! Linearizability: each call seems to take effect at one instant between its beginning and its end (Herlihy and Wing 1990).
//!
//! Judged are the answers that clients were given, and nothing that servers say. A call that was refused or failed has not
//! happened. One whose outcome is not known, that has not ended, or whose client has crashed, has happened at any time
//! after it began, or not at all. What a failed client has asked for is what servers say they have carried out for it.
//!
//! Objects are judged apart ([`Service::object`]): a history is linearizable if the history of each object is (locality).
//! Whenever no call on an object is under way, the states that it may be in are found, and the history is forgotten; if
//! that takes too long it is kept, and judged in the end. The search may take [`STEPS`] steps and [`STEPS_PER_CALL`]
//! for every call; after that the finding is that nobody knows.
//!
//! Replies must depend on nothing but the requests before: calls that are [timed](Service::is_timed) are not judged.

mod history;
mod judge;
mod search;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::{counted, summary};

use super::observer::{Observation, Observer, Occurrence};
use crate::rpc::port::{Executed, Key, Outcome, Rpc};
use crate::rpc::service::Service;
use judge::Start;
use search::Steps;

pub use history::{Operation, Response};
pub use judge::{Unexplained, Verdict, judge, judge_within};

/// So many steps may be taken in all to find an order of the calls …
pub const STEPS: u64 = 2_000_000;
/// … and so many more for every call.
pub const STEPS_PER_CALL: u64 = 8;
/// If histories grow longer than this because they cannot be settled, nobody knows either.
const KEPT_MAX: usize = 1 << 18;
/// So many answers that could have been given are named.
const NAMED_MAX: usize = 4;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct Linearizability<S: Service> {
    observer: Observer,
    objects: BTreeMap<u64, Object<S>>,
    /// Where to find the calls that have not been answered, of those that are kept: their object and their place.
    unanswered: BTreeMap<Key, (u64, usize)>,
    /// Events so far.
    clock: u64,
    steps: Steps,
    calls: u64,
    /// How many calls are kept in all histories.
    kept: usize,
    gave_up: bool,
}

/// An object, and its history since the last time that its state was known.
#[derive(Clone, Debug, Hash)]
struct Object<S: Service> {
    start: Start<S>,
    history: Vec<Operation<S>>,
    /// What else there is to know of each operation of the history.
    calls: Vec<Call>,
    under_way: usize,
    /// Shorter histories are not settled: the last attempt took too many steps.
    worth: usize,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Call {
    key: Key,
    under_way: bool,
    /// When it began or, once it has ended, when that was.
    last: Moment,
}

impl<S: Service> Default for Linearizability<S> {
    fn default() -> Self {
        Linearizability::new()
    }
}

impl<S: Service> Linearizability<S> {
    /// For any number of processes.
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

    /// A call that is not known yet: it is under way, or has happened or not.
    fn add(&mut self, moment: Moment, key: Key, request: &S::Request, under_way: bool) {
        if self.unanswered.contains_key(&key) || S::is_timed(request) {
            return;
        }
        self.steps.left += STEPS_PER_CALL;
        self.calls += 1;
        self.kept += 1;
        let number = S::object(request);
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
        key: Key,
        outcome: &Outcome<S::Reply>,
    ) -> Result<(), Violation> {
        let response = match outcome {
            Outcome::Success(reply) => Response::Returned(self.clock, reply.clone()),
            Outcome::Refused | Outcome::Failed(_) => Response::NotExecuted,
            Outcome::Unknown | Outcome::Expired => Response::Pending,
        };
        let Some((number, place)) = self.unanswered.get(&key).copied() else {
            return Ok(());
        };
        if response != Response::Pending {
            self.unanswered.remove(&key);
        }
        let object = self.objects.get_mut(&number).expect("it has this call");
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
            let object = self.objects.get_mut(&number).expect("it has this call");
            let operation = &mut object.history[place];
            operation.guess = operation.guess.min(self.clock);
        } else if self.observer.failures.has_failed(key.client) && !S::reads(request) {
            self.add(moment, *key, request, false);
        }
    }

    /// If no call on this object is under way, forgets its history as soon as the states are found in which it may end.
    fn settle(&mut self, number: u64) -> Result<(), Violation> {
        let object = self.objects.get_mut(&number).expect("a call was on it");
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

    fn undecided(&self) -> Finding {
        Finding::Pending(format!(
            "undecided after {} of search through {}",
            counted(self.steps.taken, "step"),
            counted(self.calls, "call")
        ))
    }
}

impl<S: Service> Property<Rpc<S>> for Linearizability<S> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Rpc<S>>) -> Result<(), Violation> {
        if self.gave_up {
            return Ok(());
        }
        self.clock += 1;
        match self.observer.see(moment, fact) {
            Some(Observation::Begun { key, request, .. }) => self.add(moment, key, request, true),
            Some(Observation::Ended { key, outcome, .. }) => self.on_ended(moment, key, outcome)?,
            Some(Observation::Executed {
                executed,
                occurrence: Occurrence::New | Occurrence::Rewound,
                ..
            }) => self.on_executed(moment, executed),
            // Nothing more is heard of the calls of this client.
            Some(Observation::Crashed(client) | Observation::Failed(client)) => {
                let calls = self.unanswered.keys().copied();
                let calls: Vec<Key> = calls.filter(|key| key.client == client).collect();
                for key in calls {
                    self.on_ended(moment, key, &Outcome::Unknown)?;
                }
            }
            _ => (),
        }
        // Nobody will know: nothing needs to be kept.
        if self.steps.left == 0 || self.kept > KEPT_MAX {
            self.gave_up = true;
            self.objects.clear();
            self.unanswered.clear();
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        let (mut violation, mut decided) = (None::<Violation>, !self.gave_up);
        for object in self.objects.values() {
            match object.start.judge(&object.history, &mut self.steps) {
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
            Some(violation) => Finding::Violated(violation),
            None if !decided => self.undecided(),
            None if self.calls == 0 => Finding::NotExercised,
            None => Finding::Held(format!(
                "{}, {}",
                counted(self.calls, "call"),
                counted(self.steps.taken, "step")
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
            Some(allowed) => format!("but all that was answered before allows {allowed}"),
        };
        let (node, request) = (key.client.0, summary(&operation.request));
        let what = format!("node {node} was answered {answered} to {key} {request}, {why}");
        Violation::new(last, &[key.client], what)
    }

    /// How many things are remembered.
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
    use crate::rpc::{Counter, Fenced, FencedReply, FencedRequest};

    fn harness() -> Harness<Linearizability<Counter>> {
        Harness::new(Linearizability::new())
    }

    /// The server answers what it knows, and knows too little.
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
        harness.end_as(add, Outcome::Unknown);
        assert_eq!(
            harness.ended(read, Outcome::Success(Is(2))),
            Err(
                "node 1 was answered 2 to #1.1 Read, but all that was answered before allows 1 or 3"
                    .into()
            )
        );
    }

    /// The two reads contradict each other, whatever the addition did.
    #[test]
    fn names_the_first_call_that_cannot_be_explained() {
        let mut harness = harness();
        let slow = harness.begin(0, Add(1));
        for (client, value) in [(1, 0), (2, 1), (1, 0), (2, 1)] {
            let read = harness.begin(client, Read);
            harness.succeed(read, Is(value));
        }
        let Finding::Violated(violation) = harness.finish() else {
            panic!("one, then none");
        };
        assert_eq!(
            violation.what,
            "node 1 was answered 0 to #1.2 Read, but all that was answered before allows 1"
        );
        assert_eq!(violation.nodes, [NodeId(1)]);
        assert!(harness.ended(slow, Outcome::Success(Is(1))).is_err());
    }

    #[test]
    fn what_is_not_known_may_happen_at_any_time_or_never() {
        for crash in [false, true] {
            let mut harness = harness();
            let call = harness.begin(0, Add(1));
            if crash {
                harness.fact(&Fact::Crashed(NodeId(0))).unwrap();
            } else {
                harness.end_as(call, Outcome::Unknown);
            }
            for value in [0, 0, 1, 1] {
                let read = harness.begin(1, Read);
                harness.succeed(read, Is(value));
            }
            assert_eq!(harness.checker.objects[&0].entries(), 1, "it has happened");
            let read = harness.begin(1, Read);
            assert!(harness.ended(read, Outcome::Success(Is(0))).is_err());
        }
    }

    #[test]
    fn what_was_refused_has_not_happened() {
        let mut harness = harness();
        let (refused, read) = (harness.begin(0, Add(1)), harness.begin(1, Read));
        harness.end_as(refused, Outcome::Refused);
        assert!(harness.ended(read, Outcome::Success(Is(1))).is_err());
    }

    /// Only what a server says it did for a client that failed has happened, or not.
    #[test]
    fn failed_clients_are_not_heard_but_what_they_did_counts() {
        let mut harness = harness();
        harness.fact(&Fact::Failed(NodeId(0))).unwrap();
        let call = harness.begin(0, Add(1));
        harness.execute(2, call, Add(5), Is(5), Some(1));
        harness.succeed(call, Is(7));
        for value in [0, 5] {
            let read = harness.begin(1, Read);
            harness.succeed(read, Is(value));
        }
        assert!(matches!(harness.finish(), Finding::Held(_)));
    }

    #[test]
    fn services_that_look_at_the_clock_are_not_judged() {
        let mut panel = panel::<Fenced>();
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
        let Finding::Held(what) = harness.finish() else {
            panic!("all is well");
        };
        assert!(what.starts_with("999999 calls, "), "{what}");
    }

    /// Half of the lost additions have happened, and nobody can tell which; but they all look alike.
    #[test]
    fn lost_calls_that_look_alike_are_one_thing_to_remember() {
        for (rounds, settles) in [(200, true), (10_000, false)] {
            let (mut harness, mut sum) = (harness(), 0);
            for round in 0..rounds {
                let lost = harness.begin(0, Add(1));
                harness.end_as(lost, Outcome::Unknown);
                sum += 1 + round % 2;
                let add = harness.begin(1, Add(1));
                harness.succeed(add, Is(sum));
            }
            let entries = harness.checker.objects[&0].entries();
            assert_eq!(entries <= 4, settles, "{entries}");
            assert!(matches!(harness.finish(), Finding::Held(_)));
        }
    }

    /// Whether any of two hundred writes that differ has happened is more than can be found out.
    #[test]
    fn says_so_if_it_cannot_decide() {
        let mut harness = harness();
        for by in 0..200 {
            let lost = harness.begin(0, Add(1 << (by % 50)));
            harness.end_as(lost, Outcome::Unknown);
        }
        let read = harness.begin(1, Read);
        harness.succeed(read, Is(-1));
        let Finding::Pending(what) = harness.finish() else {
            panic!("nobody can know");
        };
        assert!(what.starts_with("undecided after 2001608 steps"), "{what}");
    }
}
