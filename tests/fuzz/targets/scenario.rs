//! Fuzzes the scenario format, including expressions, variants and sweep plans.
//!
//! Under `cfg(fuzzing)` the reader does not open files, so a scenario can reference only the
//! sources added here.

#![no_main]

use format::{Overrides, Scenario, Severity, Sources, read};
use harness::{REGISTRY, render};
use libfuzzer_sys::fuzz_target;
use sweep::plan;

fuzz_target!(|text: &str| {
    let mut sources = Sources::new();
    let file = sources.add("fuzz.ron", text);
    sources.add("graph.txt", "0 1 2\n1 2 3\n");
    sources.add("round-trips.csv", ",a,b\na,1,2\nb,2,1\n");

    let mut overrides = Overrides::default();
    let reading = read(&sources, file, &overrides, &REGISTRY);
    render(&sources, &reading.diagnostics);
    let is_valid = reading.diagnostics.iter().all(|problem| problem.severity == Severity::Warning);
    assert_eq!(reading.scenario.is_some(), is_valid, "a rejected scenario has an error");

    if let Some(scenario) = &reading.scenario {
        let _ = scenario.resolved_text();
        if is_small_sweep(scenario)
            && let Err(problems) = plan(&mut sources, file, &overrides, &[None], &REGISTRY)
        {
            render(&sources, &problems);
        }
    }

    // Parse only one variant per input, to keep executions fast. The input length selects the
    // variant, so mutated inputs cover the other variants.
    if let Some(index) = text.len().checked_rem(reading.variants.len()) {
        overrides.variant = Some(sources.add("--variant", &reading.variants[index].name));
        render(&sources, &read(&sources, file, &overrides, &REGISTRY).diagnostics);
    }
});

/// Returns whether the scenario has a sweep that is quick to plan. Planning parses the scenario
/// once per point.
fn is_small_sweep(scenario: &Scenario) -> bool {
    let sweep = &scenario.sweep;
    let points = sweep.axes.iter().map(|axis| axis.values.len()).fold(1, usize::saturating_mul);
    !sweep.axes.is_empty() && points <= 12 && sweep.seeds.count() <= 1_000
}
