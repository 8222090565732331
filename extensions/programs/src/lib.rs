//! Runs programs in any language as nodes.
//!
//! Each node is a separate process that exchanges JSON messages on its standard streams, in the
//! format of [Maelstrom](https://github.com/jepsen-io/maelstrom/blob/main/doc/protocol.md). The
//! [`maelstrom`] module provides Maelstrom's workloads and services. [`ServersSettings`] runs
//! programs that communicate through sockets instead.

pub mod maelstrom;
mod message;
mod node_directory;
mod output;
mod process;
mod program;
mod servers;

pub use process::Mode;
pub use servers::ServersSettings;
