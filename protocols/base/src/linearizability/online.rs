//! A linearizability checker that runs during a simulation, in bounded memory.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Display;
use core::hash::{Hash, Hasher};

use kernel::id::NodeId;
use kernel::property::{CheckResult, Description, Ignored, Moment, Violation};
use kernel::summary::{pluralize, summary};

use super::check::InitialConditions;
use super::search::StepBudget;
use super::{IllegalResponse, Operation, Response, SequentialSpec, Verdict};

/// The base step budget of the linearizability search.
pub const STEPS: u64 = 2_000_000;
/// The additional step budget per call.
pub const STEPS_PER_CALL: u64 = 8;
/// The maximum total length of the retained histories. If they grow longer, the result is
/// inconclusive.
const RETAINED_CALLS_MAX: usize = 1 << 18;
/// The maximum number of legal replies that a violation message lists.
const LISTED_REPLIES_MAX: usize = 4;

/// A checker for linearizability: each call appears to take effect at a single instant between its
/// invocation and its response (Herlihy and Wing 1990).
///
/// Calls are identified by keys of type `K`. A *pending* call may take effect at any time after its
/// invocation, or not at all.
///
/// Each object ([`SequentialSpec::object_id`]) is checked separately, because a history is
/// linearizable if the history of each object is (locality). Whenever an object has no calls in
/// flight, the checker compacts its history into the set of possible final states. If that is too
/// expensive, the checker keeps the history and checks it later, at the latest when the run ends.
///
/// The search has a budget of [`STEPS`] steps plus [`STEPS_PER_CALL`] per call. If it exhausts the
/// budget, the result is inconclusive.
///
/// Replies must depend only on the preceding requests, so
/// [time-dependent](SequentialSpec::is_time_dependent) calls are not checked.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OnlineChecker<S: SequentialSpec, K> {
    objects: BTreeMap<u64, Object<S, K>>,
    /// The object ID and history index of each retained call that has no definite outcome.
    unresolved: BTreeMap<K, (u64, usize)>,
    /// A logical clock that orders invocations, replies and hints.
    clock: u64,
    steps: StepBudget,
    calls: u64,
    /// The total number of calls in the retained histories.
    retained: usize,
    gave_up: bool,
}

/// An object and its history since the last compaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Object<S: SequentialSpec, K> {
    start: InitialConditions<S>,
    history: Vec<Operation<S>>,
    /// The metadata of each operation, at the same index as in `history`.
    calls: Vec<Call<K>>,
    in_flight: usize,
    /// The minimum history length for the next compaction. A failed compaction sets it to twice the
    /// current length.
    compaction_threshold: usize,
    /// The end of the last update before `history`.
    last_update: Ignored<Option<Moment>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Call<K> {
    key: K,
    in_flight: bool,
    /// The time at which the call ended. Until the call ends, this is its start time.
    last: Ignored<Moment>,
    /// See [`OnlineChecker::note_conflict`].
    conflict: Ignored<Option<Moment>>,
    search_memory: SearchMemory,
}

/// The memory that the search will need for a retained call. The engine estimates the size of a
/// checker from the bytes that it hashes, and the search is not part of the checker's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SearchMemory;

impl Hash for SearchMemory {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write(&[0; 112]);
    }
}

/// The identity of a call.
pub trait CallKey: Copy + Ord + Display {
    /// Returns the node that makes the call.
    fn client(self) -> NodeId;
}

impl<S: SequentialSpec, K: CallKey> Default for OnlineChecker<S, K> {
    fn default() -> Self {
        OnlineChecker::new()
    }
}

impl<S: SequentialSpec, K: CallKey> OnlineChecker<S, K> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        OnlineChecker {
            objects: BTreeMap::new(),
            unresolved: BTreeMap::new(),
            clock: 0,
            steps: StepBudget::new(STEPS),
            calls: 0,
            retained: 0,
            gave_up: false,
        }
    }

    /// Records the invocation of a call.
    pub fn invoke(&mut self, moment: Moment, key: K, request: &S::Request) {
        self.add(moment, key, request, true);
    }

    /// Records a call whose response will never be known.
    pub fn add_pending(&mut self, moment: Moment, key: K, request: &S::Request) {
        self.add(moment, key, request, false);
    }

    /// Records the reply to a call.
    ///
    /// # Errors
    /// Returns a violation if the history is now known not to be linearizable.
    pub fn reply(&mut self, moment: Moment, key: K, reply: S::Reply) -> Result<(), Violation> {
        self.clock += 1;
        self.end(moment, key, Response::Returned(self.clock, reply))
    }

    /// Records that a call ended without taking effect.
    ///
    /// # Errors
    /// As for [`OnlineChecker::reply`].
    pub fn fail(&mut self, moment: Moment, key: K) -> Result<(), Violation> {
        self.end(moment, key, Response::NotExecuted)
    }

    /// Records that a call ended with an unknown outcome, so that it stays pending.
    ///
    /// # Errors
    /// As for [`OnlineChecker::reply`].
    pub fn abandon(&mut self, moment: Moment, key: K) -> Result<(), Violation> {
        self.end(moment, key, Response::Pending)
    }

    /// Abandons all calls of a client, for example because it crashed.
    ///
    /// # Errors
    /// As for [`OnlineChecker::reply`].
    pub fn abandon_client(&mut self, moment: Moment, client: NodeId) -> Result<(), Violation> {
        let calls = self.unresolved.keys().copied();
        let calls: Vec<K> = calls.filter(|key| key.client() == client).collect();
        calls.into_iter().try_for_each(|key| self.abandon(moment, key))
    }

    /// Returns the number of stored entries, as a measure of memory use.
    #[must_use]
    pub fn entries(&self) -> usize {
        self.objects.values().map(Object::entries).sum::<usize>() + self.unresolved.len()
    }

    /// Adds a call to the history of its object as a pending operation. Does nothing if the call is
    /// already in the history or is time-dependent.
    fn add(&mut self, moment: Moment, key: K, request: &S::Request, in_flight: bool) {
        if self.gave_up || self.unresolved.contains_key(&key) || S::is_time_dependent(request) {
            return;
        }
        self.steps.remaining += STEPS_PER_CALL;
        self.clock += 1;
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
            conflict: Ignored(None),
            search_memory: SearchMemory,
        });
        object.history.push(Operation {
            request: request.clone(),
            invoked_at: self.clock,
            response: Response::Pending,
            hint: Operation::<S>::NO_HINT,
        });
        self.enforce_limits();
    }

    fn end(
        &mut self,
        moment: Moment,
        key: K,
        response: Response<S::Reply>,
    ) -> Result<(), Violation> {
        let Some((object_id, index)) = self.unresolved.get(&key).copied() else {
            return Ok(());
        };
        if response != Response::Pending {
            self.unresolved.remove(&key);
        }
        let object =
            self.objects.get_mut(&object_id).expect("the object of a retained call should exist");
        let call = &mut object.calls[index];
        if !core::mem::replace(&mut call.in_flight, false) {
            return Ok(());
        }
        *call.last = moment;
        object.in_flight -= 1;
        object.history[index].response = response;
        self.compact(object_id)?;
        self.enforce_limits();
        Ok(())
    }

    /// Records the earlier event that a violation cites if the reply to this call is illegal. That
    /// may become known only after other calls have ended.
    pub fn note_conflict(&mut self, key: K, earlier: Moment) {
        if let Some((object_id, index)) = self.unresolved.get(&key)
            && let Some(object) = self.objects.get_mut(object_id)
        {
            *object.calls[*index].conflict = Some(earlier);
        }
    }

    /// Records that a call probably takes effect now, which speeds up the search. Returns whether
    /// the call is unresolved.
    pub fn hint(&mut self, key: K) -> bool {
        let Some((object_id, index)) = self.unresolved.get(&key) else {
            return false;
        };
        self.clock += 1;
        let object =
            self.objects.get_mut(object_id).expect("the object of a retained call should exist");
        let operation = &mut object.history[*index];
        operation.hint = operation.hint.min(self.clock);
        true
    }

    /// Tries to replace the object's history with its possible final states, provided that no call
    /// on the object is in flight.
    fn compact(&mut self, object_id: u64) -> Result<(), Violation> {
        let object =
            self.objects.get_mut(&object_id).expect("the object of an ended call should exist");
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
        let last_update = Ignored(object.last_reply(|it, _, _| !S::is_read_only(&it.request)));
        *object = Object { start, last_update, ..Object::new() };
        Ok(())
    }

    fn inconclusive(&self) -> CheckResult {
        CheckResult::Pending(format!(
            "inconclusive after {} of search through {}",
            pluralize(self.steps.taken, "step"),
            pluralize(self.calls, "call")
        ))
    }

    fn enforce_limits(&mut self) {
        // The result will be inconclusive, so free the histories.
        if self.steps.remaining == 0 || self.retained > RETAINED_CALLS_MAX {
            self.gave_up = true;
            self.objects.clear();
            self.unresolved.clear();
        }
    }

    /// Checks the remaining histories at the end of a run.
    pub fn finish(&mut self) -> CheckResult {
        let mut violation = None::<Violation>;
        let mut decided = !self.gave_up;
        for object in self.objects.values() {
            match object.start.check(&object.history, &mut self.steps) {
                Verdict::Linearizable => (),
                Verdict::Inconclusive => decided = false,
                Verdict::NotLinearizable(illegal) => {
                    let found = object.violation(&illegal);
                    if violation.as_ref().is_none_or(|known| found.since < known.since) {
                        violation = Some(found);
                    }
                }
            }
        }
        match violation {
            Some(violation) => CheckResult::Violated(violation),
            None if !decided => self.inconclusive(),
            None if self.calls == 0 => CheckResult::held(0, "call"),
            None => CheckResult::Held(format!(
                "{}, {}",
                pluralize(self.calls, "call"),
                pluralize(self.steps.taken, "step")
            )),
        }
    }
}

impl<S: SequentialSpec, K: CallKey> Object<S, K> {
    fn new() -> Self {
        Object {
            start: InitialConditions::new(),
            history: Vec::new(),
            calls: Vec::new(),
            in_flight: 0,
            compaction_threshold: 0,
            last_update: Ignored(None),
        }
    }

    /// Returns the last reply in the history that `is_relevant`, given its logical time and its value,
    /// or else the end of the last update before the history.
    fn last_reply(
        &self,
        is_relevant: impl Fn(&Operation<S>, u64, &S::Reply) -> bool,
    ) -> Option<Moment> {
        let replies = self.history.iter().zip(&self.calls).filter(|(operation, _)| {
            matches!(&operation.response, Response::Returned(at, reply) if is_relevant(operation, *at, reply))
        });
        replies.map(|(_, call)| *call.last).max().or(*self.last_update)
    }

    /// Returns the last reply before an illegal call that it should have reflected: that of an update,
    /// or of a read with another result.
    fn contradicted_reply(&self, illegal: &Operation<S>) -> Option<Moment> {
        self.last_reply(|operation, at, reply| {
            let agrees = matches!(&illegal.response, Response::Returned(_, it) if it == reply);
            at < illegal.invoked_at && !(agrees && S::is_read_only(&operation.request))
        })
    }

    fn violation(&self, illegal: &IllegalResponse<S::Reply>) -> Violation {
        let Call { key, last, conflict, .. } = self.calls[illegal.index];
        let operation = &self.history[illegal.index];
        let received = match &operation.response {
            Response::Returned(_, reply) => summary(reply),
            Response::Pending | Response::NotExecuted => String::new(),
        };
        let legal_replies: Vec<String> =
            illegal.legal_replies.iter().map(|it| format!("`{}`", summary(it))).collect();
        let allowed = match &legal_replies[..] {
            [] => None,
            [only] => Some(only.clone()),
            [few @ .., last] if legal_replies.len() <= LISTED_REPLIES_MAX => {
                Some(format!("{} or {last}", few.join(", ")))
            }
            many => Some(format!("{} and others", many[..LISTED_REPLIES_MAX].join(", "))),
        };
        let reason = match allowed {
            None => "which no order of the calls explains".into(),
            Some(allowed) => format!("but the earlier responses allow only {allowed}"),
        };
        let node = key.client().named();
        let request = summary(&operation.request);
        let message = Description::about(
            key,
            format!("{node} received `{received}` for {key} {request}, {reason}"),
        );
        let conflicts_with = conflict.or_else(|| self.contradicted_reply(operation));
        Violation { conflicts_with, ..Violation::new(*last, &[key.client()], message) }
    }

    /// Returns the number of stored entries, as a measure of memory use.
    fn entries(&self) -> usize {
        self.start.possible.len() + self.start.pending.len() + self.history.len()
    }
}
