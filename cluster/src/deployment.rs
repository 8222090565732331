//! One part of a scenario's cluster in this process: engine, sockets, database, recording.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;

use scenarios::format::{FaultKind, Scenario, Trigger};
use scenarios::run::{Keys, Panicked};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::Moment;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Outcome, Part};
use sim_core::trace::MODEL_VERSION;
use udp::clock::Clock;
use udp::drive::{Bound, Failure, Listener, Ran, Site};
use udp::host::first_number;
use udp::recording::{Header, Recording, finish};
use udp::store::{Identity, Opening, Store};
use udp::wire::Bounds;

/// The nodes that live in this process, and where they keep what.
pub struct Deployment<'a> {
    /// What is run.
    pub scenario: &'a Scenario,
    /// Where the scenario was read.
    pub file: &'a str,
    /// Who lives in this process.
    pub here: BTreeSet<NodeId>,
    /// Events and messages are numbered as those of this node.
    pub first: NodeId,
    /// Clusters of different names do not hear each other.
    pub cluster: String,
    /// Where each node of the whole cluster listens.
    pub addresses: Vec<SocketAddr>,
    /// Where a group send goes as one datagram, if it does.
    pub group: Option<SocketAddr>,
    /// The keys of authenticated links.
    pub keys: Keys,
    /// Fingerprints of the keys, if they are from files.
    pub key_names: Vec<(NodeId, String)>,
    /// The database.
    pub state: PathBuf,
    /// Is it there already?
    pub opening: Opening,
    /// The folder of the recording and the metrics.
    pub folder: PathBuf,
    /// What lives here, in names of files: `all`, `n2`.
    pub name: String,
    /// The network of the scenario is left out.
    pub own_network: bool,
}

/// When a deployment starts.
pub struct Start {
    /// The clock of the run, if another process has started it; else the run starts when all is ready.
    pub clock: Option<Clock>,
    /// The time on that clock.
    pub since: SimTime,
    /// Faults that have struck before.
    pub spent: BTreeSet<u32>,
    /// Whose stable storage is lost.
    pub lost: Option<NodeId>,
}

impl Start {
    /// Now, for the first time.
    #[must_use]
    pub fn now() -> Start {
        Start {
            clock: None,
            since: SimTime::ZERO,
            spent: BTreeSet::new(),
            lost: None,
        }
    }

    /// Now, at this time of the scenario, for somebody who has lived before. Nobody knows any more which crashes have struck it that
    /// wait for something to happen: none of them does so again. Those at a time that is past are over anyway.
    #[must_use]
    pub fn again(scenario: &Scenario, since: SimTime) -> Start {
        let waits = |trigger: &Option<Trigger>| matches!(trigger, Some(Trigger::When(_)));
        let faults = (0..).zip(&scenario.faults);
        let crashes = faults.filter(|(_, fault)| {
            matches!(fault.kind, FaultKind::Crash { .. }) && waits(&fault.trigger)
        });
        Start {
            since,
            spent: crashes.map(|(number, _)| number).collect(),
            ..Start::now()
        }
    }
}

/// The result of a deployment.
pub struct DeploymentOutcome {
    /// How the loop ended, and what it counted.
    pub ran: Ran,
    /// What the engine says of its part.
    pub outcome: Outcome,
    /// A protocol that panicked.
    pub panicked: Option<Panicked>,
}

impl Deployment<'_> {
    /// Binds the sockets and opens the database; then asks when to begin, and runs until all is over.
    ///
    /// # Errors
    /// If sockets, the database or the recording fail, or `begin` does.
    pub fn run(
        self,
        listener: &mut dyn Listener,
        begin: impl FnOnce(&Bound) -> Result<Start, Failure>,
    ) -> Result<DeploymentOutcome, Failure> {
        let nodes: Vec<NodeId> = self.here.iter().copied().collect();
        let identity = Identity {
            cluster: self.cluster.clone(),
            program: self.scenario.protocol_text.clone(),
        };
        let bound = Bound::new(Site {
            cluster: self.cluster,
            // Keys that are derived from the seed are not secret.
            keys: self.key_names.first().map(|(node, _)| (self.keys)(*node)),
            addresses: self.addresses,
            group: self.group,
            here: self.here.clone(),
            bounds: Bounds::STANDARD,
        })?;
        let mut store = Store::open(&self.state, &identity, &nodes, self.opening)?;
        let Start {
            clock,
            since,
            spent,
            lost,
        } = begin(&bound)?;
        if let Some(node) = lost {
            store.lose(node)?;
        }
        let lives = store.begin_lives(&nodes)?;
        let life = lives.first().map_or(0, |life| life.incarnation);
        let part = Part {
            here: self.here,
            since,
            choices: udp::entropy()?,
            base: first_number(self.first, life)?,
            spent,
            own_network: self.own_network,
        };
        let header = Header {
            model_version: MODEL_VERSION,
            scenario: self.scenario.resolved(),
            // It may be replayed from another folder.
            file: std::path::absolute(self.file)?.display().to_string(),
            part: part.clone(),
            keys: self.key_names,
        };
        let path = |number: u32| {
            self.folder
                .join(format!("{}-{number}.recording", self.name))
        };
        // Behind those of former lives, if there were any.
        let free = (0..u32::MAX).find(|number| life == 0 || !path(*number).exists());
        let recording = Recording::create(&path(free.unwrap_or(u32::MAX)), header)?;
        let mut engine = scenarios::run::live(self.scenario, part, self.keys, None);
        let drive = bound
            .drive(
                engine.as_mut(),
                clock.unwrap_or_else(|| Clock::start().showing(since)),
            )
            .with_store(store)
            .with_recording(recording);
        let ran = drive.run(&lives, listener)?;
        let outcome = finish(engine.as_mut(), (ran.ended, ran.quiet_since));
        let panicked = ran.panic.as_ref().map(|cause| {
            let at = Moment {
                at: outcome.at,
                event: outcome.events.saturating_sub(1),
            };
            Panicked::caught(cause.as_ref(), at)
        });
        Ok(DeploymentOutcome {
            ran,
            outcome,
            panicked,
        })
    }
}
