//! Builds a [`Graph`] from the settings, and reports invalid ones.

mod compiler;

use alloc::borrow::ToOwned;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::mem::discriminant;

use kernel::id::VersionId;
use kernel::prelude::*;
use kernel::settings::{Named, Span, SpannedText};
use kernel::text::Text;
use rpc::LoadBalancing;
use rpc::caller::{OnTimeout, Policy};

use super::{Endpoint, Graph, ServiceInfo, ServiceList};
use crate::Operation;
use crate::program::Op;
use crate::settings::{ServiceSettings, Store};
use crate::step::Step;
use compiler::Compiler;

/// The timeout of an edge that has no time limit. It is the default of Envoy's routes.
const DEFAULT_TIMEOUT: SimDuration = SimDuration::from_secs(15);
const SERVICES_MAX: usize = 200;
const NODES_MAX: u32 = 100_000;
const POLICIES_MAX: usize = 30;
/// The maximum number of calls and writes that one request can cause, without retries.
const SUBCALLS_MAX: u32 = 1_000_000;

/// The identity of a cache prefix.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Prefix {
    Named(String),
    /// A handler and the position of the step in it. The versions of a handler share their entries.
    Unnamed(usize, u32),
}

/// The state of the construction of a graph.
pub(crate) struct Builder<'r> {
    graph: Graph,
    /// The number of steps compiled so far.
    work: usize,
    /// The prefixes of all `Cached` and `Invalidate` steps.
    cached_prefixes: Vec<String>,
    invalidations: Vec<SpannedText>,
    reader: &'r dyn Reader,
    prefixes: BTreeMap<Prefix, u32>,
    last_prefix: u32,
    /// The endpoint that is being compiled, and the number of its unnamed prefixes so far. A poller
    /// has an index after the endpoints.
    handler: (usize, u32),
    /// The location of the first call from one service to another.
    calls: BTreeMap<(usize, usize), Span>,
    /// The location of each program's handler.
    spans: Vec<Span>,
}

impl<'r> Builder<'r> {
    fn new(reader: &'r dyn Reader) -> Self {
        Builder {
            graph: Graph::default(),
            work: 0,
            cached_prefixes: Vec::new(),
            invalidations: Vec::new(),
            reader,
            prefixes: BTreeMap::new(),
            last_prefix: 0,
            handler: (0, 0),
            calls: BTreeMap::new(),
            spans: Vec::new(),
        }
    }

    /// Returns a graph that has only the services, their nodes and the names of their endpoints.
    pub(crate) fn assign_nodes(services: &ServiceList, reader: &'r dyn Reader) -> Graph {
        let mut builder = Builder::new(reader);
        builder.add_services(&[services]);
        builder.graph
    }

    /// Builds the graph of each version. All versions must have the same services and nodes. If an
    /// error is reported, the graphs are incomplete.
    ///
    /// The graphs share their endpoints, programs and edges, so that the indices in one version are
    /// valid in the others.
    pub(crate) fn build(versions: &[&ServiceList], reader: &'r dyn Reader) -> Vec<Graph> {
        let mut builder = Builder::new(reader);
        if !builder.add_services(versions) {
            return vec![builder.graph];
        }
        let mut services = Vec::new();
        for version in versions {
            // The limit applies to each version.
            builder.work = 0;
            for (index, (name, settings)) in version.iter().enumerate() {
                builder.compile_handlers(index, name.span, settings);
            }
            services.push(builder.graph.services.clone());
        }
        for (version, services) in versions.iter().zip(&mut services) {
            for (index, (_, settings)) in version.iter().enumerate() {
                services[index].edges = builder.edges(index, &settings.calls);
            }
        }
        let known: Vec<&str> = builder.cached_prefixes.iter().map(String::as_str).collect();
        for prefix in &builder.invalidations {
            reader.check_name(prefix.span.into(), "cache prefix", prefix.as_str(), &known);
        }
        services.iter().for_each(|it| builder.check_polls(it));
        if let Some(order) = builder.callees_first() {
            builder.number_subcalls(&order, &services);
        }
        let Graph { endpoints, programs, .. } = builder.graph;
        let graph = |(version, services)| Graph {
            services,
            endpoints: endpoints.clone(),
            programs: programs.clone(),
            version: VersionId(version),
        };
        let graphs = Vec::from_iter(services.into_iter().enumerate().map(graph));
        for (graph, version) in graphs.iter().zip(versions).skip(1) {
            check_pool_modes(graph, &graphs[0], version, reader);
        }
        graphs
    }

    /// Adds the services with the endpoints of all versions. Returns `false` if there are too many.
    fn add_services(&mut self, versions: &[&ServiceList]) -> bool {
        if let Some((name, _)) = versions[0].get(SERVICES_MAX) {
            let title = format!("more than {SERVICES_MAX} services");
            self.error(name.span, title, "exceeds the limit");
            return false;
        }
        for (index, (name, settings)) in versions[0].iter().enumerate() {
            let handlers = versions.iter().flat_map(|it| &it[index].1.on.0);
            self.add_service(name, settings, &Vec::from_iter(handlers.map(|(name, _)| name)));
        }
        true
    }

    fn error(&self, span: Span, title: impl Into<String>, label: impl Into<String>) {
        self.reader.error(ErrorKind::OutOfRange, span, title, label);
    }

    fn check_identifier(&self, name: &SpannedText) {
        let text = name.as_str();
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
        if !text.starts_with(|c: char| c.is_ascii_alphabetic())
            || !text.chars().all(is_allowed)
            || text.ends_with('-')
        {
            let label = "use letters, digits, `_` and `-`, starting with a letter";
            self.error(name.span, format!("invalid name {}", name.text), label);
        }
    }

    /// Adds a service with its nodes and the names of its endpoints.
    fn add_service(
        &mut self,
        name: &SpannedText,
        settings: &ServiceSettings,
        handlers: &[&SpannedText],
    ) {
        self.check_identifier(name);
        let (kind, mut names) = match settings.store {
            Some(Store::Lru { .. }) => (Some("cache command"), vec!["get", "set"]),
            Some(Store::Queue { .. }) => (Some("queue command"), vec!["publish"]),
            _ => (None, Vec::new()),
        };
        for endpoint in handlers {
            self.check_identifier(endpoint);
            if let Some(kind) = kind {
                self.reader.check_name(endpoint.span.into(), kind, endpoint.as_str(), &names);
            } else if !names.contains(&endpoint.as_str()) {
                names.push(endpoint.as_str());
            }
        }
        let Graph { services, endpoints, .. } = &mut self.graph;
        let first_endpoint = endpoints.len();
        endpoints.extend(names.iter().map(|endpoint| Endpoint {
            name: Text::from(format!("{}.{endpoint}", name.as_str()).as_str()),
            service: services.len(),
            programs: Vec::new(),
            needs_primary: false,
        }));

        let first =
            services.last().map_or(0, |it| it.nodes.end + u32::from(it.autoscaler.is_some()));
        let shards = settings.shards.max(settings.reshard.map_or(0, |it| it.shards));
        let replicas = settings.replicas.max(settings.autoscale.map_or(0, |it| it.max));
        let count = (shards * replicas).min(NODES_MAX + 1);
        let model = settings.server.model();
        let service = ServiceInfo {
            name: name.text.clone(),
            settings: settings.clone(),
            model: model.unwrap_or_default(),
            nodes: first..first + count,
            autoscaler: settings.autoscale.map(|_| NodeId(first + count)),
            endpoints: first_endpoint..endpoints.len(),
            edges: Vec::new(),
            poll: None,
        };
        let autoscales = settings.autoscale.is_some();
        let problems = [
            (
                service.nodes.end > NODES_MAX && first <= NODES_MAX,
                "brings the number of nodes above 100,000",
                "reduce `replicas` or `shards`",
            ),
            (
                model.is_none(),
                "has too little memory for a single thread",
                "raise `memory`, or lower `costs.thread_memory`",
            ),
            (
                model.is_some_and(|it| it.threads.is_none() && it.queue_limit == 0),
                "would reject every request",
                "for an event loop, `queue` limits all requests in progress",
            ),
            (
                service.is_client() && (autoscales || shards > 1 || settings.store.is_some()),
                "has no handlers",
                "add handlers with `on`",
            ),
            (
                autoscales && (shards > 1 || settings.store.is_some() || settings.poll.is_some()),
                "cannot be autoscaled",
                "it has shards, a store or polling",
            ),
            (
                settings.autoscale.is_some_and(|it| it.max < settings.replicas),
                "has more replicas than `autoscale.max`",
                "`replicas` is the minimum",
            ),
        ];
        services.push(service);
        for (_, title, label) in problems.into_iter().filter(|(is_present, ..)| *is_present) {
            self.error(name.span, format!("the service {} {title}", name.text), label);
        }
    }

    /// Gives a service the settings of the next version, and compiles its handlers.
    fn compile_handlers(&mut self, service: usize, span: Span, settings: &ServiceSettings) {
        let info = &mut self.graph.services[service];
        info.settings = settings.clone();
        info.model = settings.server.model().unwrap_or_default();
        info.poll = None;
        let built_in = match &settings.store {
            Some(Store::Lru { .. }) => vec![Op::RunCacheCommand],
            Some(Store::Queue { to, .. }) => {
                self.resolve_call(service, to).map_or(Vec::new(), |endpoint| {
                    vec![Op::Enqueue, Op::Return, Op::Deliver { endpoint }]
                })
            }
            _ => Vec::new(),
        };
        for index in self.graph.services[service].endpoints.clone() {
            let full_name = self.graph.endpoints[index].name.clone();
            let name = full_name.as_str().rsplit('.').next().unwrap_or_default();
            let (span, steps) = match settings.on.0.iter().find(|(it, _)| it.as_str() == name) {
                Some((name, steps)) => (name.span, steps.as_slice()),
                None if !built_in.is_empty() => (span, &[][..]),
                None => {
                    self.graph.endpoints[index].programs.push(None);
                    continue;
                }
            };
            self.handler = (index, 0);
            let (program, needs_primary) =
                self.add_program((service, span), steps, built_in.clone());
            let endpoint = &mut self.graph.endpoints[index];
            let has_moved = endpoint.needs_primary != needs_primary
                && endpoint.programs.iter().any(Option::is_some);
            endpoint.needs_primary = needs_primary;
            endpoint.programs.push(Some(program));
            if has_moved && settings.replicas > 1 {
                let title =
                    "an upgrade cannot move an endpoint between the primary and the read replicas";
                self.error(span, title, "add an endpoint with a new name");
            }
        }
        if let Some(poll) = &settings.poll
            && let Some(endpoint) = self.resolve_call(service, &poll.call)
        {
            let location = (service, poll.call.span);
            self.handler = (self.graph.endpoints.len() + service, 0);
            let (fetch, _) = self.add_program(location, &[], vec![Op::Poll { endpoint }]);
            let (each, writes) = self.add_program(location, &poll.each, Vec::new());
            self.graph.services[service].poll = Some((fetch, each));
            if writes && settings.replicas * settings.shards > 1 {
                self.error(
                    poll.call.span,
                    "a poller can write to its own database only if it has one node",
                    "call another service instead",
                );
            }
        }
    }

    fn add_program(
        &mut self,
        location: (usize, Span),
        steps: &[Step],
        last: Vec<Op>,
    ) -> (usize, bool) {
        let (program, needs_primary) = Compiler::compile(self, location, steps, last);
        self.graph.programs.push(program);
        self.spans.push(location.1);
        (self.graph.programs.len() - 1, needs_primary)
    }

    /// Returns the endpoint that the service `caller` calls, or reports that it does not exist.
    fn resolve_call(&mut self, caller: usize, name: &SpannedText) -> Option<usize> {
        let endpoint = self.graph.find_endpoint(&name.text);
        let is_callable = |index: &usize| {
            self.graph.services[self.graph.endpoints[*index].service].cache_entries().is_none()
        };
        let Some(endpoint) = endpoint.filter(is_callable) else {
            self.reader.check_name(
                name.span.into(),
                "endpoint",
                name.as_str(),
                &self.graph.callable_endpoints(),
            );
            return None;
        };
        let callee = self.graph.endpoints[endpoint].service;
        self.calls.entry((caller, callee)).or_insert(name.span);
        Some(endpoint)
    }

    /// Returns the endpoint of a queue, or reports that the queue does not exist.
    fn resolve_queue(&mut self, caller: usize, name: &SpannedText) -> Option<usize> {
        let queues = self
            .graph
            .services
            .iter()
            .filter(|it| matches!(it.settings.store, Some(Store::Queue { .. })));
        let known = Vec::from_iter(queues.map(|it| it.name.as_str()));
        self.reader.check_name(
            name.span.into(),
            "service with `store: Queue(..)`",
            name.as_str(),
            &known,
        );
        known.contains(&name.as_str()).then(|| self.resolve_call(caller, name))?
    }

    /// Returns the `get` or `set` endpoint of a cache, or reports that the cache does not exist.
    fn resolve_cache(&mut self, caller: usize, name: &SpannedText, is_get: bool) -> Option<usize> {
        let services = self.graph.services.iter().enumerate();
        let caches = services.filter(|(_, it)| it.cache_entries().is_some());
        let Some((callee, cache)) = caches.clone().find(|(_, it)| it.name == name.text) else {
            let known: Vec<&str> = caches.map(|(_, it)| it.name.as_str()).collect();
            self.reader.check_name(
                name.span.into(),
                "service with `store: Lru(..)`",
                name.as_str(),
                &known,
            );
            return None;
        };
        self.calls.entry((caller, callee)).or_insert(name.span);
        Some(cache.endpoints.start + usize::from(!is_get))
    }

    /// Returns the number of a cache prefix.
    fn prefix(&mut self, name: Option<&SpannedText>) -> u32 {
        self.last_prefix += 1;
        let prefix = match name {
            Some(name) => Prefix::Named(name.as_str().to_owned()),
            None => {
                self.handler.1 += 1;
                Prefix::Unnamed(self.handler.0, self.handler.1)
            }
        };
        *self.prefixes.entry(prefix).or_insert(self.last_prefix)
    }

    /// Returns an edge for each service that `caller` calls. A client can call every service except
    /// caches.
    fn edges(&self, caller: usize, calls: &Named<Vec<Policy>>) -> Vec<(usize, Vec<Policy>)> {
        let services = &self.graph.services;
        let is_called = |callee: &usize| {
            if services[caller].is_client() {
                !services[*callee].endpoints.is_empty()
                    && services[*callee].cache_entries().is_none()
            } else {
                self.calls.contains_key(&(caller, *callee))
            }
        };
        let callees: Vec<usize> = (0..services.len()).filter(is_called).collect();
        let names: Vec<&str> = callees.iter().map(|it| services[*it].name.as_str()).collect();
        for (name, policies) in &calls.0 {
            let kind = format!("service that `{}` calls", services[caller].name.as_str());
            self.reader.check_name(name.span.into(), &kind, name.as_str(), &names);
            if let Err((title, label)) = check_policies(policies) {
                self.error(name.span, title, label);
            }
        }
        let edges = callees.into_iter().map(|callee| {
            let listed = calls.0.iter().find(|(name, _)| name.text == services[callee].name);
            let mut policies =
                with_defaults(listed.map_or(Vec::new(), |(_, policies)| policies.clone()));
            for policy in &mut policies {
                if let Policy::Pool(pool) = policy {
                    pool.window = services[callee].settings.tcp.initial_window();
                }
            }
            (callee, policies)
        });
        edges.collect()
    }

    /// Checks that each poller calls an endpoint that returns the changes of a whole database.
    fn check_polls(&self, services: &[ServiceInfo]) {
        let Graph { endpoints, programs, .. } = &self.graph;
        for poll in services.iter().filter_map(|it| it.settings.poll.as_ref()) {
            let Some(endpoint) = self.graph.find_endpoint(&poll.call.text).map(|it| &endpoints[it])
            else {
                continue;
            };
            let versions = endpoint.programs.iter().flatten();
            let mut instructions = versions.flat_map(|it| &programs[*it].instructions);
            let database = &services[endpoint.service];
            if !instructions.any(|it| matches!(it.op, Op::Execute(Operation::Changes(_)))) {
                self.error(
                    poll.call.span,
                    "the polled endpoint returns no changes",
                    "its handler needs a `Changes` step",
                );
            } else if database.nodes.len() > database.settings.replicas as usize {
                self.error(
                    poll.call.span,
                    "a sharded database cannot be polled",
                    "has several shards",
                );
            }
        }
    }

    /// Returns the services in an order in which each follows those that it calls, or reports a
    /// cycle.
    fn callees_first(&self) -> Option<Vec<usize>> {
        let count = self.graph.services.len();
        let mut order = Vec::new();
        let unordered_callee = |caller: usize, order: &[usize]| {
            let mut callees = self.calls.range((caller, 0)..(caller + 1, 0));
            callees
                .find(|((_, callee), _)| !order.contains(callee))
                .map(|((_, callee), span)| (*callee, *span))
        };
        for root in 0..count {
            let mut path = vec![root];
            while let Some(&caller) = path.last()
                && !order.contains(&root)
            {
                let Some((callee, span)) = unordered_callee(caller, &order) else {
                    order.extend(path.pop());
                    continue;
                };
                path.push(callee);
                let start = path.iter().position(|it| *it == callee)?;
                if start < path.len() - 1 {
                    let names: Vec<&str> = path[start..]
                        .iter()
                        .map(|it| self.graph.services[*it].name.as_str())
                        .collect();
                    let title = format!("the calls form a cycle: {}", names.join(" -> "));
                    self.error(
                        span,
                        title,
                        "remove this call, or move the called endpoint to a service of its own",
                    );
                    return None;
                }
            }
        }
        Some(order)
    }

    /// Numbers the calls and writes of each request in depth-first order. The n-th call to an
    /// endpoint has the same number before and after an upgrade, so a write keeps its identity if a
    /// retry reaches the other version.
    fn number_subcalls(&mut self, callees_first: &[usize], versions: &[Vec<ServiceInfo>]) {
        let mut totals = vec![0_u32; self.graph.endpoints.len()];
        for &service in callees_first {
            let endpoints = self.graph.services[service].endpoints.clone();
            let handlers =
                endpoints.map(|it| (Some(it), self.graph.endpoints[it].programs.clone()));
            let polls = versions.iter().filter_map(|it| it[service].poll);
            let pollers =
                (None, polls.flat_map(|(fetch, each)| [Some(fetch), Some(each)]).collect());
            for (endpoint, versions) in handlers.chain([pollers]).collect::<Vec<_>>() {
                let mut numbers = BTreeMap::new();
                let mut total = 0_u32;
                for program in versions.into_iter().flatten() {
                    let mut occurrences = BTreeMap::new();
                    for instruction in &mut self.graph.programs[program].instructions {
                        let (callee, is_write) = match &instruction.op {
                            Op::Call { endpoint, .. }
                            | Op::Cache { endpoint, .. }
                            | Op::Deliver { endpoint }
                            | Op::Poll { endpoint } => (Some(*endpoint), false),
                            Op::Execute(operation) => (None, *operation == Operation::Write),
                            _ => continue,
                        };
                        let occurrence = occurrences.entry((callee, is_write)).or_insert(0_u32);
                        *occurrence += 1;
                        instruction.subcall =
                            *numbers.entry((callee, is_write, *occurrence)).or_insert_with(|| {
                                let number = total.saturating_add(1);
                                total = number.saturating_add(callee.map_or(0, |it| totals[it]));
                                number
                            });
                    }
                    if total > SUBCALLS_MAX {
                        let title = format!(
                            "one request to this handler causes more than {SUBCALLS_MAX} calls"
                        );
                        return self.error(self.spans[program], title, "reduce the repetitions");
                    }
                }
                if let Some(endpoint) = endpoint {
                    totals[endpoint] = total;
                }
            }
        }
    }
}

/// Checks that a version keeps the mode of each pool, which both ends of a connection must know.
fn check_pool_modes(graph: &Graph, initial: &Graph, services: &ServiceList, reader: &dyn Reader) {
    for (caller, (name, _)) in services.iter().enumerate() {
        let mut callees = graph.services[caller].edges.iter().map(|(callee, _)| *callee);
        if callees.any(|callee| graph.mode(caller, callee) != initial.mode(caller, callee)) {
            let title = "an upgrade cannot change the `mode` of a pool";
            reader.error(
                ErrorKind::Conflict,
                name.span,
                title,
                "has another mode in a later version",
            );
        }
    }
}

/// Checks the policies of an edge. An error is a title and a label.
fn check_policies(policies: &[Policy]) -> Result<(), (&'static str, &'static str)> {
    if policies.len() > POLICIES_MAX {
        return Err(("an edge can have at most 30 policies", "too many policies"));
    }
    for (index, policy) in policies.iter().enumerate() {
        let earlier = &policies[..index];
        let may_repeat =
            matches!(policy, Policy::Timeout { .. } | Policy::Breaker(_) | Policy::Limit { .. });
        if !may_repeat && earlier.iter().any(|it| discriminant(it) == discriminant(policy)) {
            return Err((
                "a policy appears twice in this list",
                "only `Timeout`, `Breaker` and `Limit` can be repeated",
            ));
        }
        let follows_pool = earlier.iter().any(|it| matches!(it, Policy::Pool(_)));
        match policy {
            Policy::Hedge(_) if earlier.iter().any(|it| matches!(it, Policy::Balance { .. })) => {
                return Err((
                    "a hedged request needs another host",
                    "put `Hedge` before `Balance`",
                ));
            }
            Policy::Hedge(_) if follows_pool => {
                return Err((
                    "a hedged request needs its own connection",
                    "put `Hedge` before `Pool`",
                ));
            }
            Policy::Balance { strategy: LoadBalancing::ByKey } if follows_pool => {
                return Err((
                    "a pooled connection cannot be balanced by key",
                    "put `Balance(ByKey)` before `Pool`",
                ));
            }
            _ => (),
        }
    }
    Ok(())
}

/// Adds a time limit and a load balancer to the policies of an edge, unless it has them.
fn with_defaults(mut policies: Vec<Policy>) -> Vec<Policy> {
    let pool = policies.iter().position(|it| matches!(it, Policy::Pool(_)));
    let index = pool.unwrap_or(policies.len());
    if !policies.iter().any(|it| matches!(it, Policy::Timeout { .. } | Policy::Deadline { .. })) {
        let after = DEFAULT_TIMEOUT;
        policies.insert(index, Policy::Timeout { after, then: OnTimeout::Abandon });
    }
    if !policies.iter().any(|it| matches!(it, Policy::Balance { .. })) {
        policies.insert(index, Policy::Balance { strategy: LoadBalancing::RoundRobin });
    }
    policies
}
