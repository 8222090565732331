//! Request ids for a replicated log, so that equal commands from different requests stay distinct.
//!
//! Source: Ongaro 2014, section 6.3, and the client timestamps of Castro and Liskov 1999, section 4.1.
//! A log recognizes a retransmitted command by equality. Without ids it would also merge two requests
//! that happen to be equal, and commit only one. Cost: no messages, and three integers per command.

use core::fmt;
use core::marker::PhantomData;

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;

use crate::replicated_log::{Demand, Notice, ReplicatedLog};

/// A command with the id of the request that submitted it. It is displayed as the command alone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Identified<C> {
    /// The command.
    pub command: C,
    /// The node that received the request.
    pub client: NodeId,
    /// That node's incarnation.
    pub incarnation: u32,
    /// The number of the request within that incarnation, from 0.
    pub sequence: u32,
}

impl<C: fmt::Display> fmt::Display for Identified<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.command.fmt(f)
    }
}

/// A layer that adds an id to each appended command, and removes it from each committed one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RequestIds<C> {
    incarnation: u32,
    next_sequence: u32,
    command: PhantomData<fn() -> C>,
}

impl<C> Default for RequestIds<C> {
    fn default() -> Self {
        RequestIds {
            incarnation: 0,
            next_sequence: 0,
            command: PhantomData,
        }
    }
}

impl<C: Payload> Protocol for RequestIds<C> {
    type Offers = ReplicatedLog<C>;
    type Needs = ReplicatedLog<Identified<C>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.incarnation = boot.incarnation,
            Event::Request(request) => {
                let request = match request {
                    Demand::Append(command) => {
                        let sequence = self.next_sequence;
                        self.next_sequence = sequence.wrapping_add(1);
                        Demand::Append(Identified {
                            command,
                            client: fx.me(),
                            incarnation: self.incarnation,
                            sequence,
                        })
                    }
                    Demand::Compact { upto, state } => Demand::Compact { upto, state },
                    Demand::Read(number) => Demand::Read(number),
                    Demand::Add(node) => Demand::Add(node),
                    Demand::Remove(node) => Demand::Remove(node),
                };
                fx.request(request);
            }
            Event::Indication(indication) => fx.indicate(match indication {
                Notice::Committed { index, command } => Notice::Committed {
                    index,
                    command: command.command,
                },
                Notice::Leader { term, leader } => Notice::Leader { term, leader },
                Notice::Restored { index, state } => Notice::Restored { index, state },
                Notice::Readable(number) => Notice::Readable(number),
            }),
            Event::Timer(never) => match never {},
        }
    }
}
