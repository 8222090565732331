//! A graph of services that call each other: its port, its data model and its telemetry.

mod data;
mod port;
pub mod property;
mod telemetry;

pub use data::{
    CacheAction, CacheCommand, CacheItem, Data, Operation, Reply, Request, Rows, Table, Version,
};
pub use port::{Indication, Invoke, Keys, ServiceGraph, permille};
pub use telemetry::{CallSpan, CallStatus, Capacity, Peak, ServerSpan, ServerStatus, Usage};
