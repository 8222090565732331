//! Checks that random fault injection rediscovers the violations that library scenarios cause with
//! scripted faults.

use std::ops::ControlFlow;

use builtin::builtin_registry;
use format::{Overrides, Scenario, Sources, Trust, read};
use search::{Chaos, FaultFamily, ScenarioLoader, Search, SearchSeeds};

use crate::golden::all_files;

/// Maximum number of runs per search. The limit doubles for faults beyond the protocol's fault
/// model.
const RUNS: u64 = 2_000;

/// A scenario or variant, and its expected violations.
pub struct SearchTarget {
    pub scenario: Scenario,
    expected_violations: Vec<String>,
}

/// Returns a target for each scenario or variant in the file that expects a violation. The scripted
/// faults are removed.
pub fn search_targets(sources: &mut Sources, path: &str, text: String) -> Vec<SearchTarget> {
    let file = sources.add(path, text);
    let entries = builtin_registry().entries();
    let parsed = read(sources, file, &Overrides::default(), entries);
    let variants = parsed.variants.iter().map(|variant| Some(variant.name.clone()));
    let all = std::iter::once(None).chain(variants);
    let mut found = Vec::new();
    for variant in all {
        let variant = variant.map(|name| sources.add("variant", name));
        let overrides_with = |sets, no_expect_violation| Overrides {
            variant,
            sets,
            no_expect_violation,
            ..Overrides::default()
        };
        let original = read(sources, file, &overrides_with(vec![], false), entries).scenario;
        let Some(original) = original.filter(|original| !original.expect_violation.is_empty())
        else {
            continue;
        };
        let mut overrides = overrides_with(vec![sources.add("faults", "faults=[]")], true);
        if original.interleaving.is_some() {
            overrides.without.push(sources.add("without", "interleaving"));
        }
        let fault_free = read(sources, file, &overrides, entries);
        let Some(mut scenario) = fault_free.scenario else {
            panic!("{path}: {:?}", fault_free.diagnostics);
        };
        let expected_violations = original.environment.expect_violation;
        // A search then checks these assertions even if they hold only without faults.
        for assertion in &mut scenario.environment.expect {
            if expected_violations.iter().any(|it| it == assertion.kind.subject()) {
                assertion.origin = format::AssertionOrigin::CommandLine;
            }
        }
        found.push(SearchTarget { scenario, expected_violations });
    }
    found
}

impl SearchTarget {
    /// Searches for an expected violation. Returns the seed of the first run that has one, or
    /// `None` if no run does.
    pub fn run(&self, loader: ScenarioLoader<'_>, faulty: Option<u32>, runs: u64) -> Option<u64> {
        let families = FaultFamily::ALL.map(|(_, family)| family);
        let chaos = Chaos::for_families(&self.scenario, &families, faulty);
        let search = Search { loader, scenario: &self.scenario, chaos: Some(&chaos) };
        let mut found = None;
        let keep_going = || ControlFlow::Continue(());
        search.run(&SearchSeeds::unsharded(1, runs), 2, &keep_going, &mut |attempt| {
            let mut failures = attempt.failures.iter();
            if failures.any(|failure| self.expected_violations.contains(&failure.property)) {
                found = Some(attempt.seed);
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });
        found
    }
}

/// Prints the run in which each violation is found. If a violation is not found, searches again
/// with faults beyond the protocol's fault model.
#[test]
#[expect(clippy::print_stdout, reason = "the printed list is the result of this test")]
#[ignore = "slow: thousands of runs"]
fn search_rediscovers_expected_violations() {
    let mut all = 0;
    let mut found = 0;
    for file in all_files() {
        let path = file.display().to_string();
        let text = std::fs::read_to_string(&file).expect("the scenario file should be readable");
        let mut sources = Sources::new();
        for target in search_targets(&mut sources, &path, text) {
            // Only an eavesdropper can violate confidentiality, and no fault family generates one.
            if target.expected_violations == ["confidentiality"] {
                continue;
            }
            let loader = ScenarioLoader {
                sources: &sources,
                path: &path,
                trust: Trust::Received,
                registry: builtin_registry().entries(),
            };
            let nodes = target.scenario.nodes;
            let result = match target.run(loader, None, RUNS) {
                Some(run) => format!("run {run}"),
                None => match target.run(loader, Some(nodes), 2 * RUNS) {
                    Some(run) => format!("run {run} with --faulty {nodes}"),
                    None => "-".to_owned(),
                },
            };
            all += 1;
            found += u32::from(result != "-");
            println!(
                "{}  {}  {result}",
                target.scenario.name,
                target.expected_violations.join(", ")
            );
        }
    }
    println!("{found} of {all}");
    assert_eq!(found, all);
}
