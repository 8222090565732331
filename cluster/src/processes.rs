//! Every node a process of its own: a crash is a SIGKILL in the middle of what it does, and a recovery is a new process
//! that finds its database. Nobody knows how the whole stands but this parent, which hears from all of them.
//!
//! Each child binds its own port and reports it, so no port is ever chosen before it is bound. A
//! restarted node gets a new port. It starts only after every running node has acknowledged the new
//! address, so that responses to its first messages are not lost.

use std::collections::BTreeSet;
use std::io::{self, BufReader};
use std::net::SocketAddr;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use scenarios::run::{Panicked, keys_of_seed};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::Moment;
use udp::clock::Clock;
use udp::counts::Counts;
use udp::drive::Failure;

use crate::recordings::{gather, read_all};
use crate::run::{RealOutcome, RealRun};
use crate::talk::{ChildConfig, FromNode, ToNode, hear, say};

/// No run starts more processes.
pub const NODES_MAX: u32 = 200;
/// How long the nodes have between the word and time zero.
const LEAD: Duration = Duration::from_millis(30);
/// How often the parent looks around.
const LOOK: Duration = Duration::from_millis(10);
/// Who has heard nothing for so long takes what is missing for lost.
const GRACE_NS: u64 = 250_000_000;
/// After the end a process has so long to leave.
const LEAVE: Duration = Duration::from_secs(10);

/// One node.
struct Node {
    id: NodeId,
    process: Child,
    told: ChildStdin,
    /// Which of its lives this is: what an earlier one said late does not count.
    life: u32,
    state: State,
    /// Copies sent and come, in all its lives.
    before: (u64, u64),
    now: (u64, u64),
    quiet: bool,
    last: u64,
    /// When it last said how it is.
    heard: u64,
    spent: BTreeSet<u32>,
    counts: Option<Counts>,
    /// Latest version of the address table that the node has acknowledged.
    acked_version: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Starting,
    Up,
    /// Down; it returns at this time, perhaps with an empty disk.
    Down(Option<(u64, bool)>),
    /// Its next life was started, perhaps with an empty disk, and has not said that it is ready.
    Returning(bool),
    /// Restarted and bound; waiting until the running nodes acknowledge this address table version.
    Announced {
        version: u64,
        disk_lost: bool,
    },
    Over,
}

impl RealRun<'_> {
    /// Runs each node in a process of its own. `command` starts one, which calls [`run_child`](crate::run_child). A crash is a SIGKILL, a recovery
    /// another process with the same database. In the end their recordings are put together.
    ///
    /// # Errors
    /// If a process cannot be started, or ends unasked.
    pub fn in_processes(
        &self,
        command: &dyn Fn() -> io::Result<Command>,
    ) -> Result<RealOutcome, Failure> {
        let (said, hearing) = channel();
        let mut cluster = Cluster {
            real: self,
            command,
            // A random name separates concurrent runs.
            name: format!("run-{:016x}", udp::entropy()?),
            addresses: self.addresses.clone(),
            version: 0,
            is_draining: false,
            nodes: Vec::new(),
            said,
            hearing,
            clock: Clock::start(),
            panic: None,
        };
        let done = cluster.live();
        // Whatever happened, nobody is left behind.
        for node in &mut cluster.nodes {
            let _ = node.process.kill();
            let _ = node.process.wait();
        }
        done?;
        let counts = cluster.nodes.iter().filter_map(|node| node.counts.clone());
        let counts = counts.collect();
        let (recordings, _) = read_all(self.folder)?;
        let keys = keys_of_seed(self.scenario.seed);
        let outcome = gather(self.scenario, &recordings, &keys)
            .map_err(|different| Failure::Io(io::Error::other(different)))?;
        let at = Moment {
            at: outcome.at,
            event: outcome.events,
        };
        let panicked = cluster.panic.map(|message| Panicked::new(at, message));
        Ok(RealOutcome {
            outcome,
            panicked,
            counts,
        })
    }
}

struct Cluster<'a> {
    real: &'a RealRun<'a>,
    command: &'a dyn Fn() -> io::Result<Command>,
    name: String,
    /// The address that each node last reported, and the version of this table.
    addresses: Vec<SocketAddr>,
    version: u64,
    /// Whether a graceful shutdown has started.
    is_draining: bool,
    nodes: Vec<Node>,
    said: Sender<(NodeId, u32, FromNode)>,
    hearing: Receiver<(NodeId, u32, FromNode)>,
    clock: Clock,
    /// What a protocol said when it panicked.
    panic: Option<String>,
}

impl Cluster<'_> {
    fn live(&mut self) -> Result<(), Failure> {
        for id in (0..self.real.scenario.nodes).map(NodeId) {
            let (process, told) = self.spawn(id, 0)?;
            self.nodes.push(Node {
                id,
                process,
                told,
                life: 0,
                state: State::Starting,
                before: (0, 0),
                now: (0, 0),
                quiet: false,
                last: 0,
                heard: 0,
                spent: BTreeSet::new(),
                counts: None,
                acked_version: 0,
            });
        }
        self.all_ready()?;
        self.clock = Clock::starting_in(LEAD);
        for place in 0..self.nodes.len() {
            self.begin(place, 0, false)?;
        }
        let mut ended = false;
        loop {
            match self.hearing.recv_timeout(LOOK) {
                Ok((id, life, says)) => self.hear(id, life, says)?,
                Err(RecvTimeoutError::Timeout) => (),
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
            self.bring_back()?;
            self.begin_announced()?;
            if self
                .nodes
                .iter()
                .all(|node| matches!(node.state, State::Over | State::Down(None)))
            {
                return Ok(());
            }
            let quiet_since = self.quiet_since();
            let asked = self.real.stop.load(Ordering::Relaxed);
            if asked && !self.is_draining {
                self.is_draining = true;
                for node in self.nodes.iter_mut().filter(|node| node.state == State::Up) {
                    let _ = say(&mut node.told, &ToNode::Drain);
                }
            }
            if quiet_since.is_some() && !ended {
                ended = true;
                for node in self.nodes.iter_mut().filter(|node| node.state == State::Up) {
                    // Who has just ended by itself does not listen any more.
                    let _ = say(&mut node.told, &ToNode::End { quiet_since });
                }
            }
            if ended
                && self.clock.now().as_nanos()
                    > self.last() + u64::try_from(LEAVE.as_nanos()).unwrap_or(u64::MAX)
            {
                return Err(io::Error::other("a node did not end when it was told to").into());
            }
        }
    }

    fn last(&self) -> u64 {
        self.nodes
            .iter()
            .map(|node| node.last)
            .max()
            .unwrap_or_default()
    }

    /// Starts the process of a node. It waits for the word.
    fn spawn(&self, id: NodeId, life: u32) -> Result<(Child, ChildStdin), Failure> {
        let mut command = (self.command)()?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn()?;
        let mut told = process.stdin.take().expect("it is piped");
        let config = ChildConfig {
            id,
            is_fresh: life == 0,
            cluster: self.name.clone(),
            addresses: self.real.addresses.clone(),
            group: self.real.group,
            own_network: self.real.own_network,
            drain: self.real.drain,
        };
        // If the child has already exited, the thread below reports that.
        let _ = say(&mut told, &config);
        let mut heard = BufReader::new(process.stdout.take().expect("it is piped"));
        let said = self.said.clone();
        thread::spawn(move || {
            while let Ok(Some(says)) = hear(&mut heard) {
                if said.send((id, life, says)).is_err() {
                    return;
                }
            }
            // Whoever cannot say more is gone. Nobody may be listening any more either.
            let _ = said.send((id, life, FromNode::Gone));
        });
        Ok((process, told))
    }

    fn all_ready(&mut self) -> Result<(), Failure> {
        let mut waiting = self.nodes.len();
        while waiting > 0 {
            match self.hearing.recv_timeout(Duration::from_secs(20)) {
                Ok((id, _, FromNode::Ready(address))) => {
                    self.addresses[id.index()] = address;
                    waiting -= 1;
                }
                Ok((id, life, says)) => self.hear(id, life, says)?,
                Err(_) => return Err(io::Error::other("a node did not start in time").into()),
            }
        }
        Ok(())
    }

    fn begin(&mut self, place: usize, since: u64, disk_lost: bool) -> Result<(), Failure> {
        let epoch = self.clock.epoch();
        let node = &mut self.nodes[place];
        node.state = State::Up;
        node.acked_version = self.version;
        let spent = node.spent.clone();
        say(
            &mut node.told,
            &ToNode::Begin {
                epoch,
                since,
                spent,
                disk_lost,
                addresses: self.addresses.clone(),
            },
        )?;
        if self.is_draining {
            let _ = say(&mut node.told, &ToNode::Drain);
        }
        Ok(())
    }

    /// Records the address of a restarted node and sends the new table to the running nodes.
    fn announce(&mut self, id: NodeId, address: SocketAddr) {
        self.addresses[id.index()] = address;
        self.version += 1;
        let table = ToNode::Addresses {
            version: self.version,
            addresses: self.addresses.clone(),
        };
        for node in self.nodes.iter_mut().filter(|node| node.state == State::Up) {
            // A node that has just exited leaves the `Up` state and need not acknowledge.
            let _ = say(&mut node.told, &table);
        }
    }

    /// Starts each restarted node whose address all running nodes have acknowledged.
    fn begin_announced(&mut self) -> Result<(), Failure> {
        for index in 0..self.nodes.len() {
            let State::Announced { version, disk_lost } = self.nodes[index].state else {
                continue;
            };
            let mut running = self.nodes.iter().filter(|node| node.state == State::Up);
            if running.all(|node| node.acked_version >= version) {
                self.begin(index, self.clock.now().as_nanos(), disk_lost)?;
            }
        }
        Ok(())
    }

    fn hear(&mut self, id: NodeId, life: u32, says: FromNode) -> Result<(), Failure> {
        let node = &mut self.nodes[id.index()];
        if life != node.life {
            return Ok(());
        }
        match says {
            FromNode::Ready(address) => {
                if let State::Returning(disk_lost) = node.state {
                    self.announce(id, address);
                    let version = self.version;
                    self.nodes[id.index()].state = State::Announced { version, disk_lost };
                }
            }
            FromNode::AddressesAck(version) => node.acked_version = version,
            FromNode::Status {
                quiet,
                sent,
                came,
                last,
                now,
            } => {
                node.heard = now;
                node.quiet = quiet;
                node.now = (sent, came);
                node.last = last;
            }
            FromNode::Crash {
                fault,
                returns,
                disk_lost,
            } => {
                node.spent.insert(fault);
                node.state = State::Down(returns.map(|at| (at, disk_lost)));
                node.before = (node.before.0 + node.now.0, node.before.1 + node.now.1);
                node.now = (0, 0);
                node.last = self.clock.now().as_nanos();
                // It has killed itself by now; the kernel keeps it until somebody asks.
                node.process.wait()?;
            }
            FromNode::Over { counts, panic } => {
                self.panic = self.panic.take().or(panic);
                node.state = State::Over;
                node.counts = Some(*counts);
                node.process.wait()?;
            }
            FromNode::Gone if matches!(node.state, State::Down(_) | State::Over) => (),
            FromNode::Gone => {
                return Err(io::Error::other(format!("{id} exited unexpectedly")).into());
            }
            FromNode::Failed(why) => {
                return Err(io::Error::other(format!("{id}: {why}")).into());
            }
        }
        Ok(())
    }

    /// Starts the next life of whoever is to return by now.
    fn bring_back(&mut self) -> Result<(), Failure> {
        let now = self.clock.now().as_nanos();
        for place in 0..self.nodes.len() {
            let node = &self.nodes[place];
            let (id, life) = (node.id, node.life + 1);
            if let State::Down(Some((at, disk_lost))) = node.state
                && at <= now
            {
                let (process, told) = self.spawn(id, life)?;
                let node = &mut self.nodes[place];
                (node.process, node.told, node.life) = (process, told, life);
                node.quiet = false;
                node.state = State::Returning(disk_lost);
            }
        }
        Ok(())
    }

    /// Since when all is quiet everywhere, if it is.
    fn quiet_since(&self) -> Option<u64> {
        let alive = self
            .nodes
            .iter()
            .filter(|node| node.state != State::Down(None));
        if !alive
            .clone()
            .all(|node| node.state == State::Over || node.state == State::Up && node.quiet)
        {
            return None;
        }
        let last = self.last();
        let sum = |of: fn(&Node) -> u64| self.nodes.iter().map(of).sum::<u64>();
        let sent = sum(|node| node.before.0 + node.now.0);
        let came = sum(|node| node.before.1 + node.now.1);
        // Only what was said after the last event counts: a node that is stopped has nothing to say, and is waited for.
        let up = self.nodes.iter().filter(|node| node.state == State::Up);
        let heard = up.map(|node| node.heard).min();
        let heard = heard.unwrap_or_else(|| self.clock.now().as_nanos());
        let waited = heard.saturating_sub(last);
        let settled = waited > 5 * u64::try_from(LOOK.as_nanos()).unwrap_or(u64::MAX);
        (settled && sent == came || waited > GRACE_NS).then_some(last)
    }
}
