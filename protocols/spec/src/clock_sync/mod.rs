//! External clock synchronization: a process sets its clock to an estimate of the true time.

mod port;
pub mod property;

pub use port::{ClockSync, Synchronize, Synchronized};
