//! The status of a peer, for the operator of a node.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use kernel::id::NodeId;

/// The status of a peer. It prints as its name and its address, such as
/// `n1 at db1:7000 (10.0.0.2:7000)`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerStatus {
    /// The node id.
    pub id: NodeId,
    /// The IP address or the name, with its port. An empty slot has none.
    pub address: Option<String>,
    /// The IP addresses that are known for it.
    pub resolved: Vec<SocketAddr>,
    /// The reason why the latest lookup of its name failed, if it did.
    pub lookup_error: Option<String>,
    /// The error of the latest send to it, if that send failed.
    pub send_error: Option<String>,
    /// The time since its last valid datagram, or `None` if there has been none.
    pub silence: Option<Duration>,
    /// The number of its messages that the protocol could not decode.
    pub undecodable: u64,
}

impl PeerStatus {
    /// Describes the fault that keeps this node from communicating with the peer, if it knows one.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        if self.undecodable > 0 {
            Some(format!(
                "{self} has sent messages that do not decode; it may run an incompatible version"
            ))
        } else {
            let is_unresolved = self.resolved.is_empty() && self.lookup_error.is_some();
            let was_never_reached = self.silence.is_none() && self.send_error.is_some();
            (is_unresolved || was_never_reached).then(|| format!("cannot reach {self}"))
        }
    }
}

impl fmt::Display for PeerStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(address) = &self.address else {
            return write!(f, "{} (it has no address)", self.id);
        };
        write!(f, "{} at {address}", self.id)?;
        let resolved = Vec::from_iter(self.resolved.iter().map(SocketAddr::to_string));
        match (&resolved[..], &self.lookup_error) {
            ([], Some(error)) => write!(f, " (the name does not resolve: {error})"),
            ([], None) => write!(f, " (the name has not resolved yet)"),
            ([only], _) if only == address => Ok(()),
            _ => write!(f, " ({})", resolved.join(" or ")),
        }?;
        match &self.send_error {
            Some(error) => write!(f, " (the last send failed: {error})"),
            None => Ok(()),
        }
    }
}
