//! The result of a search, and the one rule for its verdict.

use std::fmt;

use derive_more::Display;
use kernel::summary::pluralize;
use kernel::time::SimDuration;
use run::Verdict;
use serde::{Deserialize, Serialize};

use super::plan::{UntriedFamily, seed_of};
use super::report::FEW_RUNS;
use super::{
    Failure, FailureGroup, FailureKind, Goal, KnownFailure, KnownStatus, SearchPlan, SearchReport,
    StatedFault,
};

/// Everything that a front end shows about the search of one scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchResult {
    /// The name of the scenario.
    pub name: String,
    /// The seed that selected the set of runs, if any.
    pub seed: Option<u64>,
    /// Whether the nodes are programs, whose errors are not called panics.
    #[serde(default)]
    pub has_programs: bool,
    /// The inputs that differ between the runs.
    #[doc(hidden)]
    pub varied: Varied,
    /// The selected fault families that do not apply to the scenario.
    #[doc(hidden)]
    pub untried_families: Vec<UntriedFamily>,
    /// The assertions that only the runs without random faults check.
    pub fault_free_assertions: Vec<String>,
    /// The time at which most runs end, if that is early.
    pub settled_at: Option<SimDuration>,
    /// Whether that time precedes the late end of a fault. Otherwise, the scenario has settled then.
    #[serde(default)]
    pub ends_before_repair: bool,
    /// The fault that some run must have, because the scenario's `fault_model` names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub stated_fault: Option<StatedFault>,
    /// Whether this is the result of one of several shards.
    #[serde(default)]
    #[doc(hidden)]
    pub is_shard: bool,
    /// Whether the search continues after a failure.
    pub keeps_going: bool,
    /// The properties that the scenario expects to be violated.
    pub expected_violations: Vec<String>,
    /// Maximum percentage of inconclusive runs in a search that passes.
    pub max_inconclusive: u64,
    /// The aggregated runs.
    #[serde(flatten)]
    pub report: SearchReport,
    /// The results of the failures that earlier searches saved.
    pub known_failures: Vec<KnownFailure>,
    /// The minimized scenarios. [`SearchResult::example`] selects the one for a failure.
    #[doc(hidden)]
    pub minimized: Vec<Minimized>,
    /// The first events that differ between two runs with one seed, if the search has found any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub divergence: Option<[Option<String>; 2]>,
    /// The reason why planned runs are missing, if any are.
    pub gap: Option<Gap>,
}

/// The inputs that differ between the runs of a search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Varied {
    /// Only the seed.
    #[default]
    Seed,
    /// The seed and the faults.
    Faults,
    /// The seed, the faults, the protocol's settings and the workload.
    FaultsAndSettings,
}

/// A minimized scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Minimized {
    /// The failure that it reproduces: the main failure of its group, or one that occurred in the
    /// same runs.
    pub failure: Failure,
    /// The saved file, if any.
    pub file: Option<String>,
    /// Number of messages that its run delivers.
    pub messages: u64,
    /// Number of the steps of its interleaving.
    pub steps: usize,
    /// Whether shrinking ran to completion.
    pub is_minimal: bool,
    /// The name of the scenario's fault model, if the failure may only show that it is too broad:
    /// progress stops after a permanent crash that the search added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubted_model: Option<String>,
    /// The scenario, in RON.
    pub scenario: String,
    /// The run that failed in RON, if that is the regression test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original: Option<String>,
}

/// The reason why planned runs are missing from a result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Gap {
    /// The user has canceled the search.
    Interrupted,
    /// The time was over before any run with random faults.
    OutOfTime,
    /// Some shards have no complete result.
    MissingShards {
        /// The number of such shards.
        missing: u32,
        /// The number of all shards.
        total: u32,
    },
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Gap::Interrupted => f.write_str("the search was interrupted"),
            Gap::OutOfTime => f.write_str("the time was over before any run with random faults"),
            Gap::MissingShards { missing, total } => {
                let verb = if *missing == 1 { "is" } else { "are" };
                let total = pluralize((*total).into(), "shard");
                write!(f, "{missing} of {total} {verb} missing or incomplete")
            }
        }
    }
}

/// The verdict of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SearchVerdict {
    /// No run failed, and enough runs were conclusive.
    Pass,
    /// No run failed, but the search is not evidence enough.
    Inconclusive(InconclusiveReason),
    /// A run or a saved failure violated an assertion, or a scripted test failed.
    Fail,
    /// Two runs with the same seed differed.
    Nondeterministic,
    /// The protocol panicked.
    Panicked,
}

impl From<SearchVerdict> for Verdict {
    fn from(verdict: SearchVerdict) -> Verdict {
        match verdict {
            SearchVerdict::Pass => Verdict::Pass,
            SearchVerdict::Inconclusive(_) => Verdict::Inconclusive,
            SearchVerdict::Fail => Verdict::Fail,
            SearchVerdict::Nondeterministic => Verdict::Nondeterministic,
            SearchVerdict::Panicked => Verdict::Panicked,
        }
    }
}

/// The reason why a search without a failure does not pass.
#[derive(Clone, Debug, Display, PartialEq, Eq)]
pub enum InconclusiveReason {
    /// Planned runs are missing.
    #[display("{_0}")]
    Incomplete(Gap),
    /// Without random faults, the scenario is invalid with the seed of this run.
    #[display("the scenario is invalid in run {_0}")]
    InvalidRun(u64),
    /// No run was executed.
    #[display("no run was executed")]
    NoRuns,
    /// The third-party code of this run could not run to the end.
    #[display("run {_0} ended with an error")]
    HostingError(u64),
    /// No run satisfied this assertion of a program.
    #[display("no run satisfied the assertion \"{_0}\"")]
    Unsatisfied(String),
    /// This run left the protocol's implied property undecided.
    #[display("run {_0} ended before the system had recovered")]
    Suspect(u64),
    /// This many saved failures neither pass nor fail.
    #[display("{} could not be checked", pluralize(*_0, "known failure"))]
    UncheckedKnownFailures(u64),
    /// The search checks no assertion.
    #[display("no assertion was checked")]
    NoAssertions,
    /// Every run was a random walk, or differed from the scenario in a similar way.
    #[display("no run checked the assertions as they are stated")]
    OnlyRelaxedRuns,
    /// Every run that checked all assertions was inconclusive.
    #[display("every run was inconclusive")]
    AllInconclusive,
    /// More than this percentage of the runs were inconclusive.
    #[display("more than {_0}% of the runs were inconclusive")]
    TooManyInconclusive(u64),
    /// Random faults left this assertion unexercised in almost all runs.
    #[display("less than 10% of the runs exercised `{_0}`")]
    RarelyExercised(String),
    /// Too few of the runs without random faults decided this assertion, which only they check.
    #[display("the runs without random faults did not decide `{_0}`")]
    UndecidedWithoutFaults(String),
    /// No run had this fault, which the scenario's `fault_model` allows.
    #[display("{_0}")]
    UntriedFaultModel(StatedFault),
    /// No run reached this goal.
    #[display("no run {} `{}`", _0.verb(), _0.assertion)]
    UnreachedGoal(Goal),
}

impl Goal {
    const fn verb(&self) -> &'static str {
        if self.is_violation { "had the expected violation of" } else { "satisfied" }
    }
}

impl SearchResult {
    /// Returns the result of a plan before its first run.
    pub(super) fn new(plan: &SearchPlan<'_>) -> SearchResult {
        let runs = plan.runs();
        let scenario = runs.scenario;
        let fault_free = plan.fault_free_assertions.iter();
        SearchResult {
            name: scenario.name.clone(),
            seed: plan.seed,
            has_programs: scenario.protocol.hosting.program.is_some(),
            varied: match runs.chaos {
                None => Varied::Seed,
                Some(chaos) if chaos.varies_settings => Varied::FaultsAndSettings,
                Some(_) => Varied::Faults,
            },
            untried_families: plan.untried_families(),
            fault_free_assertions: fault_free.map(|it| it.text.clone()).collect(),
            settled_at: plan.shortened.as_ref().map(|scenario| scenario.stop.at),
            ends_before_repair: plan.shortened.is_some(),
            stated_fault: plan.stated_fault.clone(),
            is_shard: plan.seeds.shard.count > 1,
            keeps_going: plan.keeps_going,
            expected_violations: scenario.expect_violation.clone(),
            max_inconclusive: plan.max_inconclusive,
            report: SearchReport::new(&runs),
            ..SearchResult::default()
        }
    }

    /// Adds the result of another shard of the same search. The caller sets [`SearchResult::gap`],
    /// because only it knows which shards exist.
    pub fn merge(&mut self, other: &SearchResult) {
        self.is_shard = false;
        self.report.merge(&other.report);
        self.divergence = self.divergence.take().or_else(|| other.divergence.clone());
        self.minimized.extend_from_slice(&other.minimized);
        self.known_failures.extend_from_slice(&other.known_failures);
        self.known_failures.sort();
        self.known_failures.dedup();
    }

    /// Returns the verdict.
    #[must_use]
    pub fn verdict(&self) -> SearchVerdict {
        let groups = self.report.failure_groups();
        let failures = groups.iter().flat_map(FailureGroup::failures);
        let kinds = Vec::from_iter(failures.map(|(failure, _)| &failure.kind));
        let has_known = |status| self.known_failures.iter().any(|it| it.status == status);
        if kinds.iter().any(|it| matches!(it, FailureKind::Panic(_)))
            || has_known(KnownStatus::Panics)
        {
            SearchVerdict::Panicked
        } else if kinds.contains(&&FailureKind::Nondeterminism) {
            SearchVerdict::Nondeterministic
        } else if !kinds.is_empty() || has_known(KnownStatus::Fails) {
            SearchVerdict::Fail
        } else {
            self.inconclusive_reason().map_or(SearchVerdict::Pass, SearchVerdict::Inconclusive)
        }
    }

    fn inconclusive_reason(&self) -> Option<InconclusiveReason> {
        let report = &self.report;
        let unchecked = self.known_failures.iter().filter(|it| !it.status.is_resolved());
        // A random fault can leave nothing to check, for example by crashing the only sender.
        let excused_runs = if self.varied == Varied::Seed { 0 } else { report.unexercised_runs };
        Some(if let Some(gap) = &self.gap {
            InconclusiveReason::Incomplete(gap.clone())
        } else if let (Varied::Seed, Some(run)) = (self.varied, report.first_skipped_run) {
            InconclusiveReason::InvalidRun(run)
        } else if report.runs == 0 {
            InconclusiveReason::NoRuns
        } else if let Some((run, _)) = report.first_hosting_error {
            InconclusiveReason::HostingError(run)
        } else if let Some(name) = report.unsatisfied_parts().next() {
            InconclusiveReason::Unsatisfied(name.to_owned())
        } else if let Some((run, _)) = report.first_suspect {
            InconclusiveReason::Suspect(run)
        } else if let count @ 1.. = unchecked.count() {
            InconclusiveReason::UncheckedKnownFailures(count as u64)
        } else if !report.has_assertions && self.fault_free_assertions.is_empty() {
            InconclusiveReason::NoAssertions
        } else if report.full_runs() == 0 {
            InconclusiveReason::OnlyRelaxedRuns
        } else if report.inconclusive_runs == report.full_runs() {
            InconclusiveReason::AllInconclusive
        } else if report.inconclusive_runs.saturating_sub(excused_runs).saturating_mul(100)
            > self.max_inconclusive.saturating_mul(report.full_runs())
        {
            InconclusiveReason::TooManyInconclusive(self.max_inconclusive)
        } else if let Some(assertion) = report.rarely_exercised()
            && excused_runs > 0
        {
            InconclusiveReason::RarelyExercised(assertion.to_owned())
        } else if let Some(assertion) = self.undecided_without_faults() {
            InconclusiveReason::UndecidedWithoutFaults(assertion.to_owned())
        } else if let Some(fault) = &self.stated_fault
            && report.stated_fault_runs == 0
            && report.runs >= FEW_RUNS
            && !self.is_shard
        {
            InconclusiveReason::UntriedFaultModel(fault.clone())
        } else {
            InconclusiveReason::UnreachedGoal(report.unreached_goals.first()?.clone())
        })
    }

    /// Returns an assertion that only the runs without random faults check, and on which a search
    /// of only those runs would be inconclusive.
    fn undecided_without_faults(&self) -> Option<&str> {
        let total = self.report.fault_free_runs;
        let is_undecided = |assertion: &&String| {
            let doubts = self.report.doubts.iter().filter(|(it, _)| it.subject == **assertion);
            let runs = doubts.map(|(_, it)| it.runs).fold(0, u64::saturating_add);
            runs == total || runs.saturating_mul(100) > self.max_inconclusive.saturating_mul(total)
        };
        self.fault_free_assertions.iter().find(is_undecided).map(String::as_str)
    }

    /// Returns the number of saved failures that still fail.
    #[must_use]
    pub fn remaining_failures(&self) -> u64 {
        self.known_failures.iter().filter(|it| it.status.is_failure()).count() as u64
    }

    /// Returns the run that shows why the search is inconclusive, with the details if it has any.
    #[must_use]
    pub fn inconclusive_run(&self) -> Option<(u64, Option<&str>)> {
        let SearchVerdict::Inconclusive(reason) = self.verdict() else { return None };
        let first = match reason {
            InconclusiveReason::InvalidRun(run) => return Some((run, None)),
            InconclusiveReason::HostingError(_) => &self.report.first_hosting_error,
            InconclusiveReason::Suspect(_) => &self.report.first_suspect,
            InconclusiveReason::AllInconclusive
            | InconclusiveReason::TooManyInconclusive(_)
            | InconclusiveReason::UndecidedWithoutFaults(_)
            | InconclusiveReason::RarelyExercised(_) => &self.report.first_inconclusive,
            _ => return None,
        };
        first.as_ref().map(|(run, detail)| (*run, Some(detail.as_str())))
    }

    /// Returns the distinct failures, the most frequent first.
    #[must_use]
    pub fn failures(&self) -> Vec<FailureGroup> {
        self.report.failure_groups()
    }

    /// Returns the smallest minimized scenario that shows a group's bug. Prefers one with the main
    /// failure.
    #[must_use]
    #[doc(hidden)]
    pub fn example(&self, group: &FailureGroup) -> Option<&Minimized> {
        let examples = self.minimized.iter().filter(|it| group.is_shown_by(&it.failure));
        examples.min_by_key(|it| (it.failure != group.failure, it.messages, it.scenario.len()))
    }

    /// Returns the seed of the run with this number.
    #[must_use]
    pub fn seed_of(&self, run: u64) -> u64 {
        seed_of(self.seed, run)
    }

    /// Returns whether so few runs were conclusive that a pass is weak evidence.
    #[must_use]
    pub const fn has_few_runs(&self) -> bool {
        self.report.full_runs().saturating_sub(self.report.inconclusive_runs) < FEW_RUNS
    }
}
