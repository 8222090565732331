//! The ways in which a search and its shrinking depend on the kind of nodes.

use format::Scenario;
use registry::NodeKind;

/// The policy for one kind of nodes.
#[derive(Clone, Copy, Default)]
pub(super) struct Policy {
    /// Whether the nodes are processes. Their runs are expensive, can have inputs that the
    /// simulation does not control, and have timers of a runtime, which reveal no time scale.
    pub(super) has_processes: bool,
    /// Whether faults are injected at random times, and only faults are shrunk. The messages of
    /// such nodes are opaque, and any other change alters the timing of the whole run.
    pub(super) uses_only_timed_faults: bool,
    /// Whether an explicit list of deliveries is abandoned if it stays long. The ticks of
    /// third-party code cannot be removed, so neither can most of its heartbeats, and the faults
    /// are then a better description of the failure.
    pub(super) limits_delivery_lists: bool,
    /// The number of runs with faults from which a search learns message kinds, marks and disk use.
    pub(super) profiled_runs: u64,
}

impl Policy {
    pub(super) const fn of(scenario: &Scenario) -> Policy {
        let (has_processes, uses_only_timed_faults, limits_delivery_lists, profiled_runs) =
            match scenario.protocol.nodes {
                NodeKind::Native | NodeKind::Interpreted => (false, false, false, 4),
                NodeKind::Hosted => (false, false, true, 4),
                NodeKind::Program | NodeKind::RealTime => (true, false, true, 1),
                NodeKind::BlackBox => (true, true, true, 0),
            };
        Policy { has_processes, uses_only_timed_faults, limits_delivery_lists, profiled_runs }
    }
}
