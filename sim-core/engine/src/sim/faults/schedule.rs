//! The times at which the activations of a fault begin and end.

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};

/// The start, duration and repetition of a fault. Its activations are numbered from 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// Condition that starts the first activation.
    pub start: Trigger,
    /// Duration of each activation. With a repetition, this must be `Forever`, or a `For` that is
    /// shorter than the period.
    pub duration: FaultDuration,
    /// The later activations, if any.
    pub repetition: Option<Repetition>,
}

impl Schedule {
    /// Creates a schedule with a single activation.
    #[must_use]
    pub const fn once(start: Trigger, duration: FaultDuration) -> Schedule {
        Schedule { start, duration, repetition: None }
    }

    /// Returns the start time of the first activation, or `None` if an event triggers it.
    #[must_use]
    pub const fn first_start(&self) -> Option<SimTime> {
        match self.start {
            Trigger::Start => Some(SimTime::ZERO),
            Trigger::At(at) => Some(SimTime::ZERO.after(at)),
            _ => None,
        }
    }

    /// Returns the start time of an activation if the first one starts at `first`. Returns `None`
    /// if the series ends before that activation.
    #[must_use]
    pub fn start_of(&self, activation: u64, first: SimTime) -> Option<SimTime> {
        let Some(Repetition { every, count, .. }) = self.repetition else {
            return (activation == 0 && first < self.latest_end()).then_some(first);
        };
        let start = first.after(every.saturating_mul(activation));
        let is_counted = count.is_none_or(|count| activation < count);
        (is_counted && start < self.latest_end()).then_some(start)
    }

    /// Returns the end time of the activation that starts at `start`, or `None` if it has no end.
    #[must_use]
    pub fn end_of(&self, start: SimTime) -> Option<SimTime> {
        let end = match self.duration {
            FaultDuration::Forever => return None,
            FaultDuration::Until(at) => SimTime::ZERO.after(at),
            FaultDuration::For(length)
            | FaultDuration::ForUntil(length, _)
            | FaultDuration::Recurring(length) => start.after(length),
        };
        Some(end.min(self.latest_end()))
    }

    /// Returns the last time at which an activation starts or ends, if the first one starts at
    /// `first`. Of an endless series, only that start counts.
    #[must_use]
    pub fn last_change(&self, first: SimTime) -> SimTime {
        if self.is_endless() {
            return first;
        }
        let last_start = self.repetition.map_or(first, |series| series.last_time(first));
        self.end_of(last_start).map_or(last_start, |end| end.max(last_start))
    }

    /// Returns the time at which any activation is cut short, and from which none starts.
    fn latest_end(&self) -> SimTime {
        let until = match self.duration {
            FaultDuration::ForUntil(_, until) => Some(until),
            _ => self.repetition.and_then(|it| it.until),
        };
        SimTime::ZERO.after(until.unwrap_or(SimDuration::MAX))
    }

    /// Returns the start times of the activations up to `limit`, in order. If an event triggers the
    /// fault, these are the earliest possible times.
    pub fn starts_until(&self, limit: SimTime) -> impl Iterator<Item = SimTime> {
        let first = self.first_start().unwrap_or(SimTime::ZERO);
        let starts = (0..).map_while(move |activation| self.start_of(activation, first));
        starts.take_while(move |start| *start <= limit)
    }

    /// Returns whether the fault belongs to a series that never ends. Such a fault extends no
    /// deadline, because no deadline would ever expire if it did.
    #[must_use]
    pub fn is_endless(&self) -> bool {
        matches!(self.duration, FaultDuration::Recurring(_))
            || self.repetition.is_some_and(|it| it.until.is_none() && it.count.is_none())
    }

    /// Returns whether each activation that has an end reaches it before the next one begins.
    pub(super) fn has_disjoint_activations(&self) -> bool {
        self.repetition.is_none_or(|repetition| match self.duration {
            FaultDuration::Forever => repetition.every > SimDuration::ZERO,
            FaultDuration::For(length) => repetition.every > length,
            FaultDuration::Until(_) | FaultDuration::ForUntil(..) | FaultDuration::Recurring(_) => {
                false
            }
        })
    }
}

/// The condition that starts a fault. A trigger fires only once, when its condition is first met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// Fires before any node boots.
    Start,
    /// Fires at the given virtual time, before any requests at the same time.
    At(SimDuration),
    /// Fires as soon as the node has sent the given number of messages to other nodes, even in the
    /// middle of a multicast. With a count of 0, fires on the first attempt to send.
    AfterSends(NodeId, u64),
    /// Fires after `count` messages from other nodes have been received and handled.
    AfterReceives {
        /// The receiver, or `None` for any node.
        node: Option<NodeId>,
        /// If set, only messages whose summary matches this kind are counted.
        kind: Option<String>,
        /// Number of messages.
        count: u64,
    },
    /// After a node has handled a number of its link's own frames, such as acknowledgments.
    AfterFrames {
        /// The receiver, or `None` to count at all nodes.
        node: Option<NodeId>,
        /// The kind of the frames.
        kind: String,
        /// The number of frames.
        count: u64,
    },
    /// Fires as soon as the node has completed the given number of durable writes, before the node
    /// executes its next effect.
    AfterWrites(NodeId, u64),
    /// Fires as soon as the node has executed the given number of effects of any kind, before the
    /// next one.
    AfterEffects(NodeId, u64),
    /// Fires when a mark has been emitted `count` times.
    OnMark {
        /// The node that emits the mark, or `None` for any node.
        node: Option<NodeId>,
        /// Name of the mark.
        name: String,
        /// Number of occurrences.
        count: u64,
    },
}

/// The duration of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultDuration {
    /// The fault never ends. Instantaneous faults also use this variant.
    Forever,
    /// The fault ends at the given virtual time.
    Until(SimDuration),
    /// The fault ends the given duration after it began.
    For(SimDuration),
    /// The fault lasts for the first duration, but at most until the second, which is a virtual
    /// time. A later trigger has no effect.
    ForUntil(SimDuration, SimDuration),
    /// The fault lasts for the given duration and is one cycle of churn that never ends. Its end
    /// does not count as a repair and extends no deadline.
    Recurring(SimDuration),
}

/// The repetition of a fault. Each activation lasts for the fault's duration.
///
/// A series with neither `until` nor `count` is permanent, and extends no deadline. In any other
/// series, each activation is a temporary fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repetition {
    /// The time from one activation to the next.
    pub every: SimDuration,
    /// The time at which the last activation ends at the latest.
    pub until: Option<SimDuration>,
    /// The maximum number of activations.
    pub count: Option<u64>,
}

impl Repetition {
    /// Returns the last time of a series that starts at `first`. An endless series has only that
    /// time.
    #[must_use]
    pub fn last_time(self, first: SimTime) -> SimTime {
        let period = self.every.as_nanos().max(1);
        let periods_until =
            |end: SimDuration| end.as_nanos().saturating_sub(first.as_nanos()).div_ceil(period);
        let count = self.until.map(periods_until).into_iter().chain(self.count).min();
        first.after(self.every.saturating_mul(count.unwrap_or(1).saturating_sub(1)))
    }
}
