//! Byzantine processes: correct protocol code whose messages an adversary controls (Cachin,
//! Guerraoui and Rodrigues, §2.2.6).
//!
//! [`Byzantine`] wraps a protocol and rewrites its outgoing messages. It edits the encoded bytes,
//! or runs the protocol twice, so it needs no support from the protocol. Delaying messages and
//! spoofing senders are part of the network model instead.

mod attack;
mod behavior;
mod invention;
mod layer;
mod mutation;

pub use behavior::ByzantineBehavior;
pub use layer::{Byzantine, TwinTimer};
