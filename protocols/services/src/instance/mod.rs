//! One node of a service graph: a client, a replica of a service or an autoscaler.

mod replication;
mod telemetry;

use alloc::sync::Arc;
use alloc::vec::Vec;
use kernel::protocol::Hooks;

use kernel::driver::Kills;
use kernel::prelude::*;
use kernel::property::Ignored;
use kernel::protocol::StateSummary;
use links::tcp::{ConnectionId, SocketEvent, SocketRequest, Sockets};
use rpc::caller::{CompletedCall, Edge, NewCall};
use rpc::executor::Executor;
use rpc::layer::{MessageOf, RpcLayer, ServerLayer};
use rpc::{
    CallEvent, CallOutcome, CallResult, Executed, IdempotencyKey, Message, ServerState, Storage,
};

use self::replication::Replication;
use self::telemetry::{UsageMeter, call_span};
use super::autoscaler::Autoscaler;
use super::graph::{ServiceInfo, SharedGraph, elapsed};
use super::interpreter::{Interpreter, SharedState, Task};
use super::keys;
use super::message::{Control, Datagram, Timer};
use super::program::BODY_MAX;
use super::queue::{QueueEvent, QueuePort};
use super::settings::Store;
use crate::message::Body;
use crate::message::WithBody;
use crate::{Data, Indication, Invoke, Operation, Reply, Request, Rows, ServiceGraph};

/// The time for which a replica finishes its requests after an autoscaler has removed it.
const DRAIN_TIME: SimDuration = SimDuration::from_secs(1);

/// The top layer of a node. It runs on datagrams and on connections.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Instance {
    executor: Executor<Rows, Task>,
    interpreter: Interpreter,
    /// The graph of each version, if there are several.
    versions: Ignored<Arc<[SharedGraph]>>,
    links_duplicate: bool,
    /// Whether the process has stopped while its host is up.
    is_down: bool,
    /// The kills that have been handled.
    kills: Kills,
    replication: Replication,
    meter: UsageMeter,
    autoscaler: Autoscaler,
    /// The wall-clock time at which this replica stops, if the autoscaler has removed it.
    stops_at: Option<SimDuration>,
    /// The number of jobs that polling has started.
    polled_jobs: u32,
}

impl Protocol for Instance {
    type Offers = ServiceGraph;
    type Needs = EitherPort<EitherPort<Net<Datagram>, QueuePort>, Sockets<MessageOf<Rows>>>;
    type Timer = Timer;
    type Disk = ServerState<Rows>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        self.handle(event, fx);
    }

    fn hooks() -> Hooks<Self> {
        Hooks::with_lifecycle_timer(Some(Timer::Lifecycle))
    }

    fn state_summary(&self) -> Option<StateSummary> {
        Some(self.executor.state_summary())
    }
}

impl RpcLayer<Rows> for Instance {
    fn datagram(to: NodeId, msg: MessageOf<Rows>) -> Req<Self::Needs> {
        let msg = match body_size(&msg) {
            0 => Datagram::Rpc(msg),
            size => Datagram::WithBody(WithBody { msg, body: Body(size) }),
        };
        Either::Left(Either::Left(Transmit { to: to.into(), msg }))
    }

    fn request_stream(request: &Request) -> (u32, u32) {
        match request.operation {
            Operation::Stream(messages) => (messages, request.size),
            _ => (0, 0),
        }
    }

    /// Adds the body of a message to the bytes that are written.
    fn socket(mut request: SocketRequest<MessageOf<Rows>>) -> Req<Self::Needs> {
        if let SocketRequest::Write { padding, msg: Some(msg), .. } = &mut request {
            *padding = body_size(msg);
        }
        Either::Right(request)
    }
}

impl ServerLayer<Rows> for Instance {
    fn executed(executed: Executed<Request, Reply>) -> Option<Indication> {
        let is_replicated = matches!(executed.request.operation, Operation::Replicate(_));
        (!is_replicated).then_some(Indication::Rpc(Either::Right(executed)))
    }
}

/// Sends a message of replication or autoscaling.
fn send(to: impl Into<Group>, msg: Control, fx: &mut impl Effects<Instance>) {
    fx.request(Either::Left(Either::Left(Transmit { to: to.into(), msg: Datagram::Control(msg) })));
}

/// Returns the number of bytes that a message stands for, in addition to its own.
pub(super) const fn body_size(msg: &MessageOf<Rows>) -> u32 {
    match msg {
        Message::Request { request, .. } => request.body_size(),
        Message::Reply { result: CallResult::Success(Reply::Data(Data { size, .. })), .. }
        | Message::Chunk { size, .. } => *size,
        _ => 0,
    }
}

/// Returns the state of the calls from a node to each service.
fn new_edges(service: &ServiceInfo, node: NodeId, links_duplicate: bool) -> Vec<Edge> {
    let edges = service.edges.iter().map(|(_, policies)| {
        Edge::new(policies.clone(), links_duplicate).starting_at(node.0 - service.nodes.start)
    });
    edges.collect()
}

impl Instance {
    pub(super) fn new(
        graph: SharedGraph,
        versions: Arc<[SharedGraph]>,
        node: NodeId,
        links_duplicate: bool,
    ) -> Instance {
        let service = graph.service_of(node);
        let ServiceInfo { model, settings, .. } = &graph.services[service];
        let edges = new_edges(&graph.services[service], node, links_duplicate);
        let mut executor =
            Executor::new(*model, edges, None, Storage::Durable, ServerState::default());
        executor.spans = Some(Vec::new());

        let mut autoscaler = Autoscaler::default();
        autoscaler.ready = settings.replicas;
        Instance {
            executor,
            interpreter: Interpreter { graph, service, state: SharedState::default() },
            versions: Ignored(versions),
            links_duplicate,
            is_down: false,
            kills: Kills::default(),
            replication: Replication::default(),
            meter: UsageMeter::default(),
            autoscaler,
            stops_at: None,
            polled_jobs: 0,
        }
    }

    fn service(&self) -> &ServiceInfo {
        &self.interpreter.graph.services[self.interpreter.service]
    }

    /// Returns the index of a node within its service.
    fn index(&self, node: NodeId) -> u32 {
        node.0 - self.service().nodes.start
    }

    /// Handles an event. The effect sink is dynamic, so that this layer is compiled only once.
    fn handle(&mut self, event: Event<Self>, mut fx: &mut dyn Emit<Self>) {
        let fx = &mut fx;
        self.measure(fx.monotonic());
        // A kill precedes the other events of its instant, which its timer does not.
        if self.kills != fx.env().host.kills && !matches!(event, Event::Boot(_)) {
            self.update_lifecycle(fx);
        }
        match event {
            Event::Boot(boot) => {
                self.kills = fx.env().host.kills;
                let is_recovery = boot.is_recovery();
                if is_recovery {
                    self.meter.booted_after = fx.now().since(fx.monotonic());
                }
                self.executor.boot(boot, fx);
                self.start_process(fx);
                if is_recovery {
                    self.catch_up(fx);
                }
                self.update_lifecycle(fx);
            }
            Event::Request(invoke) => self.invoke(invoke, fx),
            Event::Indication(Either::Left(Either::Right(event))) => {
                self.on_queue_event(event, fx.monotonic())
            }
            Event::Indication(Either::Left(Either::Left(Arrival { from, msg }))) => match msg {
                Datagram::Rpc(msg) | Datagram::WithBody(WithBody { msg, .. }) => {
                    self.on_message(Arrival { from, msg }, None, fx);
                }
                Datagram::Control(msg) => self.on_control(Arrival { from, msg }, fx),
            },
            Event::Indication(Either::Right(event)) => self.on_socket(event, fx),
            Event::Timer(timer) => self.on_timer(timer, fx),
        }
        if self.service().is_client() {
            return self.finish_calls(fx);
        }
        self.executor.run(&mut self.interpreter, fx);
        if !self.interpreter.state.polled.is_empty() {
            self.handle_polled_rows(fx);
        }
        if let Some(shard) = self.service().replica_group(fx.me()) {
            self.push_writes(shard, fx);
        }
        self.report_spans(fx);
        for request in self.interpreter.state.queue_requests.drain(..) {
            fx.request(Either::Left(Either::Right(request)));
        }
    }

    fn on_queue_event(&mut self, event: QueueEvent, now: LocalTime) {
        match event {
            _ if self.is_down => (),
            QueueEvent::Confirmed(job) => self.executor.wake(job),
            QueueEvent::Delivered(receipt, content) => {
                let graph = &self.interpreter.graph;
                let service = self.service();
                let request = Request {
                    endpoint: service.name.clone(),
                    key: content.key,
                    size: content.size,
                    operation: Operation::Invoke,
                };
                if let Some(task) = graph
                    .program_of(&graph.endpoints[service.endpoints.start])
                    .and_then(|it| Task::delivery(graph, it, receipt))
                {
                    self.executor.spawn(task, content.call, request, now);
                }
            }
        }
    }

    /// Starts the periodic activities of the process.
    fn start_process(&mut self, fx: &mut impl Effects<Self>) {
        let service = self.service();
        if let Some(poll) = &service.settings.poll {
            fx.arm(Timer::Poll, poll.every);
        }
        if let Some(settings) = service.settings.autoscale
            && service.autoscaler == Some(fx.me())
        {
            fx.arm(Timer::Autoscale, settings.every);
        }
        if let Some(shard) = service.replica_group(fx.me()) {
            self.start_replication(shard, fx);
        }
    }

    /// Asks for the state that a restart has erased or that may have changed during it.
    fn catch_up(&self, fx: &mut impl Effects<Self>) {
        let service = self.service();
        let me = fx.me();
        if service.autoscaler == Some(me) {
            return service
                .nodes
                .clone()
                .for_each(|node| send(NodeId(node), Control::GetScale, fx));
        }
        for autoscaler in self.interpreter.graph.services.iter().filter_map(|it| it.autoscaler) {
            send(autoscaler, Control::GetScale, fx);
        }
        if let Some(shard) = service.replica_group(me).filter(|shard| shard.start != me.0) {
            self.report_position(NodeId(shard.start), fx);
        }
    }

    /// Returns the number of replicas of this node's service, as last announced.
    fn scale(&self) -> u32 {
        let announced = self.interpreter.state.scale.get(&self.interpreter.service);
        announced.copied().unwrap_or(self.service().settings.replicas)
    }

    /// Returns whether the node with this index is one that the autoscaler, if any, has put into
    /// service.
    fn is_needed(&self, index: u32) -> bool {
        self.service().autoscaler.is_none() || index < self.scale()
    }

    /// Handles the announcement that the service of the node `from` has this number of replicas.
    fn on_scale(&mut self, from: NodeId, replicas: u32, fx: &mut impl Effects<Self>) {
        let graph = self.interpreter.graph.clone();
        let index = graph.service_of(from);
        let service = &graph.services[index];
        if !service.settings.autoscale.is_some_and(|it| (1..=it.max).contains(&replicas)) {
            return fx.mark("rpc_message_rejected");
        }
        if service.autoscaler == Some(fx.me()) {
            return self.autoscaler.restore(replicas, fx.monotonic());
        }
        let own_index = self.index(fx.me());
        let was_needed = self.is_needed(own_index);
        self.interpreter.state.scale.insert(index, replicas);
        if self.is_needed(own_index) != was_needed {
            self.stops_at = was_needed.then(|| elapsed(fx.now()).saturating_add(DRAIN_TIME));
            self.update_lifecycle(fx);
        }
    }

    /// Stops or restarts the process if a fault or its autoscaler requires it.
    fn update_lifecycle(&mut self, fx: &mut impl Effects<Self>) {
        let kills = fx.env().host.kills;
        let is_new_kill = core::mem::replace(&mut self.kills, kills).begun != kills.begun;
        let mut must_be_down = kills.begun != kills.ended;
        if self.service().autoscaler != Some(fx.me()) {
            let now = elapsed(fx.now());
            match self.stops_at {
                Some(at) if now < at => {
                    fx.arm(
                        Timer::Lifecycle,
                        SimDuration::from_nanos(at.as_nanos() - now.as_nanos()),
                    );
                }
                Some(_) => must_be_down = true,
                None => (),
            }
        }
        if !self.is_down && (must_be_down || is_new_kill) {
            self.is_down = true;
            fx.request(Either::Right(SocketRequest::Listen(false)));
            fx.mark("process_stopped");
            self.executor.reset();
            self.interpreter.state.clear();
        }
        if self.is_down && !must_be_down {
            self.is_down = false;
            fx.request(Either::Right(SocketRequest::Listen(true)));
            fx.mark("process_started");
            self.switch_version(fx);
            self.start_process(fx);
        }
        self.report_capacity(fx);
    }

    /// Takes the settings and the handlers of the version in which the process starts.
    fn switch_version(&mut self, fx: &mut impl Effects<Self>) {
        let version = fx.env().host.version;
        if version != self.interpreter.graph.version {
            self.interpreter.graph = self.versions[version.0].clone();
            let service = self.service();
            let edges = new_edges(service, fx.me(), self.links_duplicate);
            self.executor.reconfigure(service.model, edges);
        }
    }

    fn on_timer(&mut self, timer: Timer, fx: &mut impl Effects<Self>) {
        match timer {
            Timer::Lifecycle => self.update_lifecycle(fx),
            Timer::Usage => self.report_usage(fx),
            _ if self.is_down => (),
            Timer::Rpc(timer) => self.executor.on_timer(timer, fx),
            Timer::Poll => self.poll(fx),
            Timer::Replication => {
                if let Some(shard) = self.service().replica_group(fx.me()) {
                    self.on_replication_timer(shard, fx);
                }
            }
            Timer::Autoscale | Timer::Startup => self.autoscale(timer, fx),
        }
    }

    fn on_message(
        &mut self,
        arrival: Arrival<MessageOf<Rows>>,
        connection: Option<ConnectionId>,
        fx: &mut impl Effects<Self>,
    ) {
        let Interpreter { graph, service, .. } = &self.interpreter;
        let is_down = self.is_down;
        let endpoints = &graph.endpoints[graph.services[*service].endpoints.clone()];
        let route = |request: &Request| {
            let endpoint = endpoints.iter().find(|it| it.name == request.endpoint);
            match endpoint.and_then(|it| graph.program_of(it)) {
                // The host's operating system rejects a datagram for a closed port.
                _ if is_down => Err(CallResult::Rejected),
                Some(program) => Ok(Task::new(program, request.body_size())),
                None => Err(CallResult::Unimplemented),
            }
        };
        self.executor.on_message(arrival, connection, route, fx);
    }

    fn on_socket(&mut self, event: SocketEvent<MessageOf<Rows>>, fx: &mut impl Effects<Self>) {
        match event {
            _ if event.connection().client == fx.me() => self.executor.caller.on_socket(event, fx),
            SocketEvent::Accepted(connection) => {
                self.executor.accept(
                    connection,
                    self.interpreter.graph.mode_between(connection.client, fx.me()),
                    self.interpreter.graph.window_of(connection.client),
                );
            }
            SocketEvent::Received { connection, from, msg } => {
                self.on_message(Arrival { from, msg }, Some(connection), fx)
            }
            event => self.executor.on_socket(&event, fx),
        }
    }

    fn on_control(&mut self, arrival: Arrival<Control>, fx: &mut impl Effects<Self>) {
        let graph = self.interpreter.graph.clone();
        let service = &graph.services[self.interpreter.service];
        match (&arrival.msg, &service.settings.store, service.replica_group(fx.me())) {
            (&Control::Load(busy), ..) => {
                self.autoscaler.busy = self.autoscaler.busy.saturating_add(busy)
            }
            (&Control::Scale(replicas), ..) => self.on_scale(arrival.from, replicas, fx),
            (Control::GetScale, ..) => {
                let is_autoscaler = service.autoscaler == Some(fx.me());
                let replicas = if is_autoscaler { self.autoscaler.ready } else { self.scale() };
                send(arrival.from, Control::Scale(replicas), fx);
            }
            _ if self.is_down => (),
            (_, Some(Store::Database { lag }), Some(shard)) => {
                self.on_replication(arrival, NodeId(shard.start), lag, fx)
            }
            _ => fx.mark("rpc_message_rejected"),
        }
    }

    /// Starts a call of the workload.
    fn invoke(&mut self, invoke: Invoke, fx: &mut impl Effects<Self>) {
        let Interpreter { graph, service, state } = &self.interpreter;
        let caller = &mut self.executor.caller;
        let has_edge = |endpoint: &usize| {
            graph.services[*service].edge(graph.endpoints[*endpoint].service).is_some()
        };
        let Some(endpoint) = graph.find_endpoint(&invoke.endpoint).filter(has_edge) else {
            return fx.mark("rpc_message_rejected");
        };
        let request = Request {
            endpoint: graph.endpoints[endpoint].name.clone(),
            key: keys::sample(invoke.keys, fx),
            size: u32::try_from(invoke.size).unwrap_or(BODY_MAX),
            operation: Operation::invoke(invoke.messages),
        };
        let key = IdempotencyKey {
            client: fx.me(),
            incarnation: caller.incarnation(),
            seq: caller.next_call_number(),
            subcall: 0,
        };
        let (edge, hosts) = graph.route((*service, endpoint), request.key, &state.scale, fx);
        let started = CallEvent::Started { key, request: request.clone(), deadline: None };
        fx.indicate(Indication::Rpc(Either::Left(started)));
        caller.call(
            NewCall { edge, key, request, hosts, deadline: None, first_incomplete: None, job: 0 },
            fx,
        );
    }

    /// Reports the calls of the workload that have completed.
    fn finish_calls(&mut self, fx: &mut impl Effects<Self>) {
        while let Some(completed) = self.executor.caller.next_completed(fx) {
            let span = call_span(&completed, None, fx.monotonic());
            fx.indicate(span);
            let CompletedCall { call, mut outcome, attempts, has_fallback, .. } = completed;
            if has_fallback {
                outcome = CallOutcome::Success(Reply::Data(Data::default()));
            }
            fx.indicate(Indication::Rpc(Either::Left(CallEvent::Finished {
                key: call.key,
                outcome,
                attempts,
            })));
        }
    }

    /// Polls the database, unless the previous poll is still in progress.
    fn poll(&mut self, fx: &mut impl Effects<Self>) {
        let service = self.service();
        if let (Some((fetch, _)), Some(poll)) = (service.poll, &service.settings.poll) {
            fx.arm(Timer::Poll, poll.every);
            if !core::mem::replace(&mut self.interpreter.state.is_polling, true) {
                self.submit(fetch, 0, fx);
            }
        }
    }

    fn handle_polled_rows(&mut self, fx: &mut impl Effects<Self>) {
        let Some((_, each)) = self.service().poll else {
            return;
        };
        for (key, version) in core::mem::take(&mut self.interpreter.state.polled) {
            fx.indicate(Indication::Polled(version));
            self.submit(each, key, fx);
        }
        self.executor.run(&mut self.interpreter, fx);
    }

    /// Starts a job that has no caller.
    fn submit(&mut self, program: usize, key: u64, fx: &mut impl Effects<Self>) -> IdempotencyKey {
        self.polled_jobs = self.polled_jobs.wrapping_add(1);
        let call = IdempotencyKey {
            client: fx.me(),
            incarnation: self.executor.caller.incarnation(),
            seq: self.polled_jobs,
            subcall: 0,
        };
        let request = Request {
            endpoint: self.service().name.clone(),
            key,
            size: 0,
            operation: Operation::Invoke,
        };
        self.executor.submit(Task::new(program, 0), call, request, fx.monotonic());
        call
    }

    /// Handles a timer of the autoscaler, and announces the replicas that are ready.
    fn autoscale(&mut self, timer: Timer, fx: &mut impl Effects<Self>) {
        let service = &self.interpreter.graph.services[self.interpreter.service];
        let before = self.autoscaler.ready;
        let now = fx.monotonic();
        if let (Some(settings), Timer::Autoscale) = (&service.settings.autoscale, timer) {
            self.autoscaler.decide(service, settings, now);
            fx.arm(Timer::Autoscale, settings.every);
        }
        if let Some(remaining) = self.autoscaler.finish_startups(now) {
            fx.arm(Timer::Startup, remaining);
        }
        if self.autoscaler.ready != before {
            fx.mark(if self.autoscaler.ready > before { "scaled_up" } else { "scaled_down" });
        }
        send(Group::Others, Control::Scale(self.autoscaler.ready), fx);
    }
}
