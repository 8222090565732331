//! Loads the key of a node that is started by hand.

use std::path::Path;

use kernel::id::NodeId;
use udp::keys::{SecretKey, StaticKeys};
use udp::peers::Peers;

/// Returns the session keys of `node`, or `None` if the cluster has no keys.
///
/// # Errors
/// Fails if the peers have keys but no file is given, or if the file is unreadable or belongs to
/// another node.
pub fn load_keys(
    node: NodeId,
    file: Option<&Path>,
    peers: &Peers,
) -> Result<Option<StaticKeys>, String> {
    let public = peers.keys().unwrap_or_default();
    let Some(file) = file else {
        return if public.is_empty() {
            Ok(None)
        } else {
            Err("the peers have public keys: specify this node's secret key, with --key FILE"
                .to_owned())
        };
    };
    let secret = SecretKey::read(file).map_err(|error| error.to_string())?;
    match public.iter().find(|(_, key)| *key == secret.public_key()) {
        Some((owner, _)) if *owner == node => (),
        Some((owner, _)) => {
            return Err(format!("--key belongs to {owner}, but this node is {node}"));
        }
        None => {
            let file = file.display();
            let fingerprint = secret.fingerprint();
            return Err(format!(
                "{file}: the peers file has no node with this key ({fingerprint})"
            ));
        }
    }
    // The derivation rejects weak public keys.
    secret.derive_keyring(peers.cluster(), node, &public).map_err(|error| error.to_string())?;
    Ok(Some(StaticKeys::new(node, &secret, &public)))
}
