//! The server's side of the streams on multiplexed connections, with flow control per stream (RFC
//! 9113, §5.2).

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use kernel::prelude::*;
use links::tcp::{ConnectionId, SocketRequest};

use super::Executor;
use crate::Service;
use crate::layer::{MessageOf, ServerLayer};
use crate::message::{CallResult, Frame, Message, StreamId, Waiter};

/// A request in progress on a multiplexed connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Stream {
    /// The bytes of the response that the caller has not read.
    pub unread: u64,
    /// The size of the latest message. The caller assembles one message outside its window.
    pub message_size: u32,
    /// The jobs that wait for the window to open.
    pub writers: Vec<u32>,
    /// The number of messages of the request that no job has asked for.
    pub unclaimed: u32,
    /// The sizes of the messages that have arrived.
    pub inbox: VecDeque<u32>,
    /// The jobs that wait for a message.
    pub readers: VecDeque<u32>,
}

impl Stream {
    /// Returns an error for each waiting job.
    pub fn fail<R>(self) -> impl Iterator<Item = (u32, Option<CallResult<R>>)> {
        self.writers.into_iter().chain(self.readers).map(|job| (job, Some(CallResult::Unknown)))
    }
}

impl<S: Service, T: Clone> Executor<S, T> {
    /// Handles a message of a streaming request, or a frame.
    pub(super) fn on_stream_message<P: ServerLayer<S>>(
        &mut self,
        connection: ConnectionId,
        msg: &MessageOf<S>,
        fx: &mut impl Effects<P>,
    ) {
        fx.request(P::socket(SocketRequest::Read(connection)));
        match (msg, msg.stream()) {
            (Message::Chunk { size, .. }, Some(id)) => {
                _ = self.update_stream(connection, id, fx, |it| it.inbox.push_back(*size))
            }
            (Message::Frame(Frame::WindowUpdate(Some(id), size)), _) => {
                _ = self.update_stream(connection, *id, fx, |it| {
                    it.unread = it.unread.saturating_sub((*size).into())
                })
            }
            (Message::Frame(Frame::Reset(id)), _) => {
                let stream =
                    self.connections.get_mut(&connection).and_then(|it| it.streams.remove(id));
                self.runnable.extend(stream.into_iter().flat_map(Stream::fail));
            }
            _ => (),
        }
    }

    /// Makes a job wait for the next message of its request. Returns an error if none will arrive.
    pub(super) fn receive<P: ServerLayer<S>>(
        &mut self,
        job: u32,
        waiter: Option<Waiter>,
        fx: &mut impl Effects<P>,
    ) -> Option<CallResult<S::Reply>> {
        let claim = |it: &mut Stream| {
            it.unclaimed = it.unclaimed.checked_sub(1)?;
            it.readers.push_back(job);
            Some(())
        };
        let claimed =
            waiter.and_then(|it| self.update_stream(it.connection?, it.stream(), fx, claim)?);
        claimed.is_none().then(|| {
            fx.mark("stream_ended");
            CallResult::Permanent
        })
    }

    /// Changes a stream if it is open, and wakes the jobs that can continue.
    pub(super) fn update_stream<P: ServerLayer<S>, R>(
        &mut self,
        connection: ConnectionId,
        id: StreamId,
        fx: &mut impl Effects<P>,
        change: impl FnOnce(&mut Stream) -> R,
    ) -> Option<R> {
        let inbound = self.connections.get_mut(&connection)?;
        let stream = inbound.streams.get_mut(&id)?;
        let result = change(stream);
        if stream.unread < inbound.window.saturating_add(stream.message_size.into()) {
            self.runnable.extend(stream.writers.drain(..).map(|job| (job, None)));
        }
        let count = stream.readers.len().min(stream.inbox.len());
        for (job, size) in stream.readers.drain(..count).zip(stream.inbox.drain(..count)) {
            fx.request(P::write(connection, Message::Frame(Frame::WindowUpdate(Some(id), size))));
            self.runnable.push_back((job, None));
        }
        Some(result)
    }
}
