//! The counts of a ledger.

use super::report::{Extension, ObligationReport};
use crate::property::Waiver;
use crate::time::{SimDuration, SimTime};

/// The outcomes so far. A trigger has one obligation for each of its owners.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    /// The counts of obligations.
    pub(super) obligations: ObligationReport,
    /// The number of closed triggers with an obligation that was met in time.
    pub(super) completed_triggers: u64,
    pub(super) violated_triggers: u64,
    /// The cause of the first trigger that waivers closed.
    pub(super) first_waiver: Option<Waiver>,
}

impl Tally {
    pub(super) fn waive(&mut self, waiver: Waiver, count: u64) {
        self.obligations.waived += count;
        *self.obligations.waivers.entry(waiver).or_default() += count;
    }

    /// Removes waived obligations from all counts.
    pub(super) fn forget_waived(&mut self, waiver: Waiver, count: u64) {
        self.obligations.opened -= count;
        self.obligations.waived -= count;
        self.obligations.waivers.entry(waiver).and_modify(|it| *it -= count);
        self.obligations.waivers.retain(|_, it| *it > 0);
    }

    pub(super) fn violate(&mut self, count: u64, is_trigger_counted: bool) {
        self.obligations.violated += count;
        self.violated_triggers += u64::from(!is_trigger_counted);
    }

    /// Records that an obligation took `wait` and was in time only because its deadline moved.
    /// Returns the record of all such extensions, to which the caller adds the reasons.
    pub(super) fn extend(&mut self, wait: SimDuration) -> &mut Extension {
        let extension = self.obligations.extension.get_or_insert_default();
        extension.longest = extension.longest.max(wait);
        extension
    }

    /// Records that an obligation outlasted a fault that ended at `repair`, and was met at `now`.
    pub(super) fn recover(&mut self, repair: SimTime, now: SimTime) {
        let recovery = Some((repair, now.since(repair)));
        self.obligations.recovery = self.obligations.recovery.max(recovery);
    }
}
