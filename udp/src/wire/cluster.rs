//! Datagram tags, which detect corruption, separate clusters and, with keys, authenticate the sender.

use core::fmt;

use hmac::{Hmac, Mac};
use sha2::Sha256;
use sim_core::kernel::id::NodeId;
use spec::link::Keyring;

/// Length of a tag in bytes.
pub const TAG_LEN: usize = 16;

/// The first 128 bits of an HMAC-SHA-256.
pub type Tag = [u8; TAG_LEN];

/// Domain separation label for hashing the cluster name. The number is the format version.
const LABEL: &[u8] = b"stormglass datagram 1";

/// The keys with which one process tags and verifies the datagrams of a cluster.
///
/// Without a keyring, the key is derived from the cluster name, which is public. A valid tag then rules out corruption and
/// other clusters, but not forgery. With a keyring, each direction between two nodes has a secret key, and a valid tag
/// proves that a member sent the datagram to this node. Neither mode detects a replayed datagram.
#[derive(Clone)]
pub struct Cluster {
    public_mac: Hmac<Sha256>,
    keys: Option<Keyring>,
}

impl Cluster {
    /// Returns the cluster with this name, without authentication.
    #[must_use]
    pub fn new(name: &str) -> Cluster {
        let mut kdf = new_hmac(LABEL);
        kdf.update(name.as_bytes());
        let key = kdf.finalize().into_bytes();
        Cluster {
            public_mac: new_hmac(&key),
            keys: None,
        }
    }

    /// Enables authentication. All datagrams are then signed as the node that owns `keys`, whose id must be below
    /// 65,535.
    #[must_use]
    pub fn with_keys(mut self, keys: Keyring) -> Cluster {
        self.keys = Some(keys);
        self
    }

    /// Returns whether datagrams are authenticated. Each datagram then has a single receiver.
    #[must_use]
    pub const fn is_authenticated(&self) -> bool {
        self.keys.is_some()
    }

    /// Returns the signer field of the header. This is the id of the keyring's owner plus one, or zero if datagrams are
    /// not authenticated.
    #[must_use]
    pub fn signer(&self) -> [u8; 2] {
        let id = |keys: &Keyring| u16::try_from(keys.owner().0).ok()?.checked_add(1);
        self.keys.as_ref().and_then(id).unwrap_or(0).to_le_bytes()
    }

    /// Returns the tag of `bytes` for the receiver `to`, or `None` if there is no key for that receiver.
    #[must_use]
    pub fn tag(&self, bytes: &[u8], to: NodeId) -> Option<Tag> {
        let mac = self.mac(bytes, |keys| keys.sending_key(to))?;
        mac.finalize().into_bytes().first_chunk().copied()
    }

    /// Verifies the tag of `bytes` in constant time. `signer` is the signer field from the datagram header.
    #[must_use]
    pub fn verify(&self, bytes: &[u8], signer: [u8; 2], tag: &Tag) -> bool {
        let from = u16::from_le_bytes(signer).checked_sub(1);
        self.mac(bytes, |keys| keys.receiving_key(NodeId(from?.into())))
            .is_some_and(|mac| mac.verify_truncated_left(tag).is_ok())
    }

    fn mac(
        &self,
        bytes: &[u8],
        key: impl FnOnce(&Keyring) -> Option<[u8; 32]>,
    ) -> Option<Hmac<Sha256>> {
        let mac = match &self.keys {
            // Authenticated links use the same keys, so add `LABEL` to keep datagram tags distinct from theirs.
            Some(keys) => new_hmac(&key(keys)?).chain_update(LABEL),
            None => self.public_mac.clone(),
        };
        Some(mac.chain_update(bytes))
    }
}

/// Omits all keys, including public ones, so that they never appear in logs.
impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Cluster")
    }
}

fn new_hmac(key: &[u8]) -> Hmac<Sha256> {
    <Hmac<Sha256> as Mac>::new_from_slice(key).expect("HMAC takes keys of any length")
}
