//! Checks that random fault injection rediscovers the violations that library scenarios cause with scripted faults.

use std::ops::ControlFlow;

use scenarios::format::{Overrides, Scenario, Sources, read};
use scenarios::search::{Chaos, FaultFamily, ScenarioLoader, Search, SearchSeeds};
use shipped::shipped;

use crate::golden::all_files;

/// Number of runs before a search gives up. It doubles for faults beyond the protocol's fault model.
const RUNS: u64 = 2_000;

/// A scenario or variant, and its expected violations.
pub struct Sought {
    pub scenario: Scenario,
    breaks: Vec<String>,
    /// The assertions about those violations.
    asked: Vec<String>,
}

/// Returns all cases with expected violations in a file, each without its scripted faults.
pub fn sought(sources: &mut Sources, path: &str, text: String) -> Vec<Sought> {
    let file = sources.add(path, text);
    let entries = shipped().entries();
    let reading = read(sources, file, &Overrides::default(), entries);
    let variants = reading
        .variants
        .iter()
        .map(|variant| Some(variant.name.clone()));
    let all = std::iter::once(None).chain(variants);
    let mut found = Vec::new();
    for variant in all {
        let variant = variant.map(|name| sources.add("variant", name));
        let with = |sets, no_expect_violation| Overrides {
            variant,
            sets,
            no_expect_violation,
            ..Overrides::default()
        };
        let written = read(sources, file, &with(vec![], false), entries).scenario;
        let Some(written) = written.filter(|written| !written.expect_violation.is_empty()) else {
            continue;
        };
        let mut sets = vec![sources.add("faults", "faults=[]")];
        if written.network.deliver.is_some() {
            sets.push(sources.add("network", "network=()"));
            sets.push(sources.add("timing", "timing=Asynchronous"));
        }
        let calm = read(sources, file, &with(sets, true), entries);
        let Some(scenario) = calm.scenario else {
            panic!("{path}: {:?}", calm.diagnostics);
        };
        let breaks = written.expect_violation;
        let is_about = |text: &str| {
            let mut words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
            words.any(|word| breaks.iter().any(|promise| promise == word))
        };
        let sentences = scenario.expect.iter().map(|sentence| sentence.text.clone());
        let asked = sentences.filter(|text| is_about(text)).collect();
        found.push(Sought {
            scenario,
            breaks,
            asked,
        });
    }
    found
}

impl Sought {
    /// Returns the search run that finds the violation, if any.
    pub fn run(&self, loader: ScenarioLoader<'_>, faulty: Option<u32>, runs: u64) -> Option<u64> {
        let families = FaultFamily::ALL.map(|(_, family)| family);
        let chaos = Chaos::of(&self.scenario, &families, faulty);
        let hunt = Search {
            loader,
            scenario: &self.scenario,
            chaos: Some(&chaos),
            requested: &self.asked,
        };
        let mut found = None;
        let go_on = || ControlFlow::Continue(());
        hunt.run(SearchSeeds::all(1, runs), 2, &go_on, &mut |tried| {
            let mut failures = tried.failures.iter();
            if failures.any(|failure| self.breaks.contains(&failure.property)) {
                found = Some(tried.seed);
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });
        found
    }
}

/// Prints the run in which each violation is found. Retries the missing ones with faults beyond the protocol's fault
/// model.
#[test]
#[expect(clippy::print_stdout, reason = "the list is what the test is for")]
#[ignore = "minutes: cargo test --release -p stormglass-tests --test suite -- --ignored --nocapture what_breaks_on_purpose"]
fn what_breaks_on_purpose_is_found() {
    let (mut all, mut found) = (0, 0);
    for file in all_files() {
        let path = file.display().to_string();
        let text = std::fs::read_to_string(&file).expect("it can be read");
        let mut sources = Sources::new();
        for sought in sought(&mut sources, &path, text) {
            let surroundings = ScenarioLoader {
                sources: &sources,
                path: &path,
                registry: shipped().entries(),
            };
            let nodes = sought.scenario.nodes;
            let told = match sought.run(surroundings, None, RUNS) {
                Some(run) => format!("run {run}"),
                None => match sought.run(surroundings, Some(nodes), 2 * RUNS) {
                    Some(run) => format!("run {run} with --faulty {nodes}"),
                    None => "-".to_owned(),
                },
            };
            all += 1;
            found += u32::from(told != "-");
            println!(
                "{}  {}  {told}",
                sought.scenario.name,
                sought.breaks.join(", ")
            );
        }
    }
    println!("{found} of {all}");
    assert_eq!(found, all);
}
