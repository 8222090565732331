//! `stormglass explore`: checks every execution of a small scenario within bounds.

use std::fmt::Write;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use engine::sim::{Bounds, CounterexampleEnd, Exploration, ExplorationEnd, ExplorationProgress};
use format::{
    AssertionClass, Diagnostic, Scenario, Sources, Trust, format_size, format_size_rounded,
};
use kernel::id::NodeId;
use kernel::summary::{node_list, pluralize};
use kernel::time::SimDuration;
use registry::{LinkGuarantee, Registry};
use run::report::{format_note, wrap};
use run::storage::{OutputPath, run_directory};
use run::{Verdict, most_varied_field};
use search::{
    ExplorationBudget, ExploreOptions, ExploredScenario, ExploredStatus, ScenarioLoader,
    default_bounds, explore as explore_scenario,
};

use crate::args::{OverrideArgs, parse_duration, parse_size};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::{self, ScenarioFile};
use crate::interrupt;
use crate::output::console::{Console, Style};
use crate::output::progress::Progress;
use crate::output::run_report::format_params;
use crate::plan::{PlannedRun, plan_runs, print_diagnostic};
use crate::runner::RunnerArgs;
use crate::runner::minimize::{failures_dir, save_and_run, scenario_dir};

/// Arguments of `stormglass explore`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Each bound limits one execution, over all nodes. The bounds replace the scenario's faults and all
of its times. With --from, the default for each bound except --timers is 0, and the scenario
cannot be changed: pass --set to `run` instead. `expect_violation` is ignored.")]
pub struct ExploreArgs {
    /// A scenario file
    #[arg(value_name = "FILE", required_unless_present = "from")]
    pub file: Option<PathBuf>,
    /// Start after an event of a saved run, such as `latest#120`
    #[arg(long, value_name = "RUN#EVENT", value_parser = parse_start)]
    #[arg(conflicts_with_all = ["file", "params", "set", "without", "seed", "variant", "all_variants"])]
    pub from: Option<(String, u64)>,
    /// Maximum number of crashes [default: enough for `faults` and `fault_model`]
    #[arg(long, value_name = "N")]
    pub crashes: Option<u8>,
    /// Maximum number of restarts [default: enough for `faults` and `fault_model`]
    #[arg(long, value_name = "N")]
    pub restarts: Option<u8>,
    /// Maximum number of lost messages [default: 1 if the scenario loses messages, otherwise 0]
    #[arg(long, value_name = "N")]
    pub losses: Option<u8>,
    /// Maximum number of duplicated messages [default: 1 if the scenario duplicates messages,
    /// otherwise 0]
    #[arg(long, value_name = "N")]
    pub duplicates: Option<u8>,
    /// Maximum number of timer firings [default: 2]
    #[arg(long, value_name = "N")]
    pub timers: Option<u8>,
    /// Time limit for the whole command: `--for 60s`
    #[arg(long = "for", value_name = "TIME", value_parser = parse_duration)]
    pub time_limit: Option<SimDuration>,
    /// Budget of states [default: 2000000 for Python nodes, otherwise unlimited]
    #[arg(long, value_name = "N")]
    pub states: Option<u64>,
    /// Pass only with a proof. Python nodes are then equal only if they had the same inputs
    #[arg(long)]
    pub prove: bool,
    /// Budget of estimated memory [default: the scenario's `stop.memory`]
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub memory: Option<u64>,
    /// Overrides
    #[command(flatten)]
    pub overrides: OverrideArgs,
    /// Directory for counterexamples [default: the directory of the scenario]
    #[arg(short = 'o', long = "output", value_name = "DIR")]
    pub output_dir: Option<PathBuf>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

fn parse_start(text: &str) -> Result<(String, u64), &'static str> {
    let start =
        text.rsplit_once('#').and_then(|(run, event)| Some((run.to_owned(), event.parse().ok()?)));
    start.ok_or("expected a run and an event number, such as `latest#120`")
}

impl ExploreArgs {
    fn bounds(&self, scenario: &Scenario) -> Result<Bounds, Error> {
        let mut defaults = default_bounds(scenario);
        if self.from.is_some() {
            defaults = Bounds { timers: defaults.timers, ..Bounds::default() };
        }
        let crashes = self.crashes.unwrap_or(defaults.crashes);
        if self.from.is_none() && self.restarts > Some(crashes) {
            return Err(Error::usage(format!(
                "only crashed nodes restart, but `--crashes` is {crashes}; increase it"
            )));
        }
        Ok(Bounds {
            crashes,
            restarts: self.restarts.unwrap_or(defaults.restarts.min(crashes)),
            losses: self.losses.unwrap_or(defaults.losses),
            duplicates: self.duplicates.unwrap_or(defaults.duplicates),
            timers: self.timers.unwrap_or(defaults.timers),
            essential_nodes: if self.crashes.is_some() { 0 } else { defaults.essential_nodes },
        })
    }
}

/// Explores each selected scenario or variant.
pub fn explore(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ExploreArgs,
) -> Result<Exit, Error> {
    let (file, found) = match (&args.from, &args.file) {
        (Some((run, _)), _) => {
            let (_, path) = run_directory::read(&args.runs_dir, run, run_directory::RESOLVED)
                .map_err(Error::read)?;
            (path.clone(), vec![ScenarioFile { path, trust: received, bundle: None }])
        }
        (None, file) => {
            let file = file.clone().unwrap_or_default();
            (
                file.clone(),
                files::find_scenario_files(registry, received, Some(&args.runs_dir), &[file])?,
            )
        }
    };
    let overrides = OverrideArgs { no_expect_violation: true, ..args.overrides.clone() };
    let (sources, planned) = plan_runs(out, registry, &found, &overrides)?;
    if planned.is_empty() {
        return Err(files::nothing_to_check(&[file]));
    }
    interrupt::install_handler();
    let time_limit = args.time_limit.map(|limit| Duration::from_nanos(limit.as_nanos()));
    let deadline = time_limit.and_then(|limit| Instant::now().checked_add(limit));
    let mut exit = Exit::Success;
    for (index, planned) in planned.iter().enumerate() {
        if index > 0 {
            out.print("\n");
        }
        let result = explore_one(out, registry, args, (&sources, planned), deadline);
        exit = exit.worst(result.unwrap_or_else(|error| out.report(error)));
        if interrupt::is_requested() {
            return Ok(Exit::Interrupted);
        }
    }
    Ok(exit)
}

fn explore_one(
    out: Console,
    registry: &Registry,
    args: &ExploreArgs,
    (sources, planned): (&Sources, &PlannedRun),
    deadline: Option<Instant>,
) -> Result<Exit, Error> {
    let PlannedRun { scenario, file, .. } = planned;
    let loader = planned.loader(sources, registry);
    let bounds = args.bounds(scenario)?;
    let from = args.from.as_ref().map_or(0, |(_, event)| *event);
    let defaults = ExploreOptions::new(scenario, bounds);
    let options = ExploreOptions {
        from,
        bounds,
        states: args.states.unwrap_or(defaults.states),
        memory: args.memory.unwrap_or(defaults.memory),
        demands_proof: args.prove,
    };
    let (explored, report) = match explore_and_report(out, loader, scenario, options, deadline) {
        Ok(result) => result,
        Err(diagnostic) => {
            print_diagnostic(out, sources, &diagnostic);
            return Ok(Exit::Usage);
        }
    };
    out.print(report);
    let mut exit = Exit::from(explored.verdict);
    if let Some(counterexample) = &explored.counterexample {
        out.print("\n");
        // The counterexample of a saved run belongs in the current directory, not in the run
        // directory.
        let default = scenario_dir(if args.from.is_some() { "" } else { file });
        let dir = failures_dir(
            &args.output_dir.as_ref().map_or(default, OutputPath::named),
            &scenario.name,
        );
        let runner = RunnerArgs::with_runs_dir(&args.runs_dir);
        exit = exit.worst(save_and_run(out, loader, &dir, counterexample, &runner)?.0);
    }
    Ok(exit)
}

/// Explores a scenario, and returns the result with its report.
pub fn explore_and_report(
    out: Console,
    loader: ScenarioLoader<'_>,
    scenario: &Scenario,
    options: ExploreOptions,
    deadline: Option<Instant>,
) -> Result<(ExploredScenario, String), Box<Diagnostic>> {
    let mut progress = Progress::status(out.is_quiet());
    let mut stop_reason = "reached the limit on the number of states".to_owned();
    let result = explore_scenario(loader, scenario, options, &mut |now| {
        progress.update_status(&|| format_progress(now));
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
    for note in &explored.notes {
        let sentence = format!("in a simulated run, {note}");
        text += &format_note(note.level(), &sentence, &|style, it| out.emphasize(style, it));
    }
    text.push('\n');
    text.push_str(&format_assertions(out, &explored));
    text.push_str(&format_verdict(out, &explored, &stop_reason));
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
    let losses = match exploration.is_reduced && !scenario.links.is_assumed() {
        true => "any number of losses (at no extra cost)".to_owned(),
        false => count(bounds.losses, "loss", "losses"),
    };
    let unused_timers =
        match exploration.end == ExplorationEnd::Complete && !exploration.reached_timer_bound {
            true => " (no execution needs more)",
            false => "",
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
            let steps = pluralize(found.steps.len() as u64, "step");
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
