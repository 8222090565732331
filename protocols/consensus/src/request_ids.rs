//! Request IDs for a replicated log, so that equal commands from different requests stay distinct.
//!
//! Source: Ongaro 2014, section 6.3, and the client timestamps of Castro and Liskov 1999, section
//! 4.1. A log recognizes a retransmitted command by equality. Without IDs, the log would also merge
//! two requests that happen to be equal, and commit only one. Cost: no messages, and three integers
//! per command.

use core::marker::PhantomData;

use kernel::prelude::*;
use macros::payload;

use crate::replicated_log::{LogIndication, LogRequest, ReplicatedLog};

/// A command with the ID of the request that submitted it. `Display` prints only the command.
#[payload]
#[display("{command}")]
pub struct CommandWithId<C> {
    /// The command from the layer above.
    pub command: C,
    /// The node that received the request.
    pub client: NodeId,
    /// The incarnation of `client`.
    pub incarnation: u32,
    /// Sequence number of the request within the incarnation, starting at 0.
    pub sequence: u32,
}

/// A layer that adds an ID to each appended command, and removes the ID when the command commits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RequestIds<C> {
    incarnation: u32,
    next_sequence: u32,
    command: PhantomData<fn() -> C>,
}

impl<C> Default for RequestIds<C> {
    fn default() -> Self {
        RequestIds { incarnation: 0, next_sequence: 0, command: PhantomData }
    }
}

impl<C: Payload> Protocol for RequestIds<C> {
    type Offers = ReplicatedLog<C>;
    type Needs = ReplicatedLog<CommandWithId<C>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.incarnation = boot.incarnation,
            Event::Request(request) => {
                let request = match request {
                    LogRequest::Append(command) => {
                        let sequence = self.next_sequence;
                        self.next_sequence = sequence.wrapping_add(1);
                        LogRequest::Append(CommandWithId {
                            command,
                            client: fx.me(),
                            incarnation: self.incarnation,
                            sequence,
                        })
                    }
                    LogRequest::Compact { last_index, state } => {
                        LogRequest::Compact { last_index, state }
                    }
                    LogRequest::Read(read_id) => LogRequest::Read(read_id),
                    LogRequest::Add(node) => LogRequest::Add(node),
                    LogRequest::Remove(node) => LogRequest::Remove(node),
                    LogRequest::TransferLeadership(node) => LogRequest::TransferLeadership(node),
                };
                fx.request(request);
            }
            Event::Indication(indication) => fx.indicate(match indication {
                LogIndication::Committed { index, command } => {
                    LogIndication::Committed { index, command: command.command }
                }
                LogIndication::Leader { term, leader } => LogIndication::Leader { term, leader },
                LogIndication::Restored { index, state } => {
                    LogIndication::Restored { index, state }
                }
                LogIndication::Readable(read_id) => LogIndication::Readable(read_id),
            }),
        }
    }
}
