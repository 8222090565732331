//! The local instance of a scenario's cluster: its engine, sockets, database and recording.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;

use engine::sim::{BootState, InstanceConfig, SimOutcome};
use engine::trace::{FaultNumber, MODEL_VERSION};
use format::{FaultKind, Scenario, Sources, TriggerSpec};
use kernel::id::NodeId;
use kernel::property::Moment;
use kernel::time::SimTime;
use run::ProtocolPanic;
use udp::clock::Clock;
use udp::clock_sync::Alignment;
use udp::event_loop::{BoundSockets, Listener, LoopError, LoopOutcome, TransportConfig};
use udp::host::first_event_number;
use udp::keys::StaticKeys;
use udp::peers::Address;
use udp::recording::{Header, Mode, RecordingWriter, finish};
use udp::store::{Identity, OpenMode, RunRecord, Store};
use udp::wire::WireLimits;

use crate::recordings::{RecordingFile, build_runner};

/// The configuration of the nodes that run in this process, including their file locations.
pub struct Deployment<'a> {
    /// The scenario to run.
    pub scenario: &'a Scenario,
    /// The file that states it.
    pub file: ScenarioFile<'a>,
    /// The way in which this process was started.
    pub mode: Mode,
    /// The nodes that run in this process.
    pub local_nodes: BTreeSet<NodeId>,
    /// The node that determines the range of event and message numbers for this process.
    pub first_node: NodeId,
    /// The cluster name. Datagrams from other clusters are dropped.
    pub cluster: String,
    /// The address of every node in the cluster.
    pub addresses: Vec<Option<Address>>,
    /// The multicast group, if any.
    pub group: Option<SocketAddr>,
    /// The keys that authenticate and encrypt all datagrams, if any. Encrypted links require them.
    pub keys: Option<StaticKeys>,
    /// Path of the database.
    pub state_path: PathBuf,
    /// Whether to create the database or open an existing one.
    pub open_mode: OpenMode,
    /// Directory for the recording and the metrics.
    pub directory: PathBuf,
    /// The instance name used in file names, such as `all` or `n2`.
    pub name: String,
    /// Whether to skip the scenario's network model.
    pub own_network: bool,
}

/// The user's scenario file.
#[derive(Clone, Copy)]
pub struct ScenarioFile<'a> {
    /// Its path.
    pub path: &'a str,
    /// The texts from which the scenario was read.
    pub sources: &'a Sources,
}

/// The run in which a node took part before it restarted.
pub struct PreviousRun {
    /// The facts in the node's database.
    pub record: RunRecord,
    /// The path of its latest recording in the output directory, if it has one.
    recording: Option<PathBuf>,
}

impl PreviousRun {
    /// Returns the latest time at which the node is known to have been running.
    #[must_use]
    pub fn last_seen_at(&self) -> SimTime {
        let recording = self.recording.clone().and_then(|path| RecordingFile::read(path).ok());
        recording.map_or(SimTime::ZERO, |it| it.last_seen_at())
    }
}

/// The start conditions of a deployment.
pub struct StartConditions {
    /// The run's clock, if another process has already started it. If `None`, a new clock starts
    /// when the deployment is ready.
    pub clock: Option<Clock>,
    /// The relation of that clock to the time of the run, if it is known.
    pub alignment: Option<Alignment>,
    /// The start time on that clock.
    pub start_time: SimTime,
    /// Faults that have already fired.
    pub fired_faults: BTreeSet<FaultNumber>,
    /// The node whose stable storage was lost, if any.
    pub lost_disk: Option<NodeId>,
}

impl StartConditions {
    /// Returns the conditions for a first start at time zero.
    #[must_use]
    pub fn first_start() -> StartConditions {
        StartConditions {
            clock: None,
            alignment: None,
            start_time: SimTime::ZERO,
            fired_faults: BTreeSet::new(),
            lost_disk: None,
        }
    }

    /// Returns the conditions for a restart at `start_time`, in scenario time. The new process
    /// cannot know which event-triggered crashes have already fired, so all of them are disabled.
    /// Crashes scheduled before `start_time` do not fire either.
    #[must_use]
    pub fn restart(scenario: &Scenario, start_time: SimTime) -> StartConditions {
        let is_event_triggered =
            |trigger: &Option<TriggerSpec>| matches!(trigger, Some(TriggerSpec::When(_)));
        let faults = (0..).zip(&scenario.faults);
        let crashes = faults.filter(|(_, fault)| {
            matches!(fault.kind, FaultKind::Crash { .. }) && is_event_triggered(&fault.trigger)
        });
        StartConditions {
            start_time,
            fired_faults: crashes.map(|(number, _)| FaultNumber(number)).collect(),
            ..StartConditions::first_start()
        }
    }
}

/// The result of a deployment.
pub struct DeploymentOutcome {
    /// The event loop's stop reason and counters.
    pub loop_outcome: LoopOutcome,
    /// The engine's outcome for this instance.
    pub outcome: SimOutcome,
    /// The protocol's panic, if any.
    pub panicked: Option<ProtocolPanic>,
    /// Path of the recording.
    pub recording: PathBuf,
}

impl Deployment<'_> {
    /// Returns the owner of the database. Only the settings that its contents depend on must match,
    /// so that a node keeps its disk when the others change, as in an upgrade.
    fn identity(&self) -> Identity {
        let Scenario { protocol, protocol_name, .. } = self.scenario;
        let mut name = (*protocol_name).to_owned();
        // Such a protocol has the name of its first class. Each further class is a group.
        if let Some(first_class) = &protocol.instrumentation.display_name {
            let mut groups = protocol.roles.named().skip(1);
            let group = groups.find(|(_, nodes)| nodes.contains(&self.first_node.0));
            name += &format!("({})", group.map_or(first_class.as_str(), |(class, _)| class));
        }
        let nodes = self.scenario.nodes;
        let protocol_text = &self.scenario.protocol_text;
        let setting = |name: &&str| match *name {
            "nodes" => (name.to_string(), Some(nodes.to_string())),
            _ => (name.to_string(), format::setting_value(protocol_text, name)),
        };
        let mut identity = Identity {
            cluster: self.cluster.clone(),
            protocol: name,
            links: self.scenario.links.name(),
            settings: protocol_text.clone(),
            disk_settings: protocol.entry.info.disk_settings.iter().map(setting).collect(),
            find_setting: format::setting_value,
            disk_shape: (protocol.entry.disk_shape)(),
        };
        if protocol.entry.has_disk && protocol.programs().next().is_none() {
            let runner = run::unchecked_runner(self.scenario, InstanceConfig::all_nodes(nodes, 0));
            for entry in runner.nodes().layers(self.first_node) {
                identity.add_layer(entry.layer, nodes);
            }
        }
        identity
    }

    /// Binds the sockets, opens the database, calls `begin` to get the start conditions, and runs
    /// to completion.
    ///
    /// # Errors
    /// Fails on a socket, database or recording error, or if `begin` fails.
    pub fn run(
        self,
        listener: &mut dyn Listener,
        begin: impl FnOnce(&mut BoundSockets, Option<PreviousRun>) -> Result<StartConditions, LoopError>,
    ) -> Result<DeploymentOutcome, LoopError> {
        let nodes: Vec<NodeId> = self.local_nodes.iter().copied().collect();
        let identity = self.identity();
        if self.scenario.links.is_encrypted() && self.keys.is_none() {
            return Err(std::io::Error::other("encrypted links require keys").into());
        }
        let mut bound = BoundSockets::new(TransportConfig {
            cluster: self.cluster,
            keys: self.keys,
            addresses: self.addresses,
            group: self.group,
            local_nodes: self.local_nodes.clone(),
            limits: WireLimits::DEFAULT,
        })?;
        let mut decodes = |state: &BootState| {
            let instance = InstanceConfig::all_nodes(self.scenario.nodes, 0);
            run::unchecked_runner(self.scenario, instance).decodes(state)
        };
        let mut store =
            Store::open(&self.state_path, &identity, &nodes, self.open_mode, &mut decodes)?;
        let path = |number: u32| self.directory.join(format!("{}-{number}.recording", self.name));
        // Use the first unused number, so that the recordings of earlier incarnations are kept.
        let number = match self.open_mode {
            OpenMode::Fresh => 0,
            _ => (0..u32::MAX).find(|number| !path(*number).exists()).unwrap_or(u32::MAX),
        };
        let record = store.run()?;
        let previous =
            record.map(|record| PreviousRun { record, recording: number.checked_sub(1).map(path) });
        let StartConditions { clock, alignment, start_time, fired_faults, lost_disk } =
            begin(&mut bound, previous)?;
        if let Some(node) = lost_disk {
            store.erase(node)?;
        }
        let boot_states = store.begin_incarnations(&nodes)?;
        let incarnation = boot_states.first().map_or(0, |incarnation| incarnation.incarnation);
        let instance = InstanceConfig {
            local_nodes: self.local_nodes,
            start_time,
            choice_seed: udp::entropy()?,
            number_offset: first_event_number(self.first_node, incarnation)?,
            injected_faults: fired_faults,
            disable_network_model: self.own_network,
        };
        let header = Header {
            model_version: MODEL_VERSION,
            scenario: self.scenario.resolved_text(),
            // The path is absolute, because the recording may be replayed from another directory.
            file: std::path::absolute(self.file.path)?.display().to_string(),
            lines: self.scenario.cited_spans().map(|span| self.file.sources.line(span)).collect(),
            mode: self.mode,
            predecessor: record.map(|it| it.number_offset),
            earlier_writes: store.committed_writes(self.first_node),
            instance,
            keys: Vec::new(),
            alignment,
        };
        let number_offset = header.instance.number_offset;
        let mut runner =
            build_runner(self.scenario, &header, run::real_time_trace_limit(self.scenario));
        let recording = RecordingWriter::create(&path(number), header)?;
        let clock = clock.unwrap_or_else(|| Clock::start().with_current_time(start_time));
        if self.mode == Mode::Standalone {
            let alignment = alignment.unwrap_or(Alignment::MANUAL);
            store.save_run(&RunRecord { epoch: clock.epoch(), alignment, number_offset })?;
        }
        let event_loop = bound
            .into_event_loop(&mut runner, clock)
            .with_store(store)
            .with_recording(recording)
            .reporting_stalls();
        let loop_outcome = event_loop.run(&boot_states, listener)?;
        let outcome = finish(&mut runner, (loop_outcome.stop_reason, loop_outcome.idle_since));
        let panicked = loop_outcome.panic.as_ref().map(|cause| {
            let at = Moment { at: outcome.end_time, event: outcome.events.saturating_sub(1) };
            ProtocolPanic::from_payload(cause.as_ref(), at)
        });
        Ok(DeploymentOutcome { loop_outcome, outcome, panicked, recording: path(number) })
    }
}
