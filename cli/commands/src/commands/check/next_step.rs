//! Suggests the most useful command after a search that found no failure.

use format::{FaultFamily, RequestSchedule};
use frontend::search_report::SearchArguments;
use frontend::shell::{program_name, shell_join};
use kernel::protocol_spec::FaultModel;
use search::{SearchPlan, SearchResult};

use super::ScenarioCheck;
use crate::saved::search::NextStep;

/// The largest numbers of nodes and of requests for which an exhaustive search is likely to finish.
const EXPLORABLE: (u32, usize) = (4, 4);

impl ScenarioCheck<'_> {
    /// Returns the command that is most likely to find a bug that this search has missed.
    pub(super) fn next_step(&self, plan: &SearchPlan<'_>, result: &SearchResult) -> NextStep {
        let search = plan.runs();
        let scenario = search.scenario;
        let stats = &result.report;
        let check = |extra: &[&str], reason: &str| NextStep {
            command: self.arguments.check(result.seed, extra),
            reason: Some(reason.to_owned()),
        };
        // A command with more seeds explains itself.
        let more_seeds = |seeds: &str| NextStep {
            command: self.arguments.check(result.seed, &["--seeds", seeds]),
            reason: None,
        };
        let Some(chaos) = search.chaos else {
            let arguments = SearchArguments { faults: Vec::new(), ..self.arguments.clone() };
            return NextStep {
                command: arguments.check(result.seed, &[]),
                reason: Some("injects random faults, which this search did not".to_owned()),
            };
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
        let is_first_thousand = self.args.long.is_some() || plan.seeds.highest() < 1_000;
        if result.has_few_runs() && stats.runs < 1_000 && is_first_thousand {
            return more_seeds("1000");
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
        // No run shows whether a duration is large enough for a bug.
        let settings = search::varied_settings(scenario).len();
        if (has_unreached || scenario.timing_assumption().is_some() || settings > 1)
            && !self.args.vary_settings
            && settings > 0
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
            && scenario.interleaving.is_none()
            && scenario.network.delayed_messages.is_empty();
        if is_small
            && is_unscripted
            && scenario.fault_model() != FaultModel::Byzantine
            && scenario.protocol.nodes.has_comparable_states()
            && self.args.overriding.seed.is_none()
        {
            let arguments = shell_join(&self.arguments.scenario);
            let reason =
                "checks every order of events, which may be feasible in a scenario of this size";
            return NextStep {
                command: format!("{} explore {arguments}", program_name()),
                reason: Some(reason.to_owned()),
            };
        }
        let last = if self.args.long.is_some() {
            stats.runs.saturating_mul(self.shard.count.into())
        } else {
            plan.seeds.highest()
        };
        more_seeds(&format!("{}..={}", last.saturating_add(1), last.saturating_mul(10).max(1_000)))
    }
}
