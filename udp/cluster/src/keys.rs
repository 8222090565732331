//! Key selection for runs and replays. Keys come from files if any are given, and are otherwise derived from the seed.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use scenarios::format::Scenario;
use scenarios::run::{Keys, keys_from_seed};
use sim_core::kernel::id::NodeId;
use spec::link::Keyring;
use udp::keys::{PublicKey, SecretKey, StaticKeys};
use udp::peers::Peers;
use udp::recording::Header;

/// The keys of the nodes, with the fingerprints of those loaded from files.
pub struct NodeKeys {
    /// The lookup function for each node's keyring.
    pub keys: Keys,
    /// The owner and fingerprint of each secret key loaded from a file.
    pub fingerprints: Vec<(NodeId, String)>,
    /// The keys for encrypted links, from the first key file. They are never derived from the seed.
    pub static_keys: Option<StaticKeys>,
}

/// An error from selecting the keys of a run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeysError {
    /// The peers have public keys, but no secret key was given.
    #[error("the peers have public keys: specify this node's secret key")]
    NoSecretKey,
    /// The run used the secret key with this fingerprint, but that key was not given.
    #[error("this run used the key {1} of {0}")]
    Missing(NodeId, String),
    /// A file is unreadable or does not match the peers. Holds the error message.
    #[error("{0}")]
    InvalidFile(String),
}

fn invalid_file(error: impl fmt::Display) -> KeysError {
    KeysError::InvalidFile(error.to_string())
}

/// Loads the keys of a run from secret key files, or derives them from the seed if there are no files.
///
/// # Errors
/// Fails if the peers have keys but no file is given, or if a file is unreadable or matches no peer.
pub fn keys_from_files(
    scenario: &Scenario,
    files: &[PathBuf],
    peers: Option<&Peers>,
) -> Result<NodeKeys, KeysError> {
    let seed = keys_from_seed(scenario.seed);
    let public: Vec<(NodeId, PublicKey)> = peers.and_then(Peers::keys).unwrap_or_default();
    if files.is_empty() {
        return if public.is_empty() {
            Ok(NodeKeys {
                keys: seed,
                fingerprints: Vec::new(),
                static_keys: None,
            })
        } else {
            Err(KeysError::NoSecretKey)
        };
    }
    let cluster = peers.map_or("", Peers::cluster);
    let mut keyrings: BTreeMap<NodeId, Keyring> = BTreeMap::new();
    let mut fingerprints = Vec::new();
    let mut static_keys = None;
    for file in files {
        let secret = SecretKey::read(file).map_err(invalid_file)?;
        let entry = public.iter().find(|(_, key)| *key == secret.public_key());
        let Some((owner, _)) = entry else {
            return Err(invalid_file(format_args!(
                "{}: the peers file has no node with this key ({})",
                file.display(),
                secret.fingerprint()
            )));
        };
        let keyring = secret.derive_keyring(cluster, *owner, &public);
        keyrings.insert(*owner, keyring.map_err(invalid_file)?);
        fingerprints.push((*owner, secret.fingerprint()));
        static_keys.get_or_insert_with(|| StaticKeys::new(*owner, &secret, &public));
    }
    // Only local nodes have key files. The lookup falls back to seed-derived keys for remote nodes, which load their
    // real keys themselves.
    let keys: Keys =
        Rc::new(move |node| keyrings.get(&node).cloned().unwrap_or_else(|| seed(node)));
    Ok(NodeKeys {
        keys,
        fingerprints,
        static_keys,
    })
}

/// Loads the keys for replaying a recording. `files` must contain every key that the header lists.
///
/// # Errors
/// Fails if a listed key is missing or a file cannot be read.
pub fn keys_for_recording(
    scenario: &Scenario,
    files: &[PathBuf],
    peers: Option<&Path>,
    header: &Header,
) -> Result<Keys, KeysError> {
    if header.keys.is_empty() {
        return Ok(keys_from_seed(scenario.seed));
    }
    let peers = peers.map(Peers::read).transpose().map_err(invalid_file)?;
    // Ignore the peers if there are no key files, so that the error names the missing key.
    let peers = peers.as_ref().filter(|_| !files.is_empty());
    let NodeKeys {
        keys, fingerprints, ..
    } = keys_from_files(scenario, files, peers)?;
    match header
        .keys
        .iter()
        .find(|required| !fingerprints.contains(required))
    {
        Some((node, name)) => Err(KeysError::Missing(*node, name.clone())),
        None => Ok(keys),
    }
}
