//! No lost command: what a correct process is asked to append is committed in the end.
//!
//! It is enough that one process says so: another may have got a snapshot that has the command in it. Who crashes has forgotten what
//! it was asked for. Equal commands are separate requests, and each needs a separate index.

use alloc::format;

use alloc::collections::BTreeSet;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Moment, Obligations, Property, Violation,
};
use sim_core::kernel::summary::summary;

use super::log_agreement::KEPT_MAX;
use crate::replicated_log::port::{Demand, Notice, ReplicatedLog};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct NoLostCommand<C> {
    failures: FailurePattern,
    /// Pending requests, by command and the event of the request.
    commands: Obligations<(C, u64)>,
    /// Recent entries that some replica has committed. The other replicas repeat them.
    entries: BTreeSet<(u64, C)>,
    committed: u64,
}

impl<C> Default for NoLostCommand<C> {
    fn default() -> Self {
        NoLostCommand::new()
    }
}

impl<C> NoLostCommand<C> {
    /// For any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        NoLostCommand {
            failures: FailurePattern::new(),
            commands: Obligations::new(),
            entries: BTreeSet::new(),
            committed: 0,
        }
    }
}

impl<C: Payload> Property<ReplicatedLog<C>> for NoLostCommand<C> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, ReplicatedLog<C>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Requested(node, _) | Fact::Indicated(node, _)
                if self.failures.has_failed(*node) => {}
            Fact::Requested(node, Demand::Append(command)) => {
                self.commands
                    .owe((command.clone(), moment.event), moment, *node, ());
            }
            Fact::Indicated(_, Notice::Committed { index, command })
                if self.entries.insert((*index, command.clone())) =>
            {
                if self.entries.len() > KEPT_MAX {
                    self.entries.pop_first();
                }
                let oldest = self.commands.first_from(&(command.clone(), 0));
                if let Some(request) = oldest.filter(|(known, _)| known == command).cloned() {
                    self.commands.discharge(&request, moment);
                    self.committed += 1;
                }
            }
            Fact::Crashed(node) | Fact::Failed(node) | Fact::Excused(node) => {
                self.commands.forgive(*node);
            }
            Fact::Omitted(node) => self.commands.exempt(*node),
            Fact::Disrupted(until) => self.commands.suspend(moment, *until),
            Fact::Requested(..)
            | Fact::Indicated(..)
            | Fact::Recovered(_)
            | Fact::Healed
            | Fact::Away(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let held = Finding::held(self.committed, "command");
        self.commands
            .settle(end, "command", held, |(command, _), asked, fate| {
                let fate = fate.told("was committed", "was never committed");
                let (node, command) = (asked.node.0, summary(command));
                format!("node {node} was asked to append {command}, which {fate}")
            })
    }
}
