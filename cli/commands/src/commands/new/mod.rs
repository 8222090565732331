//! `stormglass new`: creates a scenario, a protocol crate or a Python node from a template.

mod dependency;
#[cfg(feature = "python")]
mod node;
mod protocol;
mod scenario;

use clap::Subcommand;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use registry::Registry;

/// Subcommands of `stormglass new`.
#[derive(Debug, Subcommand)]
pub enum NewCommand {
    /// Create a commented scenario, or copy a built-in one
    Scenario {
        /// Scenario name; the file is NAME.ron
        #[arg(required_unless_present = "from")]
        name: Option<String>,
        /// Protocol to use
        #[arg(long, default_value = "EagerMulticast")]
        protocol: String,
        /// Copy this built-in scenario and its data files; see `stormglass list scenarios`
        #[arg(long = "copy", value_name = "SCENARIO", conflicts_with = "protocol")]
        from: Option<String>,
    },
    /// Create a crate with a small protocol, a scenario and a test
    Protocol {
        /// Name of the crate and of its new directory, such as `token-ring`
        name: String,
        /// Port that the protocol implements
        #[arg(long, default_value = "multicast")]
        port: protocol::PortTemplate,
        /// Path or Git URL of Stormglass [default: the current checkout, or this program's
        /// checkout]
        #[arg(long, value_name = "PATH|GIT")]
        stormglass: Option<String>,
    },
    /// Create a small protocol in Python, with a scenario
    #[cfg(feature = "python")]
    Node {
        /// Name of the scenario and of its new directory
        name: String,
    },
}

/// Creates the files. Never overwrites an existing file.
pub fn new(out: Console, registry: &Registry, command: &NewCommand) -> Result<Exit, Error> {
    match command {
        NewCommand::Scenario { name, from: Some(from), .. } => {
            scenario::copy_builtin(out, registry, name.as_deref(), from)
        }
        NewCommand::Scenario { name, protocol, .. } => scenario::create_from_template(
            out,
            registry,
            name.as_deref().unwrap_or_default(),
            protocol,
        ),
        NewCommand::Protocol { name, port, stormglass } => {
            protocol::create_protocol_crate(out, registry, name, *port, stormglass.as_deref())
        }
        #[cfg(feature = "python")]
        NewCommand::Node { name } => node::create_python_node(out, name),
    }
}
