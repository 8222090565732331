//! The termination property of a register.

use alloc::format;

use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{
    CheckResult, Moment, Obligations, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use super::calls::{Calls, Step};
use crate::register::port::{Register, RegisterOperation};

/// A checker for termination (ONRR1, NNAR1): every operation that a correct process invokes eventually completes.
///
/// A crash cancels the pending operations of the process. Processes that are Byzantine, are excluded or have omitted a
/// message are not checked.
#[derive(Clone, Debug, Hash)]
pub struct Termination<V> {
    calls: Calls<V>,
    open: Obligations<u32, RegisterOperation<V>>,
    answered: u64,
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
            calls: Calls::new(),
            open: Obligations::new(),
            answered: 0,
        }
    }
}

impl<V: Payload, G: Guarantee> Property<Register<V, G>> for Termination<V> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Register<V, G>>,
    ) -> Result<(), Violation> {
        let step = self.calls.see(moment, fact);
        match (fact, step) {
            (Observation::Requested(node, _), Step::Begun(call))
                if !self.calls.has_failed(*node) =>
            {
                self.open.add(call.number, moment, *node, call.operation);
            }
            (_, Step::Ended(call, _)) => {
                self.answered += u64::from(self.open.discharge(&call.number, moment));
            }
            (
                Observation::Crashed(node)
                | Observation::Byzantine(node)
                | Observation::Excluded(node),
                _,
            ) => {
                self.open.cancel_for_node(*node);
            }
            (Observation::Omitted(node), _) => self.open.exempt(*node),
            (Observation::Disrupted(until), _) => self.open.suspend(moment, *until),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.answered, "operation");
        self.open.finish(end, "operation", held, |_, asked, fate| {
            let fate = fate.describe("completed", "did not complete");
            format!(
                "node {} invoked {}, which {fate}",
                asked.node.0,
                summary(&asked.data)
            )
        })
    }
}
