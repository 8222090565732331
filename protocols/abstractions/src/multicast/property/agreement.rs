//! Agreement: what one delivers, all deliver (RB4; uniform: URB4).
//!
//! The deadline starts at the first delivery that counts, separately for each of several identical casts. Duplicates do not count, nor do
//! the deliveries of a process that is Byzantine by the end of the run.

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};

use super::Port;
use super::message_table::{LEADS_MAX, MessageTable, Owed};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub(super) struct Agreement<P> {
    /// RB4 is about what correct processes deliver. URB4 is about what any process delivers that does not deviate from its
    /// algorithm: one that does may say what it likes.
    pub(super) uniform: bool,
    pub(super) table: MessageTable<P>,
}

impl<P: Payload> Property<Port<P>> for Agreement<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<P>>) -> Result<(), Violation> {
        self.table.see(moment, fact);
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let (table, failures) = (&self.table, &self.table.failures);
        table.settle(end, &|_, record, number, timing| {
            let counts = |node| match self.uniform {
                true => !failures.has_failed(node),
                false => failures.is_correct(node),
            };
            let mut leads = timing.first.iter().copied();
            let first = leads.find(|(_, node)| counts(*node));
            // Should all who are remembered be gone, another correct deliverer stands in from the last one's end on.
            let stand_in = || {
                let leads = timing.first.get(..LEADS_MAX)?.iter();
                let end = leads.filter_map(|(_, node)| failures.gone(*node)).max()?;
                Some((end, table.correct().max_by_key(|node| record.times(*node))?))
            };
            let (since, leader) = first.or_else(stand_in)?;
            let owes = |node: &_| record.times(*node) < number;
            let cast = timing.cast.map_or(since, |cast| cast.min(since));
            (!owes(&leader)).then(|| Owed {
                since,
                asked: cast,
                maker: (leader, "delivered"),
                by: table.bound_since(cast).filter(owes).collect(),
                last: table.last_delivery(timing, cast),
            })
        })
    }
}
