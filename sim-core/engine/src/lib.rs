//! The deterministic simulator. It does not depend on any specific protocol.
//!
//! * [`sim`]: the engine that runs protocols in virtual time.
//! * [`trace`]: recorded events and their analysis.

pub mod sim;
pub mod trace;
