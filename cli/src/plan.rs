//! Loads and validates all scenario files, variants and overrides before anything runs.

use std::path::PathBuf;
use std::sync::LazyLock;

use scenarios::format::{
    Diagnostic, Look, Overrides, ReadResult, RegistryEntry, Scenario, Severity, SourceId, Sources,
    Variant, human, read,
};
use scenarios::registry::Registry;

use crate::args::OverrideArgs;
use crate::console::Console;
use crate::exit::Exit;
use crate::files::{self, ReadError};

/// A scenario or a variant that is about to run.
pub struct PlannedRun {
    pub scenario: Scenario,
    pub file: String,
    pub variant: Option<String>,
    /// The command that reproduces it, if that is not `run` with the same arguments.
    pub reproduce_command: Option<String>,
    /// The unpacked bundle that it came from, if it is unchanged.
    pub bundle_dir: Option<PathBuf>,
    /// Its source file.
    source: SourceId,
    overrides: Overrides,
}

impl PlannedRun {
    /// Reads a generated scenario as if it were a file at `path`. Returns `None` if it is invalid.
    pub fn from_text(
        sources: &mut Sources,
        path: &str,
        text: String,
        registry: &[&dyn RegistryEntry],
    ) -> Option<PlannedRun> {
        let source = sources.add(path, text);
        let overrides = Overrides::default();
        let scenario = read(sources, source, &overrides, registry).scenario?;
        Some(PlannedRun {
            scenario,
            file: path.to_owned(),
            variant: None,
            reproduce_command: None,
            bundle_dir: None,
            source,
            overrides,
        })
    }

    /// Returns the scenario with another seed, or its diagnostics. `last` is reused if nothing else depends on the
    /// seed.
    pub fn with_seed(
        &self,
        sources: &mut Sources,
        registry: &Registry,
        seed: u64,
        last: Option<Scenario>,
    ) -> Result<PlannedRun, Vec<Diagnostic>> {
        let mut overrides = self.overrides.clone();
        let set = sources.add("--seeds", format!("seed={seed}"));
        overrides.sets.push(set);
        let scenario = match last.and_then(|mut last| last.reseed(seed).then_some(last)) {
            Some(scenario) => scenario,
            None => {
                let reading = read(sources, self.source, &overrides, registry.entries());
                reading.scenario.ok_or(reading.diagnostics)?
            }
        };
        Ok(PlannedRun {
            scenario,
            file: self.file.clone(),
            variant: self.variant.clone(),
            reproduce_command: None,
            bundle_dir: None,
            source: self.source,
            overrides,
        })
    }
}

/// Reads all files and their variants, and reports every error.
pub fn plan(
    out: Console,
    registry: &Registry,
    files: &[PathBuf],
    override_args: &OverrideArgs,
) -> Result<(Sources, Vec<PlannedRun>), Exit> {
    let mut sources = files::library_sources(registry);
    let (mut planned, mut errors) = (Vec::new(), 0_usize);
    let found = files::find(registry, files).map_err(|error| {
        out.eprintln(format_args!("error: {error}"));
        Exit::Io
    })?;
    let overrides = overrides(&mut sources, override_args);
    let mut reported = Vec::new();
    for path in found {
        let text = match files::read_scenario(registry, &path) {
            Ok(text) => text,
            Err(ReadError::Content(error)) => {
                out.eprintln(format_args!("error: {error}\n"));
                errors += 1;
                continue;
            }
            Err(ReadError::System(error)) => {
                out.eprintln(format_args!("error: {error}"));
                return Err(Exit::Io);
            }
        };
        let file = sources.add(path.display().to_string(), text);
        let mut load = |sources: &mut Sources, variant: Option<String>| -> Vec<Variant> {
            let chosen = variant
                .as_ref()
                .map(|name| sources.add("--variant", name.as_str()));
            let overrides = Overrides {
                variant: chosen,
                ..overrides.clone()
            };
            let ReadResult {
                scenario,
                variants,
                diagnostics,
            } = read(sources, file, &overrides, registry.entries());
            for diagnostic in diagnostics {
                // The same error appears in every variant of a file.
                if !reported.contains(&diagnostic) {
                    out.eprintln(format_args!(
                        "{}\n",
                        human(sources, &diagnostic, diagnostic_style(out))
                    ));
                    errors += usize::from(diagnostic.severity == Severity::Error);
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
                    overrides,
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
    match errors {
        0 => {
            let scenarios = planned.iter().map(|planned| &planned.scenario);
            for scenario in scenarios.filter(|scenario| scenario.expect.is_empty()) {
                out.note(format_args!(
                    "warning: {}: the scenario has no `expect`, so it cannot fail (see `{} list properties`)",
                    scenario.name,
                    program()
                ));
            }
            return Ok((sources, planned));
        }
        1 => out.eprintln("nothing was run: 1 error"),
        n => out.eprintln(format_args!("nothing was run: {n} errors")),
    }
    Err(Exit::Usage)
}

/// Returns the style of diagnostics.
pub fn diagnostic_style(out: Console) -> Look {
    if out.colors_errors() {
        Look::Coloured
    } else {
        Look::Plain
    }
}

/// Registers each command-line override as a source, so that its errors are shown like those in a file.
pub fn overrides(sources: &mut Sources, args: &OverrideArgs) -> Overrides {
    let mut add = |name: &str, text: &str| -> SourceId { sources.add(name, text) };
    let mut sets: Vec<SourceId> = args.set.iter().map(|text| add("--set", text)).collect();
    if let Some(seed) = args.seed {
        sets.push(add("--seed", &format!("seed={seed}")));
    }
    if let Some(level) = args.trace {
        sets.push(add("--trace", &format!("trace={}", level.keyword())));
    }
    Overrides {
        variant: None,
        params: args.params.iter().map(|text| add("-p", text)).collect(),
        sets,
        without: args
            .without
            .iter()
            .map(|path| add("--without", path))
            .collect(),
        axes: Vec::new(),
        measures: Vec::new(),
        expects: args
            .expect
            .iter()
            .map(|text| add("--expect", text))
            .collect(),
        no_expect_violation: args.no_expect_violation,
    }
}

/// Returns the arguments that reproduce this variant and its overrides.
pub fn arguments(planned: &PlannedRun, override_args: &OverrideArgs) -> Vec<String> {
    let PlannedRun {
        scenario,
        file,
        variant,
        ..
    } = planned;
    arguments_for(file, variant.as_deref(), scenario.seed, override_args)
}

/// Returns the arguments that reproduce a file, variant and seed.
pub fn arguments_for(
    file: &str,
    variant: Option<&str>,
    seed: u64,
    override_args: &OverrideArgs,
) -> Vec<String> {
    let mut arguments = vec![file.to_owned()];
    if let Some(variant) = variant {
        arguments.extend(["--variant".to_owned(), variant.to_owned()]);
    }
    arguments.extend(["--seed".to_owned(), seed.to_string()]);
    let OverrideArgs {
        params,
        set,
        without,
        expect,
        no_expect_violation,
        trace,
        ..
    } = override_args;
    for (flag, values) in [
        ("-p", params),
        ("--set", set),
        ("--without", without),
        ("--expect", expect),
    ] {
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

/// Returns the command that starts this program: its name, or `cargo run --` inside its crate.
pub fn program() -> &'static str {
    static PROGRAM: LazyLock<&str> = LazyLock::new(|| {
        let path = std::env::current_exe().unwrap_or_default();
        let is_user_crate = path.file_stem().is_some_and(|name| name != "stormglass");
        if is_user_crate {
            "cargo run --"
        } else {
            "stormglass"
        }
    });
    &PROGRAM
}

/// Joins arguments into a quoted shell command.
pub fn shell_join(arguments: &[String]) -> String {
    let arguments: Vec<String> = arguments.iter().map(|word| quoted(word)).collect();
    arguments.join(" ")
}

/// Quotes a word for a POSIX shell, or for PowerShell on Windows.
pub fn quoted(word: &str) -> String {
    let symbols = if cfg!(windows) {
        r"-_./=:+%\"
    } else {
        "-_./=:,+@%"
    };
    let plain = |c: char| c.is_ascii_alphanumeric() || symbols.contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else if cfg!(windows) {
        format!("'{}'", word.replace('\'', "''"))
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
