//! Logical clocks, and a layer that timestamps broadcasts and deliveries.

mod timestamping;

pub use spec::clock::*;
pub use timestamping::{ClockedSettings, Timestamping};
