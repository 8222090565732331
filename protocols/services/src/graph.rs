//! The service graph: validates the settings, assigns nodes and compiles the handlers.

mod builder;

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::ops::Range;

use kernel::id::VersionId;
use kernel::prelude::*;
use kernel::settings::SpannedText;
use kernel::text::Text;
use rpc::caller::{Hosts, Policy, PoolMode, consistent_hash, hash_key};
use rpc::worker_pool::ServerModel;

use super::program::Program;
use super::settings::{ServiceSettings, Sharding, Store};

pub(super) use builder::Builder;

/// The services of one version, by name.
pub(super) type ServiceList = [(SpannedText, ServiceSettings)];

/// A valid service graph.
#[derive(Clone, Debug, Default)]
pub(super) struct Graph {
    /// The services in the order of their nodes. At least one is a client.
    pub services: Vec<ServiceInfo>,
    pub endpoints: Vec<Endpoint>,
    /// The programs of all versions.
    pub programs: Vec<Program>,
    /// The version whose settings and handlers the services have.
    pub version: VersionId,
}

/// A service with its nodes and its outgoing edges.
#[derive(Clone, Debug)]
pub(super) struct ServiceInfo {
    pub name: Text,
    pub settings: ServiceSettings,
    pub model: ServerModel,
    /// All nodes that can ever serve requests, shard by shard.
    pub nodes: Range<u32>,
    pub autoscaler: Option<NodeId>,
    /// The indices of the service's endpoints.
    pub endpoints: Range<usize>,
    /// The index of each service that this one calls, and the policies for those calls.
    pub edges: Vec<(usize, Vec<Policy>)>,
    /// The programs that poll a database and that handle one changed row.
    pub poll: Option<(usize, usize)>,
}

/// An endpoint of a service.
#[derive(Clone, Debug)]
pub(super) struct Endpoint {
    /// The full name, as in `db.read`.
    pub name: Text,
    pub service: usize,
    /// The program in each version. `None` if that version lacks the endpoint.
    pub programs: Vec<Option<usize>>,
    pub needs_primary: bool,
}

/// A graph that all nodes share. It is configuration, so it is not part of a node's state.
#[derive(Clone, Default, derive_more::Deref)]
#[deref(forward)]
pub(super) struct SharedGraph(pub Arc<Graph>);

/// Returns the time since the start of the run, according to a wall clock.
pub(super) const fn elapsed(now: LocalTime) -> SimDuration {
    now.since(LocalTime::from_nanos(0))
}

impl Graph {
    /// Returns the program of an endpoint, unless this version lacks it.
    pub(super) fn program_of(&self, endpoint: &Endpoint) -> Option<usize> {
        endpoint.programs[self.version.0]
    }

    /// Returns the index of a node's service. Nodes beyond the graph are further nodes of the last
    /// client.
    pub(super) fn service_of(&self, node: NodeId) -> usize {
        let contains = |it: &ServiceInfo| it.nodes.contains(&node.0) || it.autoscaler == Some(node);
        let index = self.services.iter().position(contains);
        index.or_else(|| self.services.iter().rposition(ServiceInfo::is_client)).unwrap_or(0)
    }

    fn mode(&self, caller: usize, callee: usize) -> PoolMode {
        let caller = &self.services[caller];
        let mut policies = caller.edge(callee).into_iter().flat_map(|edge| &caller.edges[edge].1);
        policies
            .find_map(|it| match it {
                Policy::Pool(pool) => Some(pool.mode),
                _ => None,
            })
            .unwrap_or(PoolMode::OneAtATime)
    }

    /// Returns the mode of a connection. A real server learns it from the handshake.
    pub(super) fn mode_between(&self, client: NodeId, server: NodeId) -> PoolMode {
        self.mode(self.service_of(client), self.service_of(server))
    }

    /// Returns a node's receive window, in bytes.
    pub(super) fn window_of(&self, node: NodeId) -> u64 {
        self.services[self.service_of(node)].settings.tcp.initial_window()
    }

    /// Returns whether the service `caller` can stream messages to an endpoint.
    pub(super) fn can_stream(&self, caller: usize, endpoint: usize) -> bool {
        self.mode(caller, self.endpoints[endpoint].service).is_multiplexed()
    }

    /// Returns the index of an endpoint. The name of a service stands for its only endpoint.
    pub(super) fn find_endpoint(&self, name: &Text) -> Option<usize> {
        let exact = self.endpoints.iter().position(|it| it.name == *name);
        exact.or_else(|| {
            let service = self.services.iter().find(|it| it.name == *name)?;
            (service.endpoints.len() == 1).then_some(service.endpoints.start)
        })
    }

    /// Returns the names of the endpoints that a `Call` can name. The commands of a cache are
    /// excluded.
    pub(super) fn callable_endpoints(&self) -> Vec<&str> {
        let endpoints = self.endpoints.iter();
        let callable = endpoints.filter(|it| self.services[it.service].cache_entries().is_none());
        callable.map(|it| it.name.as_str()).collect()
    }

    /// Returns the edge of the service `caller` that leads to an endpoint, and the hosts that can
    /// serve a key there. `scale` has the number of replicas that each autoscaler last announced.
    pub(super) fn route<P: Protocol>(
        &self,
        (caller, endpoint): (usize, usize),
        key: u64,
        scale: &BTreeMap<usize, u32>,
        fx: &mut impl Effects<P>,
    ) -> (usize, Hosts) {
        let endpoint = &self.endpoints[endpoint];
        let ServiceInfo { settings, nodes, .. } = &self.services[endpoint.service];
        let reshard = settings.reshard.filter(|it| elapsed(fx.now()) >= it.at);
        let shard = match (reshard.map_or(settings.shards, |it| it.shards), settings.sharding) {
            (1, _) => 0,
            (shards, Sharding::ConsistentHashing) => {
                consistent_hash(hash_key(key, "shard"), shards)
            }
            (shards, Sharding::Modulo) => {
                u32::try_from(hash_key(key, "shard") % u64::from(shards)).unwrap_or(0)
            }
        };
        let first = nodes.start + shard * settings.replicas;
        let replicas = scale.get(&endpoint.service).copied().unwrap_or(settings.replicas);
        let hosts = Hosts {
            nodes: match settings.store {
                _ if endpoint.needs_primary => first..first + 1,
                Some(Store::Database { .. }) if replicas > 1 => first + 1..first + replicas,
                _ => first..first + replicas,
            },
            draining: fx.env().host.draining.clone(),
            key,
        };
        let edge = self.services[caller].edge(endpoint.service);
        (edge.expect("every call should have an edge"), hosts)
    }
}

impl ServiceInfo {
    pub(super) fn is_client(&self) -> bool {
        self.endpoints.is_empty() && self.settings.poll.is_none()
    }

    /// Returns the index of the edge to the service `callee`.
    pub(super) fn edge(&self, callee: usize) -> Option<usize> {
        self.edges.iter().position(|(service, _)| *service == callee)
    }

    /// Returns the capacity of the cache, if the service is one.
    pub(super) const fn cache_entries(&self) -> Option<u32> {
        match self.settings.store {
            Some(Store::Lru { entries }) => Some(entries),
            _ => None,
        }
    }

    /// Returns the node that executes the writes of a node's shard.
    pub(super) fn primary(&self, node: NodeId) -> NodeId {
        self.replica_group(node).map_or(node, |it| NodeId(it.start))
    }

    /// Returns the nodes of a node's shard, if the service is a database with read replicas.
    pub(super) fn replica_group(&self, node: NodeId) -> Option<Range<u32>> {
        let replicas = self.settings.replicas;
        let is_replicated =
            replicas > 1 && matches!(self.settings.store, Some(Store::Database { .. }));
        is_replicated.then(|| {
            let first = node.0 - (node.0 - self.nodes.start) % replicas;
            first..first + replicas
        })
    }
}

impl fmt::Debug for SharedGraph {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

impl PartialEq for SharedGraph {
    fn eq(&self, _: &SharedGraph) -> bool {
        true
    }
}

impl Eq for SharedGraph {}

impl Hash for SharedGraph {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
