//! The calling side of an RPC. Clients and servers contain a [`Caller`], which applies a list of
//! [policies](Policy) to each call.
//!
//! A call passes through the list like a stack of nested functions (`stack.rs`): the request
//! descends to the network, and the response ascends. Each call has one timer, which is armed for
//! the earliest time that any policy needs.

mod balancing;
mod call;
mod policy;
mod pool;
mod stack;
mod streams;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use kernel::prelude::*;

use super::breaker::CircuitBreaker;
use super::budget::RetryBudget;
use super::layer::{MessageOf, RpcLayer};
use super::message::{CallId, CallResult, Message, StreamId, Timer};
use super::policy::{CallPolicy, RetryBudgetSettings};
use super::table::Table;
use crate::{CallOutcome, ErrorCause, Service};
pub use balancing::{consistent_hash, hash_key};
use call::{AttemptState, Call, Frame, Response, Route, Scope, State};
pub use call::{CompletedCall, Hosts, NewCall, Timing};
pub use policy::{OnTimeout, Policy, PoolMode, PoolSettings, Retry};
use pool::Pools;
use stack::Step;
use streams::Stream;

/// The policies and the shared state of the calls to one service.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Edge {
    policies: Vec<Policy>,
    /// Whether calls inherit the deadline of the request that is being handled, and send the
    /// remaining time.
    propagates_deadline: bool,
    /// See [`CallPolicy::absolute_deadline`].
    has_absolute_deadline: bool,
    /// See [`CallPolicy::links_duplicate`].
    links_duplicate: bool,
    budget: Option<RetryBudget>,
    breakers: BTreeMap<Scope, CircuitBreaker>,
    in_flight: BTreeMap<Scope, u32>,
    /// Offset of the next host in round-robin order, or of the presumed leader.
    cursor: u32,
    /// The cached DNS record of each range of hosts, and its expiration time.
    records: BTreeMap<u32, (NodeId, LocalTime)>,
}

impl Edge {
    /// Creates an edge. `policies` must have fewer than 255 items, of which one is `Balance`.
    pub fn new(policies: Vec<Policy>, links_duplicate: bool) -> Edge {
        let budget = policies.iter().find_map(|policy| match policy {
            Policy::Retry(retry) => Some(RetryBudget::new(RetryBudgetSettings {
                deposit_permille: retry.budget?,
                burst: retry.burst,
            })),
            _ => None,
        });
        Edge {
            policies,
            propagates_deadline: true,
            has_absolute_deadline: false,
            links_duplicate,
            budget,
            breakers: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            cursor: 0,
            records: BTreeMap::new(),
        }
    }

    /// Sets the offset of the first host in round-robin order, so that callers need not all start
    /// with the same host.
    pub fn starting_at(self, cursor: u32) -> Edge {
        Edge { cursor, ..self }
    }
}

impl From<&CallPolicy> for Edge {
    fn from(policy: &CallPolicy) -> Edge {
        Edge {
            propagates_deadline: policy.propagate_deadline,
            has_absolute_deadline: policy.absolute_deadline,
            ..Edge::new(policy.to_list(), policy.links_duplicate)
        }
    }
}

/// The state of a process's outgoing calls. After each method that takes an effect sink, the owner
/// must collect the results with [`Caller::next_completed`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Caller<S: Service> {
    edges: Vec<Edge>,
    incarnation: u32,
    calls: Table<Call<S::Request>>,
    pools: Pools,
    streams: BTreeMap<StreamId, Stream<S>>,

    completed: VecDeque<CompletedCall<S::Request, S::Reply>>,
}

impl<S: Service> Caller<S> {
    pub(crate) const fn new(edges: Vec<Edge>) -> Self {
        Caller {
            edges,
            incarnation: 0,
            calls: Table::new(),
            pools: Pools::new(),
            streams: BTreeMap::new(),

            completed: VecDeque::new(),
        }
    }

    /// Sets the incarnation when the process starts or restarts.
    pub(crate) const fn boot(&mut self, incarnation: u32) {
        self.incarnation = incarnation;
    }

    /// Returns the incarnation of the calling node.
    pub const fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// Discards all calls and connections without notifying anyone.
    pub(crate) fn reset(&mut self) {
        self.calls.clear();
        self.pools.clear();
        self.streams.clear();
        for edge in &mut self.edges {
            *edge = Edge {
                propagates_deadline: edge.propagates_deadline,
                has_absolute_deadline: edge.has_absolute_deadline,
                cursor: edge.cursor,
                ..Edge::new(core::mem::take(&mut edge.policies), edge.links_duplicate)
            };
        }
    }

    /// Replaces the edges. No call may be in flight.
    pub(crate) fn replace_edges(&mut self, edges: Vec<Edge>) {
        self.edges = edges;
    }

    /// Returns the sequence number that the next call will get.
    pub fn next_call_number(&self) -> u32 {
        self.calls.next_number()
    }

    /// Returns the number of calls in flight.
    pub(crate) fn in_flight(&self) -> usize {
        self.calls.count()
    }

    /// Returns whether the process calls other servers.
    pub(crate) fn has_edges(&self) -> bool {
        !self.edges.is_empty()
    }

    /// Returns whether calls on an edge inherit the deadline of the request that is being handled.
    pub(crate) fn propagates_deadline(&self, edge: usize) -> bool {
        self.edges[edge].propagates_deadline
    }

    /// Returns the next completed call, if any.
    pub fn next_completed<P: RpcLayer<S>>(
        &mut self,
        fx: &mut impl Effects<P>,
    ) -> Option<CompletedCall<S::Request, S::Reply>> {
        // One call can affect others through a pool. Those effects are applied here, so that calls
        // are never nested.
        while self.completed.is_empty() && self.continue_pools(fx) {}
        self.completed.pop_front()
    }

    /// Starts a call.
    pub fn call<P: RpcLayer<S>>(
        &mut self,
        parameters: NewCall<S::Request>,
        fx: &mut impl Effects<P>,
    ) {
        let number = self.calls.next_number();
        let now = fx.monotonic();
        let route = Route { deadline: parameters.deadline, ..Route::default() };
        let mut frames = Vec::with_capacity(self.edges[parameters.edge].policies.len() + 2);
        frames.push(Frame { parent: 0, route, state: State::Deadline, wake_at: route.deadline });
        self.calls.insert(Call {
            number,
            parameters,
            frames,
            attempts: Vec::with_capacity(1),
            was_retried: false,
            armed: None,
            timing: Timing { started: now, ..Timing::default() },
        });
        if let Some(call) = self.calls.take(number) {
            self.advance(call, Step::Descend(0, route), now, fx);
        }
    }

    /// Handles a response, or a message of a streaming response. Ignores other messages.
    pub(crate) fn on_message<P: RpcLayer<S>>(
        &mut self,
        from: NodeId,
        msg: MessageOf<S>,
        fx: &mut impl Effects<P>,
    ) {
        let (call_id, attempt, result) = match msg {
            Message::Reply { call_id, attempt, result, .. } => (call_id, attempt, Some(result)),
            Message::Chunk { call_id, attempt, .. } => (call_id, attempt, None),
            Message::Request { .. } | Message::Cancel { .. } | Message::Frame(_) => return,
        };
        let index = attempt.wrapping_sub(1) as usize;
        let now = fx.monotonic();
        let call = self.calls.get_mut(call_id.number).filter(|call| {
            let attempt = call.attempts.get(index);
            call_id.incarnation == self.incarnation && attempt.is_some_and(|it| it.host == from)
        });
        let Some(call) = call else { return };
        let Some(result) = result else {
            let timing = &mut call.timing;
            timing.first_message.get_or_insert(now.since(timing.started));
            return;
        };
        let response = match result {
            CallResult::Success(reply) => Response::Success(reply),
            CallResult::NotLeader(Some(leader))
                if self.edges[call.parameters.edge].follow(
                    &call.parameters.hosts,
                    from,
                    leader,
                ) =>
            {
                Response::Redirect
            }
            CallResult::Rejected | CallResult::NotLeader(_) => {
                Response::Error(ErrorCause::Rejected)
            }
            CallResult::Expired => Response::Error(ErrorCause::Expired),
            CallResult::Unknown => Response::Error(ErrorCause::ServerError),
            CallResult::Permanent => Response::Error(ErrorCause::Permanent),
            CallResult::Unimplemented => Response::Error(ErrorCause::Unimplemented),
        };
        self.end_attempt(call_id.number, index, response, fx);
    }

    /// Handles the timer of a call.
    pub(crate) fn on_timer<P: RpcLayer<S>>(&mut self, number: u32, fx: &mut impl Effects<P>) {
        if let Some(mut call) = self.calls.take(number) {
            // With a drifting clock, the timer can fire slightly before the time for which it was
            // armed.
            let now = fx.monotonic().max(call.armed.take().unwrap_or_default());
            self.advance(call, Step::Wake, now, fx);
        }
    }

    /// Handles the end of the attempt `index` of a call.
    fn end_attempt<P: RpcLayer<S>>(
        &mut self,
        number: u32,
        index: usize,
        response: Response<S::Reply>,
        fx: &mut impl Effects<P>,
    ) {
        let Some(mut call) = self.calls.take(number) else {
            return;
        };
        let attempt = call.attempts[index];
        let now = fx.monotonic();
        if matches!(attempt.state, AttemptState::InFlight | AttemptState::Late) {
            call.attempts[index].state = match response {
                Response::Redirect
                | Response::Error(
                    ErrorCause::Rejected
                    | ErrorCause::Unimplemented
                    | ErrorCause::ConnectFailed
                    | ErrorCause::PortsExhausted,
                ) => AttemptState::Rejected,
                _ => AttemptState::Ended,
            };
        }
        let step = match (attempt.state, &response) {
            (AttemptState::InFlight, _) => Step::Ascend(attempt.frame, response),
            (AttemptState::Late, Response::Success(_) | Response::Error(ErrorCause::Expired)) => {
                self.abandon(&mut call, 0, OnTimeout::Abandon, now, fx);
                Step::Ascend(0, response)
            }
            _ => Step::Wait,
        };
        self.advance(call, step, now, fx);
    }

    /// Advances a call until it has to wait or is complete.
    fn advance<P: RpcLayer<S>>(
        &mut self,
        mut call: Box<Call<S::Request>>,
        mut step: Step<S::Reply>,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) {
        let is_timer = matches!(step, Step::Wake);
        let response = loop {
            step = match step {
                Step::Descend(parent, route) => self.descend(&mut call, parent, route, now, fx),
                Step::Ascend(frame, response) => self.ascend(&mut call, frame, response, now, fx),
                Step::Complete(response) => break response,
                Step::Wake | Step::Wait => {
                    // Inner policies go first, so that the outer ones observe their errors.
                    let is_due = |frame: &Frame| frame.wake_at.is_some_and(|at| at <= now);
                    match call.frames.iter().rposition(is_due) {
                        Some(frame) if is_timer => self.wake(&mut call, frame, now, fx),
                        _ => return self.suspend(call, now, fx),
                    }
                }
            };
        };
        self.complete(*call, response, fx);
    }

    /// Arms the timer of a call if its time has changed, and stores the call.
    fn suspend<P: RpcLayer<S>>(
        &mut self,
        mut call: Box<Call<S::Request>>,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) {
        let wake_at = call.frames.iter().filter_map(|frame| frame.wake_at).min();
        if let Some(at) = wake_at
            && wake_at != call.armed
        {
            fx.arm(Timer::Attempt(call.number).into(), at.since(now));
            call.armed = wake_at;
        }
        self.calls.put_back(call.number, call);
    }

    fn complete<P: RpcLayer<S>>(
        &mut self,
        call: Call<S::Request>,
        response: Response<S::Reply>,
        fx: &mut impl Effects<P>,
    ) {
        let has_fallback = matches!(response, Response::Fallback(_));
        let links_duplicate = self.edges[call.parameters.edge].links_duplicate;
        let failure = |cause| (call.failure(cause, links_duplicate), Some(cause));
        let (outcome, error) = match response {
            Response::Success(reply) => (CallOutcome::Success(reply), None),
            Response::Error(cause) | Response::Fallback(cause) => failure(cause),
            Response::Redirect => failure(ErrorCause::Rejected),
        };
        if call.was_retried && error.is_none() {
            fx.mark("retry_succeeded");
        }
        if call.armed.is_some() {
            fx.disarm(Timer::Attempt(call.number).into());
        }
        self.calls.trim();
        self.completed.push_back(CompletedCall {
            number: call.number,
            call: call.parameters,
            outcome,
            error,
            has_fallback,
            attempts: u32::try_from(call.attempts.len()).unwrap_or(u32::MAX),
            host: call.attempts.last().map(|attempt| attempt.host),
            sends: match &call.attempts[..] {
                [_] => Vec::new(),
                all => all.iter().map(|attempt| (attempt.host, attempt.sent_at)).collect(),
            },
            timing: call.timing,
        });
    }

    const fn call_id(&self, number: u32) -> CallId {
        CallId { incarnation: self.incarnation, number }
    }
}
