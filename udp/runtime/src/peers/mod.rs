//! The peers file, which lists the addresses and public keys of a cluster. Every process reads it.
//!
//! ```
//! let text = r#"(
//!     cluster: "demo",
//!     peers: [
//!         (id: 0, address: "10.0.0.1:4000"),
//!         (id: 1, address: "db1.example.com:4000"),
//!         (id: 2),
//!     ],
//! )"#;
//! let peers = stormglass::udp::Peers::parse(text, "peers.ron".as_ref()).unwrap();
//! assert_eq!(peers.nodes(), 3);
//! ```

mod address;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use kernel::id::NodeId;
use ron::extensions::Extensions;
use serde::Deserialize;

use crate::keys::{ParsePublicKeyError, PublicKey};
use crate::text;

pub use address::Address;

/// The processes of a cluster. Their ids are `0..n`, their addresses belong to one address family,
/// and either all or none of them have keys. A process without an address is an *empty slot*.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peers {
    cluster: String,
    multicast: Option<SocketAddr>,
    /// All processes, indexed by node id.
    slots: Vec<Slot>,
    /// The slots that have an IP address.
    peers: Vec<Peer>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Slot {
    id: NodeId,
    address: Option<Address>,
    key: Option<PublicKey>,
}

/// One process of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The node id.
    pub id: NodeId,
    /// The address to which its peers send.
    pub address: SocketAddr,
    /// The public key, if messages are authenticated.
    pub key: Option<PublicKey>,
}

/// An error from loading a peers file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeersError {
    /// The file cannot be read.
    #[error("{}: {message}", text::path(.path))]
    Io {
        /// Path of the file.
        path: PathBuf,
        /// The kind of I/O error.
        kind: io::ErrorKind,
        /// The error message.
        message: String,
    },
    /// The file has a syntax error.
    #[error("{}:{line}:{column}: {message}", text::path(.path))]
    Syntax {
        /// Path of the file.
        path: PathBuf,
        /// Line number, starting at 1.
        line: usize,
        /// Column in characters, starting at 1.
        column: usize,
        /// The error message.
        message: String,
    },
    /// The file parses but contains an invalid value.
    #[error("{}: {field_error}", text::path(.path))]
    Invalid {
        /// Path of the file.
        path: PathBuf,
        /// The invalid field and the reason.
        field_error: PeerFieldError,
    },
}

/// A validation error in one field of a peers file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct PeerFieldError {
    /// Path of the field, such as `peers[1].address`.
    pub field: String,
    /// The error message.
    pub message: String,
}

/// Maximum file size in bytes.
const LEN_MAX: u64 = 1 << 20;
/// Maximum length of a cluster name in bytes.
const NAME_MAX: usize = 64;
/// Length in characters at which parser error messages are truncated.
const ERROR_LEN_MAX: usize = 200;

/// The contents of the file before validation.
#[derive(Deserialize)]
#[serde(rename = "Peers", deny_unknown_fields)]
struct RawPeers {
    cluster: String,
    #[serde(default)]
    multicast: Option<String>,
    peers: Vec<RawPeer>,
}

#[derive(Deserialize)]
#[serde(rename = "Peer", deny_unknown_fields)]
struct RawPeer {
    id: u32,
    #[serde(default)]
    address: Option<String>,
    #[serde(default)]
    key: Option<String>,
}

impl Peers {
    /// Reads and validates a peers file.
    ///
    /// # Errors
    /// Fails if the file is unreadable or invalid.
    pub fn read(path: &Path) -> Result<Peers, PeersError> {
        let io_error = |error: io::Error| PeersError::Io {
            path: path.to_owned(),
            kind: error.kind(),
            message: error.to_string(),
        };
        Peers::parse(&input::read_file(path, LEN_MAX).map_err(io_error)?, path)
    }

    /// Parses and validates `text`. `path` is used only in error messages.
    ///
    /// # Errors
    /// Fails on a syntax error or an invalid value.
    pub fn parse(text: &str, path: &Path) -> Result<Peers, PeersError> {
        let options = ron::Options::default().with_default_extension(Extensions::IMPLICIT_SOME);
        let raw: RawPeers = options.from_str(text).map_err(|error| PeersError::Syntax {
            path: path.to_owned(),
            line: error.span.start.line,
            column: error.span.start.col,
            message: kernel::text::sanitize(&error.code.to_string(), ERROR_LEN_MAX),
        })?;
        raw.validate()
            .map_err(|field_error| PeersError::Invalid { path: path.to_owned(), field_error })
    }

    /// Creates a cluster from `peers`, which may be in any order.
    ///
    /// # Errors
    /// Fails if a value is invalid or the peers violate the invariants of [`Peers`].
    pub fn new(
        cluster: &str,
        multicast: Option<SocketAddr>,
        peers: &[Peer],
    ) -> Result<Peers, PeerFieldError> {
        let slot =
            |it: &Peer| Slot { id: it.id, address: Some(Address::Ip(it.address)), key: it.key };
        Peers::from_slots(cluster, multicast, peers.iter().map(slot).collect())
    }

    fn from_slots(
        cluster: &str,
        multicast: Option<SocketAddr>,
        mut slots: Vec<Slot>,
    ) -> Result<Peers, PeerFieldError> {
        check_name(cluster)?;
        check_slots(&slots)?;
        slots.sort_by_key(|slot| slot.id);
        let peer =
            |it: &Slot| Some(Peer { id: it.id, address: it.address.as_ref()?.ip()?, key: it.key });
        let peers = Vec::from_iter(slots.iter().filter_map(peer));
        if let Some(group) = multicast {
            check_group(group, &peers)?;
        }
        Ok(Peers { cluster: cluster.to_owned(), multicast, slots, peers })
    }

    /// Adds an empty slot with the next id. [`NodeHandle::set_peer`](crate::NodeHandle::set_peer)
    /// fills it.
    ///
    /// # Errors
    /// Fails unless either all processes or none have a key, or if the key is already used.
    pub fn with_empty_slot(mut self, key: Option<PublicKey>) -> Result<Peers, PeerFieldError> {
        self.slots.push(Slot { id: NodeId(self.nodes()), address: None, key });
        Peers::from_slots(&self.cluster, self.multicast, self.slots)
    }

    /// Creates a cluster on 127.0.0.1 in which each process listens on `port` plus its id.
    ///
    /// # Errors
    /// Fails if a port would exceed 65535 or the peers violate the invariants of [`Peers`].
    pub fn local(
        cluster: &str,
        port: u16,
        keys: &[(NodeId, Option<PublicKey>)],
    ) -> Result<Peers, PeerFieldError> {
        let mut peers = Vec::with_capacity(keys.len());
        for (index, (id, key)) in keys.iter().enumerate() {
            let port = u32::from(port).checked_add(id.0);
            let port = port.and_then(|port| u16::try_from(port).ok());
            let port =
                port.ok_or_else(|| field_error(index, "address", "the port number exceeds 65535"))?;
            peers.push(Peer { id: *id, address: (Ipv4Addr::LOCALHOST, port).into(), key: *key });
        }
        Peers::new(cluster, None, &peers)
    }

    /// Returns the cluster name.
    #[must_use]
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Returns the multicast group for broadcasts, if any.
    #[must_use]
    pub const fn multicast(&self) -> Option<SocketAddr> {
        self.multicast
    }

    /// Returns the number of processes, including the empty slots.
    #[must_use]
    pub fn nodes(&self) -> u32 {
        u32::try_from(self.slots.len()).unwrap_or(u32::MAX)
    }

    /// Returns the processes that have an IP address, in the order of their ids.
    #[must_use]
    pub fn peers(&self) -> &[Peer] {
        &self.peers
    }

    /// Returns the IP addresses of [`Peers::peers`].
    #[must_use]
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.peers.iter().map(|peer| peer.address).collect()
    }

    /// Returns the address of each process as it was written, indexed by node id.
    #[doc(hidden)] // For `udp node`.
    #[must_use]
    pub fn address_table(&self) -> Vec<Option<Address>> {
        self.slots.iter().map(|slot| slot.address.clone()).collect()
    }

    /// Returns all public keys, or `None` if messages are not authenticated.
    #[must_use]
    pub fn keys(&self) -> Option<Vec<(NodeId, PublicKey)>> {
        let key = |slot: &Slot| Some((slot.id, slot.key?));
        self.slots.iter().map(key).collect()
    }
}

/// Formats the cluster as a peers file.
impl fmt::Display for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The name needs no escaping; see `check_name`.
        writeln!(f, "(\n    cluster: \"{}\",", self.cluster)?;
        if let Some(group) = self.multicast {
            writeln!(f, "    multicast: \"{group}\",")?;
        }
        writeln!(f, "    peers: [")?;
        for Slot { id, address, key } in &self.slots {
            write!(f, "        (id: {}", id.0)?;
            if let Some(address) = address {
                write!(f, ", address: \"{address}\"")?;
            }
            if let Some(key) = key {
                write!(f, ", key: \"{key}\"")?;
            }
            writeln!(f, "),")?;
        }
        writeln!(f, "    ],\n)")
    }
}

impl RawPeers {
    fn validate(self) -> Result<Peers, PeerFieldError> {
        let mut slots = Vec::with_capacity(self.peers.len());
        for (index, peer) in self.peers.iter().enumerate() {
            let address = peer.address.as_deref().map(|text| parse_address(index, text));
            let key = peer.key.as_deref().map(|key| {
                let key_error = |error: ParsePublicKeyError| {
                    field_error(index, "key", &with_quoted_value(key, &error.to_string()))
                };
                key.parse().map_err(key_error)
            });
            slots.push(Slot {
                id: NodeId(peer.id),
                address: address.transpose()?,
                key: key.transpose()?,
            });
        }
        let multicast = self.multicast.as_deref();
        let multicast = multicast.map(group_address);
        Peers::from_slots(&self.cluster, multicast.transpose()?, slots)
    }
}

/// Parses the address of the peer at `index`, and checks that peers can send to it.
pub(crate) fn parse_address(index: usize, text: &str) -> Result<Address, PeerFieldError> {
    let address = text.parse().and_then(|it: Address| it.check().map(|()| it));
    address.map_err(|message| field_error(index, "address", &with_quoted_value(text, message)))
}

fn group_address(text: &str) -> Result<SocketAddr, PeerFieldError> {
    text.parse().map_err(|_| PeerFieldError {
        field: "multicast".to_owned(),
        message: with_quoted_value(text, "expected an IP address and port, such as 239.1.1.1:4000"),
    })
}

fn with_quoted_value(text: &str, message: &str) -> String {
    format!("`{}`: {message}", text::sanitize(text))
}

fn field_error(index: usize, field: &str, message: &str) -> PeerFieldError {
    PeerFieldError { field: format!("peers[{index}].{field}"), message: message.to_owned() }
}

fn check_name(name: &str) -> Result<(), PeerFieldError> {
    let is_allowed =
        |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '/' | ' ');
    if !name.is_empty() && name.len() <= NAME_MAX && name.chars().all(is_allowed) {
        return Ok(());
    }
    let message = format!(
        "a name must have 1 to {NAME_MAX} characters: letters, digits, spaces or any of - _ . /"
    );
    Err(PeerFieldError { field: "cluster".to_owned(), message: with_quoted_value(name, &message) })
}

/// Checks that the ids are contiguous, the addresses are valid, and no id, address or key is
/// duplicated.
fn check_slots(peers: &[Slot]) -> Result<(), PeerFieldError> {
    let Some(first) = peers.first() else {
        return Err(PeerFieldError {
            field: "peers".to_owned(),
            message: "the cluster must have at least one peer".to_owned(),
        });
    };
    let mut ids = BTreeMap::new();
    let mut addresses = BTreeMap::new();
    let mut keys = BTreeMap::new();
    let mut first_ip = None;
    for (index, peer) in peers.iter().enumerate() {
        if peer.id.index() >= peers.len() {
            let max_id = peers.len() - 1;
            let message = format!(
                "{} is out of range: with a peer count of {}, IDs must be 0 to {max_id}",
                peer.id.0,
                peers.len()
            );
            return Err(field_error(index, "id", &message));
        }
        if let Some(other) = ids.insert(peer.id, index) {
            let message = format!("ID {} is already used by peers[{other}]", peer.id.0);
            return Err(field_error(index, "id", &message));
        }
        if let Some(address) = &peer.address {
            let error = |message: &str| {
                field_error(index, "address", &with_quoted_value(&address.to_string(), message))
            };
            address.check().map_err(error)?;
            if let Some(ip) = address.ip() {
                let (other, other_ip) = *first_ip.get_or_insert((index, ip));
                if ip.is_ipv4() != other_ip.is_ipv4() {
                    return Err(error(&format!(
                        "cannot mix IPv4 and IPv6: peers[{other}] uses the other version"
                    )));
                }
            }
            if let Some(other) = addresses.insert(address, index) {
                let message = format!("{address} is already used by peers[{other}]");
                return Err(field_error(index, "address", &message));
            }
        }
        if peer.key.is_some() != first.key.is_some() {
            let (index_with_key, index_without_key) = match peer.key {
                Some(_) => (index, 0),
                None => (0, index),
            };
            let message =
                format!("missing key: peers[{index_with_key}] has a key, so every peer needs one");
            return Err(field_error(index_without_key, "key", &message));
        }
        if let Some(key) = peer.key
            && let Some(other) = keys.insert(key, index)
        {
            let message = format!("this key is already used by peers[{other}]");
            return Err(field_error(index, "key", &message));
        }
    }
    Ok(())
}

fn check_group(group: SocketAddr, peers: &[Peer]) -> Result<(), PeerFieldError> {
    let message = if !group.ip().is_multicast() {
        "expected a multicast address: 224.0.0.0 to 239.255.255.255, or ff00::/8"
    } else if group.port() == 0 {
        "port 0 is not allowed"
    } else if peers.first().is_some_and(|it| it.address.is_ipv4() != group.is_ipv4()) {
        "cannot mix IPv4 and IPv6: the peers use the other version"
    } else {
        return Ok(());
    };
    Err(PeerFieldError {
        field: "multicast".to_owned(),
        message: with_quoted_value(&group.to_string(), message),
    })
}

#[cfg(test)]
mod tests;
