//! Runs Python classes as nodes and as properties.
//!
//! One interpreter hosts all objects of a thread, and exchanges lines of JSON with it. The
//! interpreter receives the package `stormglass` from this crate, so nothing needs to be installed.
//! `adapter/README.md` lists the invariants.

mod interpreter;
mod message;
mod name;
mod node;
mod object;
mod open_port;
mod program;
mod property;
mod settings;
mod value;

pub use open_port::OpenPort;
pub use program::{PortName, stop_interpreters};
pub use settings::{Python, PythonSettings};
