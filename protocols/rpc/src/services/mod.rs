//! `Services`: a graph of services with handlers, call policies, connections, caches and databases.
//!
//! ```text
//! settings.rs ──▶ graph.rs, program.rs ──▶  instance/  ──▶ rpc::executor ──▶ interpreter.rs
//!  (scenario)     (validate, compile)       (one node)  └─▶ rpc::caller ──▶ datagrams or link::tcp
//! ```
//!
//! Threads, retries and all other RPC mechanisms are those of the [`rpc`](crate) module. This module adds the
//! data plane (`cache.rs`, `instance/replication.rs`) and the operations (`rollout.rs`, `autoscaler.rs`).
//!
//! Fault model: crash-recovery. Only the table of a database is durable.

mod autoscaler;
mod cache;
mod capacities;
mod critical_path;
mod data;
mod framing;
mod graph;
mod instance;
mod interpreter;
mod keys;
mod labels;
mod message;
mod port;
mod port_spec;
mod program;
pub mod property;
mod protocol_spec;
mod queue;
mod rollout;
mod server_model;
mod settings;
mod step;
mod telemetry;

pub use data::{
    CacheAction, CacheCommand, CacheItem, Data, LaterRead, Operation, Reply, Request, Rows, Table,
    Version,
};
pub use message::Datagram;
pub use port::{Indication, Invoke, Keys, ServiceGraph, permille};
pub use protocol_spec::ServicesSettings;
pub use telemetry::{
    CacheAccess, CacheEvent, CallSpan, CallStatus, Capacity, Peak, ServerSpan, ServerStatus, Usage,
};
