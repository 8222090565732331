//! External clock synchronization: a process sets its clock to an estimate of the true time.

mod cristian;
mod port;
mod port_spec;
pub mod property;

pub use cristian::CristianSettings;
pub use port::{ClockSync, Synchronize, Synchronized};
