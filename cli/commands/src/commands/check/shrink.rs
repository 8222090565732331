//! `stormglass check --shrink`: minimizes a failing run.

use std::path::{Path, PathBuf};

use format::{Overrides, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::files::{ScenarioFile, enclosing_bundle};
use frontend::minimize::{failures_dir, minimize};
use frontend::plan::{require_program, require_reproducible};
use frontend::shell::{program_name, shell_quote};
use registry::Registry;
use run::report::nondeterminism_causes;
use run::storage::{OutputPath, run_directory};
use run::{RunOptions, Verdict, evaluate};
use search::{Failure, ScenarioLoader};

use super::CheckArgs;
use crate::runner::RunnerArgs;
use crate::runner::save_and_run;
use crate::saved::directory::load_with_overrides;
use crate::saved::report::model_change;
use crate::signals;

/// Minimizes a run that has a violation, even if the scenario expects that violation.
pub(super) fn shrink(
    out: Console,
    registry: &Registry,
    received: Trust,
    name: &str,
    args: &CheckArgs,
) -> Result<Exit, Error> {
    if name.ends_with(".ron") {
        let program = program_name();
        let file = shell_quote(name);
        return Err(Error::usage(format!(
            "{file} is a scenario, not a run; use `{program} run {file}` and then `{program} check \
             --shrink`"
        )));
    }
    let _orderly = signals::finish_work();
    let runs = args.runs.as_path();
    let (_, path) =
        run_directory::read(runs, name, run_directory::RESOLVED).map_err(Error::read)?;
    let overrides = Overrides { no_expect_violation: true, ..Overrides::default() };
    let (sources, scenario) = load_with_overrides(registry, received, &path, |_| overrides)?;
    let path = path.display().to_string();
    require_reproducible(&scenario)?;
    require_program(&scenario)?;
    let options = RunOptions { check_determinism: true, ..RunOptions::default() };
    let outcome = evaluate(&scenario, options);
    if outcome.verdict == Verdict::Nondeterministic {
        let message = format!(
            "{path}: two runs with the same seed differ, so the failure cannot be minimized\n\
             {}",
            nondeterminism_causes(&scenario)
        );
        return Err(Error::new(Exit::Nondeterminism, message));
    }
    let failures = Failure::from_run(&outcome);
    let Some(failure) = failures.first() else {
        let verdict = match outcome.verdict {
            Verdict::Pass => "all assertions held",
            _ => "the run was inconclusive",
        };
        let mut message = format!("{path}: {verdict}, so there is nothing to shrink");
        if let Some(change) = model_change(runs, name) {
            message += &format!("; {change} since that run");
        }
        return Err(Error::new(Exit::NothingToRun, message));
    };
    let loader = ScenarioLoader {
        sources: &sources,
        path: &path,
        trust: received,
        registry: registry.entries(),
    };
    // Outside its bundle, the minimized scenario would start the program without asking.
    let bundle = || {
        scenario.protocol.hosting.program.as_ref()?;
        enclosing_bundle(Path::new(&path)).or_else(|| bundle_of_run(registry, runs, name))
    };
    let parent = args.out.clone().or_else(bundle).unwrap_or_default();
    let dir = failures_dir(&OutputPath::named(parent), &scenario.name);
    let minimized = minimize(&scenario, failure, out);
    out.note(format_args!("{} runs", minimized.runs));
    let result = save_and_run(out, loader, &dir, &minimized, &RunnerArgs::with_runs_dir(runs));
    result.map(|(exit, _)| exit)
}

/// Returns the unpacked bundle of which a saved run is a repetition. Only its command names it.
fn bundle_of_run(registry: &Registry, runs: &Path, name: &str) -> Option<PathBuf> {
    let (stored, _) = run_directory::read_report(runs, name).ok()?;
    let (_, arguments) = stored.report.reproduce.split_once(" run ")?;
    let (stem, _) = arguments.trim_start_matches(['\'', '"']).split_once(".zip")?;
    let bundle = PathBuf::from(format!("{stem}.zip"));
    let unpacked = ScenarioFile::named(registry, Trust::Received, Some(runs), &bundle).ok()?;
    enclosing_bundle(&unpacked.path)
}
