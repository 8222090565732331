//! A run that ends once it has settled has all requests and outputs of the full run, and its
//! verdict. The inputs lose their `stop`, so that each periodic protocol runs for the default time.

use format::StopConditions;
use run::{Run, RunOptions, Settlement, evaluate};

use super::inputs::{Input, template};

fn holds(inputs: &[Input]) {
    let mut settled = 0;
    for input in inputs {
        let Some(mut scenario) = input.scenario() else { continue };
        scenario.environment.stop = StopConditions::default_for(scenario.protocol.nodes);
        scenario.spans.stop_at = None;
        let Some(settlement) = Settlement::of(&scenario) else { continue };
        let results = |run: Run| {
            let counters = run.metrics.counters;
            (run.verdict, counters.requests, counters.indications, counters.recoveries)
        };
        let full = evaluate(&scenario, RunOptions::default());
        let short = evaluate(&scenario.ending_at(settlement.end), RunOptions::default());
        assert!(settlement.end_of_work <= settlement.end && settlement.end < scenario.stop.at);
        assert_eq!(results(short), results(full), "{input}");
        settled += 1;
    }
    assert!(settled > 0);
}

in_both_tiers!(
    holds,
    &["AntiEntropy", "Swim", "TokenRing"].map(super::template),
    super::super::Tier::Slow.inputs()
);
