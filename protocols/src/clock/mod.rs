//! Logical clocks, a layer that timestamps multicasts and deliveries, and physical clock synchronization.

mod cristian;
mod timestamping;

pub use cristian::CristianSettings;
pub use spec::clock::*;
pub use timestamping::{ClockedSettings, Timestamping};
