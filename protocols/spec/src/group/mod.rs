//! Group communication: multicast and anycast to named groups, and the election of a coordinator.

mod port;
mod port_spec;
pub mod property;

pub use port::{GroupCommunication, GroupIndication, GroupMessage, GroupRequest, Mode};
