//! Recognizes periodic timers. A protocol does not declare them, so the engine observes how each
//! timer was armed.

use kernel::id::NodeId;
use kernel::time::SimDuration;

use crate::trace::EventId;

/// A timer of this duration can be left from an input, even if that input has armed it again.
const LONG_TIMER: SimDuration = SimDuration::from_secs(20);

/// The history of an armed timer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Recurrence {
    /// The number of timers that have fired in a row, each of which has led to the next.
    pub(super) streak: u8,
    /// Whether the timer is short, and has just fired or been armed under the same name.
    pub(super) is_repeated: bool,
}

/// A timer that a node arms.
#[derive(Clone, Copy)]
pub(super) struct Arming {
    /// The hash of its name.
    pub(super) hash: u64,
    /// The event whose handler arms it.
    pub(super) cause: EventId,
    pub(super) duration: SimDuration,
    /// Whether it replaces an armed timer.
    pub(super) replaces: bool,
}

/// The timer of the protocol that has fired last at each node.
#[derive(Clone, Debug, Default)]
pub(super) struct Firings {
    /// Indexed by node, up to the highest one at which a timer has fired.
    latest: Vec<Firing>,
    last_request: EventId,
}

#[derive(Clone, Copy, Debug, Default)]
struct Firing {
    hash: u64,
    event: EventId,
    streak: u8,
    is_repeated: bool,
}

impl Firings {
    /// Forgets all firings, and keeps the allocation.
    pub(super) fn clear(&mut self) {
        self.latest.clear();
        self.last_request = EventId::NONE;
    }

    /// Records a request. A timer that is armed after it may belong to it, and starts a new streak.
    pub(super) const fn on_request(&mut self, event: EventId) {
        self.last_request = event;
    }

    /// Records that a timer fires in `event`.
    pub(super) fn on_firing(&mut self, node: NodeId, hash: u64, event: EventId, timer: Recurrence) {
        if self.latest.len() <= node.index() {
            self.latest.resize(node.index() + 1, Firing::default());
        }
        let streak = timer.streak.saturating_add(1);
        self.latest[node.index()] = Firing { hash, event, streak, is_repeated: timer.is_repeated };
    }

    /// Returns the history of a timer that `node` arms now.
    pub(super) fn recurrence(&self, node: NodeId, timer: Arming) -> Recurrence {
        let latest = self.latest.get(node.index()).copied().unwrap_or_default();
        let has_just_fired = latest.hash == timer.hash && latest.event > self.last_request;
        // A periodic timer can start separate work, such as a lease.
        let is_separate = latest.is_repeated && !timer.replaces && timer.duration >= LONG_TIMER;
        let continues_streak = has_just_fired || latest.event == timer.cause && !is_separate;
        Recurrence {
            streak: if continues_streak { latest.streak } else { 0 },
            is_repeated: (has_just_fired || timer.replaces) && timer.duration < LONG_TIMER,
        }
    }
}
