//! What an impaired process sees: clocks that are not true, and what the adversary has decided for it; and
//! which of its faults made a difference.

use crate::kernel::env::Adversary;
use crate::kernel::id::NodeId;
use crate::kernel::time::{SimTime, Span};
use crate::trace::What;

use crate::sim::engine::AnyEngine;
use crate::sim::interpret::Cause;
use crate::sim::journal::EventKind;

impl AnyEngine<'_> {
    /// The process reads its own clocks, and is in the hands of the adversary.
    #[cold]
    pub(crate) fn show_impairments(&mut self, node: NodeId) {
        let (now, key) = (self.schedule.now(), self.processes.keys.adversary);
        let (env, impaired) = (&mut self.step.env, self.processes.impaired(node));
        env.monotonic = impaired.clock.monotonic(now);
        env.now = impaired.clock.wall(now);
        env.adversary = Adversary {
            active: impaired.active,
            struck: 0,
            key: Some(key),
            made: impaired.adversary_choices,
        };
        env.looks = Default::default();
        env.pace = impaired.pace.last().map(|(permille, _)| *permille);
    }

    /// When a timer runs out that a process with a drifting clock arms now.
    #[cold]
    pub(crate) fn by_its_clock(&mut self, node: NodeId, span: Span, event: u64) -> SimTime {
        let clock = self.processes.impaired(node).clock.clone();
        let drifts = clock.drifts.iter();
        drifts.for_each(|(_, fault)| self.fire(fault, event));
        clock.after(self.schedule.now(), span)
    }

    /// After a handler of an impaired process: which faults made a difference?
    #[cold]
    pub(crate) fn blame(&mut self, node: NodeId, cause: Cause) {
        let env = &mut self.step.env;
        let (looks, adversary) = (env.looks, std::mem::take(&mut env.adversary));
        env.pace = None;
        let impaired = self.processes.impaired(node);
        impaired.adversary_choices = adversary.made;
        let mut fired = Vec::new();
        if looks.wall > 0 {
            fired.extend(&impaired.clock.skews);
        }
        if looks.wall + looks.monotonic > 0 {
            fired.extend(impaired.clock.drifts.iter().map(|(_, fault)| fault));
        }
        if looks.times > 0 {
            fired.extend(impaired.pace.last().map(|(_, fault)| fault));
        }
        let deviated: Vec<u32> = (0..)
            .zip(&impaired.behaviours)
            .filter(|(bit, _)| adversary.struck >> bit & 1 == 1)
            .map(|(_, fault)| *fault)
            .collect();
        for fault in fired {
            self.fire(fault, cause.event);
        }
        for fault in deviated {
            let event = self.event(EventKind::Deviate, node, u64::from(fault));
            self.note(event, cause.event, node, |_| What::Fault(fault));
            self.fire(fault, event);
            self.deviates(node, event);
        }
    }
}
