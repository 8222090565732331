//! The `agreement` (RB4) and `uniform_agreement` (URB4) properties.

use kernel::port::Payload;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};

use super::common::Port;
use super::message_table::{DeliveryObligation, MAX_TIMED_DELIVERIES, MessageTable};

/// Checks that if a correct process delivers a message, every correct process eventually delivers
/// it. Uniform agreement also requires this if a faulty process delivers the message.
///
/// The deadline starts at the first delivery that creates an obligation. Each of several identical
/// multicasts has its own deadline. Duplicates create no obligation, nor do the deliveries of a
/// process that is Byzantine by the end of the run. Processes that joined after the multicast are
/// exempt.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Agreement<P> {
    /// Whether to check uniform agreement, in which a delivery by any non-Byzantine process creates
    /// an obligation. In regular agreement, only deliveries by correct processes create one.
    pub(super) uniform: bool,
    pub(super) table: MessageTable<P>,
}

impl<P: Payload> Property<Port<P>> for Agreement<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        self.table.observe(moment, observation);
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let table = &self.table;
        let failures = &self.table.failures;
        table.check_deadlines(end, &|_, record, number, timing| {
            let counts = |node| match self.uniform {
                true => !failures.is_untrusted(node),
                false => failures.is_correct(node),
            };
            let mut first_deliveries = timing.first.iter().copied();
            let first = first_deliveries.find(|(_, node)| counts(*node));
            // If all processes in `timing.first` are faulty, look for a correct process that
            // delivered the message. Its delivery time was not recorded, so start the deadline when
            // the last process in `timing.first` became faulty.
            let fallback = || {
                let first_deliveries = timing.first.get(..MAX_TIMED_DELIVERIES)?.iter();
                let end =
                    first_deliveries.filter_map(|(_, node)| failures.faulty_since(*node)).max()?;
                Some((end, table.correct().max_by_key(|node| record.delivery_count(*node))?))
            };
            let (since, deliverer) = first.or_else(fallback)?;
            let is_missing = |node: &_| record.delivery_count(*node) < number;
            let multicast = timing.multicast.map_or(since, |multicast| multicast.min(since));
            (!is_missing(&deliverer)).then(|| DeliveryObligation {
                since,
                multicast,
                trigger: (deliverer, "delivered"),
                missing: table.correct_members_since(multicast).filter(is_missing).collect(),
                last: table.last_delivery(timing, multicast),
            })
        })
    }
}
