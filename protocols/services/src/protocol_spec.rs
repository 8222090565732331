//! `Services` as a protocol in scenarios.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::property::Metric;
use kernel::protocol_spec::Shorthand;
use kernel::settings::{Named, SpannedText};
use kernel::text::Text;
use links::tcp::{Tcp, Tls};
use rpc::RetryRpcSettings;

use super::framing::Framing;
use super::graph::{Builder, ServiceList, SharedGraph};
use super::instance::Instance;
use super::message::CALL_KINDS;
use super::program::BODY_MAX;
use super::queue::QueueLayer;
use super::settings::ServiceSettings;
use crate::{Invoke, ServiceGraph};

/// The name of the client that a graph gets if it declares none.
const DEFAULT_CLIENT: &str = "client";

/// The settings of `Services`.
#[derive(Clone, Debug, macros::Settings)]
#[marks(
    ..RetryRpcSettings::MARKS,
    fallback = "a `Fallback` policy replaced an error with an empty response",
    pool_exhausted = "a call failed because it waited too long for a connection pool",
    connection_lost = "a connection ended while a call was waiting for its response",
    coalesced = "a cache miss waited for a concurrent computation of the same key",
    process_stopped = "a process was killed, stopped for an upgrade or removed by an autoscaler",
    process_started = "a process restarted after it had stopped",
    redelivered = "a queue delivered a message again",
    visibility_timeout = "a message of a queue was not acknowledged within `visibility`",
    http2_window_full = "a multiplexed connection filled its receiver's fixed `tcp.window`; some \
        HTTP/2 libraries would grow that window",
    stream_ended = "a `Receive` step failed, because its request had no more messages",
    stream_unread = "a handler succeeded without a `Receive` for each message of its request, so \
        the rest was not sent",
    scaled_up = "new replicas started to serve requests",
    scaled_down = "an autoscaler removed replicas",
)]
#[settings(expect_duplicates = Self::allow_duplicates)]
pub struct ServicesSettings {
    /// The services by name. A service without handlers is a client. If there is none, one called
    /// `client` is added.
    #[setting(name = "services", from = Named<ServiceSettings>, map = with_client(services, reader))]
    services: Arc<ServiceList>,
    #[setting(value = build(&services, reader))]
    graph: SharedGraph,
    /// The graph of each version, if there are several.
    #[setting(value = Arc::default())]
    versions: Arc<[SharedGraph]>,
    #[setting(value = false)]
    links_duplicate: bool,
}

/// Adds the default client unless there is a client.
fn with_client(
    Named(mut services): Named<ServiceSettings>,
    reader: &dyn Reader,
) -> Arc<ServiceList> {
    let is_client =
        |it: &ServiceSettings| it.on.0.is_empty() && it.store.is_none() && it.poll.is_none();
    let taken = services.iter().find(|(name, _)| name.as_str() == DEFAULT_CLIENT);
    match (services.last(), taken) {
        (None, _) => {
            let label = r#"for example, `services: {"api": (on: {"get": [Cpu("1ms")]})}`"#;
            reader.error(ErrorKind::Missing, "services", "there are no services", label);
        }
        _ if services.iter().any(|(_, settings)| is_client(settings)) => (),
        (_, Some((name, _))) => {
            let label = "remove its handlers, or add a service without handlers";
            reader.error(
                ErrorKind::Conflict,
                name.span,
                "`client` is not a client, and there is no other one",
                label,
            );
        }
        (Some((name, settings)), None) => {
            let name = SpannedText { span: name.span, text: Text::from(DEFAULT_CLIENT) };
            let client = ServiceSettings::client(settings.server);
            services.push((name, client));
        }
    }
    services.into()
}

fn build(services: &ServiceList, reader: &dyn Reader) -> SharedGraph {
    // The handlers of a later version can call the endpoints of any version.
    if reader.is_upgrade() {
        return SharedGraph(Arc::new(Builder::assign_nodes(services, reader)));
    }
    let graph = Builder::build(&[services], reader).swap_remove(0);
    let last = graph.services.last();
    let nodes =
        last.map_or(0, |service| service.autoscaler.map_or(service.nodes.end, |node| node.0 + 1));
    reader.has_nodes("services", nodes.into());
    SharedGraph(Arc::new(graph))
}

impl ServicesSettings {
    fn allow_duplicates(&mut self) {
        self.links_duplicate = true;
    }
}

impl ProtocolSpec for ServicesSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Services",
        description: "graph of services with retries, pools, caches and databases",
        messages: MessageComplexity::Approximate("2 per call"),
        source: "Nygard 2007; Beyer et al. 2016",
        layers: &["Instance", "Tcp or FairLoss"],
        shorthand: Some(Shorthand {
            field: "services",
            help: "Services that call each other, instead of `protocol` and `nodes`. See \
                `stormglass explain Services -v`.",
        }),
        fault_model: FaultModel::CrashRecovery,
        not_guaranteed: &["at_most_once_effect", "read_your_writes", "monotonic_reads"],
        unsupported_faults: &[("CorruptFile", "use `LostWrites`")],
        // A process cannot change its host's connections or the placement of its data.
        fixed_settings: &["reshard", "autoscale", "store", "tcp", "discovery_delay"],
        disk_settings: &["replicas", "shards", "sharding"],
        has_own_transport: true,
        warning_marks: &["process_stopped"],
        limit_marks: &["http2_window_full", "stream_ended", "stream_unread"],
        metrics: &[
            RetryRpcSettings::INFO.metrics[0],
            Metric::gauge("depth", "messages in a queue, including unacknowledged ones"),
        ],
        template: Template {
            parameters: r#"services: {"hello": (on: {"get": [Cpu("1ms")]})}"#,
            deadline: "20s",
            ..Template::DEFAULT
        },
        ..ProtocolInfo::DEFAULT
    };
    type Port = ServiceGraph;
    type Links = FairLoss;

    fn check(&self, operation: &dyn Reader, request: &Invoke) {
        let endpoint = self.graph.find_endpoint(&request.endpoint);
        let name = endpoint.map_or(&request.endpoint, |it| &self.graph.endpoints[it].name);
        operation.check_name(
            "endpoint".into(),
            "endpoint",
            name.as_str(),
            &self.graph.callable_endpoints(),
        );
        let is_missing = |it: usize| self.graph.program_of(&self.graph.endpoints[it]).is_none();
        if !self.versions.is_empty() && endpoint.is_some_and(is_missing) {
            let title = "this version lacks the endpoint";
            operation.error(ErrorKind::Unsupported, "endpoint", title, "has no handler");
        }
        let mut clients =
            (0..self.graph.services.len()).filter(|it| self.graph.services[*it].is_client());
        if request.messages > 0
            && endpoint
                .is_some_and(|endpoint| !clients.all(|it| self.graph.can_stream(it, endpoint)))
        {
            operation.error(
                ErrorKind::Unsupported,
                "messages",
                "a streaming request needs a multiplexed connection",
                "add `Pool(size: 1, mode: Multiplexed)` to the `calls` of every client",
            );
        }
        if request.size > BODY_MAX.into() {
            operation.error(
                ErrorKind::OutOfRange,
                "size",
                "the request is too large",
                "the limit is 1GiB",
            );
        }
    }

    fn doubled_capacities(&self) -> Vec<(String, Self)> {
        let graphs = self.graph.doubled_capacities().into_iter();
        graphs
            .map(|(name, graph)| {
                (name, ServicesSettings { graph: SharedGraph(Arc::new(graph)), ..self.clone() })
            })
            .collect()
    }

    fn link_versions(versions: &mut [Self], reader: &dyn Reader) {
        let lists = Vec::from_iter(versions.iter().map(|it| &*it.services));
        let graphs = Builder::build(&lists, reader).into_iter();
        let graphs: Arc<[SharedGraph]> = graphs.map(|it| SharedGraph(Arc::new(it))).collect();
        for (version, graph) in versions.iter_mut().zip(graphs.iter()) {
            version.graph = graph.clone();
            version.versions = Arc::clone(&graphs);
        }
    }

    fn instrumentation(&self) -> Instrumentation {
        Instrumentation {
            has_tls: self.graph.services.iter().any(|it| it.settings.tcp.tls != Tls::Off),
            retransmitted_kinds: CALL_KINDS,
            labels: Some(Box::new(self.graph.clone())),
            ..Instrumentation::default()
        }
    }

    fn roles(&self) -> Vec<Role> {
        let as_client = |role: Role| role.takes_requests().crashing_when_killed();
        let mut roles = Vec::new();
        for service in &self.graph.services {
            let name = service.name.as_str();
            let role = Role::exactly(service.nodes.end - service.nodes.start, String::from(name))
                .discovered_after(service.settings.discovery_delay);
            roles.push(if service.is_client() { as_client(role) } else { role });
            roles
                .extend(service.autoscaler.map(|_| Role::exactly(1, format!("{name}-autoscaler"))));
        }
        roles.push(as_client(Role::at_least(0, "client").numbered()));
        roles
    }

    fn layers(self, node: NodeId) -> impl Layers<Self> {
        let service = self.graph.service_of(node);
        let ServiceSettings { tcp, store, .. } = &self.graph.services[service].settings;
        let transport = QueueLayer::new(store.as_ref(), node)
            .beside(Framing::new(self.graph.clone(), tcp.initial_window()).over(Tcp::new(*tcp)));
        Instance::new(self.graph, self.versions, node, self.links_duplicate).over(transport)
    }
}
