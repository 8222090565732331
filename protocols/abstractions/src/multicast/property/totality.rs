//! Totality: if one correct process delivers some message, every correct process delivers some (BRB5).
//!
//! Cachin, Guerraoui and Rodrigues give every cast an instance of its own, and what is delivered in it need not be the
//! same (that is consistency). The port has no names for instances, so this checker counts: in the end all correct
//! processes have delivered equally many messages from an origin. If in each instance all deliver or none, they have; so what
//! this calls a violation is one. The reverse does not hold: who misses one instance and another misses the next go
//! undetected. It is agreement on numbers: the k-th delivery from an origin by anybody is owed by all. It keeps a record for
//! each message, as agreement does: less than a KiB. Who joins later has no place in this count, and is asked for nothing.
//!
//! Duplicates and deliveries replayed from a log are not counted.

use alloc::collections::BTreeMap;
use core::fmt;

use serde::{Deserialize, Serialize};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};

use super::message_table::MessageTable;
use super::{Agreement, Port};
use crate::multicast::port::Deliver;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub(super) struct Totality<P> {
    /// Tells what counts as a delivery: no duplicate, and nothing that a recovering process reads from its log.
    table: MessageTable<P>,
    /// How many messages a process has delivered from an origin.
    delivered: BTreeMap<(NodeId, NodeId), u32>,
    numbers: Agreement<Nth>,
}

/// The place of a delivery among those from its origin, from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Nth(u32);

impl fmt::Display for Nth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "message {}", self.0)
    }
}

impl<P: Payload> Totality<P> {
    pub(super) fn new(nodes: u32) -> Self {
        Totality {
            table: MessageTable::new(nodes),
            delivered: BTreeMap::new(),
            numbers: Agreement {
                uniform: false,
                table: MessageTable::timed(nodes),
            },
        }
    }
}

impl<P: Payload> Property<Port<P>> for Totality<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<P>>) -> Result<(), Violation> {
        let seen = self.table.see(moment, fact);
        let counts = seen.is_some_and(|(record, times)| times <= record.due());
        let nth;
        let fact = match *fact {
            Fact::Indicated(node, Deliver { origin, .. }) if counts => {
                let (count, origin) = (self.delivered.entry((node, *origin)).or_insert(0), *origin);
                *count += 1;
                let payload = Nth(*count);
                nth = Deliver { origin, payload };
                Some(Fact::Indicated(node, &nth))
            }
            Fact::Recovered(node) if self.table.failures.joined(node) == Some(moment) => {
                Some(Fact::Excused(node))
            }
            _ => fact.through(|_| None, |_| None),
        };
        fact.map_or(Ok(()), |fact| self.numbers.see(moment, &fact))
    }

    fn finish(&mut self, end: &End) -> Finding {
        self.numbers.finish(end)
    }
}
