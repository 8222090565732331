//! The workloads and their sizes.

use serde::{Deserialize, Serialize};

/// Workload parameters, independent of the simulator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Load {
    /// Two nodes bounce one message back and forth with a constant delay of 1 ms.
    PingPong { deliveries: u64 },
    /// The hold model: each message is forwarded to a random node, so `in_flight` messages are
    /// always in flight. Delays are approximately exponential with a mean of 5 ms.
    Hold { nodes: u32, in_flight: u32, deliveries: u64 },
    /// One eager reliable multicast: N(N-1) messages, uniform delay of 1 to 10 ms.
    Eager { nodes: u32 },
    /// The same over the default links, with a uniform delay of 1 to 5 ms, in several runs. Each
    /// message is acknowledged. See [`crate::acked`].
    Acked { nodes: u32, runs: u64 },
    /// One rumor spread by infect-and-die gossip with fanout 3 and a uniform delay of 1 to 10 ms.
    Gossip { nodes: u32 },
    /// A leader replicates one command per millisecond, and every follower acknowledges it: 2(N-1)
    /// messages per command, with a uniform delay of 1 to 10 ms.
    Log { nodes: u32, commands: u32 },
    /// Closed-loop clients call one server, which is partitioned away once per second. See
    /// [`crate::calls`].
    Calls { seconds: u64 },
}

impl Load {
    pub const fn nodes(self) -> u32 {
        match self {
            Load::PingPong { .. } => 2,
            Load::Calls { .. } => crate::calls::CLIENTS + 1,
            Load::Hold { nodes, .. }
            | Load::Eager { nodes }
            | Load::Acked { nodes, .. }
            | Load::Gossip { nodes }
            | Load::Log { nodes, .. } => nodes,
        }
    }
}

/// A named workload.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// Name used on the command line and in the tables.
    pub name: &'static str,
    /// Summary shown above the workload's table.
    pub description: &'static str,
    pub load: Load,
    /// Parameters for `--quick`, or `None` if `--quick` skips this workload.
    pub quick: Option<Load>,
}

const fn hold(in_flight: u32, deliveries: u64) -> Load {
    Load::Hold { nodes: 1_000, in_flight, deliveries }
}

pub const ALL: [Workload; 14] = [
    Workload {
        name: "W1",
        description: "ping-pong, N = 2",
        load: Load::PingPong { deliveries: 2_000_000 },
        quick: Some(Load::PingPong { deliveries: 500_000 }),
    },
    Workload {
        name: "W2",
        description: "hold, N = 1,000, 10^3 in flight",
        load: hold(1_000, 2_000_000),
        quick: Some(hold(1_000, 500_000)),
    },
    Workload {
        name: "W2-1e5",
        description: "hold, N = 1,000, 10^5 in flight",
        load: hold(100_000, 2_000_000),
        quick: Some(hold(100_000, 500_000)),
    },
    Workload {
        name: "W2-1e6",
        description: "hold, N = 1,000, 10^6 in flight",
        load: hold(1_000_000, 4_000_000),
        quick: None,
    },
    Workload {
        name: "W2-1e7",
        description: "hold, N = 1,000, 10^7 in flight",
        load: hold(10_000_000, 20_000_000),
        quick: None,
    },
    Workload {
        name: "W3",
        description: "eager multicast, N = 1,000",
        load: Load::Eager { nodes: 1_000 },
        quick: Some(Load::Eager { nodes: 500 }),
    },
    Workload {
        name: "W3-1e4",
        description: "eager multicast, N = 10,000",
        load: Load::Eager { nodes: 10_000 },
        quick: None,
    },
    Workload {
        name: "W4-1e5",
        description: "push gossip, N = 10^5",
        load: Load::Gossip { nodes: 100_000 },
        quick: Some(Load::Gossip { nodes: 100_000 }),
    },
    Workload {
        name: "W4-1e6",
        description: "push gossip, N = 10^6",
        load: Load::Gossip { nodes: 1_000_000 },
        quick: None,
    },
    Workload {
        name: "W5",
        description: "replicated log, N = 5",
        load: Load::Log { nodes: 5, commands: 100_000 },
        quick: Some(Load::Log { nodes: 5, commands: 20_000 }),
    },
    Workload {
        name: "W6",
        description: "request-response with partitions, N = 5",
        load: Load::Calls { seconds: 300 },
        quick: Some(Load::Calls { seconds: 30 }),
    },
    Workload {
        name: "W7-5",
        description: "eager multicast over the default links, N = 5",
        load: Load::Acked { nodes: 5, runs: 20_000 },
        quick: Some(Load::Acked { nodes: 5, runs: 5_000 }),
    },
    Workload {
        name: "W7-64",
        description: "eager multicast over the default links, N = 64",
        load: Load::Acked { nodes: 64, runs: 200 },
        quick: Some(Load::Acked { nodes: 64, runs: 50 }),
    },
    Workload {
        name: "W7-1024",
        description: "eager multicast over the default links, N = 1,024",
        load: Load::Acked { nodes: 1_024, runs: 1 },
        quick: None,
    },
];
