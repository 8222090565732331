//! The `no_lost_command` property.

use alloc::format;

use alloc::collections::BTreeSet;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Obligations, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use super::log_agreement::KEPT_MAX;
use crate::replicated_log::port::{LogIndication, LogRequest, ReplicatedLog};

/// Checks that every command that is submitted to a correct process is eventually committed.
///
/// One replica's report is sufficient, because the others may receive the command in a snapshot. A crash cancels the
/// pending requests of that process. Equal commands are separate requests, and each needs a separate index.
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
    /// Creates a checker for any number of replicas.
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
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, ReplicatedLog<C>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        match fact {
            Observation::Requested(node, _) | Observation::Indicated(node, _)
                if self.failures.is_untrusted(*node) => {}
            Observation::Requested(node, LogRequest::Append(command)) => {
                self.commands
                    .add((command.clone(), moment.event), moment, *node, ());
            }
            Observation::Indicated(_, LogIndication::Committed { index, command })
                if self.entries.insert((*index, command.clone())) =>
            {
                if self.entries.len() > KEPT_MAX {
                    self.entries.pop_first();
                }
                let oldest = self.commands.first_key_from(&(command.clone(), 0));
                if let Some(request) = oldest.filter(|(known, _)| known == command).cloned() {
                    self.commands.discharge(&request, moment);
                    self.committed += 1;
                }
            }
            Observation::Crashed(node)
            | Observation::Byzantine(node)
            | Observation::Excluded(node) => {
                self.commands.cancel_for_node(*node);
            }
            Observation::Omitted(node) => self.commands.exempt(*node),
            Observation::Disrupted(until) => self.commands.suspend(moment, *until),
            Observation::Requested(..)
            | Observation::Indicated(..)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Away(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.committed, "command");
        self.commands
            .finish(end, "command", held, |(command, _), asked, fate| {
                let fate = fate.describe("was committed", "was never committed");
                let (node, command) = (asked.node.0, summary(command));
                format!("node {node} submitted {command}, which {fate}")
            })
    }
}
