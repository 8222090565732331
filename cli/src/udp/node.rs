//! `stormglass udp node`: one node of a scenario, on this host.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use clap::Args;
use cluster::{Deployment, Start, Supervisor, keys_of_files};
use scenarios::format::Need;
use scenarios::registry::Registry;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::{SimTime, Span};
use sim_core::sim::{Counters, Ended};
use udp::counts::Counts;
use udp::drive::{Failure, Listener, Order, Status};
use udp::peers::Peers;
use udp::store::Opening;

use super::keyed::told;
use super::signals::Signals;
use crate::args::{Overriding, time, whole_number};
use crate::exit::Exit;
use crate::out::Out;
use crate::plan;

/// `stormglass udp node`
#[derive(Clone, Debug, Args)]
pub struct NodeArgs {
    /// The scenario, the same for all nodes
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Which node this is
    #[arg(long, value_name = "N", value_parser = whole_number::<u32>)]
    pub id: u32,
    /// Who is where
    #[arg(long, value_name = "FILE")]
    pub peers: PathBuf,
    /// The key of this node, where the peers have keys
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// What the node must not forget: its database, made with --fresh
    #[arg(long, value_name = "FILE")]
    pub state: Option<PathBuf>,
    /// This is the first life of the node: there is no database yet
    #[arg(long)]
    pub fresh: bool,
    /// The node has run, and its database is lost: it begins anew, and the others know that
    #[arg(long, conflicts_with = "fresh")]
    pub lost: bool,
    /// Overrides, the same for all nodes
    #[command(flatten)]
    pub overriding: Overriding,
    /// Leave delay, loss, duplication and corruption to the real network; nodes still fail as the scenario says
    #[arg(long)]
    pub own_network: bool,
    /// How long to go on after SIGTERM or Ctrl-C
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = time)]
    pub drain: Span,
    /// Where on the scenario's clock this life begins
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = time)]
    pub since: Span,
    /// Where its recording goes
    #[arg(short, long, value_name = "DIR", default_value = "runs/node")]
    pub out: PathBuf,
}

/// Runs one node.
pub fn node(out: Out, registry: &Registry, args: &NodeArgs) -> Exit {
    let files = std::slice::from_ref(&args.file);
    let planned = match plan::plan(out, registry, files, &args.overriding) {
        Ok((_, planned)) => planned,
        Err(exit) => return exit,
    };
    let [planned] = planned.as_slice() else {
        out.complain("error: a node runs one scenario or one variant");
        return Exit::Usage;
    };
    let complain = |error: &dyn std::fmt::Display| {
        out.complain(format_args!("error: {error}"));
        Exit::Usage
    };
    let peers = match Peers::read(&args.peers) {
        Ok(peers) => peers,
        Err(error) => return complain(&error),
    };
    let scenario = &planned.scenario;
    let nodes = scenario.nodes as usize;
    if peers.addresses().len() != nodes {
        return complain(&format_args!(
            "{} has {} peers, and the scenario {nodes} nodes",
            args.peers.display(),
            peers.addresses().len()
        ));
    }
    if args.id >= scenario.nodes {
        return complain(&format_args!(
            "--id {}: the nodes are 0 to {}",
            args.id,
            nodes - 1
        ));
    }
    let keys = match keys_of_files(scenario, args.key.as_slice(), Some(&peers)) {
        Ok(keys) => keys,
        Err(error) => return complain(&told(error)),
    };
    let authentic = scenario.links.promise() == Need::Authenticated;
    if authentic && keys.names.is_empty() {
        return complain(
            &"the links of this scenario are authenticated, and the peers have no keys: `stormglass keygen` makes them",
        );
    }
    if peers.multicast().is_some() && !keys.names.is_empty() {
        out.note(
            "note: authenticated datagrams have one receiver, so the multicast address is not used",
        );
    }
    let id = NodeId(args.id);
    if let Some((other, _)) = keys.names.iter().find(|(owner, _)| *owner != id) {
        return complain(&format_args!(
            "--key is the key of {other}, and this is {id}"
        ));
    }
    if let Err(error) = fs::create_dir_all(&args.out) {
        out.complain(format_args!("error: {}: {error}", args.out.display()));
        return Exit::Io;
    }
    let state = args.state.clone();
    let deployment = Deployment {
        scenario,
        file: &planned.file,
        here: BTreeSet::from([id]),
        first: id,
        cluster: peers.cluster().to_owned(),
        addresses: peers.addresses(),
        group: peers.multicast(),
        keys: keys.keys,
        key_names: keys.names,
        state: state.unwrap_or_else(|| args.out.join(format!("{id}.redb"))),
        opening: match (args.fresh, args.lost) {
            (true, _) => Opening::Fresh,
            (_, true) => Opening::Lost,
            _ => Opening::Existing,
        },
        folder: args.out.clone(),
        name: id.to_string(),
        own_network: args.own_network,
    };
    let signals = Signals::listen();
    match live(out, deployment, args, &signals) {
        Ok(exit) => exit,
        Err(failure) => {
            out.complain(format_args!("error: {failure}"));
            Exit::Io
        }
    }
}

/// Runs a node that a person started.
fn live(
    out: Out,
    deployment: Deployment<'_>,
    args: &NodeArgs,
    signals: &Signals,
) -> Result<Exit, Failure> {
    let (id, scenario) = (deployment.first, deployment.scenario);
    out.note(format_args!(
        "{id} of {} at {}, cluster {:?}; recording in {}",
        deployment.addresses.len(),
        deployment.addresses[id.index()],
        deployment.cluster,
        args.out.display()
    ));
    let since = SimTime::ZERO.after(args.since);
    let start = if args.fresh {
        Start {
            since,
            ..Start::now()
        }
    } else {
        Start::again(scenario, since)
    };
    let mut standalone = Standalone {
        supervisor: Supervisor::new(&deployment, &signals.stop, args.drain)?,
        out,
        now: since,
    };
    let outcome = deployment.run(&mut standalone, |_| Ok(start))?;
    let (counters, counts) = (&outcome.outcome.counters, &outcome.ran.counts);
    out.answer(format_args!(
        "{id}: {} messages sent, {} received, {} indications; {} datagrams sent, {} received\n",
        counters.messages,
        counters.received,
        counters.indications,
        counts.sockets.sent,
        counts.sockets.received
    ));
    standalone.supervisor.finish()?;
    Ok(match (signals.asked(), outcome.ran.ended) {
        (Some(exit), _) => exit,
        (None, Ended::Panicked) => Exit::Panicked,
        (None, Ended::Events | Ended::Memory) => Exit::Inconclusive,
        (None, _) => Exit::Held,
    })
}

/// A node that a person started.
struct Standalone {
    supervisor: Supervisor,
    out: Out,
    now: SimTime,
}

impl Listener for Standalone {
    fn order(&mut self, status: &Status) -> Order {
        self.now = status.now;
        self.supervisor.order(status)
    }

    fn crashed(&mut self, node: NodeId, fault: u32, returns: Option<(SimTime, bool)>) {
        self.out.note(format_args!(
            "{node} crashes here, by faults[{fault}]; start it again without --fresh, and with --since {}ms",
            returns.map_or(self.now, |(at, _)| at)
        ));
        udp::platform::crash();
    }

    fn metrics(&mut self, now: SimTime, counts: &Counts, counters: &Counters) {
        self.supervisor.metrics(now, counts, counters);
    }
}
