//! A walk that looks for promises that do not survive a restart.
//!
//! Two quorums intersect in one node, and both rely on that node's state. A *bridged* walk therefore
//! partitions two sides, which can both reach the bridge. The bridge restarts whenever it turns from
//! a peer that it has answered to another one. So does any node that has only answered messages
//! since its boot, because a restart interrupts none of its own operations.

use kernel::id::NodeId;

use super::cut::Cut;
use super::{Walker, selecting};
use crate::sim::cluster::ErasedEffect;
use crate::sim::engine::interleaving::Choice;
use crate::sim::engine::interleaving::pending::Pending;
use crate::sim::interleaving::{Bridge, RandomWalk, StepAction};

/// The progress of a bridged walk.
pub(super) struct Turns {
    bridge: Bridge,
    /// The number of steps so far.
    steps: u32,
    histories: [History; RandomWalk::NODES_MAX as usize],
    /// The sender of the current step's message, if it has one. A loopback continues the step.
    sender: Option<NodeId>,
    postponed: Option<Postponed>,
}

/// The activity of a node since its boot.
#[derive(Clone, Copy, Default)]
struct History {
    /// Whether it has handled a timer or a request.
    has_initiative: bool,
    /// The latest peer whose message has made it send something.
    answered: Option<NodeId>,
}

/// A step that waits for the restart of its receiver.
struct Postponed {
    action: StepAction,
    /// Identifies the message, whose index the crash and the boot can change.
    sequence: u64,
}

impl Turns {
    pub(super) fn new(bridge: Bridge) -> Turns {
        Turns { bridge, steps: 0, histories: Default::default(), sender: None, postponed: None }
    }

    pub(super) fn is_bridge(&self, node: NodeId) -> bool {
        node == self.bridge.node
    }

    pub(super) fn begin_step(&mut self, choice: &Choice) {
        let history = &mut self.histories[choice.node.index()];
        match choice.action {
            StepAction::Restart => *history = History::default(),
            StepAction::Fire | StepAction::Request => history.has_initiative = true,
            _ => (),
        }
        if sender(choice) != Some(choice.node) {
            self.sender = sender(choice);
        }
    }

    pub(super) fn end_step(&mut self, node: NodeId, effects: &[ErasedEffect]) {
        let sends = effects.iter().any(|effect| matches!(effect, ErasedEffect::Send(_)));
        if self.sender.is_some() && sends {
            self.histories[node.index()].answered = self.sender;
        }
    }

    /// Returns whether the node of a step restarts first.
    fn restarts_before(&self, choice: &Choice) -> bool {
        let History { has_initiative, answered } = self.histories[choice.node.index()];
        let turns = answered.zip(sender(choice)).is_some_and(|(old, new)| old != new);
        let has_parted = self.steps > self.bridge.after;
        has_parted && turns && (self.is_bridge(choice.node) || !has_initiative)
    }
}

impl Walker {
    /// Counts a step, and cuts the sides apart if their time has come.
    pub(super) fn may_part_sides(&mut self, pending: &mut Pending) {
        let Some(turns) = &mut self.turns else { return };
        let Bridge { sides, after, .. } = turns.bridge;
        turns.steps += 1;
        if turns.steps == after + 1 {
            self.move_cut(Cut(sides), pending);
        }
    }

    /// Returns `choice`, or the crash that precedes it.
    pub(super) fn crash_at_turn(&mut self, choice: Choice, pending: &Pending) -> Choice {
        match (&mut self.turns, choice.index) {
            (Some(turns), Some(index)) if self.may_crash && turns.restarts_before(&choice) => {
                let sequence = pending.events[index].sequence;
                turns.postponed = Some(Postponed { action: choice.action, sequence });
                self.down = Some(choice.node);
                Choice::unlisted(StepAction::Crash, choice.node, None)
            }
            _ => choice,
        }
    }

    /// Returns the postponed step, once its receiver has restarted.
    pub(super) fn resume(&mut self, pending: &Pending) -> Option<Choice> {
        if self.down.is_some() {
            return None;
        }
        let Postponed { action, sequence } = self.turns.as_mut()?.postponed.take()?;
        let index = pending.events.iter().position(|event| event.sequence == sequence)?;
        Some(Choice { action, ..selecting(&pending.events, index) })
    }
}

const fn sender(choice: &Choice) -> Option<NodeId> {
    match choice.action {
        StepAction::Deliver(from) | StepAction::Duplicate(from) => Some(from),
        _ => None,
    }
}
