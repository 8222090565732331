//! The socket interface that TCP offers to the layer above.

use core::fmt;
use core::marker::PhantomData;

use kernel::prelude::*;
use macros::payload;

/// The ID of a connection at both of its ends. The layer that connects chooses the ID and must
/// never reuse it.
#[payload(Copy)]
#[display("c{}.{number}", client.0)]
pub struct ConnectionId {
    /// The node that opened the connection.
    pub client: NodeId,
    /// The client's incarnation.
    pub incarnation: u32,
    /// A number that is unique within the client's incarnation.
    pub number: u32,
}

/// The port of connections that carry messages of type `M`. Requests for an unknown connection are
/// ignored.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Sockets<M>(PhantomData<fn() -> M>);

impl<M: Payload> Port for Sockets<M> {
    type Request = SocketRequest<M>;
    type Indication = SocketEvent<M>;
}

/// A request to [`Sockets`].
#[payload]
pub enum SocketRequest<M> {
    /// Opens a connection. Writes may follow immediately, and wait for the handshake.
    ///
    /// A connection from a node to itself has only one end, which receives its own writes. A node
    /// can use only one such connection at a time.
    Connect {
        /// A new ID whose `client` is this node.
        connection: ConnectionId,
        /// The server.
        to: NodeId,
    },
    /// Appends bytes to the stream, like one call of `write()`. A write never blocks or fails.
    Write {
        /// The connection to write to.
        connection: ConnectionId,
        /// The number of payload bytes that precede the message.
        padding: u32,
        /// The message, which takes its wire size plus a length prefix. `None` is a partial write.
        msg: Option<M>,
    },
    /// Requests one `Writable` as soon as the unacknowledged and unsent bytes fit in the send
    /// buffer.
    Flush(ConnectionId),
    /// Allows the delivery of the next message. The first message of a connection needs no `Read`.
    Read(ConnectionId),
    /// Closes both directions, without a `Closed` indication. Sends a FIN if all bytes are
    /// acknowledged, and an RST otherwise.
    Close(ConnectionId),
    /// Starts or stops listening. A node listens when it boots.
    ///
    /// `false` models a dead process on a live host: it resets all connections without indications,
    /// and refuses new ones.
    Listen(bool),
}

impl<M: fmt::Display> fmt::Display for SocketRequest<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SocketRequest::Connect { connection, to } => write!(f, "Connect {connection} to {to}"),
            SocketRequest::Write { connection, padding, msg } => match msg {
                Some(msg) => write!(f, "Write {connection} {msg}"),
                None => write!(f, "Write {connection} {padding}B"),
            },
            SocketRequest::Flush(connection) => write!(f, "Flush {connection}"),
            SocketRequest::Read(connection) => write!(f, "Read {connection}"),
            SocketRequest::Close(connection) => write!(f, "Close {connection}"),
            SocketRequest::Listen(is_listening) => write!(f, "Listen {is_listening}"),
        }
    }
}

/// An indication from [`Sockets`].
#[payload]
pub enum SocketEvent<M> {
    /// The client completed the TCP and TLS handshakes.
    #[display("Connected {_0}")]
    Connected(ConnectionId),
    /// The server accepted a connection. This precedes the TLS handshake and every `Received`.
    #[display("Accepted {_0}")]
    Accepted(ConnectionId),
    /// The next message of a connection arrived.
    #[display("Received {connection} {msg}")]
    Received {
        /// The connection that carried the message.
        connection: ConnectionId,
        /// The peer.
        from: NodeId,
        /// The message.
        msg: M,
    },
    /// The response to a `Flush`.
    #[display("Writable {_0}")]
    Writable(ConnectionId),
    /// An accepted connection carried no data for `idle_timeout`. This repeats until the connection
    /// is used or closed.
    #[display("Idle {_0}")]
    Idle(ConnectionId),
    /// A connection ended for a reason other than a local `Close`.
    #[display("Closed {connection} {reason}")]
    Closed {
        /// The connection, which no longer exists.
        connection: ConnectionId,
        /// The cause.
        reason: CloseReason,
    },
}

/// The reason why a connection ended. After `Refused`, `NoPorts` and `ConnectTimeout`, no message
/// was delivered.
#[payload(Copy)]
#[derive(derive_more::Display)]
pub enum CloseReason {
    /// The server is not listening.
    Refused,
    /// All ephemeral ports for the server are in use or in `TIME_WAIT`.
    NoPorts,
    /// The TCP or TLS handshake exceeded `user_timeout`.
    ConnectTimeout,
    /// The peer aborted the connection or no longer has it. Unread messages are discarded.
    Reset,
    /// The peer closed the connection, and all of its messages were delivered. This needs no
    /// `Read`.
    Eof,
    /// Data remained unacknowledged for `user_timeout`.
    TimedOut,
}

impl<M> SocketEvent<M> {
    /// Returns the connection that the event is about.
    #[must_use]
    pub const fn connection(&self) -> ConnectionId {
        match self {
            SocketEvent::Connected(connection)
            | SocketEvent::Accepted(connection)
            | SocketEvent::Writable(connection)
            | SocketEvent::Idle(connection)
            | SocketEvent::Received { connection, .. }
            | SocketEvent::Closed { connection, .. } => *connection,
        }
    }
}
