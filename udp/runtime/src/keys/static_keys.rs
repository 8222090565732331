//! The long-term keys of encrypted links.

use std::fmt;

use kernel::id::NodeId;
use serde::{Deserialize, Serialize};
use zeroize::Zeroize;

use super::{KeyError, PublicKey, SecretKey};

/// The Noise static keys of one process: the secret keys of its nodes and the public keys of all
/// nodes.
///
/// The serialized form contains the secret keys. It exists to pass a key to a child process through
/// a pipe.
#[derive(Clone, Serialize, Deserialize)]
pub struct StaticKeys {
    secret: Vec<(NodeId, [u8; 32])>,
    public: Vec<(NodeId, [u8; 32])>,
}

impl StaticKeys {
    /// Returns the keys of a process that runs only `owner`. Validate them with
    /// [`SecretKey::derive_keyring`].
    #[must_use]
    pub fn new(owner: NodeId, secret: &SecretKey, public: &[(NodeId, PublicKey)]) -> StaticKeys {
        StaticKeys {
            secret: vec![(owner, secret.0.to_bytes())],
            public: public.iter().map(|(node, key)| (*node, key.0)).collect(),
        }
    }

    /// Generates the keys of a whole cluster from the operating system's random number generator.
    ///
    /// # Errors
    /// Fails if the random number generator is unavailable.
    pub fn generate(nodes: u32) -> Result<StaticKeys, KeyError> {
        let mut keys = StaticKeys {
            // Growing the vector would leave copies of the keys in freed memory.
            secret: Vec::with_capacity(nodes as usize),
            public: Vec::new(),
        };
        for node in (0..nodes).map(NodeId) {
            let secret = SecretKey::generate()?;
            keys.secret.push((node, secret.0.to_bytes()));
            keys.public.push((node, secret.public_key().0));
        }
        Ok(keys)
    }

    /// Returns these keys without the secret keys of other nodes.
    #[must_use]
    pub fn for_node(&self, node: NodeId) -> StaticKeys {
        StaticKeys {
            secret: self.secret(node).map(|key| (node, *key)).into_iter().collect(),
            public: self.public.clone(),
        }
    }

    pub(crate) fn secret(&self, node: NodeId) -> Option<&[u8; 32]> {
        find(&self.secret, node)
    }

    pub(crate) fn public(&self, node: NodeId) -> Option<&[u8; 32]> {
        find(&self.public, node)
    }
}

fn find(keys: &[(NodeId, [u8; 32])], node: NodeId) -> Option<&[u8; 32]> {
    keys.iter().find_map(|(owner, key)| (*owner == node).then_some(key))
}

impl Drop for StaticKeys {
    fn drop(&mut self) {
        self.secret.iter_mut().for_each(|(_, key)| key.zeroize());
    }
}

/// Omits all keys, so that they never appear in logs.
impl fmt::Debug for StaticKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StaticKeys(..)")
    }
}
