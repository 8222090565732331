//! `stormglass udp`: the same protocols over real sockets.

mod child;
mod collect;
mod keyed;
mod keygen;
mod node;
mod replay;
mod report;
mod run;
mod signals;

use std::io;

use clap::Subcommand;
use scenarios::registry::Registry;

use crate::exit::Exit;
use crate::out::Out;

pub use keygen::{KeygenArgs, keygen};
pub use replay::{ReplayArgs, replay};

/// `stormglass udp`
#[derive(Debug, Subcommand)]
pub enum Udp {
    /// All nodes of a scenario on this host
    #[command(arg_required_else_help = true)]
    Run(run::RunArgs),
    /// One node of a scenario, for a cluster of several hosts
    #[command(arg_required_else_help = true)]
    Node(node::NodeArgs),
    /// Put the recordings of the nodes together and judge the whole
    #[command(arg_required_else_help = true)]
    Collect(collect::CollectArgs),
    /// One node of `udp run --processes`
    #[command(hide = true)]
    Child(child::ChildArgs),
}

/// Does what is asked for.
pub fn udp(out: Out, registry: &Registry, command: &Udp) -> Exit {
    udp::platform::raise_open_file_limit();
    match command {
        Udp::Child(args) => child::child(out, registry, args),
        Udp::Run(args) => run::run(out, registry, args),
        Udp::Node(args) => node::node(out, registry, args),
        Udp::Collect(args) => collect::collect(out, registry, args),
    }
}

/// What it means that recordings cannot be read: that there are none is a mistake of who asks for them.
fn unread(error: &io::Error) -> Exit {
    match error.kind() {
        io::ErrorKind::NotFound => Exit::Usage,
        _ => Exit::Io,
    }
}
