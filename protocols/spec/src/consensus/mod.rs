//! Consensus: each process proposes a value, and all processes decide on one of the proposed values.

mod port;
mod port_spec;
pub mod property;

pub use port::{Bit, Consensus, Decide, Propose, Randomized, Uniform};
