//! An RPC client, which makes calls, retries them and reports their outcomes. The timeouts and
//! retries are in `caller/stack.rs`.
//!
//! Source: Birrell and Nelson 1984; Coulouris, Dollimore, Kindberg and Blair, §5.3. The
//! [policy](super::CallPolicy) module lists further sources. The client provides [`ClientPort`]. It
//! requires only fair-loss links, because it retransmits its own requests.
//!
//! Cost without failures: 2 messages and two message delays per call.
//!
//! Fault model: crash-recovery. After a restart, the client has lost its pending calls and uses new
//! idempotency keys.
//!
//! Limitations: the outcome of a call that times out is `Unknown`, never `Failed`, because the
//! server may have executed the call or may still execute it. A server that does not deduplicate by
//! idempotency key executes every attempt that it receives.

use alloc::collections::BTreeMap;
use core::marker::PhantomData;
use core::ops::Range;

use kernel::prelude::*;

use super::backoff::Backoff;
use super::caller::{Caller, CompletedCall, Edge, Hosts, NewCall};
use super::layer::{MessageOf, RpcLayer};
use super::message::{Message, Timer};
use super::policy::CallPolicy;
use crate::{Call, CallEvent, CallOutcome, ClientPort, FollowUp, IdempotencyKey, Service};

/// A client of the service `S`, over links with the guarantee `Q`.
///
/// Marks:
/// * `timed_out` (once per attempt), `retry_succeeded`, `deadline_passed`, `hedged`,
///   `retry_budget_empty` and `too_many_calls`.
/// * `breaker_opened`, `breaker_rejected` and `breaker_closed`.
/// * `conflict`: an operation conflicted with another client's and must start over.
/// * `rpc_message_rejected`: the client received an unexpected message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client<S: Service, Q> {
    caller: Caller<S>,
    servers: Hosts,
    /// The time limit of an operation, including all its calls.
    deadline: Option<SimDuration>,
    /// The backoff after a conflict.
    backoff: Backoff,
    /// The operation that each pending call belongs to, by call number.
    operations: BTreeMap<u32, PendingOperation<S::Request>>,
    /// Operations that are backing off after a conflict, by timer ID.
    backing_off: BTreeMap<u32, PendingOperation<S::Request>>,
    last_backoff_id: u32,
    link: PhantomData<fn() -> Q>,
}

/// An operation requested by the application. It may take several calls, such as a read followed by
/// a compare-and-set.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingOperation<R> {
    first_request: R,
    /// Number of conflicts so far.
    conflicts: u32,
    last_backoff: Option<SimDuration>,
    deadline: Option<LocalTime>,
}

impl<S: Service, Q> Client<S, Q> {
    /// Creates a client of the servers with the given IDs.
    ///
    /// # Panics
    /// Panics if `servers` is empty.
    #[must_use]
    pub fn new(policy: &CallPolicy, servers: Range<u32>) -> Self {
        Client {
            caller: Caller::new(alloc::vec![Edge::from(policy)]),
            servers: servers.into(),
            deadline: policy.deadline,
            backoff: policy.backoff,
            operations: BTreeMap::new(),
            backing_off: BTreeMap::new(),
            last_backoff_id: 0,
            link: PhantomData,
        }
    }

    /// Returns the number of operations that are in flight or backing off.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.caller.in_flight() + self.backing_off.len()
    }
}

impl<S: Service, Q: AtLeast<FairLoss>> Protocol for Client<S, Q> {
    type Offers = ClientPort<S>;
    type Needs = Link<Message<S::Request, S::Reply>, Q>;
    type Timer = Timer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.caller.boot(boot.incarnation),
            Event::Request(Call(request)) => {
                let operation = PendingOperation {
                    first_request: request.clone(),
                    conflicts: 0,
                    last_backoff: None,
                    deadline: self.deadline.map(|limit| fx.monotonic().after(limit)),
                };
                self.start_call(request, operation, fx);
            }
            Event::Indication(Arrival { from, msg: msg @ Message::Reply { .. } }) => {
                self.caller.on_message(from, msg, fx);
            }
            Event::Indication(_) => fx.mark("rpc_message_rejected"),
            Event::Timer(Timer::Attempt(number)) => self.caller.on_timer(number, fx),
            Event::Timer(Timer::ConflictBackoff(backoff_id)) => {
                if let Some(operation) = self.backing_off.remove(&backoff_id) {
                    self.start_call(operation.first_request.clone(), operation, fx);
                }
            }
            Event::Timer(Timer::Read(_) | Timer::ReadStream(_) | Timer::Cpu(_) | Timer::Io(_)) => {}
        }
        while let Some(completed) = self.caller.next_completed(fx) {
            self.on_call_completed(completed, fx);
        }
    }
}

impl<S: Service, Q: AtLeast<FairLoss>> RpcLayer<S> for Client<S, Q> {
    fn datagram(to: NodeId, msg: MessageOf<S>) -> Req<Self::Needs> {
        Transmit { to: to.into(), msg }
    }
}

impl<S: Service, Q: AtLeast<FairLoss>> Client<S, Q> {
    fn start_call(
        &mut self,
        request: S::Request,
        operation: PendingOperation<S::Request>,
        fx: &mut impl Effects<Self>,
    ) {
        let seq = self.caller.next_call_number();
        let key = IdempotencyKey {
            client: fx.me(),
            incarnation: self.caller.incarnation(),
            seq,
            subcall: 0,
        };
        let absolute_deadline = operation.deadline;
        let deadline =
            absolute_deadline.map(|absolute_deadline| absolute_deadline.since(fx.monotonic()));
        fx.indicate(CallEvent::Started { key, request: request.clone(), deadline });
        self.operations.insert(seq, operation);
        let call = NewCall {
            key,
            request,
            edge: 0,
            hosts: self.servers.clone(),
            deadline: absolute_deadline,
            first_incomplete: None,
            job: 0,
        };
        self.caller.call(call, fx);
    }

    fn on_call_completed(
        &mut self,
        completed: CompletedCall<S::Request, S::Reply>,
        fx: &mut impl Effects<Self>,
    ) {
        let CompletedCall { number, call: NewCall { key, request, .. }, outcome, attempts, .. } =
            completed;
        let operation = self.operations.remove(&number);
        let follow_up = match (&outcome, &operation) {
            (CallOutcome::Success(reply), Some(operation)) => {
                S::follow_up(&operation.first_request, &request, reply)
            }
            _ => FollowUp::Done,
        };
        fx.indicate(CallEvent::Finished { key, outcome, attempts });
        match (follow_up, operation) {
            (FollowUp::Next(request), Some(operation)) => self.start_call(request, operation, fx),
            (FollowUp::Retry(request), Some(operation)) => self.back_off(request, operation, fx),
            _ => (),
        }
    }

    /// Backs off after a conflict and then restarts the operation with `first_request`.
    fn back_off(
        &mut self,
        first_request: S::Request,
        mut operation: PendingOperation<S::Request>,
        fx: &mut impl Effects<Self>,
    ) {
        fx.mark("conflict");
        let backoff = self.backoff;
        let delay = backoff.sample(operation.conflicts, operation.last_backoff, fx);
        operation.conflicts += 1;
        operation.last_backoff = Some(delay);
        operation.first_request = first_request;
        self.last_backoff_id += 1;
        self.backing_off.insert(self.last_backoff_id, operation);
        fx.arm(Timer::ConflictBackoff(self.last_backoff_id), delay);
    }
}
