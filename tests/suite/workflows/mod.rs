//! Laws that hold across commands, with one module per law.
//!
//! A user starts from a template, keeps the defaults, and passes one file through several commands.
//! The inputs are therefore generated from the templates, and never tuned. If a law fails, fix the
//! product or the template. An exception must be a rule with a reason, and never a list of files.

mod commands_agree;
mod correct_protocols_pass;
mod costs_are_the_protocols;
mod idle_is_final;
pub mod inputs;
mod links_do_not_matter;
mod padding_changes_no_rate;
mod passes_are_checked;
mod points_are_runs;
#[path = "../../../cli/tests/cli/prerequisites.rs"]
#[expect(dead_code, reason = "these tests need no namespaces")]
mod prerequisites;
#[cfg(unix)]
mod programs_recover;
mod project;
#[cfg(unix)]
mod reports_can_be_handed_out;
mod runs_replay;
mod saved_failures_are_tests;
mod searches_respect_the_file;
mod searches_stop;
mod searches_try_the_model;
mod settled_runs_are_complete;
mod subclasses_change_nothing;
mod templates_show_their_growth;
mod time_hides_no_bug;
mod tutorials_pass;
mod udp_agrees;
mod upgrades_are_restarts;

use std::ops::ControlFlow;

use run::pool::run_in_order;

use inputs::{Input, Tier};
use project::Project;

/// The result of a law for one input.
enum Outcome {
    Held,
    /// One of the law's exceptions applies.
    Exempt,
}

/// Checks a law on the inputs of a tier. A failure prints its file and its commands.
fn check_law(tier: Tier, law: impl Fn(&Input, &mut Project) -> Result<Outcome, String> + Sync) {
    check_inputs(tier.inputs(), law);
}

fn check_inputs(
    inputs: &[Input],
    law: impl Fn(&Input, &mut Project) -> Result<Outcome, String> + Sync,
) {
    check_concurrently(inputs, std::thread::available_parallelism().map_or(1, usize::from), law);
}

fn check_concurrently(
    inputs: &[Input],
    jobs: usize,
    law: impl Fn(&Input, &mut Project) -> Result<Outcome, String> + Sync,
) {
    let check = |index: u64| {
        let input = &inputs[usize::try_from(index).expect("the index should be small")];
        let mut project = input.project();
        law(input, &mut project).map_err(|reason| format!("## {input}: {reason}\n{project}"))
    };
    let mut held = 0;
    let mut failures = Vec::new();
    let collect = |result| {
        match result {
            Ok(Outcome::Held) => held += 1,
            Ok(Outcome::Exempt) => (),
            Err(failure) => failures.push(failure),
        }
        ControlFlow::Continue(())
    };
    run_in_order(inputs.len() as u64, jobs, || check, collect);
    assert!(
        failures.is_empty(),
        "{}\nthe law fails for {} of {} inputs",
        failures.join("\n"),
        failures.len(),
        failures.len() + held
    );
    assert!(4 * held >= inputs.len(), "the law applies to only {held} of {} inputs", inputs.len());
}
