//! The caller's side of the streams on multiplexed connections, with flow control per stream (RFC
//! 9113, §5.2).

use alloc::collections::VecDeque;

use kernel::prelude::*;
use links::tcp::ConnectionId;

use super::Caller;
use super::policy::PoolSettings;
use crate::layer::{MessageOf, RpcLayer};
use crate::message::{Frame, Message, StreamId, Timer};
use crate::{IdempotencyKey, Service};

/// An attempt on a multiplexed connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Stream<S: Service> {
    connection: ConnectionId,
    host: NodeId,
    key: IdempotencyKey,
    /// The number and the size of the remaining messages of the request.
    unsent: (u32, u32),
    /// The bytes that the server has not read.
    unread: u64,
    /// The limit of `unread`, not counting one message that the server assembles.
    window: u64,
    inbox: VecDeque<MessageOf<S>>,
    read_time: SimDuration,
    is_reading: bool,
}

impl<S: Service> Stream<S> {
    /// Returns whether the whole response has arrived.
    pub(super) fn is_complete(&self) -> bool {
        matches!(self.inbox.back(), Some(Message::Reply { .. }))
    }
}

/// Returns the stream of the attempt with this index in a call.
pub(super) fn stream_of((call, index): (u32, usize)) -> StreamId {
    StreamId { call, attempt: u32::try_from(index + 1).unwrap_or(0) }
}

impl<S: Service> Caller<S> {
    /// Writes a request to a multiplexed connection, followed by as many of its messages as the
    /// window allows.
    pub(super) fn open_stream<P: RpcLayer<S>>(
        &mut self,
        (connection, host): (ConnectionId, NodeId),
        msg: MessageOf<S>,
        PoolSettings { read_time, window, .. }: PoolSettings,
        fx: &mut impl Effects<P>,
    ) {
        if let (Some(id), Message::Request { key, request, .. }) = (msg.stream(), &msg) {
            self.streams.insert(
                id,
                Stream {
                    connection,
                    host,
                    key: *key,
                    unsent: P::request_stream(request),
                    unread: 0,
                    window,
                    inbox: VecDeque::new(),
                    read_time,
                    is_reading: false,
                },
            );
            fx.request(P::write(connection, msg));
            self.advance_stream(id, fx);
        }
    }

    /// Ends a stream. `is_abandoned` means that the response is no longer wanted.
    pub(super) fn close_stream<P: RpcLayer<S>>(
        &mut self,
        attempt: (u32, usize),
        is_abandoned: bool,
        fx: &mut impl Effects<P>,
    ) {
        let id = stream_of(attempt);
        // An unfinished exchange of messages cannot continue without its stream.
        if let Some(stream) = self
            .streams
            .remove(&id)
            .filter(|it| is_abandoned || it.unread > 0 || !it.inbox.is_empty())
        {
            fx.request(P::write(stream.connection, Message::Frame(Frame::Reset(id))));
        }
    }

    /// Handles a message from a multiplexed connection.
    pub(super) fn on_stream_message<P: RpcLayer<S>>(
        &mut self,
        (connection, from): (ConnectionId, NodeId),
        msg: MessageOf<S>,
        fx: &mut impl Effects<P>,
    ) {
        let id = match msg {
            Message::Frame(Frame::WindowUpdate(id, _)) => id,
            _ => msg.stream(),
        };
        let Some(id) = id else { return };
        match (self.streams.get_mut(&id), msg) {
            (Some(stream), Message::Frame(Frame::WindowUpdate(_, size))) => {
                stream.unread = stream.unread.saturating_sub(size.into())
            }
            (Some(stream), msg) => stream.inbox.push_back(msg),
            // The call may still accept a late response.
            (None, msg) => self.consume((connection, from), msg, fx),
        }
        self.advance_stream(id, fx);
    }

    /// Continues after the caller has processed one message of a response.
    pub(crate) fn on_stream_timer<P: RpcLayer<S>>(
        &mut self,
        id: StreamId,
        fx: &mut impl Effects<P>,
    ) {
        self.streams.entry(id).and_modify(|it| it.is_reading = false);
        self.advance_stream(id, fx);
    }

    /// Writes and reads until the stream has to wait.
    fn advance_stream<P: RpcLayer<S>>(&mut self, id: StreamId, fx: &mut impl Effects<P>) {
        let call_id = self.call_id(id.call);
        while let Some(stream) = self.streams.get_mut(&id) {
            if let (count @ 1.., size) = stream.unsent
                && stream.unread < stream.window.saturating_add(size.into())
            {
                stream.unsent.0 = count - 1;
                stream.unread += u64::from(size);
                fx.request(P::write(
                    stream.connection,
                    Message::Chunk { call_id, attempt: id.attempt, key: stream.key, size },
                ));
            } else if !stream.is_reading
                && let Some(msg) = stream.inbox.pop_front()
            {
                stream.is_reading =
                    matches!(msg, Message::Chunk { .. }) && stream.read_time > SimDuration::ZERO;
                if stream.is_reading {
                    fx.arm(Timer::ReadStream(id).into(), stream.read_time);
                }
                let source = (stream.connection, stream.host);
                self.consume(source, msg, fx);
            } else {
                break;
            }
        }
    }

    fn consume<P: RpcLayer<S>>(
        &mut self,
        (connection, from): (ConnectionId, NodeId),
        msg: MessageOf<S>,
        fx: &mut impl Effects<P>,
    ) {
        if let Message::Chunk { size, .. } = msg {
            fx.request(P::write(
                connection,
                Message::Frame(Frame::WindowUpdate(msg.stream(), size)),
            ));
        }
        self.on_message(from, msg, fx);
    }
}
