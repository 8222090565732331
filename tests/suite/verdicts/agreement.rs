//! Compares the checkers with the reference on generated scenarios.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use run::AssertionResult;

use super::assertion::Port;
use super::generator::{Case, generate, generate_repetitions, generate_rumors};
use super::reference::{Abstention, History, Outcome, Verdict, decide, has_step_while_down};
use crate::golden::run_unexplained;

/// The reference must abstain from less than this percentage of the assertions.
const MAX_ABSTENTION_PERCENT: u64 = 4;

/// From this number of runs on, every property must have each of its outcomes.
const RUNS_FOR_EVERY_OUTCOME: u64 = 20_000;

/// The properties that no built-in protocol violates under the generated faults.
const NEVER_VIOLATED: &[(Port, &str)] = &[
    (Port::Rpc, "honest_outcome"),
    (Port::Consensus, "integrity"),
    (Port::AtomicCommit, "integrity"),
];

/// The properties that often lose their source although a correct node obtains a result.
const WAIVABLE: &[(Port, &str)] = &[
    (Port::Link, "reliable_delivery"),
    (Port::Multicast, "validity"),
    (Port::Consensus, "termination"),
];

/// The results of one property.
#[derive(Default)]
struct Counts {
    assertions: u64,
    disagreements: u64,
    outcomes: BTreeMap<Outcome, u64>,
    abstentions: BTreeMap<Abstention, u64>,
}

#[derive(Default)]
struct Comparison {
    counts: BTreeMap<(Port, &'static str), Counts>,
    /// The seeds of each kind of disagreement, and its shortest example.
    disagreements: BTreeMap<String, (Vec<u64>, String)>,
    /// The seeds of the runs in which a checker wrongly reported each outcome.
    wrong_outcomes: BTreeMap<Outcome, BTreeSet<u64>>,
}

fn outcome_of(result: &AssertionResult) -> Outcome {
    match result.status.as_str() {
        "held" => Outcome::Holds,
        "violated" => Outcome::Violated,
        "does_not_apply" => Outcome::DoesNotApply,
        "pending" | "not_exercised" => Outcome::Inconclusive,
        status => panic!("unknown status {status}"),
    }
}

impl Comparison {
    fn add(&mut self, case: &Case) {
        let run = run_unexplained(&case.scenario);
        assert!(run.panicked.is_none(), "{:?}\n{}", run.panicked, case.text);
        assert_eq!(run.assertions.len(), case.assertions.len());
        let limit = case.assertions.iter().map(|it| it.claim.limit()).max();
        let limit = limit.expect("a case should have assertions");
        let history = History::record(&case.scenario, limit, run.continuation);
        if has_step_while_down(&history) {
            self.report(case, "a node acts while a crash covers it".to_owned(), "");
        }
        for (assertion, result) in case.assertions.iter().zip(&run.assertions) {
            let Verdict { allowed, abstention } = decide(&history, case.port, assertion);
            let (name, outcome) = (assertion.claim.name(), outcome_of(result));
            let counts = self.counts.entry((case.port, name)).or_default();
            counts.assertions += 1;
            match (abstention, allowed.first()) {
                (Some(reason), _) => *counts.abstentions.entry(reason).or_default() += 1,
                (None, first) => {
                    let expected = first.expect("a verdict should allow an outcome");
                    *counts.outcomes.entry(*expected).or_default() += 1
                }
            }
            if !allowed.contains(&outcome) {
                counts.disagreements += 1;
                self.wrong_outcomes.entry(outcome).or_default().insert(case.scenario.seed);
                let kind = format!("{:?} {name}: {outcome:?} instead of {allowed:?}", case.port);
                self.report(case, kind, &format!("{assertion}: {}", result.detail));
            }
        }
    }

    fn report(&mut self, case: &Case, kind: String, detail: &str) {
        let example = format!("// {detail}\n{}", case.text);
        let (seeds, shortest) = self.disagreements.entry(kind).or_default();
        seeds.push(case.scenario.seed);
        if shortest.is_empty() || example.len() < shortest.len() {
            *shortest = example;
        }
    }

    /// Returns the numbers of assertions and of abstentions by reason.
    fn totals(&self) -> (u64, BTreeMap<Abstention, u64>) {
        let mut abstentions = BTreeMap::new();
        for (reason, count) in self.counts.values().flat_map(|it| &it.abstentions) {
            *abstentions.entry(*reason).or_default() += count;
        }
        (self.counts.values().map(|it| it.assertions).sum(), abstentions)
    }

    fn table(&self) -> Result<String, std::fmt::Error> {
        let mut table = format!(
            "{:36}  agreed disagreed abstained |    holds violated  n/a inconclusive\n",
            "property"
        );
        for ((port, name), counts) in &self.counts {
            let [holds, violated, waived, inconclusive] =
                Outcome::ALL.map(|it| counts.outcomes.get(&it).copied().unwrap_or(0));
            writeln!(
                table,
                "{:36} {:7} {:9} {:9} | {holds:8} {violated:8} {waived:4} {inconclusive:12}",
                format!("{port:?} {name}"),
                counts.assertions - counts.disagreements,
                counts.disagreements,
                counts.abstentions.values().sum::<u64>(),
            )?;
        }
        let (assertions, abstentions) = self.totals();
        writeln!(table, "{assertions} assertions, abstentions: {abstentions:?}")?;
        for (outcome, seeds) in &self.wrong_outcomes {
            writeln!(table, "runs with a wrong {outcome:?}: {}", seeds.len())?;
        }
        Ok(table)
    }

    /// Returns the outcomes that the generator should have produced, but did not.
    fn missing_outcomes(&self, runs: u64) -> Vec<String> {
        let mut missing = Vec::new();
        for outcome in Outcome::ALL {
            let has_outcome = |counts: &Counts| counts.outcomes.contains_key(&outcome);
            if !self.counts.values().any(has_outcome) {
                missing.push(format!("{outcome:?}"));
            }
            for (property, counts) in &self.counts {
                let is_required = match outcome {
                    Outcome::Holds => true,
                    _ if runs < RUNS_FOR_EVERY_OUTCOME => false,
                    Outcome::Violated => !NEVER_VIOLATED.contains(property),
                    Outcome::DoesNotApply => WAIVABLE.contains(property),
                    // A run without suspicions exercises this property.
                    Outcome::Inconclusive => *property != (Port::Detector, "strong_accuracy"),
                };
                if is_required && !has_outcome(counts) {
                    missing.push(format!("{property:?}: {outcome:?}"));
                }
            }
        }
        missing
    }
}

fn checkers_agree_with_the_reference(runs: u64) {
    compare(generate, runs);
}

fn checkers_of_repeating_links_agree_with_the_reference(runs: u64) {
    compare(generate_repetitions, runs);
}

fn checkers_of_a_users_protocol_agree_with_the_reference(runs: u64) {
    compare(generate_rumors, runs);
}

#[expect(clippy::print_stderr, reason = "the counts are printed for use with --nocapture")]
fn compare(generate: fn(u64) -> Case, runs: u64) {
    let mut comparison = Comparison::default();
    (0..runs).for_each(|seed| comparison.add(&generate(seed)));
    eprintln!("{runs} runs\n{}", comparison.table().expect("writing to a string cannot fail"));

    let missing = comparison.missing_outcomes(runs);
    let (assertions, abstentions) = comparison.totals();
    let disagreements = comparison.disagreements.iter().map(|(kind, (seeds, example))| {
        let first = &seeds[..seeds.len().min(10)];
        format!("\n// {kind}, {} times, first with the seeds {first:?}\n{example}", seeds.len())
    });
    let disagreements = String::from_iter(disagreements);
    assert!(
        disagreements.is_empty() && missing.is_empty(),
        "{disagreements}\noutcomes that were never generated: {missing:?}"
    );
    assert!(100 * abstentions.values().sum::<u64>() < MAX_ABSTENTION_PERCENT * assertions);
}

in_both_tiers!(checkers_agree_with_the_reference, 200, 20_000);
in_both_tiers!(checkers_of_repeating_links_agree_with_the_reference, 100, 3_000);
in_both_tiers!(checkers_of_a_users_protocol_agree_with_the_reference, 400, 5_000);
