//! Distributed mutual exclusion: at most one process is in the critical section at a time, without
//! shared memory.
//!
//! A process holds the critical section until it exits, even if it is slow or has crashed. In
//! contrast, a [lease](crate::lease) expires automatically.

mod auto_exit;
mod central_server;
mod lamport;
mod maekawa;
mod port;
mod port_spec;
pub mod property;
mod ricart_agrawala;
mod token_ring;

use kernel::prelude::{MarkInfo, MessageCost};

pub use auto_exit::{AutoExit, ExitTimer};
pub use central_server::{CentralServer, CentralServerSettings, Message as CentralServerMessage};
pub use lamport::{LamportExclusion, LamportExclusionSettings, Message as LamportMessage};
pub use maekawa::{Bug as MaekawaBug, Maekawa, MaekawaSettings, Message as MaekawaMessage};
pub use port::{Exclusion, ExclusionIndication, ExclusionRequest};
pub use ricart_agrawala::{
    Message as RicartAgrawalaMessage, RicartAgrawala, RicartAgrawalaSettings,
};
pub use token_ring::{ForwardTimer, Token, TokenRing, TokenRingSettings};

const UNEXPECTED_MESSAGE: MarkInfo = MarkInfo {
    name: "exclusion_message_rejected",
    description: "a node received an unexpected message",
};

/// Returns the cost of entering the critical section: `to_others` messages, all of which go to
/// other nodes, and two communication steps.
const fn entry_cost(to_others: &'static str) -> MessageCost {
    MessageCost::new(to_others, to_others, "2")
}
