//! Multicast to all processes: the broadcast abstractions of Cachin, Guerraoui and Rodrigues (CGR), chapter 3.
//!
//! Every multicast uses the [`Multicast`] request and the [`Deliver`] indication, so one workload can drive all of
//! them. The guarantee is a type parameter of the port. A stronger guarantee includes the properties of the weaker
//! ones.

mod port;
mod port_spec;
pub mod property;

pub use port::{
    BestEffort, ByzantineReliable, CausalOrder, Consistent, Deliver, FifoOrder, Multicast,
    MulticastPort, Probabilistic, Reliable, TotalOrder, Uniform,
};
