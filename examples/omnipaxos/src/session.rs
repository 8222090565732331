//! Session-based FIFO links, which the Omni-Paxos paper assumes.
//!
//! Like a TCP connection, a session delivers a prefix of the messages in each direction. A lost
//! message or a restart ends the session. Both nodes are notified of the new session before it
//! delivers a message.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The ID of a session: the local incarnation, the remote incarnation and the number of resets.
type Id = [u32; 3];

#[derive(Debug, Serialize, Deserialize)]
pub struct Header {
    session: Id,
    sequence: u32,
}

pub struct Session<M> {
    id: Id,
    sent: u32,
    delivered: u32,
    /// The messages that wait for an earlier one.
    buffer: BTreeMap<u32, M>,
    /// Whether a message has been missing since the last tick.
    is_stalled: bool,
}

impl<M> Session<M> {
    pub fn new(incarnation: u32) -> Self {
        Session::with_id([incarnation, 0, 0])
    }

    fn with_id(id: Id) -> Self {
        Session { id, sent: 0, delivered: 0, buffer: BTreeMap::new(), is_stalled: false }
    }

    pub fn next_header(&mut self) -> Header {
        self.sent += 1;
        Header { session: self.id, sequence: self.sent }
    }

    /// Buffers a message, unless it is a duplicate or its session has ended. Returns whether a new
    /// session began.
    pub fn receive(&mut self, header: Header, message: M) -> bool {
        let [remote, local, resets] = header.session;
        let id = [local, remote, resets];
        let latest = std::array::from_fn(|i| id[i].max(self.id[i]));
        let is_new = latest != self.id;
        if is_new {
            *self = Session::with_id(latest);
        }
        if id == latest && header.sequence > self.delivered {
            self.buffer.insert(header.sequence, message);
        }
        is_new
    }

    /// Returns the next message in the order of sending.
    pub fn deliver(&mut self) -> Option<M> {
        let message = self.buffer.remove(&(self.delivered + 1))?;
        self.delivered += 1;
        self.is_stalled = false;
        Some(message)
    }

    /// Resets the session if a message has been missing for a whole tick. Returns whether a new
    /// session began.
    pub fn tick(&mut self) -> bool {
        let has_timed_out = std::mem::replace(&mut self.is_stalled, !self.buffer.is_empty());
        if has_timed_out {
            let [local, remote, resets] = self.id;
            *self = Session::with_id([local, remote, resets + 1]);
        }
        has_timed_out
    }
}
