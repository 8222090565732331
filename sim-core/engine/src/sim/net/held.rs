//! Messages that a reliable link buffers until a partition heals.

use kernel::time::SimDuration;

use super::transit::Transit;
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::trace::{FaultNumber, TraceEventKind};

/// A message copy that is waiting for a partition to heal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeldMessage {
    copy: Transit,
    /// The network delay after release, and the additional delay from faults.
    delay: [SimDuration; 2],
    /// The fault that adds a scripted or temporary delay, if any. Such a delay suspends deadlines
    /// until the copy arrives.
    delayed_by: Option<FaultNumber>,
    /// The partition that holds the copy.
    pub(super) fault: FaultNumber,
}

impl AnyEngine<'_> {
    /// Holds a copy until the partition heals.
    pub(crate) fn hold(
        &mut self,
        copy: Transit,
        fault: FaultNumber,
        delay: [SimDuration; 2],
        delayed_by: Option<FaultNumber>,
    ) {
        let Transit { to, slot, .. } = copy;
        self.event_log.counters_mut().held += 1;
        self.record_copy_event(EventKind::Hold, to, slot, fault, |msg, text| {
            TraceEventKind::Hold { msg, to, text, fault }
        });
        let copy = Transit { transfer: None, ..copy };
        self.net.held.push(HeldMessage { copy, delay, delayed_by, fault });
    }

    /// Releases the held copies that are no longer blocked by a partition, in send order.
    pub(crate) fn release_held(&mut self) {
        for held in std::mem::take(&mut self.net.held) {
            let HeldMessage { copy, delay, delayed_by, .. } = held;
            let Transit { from, to, slot, .. } = copy;
            if let Some(fault) = self.faults.partition_between(from, to) {
                // Another partition that keeps the copy has an effect too, and must suspend the
                // deadlines.
                if fault != held.fault {
                    self.record_fault_effect(fault, self.event_log.last_event());
                }
                self.net.held.push(HeldMessage { fault, ..held });
                continue;
            }
            let at = self.arrival_time(copy, delay);
            if delayed_by.is_some() {
                self.suspend_deadlines(self.event_log.last_event(), at, delayed_by);
            }
            if self.forward(copy, at) == 0 {
                self.release_copy(to, slot);
            }
        }
    }
}
