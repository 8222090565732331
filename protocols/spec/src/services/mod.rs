//! A graph of services that call each other: its port, its data model and its telemetry.

mod critical_path;
mod data;
mod port;
mod port_spec;
pub mod property;
mod telemetry;

pub use data::{
    CacheAction, CacheCommand, CacheItem, Data, Operation, Reply, Request, Rows, Table, Version,
};
pub use port::{Indication, Invoke, Keys, ServiceGraph, permille};
pub use telemetry::{CallSpan, CallStatus, Capacity, Peak, ServerSpan, ServerStatus, Usage};
