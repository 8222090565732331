//! `stormglass udp`: the same protocols over real sockets.

mod child;
mod collect;
mod hosted;
mod input;
mod keygen;
mod keys;
mod node;
mod output;
mod recordings;
mod replay;
mod report;
mod run;

use clap::Subcommand;
use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use registry::Registry;

/// Subcommands of `stormglass udp`.
#[derive(Debug, Subcommand)]
pub enum UdpCommand {
    /// Run all nodes of a scenario on this host
    #[command(arg_required_else_help = true)]
    #[command(after_help = "To use several hosts, start `stormglass udp node` on each one.")]
    Run(run::UdpRunArgs),
    /// Run one node of a multi-host cluster
    #[command(
        after_help = "The node takes operations from standard input, one per line, such as `Multicast(\"hello\")`."
    )]
    #[command(arg_required_else_help = true)]
    Node(node::NodeArgs),
    /// Merge the recordings of the nodes and check the assertions
    #[command(arg_required_else_help = true)]
    Collect(collect::CollectArgs),
    /// Replay the recording of a run in the simulator, and verify that every output matches
    Replay(replay::ReplayArgs),
    /// Generate keys and a peer list template for a cluster
    #[command(arg_required_else_help = true)]
    Keygen(keygen::KeygenArgs),
    /// Run one node for `udp run --processes`
    #[command(hide = true)]
    Child(child::ChildArgs),
}

/// Runs the subcommand.
pub fn udp(
    out: Console,
    registry: &Registry,
    received: Trust,
    command: &UdpCommand,
) -> Result<Exit, Error> {
    udp::platform::raise_open_file_limit();
    match command {
        UdpCommand::Child(args) => child::child(out, registry, received, args),
        UdpCommand::Run(args) => run::run(out, registry, received, args),
        UdpCommand::Node(args) => node::node(out, registry, received, args),
        UdpCommand::Collect(args) => collect::collect(out, registry, received, args),
        UdpCommand::Replay(args) => replay::replay(out, registry, received, args),
        UdpCommand::Keygen(args) => keygen::keygen(out, args),
    }
}
