//! External clock synchronization: a process sets its clock to an estimate of the true time.

mod port;
mod port_spec;
pub mod property;

pub use port::{ClockSync, Synchronize, Synchronized};
