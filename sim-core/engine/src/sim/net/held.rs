//! Messages that a reliable link buffers until a partition heals.

use kernel::time::SimDuration;

use super::NetworkState;
use super::copy::Transit;
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::trace::{FaultNumber, TraceEventKind};

/// A message copy that is waiting for a partition to heal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeldCopy {
    pub(crate) copy: Transit,
    /// The network delay after release, and the additional delay from faults.
    pub(crate) delay: [SimDuration; 2],
    /// The fault that adds a scripted or temporary delay, if any. Such a delay suspends deadlines
    /// until the copy arrives.
    pub(crate) delayed_by: Option<FaultNumber>,
    /// The partition that holds the copy.
    pub(crate) fault: FaultNumber,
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
        self.net.hold(HeldCopy { copy, delay, delayed_by, fault });
    }

    /// Releases the held copies that are no longer blocked by a partition, in send order.
    pub(crate) fn release_held(&mut self) {
        for held in self.net.take_held() {
            let HeldCopy { copy, delay, delayed_by, .. } = held;
            let Transit { from, to, slot, .. } = copy;
            if let Some(fault) = self.faults.partition_between(from, to) {
                // Another partition that keeps the copy has an effect too, and must suspend the
                // deadlines.
                if fault != held.fault {
                    self.record_fault_effect(fault, self.event_log.last_event());
                }
                self.net.hold(HeldCopy { fault, ..held });
                continue;
            }
            let at = self.net.arrival_time(copy, delay, self.scheduler.now());
            if delayed_by.is_some() {
                self.suspend_deadlines(self.event_log.last_event(), at, delayed_by);
            }
            if self.forward(copy, at) == 0 {
                self.release_copy(to, slot);
            }
        }
    }
}

impl NetworkState {
    /// Keeps a copy until a partition heals.
    pub(crate) fn hold(&mut self, copy: HeldCopy) {
        self.held.push(copy);
    }

    /// Removes and returns all held copies, in send order.
    pub(crate) fn take_held(&mut self) -> Vec<HeldCopy> {
        std::mem::take(&mut self.held)
    }

    /// Returns whether a copy is waiting for the partition with the number `fault` to heal.
    pub(crate) fn is_holding_for(&self, fault: FaultNumber) -> bool {
        self.held.iter().any(|held| held.fault == fault)
    }

    /// Returns the number of copies that are waiting for a partition to heal.
    #[inline]
    pub(crate) fn held(&self) -> usize {
        self.held.len()
    }
}
