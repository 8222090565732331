//! The `agreement` (RB4) and `uniform_agreement` (URB4) properties.

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};

use super::Port;
use super::message_table::{LEADS_MAX, MessageTable, PendingDelivery};

/// Checks that if a correct process delivers a message, every correct process eventually delivers it. Uniform agreement
/// also requires this if a faulty process delivers the message.
///
/// The deadline starts at the first delivery that counts, separately for each of several identical broadcasts.
/// Duplicates do not count, nor do the deliveries of a process that is Byzantine by the end of the run. Processes that
/// joined after the broadcast are exempt.
#[derive(Clone, Debug, Hash)]
pub(super) struct Agreement<P> {
    /// Whether to check uniform agreement, in which a delivery by any non-Byzantine process creates an obligation.
    /// Otherwise, only deliveries by correct processes do.
    pub(super) uniform: bool,
    pub(super) table: MessageTable<P>,
}

impl<P: Payload> Property<Port<P>> for Agreement<P> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        self.table.see(moment, fact);
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let (table, failures) = (&self.table, &self.table.failures);
        table.settle(end, &|_, record, number, timing| {
            let counts = |node| match self.uniform {
                true => !failures.is_untrusted(node),
                false => failures.is_correct(node),
            };
            let mut leads = timing.first.iter().copied();
            let first = leads.find(|(_, node)| counts(*node));
            // If all recorded first deliverers are faulty, use another correct deliverer, and start the deadline when
            // the last of them became faulty.
            let stand_in = || {
                let leads = timing.first.get(..LEADS_MAX)?.iter();
                let end = leads
                    .filter_map(|(_, node)| failures.faulty_since(*node))
                    .max()?;
                Some((end, table.correct().max_by_key(|node| record.times(*node))?))
            };
            let (since, leader) = first.or_else(stand_in)?;
            let owes = |node: &_| record.times(*node) < number;
            let cast = timing.cast.map_or(since, |cast| cast.min(since));
            (!owes(&leader)).then(|| PendingDelivery {
                since,
                asked: cast,
                maker: (leader, "delivered"),
                by: table.bound_since(cast).filter(owes).collect(),
                last: table.last_delivery(timing, cast),
            })
        })
    }
}
