//! The behavior of each policy: when a request descends, when a response ascends, and when its
//! timer fires.

use kernel::prelude::*;

use super::call::{Attempt, AttemptState, Call, Frame, Response, Route, State};
use super::{Caller, Edge, OnTimeout, Policy};
use crate::breaker::CircuitBreaker;
use crate::budget::RetryBudget;
use crate::layer::RpcLayer;
use crate::message::{Deadline, Message};
use crate::policy::LoadBalancing;
use crate::{ErrorCause, Service};

/// The next step of a call. Steps run in a loop instead of recursively, because a call can have
/// many retries.
#[derive(Debug)]
pub(super) enum Step<R> {
    /// Applies the remaining policies of the route below this frame.
    Descend(usize, Route),
    /// Passes a response to this frame.
    Ascend(usize, Response<R>),
    /// Fires the timers that are due.
    Wake,
    /// Waits for a response, a timer or a connection.
    Wait,
    Complete(Response<R>),
}

impl<S: Service> Caller<S> {
    /// Applies the next policy of `route`, or sends the request if there is none.
    pub(super) fn descend<P: RpcLayer<S>>(
        &mut self,
        call: &mut Call<S::Request>,
        parent: usize,
        mut route: Route,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) -> Step<S::Reply> {
        let fail = |cause| Step::Ascend(parent, Response::Error(cause));
        if has_expired(&route, now) {
            return fail(ErrorCause::DeadlineExceeded);
        }
        let edge = &mut self.edges[call.parameters.edge];
        let Some(policy) = edge.policies.get(usize::from(route.next)).copied() else {
            return self.transmit(call, parent, route, now, fx);
        };
        route.next += 1;
        let deadline = route.deadline;
        let limit = |after| Some(now.after(after)).into_iter().chain(deadline).min();
        let (state, wake_at) = match policy {
            Policy::Deadline { after } => {
                route.deadline = limit(after);
                (State::Deadline, route.deadline)
            }
            Policy::Timeout { after, then } => (State::Timeout(then), limit(after)),
            Policy::Retry(retry) => {
                edge.budget.iter_mut().for_each(RetryBudget::deposit);
                route.avoids_tried |= retry.other_host;
                (State::Retry { retries: 0, backoff: None }, None)
            }
            Policy::Hedge(hedge) => {
                let state = State::Hedge { running: 1, cancels_slower: hedge.cancel_slower };
                let has_other_host = call.parameters.hosts.nodes.len() > 1;
                (state, has_other_host.then(|| now.after(hedge.delay)))
            }
            Policy::Breaker(settings) => {
                let breaker = edge.breakers.entry(route.scope());
                let breaker = breaker.or_insert_with(|| CircuitBreaker::new(settings));
                let Some(permit) = breaker.try_acquire(now) else {
                    fx.mark("breaker_rejected");
                    return fail(ErrorCause::BreakerOpen);
                };
                (State::Breaker(permit), None)
            }
            Policy::Limit { calls } => {
                let in_flight = edge.in_flight.entry(route.scope()).or_default();
                if *in_flight >= calls {
                    fx.mark("too_many_calls");
                    return fail(ErrorCause::LimitReached);
                }
                *in_flight += 1;
                (State::Counted, None)
            }
            Policy::Fallback => (State::Fallback, None),
            Policy::Balance { strategy } => {
                let connected = route.lease.and_then(|lease| self.pools.host(lease));
                route.host = connected.or_else(|| Some(edge.pick(strategy, call, &route, now, fx)));
                match strategy {
                    LoadBalancing::Leader => (State::Leader { redirects: 0 }, None),
                    LoadBalancing::LeastRequest(_) => {
                        *edge.in_flight.entry(route.scope()).or_default() += 1;
                        (State::Counted, None)
                    }
                    _ => return Step::Descend(parent, route),
                }
            }
            Policy::Pool(settings) => return self.acquire(call, parent, route, settings, now, fx),
        };
        let frame = call.push(Frame { parent, route, state, wake_at });
        Step::Descend(frame, route)
    }

    /// Sends an attempt.
    fn transmit<P: RpcLayer<S>>(
        &mut self,
        call: &mut Call<S::Request>,
        parent: usize,
        route: Route,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) -> Step<S::Reply> {
        let index = call.attempts.len();
        let parameters = &call.parameters;
        let edge = &self.edges[parameters.edge];
        let propagated = if edge.propagates_deadline { route.deadline } else { None };
        let deadline = match propagated {
            None => Deadline::None,
            Some(at) if edge.has_absolute_deadline => {
                Deadline::Absolute(fx.now().after(at.since(now)))
            }
            Some(at) => Deadline::Relative(at.since(now)),
        };
        let request = Message::Request {
            call_id: self.call_id(call.number),
            attempt: u32::try_from(index + 1).unwrap_or(u32::MAX),
            key: parameters.key,
            first_incomplete: parameters.first_incomplete.unwrap_or(self.calls.first()),
            deadline,
            request: parameters.request.clone(),
        };
        let mut host = route.host.expect("every edge should have a load balancer");
        match route.lease {
            Some(lease) => host = self.write(lease, host, (call.number, index), request, fx),
            None => fx.request(P::datagram(host, request)),
        }
        let frame = call.push(Frame { parent, route, state: State::Attempt(index), wake_at: None });
        call.attempts.push(Attempt { host, frame, sent_at: now, state: AttemptState::InFlight });
        Step::Wait
    }

    /// Passes a response to a frame, which either handles it or ends and passes it on.
    pub(super) fn ascend<P: RpcLayer<S>>(
        &mut self,
        call: &mut Call<S::Request>,
        index: usize,
        mut response: Response<S::Reply>,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) -> Step<S::Reply> {
        let edge = &mut self.edges[call.parameters.edge];
        let has_started = call.frames.len() > 1;
        let frame = &mut call.frames[index];
        let route = frame.route;
        let error = match response {
            Response::Error(cause) => Some(cause),
            Response::Redirect => Some(ErrorCause::Rejected),
            Response::Success(_) | Response::Fallback(_) => None,
        };
        match (&mut frame.state, error) {
            (State::Deadline, Some(ErrorCause::TimedOut))
                if has_expired(&route, now) && has_started =>
            {
                fx.mark("deadline_passed");
                response = Response::Error(ErrorCause::DeadlineExceeded);
            }
            (State::Retry { retries, backoff }, Some(cause)) if !has_expired(&route, now) => {
                if let Policy::Retry(retry) = edge.policies[usize::from(route.next - 1)]
                    && retry.applies_to(cause)
                    && *retries < retry.retries
                    && edge.withdraw(fx)
                {
                    let delay = retry.backoff.sample(*retries, *backoff, fx);
                    *retries += 1;
                    *backoff = Some(delay);
                    call.was_retried = true;
                    if delay == SimDuration::ZERO {
                        return self.wake(call, index, now, fx);
                    }
                    frame.wake_at = Some(now.after(delay));
                    return Step::Wait;
                }
            }
            (State::Hedge { running, .. }, Some(_)) if *running > 1 => {
                *running -= 1;
                return Step::Wait;
            }
            (State::Hedge { cancels_slower, .. }, None) => {
                let action = if *cancels_slower { OnTimeout::Cancel } else { OnTimeout::Abandon };
                self.abandon(call, index, action, now, fx);
            }
            (State::Breaker(permit), _) => {
                let is_failure = error.is_some_and(|cause| is_host_failure(cause, &response));
                if let Some(breaker) = edge.breakers.get_mut(&route.scope()) {
                    if is_failure && breaker.record_failure(*permit, now) {
                        fx.mark("breaker_opened");
                    } else if !is_failure && breaker.record_success(*permit) {
                        fx.mark("breaker_closed");
                    }
                }
            }
            (State::Leader { redirects }, Some(cause)) => {
                let hosts = &call.parameters.hosts;
                if is_host_failure(cause, &response) {
                    edge.skip_leader(hosts, route.host);
                } else if matches!(response, Response::Redirect) {
                    // After more redirects than hosts, no leader is known yet, so the call must
                    // back off.
                    *redirects += 1;
                    if *redirects as usize <= hosts.nodes.len() {
                        frame.route.host = Some(edge.leader(hosts));
                        return Step::Descend(index, frame.route);
                    }
                }
            }
            (State::Fallback, Some(cause)) => {
                fx.mark("fallback");
                response = Response::Fallback(cause);
            }
            _ => (),
        }
        self.release(call, index, now, fx);
        match index {
            0 => Step::Complete(response),
            _ => Step::Ascend(call.frames[index].parent, response),
        }
    }

    /// Fires the timer of a frame.
    pub(super) fn wake<P: RpcLayer<S>>(
        &mut self,
        call: &mut Call<S::Request>,
        index: usize,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) -> Step<S::Reply> {
        let frame = &mut call.frames[index];
        let route = frame.route;
        let timing = &mut call.timing;
        frame.wake_at = None;
        let cause = match &mut frame.state {
            State::Retry { .. } if has_expired(&route, now) => ErrorCause::TimedOut,
            State::Retry { .. } => {
                let elapsed = now.since(timing.started).as_nanos();
                timing.retries =
                    SimDuration::from_nanos(elapsed.saturating_sub(timing.pool.as_nanos()));
                timing.connect = SimDuration::ZERO;
                return Step::Descend(index, route);
            }
            State::Hedge { running, .. } => {
                if has_expired(&route, now) || !self.edges[call.parameters.edge].withdraw(fx) {
                    return Step::Wait;
                }
                fx.mark("hedged");
                *running += 1;
                return Step::Descend(index, Route { avoids_tried: true, ..route });
            }
            State::Waiting { .. } => {
                fx.mark("pool_exhausted");
                ErrorCause::PoolExhausted
            }
            &mut State::Timeout(action) => {
                self.abandon(call, index, action, now, fx);
                fx.mark("timed_out");
                ErrorCause::TimedOut
            }
            // `ascend` reports this as an exceeded deadline.
            _ => {
                self.abandon(call, index, OnTimeout::Abandon, now, fx);
                ErrorCause::TimedOut
            }
        };
        Step::Ascend(index, Response::Error(cause))
    }

    /// Ends the frames that are nested in the frame `index`. Their policies observe no response.
    pub(super) fn abandon<P: RpcLayer<S>>(
        &mut self,
        call: &mut Call<S::Request>,
        index: usize,
        action: OnTimeout,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) {
        for nested in (index + 1..call.frames.len()).rev() {
            let Frame { state, route, .. } = call.frames[nested];
            if state == State::Done || !call.is_nested(nested, index) {
                continue;
            }
            if let State::Attempt(number) = state {
                let attempt = &mut call.attempts[number];
                attempt.state = match action {
                    OnTimeout::AcceptLate => AttemptState::Late,
                    OnTimeout::Abandon | OnTimeout::Cancel => AttemptState::Ended,
                };
                if action == OnTimeout::Cancel {
                    let call_id = self.call_id(call.number);
                    let key = call.parameters.key;
                    fx.request(P::datagram(attempt.host, Message::Cancel { call_id, key }));
                }
                if let Some(lease) = route.lease {
                    self.close_stream((call.number, number), action != OnTimeout::AcceptLate, fx);
                    self.abandon_on_connection(lease, (call.number, number), fx);
                }
            }
            self.release(call, nested, now, fx);
        }
    }

    /// Ends a frame and frees its resources.
    fn release<P: RpcLayer<S>>(
        &mut self,
        call: &mut Call<S::Request>,
        index: usize,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) {
        let frame = &mut call.frames[index];
        match frame.state {
            State::Counted => {
                let in_flight = &mut self.edges[call.parameters.edge].in_flight;
                in_flight.entry(frame.route.scope()).and_modify(|it| *it -= 1);
            }
            State::Waiting { pool, since } => {
                call.timing.pool = call.timing.pool.saturating_add(now.since(since));
                self.pools.stop_waiting(pool, (call.number, index));
            }
            State::Leased(lease) => self.pools.release(lease, now),
            State::Attempt(number) => {
                if let Some(lease) = frame.route.lease {
                    self.end_on_connection(lease, (call.number, number), fx);
                }
            }
            _ => (),
        }
        frame.state = State::Done;
        frame.wake_at = None;
    }
}

impl Edge {
    /// Withdraws a token for a retry or a hedged request. Returns `false` if the budget is
    /// exhausted.
    fn withdraw<P: Protocol>(&mut self, fx: &mut impl Effects<P>) -> bool {
        let is_allowed = self.budget.as_mut().is_none_or(RetryBudget::withdraw);
        if !is_allowed {
            fx.mark("retry_budget_empty");
        }
        is_allowed
    }
}

fn has_expired(route: &Route, now: LocalTime) -> bool {
    route.deadline.is_some_and(|deadline| deadline <= now)
}

/// Returns whether an error suggests that the host is unhealthy, as opposed to a valid response of
/// a healthy host.
const fn is_host_failure<R>(cause: ErrorCause, response: &Response<R>) -> bool {
    !matches!(response, Response::Redirect)
        && !matches!(cause, ErrorCause::Expired | ErrorCause::Permanent | ErrorCause::Unimplemented)
}
