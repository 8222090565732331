//! `Services`: a graph of services with handlers, call policies, connections, caches and databases.
//!
//! ```text
//! settings.rs ──▶ graph.rs, program.rs ──▶  instance/  ──▶ rpc::executor ──▶ interpreter.rs
//!  (scenario)     (validate, compile)       (one node)  └─▶ rpc::caller ──▶ datagrams or links::tcp
//! ```
//!
//! Threads, retries and all other RPC mechanisms are those of the [`rpc`] crate. This crate adds
//! the data plane (`cache.rs`, `instance/replication.rs`) and `autoscaler.rs`.
//!
//! Fault model: crash-recovery. Only the table of a database is durable.
//!
//! [`ReplicatedServiceSettings`] is a separate protocol: one RPC service, replicated with Raft.

#![no_std]

extern crate alloc;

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
mod replicated;
mod server_model;
mod settings;
mod step;
mod telemetry;

pub use data::{
    CacheAction, CacheCommand, CacheItem, Data, LaterRead, Operation, Reply, Request, Rows, Table,
    Version,
};
pub use message::{Control, Datagram};
pub use port::{Indication, Invoke, Keys, ServiceGraph};
pub use protocol_spec::ServicesSettings;
pub use replicated::{ReplicatedServer, ReplicatedServiceSettings};
pub use telemetry::{
    CacheAccess, CacheEvent, CallSpan, CallStatus, Capacity, Claim, Peak, ServerSpan, Usage,
};
