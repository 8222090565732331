//! Decides when a walk restarts a node, moves its cut or adds a request.
//!
//! Most bugs need a fault right after a step that has changed something, so a walk targets the node
//! of a [novel](super::novelty) step. It also disturbs the system in a *lull*, when a few steps in a
//! row have brought nothing new.

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::time::SimTime;

use super::cut::Cut;
use super::{Walker, make_ready, oldest_equal, restore, selecting};
use crate::sim::cluster::ErasedEffect;
use crate::sim::engine::interleaving::pending::{Pending, PendingEvent};
use crate::sim::engine::interleaving::{Choice, counted_effects};
use crate::sim::ids::node_id;
use crate::sim::interleaving::StepAction;

/// The percentage of the restarts of a target that interrupt its step.
const INTERRUPTING_PERCENT: u32 = 50;
/// The percentage of the moves in a lull that heal an existing cut.
const HEALING_PERCENT: u32 = 75;
/// The percentage of the added requests that go to the target, which may be cut off.
const TARGET_REQUEST_PERCENT: u32 = 50;

/// The node that a fault affects before the next step.
#[derive(Clone, Copy)]
pub(super) struct Target {
    node: NodeId,
    crashes: bool,
}

impl Walker {
    /// Inspects the effects of the current step before they happen, and may target its node. Returns
    /// the number of effects after which the node crashes, if it crashes within the step.
    pub(in crate::sim::engine::interleaving) fn inspect_step(
        &mut self,
        node: NodeId,
        effects: &[ErasedEffect],
        overlay: &Overlay,
    ) -> Option<u64> {
        if let Some(turns) = &mut self.turns {
            turns.end_step(node, effects);
        }
        let is_novel = self.novelty.end_step(effects)?;
        if let Some(length) = self.tear(effects) {
            self.down = Some(node);
            return Some(counted_effects(&effects[..length], node, overlay));
        }
        if !is_novel {
            return None;
        }
        let mut percent = self.faults.target_percent;
        if effects.iter().any(is_milestone) {
            percent += self.faults.milestone_percent;
        }
        let count = counted_effects(effects, node, overlay);
        if count == 0 || !self.stream.percent(percent) {
            return None;
        }
        let restarts = self.may_crash && self.faults.restarts_targets;
        let interrupts = restarts && self.stream.percent(INTERRUPTING_PERCENT);
        self.target = Some(Target { node, crashes: restarts && !interrupts });
        if !interrupts {
            return None;
        }
        self.down = Some(node);
        Some(self.stream.below(count + 1))
    }

    /// May tear a step between two of its writes. Returns the number of effects before the crash.
    fn tear(&mut self, effects: &[ErasedEffect]) -> Option<usize> {
        let is_write = |index: &usize| matches!(effects[*index], ErasedEffect::Persist { .. });
        let mut writes = (0..effects.len()).filter(is_write);
        let count = writes.clone().count();
        if count < 2 || !self.may_crash || !self.stream.percent(self.faults.tear_percent) {
            return None;
        }
        Some(writes.nth(self.stream.index(count - 1))? + 1)
    }

    /// May move the cut and add a request, if there is a target or a lull. Returns the node that
    /// crashes next, if any.
    pub(super) fn disturb(&mut self, pending: &mut Pending) -> Option<NodeId> {
        let (target, cut) = match self.target.take() {
            Some(target) => {
                let moves = self.stream.percent(self.faults.target_cut_percent);
                (target, moves.then(|| self.cut_around(target.node)))
            }
            None if self.is_in_lull() => self.end_lull(),
            None => return None,
        };
        self.novelty.repeated_steps = 0;
        self.undisturbed_steps = 0;
        if let Some(cut) = cut {
            self.move_cut(cut, pending);
        }
        if self.stream.percent(self.faults.request_percent) {
            let is_at_target = self.stream.percent(TARGET_REQUEST_PERCENT);
            let node = if is_at_target { target.node } else { self.random_node() };
            Walker::add_request(node, pending);
        }
        (target.crashes && self.may_crash).then_some(target.node)
    }

    fn is_in_lull(&self) -> bool {
        let is_uneventful = self.novelty.repeated_steps >= self.faults.repeated_steps
            || self.undisturbed_steps > self.faults.undisturbed_steps;
        is_uneventful && self.down.is_none()
    }

    /// Returns a random target, and the next cut if it moves.
    fn end_lull(&mut self) -> (Target, Option<Cut>) {
        let node = self.random_node();
        let crashes = self.stream.percent(self.faults.lull_restart_percent);
        let cut = self.stream.percent(self.faults.lull_cut_percent).then(|| {
            let heals = self.cut != Cut::NONE && self.stream.percent(HEALING_PERCENT);
            if heals { Cut::NONE } else { self.cut_around(node) }
        });
        (Target { node, crashes }, cut)
    }

    pub(super) fn random_node(&mut self) -> NodeId {
        node_id(self.stream.index(self.nodes))
    }

    /// Returns a minority that contains `node`.
    fn cut_around(&mut self, node: NodeId) -> Cut {
        let cut = Cut::NONE.with(node);
        if self.nodes > 4 && self.stream.percent(50) { cut.with(self.random_node()) } else { cut }
    }

    /// Replaces the cut.
    pub(super) fn move_cut(&mut self, cut: Cut, pending: &mut Pending) {
        let previous = std::mem::replace(&mut self.cut, cut);
        if self.faults.cuts_delay {
            let is_released =
                |event: &mut PendingEvent| previous.blocks(event) && !cut.blocks(event);
            let count = pending.events.len();
            pending.events.extend(pending.withheld.extract_if(.., is_released));
            if pending.events.len() > count {
                pending.events[count..].iter_mut().for_each(|event| _ = make_ready(event));
                pending.events.sort_by_key(|event| event.sequence);
            }
        }
        let is_stopped = |it: &mut PendingEvent| cut.blocks(it) && self.can_withhold(it);
        pending.withheld.extend(pending.events.extract_if(.., is_stopped));
    }

    /// Returns the next step while `node` is down: the loss of a withheld message, or the restart.
    pub(super) fn recover(&mut self, node: NodeId, pending: &mut Pending, now: SimTime) -> Choice {
        if let Some(restarts) = &mut self.restarts {
            restarts[node.index()] = now;
            if let Some(lost) = pending.withheld.iter().position(|it| it.sender() == Some(node)) {
                let index = restore(pending, lost);
                let index = oldest_equal(pending, index);
                return Choice {
                    action: StepAction::Drop(node),
                    ..selecting(&pending.events, index)
                };
            }
        }
        self.down = None;
        Choice::unlisted(StepAction::Restart, node, None)
    }
}

const fn is_milestone(effect: &ErasedEffect) -> bool {
    matches!(
        effect,
        ErasedEffect::Persist { .. } | ErasedEffect::Indicate { .. } | ErasedEffect::Mark(_)
    )
}
