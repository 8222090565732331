//! A run that ends once it has settled has all requests and outputs of the full run, and its
//! verdict. The inputs lose their `stop`, so that each periodic protocol runs for the default time.

use format::{RequestSchedule, StopConditions};
use kernel::time::SimDuration;
use run::{Replications, Run, RunOptions, Settling, evaluate, observe_settling, settled_end};

use super::inputs::{Input, template};

fn holds(inputs: &[Input]) {
    let mut settled = 0;
    for input in inputs {
        let Some(mut scenario) = input.scenario() else { continue };
        scenario.environment.stop = StopConditions::default_for(scenario.protocol.nodes);
        scenario.spans.stop_at = None;
        // No assertion notices if a run omits this request, which follows a long quiet period.
        if let Some(mut late) = scenario.workload.first().cloned() {
            late.schedule = RequestSchedule::Once { at: SimDuration::from_secs(30) };
            scenario = scenario.edited(|it| it.workload.push(late)).unwrap_or(scenario);
        }
        let activity = |run: &Run| {
            let counters = &run.metrics.counters;
            (counters.requests, counters.indications, counters.recoveries)
        };
        let full = observe_settling(scenario.clone());
        let settling = Settling::Ends(full.settled.patience);
        let early = Replications::new(scenario.clone()).set_settling(settling).run();
        assert_eq!(activity(&early), activity(&full), "{input}");
        let Some(end) = settled_end(&scenario) else { continue };
        let run_until = |end| evaluate(&scenario.ending_at(end), RunOptions::default());
        assert!(early.metrics.virtual_time_ns < full.metrics.virtual_time_ns, "{input}");
        assert_eq!(activity(&run_until(end)), activity(&full), "{input}");
        assert_eq!(run_until(end).verdict, run_until(scenario.stop.at).verdict, "{input}");
        settled += 1;
    }
    assert!(settled > 0);
}

in_both_tiers!(
    holds,
    &["AntiEntropy", "Swim", "TokenRing"].map(super::template),
    super::super::Tier::Slow.inputs()
);
