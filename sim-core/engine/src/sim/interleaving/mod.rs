//! Interleavings: sequences of steps that replace the event queue for a part of a run. They
//! reproduce the counterexamples of an exhaustive exploration and minimized failures, and they run
//! random walks. `engine/interleaving` executes them.

mod record;
mod step;

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};

use crate::trace::FaultNumber;
pub use record::recorded_steps;
pub use step::{InterleavingStep, StepAction, StepOrigin};
pub(super) use step::{short_digest, step_text, step_texts};

/// The virtual time between two steps without a time.
pub(super) const STEP_INTERVAL: SimDuration = SimDuration::from_millis(1);

/// A sequence of steps that determines a part of a run.
///
/// The network delivers only the messages that the steps select, and only the selected timers fire.
/// A *loopback*, which is a node's message to itself, takes no time. It arrives immediately, unless
/// the node's next listed loopback selects it.
///
/// A step that is impossible in the current state is skipped. After the last step, the remaining
/// messages and timers proceed as usual, oldest first, and the remaining requests are discarded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Interleaving {
    /// The event after which the interleaving starts, which ends all faults. If it is 0, the
    /// interleaving starts before the nodes boot, and the faults keep their schedules.
    pub after: u64,
    /// The steps, in order.
    pub steps: Vec<InterleavingStep>,
    /// The random steps that follow `steps`, if any. The run's time limits count from their end.
    pub walk: Option<RandomWalk>,
    /// Whether the run ends with the last step.
    pub ends_run: bool,
    /// The fault number for the crashes, losses, duplicates and delays among the steps.
    pub fault: FaultNumber,
}

impl Interleaving {
    /// Returns whether the last step that crashes or restarts `node` is a restart.
    #[must_use]
    pub fn restarts(&self, node: NodeId) -> bool {
        let mut own = self.steps.iter().filter(|it| it.node == node);
        let last = own.rfind(|it| it.crashes() || it.action == StepAction::Restart);
        last.map_or(self.walk.is_some(), |it| !it.crashes())
    }
}

/// The bounds of a random walk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RandomWalk {
    /// The seed of all choices.
    pub seed: u64,
    /// Maximum number of steps.
    pub steps: u32,
    /// Whether nodes can crash and restart. With a recovery mark, one node recovers at a time.
    pub restarts: bool,
    /// The bridge that replaces the walk's other cuts and restarts, if any. It needs `restarts`.
    pub bridge: Option<Bridge>,
    /// Whether the timers of all nodes fire in the order of their deadlines, and wait only for those.
    /// A leader then keeps its followers and its lease. Otherwise, each timer waits for its whole
    /// duration. A list of such steps needs the times of the firings.
    pub keeps_deadlines: bool,
    /// Whether all pending events have about the same chance, and only the bridge disturbs the nodes.
    /// This suits a short walk, in which the rivals must overlap from the start.
    pub is_even: bool,
    /// Whether messages can be duplicated.
    pub duplicates: bool,
    /// Whether no message arrives after one from a later incarnation of its sender, as on a
    /// simulated reliable link. A crash then loses the messages that the walk has withheld.
    pub drops_stale_messages: bool,
    /// Whether the requests keep their order, and the run continues only if all were issued.
    pub keeps_workload: bool,
}

impl RandomWalk {
    /// Maximum number of nodes.
    pub const NODES_MAX: u32 = 16;
}

/// The two sides of a partition, and a node that reaches both. That node restarts whenever it
/// turns from one peer to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bridge {
    /// The node between the sides.
    pub node: NodeId,
    /// The sides, with one bit for each node. The other nodes reach all nodes.
    pub sides: [u32; 2],
    /// The number of steps before the sides part. Many protocols heed only a rival that has kept up.
    pub after: u32,
}

/// The way in which a run followed its interleaving.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InterleavingOutcome {
    /// The positions of the steps that were impossible.
    pub skipped: Vec<usize>,
    /// The positions of the steps that selected a value with another text, each with that text.
    pub changed: Vec<(usize, String)>,
    /// Whether some requests of the workload were not issued.
    pub omits_requests: bool,
    /// The time from which the run continued after its last step, if it did.
    pub continued_at: Option<SimTime>,
    /// The message that waited longest for its step.
    pub longest_hold: Option<HeldMessage>,
    /// The timer that was overdue longest.
    pub latest_timer: Option<LateTimer>,
    /// The last event of the last step, once all steps are done.
    pub last_event: Option<u64>,
}

/// A message that an interleaving has kept from its receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeldMessage {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The kind of the message.
    pub kind: &'static str,
    /// The time until its delivery, or until the last step.
    pub duration: SimDuration,
}

/// A timer that an interleaving has kept from firing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LateTimer {
    /// The node that has set the timer.
    pub node: NodeId,
    /// The duration for which the timer was set.
    pub timeout: SimDuration,
    /// The time from its expiry until it fired, or until the last step.
    pub duration: SimDuration,
}
