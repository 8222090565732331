//! The settings of one service, as written in a scenario.

use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::random::Sampler;
use kernel::settings::{Named, SpannedText};
use links::tcp::TcpSettings;
use rpc::caller::Policy;
use rpc::permille;

use super::server_model::ServerSettings;
use super::step::Step;

/// The maximum number of replicas or shards of a service.
pub(super) const NODES_MAX: u32 = 10_000;

/// A service. One that has no handlers, no store and no polling is a client, which issues the
/// workload.
#[derive(Clone, Debug, macros::Settings)]
pub(super) struct ServiceSettings {
    /// Handlers: a list of steps for each endpoint.
    pub on: Named<Vec<Step>>,
    /// Policies for the calls to each other service, outermost first. A list without a time limit
    /// gets `Timeout("15s")`, and one without `Balance` gets `Balance(RoundRobin)`.
    pub calls: Named<Vec<Policy>>,
    /// Number of nodes per shard.
    #[setting(default = 1, range = 1..=NODES_MAX)]
    pub replicas: u32,
    /// Number of shards. The key of a request selects its shard.
    #[setting(default = 1, range = 1..=NODES_MAX)]
    pub shards: u32,
    /// Mapping from keys to shards.
    #[setting(default = ConsistentHashing)]
    pub sharding: Sharding,
    #[setting(flatten)]
    pub server: ServerSettings,
    /// Settings of the connections that each node opens or accepts.
    pub tcp: TcpSettings,
    /// Data that the service stores. Default: none.
    pub store: Option<Store>,
    /// Periodic polling of a database for changed rows. Default: none.
    pub poll: Option<Poll>,
    /// A change of the number of shards. Data is not migrated. Default: none.
    pub reshard: Option<Reshard>,
    /// Horizontal autoscaling, with `replicas` as the minimum. Default: none.
    pub autoscale: Option<AutoscaleSettings>,
    /// Time until the callers notice that an `Upgrade` has begun to drain a node, or that the node
    /// has returned.
    #[setting(default = "0s")]
    pub discovery_delay: SimDuration,
}

impl ServiceSettings {
    /// Returns the settings of a single client without policies. A client does not use `server`.
    pub(super) fn client(server: ServerSettings) -> ServiceSettings {
        ServiceSettings {
            on: Named(Vec::new()),
            calls: Named(Vec::new()),
            replicas: 1,
            shards: 1,
            sharding: Sharding::ConsistentHashing,
            server,
            tcp: TcpSettings::DEFAULT,
            store: None,
            poll: None,
            reshard: None,
            autoscale: None,
            discovery_delay: SimDuration::ZERO,
        }
    }
}

/// A mapping from keys to shards.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub(super) enum Sharding {
    ConsistentHashing,
    Modulo,
}

/// The data of a service.
#[derive(Clone, Debug, macros::Settings)]
#[settings(example = "")]
pub(super) enum Store {
    /// An in-memory cache on each node, which evicts the least recently used entry. The optional
    /// handlers `get` and `set` define the cost of its commands.
    Lru {
        /// Maximum number of entries per node.
        #[setting(range = 1..=u32::MAX)]
        entries: u32,
    },
    /// A durable table. The first replica of each shard is the primary, and the others are
    /// asynchronous read replicas.
    Database {
        /// Time until a read replica applies a write that it has received. Writes are applied in
        /// order.
        #[setting(default = Fixed("0s"))]
        lag: Sampler,
    },
    /// A durable queue on each node, which delivers each message at least once, with up to ten
    /// unacknowledged at a time. The optional handler `publish` defines its cost.
    Queue {
        /// Endpoint that consumes the messages. A successful response acknowledges a message.
        to: SpannedText,
        /// Time after which an unacknowledged message is redelivered.
        #[setting(default = "30s", positive)]
        visibility: SimDuration,
    },
}

/// The polling of a database. Each node polls independently, and starts over after a restart.
#[derive(Clone, Debug, macros::Settings)]
pub(super) struct Poll {
    /// Endpoint that has a `Changes` step.
    pub call: SpannedText,
    /// Polling interval.
    #[setting(positive)]
    pub every: SimDuration,
    /// The steps to run for each changed row, with the row's key.
    pub each: Vec<Step>,
}

/// A change of the number of shards.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub(super) struct Reshard {
    /// Time of the change, on each caller's wall clock.
    pub at: SimDuration,
    /// New number of shards.
    #[setting(range = 1..=NODES_MAX)]
    pub shards: u32,
}

/// The settings of an autoscaler.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub(super) struct AutoscaleSettings {
    /// Maximum number of replicas.
    #[setting(range = 1..=NODES_MAX)]
    pub max: u32,
    /// Target utilization of the cores.
    ///
    /// The field holds thousandths.
    #[setting(default = 0.6, range = 0.01..=1.0, from = f64, map = permille(target))]
    pub target: u32,
    /// Interval between decisions.
    #[setting(default = "15s", positive)]
    pub every: SimDuration,
    /// Time until a new replica serves requests.
    #[setting(default = "30s")]
    pub startup: SimDuration,
    /// Time for which fewer replicas must suffice before some are removed.
    #[setting(default = "5min")]
    pub stabilization: SimDuration,
}
