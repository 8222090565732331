//! Flapping partitions.

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};

use super::fault::{Action, Fault};
use super::{ActivePartition, DormantFault, Phase};
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;

impl AnyEngine<'_> {
    /// Toggles a flapping partition between blocking and healed, and schedules the next flap.
    pub(crate) fn flap(&mut self, index: u32) {
        self.faults.scheduled_flaps -= 1;
        let (number, flap) = match &self.faults.definitions[index as usize] {
            Fault { number, action: Action::Partition { flap: Some(flap), .. }, .. } => {
                (*number, *flap)
            }
            _ => return,
        };
        let Some(partition) = self.faults.partitions.iter_mut().find(|it| it.index == index) else {
            return; // The partition has healed permanently.
        };
        partition.is_blocking = !partition.is_blocking;
        let ActivePartition { is_blocking, until, .. } = *partition;
        let (next, kind) =
            if is_blocking { (flap.0, EventKind::Fault) } else { (flap.1, EventKind::FaultEnd) };
        self.register_fault_event(kind, NodeId::ALL, number, 0);
        if !is_blocking {
            self.release_held();
        }
        self.schedule_flap(index, next, until.filter(|_| is_blocking));
    }

    /// Schedules the next flap. With `until`, the partition can suspend deadlines up to that flap, but not beyond `until`.
    pub(super) fn schedule_flap(&mut self, index: u32, after: SimDuration, until: Option<SimTime>) {
        let at = self.scheduler.now().after(after);
        if let Some(until) = until {
            let dormant = DormantFault { until: until.min(at), can_wake_system: true };
            self.faults
                .dormant_faults
                .insert(self.faults.definitions[index as usize].number, dormant);
        }
        self.schedule_fault_phase(Phase::Flap(index), at);
    }
}
