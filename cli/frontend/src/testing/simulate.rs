//! Runs a test for each seed, and checks its recordings.

use std::fmt;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use format::{Scenario, Sources, Trust};
use kernel::port_spec::PortSpec;
use kernel::protocol_spec::{HasSpec, ProtocolSpec, Terminal};
use kernel::time::format_instant;
use registry::{LinkRequirement, Registry};
use run::report::{Parts, TextOptions};
use run::storage::OutputPath;
use run::{Run, Verdict};
use search::script::{self, ScriptFailure, ScriptResult, Session, ShownRun};
use search::{
    FailureKind, FrontEnd, MinimizedScenario, ScenarioLoader, SearchPlan, SearchResult,
    ShrinkOptions, shrink,
};

use super::{CheckReport, Simulation, read_scenarios, with_report};
use crate::error::Error;
use crate::files::ScenarioFile;
use crate::overrides::OverrideArgs;
use crate::plan::PlannedRun;
use crate::run_report::run_without_saving;
use crate::search_report::format_nondeterminism;
use crate::shell::{program_name, shell_quote};

/// A scenario file with overrides. A path converts into one.
#[derive(Clone, Debug)]
#[must_use]
pub struct ScenarioSource {
    pub(super) path: PathBuf,
    pub(super) overrides: OverrideArgs,
    runs_dir: PathBuf,
}

/// A script that runs in another process, such as a test in Python.
pub struct RemoteScript {
    /// The terminal of that process.
    pub terminal: Arc<dyn Terminal>,
    /// The command that repeats the test if a seed is appended.
    pub rerun: Option<String>,
}

impl ScenarioSource {
    /// Refers to a scenario file. Cargo runs tests in the directory of their package.
    pub fn new(path: impl AsRef<Path>) -> ScenarioSource {
        ScenarioSource {
            path: path.as_ref().into(),
            overrides: OverrideArgs::default(),
            runs_dir: "runs".into(),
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

    /// Replaces all overrides.
    #[doc(hidden)] // For `stormglass script`.
    pub fn overrides(self, overrides: OverrideArgs) -> ScenarioSource {
        ScenarioSource { overrides, ..self }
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
pub fn simulate<P: HasSpec<Spec: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>>(
    scenario: impl Into<ScenarioSource>,
    seeds: impl IntoIterator<Item = u64>,
    mut test: impl FnMut(&mut Simulation<'_, P>) + Send,
) {
    let registry = Registry::new().with::<P>();
    let source = scenario.into();
    let mut script = |session: &mut Session| test(&mut Simulation::new(session));
    let report = run_script(&registry, &source, None, &mut seeds.into_iter(), &mut script);
    match report {
        Ok(report) => assert!(report.verdict == Verdict::Pass, "{report}"),
        Err(error) => panic!("{}", error.message),
    }
}

/// Runs a script for each seed, and saves the recording of the first failure.
pub fn run_script(
    registry: &Registry,
    source: &ScenarioSource,
    remote: Option<&RemoteScript>,
    seeds: &mut dyn Iterator<Item = u64>,
    script: &mut (dyn FnMut(&mut Session) + Send),
) -> Result<CheckReport, Error> {
    with_report(|report| {
        let files = [ScenarioFile::named(registry, Trust::Received, None, &source.path)?];
        let (sources, planned) =
            read_scenarios(&mut report.text, registry, &files, &source.overrides)?;
        let [base] = &planned[..] else {
            return Err(Error::usage("`simulate` needs exactly one scenario"));
        };
        let mut seeds = seeds.peekable();
        if seeds.peek().is_none() {
            return Err(Error::usage("`simulate` needs at least one seed"));
        }
        let loader = base.loader(&sources, registry);
        let plan = SearchPlan::new(loader, &base.scenario);
        let ScriptResult { result, shown } =
            script::search(&plan, &mut seeds, remote.map(|it| &it.terminal), script)
                .map_err(Error::usage)?;
        if let Some(shown) = &shown {
            let warnings = std::mem::take(&mut report.text);
            describe_run(&mut report.text, loader, source, remote, &result, shown)?;
            report.text += &warnings;
        }
        report.text += &result.render(&Seeds);
        report.text += &format_nondeterminism(&result, &base.scenario);
        report.add(result);
        Ok(())
    })
}

/// The front end of a script, which selects a run by its seed.
struct Seeds;

impl FrontEnd for Seeds {
    fn name_run(&self, run: u64) -> String {
        format!("seed {run}")
    }
}

/// Shrinks the violation of a property, or a panic. The test's own assertions and the metrics refer
/// to all of its requests, so they are not shrunk.
fn minimize(result: &SearchResult, run: &Run, scenario: &Scenario) -> Option<MinimizedScenario> {
    let groups = result.failures();
    let mut failures = groups.iter().flat_map(|it| it.failures()).map(|(failure, _)| failure);
    let failure = failures.find(|it| it.occurs_in(run) && it.kind != FailureKind::Metric)?;
    let options = ShrinkOptions { is_brief: true, ..ShrinkOptions::default() };
    Some(shrink(scenario, failure, options, &|| ControlFlow::Continue(())))
}

/// Saves the recording of a run, and appends its report to `text`.
fn describe_run(
    text: &mut String,
    loader: ScenarioLoader<'_>,
    source: &ScenarioSource,
    remote: Option<&RemoteScript>,
    result: &SearchResult,
    ShownRun { recording, run }: &ShownRun,
) -> Result<(), Error> {
    let scenario = &recording.scenario;
    let seed = scenario.seed;
    let groups = result.failures();
    let failures = groups.iter().flat_map(|it| it.failures());
    let kinds = Vec::from_iter(failures.map(|(failure, _)| &failure.kind));
    let outcome = match &recording.result {
        Err(ScriptFailure { at, message, location }) => {
            let location = location.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
            let at = format_instant(*at);
            format!(
                "the test failed with seed {seed} at {at}{location}:\n{}\n\n",
                message.trim_end()
            )
        }
        Ok(_) if kinds.contains(&&FailureKind::Nondeterminism) => format!(
            "with seed {seed}, the recording differs from the test's run, so the protocol is \
             nondeterministic\n\n"
        ),
        Ok(_) if kinds.is_empty() => format!("the run with seed {seed} is inconclusive\n\n"),
        Ok(_) => format!("the run failed with seed {seed}\n\n"),
    };
    // The failure comes first: that of the test's own code, or else the violation.
    let (own_failure, outcome) = match recording.result {
        Ok(_) => (String::new(), outcome),
        Err(_) => (outcome, String::new()),
    };
    *text += &own_failure;
    let render = |sources: &Sources, saved: PlannedRun| {
        let options = TextOptions {
            starts_with_failure: true,
            parts: Parts::Evidence,
            ..TextOptions::default()
        };
        run_without_saving(sources, &saved.scenario).render(options) + "\n"
    };
    // A recording that a failed test has cut short is often inconclusive, which explains nothing.
    let shows_run = kinds.is_empty()
        || kinds.iter().any(|it| !matches!(it, FailureKind::Test | FailureKind::Nondeterminism));
    let directory = OutputPath::named(&source.runs_dir).join(&scenario.name);
    directory.create_dir().map_err(Error::io)?;
    let stem = format!("test-s{seed}-{:06x}", run.fingerprint >> 40);
    let path = directory.join(format!("{stem}.ron"));
    let name = path.display().to_string();
    let content = scenario.resolved_text_in(&directory);
    path.write(&content).map_err(Error::io)?;
    let mut sources = loader.sources.clone();
    let mut reproduced = name.clone();
    if let Some(minimized) = minimize(result, run, scenario) {
        let path = directory.join(format!("{stem}-minimized.ron"));
        let content = minimized.text_in(&directory);
        path.write(&content).map_err(Error::io)?;
        reproduced = path.display().to_string();
        let saved = PlannedRun::from_text(
            &mut sources,
            &reproduced,
            content,
            loader.trust,
            loader.registry,
        );
        text.extend(saved.map(|it| render(&sources, it)));
        *text += &format!("{outcome}minimized  {reproduced}\n");
    } else {
        if shows_run {
            let saved =
                PlannedRun::from_text(&mut sources, &name, content, loader.trust, loader.registry);
            text.extend(saved.map(|it| render(&sources, it)));
        }
        *text += &outcome;
    }
    *text += &format!("recording  {name}\n");
    // A Rust test's protocol is not in the `stormglass` command.
    if let Some(remote) = remote {
        let label = if shows_run { "reproduce" } else { "replay" };
        *text += &format!("{label:11}{} run {}\n", program_name(), shell_quote(&reproduced));
        if let Some(command) = &remote.rerun {
            *text += &format!("rerun      {command} {seed}\n");
        }
    }
    text.push('\n');
    Ok(())
}
