//! Explores small bounds first. Each further fault or timer multiplies the states of every depth, so
//! large bounds can use up the budget before they reach a failure that needs none of them.

use std::ops::ControlFlow;

use engine::sim::{Bounds, ExplorationEnd, ExplorationProgress};
use format::{Diagnostic, Scenario};

use crate::exhaustive::{
    ExploreOptions, ExploredScenario, Round, STATES_PER_INTERPRETED_CALL, covers, explore_round,
};

/// Explores every execution of a scenario within bounds. `progress` is called regularly, and can
/// stop a round. If it stops the last one, the result is inconclusive.
///
/// # Errors
/// Returns a diagnostic if the scenario has a feature that the explorer does not support, or if the
/// run has fewer than `from` events.
pub fn explore(
    scenario: &Scenario,
    options: ExploreOptions,
    progress: &mut dyn FnMut(ExplorationProgress, Round) -> ControlFlow<()>,
) -> Result<ExploredScenario, Box<Diagnostic>> {
    let divisor = u64::from(Round::PRELIMINARY_DIVISOR);
    let mut states = options.states / divisor;
    let mut memory = options.memory / divisor;
    let last = options.bounds;
    let mut rounds = preliminary_bounds(options.first_bounds, last).into_iter().peekable();
    while let Some(bounds) = rounds.next() {
        let smaller = ExploreOptions { bounds, states, memory, ..options };
        // The last round reports an error, unless it finds a counterexample first.
        let Ok(explored) = explore_round(scenario, smaller, last, progress) else {
            break;
        };
        if explored.counterexample.is_some() || explored.bounds == last {
            return Ok(explored);
        }
        // Larger bounds would end in the same way.
        if explored.exploration.end != ExplorationEnd::Complete {
            break;
        }
        while rounds.next_if(|next| covers(&explored.exploration, bounds, *next)).is_some() {}
        let used = explored.exploration.progress;
        let calls = used.handler_calls.saturating_mul(STATES_PER_INTERPRETED_CALL);
        states = states.saturating_sub(used.states.max(calls));
        memory = memory.saturating_sub(used.memory);
    }
    explore_round(scenario, options, last, progress)
}

/// Returns the bounds from `first` up to, but without, `last`. The faults and the timers rise in
/// turn.
fn preliminary_bounds(first: Bounds, last: Bounds) -> Vec<Bounds> {
    let raised = |faults: u8, timers: u8| {
        let raise = |level: u8, first: u8, last: u8| level.max(first).min(last);
        Bounds {
            crashes: raise(faults, first.crashes, last.crashes),
            restarts: raise(faults, first.restarts, last.restarts),
            losses: raise(faults, first.losses, last.losses),
            duplicates: raise(faults, first.duplicates, last.duplicates),
            timers: raise(timers, first.timers, last.timers),
            essential_nodes: last.essential_nodes,
        }
    };
    let levels = (0..u8::MAX).flat_map(|level| [raised(level, level), raised(level + 1, level)]);
    let mut rounds = Vec::from_iter(levels.take_while(|bounds| *bounds != last));
    rounds.dedup();
    rounds
}
