//! The narrow trait between the engine and the processes of a run.
//!
//! The engine has no type parameters, so it is compiled once for all protocols. Whatever has a type of the protocol (programs,
//! disks, messages, names of timers, requests, indications, properties of the port) lives behind [`Cluster`]. The engine names
//! such a value by its row in a table there, and knows its digest and its size. Calls go one way, from the engine to the cluster,
//! and one call an event runs a handler: [`Cluster::handle`].

use std::fmt::Display;

use serde::Serialize;

use crate::kernel::canonical::{Digest, Fold, digest};
use crate::kernel::env::Env;
use crate::kernel::id::NodeId;
use crate::kernel::port::Group;
use crate::kernel::property::{End, Measure, Moment};
use crate::kernel::time::{SimTime, Span};
use crate::kernel::wire;

use super::live::Life;
use super::outcome::Verdict;
use super::schedule::Due;

/// A value with a type of the protocol, by its row in the table of its kind. Whoever drops the last name of a row frees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value {
    /// What travels over the network.
    Message(u32),
    /// The name of a timer.
    Timer(u32),
    /// What the workload asks.
    Request(u32),
    /// What a process says through its uppermost port.
    Indication(u32),
    /// A write to stable storage.
    Write(u32),
}

/// The event for which a handler runs, see [`Event`](crate::kernel::protocol::Event).
#[derive(Clone, Copy, Debug)]
pub enum PlainEvent {
    /// The process starts. The incarnation counts its earlier starts.
    Boot { incarnation: u32 },
    /// A message arrives. Its row is free after the last copy.
    Message { from: NodeId, row: u32, last: bool },
    /// A timer runs out. Its row is free afterwards.
    Timer(u32),
    /// The workload asks for something. Its row is free afterwards.
    Request(u32),
    /// The process leaves its group, see [`Protocol::leave`](crate::kernel::protocol::Protocol::leave).
    Leave,
}

/// An effect as plain data, see [`Effect`](crate::kernel::protocol::Effect): it can wait, be dropped, and be carried out.
#[derive(Clone, Copy, Debug)]
pub enum PlainEffect {
    /// Sends a message.
    Send(Transmission),
    /// Says something through the uppermost port.
    Indicate { row: u32, hash: u64 },
    /// Arms a timer.
    Arm { row: u32, hash: u64, span: Span },
    /// Stops a timer.
    Disarm { row: u32, hash: u64 },
    /// Writes to stable storage.
    Persist { row: u32, hash: u64 },
    /// Leaves a mark.
    Mark(&'static str),
    /// Says how much there is of something.
    Level(&'static str, u64),
}

impl PlainEffect {
    /// The value that it names, if it names one.
    pub const fn value(self) -> Option<Value> {
        match self {
            PlainEffect::Send(sent) => Some(Value::Message(sent.body)),
            PlainEffect::Indicate { row, .. } => Some(Value::Indication(row)),
            PlainEffect::Arm { row, .. } | PlainEffect::Disarm { row, .. } => {
                Some(Value::Timer(row))
            }
            PlainEffect::Persist { row, .. } => Some(Value::Write(row)),
            PlainEffect::Mark(_) | PlainEffect::Level(..) => None,
        }
    }
}

/// A message that a process sends to another or to a group.
#[derive(Clone, Copy, Debug)]
pub struct Transmission {
    pub to: Group,
    /// The row of what it says.
    pub body: u32,
    /// Which of the sends of its process it is, in all its lives.
    pub ordinal: u32,
    pub digest: Digest,
}

/// What a handler is lent for one event: the world as its process may see it, and room for its effects.
#[derive(Clone, Debug)]
pub struct HandlerContext {
    pub env: Env,
    pub effects: Vec<PlainEffect>,
}

/// What properties are shown, see [`Fact`](crate::kernel::property::Fact).
#[derive(Clone, Copy, Debug)]
pub enum PlainFact {
    Requested(NodeId, u32),
    Indicated(NodeId, u32),
    Away(NodeId),
    Crashed(NodeId),
    Recovered(NodeId),
    Failed(NodeId),
    Omitted(NodeId),
    Disrupted(SimTime),
    Healed,
}

/// What can be done with a value whose type is not known: print its summary, and encode it.
pub trait Data: Display {
    /// Its bytes, in place of what is in `room`.
    fn encode_into(&self, room: &mut Vec<u8>);

    /// How many bytes that are.
    fn size(&self) -> usize;

    /// Its hash, see [`digest`].
    fn hash(&self) -> u64;

    /// Its bytes.
    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.encode_into(&mut bytes);
        bytes
    }
}

impl<T: Display + Serialize> Data for T {
    fn encode_into(&self, room: &mut Vec<u8>) {
        wire::encode_into(self, room);
    }

    fn size(&self) -> usize {
        wire::size(self)
    }

    fn hash(&self) -> u64 {
        digest(self).hash
    }
}

/// The processes of a run, as the engine sees them.
pub trait Cluster {
    /// Runs the handler of a process for one event, and writes down its effects.
    fn handle(&mut self, node: NodeId, input: PlainEvent, step: &mut HandlerContext);

    /// Reads what the handlers of these processes will need for what is due. The memory of a large cluster is slow, but
    /// reads that do not depend on each other go on at the same time. The result means nothing.
    fn prefetch(&self, next: &[(NodeId, Due)]) -> u32;

    /// A value, to be printed or encoded.
    fn value(&self, value: Value) -> &dyn Data;

    /// Drops a value and frees its row.
    fn free(&mut self, value: Value);

    /// The last so many sends of a process have not happened: their ordinals are those of the next ones.
    fn take_back_sends(&mut self, node: NodeId, count: u32);

    /// A second message that says the same; its row.
    fn copy_message(&mut self, row: u32) -> u32;

    /// The message that these bytes stand for; none if they stand for none.
    fn read_message(&mut self, bytes: &[u8]) -> Option<u32>;

    /// The request that these bytes stand for, and its hash.
    fn read_request(&mut self, bytes: &[u8]) -> Option<(u32, u64)>;

    /// What a job asks for that has asked `n` times before, and its hash.
    fn request(&mut self, job: u32, n: u64) -> (u32, u64);

    /// Do two rows hold the name of the same timer?
    fn is_same_timer(&self, one: u32, other: u32) -> bool;

    /// A process that recovers gets a new program.
    fn rebuild(&mut self, node: NodeId);

    /// New programs on empty disks, and nothing observed yet. What jobs ask for and what is judged stays. See [`Cluster::built`].
    fn restart(&mut self, nodes: u32, memory: u64);

    /// How many processes there are: not all, if they take more memory than they may.
    fn built(&self) -> usize;

    /// Accounted bytes of the state of a process: its program and its disk.
    fn state_bytes(&self, node: NodeId) -> u64;

    /// Returns the accounted size of all checkers and metrics, in bytes.
    fn checker_bytes(&self) -> u64;

    /// A write is on the disk of a process. Its row is free afterwards.
    fn apply(&mut self, node: NodeId, write: u32);

    /// The disk of a process is empty.
    fn lose_disk(&mut self, node: NodeId);

    /// Gives a process the disk that it had in an earlier life; false if its bytes cannot be read.
    fn restore(&mut self, life: &Life) -> bool;

    /// The bytes of the disk of a process.
    fn disk(&self, node: NodeId) -> Vec<u8>;

    /// Shows something to the properties.
    fn observe(&mut self, moment: Moment, seen: PlainFact);

    /// Remembers the state of a process, for invariants about what an event may change.
    fn remember(&mut self, node: NodeId);

    /// Shows the states of all processes to the invariants, after an event of this one.
    fn inspect(&mut self, moment: Moment, node: NodeId, is_up: &dyn Fn(NodeId) -> bool);

    /// The verdicts of the properties; [`End::within`] is filled in for each.
    fn finish(&mut self, end: &End) -> Vec<Verdict>;

    /// What has been measured so far, as if the run ended now.
    fn measure(&self, end: &End) -> Vec<Measure>;

    /// What [`Cluster::finish`] would give now; the properties go on.
    fn verdicts(&self, end: &End) -> Vec<Verdict>;

    /// The state of a process for people: its program, and its disk if it has one.
    fn state_text(&self, node: NodeId) -> String;

    /// Takes the state of a process into a hash: its program and its disk.
    fn hash_process(&self, node: NodeId, hash: &mut Fold);

    /// How many rows are taken.
    fn rows(&self) -> usize;
}
