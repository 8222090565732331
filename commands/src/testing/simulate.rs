//! Runs a test for each seed, and checks its recordings.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use engine::sim::StopReason;
use format::{AssertionClass, Scenario, Sources, Trust};
use kernel::port_spec::PortSpec;
use kernel::protocol_spec::{ProtocolSpec, Terminal};
use kernel::time::format_instant;
use registry::{LinkRequirement, Registry};
use run::storage::OutputPath;
use run::{Run, RunOptions, Verdict, evaluate};
use search::script::{Recording, ScriptFailure, Session, record};
use search::{ScenarioLoader, failure_verdict};

use super::{Simulation, capture};
use crate::args::OverrideArgs;
use crate::commands::check::CheckArgs;
use crate::error::Error;
use crate::exit::Exit;
use crate::files::ScenarioFile;
use crate::output::console::Console;
use crate::output::run_report::nondeterminism_causes;
use crate::plan::{PlannedRun, plan_runs, print_diagnostic, require_program};
use crate::runner::run_without_saving;
use crate::shell::{program_name, shell_quote};

/// A scenario file with overrides. A path converts into one.
#[derive(Clone, Debug)]
#[must_use]
pub struct ScenarioSource {
    pub(crate) path: PathBuf,
    pub(crate) overrides: OverrideArgs,
    pub(crate) runs_dir: PathBuf,
    /// The terminal of the process that runs the script, if that is not this one.
    pub(crate) terminal: Option<Arc<dyn Terminal>>,
    /// The command that repeats the test if a seed is appended.
    pub(crate) rerun: Option<String>,
}

impl ScenarioSource {
    /// Refers to a scenario file. Cargo runs tests in the directory of their package.
    pub fn new(path: impl AsRef<Path>) -> ScenarioSource {
        ScenarioSource {
            path: path.as_ref().into(),
            overrides: OverrideArgs::default(),
            runs_dir: "runs".into(),
            terminal: None,
            rerun: None,
        }
    }

    /// Selects a variant of the scenario.
    pub fn variant(mut self, name: &str) -> ScenarioSource {
        self.overrides.variant = Some(name.to_owned());
        self
    }

    /// Sets a field of the scenario to a value in RON, like `--set`: `set("nodes", 5)`.
    pub fn set(mut self, path: &str, value: impl fmt::Display) -> ScenarioSource {
        self.overrides.set.push(format!("{path}={value}"));
        self
    }

    /// Saves the recording of a failure in this directory instead of `runs`.
    pub fn output(mut self, directory: impl AsRef<Path>) -> ScenarioSource {
        self.runs_dir = directory.as_ref().into();
        self
    }
}

impl<T: AsRef<Path>> From<T> for ScenarioSource {
    fn from(path: T) -> ScenarioSource {
        ScenarioSource::new(path)
    }
}

/// Runs a test that controls a simulation of the protocol `P`, once for each seed.
///
/// The test's requests and faults are recorded as entries of the scenario. When the test returns,
/// the run continues to `stop.at`. The scenario's assertions are then checked in a plain run of the
/// recording, so every command can reproduce a violation.
///
/// # Panics
/// Panics at the first seed for which the test panics or the recording fails. The message has the
/// seed, the line, the virtual time and the path of the saved recording. Also panics if the
/// scenario is invalid, if there are no seeds, or if more than 25% of the runs are inconclusive. A
/// `sometimes` goal or an expected violation must occur with at least one seed.
#[track_caller]
pub fn simulate<P: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>(
    scenario: impl Into<ScenarioSource>,
    seeds: impl IntoIterator<Item = u64>,
    mut test: impl FnMut(&mut Simulation<'_, P>) + Send,
) {
    let registry = Registry::new().with::<P>();
    let source = scenario.into();
    let mut script = |session: &mut Session| test(&mut Simulation::new(session));
    let (exit, report) =
        capture(|out| run_script(out, &registry, &source, &mut seeds.into_iter(), &mut script));
    assert!(exit == Exit::Success, "{report}");
}

/// Runs a script for each seed, and prints the first failure.
pub(crate) fn run_script(
    out: Console,
    registry: &Registry,
    source: &ScenarioSource,
    seeds: &mut dyn Iterator<Item = u64>,
    script: &mut (dyn FnMut(&mut Session) + Send),
) -> Result<Exit, Error> {
    let file = ScenarioFile::named(registry, Trust::Received, None, &source.path)?;
    let (sources, planned) = plan_runs(out, registry, &[file], &source.overrides)?;
    let [base] = &planned[..] else {
        return Err(Error::usage("`simulate` needs exactly one scenario"));
    };
    require_program(&base.scenario)?;
    let loader = base.loader(&sources, registry);
    let mut runs = 0;
    let mut inconclusive = 0;
    let mut first_inconclusive = None;
    // Whether some run has met each `sometimes` goal and each expected violation.
    let mut goals: BTreeMap<String, bool> = BTreeMap::new();
    for seed in seeds {
        let scenario = with_seed(out, base, &sources, registry, seed)?;
        let recording = record(loader, &scenario, source.terminal.clone(), &mut *script)
            .map_err(|error| Error::usage(error.to_string()))?;
        let run = evaluate(&recording.scenario, RunOptions::default());
        if let Some(headline) = describe_failure(&recording, &run) {
            // A recording that a failed test has cut short is often inconclusive, which explains
            // nothing.
            let shows_run = run.panicked.is_some() || failure_verdict(&run) == Verdict::Fail;
            return report(out, loader, source, &recording.scenario, shows_run, &run, &headline);
        }
        runs += 1;
        for goal in run
            .assertions
            .iter()
            .filter(|it| it.class == AssertionClass::Sometimes || it.expects_violation)
        {
            *goals.entry(goal.text.clone()).or_default() |= goal.is_as_expected();
        }
        if failure_verdict(&run) == Verdict::Inconclusive {
            inconclusive += 1;
            first_inconclusive.get_or_insert((recording.scenario, run));
        }
    }
    match first_inconclusive {
        Some((scenario, run)) if 100 * inconclusive > CheckArgs::MAX_INCONCLUSIVE * runs => {
            let headline = format!(
                "{inconclusive} of {runs} runs were inconclusive, the first with seed {}",
                scenario.seed
            );
            report(out, loader, source, &scenario, true, &run, &headline)
        }
        _ if runs == 0 => Err(Error::usage("`simulate` needs at least one seed")),
        _ => match goals.into_iter().find(|(_, is_met)| !is_met) {
            Some((goal, _)) => {
                out.print(format_args!("no run had the expected result for `{goal}`\n"));
                Ok(Exit::Inconclusive)
            }
            None => Ok(Exit::Success),
        },
    }
}

fn with_seed(
    out: Console,
    base: &PlannedRun,
    sources: &Sources,
    registry: &Registry,
    seed: u64,
) -> Result<Scenario, Error> {
    let mut sources = sources.clone();
    base.with_seed(&mut sources, registry, seed).map(|it| it.scenario).map_err(|diagnostics| {
        diagnostics.iter().for_each(|it| print_diagnostic(out, &sources, it));
        Error::usage(format!("the scenario is invalid with seed {seed}"))
    })
}

/// Returns the first line of the report, unless the test has passed or is inconclusive.
fn describe_failure(recording: &Recording, run: &Run) -> Option<String> {
    let seed = recording.scenario.seed;
    match &recording.result {
        Err(ScriptFailure { at, message, location }) => {
            let location = location.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
            Some(format!(
                "the test failed with seed {seed} at {}{location}:\n{}",
                format_instant(*at),
                message.trim_end()
            ))
        }
        // Even if the run has no verdict, the rest of the test was skipped.
        Ok(_) if run.panicked.is_some() => Some(format!("the run failed with seed {seed}")),
        // Only the plain run has checkers, which count toward the memory limit.
        Ok(fingerprint)
            if *fingerprint != run.fingerprint && run.stop_reason != StopReason::Memory =>
        {
            Some(format!(
                "with seed {seed}, the recording does not repeat the run of the test, so the \
                 protocol is nondeterministic\n{}",
                nondeterminism_causes(&recording.scenario)
            ))
        }
        Ok(_) if failure_verdict(run) != Verdict::Fail => None,
        Ok(_) => Some(format!("the run failed with seed {seed}")),
    }
}

/// Saves a recording, and prints the report of its run if `shows_run` is set.
fn report(
    out: Console,
    loader: ScenarioLoader<'_>,
    source: &ScenarioSource,
    scenario: &Scenario,
    shows_run: bool,
    run: &Run,
    headline: &str,
) -> Result<Exit, Error> {
    out.print(format_args!("{headline}\n\n"));
    let directory = OutputPath::named(&source.runs_dir).join(&scenario.name);
    directory.create_dir().map_err(Error::io)?;
    let path = directory.join(format!("test-s{}-{:06x}.ron", scenario.seed, run.fingerprint >> 40));
    let name = path.display().to_string();
    let text = scenario.resolved_text_in(&directory);
    path.write(&text).map_err(Error::io)?;
    let mut sources = loader.sources.clone();
    if let Some(saved) =
        PlannedRun::from_text(&mut sources, &name, text, loader.trust, loader.registry)
        && shows_run
    {
        run_without_saving(out, &sources, &saved.scenario);
        out.print("\n");
    }
    out.print(format_args!("recording  {name}\n"));
    // A Rust test's protocol is not in the `stormglass` command.
    if source.terminal.is_some() {
        let label = if shows_run { "reproduce" } else { "replay" };
        out.print(format_args!("{label:11}{} run {}\n", program_name(), shell_quote(&name)));
        if let Some(command) = &source.rerun {
            out.print(format_args!("rerun      {command} {}\n", scenario.seed));
        }
    }
    Ok(Exit::Violated)
}
