//! Byzantine consistent multicast and Byzantine reliable multicast (Cachin, Guerraoui and
//! Rodrigues, §3.10 and §3.11).
//!
//! A Byzantine sender can equivocate, that is, send different payloads to different processes under
//! the same message ID. To prevent conflicting deliveries, each process echoes the payload that it
//! received, and delivery requires a quorum of echoes. Any two quorums intersect in a correct
//! process, so at most one payload reaches a quorum.

mod double_echo;
mod echo;
mod send_phase;
mod signed_echo;
mod votes;

pub use double_echo::{Bracha, BrachaSettings, Bug as DoubleEchoBug, DoubleEchoMessage};
pub use echo::{AuthenticatedEcho, AuthenticatedEchoSettings, EchoMessage};
pub use signed_echo::{SignedEcho, SignedEchoMessage, SignedEchoSettings};
