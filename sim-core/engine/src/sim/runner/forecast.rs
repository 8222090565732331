//! Ends a run early if its periodic timers clearly use all events before the next start or end of a
//! fault. That change can stop them, so no forecast goes beyond it.

use std::ops::ControlFlow;

use kernel::time::Moment;

use super::waits::PERIODIC_STREAK;
use crate::sim::engine::AnyEngine;
use crate::sim::outcome::StopReason;
use crate::sim::setup::Limits;
use crate::trace::EventId;

/// The first forecast is due after this fraction of the budget, and the next ones whenever the
/// number of events has doubled.
const FIRST_POLL_DIVISOR: u64 = 64;
/// The factor by which a forecast must exceed the budget.
const MARGIN: u128 = 2;

/// An extrapolation of the rate of events between two polls.
pub(super) struct Forecast {
    budget: u64,
    previous: Moment,
    next_poll: EventId,
}

impl Forecast {
    pub(super) fn new(limits: &Limits) -> Forecast {
        let first_poll = EventId::new((limits.event_budget / FIRST_POLL_DIVISOR).max(1));
        Forecast {
            budget: limits.event_budget,
            previous: Moment::START,
            next_poll: if limits.awaits_inputs { first_poll } else { EventId::MAX },
        }
    }

    /// Returns the event after which the next poll is due.
    pub(super) const fn next_poll(&self) -> EventId {
        self.next_poll
    }

    /// Returns the reason to stop now, if any. It does nothing until the next poll is due.
    pub(super) fn poll(&mut self, engine: &AnyEngine<'_>) -> ControlFlow<StopReason> {
        if engine.event_log.last_event() < self.next_poll {
            return ControlFlow::Continue(());
        }
        let now = engine.position();
        let previous = std::mem::replace(&mut self.previous, now);
        self.next_poll = EventId::new(now.event.saturating_mul(2));
        // The work that requests cause would inflate the rate, and must be checked in any case.
        let is_background = engine.last_request() <= previous.at
            && engine.last_request().after(Limits::DEFAULT_TIME) <= now.at
            && engine.is_periodic(PERIODIC_STREAK);
        let next_change = engine.faults.next_change(now.at).unwrap_or(now.at);
        let remaining = u128::from(next_change.as_nanos().saturating_sub(now.at.as_nanos()));
        let elapsed = u128::from(now.at.since(previous.at).as_nanos().max(1));
        let needed = u128::from(now.event - previous.event) * remaining / elapsed;
        if is_background && needed > MARGIN * u128::from(self.budget) {
            self.next_poll = EventId::MAX;
            return ControlFlow::Break(StopReason::Events);
        }
        ControlFlow::Continue(())
    }
}
