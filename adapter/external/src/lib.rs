//! Runs programs in any language as nodes.
//!
//! Each node is a separate process that exchanges JSON messages on its standard streams, in the format of
//! [Maelstrom](https://github.com/jepsen-io/maelstrom/blob/main/doc/protocol.md). The [`maelstrom`] module provides
//! Maelstrom's workloads and services. [`External`] connects a program to any other port.

pub mod maelstrom;
mod message;
mod ports;
mod process;
mod program;

use scenarios::registry::Registry;
use sim_core::kernel::text::Text;
use spec::consensus::{self, Consensus};
use spec::multicast::{self, MulticastPort};
use spec::register::{Atomic, Register};

pub use ports::{External, JsonPort};
pub use process::Mode;

/// Returns the protocols whose nodes are external programs.
#[must_use]
#[inline(never)] // Inlining would recompile the protocols in every calling crate.
pub fn registry() -> Registry {
    Registry::new()
        .with::<maelstrom::MaelstromSettings>()
        .with::<External<MulticastPort<Text, multicast::Reliable>>>()
        .with::<External<Consensus<Text, consensus::Uniform>>>()
        .with::<External<Register<Text, Atomic>>>()
}
