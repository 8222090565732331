//! The secret keys of authenticated links.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use kernel::prelude::*;
use kernel::random::{DrawKey, Purpose};

/// The keys that one process shares with its peers. A keyring gives no access to the keys of other
/// pairs.
///
/// In a simulation, the keys are keyed draws from the seed, and the driver acts as a trusted
/// dealer. This is sufficient because the simulated adversary uses only the keys that the driver
/// gives it. On a real network, the keys are pre-shared with each peer.
#[derive(Clone, PartialEq, Eq)]
pub struct Keyring {
    owner: NodeId,
    keys: KeySource,
}

#[derive(Clone, PartialEq, Eq)]
enum KeySource {
    Derived(DrawKey),
    /// Pre-shared keys, sorted by peer.
    PreShared(Arc<[(NodeId, PairKeys)]>),
}

/// The keys that a process shares with one peer. Using one key per direction prevents reflection
/// attacks.
#[derive(Clone, PartialEq, Eq)]
pub struct PairKeys {
    /// The key that authenticates messages to the peer.
    pub sending: [u8; 32],
    /// The key that verifies messages from the peer.
    pub receiving: [u8; 32],
}

/// Omits the secret keys.
impl fmt::Debug for PairKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PairKeys(..)")
    }
}

impl Keyring {
    /// Derives the keyring of `owner` from a simulation seed.
    #[must_use]
    pub fn from_seed(seed: u64, owner: NodeId) -> Keyring {
        Keyring::all_from_seed(seed)(owner)
    }

    /// Returns a function from an owner to its keyring. This is faster than calling
    /// [`Keyring::from_seed`] for each owner.
    pub fn all_from_seed(seed: u64) -> impl Fn(NodeId) -> Keyring {
        let key = DrawKey::new(seed, Purpose::LinkKey);
        move |owner| Keyring { owner, keys: KeySource::Derived(key) }
    }

    /// Creates the keyring of `owner` from pre-shared keys. Messages to or from unlisted processes
    /// are dropped. To send messages to itself, the owner needs an entry for itself with two equal
    /// keys.
    ///
    /// # Panics
    /// Panics if a peer is listed twice.
    #[must_use]
    pub fn from_keys(owner: NodeId, keys: impl IntoIterator<Item = (NodeId, PairKeys)>) -> Keyring {
        let mut keys: Vec<_> = keys.into_iter().collect();
        keys.sort_by_key(|(peer, _)| *peer);
        for pair in keys.windows(2) {
            assert!(pair[0].0 != pair[1].0, "duplicate keys for peer {}", pair[0].0);
        }
        Keyring { owner, keys: KeySource::PreShared(keys.into()) }
    }

    /// Returns the node that holds these keys.
    #[must_use]
    pub const fn owner(&self) -> NodeId {
        self.owner
    }

    /// Returns the key for messages from the owner to `to`, or `None` for an unknown peer.
    #[must_use]
    pub fn sending_key(&self, to: NodeId) -> Option<[u8; 32]> {
        match &self.keys {
            KeySource::Derived(master) => Some(derive_pair_key(master, self.owner, to)),
            KeySource::PreShared(keys) => keys_for_peer(keys, to).map(|keys| keys.sending),
        }
    }

    /// Returns the key for messages from `from` to the owner, or `None` for an unknown peer.
    #[must_use]
    pub fn receiving_key(&self, from: NodeId) -> Option<[u8; 32]> {
        match &self.keys {
            KeySource::Derived(master) => Some(derive_pair_key(master, from, self.owner)),
            KeySource::PreShared(keys) => keys_for_peer(keys, from).map(|keys| keys.receiving),
        }
    }
}

fn keys_for_peer(keys: &[(NodeId, PairKeys)], peer: NodeId) -> Option<&PairKeys> {
    let index = keys.binary_search_by_key(&peer, |(peer, _)| *peer).ok()?;
    Some(&keys[index].1)
}

/// Derives the key for messages from `from` to `to`.
fn derive_pair_key(master: &DrawKey, from: NodeId, to: NodeId) -> [u8; 32] {
    let draws = master.at(u64::from(from.0), u64::from(to.0));
    let mut key = [0; 32];
    for (lane, bytes) in (0..).zip(key.as_chunks_mut().0) {
        *bytes = draws.word(lane).to_le_bytes();
    }
    key
}

/// Omits the secret keys.
impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keyring({}, ..)", self.owner)
    }
}

/// Hashes only the owner, so the hash reveals nothing about the secret keys.
impl Hash for Keyring {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.owner.hash(state);
    }
}
