//! Datagram tags, which detect corruption and separate clusters.

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

/// Length of a tag in bytes.
pub const TAG_LEN: usize = 16;

/// The first 128 bits of an HMAC-SHA-256.
pub type Tag = [u8; TAG_LEN];

/// Domain separation label for hashing the cluster name. The number is the format version.
const LABEL: &[u8] = b"stormglass datagram 1";

/// The key with which a process tags and verifies the datagrams of a cluster.
///
/// The key is derived from the cluster name, which is public. A valid tag rules out corruption and
/// other clusters. Only [sessions](crate::encryption) rule out forgery and replay.
#[derive(Clone, Debug)]
pub struct Cluster(Hmac<Sha256>);

impl Cluster {
    /// Returns the cluster with this name.
    #[must_use]
    pub fn new(name: &str) -> Cluster {
        Cluster(new_hmac(&new_hmac(LABEL).chain_update(name).finalize().into_bytes()))
    }

    /// Returns the tag of `bytes`.
    #[must_use]
    pub fn tag(&self, bytes: &[u8]) -> Tag {
        let mac = self.0.clone().chain_update(bytes).finalize().into_bytes();
        std::array::from_fn(|index| mac[index])
    }

    /// Returns a datagram without its tag, or `None` if the tag is invalid.
    #[must_use]
    pub fn verify<'a>(&self, datagram: &'a [u8]) -> Option<&'a [u8]> {
        let (bytes, tag) = datagram.split_last_chunk()?;
        (self.tag(bytes) == *tag).then_some(bytes)
    }
}

fn new_hmac(key: &[u8]) -> Hmac<Sha256> {
    Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length")
}
