//! Distributed mutual exclusion: at most one process is in the critical section at a time, without shared memory.
//!
//! A process holds the critical section until it exits, even if it is slow or has crashed. In contrast, a
//! [lease](crate::coordination::lease) expires automatically.

mod auto_exit;
mod central_server;
mod lamport;
mod maekawa;
mod ricart_agrawala;
mod token_ring;

pub use auto_exit::{AutoExit, ExitTimer};
pub use central_server::{CentralServer, Message as CentralServerMessage};
pub use lamport::{LamportExclusion, Message as LamportMessage};
pub use maekawa::{Bug as MaekawaBug, Maekawa, Message as MaekawaMessage};
pub use ricart_agrawala::{Message as RicartAgrawalaMessage, RicartAgrawala};
pub use spec::exclusion::*;
pub use token_ring::{ForwardTimer, Token, TokenRing};
