//! The termination property of a register.

use alloc::format;

use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{
    CheckResult, Moment, Obligations, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use super::calls::{OperationEvent, OperationTracker};
use crate::register::port::{Register, RegisterOperation};

/// A checker for termination (ONRR1, NNAR1): every operation that a correct process invokes eventually completes.
///
/// A crash cancels the pending operations of the process. Processes that are Byzantine, are excluded or have omitted a
/// message are not checked.
#[derive(Clone, Debug, Hash)]
pub struct Termination<V> {
    calls: OperationTracker<V>,
    pending: Obligations<u32, RegisterOperation<V>>,
    completed: u64,
}

impl<V> Default for Termination<V> {
    fn default() -> Self {
        Termination::new()
    }
}

impl<V> Termination<V> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        Termination {
            calls: OperationTracker::new(),
            pending: Obligations::new(),
            completed: 0,
        }
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Termination<V> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Register<V, G>>,
    ) -> Result<(), Violation> {
        let event = self.calls.observe(moment, observation);
        match (observation, event) {
            (Observation::Requested(node, _), OperationEvent::Begun(call))
                if !self.calls.is_untrusted(*node) =>
            {
                self.pending.add(call.number, moment, *node, call.operation);
            }
            (_, OperationEvent::Ended(call, _)) => {
                self.completed += u64::from(self.pending.discharge(&call.number, moment));
            }
            (
                Observation::Crashed(node)
                | Observation::Byzantine(node)
                | Observation::Excluded(node),
                _,
            ) => {
                self.pending.cancel_for_node(*node);
            }
            (Observation::Omitted(node), _) => self.pending.exempt(*node),
            (Observation::Disrupted(until), _) => self.pending.suspend(moment, *until),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.completed, "operation");
        self.pending
            .finish(end, "operation", held, |_, obligation, fate| {
                let fate = fate.describe("completed", "did not complete");
                format!(
                    "node {} invoked {}, which {fate}",
                    obligation.node.0,
                    summary(&obligation.data)
                )
            })
    }
}
