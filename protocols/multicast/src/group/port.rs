//! The group communication port.

use core::fmt;

use derive_more::Display;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

/// The members of a group that receive a message.
#[payload(Copy)]
#[derive(Display)]
pub enum Mode {
    /// Every member.
    Multicast,
    /// One member, which the protocol selects.
    Anycast,
}

/// An application message and its destination.
#[payload]
pub struct GroupMessage {
    /// Whether every member or one member receives the message.
    pub mode: Mode,
    /// The name of the destination group, or `None` for the group of all processes.
    pub group: Option<Text>,
    /// The application payload.
    pub payload: Text,
}

impl fmt::Display for GroupMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.mode, self.payload)?;
        self.group.as_ref().map_or(Ok(()), |group| write!(f, " to {group}"))
    }
}

/// A request to send a message or to elect a coordinator.
#[payload]
pub enum GroupRequest {
    /// Sends a message. Groups are open: the sender need not be a member.
    #[display("{_0}")]
    Send(GroupMessage),
    /// Starts an election. Completes with [`GroupIndication::Coordinator`].
    Elect,
}

/// A membership, a delivery or the result of an election.
#[payload]
pub enum GroupIndication {
    /// The process is a member of the named group. A process reports its memberships when it
    /// starts.
    #[display("Member of {_0}")]
    Member(Text),
    /// The process delivers a message.
    #[display("{message} from {origin}")]
    Deliver {
        /// The process that sent the message.
        origin: NodeId,
        /// The message.
        message: GroupMessage,
    },
    /// An election ended at this process, with the given winner.
    #[display("Coordinator {_0}")]
    Coordinator(NodeId),
}

/// The port of a process group (Coulouris et al. 2011, §6.2 and §15.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct GroupCommunication;

impl Port for GroupCommunication {
    type Request = GroupRequest;
    type Indication = GroupIndication;
}
