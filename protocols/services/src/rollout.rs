//! The times at which the nodes of a service are down or run a new version.
//!
//! These times are a function of the wall clock, so callers know which node is out of rotation
//! without any messages.

use kernel::prelude::*;

use super::settings::{Kill, ServiceSettings, Upgrade};

/// The time for which a node finishes its requests after an upgrade or an autoscaler has taken it
/// out of rotation.
pub(super) const DRAIN_TIME: SimDuration = SimDuration::from_secs(1);

/// The state of a node's process at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Lifecycle {
    pub is_down: bool,
    pub is_upgraded: bool,
}

/// Returns the time since the start of the run, according to a wall clock.
pub(super) const fn elapsed(now: LocalTime) -> SimDuration {
    now.since(LocalTime::from_nanos(0))
}

impl Upgrade {
    /// Returns the index of the node that is out of rotation, which may exceed the number of nodes.
    pub(super) fn draining(&self, now: SimDuration) -> Option<u32> {
        let since_start = now.as_nanos().checked_sub(self.at.as_nanos())?;
        u32::try_from(since_start.checked_div(self.period().as_nanos())?).ok()
    }

    /// Returns the times at which a node stops and restarts.
    fn outage(&self, index: u32) -> (SimDuration, SimDuration) {
        let start = self.at.saturating_add(self.period().saturating_mul(index.into()));
        (start.saturating_add(DRAIN_TIME), start.saturating_add(self.period()))
    }

    const fn period(&self) -> SimDuration {
        DRAIN_TIME.saturating_add(self.downtime)
    }
}

impl ServiceSettings {
    /// Returns the state of a node, and the time until it may change next. `stops_at` ends a
    /// removed replica.
    pub(super) fn lifecycle(
        &self,
        index: u32,
        stops_at: Option<SimDuration>,
        now: SimDuration,
    ) -> (Lifecycle, Option<SimDuration>) {
        let upgrade = self.upgrade.as_ref().map(|it| it.outage(index));
        let kills = self.kill.iter().filter(|it| it.replica == index);
        let kills = kills.map(|Kill { at, downtime, .. }| {
            (*at, at.saturating_add(downtime.unwrap_or(SimDuration::MAX)))
        });
        let mut outages = kills.chain(upgrade).chain(stops_at.map(|at| (at, SimDuration::MAX)));
        let changes = outages.clone().flat_map(|(from, until)| [from, until]);
        let next = changes.filter(|at| now < *at && *at < SimDuration::MAX).min();
        let lifecycle = Lifecycle {
            is_down: outages.any(|(from, until)| (from..until).contains(&now)),
            is_upgraded: upgrade.is_some_and(|(_, until)| until <= now),
        };
        let remaining = |at: SimDuration| SimDuration::from_nanos(at.as_nanos() - now.as_nanos());
        (lifecycle, next.map(remaining))
    }
}
