//! The CRDT port: updates of a counter and a set, and the resulting values.

use alloc::collections::BTreeSet;
use core::fmt;

use clocks::VectorTime;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

/// An update, which takes effect at the local replica without waiting for other replicas.
#[payload]
pub enum CrdtUpdate {
    /// Adds an amount to the counter.
    #[display("Increment({_0})")]
    Increment(u32),
    /// Subtracts an amount from the counter.
    #[display("Decrement({_0})")]
    Decrement(u32),
    /// Adds an element to the set.
    #[display("Add({_0})")]
    Add(Text),
    /// Removes an element from the set. Cancels only the additions that the replica has already
    /// applied.
    #[display("Remove({_0})")]
    Remove(Text),
}

/// The values of a replica. A replica indicates its view after every change and after a restart.
#[payload]
#[derive(Default)]
pub struct ReplicaView {
    /// The number of updates of each process that the values include. They are always that
    /// process's first updates.
    pub version: VectorTime,
    /// The value of the counter.
    pub counter: i64,
    /// The elements of the set.
    pub elements: BTreeSet<Text>,
}

impl fmt::Display for ReplicaView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "counter {}, set {{", self.counter)?;
        for (index, element) in self.elements.iter().enumerate() {
            write!(f, "{}{element}", if index == 0 { "" } else { ", " })?;
        }
        write!(f, "}}, version {}", self.version)
    }
}

/// The port of a replicated counter and set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Crdt;

impl Port for Crdt {
    type Request = CrdtUpdate;
    type Indication = ReplicaView;
}
