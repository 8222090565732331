//! Explores a scenario and formats the report. Used by `explore` and `testing::Check`.

use std::fmt::Write;
use std::ops::ControlFlow;
use std::time::Instant;

use engine::sim::{Bounds, CounterexampleEnd, Exploration, ExplorationEnd, ExplorationProgress};
use format::{AssertionClass, Diagnostic, Scenario, format_size, format_size_rounded};
use kernel::id::NodeId;
use kernel::summary::{node_list, pluralize};
use registry::LinkGuarantee;
use run::report::{format_note, wrap};
use run::{Verdict, most_varied_field};
use search::{
    ExplorationBudget, ExploreOptions, ExploredScenario, ExploredStatus, Round,
    explore as explore_scenario,
};

use crate::console::{Console, Style};
use crate::interrupt;
use crate::progress::Progress;
use crate::run_report::format_params;

/// Explores a scenario, and returns the result with its report.
pub fn explore_and_report(
    out: Console,
    scenario: &Scenario,
    options: ExploreOptions,
    deadline: Option<Instant>,
) -> Result<(ExploredScenario, String), Box<Diagnostic>> {
    let mut progress = Progress::status(out.is_quiet());
    let mut stop_reason = "reached the limit on the number of states".to_owned();
    let start = Instant::now();
    let preliminary_deadline = deadline
        .map(|end| start + end.saturating_duration_since(start) / Round::PRELIMINARY_DIVISOR);
    let result = explore_scenario(scenario, options, &mut |now, round| {
        progress.update_status(&|| format_progress(now));
        let deadline = match round {
            Round::Preliminary => preliminary_deadline,
            Round::Last => deadline,
        };
        stop_reason = if deadline.is_some_and(|deadline| Instant::now() > deadline) {
            "reached the time limit".to_owned()
        } else if interrupt::is_requested() {
            "interrupted".to_owned()
        } else {
            return ControlFlow::Continue(());
        };
        ControlFlow::Break(())
    });
    progress.finish();
    let explored = result?;
    let is_preliminary = explored.bounds != options.bounds;
    let options = ExploreOptions { bounds: explored.bounds, ..options };
    if let Some(budget) = explored.exceeded {
        stop_reason = format!("reached the budget of {}", describe_budget(budget));
    }
    let mut text =
        format_header(out, scenario, options.from, options.bounds, &explored.exploration);
    let essential =
        (0..scenario.nodes).map(NodeId).filter(|it| options.bounds.is_essential(it.index()));
    let essential = Vec::from_iter(essential);
    if options.bounds.crashes > 0 && !essential.is_empty() {
        let nodes = node_list(&essential);
        let note =
            format!("note: `fault_model` allows no permanent crash of {nodes}; `--crashes` does");
        text += &wrap("  ", &note, "        ");
    }
    let budgets = search::explored_budgets(scenario);
    for budget in budgets.iter().filter(|budget| budget.max_faulty < options.bounds.crashes.into())
    {
        let count = match budget.max_faulty {
            0 => "no node".to_owned(),
            count => format!("at most {count} of the {} nodes", budget.size()),
        };
        let note = format!(
            "note: {count} of the role `{}` can stay down, unless `faults` lists more crashes",
            budget.role
        );
        text += &wrap("  ", &note, "        ");
    }
    for note in &explored.notes {
        let sentence = format!("in a simulated run, {note}");
        text += &format_note(note.level(), &sentence, &|style, it| out.emphasize(style, it));
    }
    text.push('\n');
    text.push_str(&format_assertions(out, &explored));
    text.push_str(&format_verdict(out, &explored, &stop_reason));
    if is_preliminary {
        let note = "note: these bounds sufficed; the larger defaults may allow a shorter failure";
        text += &wrap("  ", note, "        ");
    }
    let assumes_links = options.assumes_links(scenario);
    if assumes_links {
        let note = format!(
            "note: the links' guarantee was assumed; `--set links={}` also explores their frames",
            scenario.links.guarantee().name()
        );
        text += &wrap("  ", &note, "        ");
    }
    let has_link_layer = !assumes_links
        && !scenario.links.is_assumed()
        && scenario.links.guarantee() != LinkGuarantee::FairLoss;
    if has_link_layer && !explored.exploration.sampled_states.is_empty() {
        let note = "note: the acknowledgments and timers of the links add many states; \
            `links: Assumed(..)` explores the protocol without them";
        text += &wrap("  ", note, "        ");
    } else if let Some((field, count)) = most_varied_field(&explored.exploration.sampled_states) {
        let sample = explored.exploration.sampled_states.len();
        let note = format!(
            "note: `{field}` has the most distinct values ({count} in a sample of {sample} node \
             states); a smaller state makes the exploration reach further"
        );
        text += &wrap("  ", &note, "        ");
    }
    Ok((explored, text))
}

fn describe_budget(budget: ExplorationBudget) -> String {
    match budget {
        ExplorationBudget::States(count) => format!("{count} states (`--states`)"),
        ExplorationBudget::HandlerCalls(count) => format!("{count} handler calls (`--states`)"),
        ExplorationBudget::Memory(bytes) => format!("{} (`--memory`)", format_size(bytes)),
    }
}

fn format_progress(
    ExplorationProgress { states, depth, frontier, memory, .. }: ExplorationProgress,
) -> String {
    format!("{states} states, depth {depth}, frontier {frontier}, {}", format_size_rounded(memory))
}

fn format_header(
    out: Console,
    scenario: &Scenario,
    from: u64,
    bounds: Bounds,
    exploration: &Exploration,
) -> String {
    let count = |count: u8, one: &str, many: &str| {
        format!("{count} {}", if count == 1 { one } else { many })
    };
    let losses = if exploration.is_reduced && !scenario.links.is_assumed() {
        "any number of losses (at no extra cost)".to_owned()
    } else {
        count(bounds.losses, "loss", "losses")
    };
    let unused_timers =
        if exploration.end == ExplorationEnd::Complete && !exploration.reached_timer_bound {
            " (no execution needs more)"
        } else {
            ""
        };
    let start =
        if from > 0 { format!("seed {} after event {from}", scenario.seed) } else { String::new() };
    let protocol = format!("{} over {}", scenario.protocol_brief, scenario.links_brief);
    let title = [out.style(Style::Bold, &scenario.name), start, format_params(scenario), protocol];
    let title: Vec<String> = title.into_iter().filter(|part| !part.is_empty()).collect();
    format!(
        "{}\n  bounds     {}, {}, {losses}, {}, {}{unused_timers}\n  explored   {} ({} quiescent), \
         {}, depth {}\n",
        title.join("   "),
        count(bounds.crashes, "crash", "crashes"),
        count(bounds.restarts, "restart", "restarts"),
        count(bounds.duplicates, "duplicate", "duplicates"),
        count(bounds.timers, "timer firing", "timer firings"),
        pluralize(exploration.progress.states, "state"),
        exploration.quiescent_states,
        pluralize(exploration.transitions, "transition"),
        exploration.progress.depth,
    )
}

fn format_assertions(out: Console, explored: &ExploredScenario) -> String {
    let width =
        explored.assertions.iter().map(|(it, _)| it.text.chars().count()).max().unwrap_or(0);
    let mut lines = String::new();
    for (assertion, status) in &explored.assertions {
        let text = &assertion.text;
        let (sign, style, detail) = match status {
            ExploredStatus::Proven if assertion.kind.class() == AssertionClass::Eventually => {
                ("✔", Style::Success, "proven, without the deadline".to_owned())
            }
            ExploredStatus::Proven => ("✔", Style::Success, "proven".to_owned()),
            ExploredStatus::Searched(reason) => {
                ("✔", Style::Success, format!("searched, not proven: {reason}"))
            }
            ExploredStatus::Violated => ("✘", Style::Failure, "violated".to_owned()),
            ExploredStatus::ViolatedInRun(detail) => {
                ("✘", Style::Failure, format!("in the plain run: {detail}"))
            }
            ExploredStatus::Inconclusive(reason) => ("?", Style::Warning, reason.clone()),
            ExploredStatus::Skipped(reason) => ("-", Style::Dim, format!("skipped: {reason}")),
        };
        _ = writeln!(lines, "  {} {text:width$}   {detail}", out.style(style, sign));
    }
    lines + "\n"
}

fn format_verdict(out: Console, explored: &ExploredScenario, stop_reason: &str) -> String {
    let exploration = &explored.exploration;
    let has = |is_match: fn(&ExploredStatus) -> bool| {
        explored.assertions.iter().any(|(_, status)| is_match(status))
    };
    let collision =
        format!("probability of a hash collision: {:.0e}", exploration.collision_probability());
    let skipped = match &Vec::from_iter(explored.omissions.iter().map(ToString::to_string))[..] {
        [] => String::new(),
        omissions => format!("; skipped {}", omissions.join(" and ")),
    };
    let inconclusive = |reason: String| ("INCONCLUSIVE", Style::Warning, reason);
    let (label, style, summary) = match (&exploration.end, explored.verdict) {
        (ExplorationEnd::Violated(found), Verdict::Fail | Verdict::Panicked) => {
            let steps = pluralize(found.length as u64, "step");
            // The search does not count the final losses of the messages of crashed nodes.
            let ends_with_loss = found
                .steps
                .last()
                .is_some_and(|it| matches!(it.action, engine::sim::StepAction::Drop(_)));
            let shortest = if ends_with_loss { "" } else { "shortest " };
            let finding = match found.ending {
                CounterexampleEnd::Livelock => format!("a livelock starts after {steps}"),
                _ => format!("a {shortest}counterexample has {steps}"),
            };
            ("FAIL", Style::Failure, format!("{finding}, and the simulator confirmed it"))
        }
        (_, Verdict::Fail) => (
            "FAIL",
            Style::Failure,
            "the plain run of the scenario fails; `stormglass run` explains it".to_owned(),
        ),
        (ExplorationEnd::Violated(found), _) => {
            let steps: String = found.steps.iter().map(|step| format!("\n  {step}")).collect();
            inconclusive(format!(
                "the simulator did not reproduce this counterexample; it may need stopped clocks, \
                 a checker may depend on time, or a cycle may keep opening and meeting \
                 obligations{steps}"
            ))
        }
        (ExplorationEnd::Stopped, _) => {
            let steps = pluralize(exploration.progress.depth.into(), "step");
            let summary =
                format!("{stop_reason}; no execution of up to {steps} has a violation{skipped}");
            match explored.verdict {
                Verdict::Pass => ("SEARCHED", Style::Success, summary),
                _ => inconclusive(summary),
            }
        }
        (_, Verdict::Pass) if !explored.is_proof => (
            "SEARCHED",
            Style::Success,
            format!("no violation found, but this is not a proof{skipped}"),
        ),
        (_, Verdict::Pass) => (
            "PROVEN",
            Style::Success,
            format!(
                "no execution within these bounds has a violation   {collision}\n         The \
                 proof omits deadlines, corrupted messages, and Byzantine, omission, clock and \
                 disk faults."
            ),
        ),
        _ if has(|it| matches!(it, ExploredStatus::Inconclusive(_))) => {
            inconclusive(format!("no violation found, but some assertions have no result{skipped}"))
        }
        _ if has(|it| matches!(it, ExploredStatus::Proven | ExploredStatus::Searched(_))) => {
            inconclusive(format!("no violation found, but `--prove` demands a proof{skipped}"))
        }
        _ => inconclusive(format!(
            "no `always` or `eventually` assertion was exercised within these bounds{skipped}"
        )),
    };
    format!("{}   {summary}\n", out.style(style, label))
}
