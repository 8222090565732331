//! The examples of `Node`, written as a `Protocol` and a `ProtocolSpec`.

pub mod acked;
pub mod relay;
pub mod service;
