//! One's own protocol over UDP: a thread with the loop of one process, asked and heard through channels.
//!
//! ```no_run
//! # use std::path::Path;
//! # use abstractions::link::{PerfectLink, Retransmission};
//! # use sim_core::kernel::prelude::*;
//! # use sim_core::kernel::text::Text;
//! # use udp::peers::Peers;
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let link = Retransmission::default();
//! let peers = Peers::read(Path::new("peers.ron"))?;
//! let mut node = udp::host(NodeId(0), &peers, move |_| PerfectLink::<Text>::new(link))?;
//! node.request(&Transmit { to: Group::Others, msg: Text::from("hello") })?;
//! for Arrival { from, msg } in node.indications() {
//!     println!("{from}: {msg}");
//! }
//! # Ok(())
//! # }
//! ```
//!
//! `examples/hello.rs` is a whole program. The engine is that of the simulator, with a network that adds nothing to the
//! real one and without faults.
//!
//! What is bounded: [`REQUESTS_MAX`] requests wait for the loop, then [`Hosted::request`] waits too. What the process says
//! waits for whoever listens, [`Host::indications_max`] of it; if nobody takes it the process ends with
//! [`HostError::Unheard`]: a crash is what protocols are made for, a delivery that is lost in silence is not. Memory for
//! what is in flight or armed ends at [`MEMORY_MAX`]. Datagrams, messages and send queues have the bounds of
//! [`crate::wire`], what waits to be sent takes [`WAITING_MAX`] bytes at most.

mod ear;
mod error;
mod hosted;
mod numbers;
mod process;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use abstractions::link::Keyring;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::protocol::Node;
use sim_core::kernel::time::{SimTime, Span};
use sim_core::sim::{Life, Part, Sim};
use sim_core::trace::MODEL_VERSION;

use crate::drive::{Bound, Site};
use crate::keys::Secret;
use crate::peers::Peers;
use crate::recording::{self, Header, Recording, Replayed};
use crate::store::{Identity, Opening, Store, StoreError};
use crate::wire::Bounds;

pub use crate::outbox::WAITING_MAX;
pub use error::HostError;
pub use hosted::{Asker, Hosted, Stopped};
pub use numbers::first_number;

use process::{Process, setup};

/// Most requests that wait for the loop.
pub const REQUESTS_MAX: usize = 1_024;
/// Most indications that wait for a listener, if nothing else is said.
pub const INDICATIONS_MAX: usize = 65_536;
/// Most bytes of what is in flight or armed.
pub const MEMORY_MAX: u64 = 1 << 30;
/// How long a process that is stopped may go on until all is quiet, if nothing else is said.
pub const DRAIN: Span = Span::from_secs(1);

/// Runs process `me` of a cluster with what `program` gives, in a thread of its own. For more than that see [`Host`].
///
/// # Errors
/// If it cannot begin: see [`Host::start`].
pub fn host<P: Node>(
    me: NodeId,
    peers: &Peers,
    program: impl Fn(&Seat) -> P + Send + 'static,
) -> Result<Hosted<P::Offers>, HostError> {
    Host::new(me, peers).start(program)
}

/// What a program is told when it is built.
#[derive(Clone, Debug)]
pub struct Seat {
    /// Which process it is.
    pub me: NodeId,
    /// How many there are.
    pub nodes: u32,
    /// The keys that it shares with the others, if [`Host::key`] was called.
    pub keys: Option<Keyring>,
}

/// How a process is to be hosted.
///
/// ```no_run
/// # use std::path::Path;
/// # use abstractions::link::{AuthenticFairLoss, Authenticator, PerfectLink, Retransmission};
/// # use sim_core::kernel::prelude::*;
/// # use sim_core::kernel::text::Text;
/// # use udp::{Host, keys::Secret, peers::Peers, store::Opening};
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let link = Retransmission::default();
/// let peers = Peers::read(Path::new("keys/peers.ron"))?;
/// let node = Host::new(NodeId(0), &peers)
///     .key(Secret::read(Path::new("keys/node-0.key"))?)
///     .state("n0.redb", Opening::Fresh)
///     .recording("n0.recording")
///     .start(move |seat| {
///         let ring = seat.keys.clone().expect("a key was given");
///         PerfectLink::<Text, AuthenticFairLoss>::new(link).over(Authenticator::new(ring))
///     })?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Host<'a> {
    me: NodeId,
    peers: &'a Peers,
    key: Option<Secret>,
    state: Option<(PathBuf, Opening)>,
    name: Option<String>,
    recording: Option<PathBuf>,
    indications_max: usize,
    drain: Span,
}

impl<'a> Host<'a> {
    /// Process `me` of this cluster.
    #[must_use]
    pub fn new(me: NodeId, peers: &'a Peers) -> Host<'a> {
        Host {
            me,
            peers,
            key: None,
            state: None,
            name: None,
            recording: None,
            indications_max: INDICATIONS_MAX,
            drain: DRAIN,
        }
    }

    /// Derives a key for each peer from `secret` and the peer's public key, and authenticates every datagram with it.
    /// The protocol gets the keys in [`Seat::keys`].
    #[must_use]
    pub fn key(mut self, secret: Secret) -> Self {
        self.key = Some(secret);
        self
    }

    /// Keeps in this file how often the process was started, and what it writes to its disk. Without it the process lives
    /// once: if it came back, the others would take it for its former self, and drop what they believe to have heard.
    #[must_use]
    pub fn state(mut self, path: impl Into<PathBuf>, opening: Opening) -> Self {
        self.state = Some((path.into(), opening));
        self
    }

    /// What the state is of: another name does not open it. Without one it is the name of the program's type.
    #[must_use]
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }

    /// Records all that comes in and all that is done, for [`Host::replay`]. The file must not be there.
    #[must_use]
    pub fn recording(mut self, path: impl Into<PathBuf>) -> Self {
        self.recording = Some(path.into());
        self
    }

    /// How many indications may wait for a listener; at least 1.
    #[must_use]
    pub fn indications_max(mut self, most: usize) -> Self {
        self.indications_max = most.max(1);
        self
    }

    /// How long [`Hosted::stop`] waits until all is quiet.
    #[must_use]
    pub fn drain(mut self, span: Span) -> Self {
        self.drain = span;
        self
    }

    /// Begins: when this returns the socket is bound, the state is open, and the life of the process is on the disk.
    ///
    /// The program is built in the thread that runs it. A panic in it ends the process; [`Hosted::stop`] tells.
    ///
    /// # Errors
    /// If there is no such process among the peers, its key is missing or not its own, its address cannot be had, or a file
    /// is not as it should be.
    pub fn start<P: Node>(
        self,
        program: impl Fn(&Seat) -> P + Send + 'static,
    ) -> Result<Hosted<P::Offers>, HostError> {
        let seat = self.seat()?;
        let sockets = Bound::new(self.site(&seat))?;
        let (store, life) = self.next_life(std::any::type_name::<P>())?;
        let part = Part {
            own_network: true,
            here: BTreeSet::from([self.me]),
            since: SimTime::ZERO,
            choices: crate::entropy()?,
            base: first_number(self.me, life.incarnation)?,
            spent: BTreeSet::new(),
        };
        let header = self.header(seat.nodes, part.clone());
        let recording = self.recording.as_ref();
        let recording = recording.map(|path| Recording::create(path, header));
        let (mut hosted, ear) = Hosted::connect(&self, &sockets);
        let process = Process {
            seat,
            life,
            part,
            sockets,
            store,
            recording: recording.transpose()?,
            ear,
        };
        hosted.begin(self.me, move || process.run(program))?;
        Ok(hosted)
    }

    /// Feeds the recording of such a process to the same program, and compares all that it does, byte for byte.
    ///
    /// # Errors
    /// If the recording cannot be read, or is of another process or key.
    pub fn replay<P: Node>(
        self,
        path: &Path,
        program: impl Fn(&Seat) -> P + 'static,
    ) -> Result<Replayed, HostError> {
        let seat = self.seat()?;
        let recorded = recording::read(path)?;
        let part = recorded.header.part.clone();
        let wanted = self.header(seat.nodes, part.clone());
        if recorded.header != wanted || part.here != BTreeSet::from([self.me]) {
            return Err(HostError::OtherRecording(path.to_owned()));
        }
        let mut engine = Sim::live(setup(seat.nodes), part, move |_| program(&seat));
        Ok(recording::replay(&recorded, &mut engine))
    }

    fn seat(&self) -> Result<Seat, HostError> {
        let nodes = u32::try_from(self.peers.peers().len()).unwrap_or(u32::MAX);
        if self.me.0 >= nodes {
            let me = self.me;
            return Err(HostError::NoSuchProcess { me, nodes });
        }
        let keys = match (&self.key, self.peers.keys()) {
            (None, None) => None,
            (None, Some(_)) => return Err(HostError::KeyMissing),
            (Some(_), None) => return Err(HostError::NoKeys),
            (Some(secret), Some(public)) => {
                Some(secret.ring(self.peers.cluster(), self.me, &public)?)
            }
        };
        Ok(Seat {
            me: self.me,
            nodes,
            keys,
        })
    }

    /// Where it lives.
    fn site(&self, seat: &Seat) -> Site {
        Site {
            keys: seat.keys.clone(),
            cluster: self.peers.cluster().to_owned(),
            addresses: self.peers.addresses(),
            group: self.peers.multicast(),
            here: BTreeSet::from([self.me]),
            bounds: Bounds::STANDARD,
        }
    }

    /// The next life of the process, which is on the disk then, and its stable storage if it has any.
    fn next_life(&self, program: &str) -> Result<(Option<Store>, Life), StoreError> {
        let Some((path, opening)) = &self.state else {
            return Ok((None, Life::first(self.me)));
        };
        let identity = Identity {
            cluster: self.peers.cluster().to_owned(),
            program: self.name.as_deref().unwrap_or(program).to_owned(),
        };
        let mut store = Store::open(path, &identity, &[self.me], *opening)?;
        let life = store.begin_life(self.me)?;
        Ok((Some(store), life))
    }

    /// What its recording is of.
    fn header(&self, nodes: u32, part: Part) -> Header {
        let key = self.key.as_ref().map(|key| (self.me, key.fingerprint()));
        Header {
            model_version: MODEL_VERSION,
            scenario: format!("hosted, {nodes} processes"),
            file: String::new(),
            part,
            keys: key.into_iter().collect(),
        }
    }
}
