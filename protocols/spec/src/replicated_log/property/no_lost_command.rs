//! The `no_lost_command` property.

use alloc::format;

use alloc::collections::BTreeSet;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Obligations, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use super::log_agreement::MAX_STORED_COMMANDS;
use crate::replicated_log::port::{LogIndication, LogRequest, ReplicatedLog};

/// Checks that every command that is submitted to a correct process is eventually committed.
///
/// A command counts as committed once a single replica reports it, because the other replicas may receive it in a
/// snapshot. A crash cancels the pending requests of the crashed process. Equal commands are separate requests, and
/// each needs a separate index.
#[derive(Clone, Debug, Hash)]
pub struct NoLostCommand<C> {
    failures: FailurePattern,
    /// The pending requests, keyed by the command and the request's event number.
    commands: Obligations<(C, u64)>,
    /// Recent entries that some replica has committed. Later reports of the same entry are ignored, so each entry
    /// discharges only one request.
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
        observation: &Observation<'_, ReplicatedLog<C>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match observation {
            Observation::Requested(node, _) | Observation::Indicated(node, _)
                if self.failures.is_untrusted(*node) => {}
            Observation::Requested(node, LogRequest::Append(command)) => {
                self.commands
                    .add((command.clone(), moment.event), moment, *node, ());
            }
            Observation::Indicated(_, LogIndication::Committed { index, command })
                if self.entries.insert((*index, command.clone())) =>
            {
                if self.entries.len() > MAX_STORED_COMMANDS {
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
            | Observation::Absent(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.committed, "command");
        self.commands
            .finish(end, "command", held, |(command, _), obligation, status| {
                let status = status.describe("was committed", "was never committed");
                let (node, command) = (obligation.node.0, summary(command));
                format!("node {node} submitted {command}, which {status}")
            })
    }
}
