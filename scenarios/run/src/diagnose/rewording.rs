//! Gives the messages of a user's properties the spelling of the report.
//!
//! A rule that builds its message with `format!` does so before its violation is known. The rule has
//! changed its state by then, so only another run can format the message again.

use engine::sim::Breakpoint;
use format::Scenario;
use kernel::property::CheckResult;
use kernel::spelling::Spelling;
use registry::NodeKind;

use crate::execute::drive;
use crate::judge::{AssertionResult, Run};

pub(super) fn reword_violations(scenario: &Scenario, run: &mut Run) {
    if scenario.protocol.entry.is_builtin || scenario.protocol.nodes != NodeKind::Native {
        return;
    }
    let events = run.assertions.iter().filter_map(AssertionResult::violating_event);
    let Some(last) = events.map(|moment| moment.event).max() else { return };
    let verdicts = drive(scenario, |runner| {
        Spelling::Named.apply_to_rules(|| runner.run_until(Breakpoint::event(last)));
        runner.verdicts()
    });
    let properties = crate::plan::property_assertions(scenario);
    for ((_, name, _), verdict) in properties.zip(verdicts.unwrap_or_default()) {
        let CheckResult::Violated(reworded) = verdict.result else { continue };
        let results = run.assertions.iter_mut().filter(|result| result.subject == name);
        for violation in results.filter_map(|result| result.violation.as_mut()) {
            if violation.wait.is_none() && violation.since == reworded.since {
                violation.message.clone_from(&reworded.message);
            }
        }
    }
}
