//! What is sent across a partition over a reliable link: it waits for the heal.

use std::rc::Rc;

use crate::kernel::id::NodeId;
use crate::kernel::time::Span;
use crate::trace::What;

use super::fate::Transit;
use crate::sim::engine::AnyEngine;
use crate::sim::journal::EventKind;

/// A copy that waits for a partition to heal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Held {
    from: NodeId,
    pub(super) to: NodeId,
    /// The row of its message.
    pub(super) row: u32,
    /// How long it will travel once it may, and how much later a Byzantine process sends it.
    delay: [Span; 2],
    /// It is late on purpose: that trouble is over only when it has arrived.
    is_late: bool,
}

impl Held {
    /// How long it will be on its way, all in all.
    pub(super) fn longest(&self) -> Span {
        let [travels, late] = self.delay.map(Span::as_nanos);
        Span::from_nanos(travels.saturating_add(late))
    }
}

impl AnyEngine<'_> {
    /// A copy waits for the heal of a partition.
    pub(crate) fn hold(&mut self, copy: Transit, fault: u32, delay: [Span; 2]) {
        let Transit { from, to, row, .. } = copy;
        self.journal.counters_mut().held += 1;
        self.copy_event(EventKind::Hold, to, row, fault, |msg, text| What::Hold {
            msg,
            to,
            text,
            fault,
        });
        self.wire.held.push(Held {
            from,
            to,
            row,
            delay,
            is_late: copy.late > Span::ZERO,
        });
    }

    /// A partition has healed: what nothing cuts any more goes on its way, in the order in which it was sent.
    pub(crate) fn release(&mut self) {
        let network = Rc::clone(&self.wire.network);
        for held in std::mem::take(&mut self.wire.held) {
            let Held {
                from,
                to,
                row,
                delay,
                is_late,
            } = held;
            if self.faults.cut_between(from, to).is_some() {
                self.wire.held.push(held);
                continue;
            }
            let copy = Transit {
                from,
                to,
                row,
                ordinal: 0,
                size: 0,
                late: Span::ZERO,
            };
            let law = network.law_between(from, to);
            let at = self.arrival(&network, law, copy, self.schedule.now(), delay);
            if is_late {
                self.disrupt(self.journal.events(), at);
            }
            if self.arrives(to, at, row) == 0 {
                let left = self.wire.in_flight.get(row).left;
                self.expect_copies(row, left - 1);
            }
        }
    }
}
