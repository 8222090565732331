//! One run of a scenario on real sockets of this host.

use std::fs;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use scenarios::folder::at;
use scenarios::format::Scenario;
use scenarios::overlay::Shape;
use scenarios::run::{Panicked, keys_of_seed};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::Span;
use sim_core::sim::Outcome;
use udp::counts::Counts;
use udp::drive::Failure;
use udp::store::Opening;

use crate::deployment::{Deployment, Start};
use crate::supervisor::{Stop, Supervisor};

/// A run that is about to begin: all nodes in this process, or [a process for each](RealRun::in_processes).
pub struct RealRun<'a> {
    /// What is run.
    pub scenario: &'a Scenario,
    /// Where it was read.
    pub file: &'a str,
    /// The run folder: recordings, databases and metrics go there.
    pub folder: &'a Path,
    /// Where each node listens; see [`addresses`].
    pub addresses: Vec<SocketAddr>,
    /// Where a group send goes as one datagram; see [`group_of`].
    pub group: Option<SocketAddr>,
    /// The network of the scenario is left out.
    pub own_network: bool,
    /// How long the run goes on after a `stop`, at most.
    pub drain: Span,
    /// The run is to come to its end.
    pub stop: &'a Stop,
}

/// What came of a real run: `scenarios::run::conclude` judges it.
pub struct RealOutcome {
    /// As of a simulation.
    pub outcome: Outcome,
    /// A protocol that panicked.
    pub panicked: Option<Panicked>,
    /// What the sockets counted, for each process that lived to its end.
    pub counts: Vec<Counts>,
}

impl RealRun<'_> {
    /// Runs all nodes in one loop.
    ///
    /// # Errors
    /// If sockets, databases or recordings fail.
    pub fn in_one_process(&self) -> Result<RealOutcome, Failure> {
        let deployment = Deployment {
            scenario: self.scenario,
            file: self.file,
            here: (0..self.scenario.nodes).map(NodeId).collect(),
            first: NodeId(0),
            cluster: format!("{} {}", self.scenario.name, udp::entropy()?),
            addresses: self.addresses.clone(),
            group: self.group,
            keys: keys_of_seed(self.scenario.seed),
            key_names: Vec::new(),
            state: self.folder.join("state.redb"),
            opening: Opening::Fresh,
            folder: self.folder.to_owned(),
            name: "all".to_owned(),
            own_network: self.own_network,
        };
        let mut supervisor = Supervisor::new(&deployment, self.stop, self.drain)?;
        let outcome = deployment.run(&mut supervisor, |_| Ok(Start::now()))?;
        supervisor.finish()?;
        Ok(RealOutcome {
            outcome: outcome.outcome,
            panicked: outcome.panicked,
            counts: vec![outcome.ran.counts],
        })
    }
}

/// Makes the folder of a real run of the scenario `name`: the first `udp-1`, `udp-2`, … that is not there. Its path below the root,
/// and whole.
///
/// # Errors
/// If it cannot be made.
pub fn fresh_folder(root: &Path, name: &str) -> io::Result<(PathBuf, PathBuf)> {
    let parent = root.join(name);
    fs::create_dir_all(&parent).map_err(|error| at(&parent, &error))?;
    let mut number = 1_u64;
    loop {
        let id = PathBuf::from(format!("{name}/udp-{number}"));
        let folder = root.join(&id);
        match fs::create_dir(&folder) {
            Ok(()) => return Ok((id, folder)),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
            Err(error) => return Err(at(&folder, &error)),
        }
    }
}

/// Returns the address that each node binds: consecutive ports from `port`, or port 0 so that the
/// operating system chooses.
///
/// # Errors
/// [`io::ErrorKind::InvalidInput`] if the range would exceed port 65535.
pub fn addresses(bind: IpAddr, port: Option<u16>, nodes: u32) -> io::Result<Vec<SocketAddr>> {
    let Some(port) = port else {
        return Ok(vec![SocketAddr::new(bind, 0); nodes as usize]);
    };
    let ports = (0..nodes).map(|node| u16::try_from(u32::from(port) + node));
    let addresses = ports.map(|port| port.map(|port| SocketAddr::new(bind, port)));
    addresses.collect::<Result<_, _>>().map_err(|_| {
        let text = format!("{port}: there are not {nodes} ports from there on");
        io::Error::new(io::ErrorKind::InvalidInput, text)
    })
}

/// On a bus a group send is one frame: over UDP it goes by IP multicast.
#[must_use]
pub fn group_of(scenario: &Scenario, bind: IpAddr) -> Option<SocketAddr> {
    let group = match bind {
        IpAddr::V4(_) => "239.77.83.71:41999",
        IpAddr::V6(_) => "[ff15::4d53]:41999",
    };
    (scenario.topology == Shape::Bus).then(|| group.parse().expect("it is an address"))
}
