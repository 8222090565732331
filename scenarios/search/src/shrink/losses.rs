//! Replaces random loss with `drop` steps, so that a failure does not depend on its seed.
//!
//! A deadline runs while the network loses messages at random. The steps of a liveness failure
//! otherwise end where its deadline starts, before the losses that cause it.

use engine::sim::{Loss, StopReason};
use engine::trace::{DropReason, TraceEventKind};
use format::Scenario;
use run::Run;

use super::Shrinker;

/// The form that the random losses during a deadline have in an interleaving.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Losses {
    /// They follow the last step.
    Random,
    /// They are steps, and the network loses nothing else.
    Listed,
}

impl Shrinker<'_> {
    /// Returns the scenario with `drop` steps instead of the random loss that a liveness failure
    /// needs, or `None` if that loses the failure.
    pub(super) fn with_listed_losses(&mut self, current: &Scenario) -> Option<Scenario> {
        if !self.failure.is_liveness() || !has_random_loss(current) {
            return None;
        }
        // The scenario is already minimized, so a failed conversion is no obstacle.
        let lacks_steps = self.lacks_steps;
        let listed = self.as_interleaving(current, Losses::Listed);
        self.lacks_steps = lacks_steps && listed.is_none();
        listed
    }
}

/// Returns whether any channel loses messages at random.
fn has_random_loss(scenario: &Scenario) -> bool {
    let network = &scenario.network;
    let overrides = network.overrides.iter().filter_map(|it| it.changes.loss);
    overrides.chain([network.loss]).any(|it| !it.is_never())
}

/// Returns the scenario without random loss, and the event of the last loss of its `run`. Returns
/// `None` if the run never became idle, because a periodic protocol has no last loss.
pub(super) fn without_random_loss(scenario: &Scenario, run: &Run) -> Option<(Scenario, u64)> {
    if run.stop_reason != StopReason::Quiescent {
        return None;
    }
    let mut events = run.trace.as_ref()?.events.iter();
    let last = events
        .rfind(|it| matches!(it.kind, TraceEventKind::Drop { reason: DropReason::Lost(_), .. }))?;
    let lossless = scenario.edited(|it| {
        it.network.default_channel.loss = Loss::NEVER;
        for channel in &mut it.network.overrides {
            channel.changes.loss = channel.changes.loss.and(Some(Loss::NEVER));
        }
    });
    Some((lossless.ok()?, last.id))
}
