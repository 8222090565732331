//! Authenticated encryption of datagrams, between the [wire format](crate::wire) and the sockets.
//!
//! Two nodes establish a session with the handshake `Noise_KK_25519_ChaChaPoly_SHA256` (Perrin,
//! *The Noise Protocol Framework*, revision 34), in which both know the other's static key in
//! advance. The `snow` crate implements all cryptography. This module adapts it to a network that
//! loses, duplicates and reorders datagrams, following WireGuard (Donenfeld, NDSS 2017):
//!
//! * Each data datagram carries its nonce, and the receiver rejects replays with a sliding window.
//! * The initiator retransmits its initiation until a response arrives. Data waits in a bounded
//!   queue.
//! * The responder uses a session only after the initiator has confirmed it with a data datagram. A
//!   replayed initiation therefore cannot replace a session.
//! * A node sends with its newest session and receives with several, so simultaneous handshakes
//!   both succeed.
//!
//! Sessions are never persisted, and each handshake uses ephemeral keys from the operating system.
//! A restart therefore never reuses a nonce with the same key. A node that receives data for an
//! unknown session starts a handshake, which is how its peers recover from its restart.
//!
//! | Datagram | Contents after the magic byte, the version, the kind and the sender's id (4 bytes) |
//! | --- | --- |
//! | Initiation, response | One Noise handshake message with an empty payload (48 bytes) |
//! | Data | Session id (8 bytes), nonce (8 bytes), ciphertext, tag (16 bytes) |
//!
//! Integers are little-endian. The session id is a prefix of the handshake hash. Every header field
//! selects the key or the nonce, so a datagram with a modified header is rejected. The module uses
//! no sockets or clocks.

mod replay_window;
mod stats;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::time::{Duration, Instant};

use kernel::id::NodeId;
use kernel::wire::encode;
use snow::{Builder, HandshakeState, StatelessTransportState};

use crate::keys::StaticKeys;
use crate::wire::DATAGRAM_MAX;
use replay_window::ReplayWindow;

pub use stats::EncryptionStats;

/// Number of bytes that encryption adds to a datagram.
pub const OVERHEAD: usize = HEADER_LEN + 8 + 8 + TAG_LEN;

const NOISE_PROTOCOL: &str = "Noise_KK_25519_ChaChaPoly_SHA256";
/// The magic byte and the format version. Unencrypted datagrams have version 1.
const PREFIX: [u8; 2] = [0x6D, 2];
const HEADER_LEN: usize = PREFIX.len() + 1 + 4;
const TAG_LEN: usize = 16;
/// Length of a handshake message: an ephemeral public key and a tag.
const HANDSHAKE_LEN: usize = 32 + TAG_LEN;

// The kinds of datagrams.
const INITIATION: u8 = 1;
const RESPONSE: u8 = 2;
const DATA: u8 = 3;

/// Minimum interval between two initiations to the same peer.
const RETRANSMISSION_INTERVAL: Duration = Duration::from_millis(100);
/// Time after which a handshake is abandoned and its queued datagrams are dropped.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of datagrams per peer that wait for a handshake.
const QUEUE_MAX: usize = 1_024;
/// Maximum number of established sessions per peer, and also of unconfirmed ones. The oldest is
/// evicted.
const SESSIONS_MAX: usize = 4;

type SessionId = [u8; 8];
type HandshakeMessage = [u8; HANDSHAKE_LEN];

/// A datagram that is ready to be sent, with its sender and its receiver.
pub type Outbound = (NodeId, NodeId, Vec<u8>);

/// The sessions between the local nodes of an event loop and their peers.
pub struct Sessions {
    cluster: String,
    keys: StaticKeys,
    /// The state of each pair of a local node and a peer.
    pairs: BTreeMap<(NodeId, NodeId), Pair>,
    /// The handshakes that local nodes have initiated, with the same keys as `pairs`.
    handshakes: BTreeMap<(NodeId, NodeId), Handshake>,
    outbound: Vec<Outbound>,
    stats: EncryptionStats,
}

#[derive(Default)]
struct Pair {
    /// The sessions that both nodes are known to have, oldest first.
    established: VecDeque<Session>,
    /// The sessions for which this node has sent a response but has not received data, oldest
    /// first.
    unconfirmed: VecDeque<Unconfirmed>,
    /// The time at which this node last started a handshake.
    last_initiated: Option<Instant>,
}

struct Session {
    id: SessionId,
    cipher: StatelessTransportState,
    next_nonce: u64,
    window: ReplayWindow,
}

/// A responder's session and its handshake messages. A retransmitted initiation gets the same
/// response.
struct Unconfirmed {
    session: Session,
    initiation: HandshakeMessage,
    response: HandshakeMessage,
}

/// An initiator's handshake that is waiting for a response.
struct Handshake {
    state: HandshakeState,
    initiation: HandshakeMessage,
    started_at: Instant,
    sent_at: Instant,
    /// The plaintext datagrams to send once there is a session.
    queue: Vec<Vec<u8>>,
}

/// The outcome of an inbound datagram. [`EncryptionStats`] describes the variants.
enum Outcome {
    Decrypted(NodeId, Vec<u8>),
    Handshake,
    Malformed,
    BadTag,
    UnknownSession,
    Replayed,
}

impl Sessions {
    /// Creates the state of a process that has no session yet.
    #[must_use]
    pub fn new(cluster: String, keys: StaticKeys) -> Sessions {
        Sessions {
            cluster,
            keys,
            pairs: BTreeMap::new(),
            handshakes: BTreeMap::new(),
            outbound: Vec::new(),
            stats: EncryptionStats::default(),
        }
    }

    pub(crate) const fn stats(&self) -> &EncryptionStats {
        &self.stats
    }

    /// Returns whether any datagram is waiting for a handshake.
    pub(crate) fn has_queued_datagrams(&self) -> bool {
        self.handshakes.values().any(|handshake| !handshake.queue.is_empty())
    }

    /// Encrypts a datagram for [`Sessions::poll`], or queues it until there is a session.
    ///
    /// # Errors
    /// Fails if a handshake cannot start, because a key is missing or the operating system's random
    /// number generator is unavailable.
    pub fn send(
        &mut self,
        local: NodeId,
        peer: NodeId,
        plaintext: &[u8],
        now: Instant,
    ) -> io::Result<()> {
        let pair = self.pairs.entry((local, peer)).or_default();
        if let Some(session) = pair.established.back_mut() {
            self.outbound.push((local, peer, session.encrypt(local, plaintext)));
            return Ok(());
        }
        let queue = &mut self.initiate(local, peer, now)?.queue;
        if queue.len() < QUEUE_MAX {
            queue.push(plaintext.to_vec());
        } else {
            self.stats.no_session += 1;
        }
        Ok(())
    }

    /// Retransmits or abandons the handshakes that are due, and returns all datagrams that are
    /// ready to be sent.
    pub fn poll(&mut self, now: Instant) -> Vec<Outbound> {
        self.handshakes.retain(|&(local, peer), handshake| {
            if now >= handshake.started_at + HANDSHAKE_TIMEOUT {
                self.stats.no_session += handshake.queue.len() as u64;
                return false;
            }
            if now >= handshake.sent_at + RETRANSMISSION_INTERVAL {
                handshake.sent_at = now;
                self.stats.repeated_initiations += 1;
                self.outbound.push((
                    local,
                    peer,
                    datagram(INITIATION, local, &handshake.initiation),
                ));
            }
            true
        });
        std::mem::take(&mut self.outbound)
    }

    /// Processes a datagram that `local` received. Returns its authenticated sender and its
    /// plaintext, if it has any.
    ///
    /// # Errors
    /// Fails like [`Sessions::send`], and never because of the datagram's contents.
    pub fn receive(
        &mut self,
        local: NodeId,
        bytes: &[u8],
        now: Instant,
    ) -> io::Result<Option<(NodeId, Vec<u8>)>> {
        let header = parse_header(bytes)
            .filter(|(_, peer, _)| *peer != local && self.keys.public(*peer).is_some());
        let outcome = match header {
            Some((DATA, peer, body)) => self.on_data(local, peer, body, now)?,
            Some((kind, peer, body)) => match (kind, body.try_into()) {
                (INITIATION, Ok(message)) => self.on_initiation(local, peer, message)?,
                (RESPONSE, Ok(message)) => self.on_response(local, peer, message),
                _ => Outcome::Malformed,
            },
            None => Outcome::Malformed,
        };
        self.stats.datagrams += 1;
        match outcome {
            Outcome::Decrypted(peer, plaintext) => {
                self.stats.decrypted += 1;
                return Ok(Some((peer, plaintext)));
            }
            Outcome::Handshake => self.stats.handshake += 1,
            Outcome::Malformed => self.stats.malformed += 1,
            Outcome::BadTag => self.stats.bad_tag += 1,
            Outcome::UnknownSession => self.stats.unknown_session += 1,
            Outcome::Replayed => self.stats.replayed += 1,
        }
        Ok(None)
    }

    /// Returns the handshake with `peer`, and starts one if none is in progress.
    fn initiate(
        &mut self,
        local: NodeId,
        peer: NodeId,
        now: Instant,
    ) -> io::Result<&mut Handshake> {
        let handshake = match self.handshakes.remove(&(local, peer)) {
            Some(handshake) => handshake,
            None => {
                let mut state = self.new_handshake_state(local, peer, true)?;
                let initiation = write_handshake_message(&mut state)?;
                self.outbound.push((local, peer, datagram(INITIATION, local, &initiation)));
                self.pairs.entry((local, peer)).or_default().last_initiated = Some(now);
                Handshake { state, initiation, started_at: now, sent_at: now, queue: Vec::new() }
            }
        };
        Ok(self.handshakes.entry((local, peer)).or_insert(handshake))
    }

    fn new_handshake_state(
        &self,
        local: NodeId,
        peer: NodeId,
        is_initiator: bool,
    ) -> io::Result<HandshakeState> {
        let (Some(secret), Some(public)) = (self.keys.secret(local), self.keys.public(peer)) else {
            return Err(io::Error::other(format!("no keys for the link from {local} to {peer}")));
        };
        // The prologue binds the session to the format version, the cluster and the roles of the
        // two nodes.
        let roles = if is_initiator { (local, peer) } else { (peer, local) };
        let prologue = encode(&(PREFIX, &self.cluster, roles));
        let build = || {
            let builder = Builder::new(NOISE_PROTOCOL.parse()?)
                .prologue(&prologue)?
                .local_private_key(secret)?
                .remote_public_key(public)?;
            if is_initiator { builder.build_initiator() } else { builder.build_responder() }
        };
        build().map_err(noise_error)
    }

    fn on_initiation(
        &mut self,
        local: NodeId,
        peer: NodeId,
        initiation: HandshakeMessage,
    ) -> io::Result<Outcome> {
        let pair = self.pairs.get(&(local, peer));
        let known =
            pair.and_then(|pair| pair.unconfirmed.iter().find(|it| it.initiation == initiation));
        let response = if let Some(known) = known {
            known.response
        } else {
            let mut state = self.new_handshake_state(local, peer, false)?;
            if state.read_message(&initiation, &mut []).is_err() {
                return Ok(Outcome::BadTag);
            }
            let response = write_handshake_message(&mut state)?;
            let session = Session::new(state);
            let pair = self.pairs.entry((local, peer)).or_default();
            push_evicting(&mut pair.unconfirmed, Unconfirmed { session, initiation, response });
            response
        };
        self.outbound.push((local, peer, datagram(RESPONSE, local, &response)));
        Ok(Outcome::Handshake)
    }

    fn on_response(&mut self, local: NodeId, peer: NodeId, response: HandshakeMessage) -> Outcome {
        let Some(mut handshake) = self.handshakes.remove(&(local, peer)) else {
            return Outcome::UnknownSession;
        };
        // A failed read does not advance the handshake, so the genuine response can still complete
        // it.
        if handshake.state.read_message(&response, &mut []).is_err() {
            self.handshakes.insert((local, peer), handshake);
            return Outcome::BadTag;
        }
        if handshake.queue.is_empty() {
            // An empty datagram confirms the session.
            handshake.queue.push(Vec::new());
        }
        self.establish(local, peer, Session::new(handshake.state), &handshake.queue);
        Outcome::Handshake
    }

    fn on_data(
        &mut self,
        local: NodeId,
        peer: NodeId,
        body: &[u8],
        now: Instant,
    ) -> io::Result<Outcome> {
        let Some((id, nonce, ciphertext)) = parse_data(body) else {
            return Ok(Outcome::Malformed);
        };
        let pair = self.pairs.entry((local, peer)).or_default();
        let unconfirmed = pair.unconfirmed.iter_mut().map(|it| &mut it.session);
        let Some(session) = pair.established.iter_mut().chain(unconfirmed).find(|it| it.id == id)
        else {
            // This node has restarted or evicted the session. The datagram may also be forged, so
            // the existing sessions stay in use and the rate of handshakes is limited.
            if pair.last_initiated.is_none_or(|at| now >= at + RETRANSMISSION_INTERVAL) {
                self.initiate(local, peer, now)?;
            }
            return Ok(Outcome::UnknownSession);
        };
        let mut plaintext = vec![0; ciphertext.len() - TAG_LEN];
        if session.cipher.read_message(nonce, ciphertext, &mut plaintext).is_err() {
            return Ok(Outcome::BadTag);
        }
        // Only an authenticated nonce may move the window.
        if !session.window.insert(nonce) {
            return Ok(Outcome::Replayed);
        }
        let index = pair.unconfirmed.iter().position(|it| it.session.id == id);
        if let Some(confirmed) = index.and_then(|index| pair.unconfirmed.remove(index)) {
            // This node's own handshake continues, because the peer may already have responded to
            // it.
            let handshake = self.handshakes.get_mut(&(local, peer));
            let queue = handshake.map(|it| std::mem::take(&mut it.queue));
            self.establish(local, peer, confirmed.session, &queue.unwrap_or_default());
        }
        Ok(if plaintext.is_empty() {
            Outcome::Handshake
        } else {
            Outcome::Decrypted(peer, plaintext)
        })
    }

    /// Makes `session` the one that `local` sends with, and sends the queued datagrams.
    fn establish(&mut self, local: NodeId, peer: NodeId, mut session: Session, queue: &[Vec<u8>]) {
        for plaintext in queue {
            self.outbound.push((local, peer, session.encrypt(local, plaintext)));
        }
        push_evicting(&mut self.pairs.entry((local, peer)).or_default().established, session);
        self.stats.sessions += 1;
    }
}

impl Session {
    /// Creates the session of a finished handshake.
    fn new(state: HandshakeState) -> Session {
        let id = state.get_handshake_hash().first_chunk();
        Session {
            id: *id.expect("a SHA-256 hash should have 32 bytes"),
            cipher: state
                .into_stateless_transport_mode()
                .expect("the handshake should be finished"),
            next_nonce: 0,
            window: ReplayWindow::default(),
        }
    }

    /// Returns a data datagram with the next nonce.
    fn encrypt(&mut self, local: NodeId, plaintext: &[u8]) -> Vec<u8> {
        let nonce = self.next_nonce;
        let mut bytes = datagram(DATA, local, &self.id);
        bytes.extend(nonce.to_le_bytes());
        bytes.resize(plaintext.len() + OVERHEAD, 0);
        self.cipher
            .write_message(nonce, plaintext, &mut bytes[OVERHEAD - TAG_LEN..])
            .expect("a session should send fewer than 2^64 datagrams");
        self.next_nonce += 1;
        bytes
    }
}

fn push_evicting<T>(sessions: &mut VecDeque<T>, session: T) {
    if sessions.len() == SESSIONS_MAX {
        sessions.pop_front();
    }
    sessions.push_back(session);
}

/// Returns the next handshake message, which has a new ephemeral key.
fn write_handshake_message(state: &mut HandshakeState) -> io::Result<HandshakeMessage> {
    let mut message = [0; HANDSHAKE_LEN];
    state.write_message(&[], &mut message).map_err(noise_error)?;
    Ok(message)
}

fn noise_error(error: snow::Error) -> io::Error {
    io::Error::other(format!("cannot start an encrypted session: {error}"))
}

fn datagram(kind: u8, from: NodeId, body: &[u8]) -> Vec<u8> {
    [&PREFIX[..], &[kind], &from.0.to_le_bytes(), body].concat()
}

/// Returns the kind, the claimed sender and the body of a datagram.
fn parse_header(bytes: &[u8]) -> Option<(u8, NodeId, &[u8])> {
    let (kind, rest) = bytes.strip_prefix(&PREFIX)?.split_first()?;
    let (from, body) = rest.split_first_chunk()?;
    (bytes.len() <= DATAGRAM_MAX).then_some((*kind, NodeId(u32::from_le_bytes(*from)), body))
}

/// Returns the session id, the nonce and the ciphertext in the body of a data datagram.
fn parse_data(body: &[u8]) -> Option<(SessionId, u64, &[u8])> {
    let (id, rest) = body.split_first_chunk()?;
    let (nonce, ciphertext) = rest.split_first_chunk()?;
    (ciphertext.len() >= TAG_LEN).then_some((*id, u64::from_le_bytes(*nonce), ciphertext))
}
