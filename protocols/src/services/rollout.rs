//! The times at which the nodes of a service are down or run a new version.
//!
//! These times are a function of the wall clock, so callers know which node is out of rotation without any messages.

use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use sim_core::kernel::settings::{Named, SpannedText};

use super::graph::ServiceInfo;
use super::settings::NODES_MAX;
use super::step::Step;

/// A rolling upgrade. One node at a time leaves the rotation, drains, stops, and restarts with the new version.
#[derive(Clone, Debug, macros::Settings)]
pub(super) struct Upgrade {
    /// Start time.
    pub at: SimDuration,
    /// Handlers that the new version adds or replaces.
    pub on: Named<Vec<Step>>,
    /// Endpoints that the new version no longer has.
    pub remove: Vec<SpannedText>,
    /// Time for which a node finishes its requests after it has left the rotation.
    #[setting(default = "1s")]
    drain: SimDuration,
    /// Time for which a node is down.
    #[setting(default = "5s", positive)]
    downtime: SimDuration,
}

/// An outage of one process. Callers are not notified.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub(super) struct Kill {
    /// Index of the node within the service.
    #[setting(default = 0, range = 0..=NODES_MAX)]
    pub replica: u32,
    /// Time at which the process is killed.
    at: SimDuration,
    /// Time until the process restarts. Default: never.
    #[setting(name = "for", positive)]
    downtime: Option<SimDuration>,
}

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
        let start = self
            .at
            .saturating_add(self.period().saturating_mul(index.into()));
        (
            start.saturating_add(self.drain),
            start.saturating_add(self.period()),
        )
    }

    const fn period(&self) -> SimDuration {
        self.drain.saturating_add(self.downtime)
    }
}

impl ServiceInfo {
    /// Returns the state of a node, and the time until it may change next. `stops_at` ends a removed replica.
    pub(super) fn lifecycle(
        &self,
        index: u32,
        stops_at: Option<SimDuration>,
        now: SimDuration,
    ) -> (Lifecycle, Option<SimDuration>) {
        let upgrade = self.settings.upgrade.as_ref().map(|it| it.outage(index));
        let kills = self.settings.kill.iter().filter(|it| it.replica == index);
        let kills = kills.map(|Kill { at, downtime, .. }| {
            (*at, at.saturating_add(downtime.unwrap_or(SimDuration::MAX)))
        });
        let mut outages = kills
            .chain(upgrade)
            .chain(stops_at.map(|at| (at, SimDuration::MAX)));
        let changes = outages.clone().flat_map(|(from, until)| [from, until]);
        let next = changes
            .filter(|at| now < *at && *at < SimDuration::MAX)
            .min();
        let lifecycle = Lifecycle {
            is_down: outages.any(|(from, until)| (from..until).contains(&now)),
            is_upgraded: upgrade.is_some_and(|(_, until)| until <= now),
        };
        let remaining = |at: SimDuration| SimDuration::from_nanos(at.as_nanos() - now.as_nanos());
        (lifecycle, next.map(remaining))
    }
}
