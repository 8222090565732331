//! The ways in which a search and its shrinking depend on the kind of nodes.

use format::Scenario;
use registry::NodeKind;

use super::budget::Costs;

/// The policy for one kind of nodes.
#[derive(Clone, Copy, Default)]
pub(super) struct Policy {
    /// Whether the nodes are processes. Their runs are expensive, can have inputs that the
    /// simulation does not control, and have timers of a runtime, which reveal no time scale.
    pub(super) has_processes: bool,
    /// Whether faults are injected at random times, and only faults are shrunk. The messages of
    /// such nodes are opaque, and any other change alters the timing of the whole run.
    pub(super) uses_only_timed_faults: bool,
    /// Whether an interleaving is abandoned if it stays long. Third-party code counts its ticks, so
    /// few can be removed, and the faults are then a better description of the failure.
    pub(super) limits_steps: bool,
    /// The number of runs with faults from which a search learns message kinds, marks and disk use.
    pub(super) profiled_runs: u64,
    /// The number of engines that the shrinker keeps while it uses another one.
    pub(super) spare_engines: usize,
    /// The costs from which the default number of runs follows.
    pub(super) costs: Costs,
    /// The default budget of an exploration, if handlers are too slow to use up the memory.
    pub(super) explored_states: Option<u64>,
    /// Whether a run that cannot be simulated is only inconclusive. Otherwise, it ends the search.
    pub(super) tolerates_errors: bool,
    /// Whether a node can have state that a comparison does not see, as in a cache.
    pub(super) has_hidden_state: bool,
}

impl Policy {
    pub(super) fn of(scenario: &Scenario) -> Policy {
        let native = Policy { profiled_runs: 4, costs: Costs::NATIVE, ..Policy::default() };
        let program = Policy {
            has_processes: true,
            limits_steps: true,
            profiled_runs: 1,
            costs: Costs::PROGRAM,
            ..Policy::default()
        };
        match scenario.protocol.nodes {
            NodeKind::Native => Policy { spare_engines: 12, ..native },
            NodeKind::Interpreted => Policy {
                costs: Costs::INTERPRETED,
                explored_states: Some(2_000_000),
                has_hidden_state: true,
                ..native
            },
            NodeKind::Hosted => Policy { limits_steps: true, costs: Costs::HOSTED, ..native },
            NodeKind::Program => program,
            NodeKind::RealTime => Policy { costs: Costs::REAL_TIME, ..program },
            NodeKind::BlackBox => Policy {
                uses_only_timed_faults: true,
                tolerates_errors: true,
                profiled_runs: 0,
                costs: Costs::BLACK_BOX,
                ..program
            },
        }
    }
}
