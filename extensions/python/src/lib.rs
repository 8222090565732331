//! Runs Python classes as nodes and as properties.
//!
//! One interpreter hosts all objects of a thread, and is called through a `Channel`. The
//! interpreter receives the package `stormglass` from this crate, so nothing needs to be installed.
//! `extensions/README.md` lists the invariants.

mod channel;
mod host;
mod interpreter;
mod invariant;
mod marshal;
mod message;
mod name;
mod node;
mod object;
mod open_port;
mod pipes;
mod program;
mod property;
mod protocol_spec;
mod roles;
mod settings;
mod stack_dump;
mod step;
mod value;
mod watchdog;

pub use channel::{Channel, Failure, Limits};
pub use interpreter::{StartHost, embed_interpreter};
pub use open_port::{EmptyPort, Extended};
pub use program::{PortName, stop_interpreters};
pub use protocol_spec::Python;
pub use settings::PythonSettings;
