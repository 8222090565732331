//! Generation, storage and derivation of process keys.
//!
//! Each process has one X25519 secret key in its own file and knows the public keys of all
//! processes. Two processes derive one key per direction without exchanging messages. They compute
//! a Diffie–Hellman shared secret (RFC 7748) and pass it to HKDF-SHA-256 (RFC 5869). The salt is
//! the cluster name, and the info consists of a label, the sender and the receiver. A secret key
//! allows its holder to authenticate as that process only.
//!
//! The same X25519 keys are the static keys of [encrypted sessions](crate::encryption).

mod error;
mod file;
mod static_keys;

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use base16ct::{lower, mixed};
use engine::trace::UnreadableFormat;
use hkdf::Hkdf;
use kernel::id::NodeId;
use kernel::wire::encode;
use links::{Keyring, PairKeys};
use rand::TryRng;
use rand::rngs::SysRng;
use sha2::{Digest, Sha256};
use x25519_dalek::StaticSecret;
use zeroize::Zeroizing;

pub use error::KeyError;
pub use static_keys::StaticKeys;

/// The secret key of one process. It is zeroized when dropped.
pub struct SecretKey(StaticSecret);

/// The public key of a [`SecretKey`], displayed as 64 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
#[display("{}", lower::encode_string(_0))]
pub struct PublicKey([u8; 32]);

/// Domain separation label, so that no other use of a secret key derives the same keys.
const LABEL: &str = "stormglass link 1";

impl SecretKey {
    /// Generates a secret key from the operating system's random number generator.
    ///
    /// # Errors
    /// Fails if the random number generator is unavailable.
    pub fn generate() -> Result<SecretKey, KeyError> {
        let mut bytes = Zeroizing::new([0; 32]);
        let result = SysRng.try_fill_bytes(bytes.as_mut());
        result.map_err(|error| KeyError::Random { message: error.to_string() })?;
        Ok(SecretKey(StaticSecret::from(*bytes)))
    }

    /// Reads a secret key from a file that only its owner can access.
    ///
    /// # Errors
    /// Fails if the file is unreadable, accessible to other users, a symbolic link, or not a key
    /// file.
    pub fn read(path: &Path) -> Result<SecretKey, KeyError> {
        let text = file::read(path)?;
        let malformed = || KeyError::Malformed { path: path.to_owned() };
        if let Some(format) = UnreadableFormat::of_marker("key", &text, file::PREFIX, 1) {
            return Err(KeyError::Format { path: path.to_owned(), format });
        }
        let line = text.strip_prefix(file::HEADER).ok_or_else(malformed)?;
        let line = line.strip_suffix(b"\n").unwrap_or(line);
        let mut bytes = Zeroizing::new([0; 32]);
        match mixed::decode(line, bytes.as_mut()) {
            Ok(decoded) if decoded.len() == 32 => Ok(SecretKey(StaticSecret::from(*bytes))),
            _ => Err(malformed()),
        }
    }

    /// Returns the corresponding public key.
    #[must_use]
    pub fn public_key(&self) -> PublicKey {
        PublicKey(x25519_dalek::PublicKey::from(&self.0).to_bytes())
    }

    /// Returns the public key's fingerprint, which identifies this key in a recording.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        self.public_key().fingerprint()
    }

    /// Derives the pairwise keys between `owner` and every process of the cluster, including
    /// `owner`.
    ///
    /// # Errors
    /// Fails if the public key listed for `owner` does not match this secret key, or if any public
    /// key is a low-order point, which makes the shared secret predictable.
    ///
    /// # Panics
    /// Panics if a process is listed twice.
    pub fn derive_keyring(
        &self,
        cluster: &str,
        owner: NodeId,
        public_keys: &[(NodeId, PublicKey)],
    ) -> Result<Keyring, KeyError> {
        let own_key = self.public_key();
        let listed = public_keys.iter().find(|(node, _)| *node == owner);
        if listed.is_none_or(|(_, key)| *key != own_key) {
            return Err(KeyError::Mismatch { node: owner, fingerprint: own_key.fingerprint() });
        }
        let mut keys = Vec::with_capacity(public_keys.len());
        for (peer, key) in public_keys {
            let shared = self.0.diffie_hellman(&x25519_dalek::PublicKey::from(key.0));
            if !shared.was_contributory() {
                return Err(KeyError::Weak { node: *peer });
            }
            let hkdf = Hkdf::<Sha256>::new(Some(cluster.as_bytes()), shared.as_bytes());
            let pair = PairKeys {
                sending: derive_key(&hkdf, owner, *peer),
                receiving: derive_key(&hkdf, *peer, owner),
            };
            keys.push((*peer, pair));
        }
        Ok(Keyring::from_keys(owner, keys))
    }
}

/// Derives the key for messages from `from` to `to`.
fn derive_key(hkdf: &Hkdf<Sha256>, from: NodeId, to: NodeId) -> [u8; 32] {
    let mut key = [0; 32];
    hkdf.expand(&encode(&(LABEL, from, to)), &mut key)
        .expect("32 bytes should be a valid HKDF output length");
    key
}

/// Prints only the fingerprint, never the secret key.
impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretKey({}, ..)", self.fingerprint())
    }
}

impl PublicKey {
    /// Returns the first 64 bits of the key's SHA-256 hash in hexadecimal, which is short enough to
    /// compare by eye.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        lower::encode_string(&Sha256::digest(self.0)[..8])
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PublicKey({self})")
    }
}

/// The error returned when a string is not a valid public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a public key must be 64 hexadecimal digits, as printed by keygen")]
pub struct ParsePublicKeyError;

impl FromStr for PublicKey {
    type Err = ParsePublicKeyError;

    fn from_str(text: &str) -> Result<PublicKey, ParsePublicKeyError> {
        let mut bytes = [0; 32];
        let len = mixed::decode(text, &mut bytes).map_or(0, <[u8]>::len);
        // X25519 ignores the top bit. Reject keys that have this bit set, so that each key has only
        // one encoding.
        if len == 32 && bytes[31] < 0x80 { Ok(PublicKey(bytes)) } else { Err(ParsePublicKeyError) }
    }
}

/// Returns the path of a process's key file in the directory passed to [`generate`].
#[must_use]
pub fn path(directory: &Path, node: NodeId) -> PathBuf {
    directory.join(format!("node-{}.key", node.0))
}

/// Generates a secret key for each process, writes it to a file that only its owner can read, and
/// returns the public keys.
///
/// Creates the directory if necessary. On failure, removes all files that it created.
///
/// # Errors
/// Fails if a key file already exists or cannot be written.
pub fn generate(directory: &Path, nodes: &[NodeId]) -> Result<Vec<(NodeId, PublicKey)>, KeyError> {
    file::create_directory(directory)?;
    let mut created = file::CreatedFiles::default();
    let mut keys = Vec::with_capacity(nodes.len());
    for node in nodes {
        let secret = SecretKey::generate()?;
        let bytes = Zeroizing::new(secret.0.to_bytes());
        let text = Zeroizing::new(lower::encode_string(bytes.as_ref()));
        created.write(path(directory, *node), &text)?;
        keys.push((*node, secret.public_key()));
    }
    file::sync(directory)?;
    created.keep();
    Ok(keys)
}

#[cfg(test)]
mod tests;
