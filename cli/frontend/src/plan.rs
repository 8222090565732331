//! Loads and validates all scenario files, variants and overrides before anything runs.

use kernel::summary::pluralize;
use std::path::{Path, PathBuf};
use std::thread::available_parallelism;

use format::{
    Diagnostic, DiagnosticStyle, Overrides, ReadResult, Scenario, Severity, SourceId, SourceSpan,
    Sources, Trust, Variant, read, render_diagnostic,
};
use registry::{Registry, RegistryEntry};
use search::{PlanError, RandomFaults, ScenarioLoader, SearchPlan};
use serde::{Deserialize, Serialize};

use crate::console::Console;
use crate::error::Error;
use crate::exit::Exit;
use crate::files::{self, ScenarioFile};
use crate::overrides::OverrideArgs;
use crate::overrides::Seed;
use crate::shell::program_name;

/// A scenario or a variant that is about to run.
#[derive(Clone)]
pub struct PlannedRun {
    /// The scenario, with its overrides.
    pub scenario: Scenario,
    /// The path of its file, as the user wrote it.
    pub file: String,
    /// The name of the variant, or `None` for the base scenario.
    pub variant: Option<String>,
    /// The command that reproduces the run. If `None`, the command is derived from the command-line
    /// arguments.
    pub reproduce_command: Option<String>,
    /// The unpacked bundle that contains the scenario. `None` if there is no bundle or if overrides
    /// changed the scenario.
    pub bundle_dir: Option<PathBuf>,
    /// The scenario's source file.
    source: SourceId,
}

impl PlannedRun {
    /// Reads a generated scenario as if it were a file at `path`. Returns `None` if it is invalid.
    pub fn from_text(
        sources: &mut Sources,
        path: &str,
        text: String,
        trust: Trust,
        registry: &[RegistryEntry],
    ) -> Option<PlannedRun> {
        let source = sources.add_with_trust(path, text, trust);
        let scenario = read(sources, source, &Overrides::default(), registry).scenario?;
        Some(PlannedRun {
            scenario,
            file: path.to_owned(),
            variant: None,
            reproduce_command: None,
            bundle_dir: None,
            source,
        })
    }

    /// Reads the scenario of one run of a search, with its random faults.
    pub fn from_search(plan: &SearchPlan<'_>, run: u64) -> Result<(Sources, PlannedRun), Error> {
        let Some(scenario) = plan.scenario_of(run) else {
            return Err(Error::usage(format!("run {run} does not exist: its faults conflict")));
        };
        let ScenarioLoader { sources, path, trust, registry } = plan.runs().loader;
        let mut sources = sources.clone();
        let text = scenario.resolved_text();
        match PlannedRun::from_text(&mut sources, path, text, trust, registry) {
            Some(planned) => Ok((sources, planned)),
            None => {
                Err(Error::new(Exit::Internal, format!("cannot parse the scenario of run {run}")))
            }
        }
    }

    /// Returns the default plan for a search of this scenario.
    pub fn search_plan<'s>(
        &'s self,
        sources: &'s Sources,
        registry: &'s Registry,
        faults: &RandomFaults,
        seed: Option<Seed>,
    ) -> Result<SearchPlan<'s>, Error> {
        let mut plan = SearchPlan::new(self.loader(sources, registry), &self.scenario);
        plan.seed = seed.map(|it| it.value);
        if !faults.is_none() {
            require_reproducible(&self.scenario)?;
        } else if !self.scenario.protocol.nodes.is_reproducible() {
            plan.shrink_runs_max = None;
        }
        plan.jobs = cpu_count();
        plan.with_faults(faults).map_err(|error| {
            let exit = match error {
                PlanError::Hosting(_) => Exit::Inconclusive,
                PlanError::NoTime { .. } | PlanError::Contradictory => Exit::Usage,
                PlanError::NoFaults(_) => Exit::NothingToRun,
            };
            Error::new(exit, format_args!("{}: {error}", self.scenario.name))
        })
    }

    /// Returns the context for modified versions of this scenario. `sources` must contain its file.
    pub fn loader<'s>(
        &'s self,
        sources: &'s Sources,
        registry: &'s Registry,
    ) -> ScenarioLoader<'s> {
        let trust = sources.trust(self.source);
        ScenarioLoader { sources, path: &self.file, trust, registry: registry.entries() }
    }
}

/// Reads all files and their variants, and reports every error.
pub fn plan_runs(
    out: Console,
    registry: &Registry,
    files: &[ScenarioFile],
    override_args: &OverrideArgs,
) -> Result<(Sources, Vec<PlannedRun>), Error> {
    let mut messages = Messages::default();
    let result = read_runs(registry, files, override_args, diagnostic_style(out), &mut messages);
    messages.print(out);
    result
}

/// The messages about the files that [`read_runs`] has read.
#[derive(Default)]
pub struct Messages {
    /// The errors and warnings that are always shown.
    pub diagnostics: Vec<String>,
    /// The warnings that `--quiet` hides.
    pub notes: Vec<String>,
    /// The errors for the CI reports.
    pub invalid: Vec<InvalidFile>,
    /// The number of errors and warnings after the first screenful.
    omitted: usize,
}

/// The number of lines after which no further diagnostic is shown.
const SCREEN_LINES: usize = 60;

fn more_problems(count: usize) -> String {
    format!("... and {} after these\n", pluralize(count as u64, "more problem"))
}

impl Messages {
    /// Adds an error or a warning, unless the earlier ones fill a screen and it is not the first error.
    fn add(&mut self, is_first_error: bool, render: impl FnOnce() -> String) {
        let lines: usize = self.diagnostics.iter().map(|it| it.lines().count()).sum();
        if lines < SCREEN_LINES || is_first_error {
            self.diagnostics.push(render())
        } else {
            self.omitted += 1
        }
    }

    /// Prints the diagnostics and the notes to standard error.
    pub fn print(&self, out: Console) {
        self.diagnostics.iter().for_each(|it| out.eprintln(it));
        self.notes.iter().for_each(|it| out.note(it));
    }
}

/// The path of a file that has an error, the location of that error, and its title.
pub type InvalidFile = (PathBuf, Option<Location>, String);

/// A line in a scenario file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Location {
    /// The path of the file.
    pub file: String,
    /// Line number, starting at 1.
    pub line: usize,
}

impl Location {
    /// Returns the location of `span`, or `None` if it is in stdin or in an option such as
    /// `--expect`.
    pub fn of(sources: &Sources, span: SourceSpan) -> Option<Location> {
        let file = sources.name(span.source);
        (file != "-").then_some(Location { file: file.to_owned(), line: sources.line(span)? })
    }
}

/// Reads all files and their variants, and prints nothing.
pub fn read_runs(
    registry: &Registry,
    files: &[ScenarioFile],
    override_args: &OverrideArgs,
    style: DiagnosticStyle,
    messages: &mut Messages,
) -> Result<(Sources, Vec<PlannedRun>), Error> {
    let mut sources = format::library_sources(registry);
    let mut planned = Vec::new();
    let mut errors = Vec::new();
    let overrides = register_overrides(&mut sources, override_args);
    let mut reported = Vec::new();
    let mut needs_consent = None;
    let mut hint = None;
    for ScenarioFile { path, trust, .. } in files {
        let text = match files::read_scenario(registry, path) {
            Ok(text) => text,
            Err(error) if error.exit == Exit::Usage => {
                errors.push((path.clone(), None, error.message.clone()));
                messages.add(errors.len() == 1, || error.message + "\n");
                continue;
            }
            Err(error) => return Err(error),
        };
        hint = hint.or_else(|| protocol_crate_hint(registry, path, &text));
        let file = sources.add_with_trust(path.display().to_string(), text, *trust);
        let mut load = |sources: &mut Sources, variant: Option<String>| -> Vec<Variant> {
            let variant_source =
                variant.as_ref().map(|name| sources.add("--variant", name.as_str()));
            let overrides = Overrides { variant: variant_source, ..overrides.clone() };
            let ReadResult { scenario, variants, mut diagnostics, unloaded_files, .. } =
                read(sources, file, &overrides, registry.entries());
            if !unloaded_files.is_empty() {
                diagnostics.clear();
                needs_consent = Some(path);
            }
            for diagnostic in diagnostics {
                // The same error appears in every variant of a file.
                if !reported.contains(&diagnostic) {
                    let is_first_error =
                        diagnostic.severity == Severity::Error && errors.is_empty();
                    messages.add(is_first_error, || {
                        render_diagnostic(sources, &diagnostic, style) + "\n"
                    });
                    if diagnostic.severity == Severity::Error {
                        let location = Location::of(sources, diagnostic.span);
                        let title = match &diagnostic.code_location {
                            Some(place) => format!("{place}: {}", diagnostic.title),
                            None => diagnostic.title.clone(),
                        };
                        errors.push((path.clone(), location, title));
                    }
                    reported.push(diagnostic);
                }
            }
            if let Some(scenario) = scenario {
                planned.push(PlannedRun {
                    scenario,
                    file: path.display().to_string(),
                    variant,
                    reproduce_command: None,
                    bundle_dir: None,
                    source: file,
                });
            }
            variants
        };
        let variants = load(&mut sources, override_args.variant.clone());
        if override_args.all_variants {
            for variant in variants {
                load(&mut sources, Some(variant.name));
            }
        }
    }
    if messages.omitted > 0 {
        messages.diagnostics.push(more_problems(messages.omitted));
    }
    if let Some(path) = needs_consent {
        return Err(consent_required(path.display()));
    }
    if !errors.is_empty() {
        messages.diagnostics.extend(hint);
        messages.invalid = errors;
        return Err(nothing_was_run(messages.invalid.len()));
    }
    // A saved exception or panic fails without an assertion.
    let cannot_fail = |planned: &&PlannedRun| {
        planned.scenario.expect.is_empty()
            && !format::stored::is_saved_failure(sources.text(planned.source))
    };
    for PlannedRun { scenario, .. } in planned.iter().filter(cannot_fail) {
        messages.notes.push(format!(
            "warning: {}: the scenario has no `expect`, so it cannot fail (see `{} list \
             properties`)",
            scenario.name,
            program_name()
        ));
    }
    for planned in &planned {
        require_program(&planned.scenario)?;
    }
    let mut interposers = planned.iter().flat_map(|it| it.scenario.protocol.hosting.interposer);
    if interposers.any(|interposer| !interposer.is_supported()) {
        messages.diagnostics.push(
            "warning: entropy and clocks can be virtualized only on Linux with dynamically linked \
             glibc; if the protocol uses them, its runs will be reported as nondeterministic"
                .to_owned(),
        );
    }
    Ok((sources, planned))
}

/// Suggests `cargo run` if the installed command lacks the protocol of a scenario that is in a
/// crate with protocols of its own.
fn protocol_crate_hint(registry: &Registry, path: &Path, text: &str) -> Option<String> {
    let protocol = format::editor::source_of(text, None, &["protocol"])?;
    let name = protocol.split('(').next()?.trim();
    if program_name() != "stormglass" || registry.entries().iter().any(|it| it.info.name == name) {
        return None;
    }
    let path = dunce::canonicalize(path).ok()?;
    let read = |directory: &Path| std::fs::read_to_string(directory.join("src/main.rs")).ok();
    let main = path.ancestors().find_map(read)?;
    main.contains("stormglass::main").then(|| {
        "help: `stormglass` has only the built-in protocols; to use those of this crate, write \
         `cargo run --` in its place\n"
            .to_owned()
    })
}

/// Fails unless `program` is an executable file relative to `directory`, or the name of one on the
/// `PATH`.
pub fn check_executable(program: &str, directory: &Path) -> Result<(), Error> {
    let find = |name: &str| which::which_in(name, std::env::var_os("PATH"), directory);
    let problem = match find(program) {
        _ if !directory.is_dir() => {
            format!(
                "its `directory`, {}, does not exist; `run` accepts `--set \
                 protocol.directory=ABSOLUTE_PATH`",
                directory.display()
            )
        }
        Ok(_) => return Ok(()),
        Err(_) if directory.join(program).is_dir() => "it is a directory".to_owned(),
        Err(_) if find(&format!("./{program}")).is_ok() => {
            format!("it is not on the PATH; write `./{program}`")
        }
        Err(_) if directory.join(program).exists() => {
            format!("it is not executable; run `chmod +x {program}`")
        }
        Err(_) => format!("no such file in {} or on the PATH", directory.display()),
    };
    Err(Error::usage(format!("cannot start `{program}`: {problem}")))
}

/// Fails if the scenario runs in real time, because searching and shrinking repeat runs.
pub fn require_reproducible(scenario: &Scenario) -> Result<(), Error> {
    if scenario.protocol.nodes.is_reproducible() {
        Ok(())
    } else {
        Err(Error::usage(format!(
            "{}: the nodes run in real time, so a failure cannot be reproduced or minimized; use \
         `{} run`, `check --chaos none`, or `mode: Supervised` on Linux (see docs/external-nodes.md)",
            scenario.name,
            program_name()
        )))
    }
}

/// Returns the option that a printed command needs to start the program of a saved run, whose
/// scenario was read from `file`. No printed command extends the user's consent, so there is none if
/// this command could not start the program, or if it came in a bundle.
pub fn consent_flag(scenario: &Scenario, file: &Path) -> Option<&'static str> {
    let protocol = &scenario.protocol;
    let is_allowed = protocol.hosting.program.is_some() && protocol.permit().is_some();
    (is_allowed && !files::is_in_bundle(file)).then_some("--allow-programs")
}

/// Returns the error for a scenario that needs a permit.
pub fn consent_required(scenario: impl std::fmt::Display) -> Error {
    Error::usage(format!(
        "{scenario}: this scenario may come from someone else, and it would start a program; if \
         you trust it, pass `--allow-programs`"
    ))
}

/// Fails if the scenario has a program that it may not or cannot start. The program would not start
/// without this check either, but the run would be inconclusive or look like a failure of the
/// protocol.
pub fn require_program(scenario: &Scenario) -> Result<(), Error> {
    if scenario.protocol.forbidden_program().is_some() {
        let mut error = consent_required(&scenario.name);
        error.message += &format!("\n  protocol: {}", scenario.protocol_text);
        for fault in scenario.faults.iter().filter(|it| it.kind.is_upgrade()) {
            error.message += &format!("\n  faults[{}]: {}", fault.index, fault.definition);
        }
        return Err(error);
    }
    scenario.protocol.programs().try_for_each(|it| check_executable(&it.path, &it.directory))
}

/// Reads the one scenario or variant that a UDP node runs.
pub fn plan_node(
    out: Console,
    registry: &Registry,
    received: Trust,
    file: &Path,
    override_args: &OverrideArgs,
) -> Result<(Sources, PlannedRun), Error> {
    let files = files::find_scenario_files(registry, received, None, &[file.to_owned()])?;
    let (sources, planned) = plan_runs(out, registry, &files, override_args)?;
    match <[PlannedRun; 1]>::try_from(planned) {
        Ok([planned]) => Ok((sources, planned)),
        Err(_) => Err(Error::usage("a node runs one scenario or one variant")),
    }
}

/// Returns the error that follows the diagnostics of invalid scenarios.
pub fn nothing_was_run(errors: usize) -> Error {
    let plural = if errors == 1 { "" } else { "s" };
    Error::unlabeled(Exit::Usage, format!("nothing was run: {errors} error{plural}"))
}

/// Prints the first screenful of diagnostics to standard error.
pub fn print_diagnostics(out: Console, sources: &Sources, diagnostics: &[Diagnostic]) {
    let mut messages = Messages::default();
    let first_error = diagnostics.iter().position(|it| it.severity == Severity::Error);
    for (index, diagnostic) in diagnostics.iter().enumerate() {
        let render = || render_diagnostic(sources, diagnostic, diagnostic_style(out)) + "\n";
        messages.add(Some(index) == first_error, render);
    }
    messages.diagnostics.extend((messages.omitted > 0).then(|| more_problems(messages.omitted)));
    messages.print(out);
}

/// Returns the style of diagnostics.
pub fn diagnostic_style(out: Console) -> DiagnosticStyle {
    if out.colors_errors() { DiagnosticStyle::Colored } else { DiagnosticStyle::Plain }
}

/// Registers each command-line override as a source, so that its errors are shown like those in a
/// file.
pub fn register_overrides(sources: &mut Sources, args: &OverrideArgs) -> Overrides {
    let mut add = |name: &str, text: &str| -> SourceId { sources.add(name, text) };
    let mut sets: Vec<SourceId> = args.set.iter().map(|text| add("--set", text)).collect();
    if let Some(seed) = args.seed {
        sets.push(add("--seed", &format!("seed={}", seed.value)));
    }
    if let Some(level) = args.trace {
        sets.push(add("--trace", &format!("trace={}", level.keyword())));
    }
    Overrides {
        variant: None,
        params: args.params.iter().map(|text| add("-p", text)).collect(),
        sets,
        values: Vec::new(),
        without: args.without.iter().map(|path| add("--without", path)).collect(),
        axes: Vec::new(),
        measures: Vec::new(),
        expects: args.expect.iter().map(|text| add("--expect", text)).collect(),
        no_expect_violation: args.no_expect_violation,
        is_sweep_point: false,
    }
}

/// Returns the arguments that reproduce this variant and its overrides.
pub fn reproduce_arguments(planned: &PlannedRun, override_args: &OverrideArgs) -> Vec<String> {
    selecting_arguments(planned, Some(planned.scenario.seed), override_args)
}

/// Returns the arguments that select the scenario of a planned run, with a seed.
pub fn selecting_arguments(
    planned: &PlannedRun,
    seed: Option<u64>,
    override_args: &OverrideArgs,
) -> Vec<String> {
    let PlannedRun { scenario, file, variant, .. } = planned;
    let mut arguments = reproduce_arguments_for(file, variant.as_deref(), seed, override_args);
    let file = Path::new(file);
    let consent = consent_flag(scenario, file).filter(|_| files::needs_consent(file));
    arguments.extend(consent.map(str::to_owned));
    arguments
}

/// Returns the arguments that reproduce a file, variant and seed.
pub fn reproduce_arguments_for(
    file: &str,
    variant: Option<&str>,
    seed: Option<u64>,
    override_args: &OverrideArgs,
) -> Vec<String> {
    let mut arguments = vec![file.to_owned()];
    if let Some(variant) = variant {
        arguments.extend(["--variant".to_owned(), variant.to_owned()]);
    }
    if let Some(seed) = seed {
        arguments.extend(["--seed".to_owned(), seed.to_string()]);
    }
    let OverrideArgs { params, set, without, expect, no_expect_violation, trace, .. } =
        override_args;
    for (flag, values) in
        [("-p", params), ("--set", set), ("--without", without), ("--expect", expect)]
    {
        for value in values {
            arguments.extend([flag.to_owned(), value.clone()]);
        }
    }
    if *no_expect_violation {
        arguments.push("--no-expect-violation".to_owned());
    }
    if let Some(level) = trace {
        arguments.extend(["--trace".to_owned(), level.keyword().to_lowercase()]);
    }
    arguments
}

/// Returns the default number of parallel jobs.
pub fn cpu_count() -> usize {
    available_parallelism().map_or(1, usize::from)
}
