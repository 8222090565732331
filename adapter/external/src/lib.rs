//! Runs programs in any language as nodes.
//!
//! Each node is a separate process that exchanges JSON messages on its standard streams, in the format of
//! [Maelstrom](https://github.com/jepsen-io/maelstrom/blob/main/doc/protocol.md). The [`maelstrom`] module provides
//! Maelstrom's workloads and services. [`External`] connects a program to any other port. [`ServersSettings`] runs programs
//! that communicate through sockets instead.

pub mod maelstrom;
mod message;
mod output;
mod ports;
mod process;
mod program;
mod servers;

pub use message::parse_node;
pub use ports::{External, JsonPort};
pub use process::Mode;
pub use servers::ServersSettings;

/// The source of `stormglass.py`, the library for nodes in [`Mode::Library`].
pub const PYTHON_LIBRARY: &str = include_str!("../python/stormglass.py");
