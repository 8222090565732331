//! The interface between the RPC building blocks and the protocol layer that contains them.

use base::linearizability::SequentialSpec;
use kernel::prelude::*;
use links::tcp::{ConnectionId, SocketRequest};

use super::message::{Message, Timer};
use super::server_state::ServerState;
use crate::{Executed, Service};

/// The messages of the service `S`.
pub type MessageOf<S> = Message<<S as SequentialSpec>::Request, <S as SequentialSpec>::Reply>;

/// A protocol layer that contains a [`Caller`](super::caller::Caller).
pub trait RpcLayer<S: Service>: Protocol<Timer: From<Timer>> {
    /// Returns the request that sends a message without a connection.
    fn datagram(to: NodeId, msg: MessageOf<S>) -> Req<Self::Needs>;

    /// Returns the number and the size in bytes of the messages that the caller streams after a
    /// request.
    fn request_stream(_request: &S::Request) -> (u32, u32) {
        (0, 0)
    }

    /// Returns the request that writes a message to a connection.
    fn write(connection: ConnectionId, msg: MessageOf<S>) -> Req<Self::Needs> {
        Self::socket(SocketRequest::Write { connection, padding: 0, msg: Some(msg) })
    }

    /// Returns the request that operates on a connection.
    ///
    /// # Panics
    /// The default implementation panics. It is for layers whose policies include no connection
    /// pool.
    fn socket(_request: SocketRequest<MessageOf<S>>) -> Req<Self::Needs> {
        unreachable!("only a pool opens connections")
    }
}

/// A protocol layer that contains an [`Executor`](super::executor::Executor).
pub trait ServerLayer<S: Service>: RpcLayer<S> + Protocol<Disk = ServerState<S>> {
    /// Returns the indication that reports an execution, or `None` if it is not reported.
    fn executed(executed: Executed<S::Request, S::Reply>) -> Option<Ind<Self::Offers>>;
}
