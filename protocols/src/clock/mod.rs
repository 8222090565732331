//! Logical clocks, and a layer that timestamps broadcasts and deliveries.

mod timestamping;

pub use abstractions::clock::*;
pub use timestamping::Timestamping;
