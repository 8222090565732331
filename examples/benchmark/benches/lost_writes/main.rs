//! Measures the search on generated bugs: each protocol with a disk loses each kind of its
//! writes in turn. Fails if a default search passes a mutant that is not listed as a survivor.

#[path = "../common/mod.rs"]
mod common;
mod mutant;
mod protocols;

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::Parser;
use common::Case;
use mutant::{Kind, writes};
use protocols::Survival::{Harmless, Missed};
use search::search;
use stormglass::Registry;

#[derive(Parser)]
struct Arguments {
    /// The protocols to mutate [default: all]
    names: Vec<String>,
    /// The set of runs, as with `check --seed`
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Cargo passes this option to every benchmark.
    #[arg(long = "bench", hide = true)]
    _is_benchmark: bool,
}

struct Searcher {
    registry: Registry,
    seed: u64,
}

impl Searcher {
    /// Describes the first failure of a default search, if it has one.
    fn first_failure(&self, case: &Case, lost: Option<Kind>) -> Option<String> {
        writes().lost = lost;
        let report = case.with_plan(&self.registry, self.seed, |plan| search(&plan, &()).report);
        Some(format!("run {} of `{}`", report.first_failing_run?, case.name))
    }

    /// Prints a row for each kind of write of a protocol. Returns whether all are as expected.
    fn mutate(&self, protocol: &str, cases: &[Case]) -> bool {
        let mut writers: BTreeMap<Kind, Vec<&Case>> = BTreeMap::new();
        for case in cases {
            if let Some(failure) = self.first_failure(case, None) {
                println!("| `{protocol}` | none | **false alarm** in {failure} |");
                return false;
            }
            for kind in std::mem::take(&mut writes().seen) {
                writers.entry(kind).or_default().push(case);
            }
        }
        let mut is_expected = true;
        for (kind, cases) in writers {
            let failure = cases.iter().find_map(|case| self.first_failure(case, Some(kind)));
            let (result, is_known) = match (failure, protocols::survival(protocol, kind)) {
                (Some(failure), Some(Harmless(_))) => {
                    (format!("**not harmless**: {failure}"), false)
                }
                (Some(failure), _) => (format!("found in {failure}"), true),
                (None, Some(Harmless(reason))) => (format!("harmless: {reason}"), true),
                (None, Some(Missed(reason))) => (format!("missed: {reason}"), true),
                (None, None) => ("**missed**".to_owned(), false),
            };
            is_expected &= is_known;
            println!("| `{protocol}` | `{kind}` | {result} |");
        }
        is_expected
    }
}

fn main() -> ExitCode {
    let Arguments { names, seed, .. } = Arguments::parse();
    let searcher = Searcher { registry: protocols::registry(), seed };
    println!("| Protocol | Lost write | Result |");
    println!("| --- | --- | --- |");
    let mut is_expected = true;
    for (protocol, scenarios) in protocols::PROTOCOLS {
        if names.is_empty() || names.iter().any(|name| name == protocol) {
            let cases = Vec::from_iter(scenarios.iter().copied().map(protocols::case));
            is_expected &= searcher.mutate(protocol, &cases);
        }
    }
    if is_expected { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
