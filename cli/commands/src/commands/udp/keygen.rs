//! `stormglass udp keygen`: generates node keys and a peer list template.

use std::path::PathBuf;

use clap::Args;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::interrupt;
use frontend::shell::{program_name, shell_quote};
use kernel::id::NodeId;
use run::storage::{OutputPath, Unfinished};
use udp::keys::{self, KeyError};
use udp::peers::Peers;

use crate::args::parse_integer;
use crate::output::write::creation_error;
use crate::signals;

/// Arguments of `stormglass udp keygen`.
#[derive(Clone, Debug, Args)]
pub struct KeygenArgs {
    /// Directory to create
    #[arg(value_name = "DIR")]
    pub directory: PathBuf,
    /// Number of nodes
    #[arg(short = 'n', long = "count", value_name = "N", value_parser = parse_integer::<u32>)]
    pub nodes: u32,
    /// Cluster name
    #[arg(long, value_name = "NAME", default_value = "stormglass")]
    pub cluster: String,
}

/// Port of node 0 in the template.
const BASE_PORT: u16 = 41_000;

/// Writes the keys and the peer list.
pub fn keygen(out: Console, args: &KeygenArgs) -> Result<Exit, Error> {
    if !(1..=10_000).contains(&args.nodes) {
        return Err(Error::usage("--count must be between 1 and 10000"));
    }
    let nodes: Vec<NodeId> = (0..args.nodes).map(NodeId).collect();
    // An exit in the middle would leave some keys.
    let _orderly = signals::finish_work();
    let ancestors = args.directory.ancestors().filter(|path| !path.as_os_str().is_empty());
    let missing = ancestors.take_while(|path| path.symlink_metadata().is_err());
    let mut created = Vec::from_iter(missing.last().map(Unfinished::adopt));
    let node_keys = keys::generate(&args.directory, &nodes).map_err(|error| match error {
        KeyError::Exists { .. } => Error::usage(error),
        _ => Error::io(error),
    })?;
    created.extend(nodes.iter().map(|node| Unfinished::adopt(&keys::path(&args.directory, *node))));
    let node_keys: Vec<_> = node_keys.into_iter().map(|(node, key)| (node, Some(key))).collect();
    let peers = Peers::local(&args.cluster, BASE_PORT, &node_keys).map_err(Error::usage)?;
    let path = OutputPath::named(&args.directory).join("peers.ron");
    let written = path.write_new(peers.to_string().as_bytes());
    created.push(written.map_err(|error| creation_error(&path.to_string_lossy(), error))?);
    if let Some(exit) = interrupt::exit() {
        return Ok(exit);
    }
    created.into_iter().for_each(Unfinished::keep);
    let dir = shell_quote(&args.directory.to_string_lossy());
    let program = program_name();
    out.print(format_args!(
        "created  {} keys ({dir}/node-0.key, ...); copy each key only to its node's host\n\
         created  {dir}/peers.ron; fill in the real addresses, then copy it to every host\n\
         run      {program} udp node FILE --id 0 --peers {dir}/peers.ron --key {dir}/node-0.key \
         --fresh\n",
        args.nodes
    ));
    Ok(Exit::Success)
}
