//! The core of Stormglass: the protocol API and the deterministic simulator.
//!
//! * [`kernel`]: the API for writing protocols and property checkers.
//! * [`sim`]: the engine that runs protocols deterministically in virtual time.
//! * [`trace`]: recorded events and their analysis.
//!
//! The kernel never imports the engine, and this crate does not depend on any specific protocol.

#![forbid(unsafe_code)]

pub mod kernel;
pub mod sim;
pub mod trace;
