//! The ways in which a run and its explanation depend on the kind of nodes.

use format::Scenario;
use registry::NodeKind;

/// The policy for one kind of nodes.
#[derive(Clone, Copy)]
pub(super) struct Policy {
    /// Whether a run can be repeated. If not, it is recorded in full and explained from its own
    /// trace.
    pub(super) can_repeat: bool,
    /// The number of reruns in the search for the causes of one failure.
    pub(super) reruns_max: u64,
    /// The number of events from which those reruns take seconds.
    pub(super) slow_rerun_events: u64,
    /// Whether the nodes are state machines, with a declared fault model, a visible state and no
    /// messages outside the trace.
    pub(super) has_state_machines: bool,
    /// Whether comparing a state with an earlier copy is cheaper than formatting it.
    pub(super) caches_states: bool,
    /// Whether the states are in an interpreter, which enforces the memory limit by itself.
    pub(super) has_remote_states: bool,
    /// Whether the nodes can describe their waiting tasks.
    pub(super) has_tasks: bool,
    /// Whether explanations show messages and timers. If not, they show operations and new log lines, and a
    /// crash is a power loss.
    pub(super) shows_messages: bool,
}

impl Policy {
    pub(super) const fn of(scenario: &Scenario) -> Policy {
        const PROGRAM: Policy = Policy {
            can_repeat: true,
            reruns_max: 24,
            slow_rerun_events: 0,
            has_state_machines: false,
            caches_states: false,
            has_remote_states: false,
            has_tasks: false,
            shows_messages: true,
        };
        const STATE_MACHINE: Policy = Policy {
            reruns_max: 200,
            slow_rerun_events: 200_000,
            has_state_machines: true,
            ..PROGRAM
        };
        match scenario.protocol.nodes {
            NodeKind::Native => Policy { caches_states: true, ..STATE_MACHINE },
            NodeKind::Interpreted => Policy {
                has_remote_states: true,
                has_tasks: true,
                slow_rerun_events: 20_000,
                ..STATE_MACHINE
            },
            NodeKind::Hosted => STATE_MACHINE,
            NodeKind::Program => PROGRAM,
            NodeKind::BlackBox => Policy { shows_messages: false, ..PROGRAM },
            NodeKind::RealTime => {
                Policy { can_repeat: false, slow_rerun_events: u64::MAX, ..PROGRAM }
            }
        }
    }
}
