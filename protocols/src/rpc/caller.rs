//! The calling side of an RPC: attempts, timeouts, retries and hedging.
//!
//! Both [clients](super::Client) and [servers](super::Server) that call backends contain a caller. A call is reported
//! as rejected only if every attempt was rejected and the links cannot duplicate a request. Any other call that ends
//! without a reply has an unknown outcome.

mod balancing;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use spec::rpc::{CallOutcome, FailureCause, IdempotencyKey, Service};

use super::breaker::{CircuitBreaker, Permit};
use super::budget::RetryBudget;
use super::message::{CallId, CallResult, Message, Timer};
use super::policy::CallPolicy;

/// The state of a process's outgoing calls.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Caller<S: Service> {
    policy: CallPolicy,
    servers: Vec<NodeId>,
    incarnation: u32,
    /// Sequence number of the most recent call.
    last_call_number: u32,
    /// Index of the next server in round-robin order, or of the presumed leader.
    server_index: u32,
    budget: Option<RetryBudget>,
    breakers: BTreeMap<NodeId, CircuitBreaker>,
    pending: BTreeMap<u32, PendingCall<S::Request>>,
}

/// The parameters of a new call.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NewCall<Q> {
    /// Idempotency key.
    pub key: IdempotencyKey,
    /// Operation to execute.
    pub request: Q,
    /// Server that must handle the call. If `None`, the load balancer picks one.
    pub target: Option<NodeId>,
    /// Deadline, on the monotonic clock.
    pub deadline: Option<LocalTime>,
    /// Sequence number of the client's oldest incomplete call. If `None`, this process is the client, and the number is
    /// derived from its pending calls.
    pub first_incomplete: Option<u32>,
}

/// A call that has not completed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingCall<Q> {
    call: NewCall<Q>,
    attempts: Vec<Attempt>,
    retries: u32,
    /// Backoff delay before the most recent retry.
    last_backoff: Option<SimDuration>,
    /// Whether the call is backing off, as opposed to waiting for a reply.
    is_backing_off: bool,
    /// Number of redirects since the last backoff.
    redirects: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Attempt {
    server: NodeId,
    sent_at: LocalTime,
    /// Permit from the server's circuit breaker, if there is a breaker.
    permit: Option<Permit>,
    state: AttemptState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum AttemptState {
    InFlight,
    Replied,
    TimedOut,
    Rejected,
    /// The server replied that it does not know the outcome.
    Unknown,
}

/// A completed call and its outcome.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CompletedCall<Q, R> {
    /// Sequence number of the call at this caller.
    pub number: u32,
    /// Idempotency key.
    pub key: IdempotencyKey,
    /// Requested operation.
    pub request: Q,
    /// Outcome of the call.
    pub outcome: CallOutcome<R>,
    /// Number of attempts, including retries and hedged requests.
    pub attempts: u32,
}

type CompletedCallOf<S> = CompletedCall<<S as Service>::Request, <S as Service>::Reply>;

impl<S: Service> Caller<S> {
    /// Creates a caller for the given servers.
    ///
    /// # Panics
    /// Panics if `servers` is empty.
    #[must_use]
    pub fn new(policy: CallPolicy, servers: Vec<NodeId>) -> Self {
        assert!(!servers.is_empty(), "a caller needs at least one server");
        Caller {
            budget: policy.budget.map(RetryBudget::new),
            policy,
            servers,
            incarnation: 0,
            last_call_number: 0,
            server_index: 0,
            breakers: BTreeMap::new(),
            pending: BTreeMap::new(),
        }
    }

    /// Sets the incarnation when the process starts or restarts.
    pub const fn boot(&mut self, incarnation: u32) {
        self.incarnation = incarnation;
    }

    /// Returns the incarnation of the process.
    pub const fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// Returns the call policy.
    pub const fn policy(&self) -> &CallPolicy {
        &self.policy
    }

    /// Returns the servers that this caller calls.
    pub fn servers(&self) -> &[NodeId] {
        &self.servers
    }

    /// Returns the sequence number that the next call will get.
    pub const fn next_call_number(&self) -> u32 {
        self.last_call_number + 1
    }

    /// Returns the number of calls in flight.
    pub fn in_flight(&self) -> usize {
        self.pending.len()
    }

    /// Returns the deadline for a call that starts now: the earlier of the policy's deadline and `inherited`. The
    /// inherited deadline applies only if the policy propagates deadlines.
    pub fn effective_deadline<P: Protocol>(
        &self,
        inherited: Option<LocalTime>,
        fx: &mut impl Effects<P>,
    ) -> Option<LocalTime> {
        let inherited = inherited.filter(|_| self.policy.propagate_deadline);
        let Some(policy_deadline) = self.policy.deadline else {
            return inherited;
        };
        let policy_deadline = fx.monotonic().after(policy_deadline);
        Some(inherited.map_or(policy_deadline, |inherited| inherited.min(policy_deadline)))
    }

    /// Starts a call. Returns the completed call if it fails immediately.
    pub fn call<P, Q>(
        &mut self,
        call: NewCall<S::Request>,
        fx: &mut impl Effects<P>,
    ) -> Option<CompletedCallOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        self.last_call_number += 1;
        let number = self.last_call_number;
        let is_full = |limit| self.pending.len() >= limit as usize;
        let failure = if self.policy.max_in_flight.is_some_and(is_full) {
            fx.mark("too_many_calls");
            Some(FailureCause::BulkheadFull)
        } else if call
            .deadline
            .is_some_and(|deadline| deadline <= fx.monotonic())
        {
            Some(FailureCause::DeadlineExceeded)
        } else {
            None
        };
        let pending = PendingCall {
            call,
            attempts: Vec::new(),
            retries: 0,
            last_backoff: None,
            is_backing_off: false,
            redirects: 0,
        };
        if let Some(cause) = failure {
            return Some(pending.into_completed(number, CallOutcome::Failed(cause)));
        }
        if let Some(budget) = &mut self.budget {
            budget.deposit();
        }
        self.pending.insert(number, pending);
        let completed = self.start_attempt(number, fx);
        if let (None, Some(hedge)) = (&completed, self.policy.hedge) {
            fx.arm(Timer::Hedge(number), hedge.delay);
        }
        completed
    }

    /// Handles a reply. Returns the call if the reply completes it.
    pub fn on_reply<P, Q>(
        &mut self,
        from: NodeId,
        reply: (CallId, u32, CallResult<S::Reply>),
        fx: &mut impl Effects<P>,
    ) -> Option<CompletedCallOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let (call_id, attempt, result) = reply;
        let (number, now) = (call_id.number, fx.monotonic());
        let index = attempt.checked_sub(1)? as usize;
        let pending = self.pending.get_mut(&number);
        let pending = pending.filter(|_| call_id.incarnation == self.incarnation)?;
        let sent_attempt = pending
            .attempts
            .get_mut(index)
            .filter(|sent_attempt| sent_attempt.server == from)?;
        let (previous_state, permit) = (sent_attempt.state, sent_attempt.permit);
        if previous_state == AttemptState::TimedOut && self.policy.cancel_on_timeout {
            return None;
        }
        sent_attempt.state = match &result {
            CallResult::Success(_) | CallResult::Expired => AttemptState::Replied,
            CallResult::Rejected | CallResult::NotLeader(_) => AttemptState::Rejected,
            CallResult::Unknown => AttemptState::Unknown,
        };
        match result {
            CallResult::Success(reply) => {
                let was_retried = pending.retries > 0;
                self.record_success(from, permit, fx);
                if was_retried {
                    fx.mark("retry_succeeded");
                }
                return self.complete(number, CallOutcome::Success(reply), fx);
            }
            CallResult::Expired => {
                self.record_success(from, permit, fx);
                return self.complete(number, CallOutcome::Expired, fx);
            }
            // An attempt that has timed out was already counted as a failure, so the arms below do not count it again.
            CallResult::NotLeader(Some(leader)) => {
                self.record_success(from, permit, fx);
                if self.follow_redirect(number, from, leader) {
                    return self.start_attempt(number, fx);
                }
            }
            CallResult::Rejected | CallResult::Unknown | CallResult::NotLeader(None)
                if previous_state == AttemptState::InFlight =>
            {
                self.record_failure(from, permit, now, fx);
            }
            CallResult::Rejected | CallResult::Unknown | CallResult::NotLeader(None) => (),
        }
        let pending = &self.pending[&number];
        let has_in_flight = pending
            .attempts
            .iter()
            .any(|sent_attempt| sent_attempt.state == AttemptState::InFlight);
        if has_in_flight || pending.is_backing_off {
            return None;
        }
        self.retry(number, fx)
    }

    /// Handles a call's timer, which signals a timeout, the deadline or the end of a backoff. Returns the call if it
    /// completes.
    pub fn on_attempt_timer<P, Q>(
        &mut self,
        number: u32,
        fx: &mut impl Effects<P>,
    ) -> Option<CompletedCallOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let now = fx.monotonic();
        let pending = self.pending.get_mut(&number)?;
        let deadline_passed = pending
            .call
            .deadline
            .is_some_and(|deadline| deadline <= now);
        if pending.is_backing_off && !deadline_passed {
            (pending.is_backing_off, pending.redirects) = (false, 0);
            return self.start_attempt(number, fx);
        }
        // Each attempt has a separate timeout, so a hedged request times out later than the original.
        let timeout = self.policy.timeout;
        let mut timed_out = Vec::new();
        let mut next_timeout = None;
        for attempt in pending
            .attempts
            .iter_mut()
            .filter(|attempt| attempt.state == AttemptState::InFlight)
        {
            let timeout_at = attempt.sent_at.after(timeout);
            if deadline_passed || timeout_at <= now {
                attempt.state = AttemptState::TimedOut;
                timed_out.push((attempt.server, attempt.permit));
            } else {
                next_timeout = Some(next_timeout.map_or(timeout_at, |next_timeout: LocalTime| {
                    next_timeout.min(timeout_at)
                }));
            }
        }
        for (server, permit) in timed_out {
            if self.policy.cancel_on_timeout {
                let key = self.pending[&number].call.key;
                let incarnation = self.incarnation;
                let call_id = CallId {
                    incarnation,
                    number,
                };
                fx.send(server, Message::Cancel { call_id, key });
            }
            fx.mark("timed_out");
            self.record_failure(server, permit, now, fx);
        }
        if deadline_passed {
            fx.mark("deadline_passed");
            let outcome = self.pending[&number].outcome(&self.policy);
            return self.complete(number, outcome, fx);
        }
        match next_timeout {
            Some(next_timeout) => {
                let remaining = self.time_to_deadline(number, fx);
                let delay = next_timeout.since(now);
                fx.arm(
                    Timer::Attempt(number),
                    remaining.map_or(delay, |remaining| remaining.min(delay)),
                );
                None
            }
            None => self.retry(number, fx),
        }
    }

    /// Sends a hedged request to a server that the call has not tried yet.
    pub fn on_hedge_timer<P, Q>(&mut self, number: u32, fx: &mut impl Effects<P>)
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let Some(pending) = self.pending.get(&number) else {
            return;
        };
        let was_tried = |server: &&NodeId| {
            pending
                .attempts
                .iter()
                .any(|attempt| attempt.server == **server)
        };
        let last_tried = pending.attempts.last().map(|attempt| attempt.server);
        let last_index = self
            .servers
            .iter()
            .position(|server| Some(*server) == last_tried);
        let candidates = self
            .servers
            .iter()
            .cycle()
            .skip(last_index.map_or(0, |index| index + 1));
        let hedge_target = candidates
            .take(self.servers.len())
            .find(|server| !was_tried(server));
        if let (Some(hedge_target), None, false) = (
            hedge_target.copied(),
            pending.call.target,
            pending.is_backing_off,
        ) && self.has_budget(fx)
            && let Some(permit) = self.acquire_permit(hedge_target, fx)
        {
            self.withdraw(fx);
            fx.mark("hedged");
            self.transmit(number, hedge_target, permit, fx);
        }
    }

    /// Sends an attempt to the server that the load balancer picks.
    fn start_attempt<P, Q>(
        &mut self,
        number: u32,
        fx: &mut impl Effects<P>,
    ) -> Option<CompletedCallOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let Some((to, permit)) = self.pick_server(number, fx) else {
            fx.mark("breaker_rejected");
            let pending = &self.pending[&number];
            let outcome = match pending.attempts.is_empty() {
                true => CallOutcome::Failed(FailureCause::BreakerOpen),
                false => pending.outcome(&self.policy),
            };
            return self.complete(number, outcome, fx);
        };
        self.transmit(number, to, permit, fx);
        let remaining = self.time_to_deadline(number, fx);
        let timeout = self.policy.timeout;
        fx.arm(
            Timer::Attempt(number),
            remaining.map_or(timeout, |remaining| remaining.min(timeout)),
        );
        None
    }

    fn transmit<P, Q>(
        &mut self,
        number: u32,
        server: NodeId,
        permit: Option<Permit>,
        fx: &mut impl Effects<P>,
    ) where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let (remaining, sent_at) = (self.time_to_deadline(number, fx), fx.monotonic());
        let propagate_deadline = self.policy.propagate_deadline;
        let first_incomplete = self.pending.keys().next().copied().unwrap_or(number);
        let incarnation = self.incarnation;
        let Some(pending) = self.pending.get_mut(&number) else {
            return;
        };
        pending.attempts.push(Attempt {
            server,
            sent_at,
            permit,
            state: AttemptState::InFlight,
        });
        let call = &pending.call;
        let request = Message::Request {
            call_id: CallId {
                incarnation,
                number,
            },
            attempt: u32::try_from(pending.attempts.len()).unwrap_or(u32::MAX),
            key: call.key,
            first_incomplete: call.first_incomplete.unwrap_or(first_incomplete),
            remaining: remaining.filter(|_| propagate_deadline),
            request: call.request.clone(),
        };
        fx.send(server, request);
    }

    /// Returns the time remaining until a call's deadline, or `None` if the call has no deadline.
    fn time_to_deadline<P: Protocol>(
        &self,
        number: u32,
        fx: &mut impl Effects<P>,
    ) -> Option<SimDuration> {
        let deadline = self.pending.get(&number)?.call.deadline?;
        Some(deadline.since(fx.monotonic()))
    }

    /// Schedules a retry, or completes the call if its retries or the retry budget are exhausted. Requires that no
    /// attempt is in flight.
    fn retry<P, Q>(&mut self, number: u32, fx: &mut impl Effects<P>) -> Option<CompletedCallOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let pending = self.pending.get(&number)?;
        if pending.retries >= self.policy.max_retries || !self.withdraw(fx) {
            let outcome = self.pending[&number].outcome(&self.policy);
            return self.complete(number, outcome, fx);
        }
        let (retries, last_backoff) = (
            self.pending[&number].retries,
            self.pending[&number].last_backoff,
        );
        let delay = self.policy.backoff.sample(retries, last_backoff, fx);
        let remaining = self.time_to_deadline(number, fx);
        let pending = self.pending.get_mut(&number)?;
        pending.retries += 1;
        pending.last_backoff = Some(delay);
        if delay == SimDuration::ZERO && remaining != Some(SimDuration::ZERO) {
            return self.start_attempt(number, fx);
        }
        pending.is_backing_off = true;
        fx.arm(
            Timer::Attempt(number),
            remaining.map_or(delay, |remaining| remaining.min(delay)),
        );
        None
    }

    /// Completes a call. If the hedging policy sets `cancel_slower`, cancels the unanswered attempts.
    fn complete<P, Q>(
        &mut self,
        number: u32,
        outcome: CallOutcome<S::Reply>,
        fx: &mut impl Effects<P>,
    ) -> Option<CompletedCallOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let pending = self.pending.remove(&number)?;
        fx.disarm(Timer::Attempt(number));
        let Some(hedge) = self.policy.hedge else {
            return Some(pending.into_completed(number, outcome));
        };
        fx.disarm(Timer::Hedge(number));
        let (now, incarnation) = (fx.monotonic(), self.incarnation);
        for attempt in &pending.attempts {
            if attempt.state == AttemptState::InFlight {
                // Another attempt completed the call first. The breaker counts this slower attempt as a failure.
                self.record_failure(attempt.server, attempt.permit, now, fx);
            }
            if hedge.cancel_slower
                && matches!(
                    attempt.state,
                    AttemptState::InFlight | AttemptState::TimedOut
                )
            {
                let key = pending.call.key;
                let call_id = CallId {
                    incarnation,
                    number,
                };
                fx.send(attempt.server, Message::Cancel { call_id, key });
            }
        }
        Some(pending.into_completed(number, outcome))
    }
}

impl<Q> PendingCall<Q> {
    /// Returns the outcome of a call that ends without a reply.
    fn outcome<R>(&self, policy: &CallPolicy) -> CallOutcome<R> {
        let is_rejected =
            |attempt: &Attempt| attempt.state == AttemptState::Rejected && !policy.links_duplicate;
        match self.attempts.iter().all(is_rejected) {
            true => CallOutcome::Rejected,
            false => CallOutcome::Unknown,
        }
    }

    fn into_completed<R>(self, number: u32, outcome: CallOutcome<R>) -> CompletedCall<Q, R> {
        CompletedCall {
            number,
            key: self.call.key,
            request: self.call.request,
            outcome,
            attempts: u32::try_from(self.attempts.len()).unwrap_or(u32::MAX),
        }
    }
}
