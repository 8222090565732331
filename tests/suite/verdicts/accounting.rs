//! Invariant 7: every obligation is counted exactly once.

use format::AssertionClass;

use super::corpus::{Edit, REGULAR, SLOW, Sample, Tally, quoted};

fn every_opened_obligation_has_one_outcome(corpus: &[Sample]) {
    let mut tally = Tally::default();
    let mut totals = [0; 4];
    for sample in corpus {
        let middle = kernel::time::SimDuration::from_nanos(sample.duration().as_nanos() / 4);
        let crash = format!("Crash(node: 0, at: {})", quoted(middle));
        let crashed = sample.edited(Edit::adding([crash]));
        // An event limit leaves obligations open.
        let events = (sample.run.metrics.events / 2).max(1);
        let cut_short = sample.changed(|it| it.environment.stop.events = events);
        for sample in [Some(sample), crashed.as_ref(), cut_short.as_ref()].into_iter().flatten() {
            for result in sample.properties().filter(|it| it.class == AssertionClass::Eventually) {
                let Some(report) = &result.obligations else { continue };
                let counts = [report.met, report.violated, report.waived, report.open];
                totals.iter_mut().zip(counts).for_each(|(total, count)| *total += count);
                let is_balanced = report.opened == counts.iter().sum::<u64>();
                let failure = format!("{}: {} opened, but {counts:?}", result.text, report.opened);
                tally.add(&sample.scenario, (!is_balanced).then_some(failure));
            }
        }
    }
    assert!(!totals.contains(&0), "met, violated, waived and open: {totals:?}");
    tally.finish(&[]);
}

in_both_tiers!(every_opened_obligation_has_one_outcome, &super::REGULAR, &super::SLOW);
