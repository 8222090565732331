//! The `validity` property (BEB1, RB1, URB1).

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};

use super::Port;
use super::message_table::{MessageTable, PendingDelivery};

/// The processes that must deliver a message that a correct process broadcasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Receivers {
    /// Every correct process, as in best-effort broadcast.
    Everybody,
    /// Only the sender, as in reliable broadcast. Agreement then extends the delivery to the other processes.
    Caster,
}

/// Checks that if a correct process broadcasts a message, the required receivers eventually deliver it. Depending on
/// the guarantee, these are all correct processes or only the sender.
///
/// Each of several identical broadcasts has its own deadline, and the k-th delivery at a process belongs to the k-th
/// broadcast. A delivery that precedes its broadcast violates `no_creation` or `no_duplication`, not validity.
/// Processes that joined after the broadcast are exempt.
#[derive(Clone, Debug, Hash)]
pub(super) struct Validity<P> {
    pub(super) whom: Receivers,
    pub(super) table: MessageTable<P>,
}

impl<P: Payload> Property<Port<P>> for Validity<P> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        self.table.see(moment, fact);
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let table = &self.table;
        let finding = table.settle(end, &|origin, record, number, timing| {
            let is_bound = |cast: &_| table.failures.is_correct_member_since(origin, *cast);
            let since = timing.cast.filter(is_bound)?;
            let owes = |node: &_| record.times(*node) < number;
            let (by, last) = match self.whom {
                Receivers::Everybody => (
                    table.bound_since(since).filter(owes).collect(),
                    table.last_delivery(timing, since),
                ),
                Receivers::Caster => ([origin].into_iter().filter(owes).collect(), timing.own),
            };
            Some(PendingDelivery {
                since,
                asked: since,
                maker: (origin, "cast"),
                by,
                last,
            })
        });
        match (self.whom, finding) {
            (Receivers::Caster, CheckResult::Held(_)) => {
                CheckResult::Held("senders delivered their own messages".into())
            }
            (_, finding) => finding,
        }
    }
}
