//! Messages that a reliable link buffers until a partition heals.

use kernel::time::SimDuration;

use super::NetworkState;
use super::copy::Transit;
use crate::trace::FaultNumber;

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

impl NetworkState {
    /// Keeps a copy until a partition heals.
    pub(crate) fn hold(&mut self, copy: HeldCopy) {
        self.held.push(copy);
    }

    /// Removes and returns all held copies, in send order.
    pub(crate) fn take_held(&mut self) -> Vec<HeldCopy> {
        std::mem::take(&mut self.held)
    }

    /// Returns the copies that are waiting for a partition to heal.
    pub(crate) fn held_copies(&self) -> impl Iterator<Item = &Transit> {
        self.held.iter().map(|held| &held.copy)
    }

    /// Returns the number of copies that are waiting for a partition to heal.
    #[inline]
    pub(crate) fn held(&self) -> usize {
        self.held.len()
    }
}
