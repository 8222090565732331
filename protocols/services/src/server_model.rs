//! Server models: the ways in which a server handles concurrent requests, and their costs.
//!
//! Source: van Steen and Tanenbaum, *Distributed Systems*, §3.1; Pai, Druschel and Zwaenepoel 1999
//! (Flash), §3.

use base::MAX_COUNT;
use kernel::prelude::*;
use rpc::worker_pool::ServerModel;

/// The CPU time to create a thread.
const THREAD_START: SimDuration = SimDuration::from_micros(20);
/// The memory of a process without its threads, in bytes.
const PROCESS_MEMORY: u64 = 32 << 20;

/// The resources of one node.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub(super) struct ServerSettings {
    /// Server model.
    #[setting(name = "server", default = EventLoop)]
    kind: ServerKind,
    /// Number of CPU cores per node.
    #[setting(default = 1, range = 1..=MAX_COUNT)]
    pub cores: u32,
    /// Maximum number of requests that wait for a thread or are held by an event loop. Further
    /// requests are shed.
    #[setting(default = 1000, range = 0..=MAX_COUNT)]
    queue: u32,
    /// Memory per node, which limits the number of threads and processes. A process needs 32MiB
    /// plus its threads.
    /// Default: unlimited.
    #[setting(size)]
    memory: Option<u64>,
    /// Overheads of the server model.
    pub costs: Costs,
}

/// A way of handling concurrent requests.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[settings(example = "")]
enum ServerKind {
    /// One request at a time.
    SingleThreaded,
    /// A new thread for each request. Creating it takes 20us of CPU time.
    ThreadPerRequest,
    /// A fixed pool of threads in one process.
    Threads {
        /// Number of threads.
        #[setting(range = 1..=MAX_COUNT)]
        count: u32,
    },
    /// A pool of single-threaded processes.
    Prefork {
        /// Maximum number of processes.
        #[setting(range = 1..=MAX_COUNT)]
        processes: u32,
    },
    /// Several processes with a pool of threads each.
    Workers {
        /// Number of processes.
        #[setting(range = 1..=1000)]
        processes: u32,
        /// Number of threads per process.
        #[setting(range = 1..=1000)]
        threads: u32,
    },
    /// Non-blocking I/O with one event loop per core and up to `queue` concurrent requests.
    EventLoop,
}

/// The overheads of threads and messages. The defaults are typical orders of magnitude on Linux.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub(super) struct Costs {
    /// CPU time whenever one of several threads or processes acquires a core.
    #[setting(default = "2us")]
    context_switch: SimDuration,
    /// Memory per thread.
    #[setting(size, default = "1MiB")]
    thread_memory: u64,
    /// CPU time to serialize or deserialize one KiB of a message body.
    #[setting(default = "0s")]
    pub serialization: SimDuration,
}

impl ServerSettings {
    /// Returns a copy for each limit that can be doubled, with the name and the value of that
    /// limit.
    pub(super) fn doubled_limits(
        self,
    ) -> impl Iterator<Item = (&'static str, u32, ServerSettings)> {
        let double = |count: u32| count.saturating_mul(2);
        let with = |kind| ServerSettings { kind, ..self };
        let concurrency = match self.kind {
            ServerKind::SingleThreaded => {
                Some(("threads", 1, with(ServerKind::Threads { count: 2 })))
            }
            ServerKind::Threads { count } => {
                Some(("threads", count, with(ServerKind::Threads { count: double(count) })))
            }
            ServerKind::Prefork { processes } => Some((
                "processes",
                processes,
                with(ServerKind::Prefork { processes: double(processes) }),
            )),
            ServerKind::Workers { processes, threads } => Some((
                "threads",
                threads,
                with(ServerKind::Workers { processes, threads: double(threads) }),
            )),
            ServerKind::ThreadPerRequest | ServerKind::EventLoop => None,
        };
        let cores = ("cores", self.cores, ServerSettings { cores: double(self.cores), ..self });
        let queue = ("queue", self.queue, ServerSettings { queue: double(self.queue), ..self });
        [cores].into_iter().chain(concurrency).chain([queue])
    }

    /// Returns whether the node uses several cores, but each of its processes can use only one.
    pub(super) const fn confines_request_to_one_core(&self) -> bool {
        self.cores > 1 && matches!(self.kind, ServerKind::Prefork { .. })
    }

    /// Returns the limits and overheads, or `None` if the memory does not suffice for a single
    /// thread.
    pub(super) fn model(&self) -> Option<ServerModel> {
        let thread_memory = self.costs.thread_memory;
        let pool = |threads: u32, processes: u32| ServerModel {
            threads: Some(threads),
            cores: self.cores.min(threads),
            queue_limit: self.queue,
            context_switch: match threads {
                1 => SimDuration::ZERO,
                _ => self.costs.context_switch,
            },
            base_bytes: PROCESS_MEMORY.saturating_mul(processes.into()),
            thread_bytes: thread_memory,
            spawn: None,
        };
        let mut model = match self.kind {
            ServerKind::SingleThreaded => pool(1, 1),
            ServerKind::Threads { count } => pool(count, 1),
            ServerKind::ThreadPerRequest => {
                ServerModel { spawn: Some(THREAD_START), ..pool(MAX_COUNT, 1) }
            }
            ServerKind::Prefork { processes } => ServerModel {
                thread_bytes: PROCESS_MEMORY.saturating_add(thread_memory),
                ..pool(processes, 0)
            },
            ServerKind::Workers { processes, threads } => {
                ServerModel { cores: self.cores, ..pool(processes * threads, processes) }
            }
            ServerKind::EventLoop => {
                let threads = thread_memory.saturating_mul(self.cores.into());
                ServerModel {
                    cores: self.cores,
                    queue_limit: self.queue,
                    base_bytes: PROCESS_MEMORY.saturating_add(threads),
                    ..ServerModel::default()
                }
            }
        };
        if let Some(memory) = self.memory {
            let fitting = memory.checked_sub(model.base_bytes)?.checked_div(model.thread_bytes);
            let fitting = fitting.and_then(|it| u32::try_from(it).ok()).unwrap_or(u32::MAX);
            model.threads = model.threads.map(|threads| threads.min(fitting));
        }
        (model.threads != Some(0)).then_some(model)
    }
}
