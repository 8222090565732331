//! Validity: what a correct process casts is delivered (BEB1, RB1, URB1).
//!
//! Each of several identical casts has its own deadline, and the k-th delivery at a process belongs to the k-th cast. A delivery that
//! precedes its cast violates `no_creation` or `no_duplication`, not validity.

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};

use super::Port;
use super::message_table::{MessageTable, Owed};

/// Who must deliver what a correct process casts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Whom {
    /// Every correct process: best-effort broadcast.
    Everybody,
    /// The caster itself: reliable broadcast, in which agreement does the rest.
    Caster,
}

/// The checker.
#[derive(Clone, Debug, Hash)]
pub(super) struct Validity<P> {
    pub(super) whom: Whom,
    pub(super) table: MessageTable<P>,
}

impl<P: Payload> Property<Port<P>> for Validity<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<P>>) -> Result<(), Violation> {
        self.table.see(moment, fact);
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let table = &self.table;
        let finding = table.settle(end, &|origin, record, number, timing| {
            let is_bound = |cast: &_| table.failures.is_bound_since(origin, *cast);
            let since = timing.cast.filter(is_bound)?;
            let owes = |node: &_| record.times(*node) < number;
            let (by, last) = match self.whom {
                Whom::Everybody => (
                    table.bound_since(since).filter(owes).collect(),
                    table.last_delivery(timing, since),
                ),
                Whom::Caster => ([origin].into_iter().filter(owes).collect(), timing.own),
            };
            Some(Owed {
                since,
                asked: since,
                maker: (origin, "cast"),
                by,
                last,
            })
        });
        match (self.whom, finding) {
            (Whom::Caster, Finding::Held(_)) => {
                Finding::Held("casters delivered what they cast".into())
            }
            (_, finding) => finding,
        }
    }
}
