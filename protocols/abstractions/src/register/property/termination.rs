//! Termination of a register (ONRR1, NNAR1): every operation is answered.

use alloc::format;

use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{End, Fact, Finding, Moment, Obligations, Property, Violation};
use sim_core::kernel::summary::summary;

use super::calls::{Calls, Step};
use crate::register::port::{Operation, Register};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct Termination<V> {
    calls: Calls<V>,
    open: Obligations<u32, Operation<V>>,
    answered: u64,
}

impl<V> Default for Termination<V> {
    fn default() -> Self {
        Termination::new()
    }
}

impl<V> Termination<V> {
    /// For any number of processes.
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
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Register<V, G>>) -> Result<(), Violation> {
        let step = self.calls.see(moment, fact);
        match (fact, step) {
            (Fact::Requested(node, _), Step::Begun(call)) if !self.calls.has_failed(*node) => {
                self.open.owe(call.number, moment, *node, call.operation);
            }
            (_, Step::Ended(call, _)) => {
                self.answered += u64::from(self.open.discharge(&call.number, moment));
            }
            (Fact::Crashed(node) | Fact::Failed(node) | Fact::Excused(node), _) => {
                self.open.forgive(*node);
            }
            (Fact::Omitted(node), _) => self.open.exempt(*node),
            (Fact::Disrupted(until), _) => self.open.suspend(moment, *until),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let held = Finding::held(self.answered, "operation");
        self.open.settle(end, "operation", held, |_, asked, fate| {
            let fate = fate.told("was answered", "was not answered");
            format!(
                "node {} asked for {}, which {fate}",
                asked.node.0,
                summary(&asked.note)
            )
        })
    }
}
