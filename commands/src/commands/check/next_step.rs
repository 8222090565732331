//! Suggests the most useful command after a search that found no failure.

use format::{FaultFamily, RequestSchedule};
use kernel::protocol_spec::FaultModel;
use search::{Search, SearchReport};

use super::ScenarioCheck;
use crate::output::coverage::FEW_RUNS;
use crate::saved::search::NextStep;
use crate::shell::{program_name, shell_join};

/// The largest numbers of nodes and of requests for which an exhaustive search is likely to finish.
const EXPLORABLE: (u32, usize) = (4, 4);

impl ScenarioCheck<'_> {
    /// Returns the command that is most likely to find a bug that this search has missed.
    pub(super) fn next_step(&self, search: &Search<'_>, stats: &SearchReport) -> Option<NextStep> {
        let scenario = search.scenario;
        let step = |command: &str, arguments: &[&[String]], reason: &str| {
            let arguments = [&self.scenario_arguments()[..], &arguments.concat()].concat();
            Some(NextStep {
                command: format!("{} {command} {}", program_name(), shell_join(&arguments)),
                reason: reason.to_owned(),
            })
        };
        let check = |extra: &[&str], reason: &str| {
            step(
                "check",
                &[
                    &self.chaos_arguments(),
                    &Vec::from_iter(extra.iter().map(|it| (*it).to_owned())),
                ],
                reason,
            )
        };
        let Some(chaos) = search.chaos else {
            return check(&["--chaos"], "injects random faults, which this search did not");
        };
        let is_skipped = |family| chaos.skipped_families().iter().any(|it| it.0 == family);
        let is_model_implicit = scenario.stated_fault_model.is_none()
            && scenario.fault_model() == FaultModel::CrashStop;
        if is_model_implicit && is_skipped(FaultFamily::Restarts) && chaos.writes_to_disk() {
            return check(
                &["--set", "fault_model=CrashRecovery"],
                "restarts nodes, which write to disk but were never restarted",
            );
        }
        if stats.runs - stats.inconclusive_runs < FEW_RUNS && stats.runs < 1_000 {
            return check(
                &["--seeds", "1000"],
                "makes enough runs to find a bug that affects one in a few hundred",
            );
        }
        if let Some(nodes) = search.larger_cluster() {
            return check(
                &["--set", &format!("nodes={nodes}")],
                "tolerates more faulty nodes; some quorum bugs need that",
            );
        }
        let coverage = &stats.coverage;
        let has_unreached =
            coverage.marks.values().chain(coverage.message_kinds.values()).any(|it| *it == 0);
        if has_unreached
            && !self.args.vary_settings
            && !search::varied_settings(scenario).is_empty()
        {
            return check(
                &["--vary-settings"],
                "varies the settings and the workload, to reach more of the protocol",
            );
        }
        let has_single_requests =
            scenario.workload.iter().all(|it| matches!(it.schedule, RequestSchedule::Once { .. }));
        let is_small = scenario.nodes <= EXPLORABLE.0
            && (1..=EXPLORABLE.1).contains(&scenario.workload.len())
            && has_single_requests;
        let is_unscripted = scenario.faults.is_empty()
            && scenario.network.delivery_script.is_none()
            && scenario.network.delayed_messages.is_empty();
        if is_small
            && is_unscripted
            && scenario.protocol.nodes.has_comparable_states()
            && self.args.overriding.seed.is_none()
        {
            return step(
                "explore",
                &[],
                "checks every order of events, which is feasible in a scenario of this size",
            );
        }
        let last = if self.args.long.is_some() {
            stats.runs.saturating_mul(self.shard.count.into())
        } else {
            self.args.seeds.last
        };
        let seeds = format!("{}..={}", last.saturating_add(1), last.saturating_mul(10));
        check(
            &["--seeds", &seeds],
            "continues the search; some known bugs appear once in thousands of runs",
        )
    }
}
