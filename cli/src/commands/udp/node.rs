//! `stormglass udp node`: one node of a scenario, on this host.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use clap::Args;
use cluster::{Deployment, StartConditions, Supervisor, keys_from_files};
use scenarios::format::LinkGuarantee;
use scenarios::registry::Registry;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::{SimDuration, SimTime};
use sim_core::sim::{Counters, StopReason};
use udp::event_loop::{Listener, LoopCommand, LoopError, LoopStatus};
use udp::peers::Peers;
use udp::stats::LoopStats;
use udp::store::OpenMode;

use super::key_args::key_error;
use crate::args::{OverrideArgs, parse_duration, parse_integer};
use crate::error::Error;
use crate::exit::Exit;
use crate::interrupt;
use crate::output::console::Console;
use crate::plan;

/// Arguments of `stormglass udp node`.
#[derive(Clone, Debug, Args)]
pub struct NodeArgs {
    /// Scenario file, identical on all nodes
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Id of this node
    #[arg(long, value_name = "N", value_parser = parse_integer::<u32>)]
    pub id: u32,
    /// Peer list with the address of every node
    #[arg(long, value_name = "FILE")]
    pub peers: PathBuf,
    /// Key file of this node, if the peers have keys
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// Database for the node's persistent state. On the first start, add `--fresh` to create the database.
    #[arg(long, value_name = "FILE")]
    pub state: Option<PathBuf>,
    /// Start the node for the first time, with a new database
    #[arg(long)]
    pub fresh: bool,
    /// Restart with a new database after the old one was lost
    #[arg(long = "state-lost", conflicts_with = "fresh")]
    pub lost: bool,
    /// Overrides, the same for all nodes
    #[command(flatten)]
    pub overrides: OverrideArgs,
    /// Do not inject delay, loss, duplication or corruption; node faults still apply
    #[arg(long = "real-network")]
    pub own_network: bool,
    /// Time to keep running after SIGTERM or Ctrl-C
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = parse_duration)]
    pub drain: SimDuration,
    /// Time elapsed since the scenario began; set this when you restart a node
    #[arg(long = "start-time", value_name = "TIME", default_value = "0s", value_parser = parse_duration)]
    pub since: SimDuration,
    /// Output directory for the recording
    #[arg(short = 'o', long = "output", value_name = "DIR")]
    #[arg(default_value = "runs/node")]
    pub output_dir: PathBuf,
}

/// Runs one node.
pub fn node(out: Console, registry: &Registry, args: &NodeArgs) -> Result<Exit, Error> {
    let planned = plan::plan_node(out, registry, &args.file, &args.overrides)?;
    let peers = Peers::read(&args.peers).map_err(Error::usage)?;
    let scenario = &planned.scenario;
    let nodes = scenario.nodes as usize;
    if peers.addresses().len() != nodes {
        return Err(Error::usage(format!(
            "{} lists {} peers, but the scenario has {nodes} nodes",
            args.peers.display(),
            peers.addresses().len()
        )));
    }
    if args.id >= scenario.nodes {
        return Err(Error::usage(format!(
            "--id {}: expected a node from 0 to {}",
            args.id,
            nodes - 1
        )));
    }
    let keys = keys_from_files(scenario, args.key.as_slice(), Some(&peers)).map_err(key_error)?;
    if scenario.links.is_encrypted() && keys.static_keys.is_none() {
        return Err(Error::usage(
            "this scenario uses encrypted links, but the peers have no keys; generate them with `stormglass udp keygen`",
        ));
    }
    let is_authenticated = scenario.links.guarantee() == LinkGuarantee::Authenticated;
    if is_authenticated && keys.fingerprints.is_empty() {
        return Err(Error::usage(
            "this scenario uses authenticated links, but the peers have no keys; generate them with `stormglass udp keygen`",
        ));
    }
    if peers.multicast().is_some() && !keys.fingerprints.is_empty() {
        out.note(
            "note: authenticated datagrams have one receiver, so the multicast address is not used",
        );
    }
    let id = NodeId(args.id);
    if let Some((key_owner, _)) = keys.fingerprints.iter().find(|(owner, _)| *owner != id) {
        return Err(Error::usage(format!(
            "--key belongs to {key_owner}, but this node is {id}"
        )));
    }
    fs::create_dir_all(&args.output_dir).map_err(|error| Error::file(&args.output_dir, error))?;
    let state = args.state.clone();
    let deployment = Deployment {
        scenario,
        file: &planned.file,
        local_nodes: BTreeSet::from([id]),
        first_node: id,
        cluster: peers.cluster().to_owned(),
        addresses: peers.addresses(),
        group: peers.multicast(),
        keys: keys.keys,
        key_fingerprints: keys.fingerprints,
        static_keys: keys.static_keys,
        state_path: state.unwrap_or_else(|| args.output_dir.join(format!("{id}.redb"))),
        open_mode: match (args.fresh, args.lost) {
            (true, _) => OpenMode::Fresh,
            (_, true) => OpenMode::Lost,
            _ => OpenMode::Existing,
        },
        directory: args.output_dir.clone(),
        name: id.to_string(),
        own_network: args.own_network,
    };
    run_standalone(out, deployment, args).map_err(Error::io)
}

/// Runs a standalone node.
fn run_standalone(
    out: Console,
    deployment: Deployment<'_>,
    args: &NodeArgs,
) -> Result<Exit, LoopError> {
    let stop = interrupt::install_shutdown_handler();
    let (id, scenario) = (deployment.first_node, deployment.scenario);
    out.note(format_args!(
        "{id} of {} at {}, cluster {:?}; recording in {}",
        deployment.addresses.len(),
        deployment.addresses[id.index()],
        deployment.cluster,
        args.output_dir.display()
    ));
    let start_time = SimTime::ZERO.after(args.since);
    let start = if args.fresh {
        StartConditions {
            start_time,
            ..StartConditions::first_start()
        }
    } else {
        StartConditions::restart(scenario, start_time)
    };
    let mut listener = StandaloneListener {
        supervisor: Supervisor::new(&deployment, stop, args.drain)?,
        out,
        now: start_time,
    };
    let outcome = deployment.run(&mut listener, |_| Ok(start))?;
    let (counters, counts) = (&outcome.outcome.counters, &outcome.loop_outcome.stats);
    out.print(format_args!(
        "{id}: {} messages sent, {} received, {} indications; {} datagrams sent, {} received\n",
        counters.messages,
        counters.received,
        counters.indications,
        counts.sockets.sent,
        counts.sockets.received
    ));
    listener.supervisor.finish()?;
    Ok(
        match (
            interrupt::requested_exit(),
            outcome.loop_outcome.stop_reason,
        ) {
            (Some(exit), _) => exit,
            (None, StopReason::Panicked) => Exit::Panicked,
            (None, StopReason::Events | StopReason::Memory) => Exit::Inconclusive,
            (None, _) => Exit::Success,
        },
    )
}

/// The event loop listener of a node that was started by hand.
struct StandaloneListener {
    supervisor: Supervisor,
    out: Console,
    now: SimTime,
}

impl Listener for StandaloneListener {
    fn command(&mut self, status: &LoopStatus) -> LoopCommand {
        self.now = status.now;
        self.supervisor.command(status)
    }

    fn on_crash(&mut self, node: NodeId, fault: u32, restart: Option<(SimTime, bool)>) {
        self.out.note(format_args!(
            "{node} crashes now (faults[{fault}]); restart it without --fresh and with --start-time {}ms",
            restart.map_or(self.now, |(at, _)| at)
        ));
        udp::platform::crash();
    }

    fn on_metrics(&mut self, now: SimTime, counts: &LoopStats, counters: &Counters) {
        self.supervisor.on_metrics(now, counts, counters);
    }
}
