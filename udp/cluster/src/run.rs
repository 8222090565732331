//! A run of a scenario over real sockets on this host.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use format::Scenario;
use format::overlay::TopologySpec;
use kernel::id::NodeId;
use kernel::time::SimDuration;
use run::Run;
use udp::event_loop::LoopError;
use udp::keys::StaticKeys;
use udp::peers::Address;
use udp::recording::Mode;
use udp::store::OpenMode;

use crate::check::{CheckedRun, check_whole_cluster};
use crate::deployment::{Deployment, DeploymentOutcome, ScenarioFile, StartConditions};
use crate::recordings::RecordingFile;
use crate::supervisor::{StopFlag, Supervisor};

/// The configuration of a run over real sockets, with all nodes in this process or [one process per
/// node](RealRun::in_processes).
pub struct RealRun<'a> {
    /// The scenario to run.
    pub scenario: &'a Scenario,
    /// The file that states it.
    pub file: ScenarioFile<'a>,
    /// The run directory, which holds recordings, databases and metrics.
    pub directory: &'a Path,
    /// The address on which each node listens; see [`bind_addresses`].
    pub addresses: Vec<SocketAddr>,
    /// The multicast group, if any; see [`multicast_group`].
    pub group: Option<SocketAddr>,
    /// Whether to skip the scenario's network model.
    pub own_network: bool,
    /// Maximum duration of a graceful shutdown.
    pub drain: SimDuration,
    /// The flag that requests a graceful shutdown.
    pub stop: &'a StopFlag,
}

impl RealRun<'_> {
    /// Generates keys for this run if its links are encrypted. The keys are never stored, because a
    /// replay does not need them.
    pub(crate) fn generate_static_keys(&self) -> io::Result<Option<StaticKeys>> {
        let generate = || StaticKeys::generate(self.scenario.nodes).map_err(io::Error::other);
        self.scenario.links.is_encrypted().then(generate).transpose()
    }

    /// Runs all nodes in one event loop, and checks the assertions. `simulated` is the simulation of
    /// the scenario.
    ///
    /// # Errors
    /// Fails on a socket, database or recording error.
    pub fn in_one_process(&self, simulated: Run) -> Result<CheckedRun, LoopError> {
        let deployment = Deployment {
            scenario: self.scenario,
            file: self.file,
            mode: Mode::WholeCluster,
            local_nodes: (0..self.scenario.nodes).map(NodeId).collect(),
            first_node: NodeId(0),
            cluster: format!("{} {}", self.scenario.name, udp::entropy()?),
            addresses: Address::table(&self.addresses),
            group: self.group,
            keys: self.generate_static_keys()?,
            state_path: self.directory.join("state.redb"),
            open_mode: OpenMode::Fresh,
            directory: self.directory.to_owned(),
            name: "all".to_owned(),
            own_network: self.own_network,
        };
        let mut supervisor = Supervisor::new(&deployment, self.stop, self.drain)?;
        let DeploymentOutcome { outcome, panicked, recording, .. } =
            deployment.run(&mut supervisor, |_, _| Ok(StartConditions::first_start()))?;
        supervisor.finish()?;
        let recording = RecordingFile::read(recording)?;
        Ok(check_whole_cluster(self.scenario, &recording, outcome, panicked, simulated))
    }
}

/// Returns the address that each node binds. The nodes use consecutive ports starting at `port`. If
/// `port` is `None`, they all use port 0, which lets the operating system choose.
///
/// # Errors
/// [`io::ErrorKind::InvalidInput`] if the range would exceed port 65535.
pub fn bind_addresses(bind: IpAddr, port: Option<u16>, nodes: u32) -> io::Result<Vec<SocketAddr>> {
    let Some(port) = port else {
        return Ok(vec![SocketAddr::new(bind, 0); nodes as usize]);
    };
    let ports = (0..nodes).map(|node| u16::try_from(u32::from(port) + node));
    let addresses = ports.map(|port| port.map(|port| SocketAddr::new(bind, port)));
    addresses.collect::<Result<_, _>>().map_err(|_| {
        let text = format!("{port}: the port range starting here is too small for {nodes} nodes");
        io::Error::new(io::ErrorKind::InvalidInput, text)
    })
}

/// Returns the IP multicast group for a bus topology, where a multicast is a single frame. Returns
/// `None` for other topologies.
#[must_use]
pub fn multicast_group(scenario: &Scenario, bind: IpAddr) -> Option<SocketAddr> {
    // The port is below the ephemeral range of every platform. Otherwise, any socket on the host
    // could be assigned it.
    let group = match bind {
        IpAddr::V4(_) => "239.77.83.71:21999",
        IpAddr::V6(_) => "[ff15::4d53]:21999",
    };
    (scenario.topology == TopologySpec::Bus)
        .then(|| group.parse().expect("the group address should parse"))
}
