//! `stormglass udp node`: one node of a scenario, on this host.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{process, thread};

use clap::Args;
use cluster::{Deployment, PreviousRun, ScenarioFile, StartConditions, StopFlag, Supervisor};
use engine::sim::{Counters, StopReason};
use engine::trace::FaultNumber;
use format::{Scenario, Trust};
use frontend::console::{Console, sanitize};
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::interrupt;
use frontend::overrides::OverrideArgs;
use frontend::plan;
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use registry::{LinkGuarantee, PortEvent, Registry};
use run::EncodedObservation;
use run::storage::OutputPath;
use serde_json::{Value, json};
use udp::address_book::{PeerStatus, wait_for_name};
use udp::clock::Clock;
use udp::clock_sync::{Alignment, manual_clock};
use udp::event_loop::{BoundSockets, Listener, LoopCommand, LoopError, LoopStatus};
use udp::peers::{Address, Peers};
use udp::recording::Mode;
use udp::stats::LoopStats;
use udp::store::OpenMode;

use super::input::Input;
use super::keys::load_keys;
use super::output::Output;
use crate::args::{parse_duration, parse_integer};
use crate::signals;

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
    /// Local address to listen on, if it is not the node's address in the peer list. The default
    /// port is the one in that list.
    #[arg(long, value_name = "IP[:PORT]", value_parser = parse_bind_address)]
    pub bind: Option<(IpAddr, Option<u16>)>,
    /// Key file of this node, if the peers have keys
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// Database for the node's persistent state. On the first start, add `--fresh` to create the
    /// database.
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
    /// Do not wait for the peers, and assume that the scenario began this long ago
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub start_time: Option<SimDuration>,
    /// Print readiness, each output and each rejected request as a line of JSON
    #[arg(long)]
    pub json: bool,
    /// Output directory for the recording
    #[arg(short = 'o', long = "output", value_name = "DIR")]
    #[arg(default_value = "runs/node")]
    pub output_dir: PathBuf,
}

fn parse_bind_address(text: &str) -> Result<(IpAddr, Option<u16>), &'static str> {
    let with_port = text.parse().map(|it: SocketAddr| (it.ip(), Some(it.port())));
    let address = with_port.or_else(|_| text.parse().map(|ip| (ip, None)));
    address
        .map_err(|_| "expected an IP address and optionally a port, such as 0.0.0.0 or [::]:7000")
}

/// The time limit of a node that only serves standard input, unless the scenario states one. It
/// counts from the node's first start, so a restart must not find it expired.
const SERVING_TIME: SimDuration = SimDuration::from_secs(100 * 365 * 24 * 3_600);
/// The time that a node which has obeyed a signal has for its last notes.
const FINAL_NOTES_TIME: Duration = Duration::from_secs(1);

/// Runs one node.
pub fn node(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &NodeArgs,
) -> Result<Exit, Error> {
    let (sources, mut planned) =
        plan::plan_node(out, registry, received, &args.file, &args.overrides)?;
    planned.scenario.skip_for_real_time();
    planned.scenario.environment.stop.at = if only_serves_input(&planned.scenario) {
        SERVING_TIME
    } else {
        run::planned_stop(&planned.scenario)
    };
    if !args.peers.exists() {
        return Err(Error::usage(format!(
            "{}: no such file; `--peers` takes a peer list, which `stormglass udp keygen DIR -n \
             COUNT` creates",
            args.peers.display()
        )));
    }
    let peers = Peers::read(&args.peers).map_err(Error::usage)?;
    let scenario = &planned.scenario;
    let nodes = scenario.nodes;
    if peers.nodes() != nodes {
        return Err(Error::usage(format!(
            "{} lists {} peers, but the scenario has {nodes} nodes",
            args.peers.display(),
            peers.nodes()
        )));
    }
    if args.id >= scenario.nodes {
        return Err(Error::usage(format!(
            "--id {}: expected a node from 0 to {}",
            args.id,
            nodes - 1
        )));
    }
    let id = NodeId(args.id);
    let keys = load_keys(id, args.key.as_deref(), &peers).map_err(Error::usage)?;
    let secure_links = if scenario.links.is_encrypted() {
        Some("encrypted")
    } else {
        (scenario.links.guarantee() == LinkGuarantee::Authenticated).then_some("authenticated")
    };
    if let (Some(links), None) = (secure_links, &keys) {
        return Err(Error::usage(format!(
            "this scenario uses {links} links, but the peers have no keys; generate them with \
             `stormglass udp keygen`"
        )));
    }
    if peers.multicast().is_some() && keys.is_some() {
        out.note(
            "note: authenticated datagrams have one receiver, so the multicast address is not used",
        );
    }
    if args.fresh && args.output_dir.join(format!("{id}-0.recording")).exists() {
        return Err(Error::usage(format!(
            "{} holds an earlier run of {id}. To start a new run, remove that directory or pass \
             another one with `-o DIR`. To restart the node within that run, omit --fresh.",
            args.output_dir.display()
        )));
    }
    let addresses = addresses_with_bind(&peers, args)?;
    if let Some(own) = &addresses[id.index()] {
        wait_for_own_name(out, own).map_err(Error::io)?;
    }
    // The recording and the database hold decrypted payloads.
    OutputPath::named(&args.output_dir).private().create_dir().map_err(Error::io)?;
    let state = args.state.clone();
    let deployment = Deployment {
        scenario,
        file: ScenarioFile { path: &planned.file, sources: &sources },
        mode: Mode::Standalone,
        local_nodes: BTreeSet::from([id]),
        first_node: id,
        cluster: peers.cluster().to_owned(),
        addresses,
        group: peers.multicast(),
        keys,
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
    run_standalone(out, deployment, args).map_err(|error| match error {
        LoopError::Io(error) if error.kind() == io::ErrorKind::InvalidInput => Error::usage(error),
        LoopError::Io(error)
            if error.kind() == io::ErrorKind::AddrNotAvailable && args.bind.is_none() =>
        {
            Error::io(format!(
                "{error}; in a container or behind NAT, pass `--bind` with a local address"
            ))
        }
        error => Error::io(error),
    })
}

/// Returns the addresses of the peers, with the node's own one as `--bind` states it.
fn addresses_with_bind(peers: &Peers, args: &NodeArgs) -> Result<Vec<Option<Address>>, Error> {
    let mut addresses = peers.address_table();
    if let Some(slot) = addresses.iter().position(Option::is_none) {
        return Err(Error::usage(format!(
            "{}: node {slot} has no address; only a hosted node can fill a slot later",
            args.peers.display()
        )));
    }
    if let (Some((ip, port)), Some(own)) = (args.bind, &mut addresses[args.id as usize]) {
        if peers.addresses().first().is_some_and(|it| it.is_ipv4() != ip.is_ipv4()) {
            let version = if ip.is_ipv4() { 6 } else { 4 };
            return Err(Error::usage(format!("--bind {ip}: the peers use IPv{version}")));
        }
        if port == Some(0) {
            return Err(Error::usage(
                "--bind: peers cannot send to port 0; omit the port to use the one in the peer list",
            ));
        }
        *own = Address::Ip(SocketAddr::new(ip, port.unwrap_or(own.port())));
    }
    Ok(addresses)
}

/// Waits until the address on which the node listens resolves.
fn wait_for_own_name(out: Console, address: &Address) -> io::Result<()> {
    let mut is_reported = false;
    wait_for_name(address, |error| {
        if !std::mem::replace(&mut is_reported, true) {
            out.note(format_args!(
                "waiting for this node's name {address} to resolve ({error}); to listen on another \
                 address, pass --bind"
            ));
        }
        Ok(())
    })
}

/// Returns whether a scenario leaves all requests to standard input, and states no end.
fn only_serves_input(scenario: &Scenario) -> bool {
    scenario.workload.is_empty()
        && scenario.spans.stop_at.is_none()
        && scenario.protocol.entry.operation_names().next().is_some()
}

/// Runs a standalone node.
fn run_standalone(
    out: Console,
    deployment: Deployment<'_>,
    args: &NodeArgs,
) -> Result<Exit, LoopError> {
    let _orderly = signals::drain_nodes();
    let stop = &*interrupt::REQUESTED;
    let id = deployment.first_node;
    let scenario = deployment.scenario;
    out.note(format_args!(
        "{id} of {} at {}, cluster {:?}; recording in {}",
        deployment.addresses.len(),
        deployment.addresses[id.index()].as_ref().map(Address::to_string).unwrap_or_default(),
        deployment.cluster,
        args.output_dir.display()
    ));
    let (input, reader) = Input::new(out, scenario, id);
    let mut listener = StandaloneListener {
        supervisor: Supervisor::new(&deployment, stop, args.drain)?,
        out,
        scenario,
        node: id,
        input,
        output: Output::start()?,
        now: SimTime::ZERO,
        drain: args.drain,
        stop,
        prints_json: args.json,
        has_reported_rejection: false,
        stats: LoopStats::default(),
    };
    let state_path = deployment.state_path.clone();
    let result = deployment.run(&mut listener, |sockets, previous| {
        let conditions = start(out, scenario, args, sockets, previous, stop)?;
        if scenario.workload.is_empty() && io::stdin().is_terminal() {
            out.note(super::input::usage(scenario));
        }
        reader.spawn(sockets.waker())?;
        Ok(conditions)
    });
    let outcome = match (result, interrupt::exit()) {
        (Err(LoopError::Io(error)), Some(exit)) if error.kind() == io::ErrorKind::Interrupted => {
            // The node never ran, so the same command must be able to create the database again.
            if args.fresh || args.lost {
                OutputPath::named(state_path).remove_file()?;
            }
            return Ok(exit);
        }
        (result, _) => result?,
    };
    // The recording is complete, and standard error may be blocked too.
    if let Some(exit) = interrupt::exit() {
        thread::spawn(move || {
            thread::park_timeout(FINAL_NOTES_TIME);
            process::exit(exit.code());
        });
    }
    let counters = &outcome.outcome.counters;
    let counts = &outcome.loop_outcome.stats;
    out.note(format_args!(
        "{id}: {} messages sent, {} received, {} outputs; {} datagrams sent, {} received",
        counters.messages,
        counters.received,
        counters.indications,
        counts.sockets.sent,
        counts.sockets.received
    ));
    if interrupt::exit().is_none()
        && outcome.outcome.end_time >= SimTime::ZERO.after(scenario.stop.at)
    {
        out.note(format_args!("the run ended at {} (stop.at)", scenario.stop.at));
    }
    if listener.input.has_requests() {
        out.eprintln(
            "warning: the node stopped before it had taken all operations from standard input",
        );
    }
    if listener.output.is_abandoned {
        out.eprintln(
            "warning: standard output is blocked, so only the recording has the last outputs",
        );
    }
    if let Some(panic) = &outcome.panicked {
        let lines = Vec::from_iter(panic.message.lines().map(sanitize));
        out.eprintln(format_args!("error: the protocol panicked: {}", lines.join("\n  ")));
    }
    listener.supervisor.finish()?;
    if let (Some(error), None) = (listener.output.error, interrupt::exit()) {
        return Err(io::Error::other(format!("cannot write to standard output: {error}")).into());
    }
    Ok(match (interrupt::exit(), outcome.loop_outcome.stop_reason) {
        (Some(exit), _) => exit,
        (None, StopReason::Panicked) => Exit::Panicked,
        (None, StopReason::Violation) => Exit::Violated,
        (None, StopReason::Events | StopReason::Memory) => Exit::Inconclusive,
        (None, _) => Exit::Success,
    })
}

/// Learns the time of the run, and returns the start conditions.
fn start(
    out: Console,
    scenario: &Scenario,
    args: &NodeArgs,
    sockets: &mut BoundSockets,
    previous: Option<PreviousRun>,
    stop: &StopFlag,
) -> Result<StartConditions, LoopError> {
    let hash = crc32fast::hash(scenario.identity().as_bytes()).into();
    let (clock, alignment, start_time) = match (args.start_time, previous) {
        (Some(elapsed), previous) => {
            let start_time = SimTime::ZERO.after(elapsed);
            let last_seen_at = previous.map_or(SimTime::ZERO, |it| it.last_seen_at());
            if start_time < last_seen_at {
                let text = format!(
                    "--start-time {elapsed}: this node was still running at {}; omit the option to continue the run",
                    last_seen_at.rounded()
                );
                return Err(io::Error::new(io::ErrorKind::InvalidInput, text).into());
            }
            let clock = manual_clock(elapsed);
            sockets.assume_time(hash, clock, Alignment::MANUAL)?;
            (clock, Alignment::MANUAL, start_time)
        }
        (None, Some(previous)) => {
            let (clock, alignment) = rejoin(out, sockets, hash, &previous)?;
            (clock, alignment, clock.now())
        }
        (None, None) => {
            let (clock, alignment) = wait_for_peers(out, sockets, hash, stop)?;
            // A new node that starts late must not skip its part of the workload.
            (clock, alignment, if args.fresh { SimTime::ZERO } else { clock.now() })
        }
    };
    let conditions = if args.fresh {
        StartConditions { start_time, ..StartConditions::first_start() }
    } else {
        StartConditions::restart(scenario, start_time)
    };
    Ok(StartConditions {
        clock: Some(clock),
        alignment: Some(alignment).filter(|it| !it.is_manual()),
        ..conditions
    })
}

/// Returns the clock of a node's earlier run. If no peer is running, the wall clock measures the
/// downtime.
fn rejoin(
    out: Console,
    sockets: &mut BoundSockets,
    hash: u64,
    previous: &PreviousRun,
) -> io::Result<(Clock, Alignment)> {
    if let Some((clock, alignment)) = sockets.rejoin(hash)? {
        out.note(format_args!("joining a run that began {} ago", clock.now().rounded()));
        return Ok((clock, alignment));
    }
    let last_seen_at = previous.last_seen_at();
    let by_wall_clock = Clock::from_epoch(previous.record.epoch);
    let (clock, alignment) = if by_wall_clock.now() > last_seen_at {
        (by_wall_clock, previous.record.alignment)
    } else {
        // The wall clock has been set back.
        (Clock::start().with_current_time(last_seen_at), Alignment::MANUAL)
    };
    sockets.assume_time(hash, clock, alignment)?;
    out.note(format_args!(
        "no peer is running; continuing the run that began {} ago",
        clock.now().rounded()
    ));
    Ok((clock, alignment))
}

/// Waits until all nodes are up, or until a peer knows the time of the run.
fn wait_for_peers(
    out: Console,
    sockets: &mut BoundSockets,
    hash: u64,
    stop: &StopFlag,
) -> io::Result<(Clock, Alignment)> {
    let mut reported = String::new();
    let (clock, alignment) = sockets.synchronize_clock(hash, |missing, statuses| {
        let name = |peer: &PeerStatus| {
            if missing.mismatched.contains(&peer.id) {
                format!("{peer} (it runs a different scenario; use the same file and options)")
            } else if missing.unauthenticated.contains(&peer.id) {
                format!(
                    "{peer} (it has the wrong keys or cluster name; use the files from one \
                     `udp keygen` on all hosts)"
                )
            } else {
                peer.to_string()
            }
        };
        let names = Vec::from_iter(statuses.iter().map(name)).join(", ");
        if !names.is_empty() && names != reported {
            out.note(format_args!(
                "waiting for {names}; to start without waiting, pass --start-time"
            ));
            reported = names;
        }
        if stop.load(Ordering::Relaxed) { Err(io::ErrorKind::Interrupted.into()) } else { Ok(()) }
    })?;
    let now = clock.now();
    out.note(if now == SimTime::ZERO {
        "all nodes are up; the scenario begins".to_owned()
    } else {
        format!("joining a run that began {} ago", now.since(SimTime::ZERO).rounded())
    });
    Ok((clock, alignment))
}

/// The event loop listener of a node that was started by hand.
struct StandaloneListener<'a> {
    supervisor: Supervisor,
    out: Console,
    scenario: &'a Scenario,
    node: NodeId,
    input: Input,
    output: Output,
    /// The time of the latest iteration.
    now: SimTime,
    drain: SimDuration,
    stop: &'a StopFlag,
    prints_json: bool,
    has_reported_rejection: bool,
    /// The latest counters, whose warnings have been printed.
    stats: LoopStats,
}

impl StandaloneListener<'_> {
    fn is_stopping(&self) -> bool {
        self.stop.load(Ordering::Relaxed) || self.output.error.is_some()
    }

    /// Prints a line of JSON, if `--json` is set.
    fn print_json(&mut self, at: SimTime, kind: &str, value: &Value, text: &str) {
        if self.prints_json {
            self.output.push(json!({
                "at_ns": at.as_nanos(),
                "node": self.node.0,
                "kind": kind,
                "value": value,
                "text": text,
            }));
        }
    }
}

impl Listener for StandaloneListener<'_> {
    fn on_start(&mut self, now: SimTime) {
        self.now = now;
        self.print_json(now, "ready", &Value::Null, "the node has booted");
    }

    fn command(&mut self, status: &LoopStatus) -> LoopCommand {
        self.now = status.now;
        if status.has_rejected_message && !std::mem::replace(&mut self.has_reported_rejection, true)
        {
            self.out.eprintln("warning: a link has dropped a message, because its backlog is full or the message is too large");
        }
        if self.is_stopping() { LoopCommand::Drain(self.drain) } else { LoopCommand::Continue }
    }

    fn next_request(&mut self) -> Option<(NodeId, Vec<u8>)> {
        match self.input.next_line()? {
            Ok(request) => Some((self.node, request)),
            Err((line, reason)) => {
                self.print_json(self.now, "rejected", &json!({ "line": line }), &reason);
                None
            }
        }
    }

    fn has_requests(&self) -> bool {
        self.input.has_requests() && !self.is_stopping()
    }

    fn is_open(&self) -> bool {
        self.input.is_open() && !self.is_stopping()
    }

    fn awaits_release(&self) -> bool {
        true
    }

    fn on_indication(&mut self, now: SimTime, node: NodeId, bytes: &[u8]) {
        let entry = &self.scenario.protocol.entry;
        if self.prints_json {
            let event = PortEvent::new(entry, &EncodedObservation::Indicated(node, bytes.to_vec()));
            if let Some(it) = event.and_then(|it| it.indication) {
                self.print_json(now, it.kind, &it.fields, &it.text);
            }
        } else if let Some(text) = (entry.describe_indication)(bytes) {
            let time = format!("{now}ms");
            self.output.push(format_args!("{time:>12}  {node}  output  {}", sanitize(&text)));
        }
    }

    fn flush(&mut self) -> bool {
        self.output.flush(self.is_stopping())
    }

    fn on_crash(&mut self, node: NodeId, fault: FaultNumber, _: Option<(SimTime, bool)>) {
        self.out
            .note(format_args!("{node} crashes now (faults[{fault}]); restart it without --fresh"));
        udp::platform::crash();
    }

    fn on_metrics(&mut self, now: SimTime, counts: &LoopStats, counters: &Counters) {
        for warning in counts.warnings_since(&self.stats) {
            self.out.eprintln(format_args!("warning: {warning}"));
        }
        self.stats.clone_from(counts);
        self.supervisor.on_metrics(now, counts, counters);
    }
}
