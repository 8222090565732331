//! The values that a [`Machine`](crate::Machine) exchanges with the simulation.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;

/// The identity and the surroundings of a machine.
#[derive(Clone, Debug)]
pub struct MachineOptions {
    /// The address and the host name of each machine in the network.
    pub hosts: Vec<(Ipv4Addr, String)>,
    /// The position of this machine in `hosts`.
    pub index: usize,
    /// The host's directory that programs see as `/scenario`.
    pub directory: PathBuf,
}

/// The endpoints of a TCP connection or a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flow {
    /// The endpoint on this machine.
    pub local: SocketAddrV4,
    /// The other endpoint.
    pub peer: SocketAddrV4,
}

impl Flow {
    /// Returns the same flow as the peer sees it.
    #[must_use]
    pub const fn reversed(self) -> Flow {
        Flow { local: self.peer, peer: self.local }
    }
}

/// An action of one endpoint of a [`Flow`], or a notification from the transport between the
/// endpoints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlowEvent {
    /// The endpoint sends a UDP datagram.
    Datagram(Vec<u8>),
    /// The endpoint opens a connection.
    Connect,
    /// The endpoint accepts a connection.
    Connected,
    /// The endpoint sends bytes. A keepalive probe has none.
    Data(Vec<u8>),
    /// The endpoint has buffered all data so far, and can receive more.
    Consumed,
    /// The endpoint sends no more data.
    Shutdown,
    /// The endpoint neither sends nor receives any more data.
    Close,
    /// The endpoint refuses or aborts the connection.
    Reset,
    /// The transport holds this many bytes that the peer has not acknowledged.
    Unacknowledged(usize),
    /// The transport has given up on the connection.
    TimedOut,
}

/// A change of one file that a power loss has undone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The path on the machine.
    pub path: PathBuf,
    /// The change.
    pub change: LostChange,
}

/// A change that had not been synced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LostChange {
    /// Writes of this many bytes.
    Writes(u64),
    /// Stores to this many mapped pages.
    Stores(u64),
    /// A truncation or an extension.
    Resize,
    /// The creation of the directory entry.
    Creation,
    /// The removal of the directory entry.
    Removal,
    /// A rename from this path.
    Rename(PathBuf),
    /// An exchange with the entry at this path.
    Exchange(PathBuf),
    /// A change of the permissions.
    Permissions,
    /// A change of the times.
    Times,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.display();
        let plural = |count: &u64| if *count == 1 { "" } else { "s" };
        match &self.change {
            LostChange::Writes(count) => {
                write!(f, "{path} lost {count} unsynced byte{}", plural(count))
            }
            LostChange::Stores(count) => {
                write!(f, "{path} lost the unsynced stores to {count} mapped page{}", plural(count))
            }
            LostChange::Resize => write!(f, "the unsynced change of the size of {path} was undone"),
            LostChange::Exchange(other) => {
                write!(f, "the unsynced exchange of {} and {path} was undone", other.display())
            }
            LostChange::Permissions => {
                write!(f, "the unsynced change of the permissions of {path} was undone")
            }
            LostChange::Times => write!(f, "the unsynced change of the times of {path} was undone"),
            LostChange::Creation => write!(f, "the unsynced creation of {path} was undone"),
            LostChange::Removal => write!(f, "the unsynced removal of {path} was undone"),
            LostChange::Rename(from) => {
                write!(f, "the unsynced rename of {} to {path} was undone", from.display())
            }
        }
    }
}
