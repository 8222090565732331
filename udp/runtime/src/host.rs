//! Runs a custom protocol over UDP. Each node runs its event loop in a dedicated thread and
//! exchanges requests and indications through channels.
//!
//! The example `embed` of the `stormglass` crate is a complete program. The node uses the
//! simulator's engine, without simulated network behavior or fault injection.
//!
//! All queues are bounded:
//!
//! * Up to [`REQUESTS_MAX`] requests are queued for the loop, which takes none while a link has
//!   a long backlog. Beyond that, [`NodeHandle::request`] blocks.
//! * If a link rejects one of the protocol's messages, the node stops with
//!   [`HostError::MessageRejected`].
//! * Up to [`Host::indications_max`] indications are queued for the application. On overflow, the
//!   node stops with [`HostError::IndicationQueueFull`], because protocols tolerate crashes but not
//!   silently lost deliveries.
//! * In-flight messages and pending timers may use up to [`MEMORY_MAX`] bytes.
//! * Datagrams and messages have the limits of [`crate::wire`]. The send queue holds up to
//!   [`MAX_SEND_QUEUE_BYTES`] bytes.

mod callback;
mod error;
mod event_numbers;
mod handle;
mod listener;
mod runner;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use engine::sim::{BootState, InstanceConfig, Sim};
use engine::trace::MODEL_VERSION;
use kernel::id::NodeId;
use kernel::port::Ind;
use kernel::protocol::NetworkStack;
use kernel::shape::Shape;
use kernel::time::{SimDuration, SimTime};
use links::Keyring;

use crate::address_book::wait_for_name;
use crate::clock::volatile_incarnation;
use crate::clock_sync::Alignment;
use crate::event_loop::{BoundSockets, TransportConfig};
use crate::keys::{SecretKey, StaticKeys};
use crate::peers::Peers;
use crate::recording::{self, Entry, Header, Mode, RecordingReader, RecordingWriter, ReplayResult};
use crate::store::{Identity, OpenMode, RunRecord, Store};
use crate::wire::WireLimits;
use runner::{NodeRunner, setup};

pub use crate::send_queue::MAX_SEND_QUEUE_BYTES;
pub use callback::{Callback, NoCallback};
pub use error::HostError;
pub use event_numbers::first_event_number;
pub use handle::{NodeHandle, RequestSender, StoppedNode};

/// Capacity of the request queue.
pub const REQUESTS_MAX: usize = 1_024;
/// Time after which a blocked request fails.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which a starting node waits for its own host name to resolve.
pub const NAME_TIMEOUT: Duration = Duration::from_secs(30);
/// Default capacity of the indication queue.
pub const INDICATIONS_MAX: usize = 65_536;
/// Memory limit for in-flight messages and pending timers, in bytes.
pub const MEMORY_MAX: u64 = 1 << 30;
/// Default time that a stopping node may take to become quiescent.
pub const DEFAULT_DRAIN_TIMEOUT: SimDuration = SimDuration::from_secs(1);

/// Runs node `me` of a cluster in a dedicated thread, with the protocol that `program` builds. See
/// [`Host`] for more options, such as the state file that a protocol with a disk needs.
///
/// # Errors
/// Fails if the node cannot start. See [`Host::start`].
pub fn host<P: NetworkStack>(
    me: NodeId,
    peers: &Peers,
    program: impl Fn(&NodeContext) -> P + Send + 'static,
) -> Result<NodeHandle<P::Offers>, HostError> {
    Host::new(me, peers).start(program)
}

/// The context passed to the function that builds a node's protocol.
#[derive(Clone, Debug)]
pub struct NodeContext {
    /// The id of this node.
    pub me: NodeId,
    /// Number of nodes in the cluster.
    pub nodes: u32,
    /// The keys that this node shares with its peers, if [`Host::key`] was called.
    pub keys: Option<Keyring>,
}

/// A builder that configures and starts a node.
///
/// ```no_run
/// # use std::path::Path;
/// # use stormglass::links::{AuthenticFairLoss, Authenticator, ReliableLink, RetransmissionConfig};
/// # use stormglass::prelude::*;
/// # use stormglass::udp::{Host, OpenMode, Peers, SecretKey};
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let link = RetransmissionConfig::default();
/// let peers = Peers::read(Path::new("keys/peers.ron"))?;
/// let node = Host::new(NodeId(0), &peers)
///     .key(SecretKey::read(Path::new("keys/node-0.key"))?)
///     .state("n0.redb", OpenMode::Fresh)
///     .recording("n0.recording")
///     .start(move |context| {
///         let keyring = context.keys.clone().expect("the host should have a key");
///         ReliableLink::<Text, AuthenticFairLoss>::new(link).over(Authenticator::new(keyring))
///     })?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Host<'a, C = NoCallback> {
    me: NodeId,
    peers: &'a Peers,
    key: Option<SecretKey>,
    storage: Storage,
    name: Option<String>,
    recording: Option<PathBuf>,
    indications_max: usize,
    drain_timeout: SimDuration,
    callback: C,
}

/// The place of a node's disk.
#[derive(Debug)]
enum Storage {
    Unspecified,
    Volatile,
    File(PathBuf, OpenMode),
}

impl<'a> Host<'a> {
    /// Creates a builder for node `me` of the cluster that `peers` describes.
    #[must_use]
    pub fn new(me: NodeId, peers: &'a Peers) -> Host<'a> {
        Host {
            me,
            peers,
            key: None,
            storage: Storage::Unspecified,
            name: None,
            recording: None,
            indications_max: INDICATIONS_MAX,
            drain_timeout: DEFAULT_DRAIN_TIMEOUT,
            callback: NoCallback,
        }
    }

    /// Passes each indication to `callback`, instead of queuing it for the [`NodeHandle`].
    ///
    /// The callback runs on the node's thread, after the writes before the indication are durable.
    /// The node waits for it, so it should only pass the indication on, for example to an unbounded
    /// channel. It is dropped when the node stops.
    #[must_use]
    pub fn on_indication<I, F: FnMut(I) + Send + 'static>(self, callback: F) -> Host<'a, F> {
        let Host {
            me,
            peers,
            key,
            storage,
            name,
            recording,
            indications_max,
            drain_timeout,
            callback: NoCallback,
        } = self;
        Host { me, peers, key, storage, name, recording, indications_max, drain_timeout, callback }
    }
}

impl<C> Host<'_, C> {
    /// Sets the node's secret key. Every datagram is then [authenticated and
    /// encrypted](crate::encryption). The state file and the recording are not encrypted. The
    /// protocol gets a shared key for each peer in [`NodeContext::keys`].
    #[must_use]
    pub fn key(mut self, secret: SecretKey) -> Self {
        self.key = Some(secret);
        self
    }

    /// Persists the node's incarnation number and disk writes in the file at `path`. A protocol with
    /// a disk needs this, or [`Host::volatile`].
    #[must_use]
    pub fn state(mut self, path: impl Into<PathBuf>, mode: OpenMode) -> Self {
        self.storage = Storage::File(path.into(), mode);
        self
    }

    /// Keeps the node's disk in memory, so each start is a first start with an empty disk.
    ///
    /// A node without a state file takes a new incarnation number from the wall clock, which delays
    /// the start by up to 250 ms.
    #[must_use]
    pub fn volatile(mut self) -> Self {
        self.storage = Storage::Volatile;
        self
    }

    /// Sets the protocol name stored in the state file. Opening the file under another name fails.
    /// Default: the name of the protocol's type.
    #[must_use]
    pub fn protocol_name(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }

    /// Records all inputs and outputs, for [`Host::replay`] and `udp collect --scenario`. The file must not exist.
    #[must_use]
    pub fn recording(mut self, path: impl Into<PathBuf>) -> Self {
        self.recording = Some(path.into());
        self
    }

    /// Sets the capacity of the indication queue. The minimum is 1.
    #[must_use]
    pub fn indications_max(mut self, capacity: usize) -> Self {
        self.indications_max = capacity.max(1);
        self
    }

    /// Sets how long [`NodeHandle::stop`] waits for the node to become quiescent.
    #[must_use]
    pub fn drain_timeout(mut self, timeout: SimDuration) -> Self {
        self.drain_timeout = timeout;
        self
    }

    /// Starts the node. On return, the socket is bound, the state file is open, and the new
    /// incarnation number is durable.
    ///
    /// A panic of the protocol stops the node, and [`NodeHandle::stop`] reports it.
    ///
    /// # Errors
    /// Fails if the node is not in the peer list, its key is missing or belongs to another node,
    /// its address cannot be bound, its name does not resolve within [`NAME_TIMEOUT`], or the state
    /// or recording file cannot be used. A state file that the protocol would misread is left
    /// unchanged. Also fails if the protocol has a disk, without [`Host::state`] or
    /// [`Host::volatile`].
    pub fn start<P: NetworkStack>(
        self,
        program: impl Fn(&NodeContext) -> P + Send + 'static,
    ) -> Result<NodeHandle<P::Offers>, HostError>
    where
        C: Callback<Ind<P::Offers>>,
    {
        let context = self.node_context()?;
        if matches!(self.storage, Storage::Unspecified) && size_of::<P::Disk>() > 0 {
            return Err(HostError::MissingStateFile);
        }
        // A failure after this point would leave a process without a recording.
        if let Some(path) = self.recording.as_ref().filter(|it| it.exists()) {
            let text = format!("{}: the recording exists; give each start its own", path.display());
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, text).into());
        }
        let sockets = self.bind()?;
        let (mut store, boot_state) = self.next_incarnation(|| program(&context))?;
        let instance = InstanceConfig {
            disable_network_model: true,
            local_nodes: BTreeSet::from([self.me]),
            start_time: SimTime::ZERO,
            choice_seed: crate::entropy()?,
            number_offset: first_event_number(self.me, boot_state.incarnation)?,
            injected_faults: BTreeSet::new(),
        };
        let mut header = self.header(context.nodes, instance.clone());
        if let Some(store) = &mut store {
            // With these, a check of the recordings notices a missing one and an unrecorded commit.
            header.predecessor = store.run()?.map(|it| it.number_offset);
            header.earlier_writes = store.committed_writes(self.me);
            let number_offset = instance.number_offset;
            store.save_run(&RunRecord { epoch: 0, alignment: Alignment::MANUAL, number_offset })?;
        }
        let recording = self.recording.as_ref();
        let recording = recording.map(|path| RecordingWriter::create(path, header));
        let (mut handle, mut listener) = NodeHandle::connect(&self, &sockets);
        listener.callback = self.callback.erase();
        let runner = NodeRunner {
            context,
            boot_state,
            instance,
            sockets,
            store,
            recording: recording.transpose()?,
            listener,
        };
        handle.spawn(self.me, move || runner.run(program))?;
        Ok(handle)
    }

    /// Replays a node's recording against the same protocol and compares all effects byte for byte.
    ///
    /// # Errors
    /// Fails if the recording cannot be read or was made with another node or key.
    pub fn replay<P: NetworkStack>(
        self,
        path: &Path,
        program: impl Fn(&NodeContext) -> P + 'static,
    ) -> Result<ReplayResult, HostError> {
        let context = self.node_context()?;
        let (header, entries) = RecordingReader::open(path)?;
        let instance = header.instance.clone();
        let expected = self.header(context.nodes, instance.clone());
        let is_same_host = (&header.scenario, &header.keys) == (&expected.scenario, &expected.keys);
        if !is_same_host || instance.local_nodes != BTreeSet::from([self.me]) {
            return Err(HostError::RecordingMismatch(path.to_owned()));
        }
        let mut setup = setup(context.nodes);
        // The releases that recorded no wall clock did not split large messages.
        if !matches!(RecordingReader::open(path)?.1.next(), Some(Ok(Entry::WallClock(_)))) {
            setup.network.mtu = None;
        }
        let mut runner = Sim::real_time(setup, instance, move |_| program(&context));
        Ok(recording::replay(entries, &mut runner)?)
    }

    fn node_context(&self) -> Result<NodeContext, HostError> {
        let nodes = self.peers.nodes();
        if self.me.0 >= nodes {
            let me = self.me;
            return Err(HostError::NoSuchNode { me, nodes });
        }
        let keys = match (&self.key, self.peers.keys()) {
            (None, None) => None,
            (None, Some(_)) => return Err(HostError::MissingSecretKey),
            (Some(_), None) => return Err(HostError::MissingPublicKeys),
            (Some(secret), Some(public_keys)) => {
                Some(secret.derive_keyring(self.peers.cluster(), self.me, &public_keys)?)
            }
        };
        Ok(NodeContext { me: self.me, nodes, keys })
    }

    /// Binds the node's socket, once its name resolves.
    fn bind(&self) -> io::Result<BoundSockets> {
        let addresses = self.peers.address_table();
        let start = Instant::now();
        if let Some(own) = &addresses[self.me.index()] {
            wait_for_name(own, |error| {
                if start.elapsed() < NAME_TIMEOUT {
                    return Ok(());
                }
                Err(io::Error::other(format!("this node's name {own} does not resolve: {error}")))
            })?;
        }
        let secret = self.key.as_ref();
        let public = self.peers.keys().unwrap_or_default();
        BoundSockets::new(TransportConfig {
            keys: secret.map(|secret| StaticKeys::new(self.me, secret, &public)),
            cluster: self.peers.cluster().to_owned(),
            addresses,
            group: self.peers.multicast(),
            local_nodes: BTreeSet::from([self.me]),
            limits: WireLimits::DEFAULT,
        })
    }

    /// Opens the node's stable storage, if it has any, and persists its next incarnation number.
    /// Returns the store and the boot state.
    fn next_incarnation<P: NetworkStack>(
        &self,
        build: impl FnOnce() -> P,
    ) -> Result<(Option<Store>, BootState), HostError> {
        let Storage::File(path, mode) = &self.storage else {
            let incarnation = volatile_incarnation()?;
            return Ok((None, BootState { incarnation, ..BootState::initial(self.me) }));
        };
        let name = self.name.as_deref().unwrap_or(std::any::type_name::<P>());
        let mut identity = Identity::hosted(self.peers.cluster(), name);
        identity.disk_shape = Shape::of_disk::<P::Disk>();
        // The node's thread repeats a panic, and reports it.
        if let Ok(protocol) = catch_unwind(AssertUnwindSafe(build)) {
            let nodes = self.peers.nodes();
            protocol
                .visit_layers(&P::Disk::default(), &mut |layer| identity.add_layer(layer, nodes));
        }
        let mut decodes = |state: &BootState| state.disk::<P::Disk>().is_some();
        let mut store = Store::open(path, &identity, &[self.me], *mode, &mut decodes)?;
        let boot_state = store.begin_incarnation(self.me)?;
        Ok((Some(store), boot_state))
    }

    /// Returns the header that identifies this node's recording.
    fn header(&self, nodes: u32, instance: InstanceConfig) -> Header {
        let key = self.key.as_ref().map(|key| (self.me, key.fingerprint()));
        Header {
            model_version: MODEL_VERSION,
            scenario: Header::hosted_scenario(nodes),
            file: String::new(),
            lines: Vec::new(),
            mode: Mode::Standalone,
            predecessor: None,
            earlier_writes: 0,
            instance,
            keys: key.into_iter().collect(),
            alignment: None,
        }
    }
}
