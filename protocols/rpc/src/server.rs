//! An RPC server, which executes calls with optional deduplication or forwards them to backends.
//!
//! Source: Coulouris, Dollimore, Kindberg and Blair, §5.3, for at-most-once semantics and saved
//! replies; Lee et al. 2015 (RIFL) for the retention of completion records and for writing them
//! atomically with the state change. [`Capacity`] describes the threading model. Requires fair-loss
//! links and provides [`ServerPort`].
//!
//! Cost: 1 message per received request, plus a disk write if the request changes the state.
//!
//! Fault model: crash-recovery. A crash loses all queued and running requests.
//!
//! Limitations:
//! * Without [`DedupRetention`], the server executes every copy of a request.
//! * If completion records are not persisted, the server may execute a request once per
//!   incarnation.
//! * If records are discarded too early, the server may execute a request again each time its
//!   record is discarded.
//! * A proxy holds a thread for every call that waits for a backend. Slow backends exhaust its
//!   threads, and the exhaustion cascades to the servers that call the proxy.

use alloc::vec::Vec;
use core::marker::PhantomData;
use core::ops::Range;

use kernel::prelude::*;
use kernel::protocol::StateSummary;
use kernel::random::Sampler;

use super::caller::{Caller, Edge};
use super::executor::{Action, Executor, Handler, JobContext};
use super::layer::{MessageOf, RpcLayer, ServerLayer};
use super::message::{CallResult, Message, Timer};
use super::policy::CallPolicy;
use super::server_state::{DedupRetention, ServerState, Storage};
use super::worker_pool::{Capacity, ServerModel};
use crate::{Executed, ServerPort, Service};

/// The way in which a proxy distributes a call among its backends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum FanOut {
    /// One backend handles the whole call.
    One,
    /// The proxy calls all backends concurrently.
    Parallel,
    /// The proxy calls all backends, one at a time.
    Sequential,
}

/// The backends of a proxy and the settings for calling them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Backends {
    /// IDs of the backend nodes.
    pub servers: Range<u32>,
    /// Distribution of each call among the backends.
    pub fan_out: FanOut,
    /// Policy for calls to the backends.
    pub policy: CallPolicy,
}

/// A server for the service `S`, over links with the guarantee `Q`.
///
/// Marks `duplicate_suppressed`, `key_expired`, `load_shed`, `expired_call_dropped` (a job was
/// dropped because its deadline passed), `call_canceled` and `rpc_message_rejected`. A server that
/// calls backends also emits the marks of a [client](super::Client).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Server<S: Service, Q> {
    executor: Executor<S, Phase<S::Reply>>,
    handler: Tier<S>,
    /// The proxies that call this server on behalf of clients. Empty if clients call it directly.
    frontends: Range<u32>,
    link: PhantomData<fn() -> Q>,
}

impl<S: Service, Q> Server<S, Q> {
    /// Creates a server that executes calls itself.
    #[must_use]
    pub fn new(capacity: Capacity, retention: Option<DedupRetention>, storage: Storage) -> Self {
        let model = ServerModel::from(&capacity);
        Server {
            executor: Executor::new(model, Vec::new(), retention, storage, ServerState::default()),
            handler: Tier {
                cpu: capacity.cpu,
                io: capacity.io,
                backends: None,
                service: PhantomData,
            },
            frontends: 0..0,
            link: PhantomData,
        }
    }

    /// Turns this server into a stateless proxy that forwards calls to `backends`.
    ///
    /// # Panics
    /// Panics if there are no backends.
    #[must_use]
    pub fn with_backends(mut self, backends: Backends) -> Self {
        assert!(!backends.servers.is_empty(), "a proxy needs a backend");
        self.executor.caller = Caller::new(alloc::vec![Edge::from(&backends.policy)]);
        self.handler.backends = Some((backends.servers, backends.fan_out));
        self
    }

    /// Makes this server a backend that accepts calls only from `frontends`, which act on behalf of
    /// clients.
    #[must_use]
    pub fn with_frontends(self, frontends: Range<u32>) -> Self {
        Server { frontends, ..self }
    }

    /// Returns the number of stored completion records.
    #[must_use]
    pub fn completion_record_count(&self) -> usize {
        self.executor.state.record_count()
    }

    /// Returns the number of queued and running requests.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.executor.in_flight()
    }

    /// Returns whether the node `from` may send `msg` to this server in a cluster of the given
    /// size.
    fn accepts(&self, from: NodeId, msg: &MessageOf<S>, nodes: u32) -> bool {
        match msg {
            Message::Request { key, .. } if self.frontends.is_empty() => key.client == from,
            Message::Request { key, .. } => {
                self.frontends.contains(&from.0) && key.client.0 < nodes
            }
            Message::Reply { .. } => self.handler.backends.is_some(),
            Message::Cancel { .. } => true,
            Message::Chunk { .. } | Message::Frame(_) => false,
        }
    }
}

impl<S: Service, Q: AtLeast<FairLoss>> Protocol for Server<S, Q> {
    type Offers = ServerPort<S>;
    type Needs = Link<MessageOf<S>, Q>;
    type Timer = Timer;
    type Disk = ServerState<S>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.executor.boot(boot, fx),
            Event::Indication(arrival) if self.accepts(arrival.from, &arrival.msg, fx.nodes()) => {
                self.executor.on_message(arrival, None, |_| Ok(Phase::Cpu), fx);
            }
            Event::Indication(_) => fx.mark("rpc_message_rejected"),
            Event::Timer(timer) => self.executor.on_timer(timer, fx),
        }
        self.executor.run(&mut self.handler, fx);
    }

    fn state_summary(&self) -> Option<StateSummary> {
        Some(self.executor.state_summary())
    }
}

impl<S: Service, Q: AtLeast<FairLoss>> RpcLayer<S> for Server<S, Q> {
    fn datagram(to: NodeId, msg: MessageOf<S>) -> Req<Self::Needs> {
        Transmit { to: to.into(), msg }
    }
}

impl<S: Service, Q: AtLeast<FairLoss>> ServerLayer<S> for Server<S, Q> {
    fn executed(executed: Executed<S::Request, S::Reply>) -> Option<Ind<Self::Offers>> {
        Some(executed)
    }
}

/// The handler of a [`Server`]. It computes, and then either calls its backends or executes the
/// request after I/O.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Tier<S> {
    cpu: Option<Sampler>,
    io: Option<Sampler>,
    backends: Option<(Range<u32>, FanOut)>,
    service: PhantomData<fn() -> S>,
}

/// The next step of a job.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase<R> {
    Cpu,
    Io,
    Execute,
    /// Call the backend with this index.
    Call(u32),
    /// Wait for the backend with this index in a sequential fan-out. Contains the reply of the
    /// first backend.
    Await(u32, Option<R>),
}

impl<S: Service> Handler for Tier<S> {
    type Service = S;
    type Task = Phase<S::Reply>;

    fn resume<P: Protocol>(
        &mut self,
        phase: &mut Self::Task,
        result: Option<CallResult<S::Reply>>,
        job: JobContext<'_, Self>,
        fx: &mut impl Effects<P>,
    ) -> Action<Self> {
        let call = |subcall, hosts: Range<u32>| Action::Call {
            edge: 0,
            subcall,
            request: job.request.clone(),
            hosts: hosts.into(),
        };
        let call_part = |servers: &Range<u32>, part: u32| {
            let subcall = job.key.subcall.wrapping_mul(servers.end - servers.start);
            let host = servers.start + part;
            call(subcall.wrapping_add(part), host..host + 1)
        };
        match (&mut *phase, &self.backends, result) {
            (Phase::Await(part, first), Some((servers, _)), Some(CallResult::Success(reply))) => {
                let reply = first.take().unwrap_or(reply);
                *part += 1;
                if *part == servers.end - servers.start {
                    return Action::Return(CallResult::Success(reply));
                }
                *first = Some(reply);
                call_part(servers, *part)
            }
            // An earlier backend has executed its part.
            (Phase::Await(1.., _), _, Some(CallResult::Rejected)) => {
                Action::Return(CallResult::Unknown)
            }
            (_, _, Some(result)) => Action::Return(result),
            (Phase::Cpu, ..) => {
                *phase = Phase::Io;
                match &self.cpu {
                    Some(cpu) => Action::Compute(cpu.clone()),
                    None => self.resume(phase, None, job, fx),
                }
            }
            (Phase::Call(part), Some((servers, _)), _) => call_part(servers, *part),
            (_, Some((servers, FanOut::One)), _) => call(job.key.subcall, servers.clone()),
            (_, Some((servers, FanOut::Parallel)), _) => {
                Action::Fork((0..servers.end - servers.start).map(Phase::Call).collect())
            }
            (_, Some((servers, FanOut::Sequential)), _) => {
                *phase = Phase::Await(0, None);
                call_part(servers, 0)
            }
            (_, None, _) => match (core::mem::replace(phase, Phase::Execute), &self.io) {
                (Phase::Io, Some(io)) => Action::Wait(fx.draw("io", io)),
                _ => Action::Execute { subcall: job.key.subcall, request: job.request.clone() },
            },
        }
    }

    fn merge(first: S::Reply, _: S::Reply) -> S::Reply {
        first
    }
}
