//! Multicast with logical timestamps. The checkers in [`property`] compare the order of the
//! timestamps with the happened-before relation.

mod port;
mod port_spec;
pub mod property;
mod timestamping;

pub use port::{Clocked, Indication, Request, Timed};
pub use timestamping::{ClockedMulticast, ClockedMulticastSettings};
