//! `stormglass validate`: reports errors in scenario files without running them.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use format::{
    Overrides, Severity, Trust, read_all_variants, render_diagnostic, render_diagnostic_json,
    render_diagnostic_line,
};
use frontend::console::{Console, sanitize};
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::files::{self, ScenarioFile};
use frontend::plan::diagnostic_style;
use registry::Registry;

/// Arguments of `stormglass validate`.
#[derive(Clone, Debug, Args)]
pub struct ValidateArgs {
    /// Scenario files, directories, or `-` for standard input
    #[arg(required = true, value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// Format of the diagnostics
    #[arg(long = "message-format", value_name = "FORMAT", default_value = "human")]
    pub message: MessageFormat,
}

/// A format for diagnostics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum MessageFormat {
    /// Print each diagnostic with a source excerpt
    #[default]
    Human,
    /// Print each diagnostic on one line
    Short,
    /// Print each diagnostic as a JSON object on one line
    Json,
}

/// Validates files and all their variants. The diagnostics are the result, so they go to standard
/// output.
pub fn validate(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ValidateArgs,
) -> Result<Exit, Error> {
    let paths = files::find_scenario_files(registry, Trust::Received, None, &args.files)?;
    if paths.is_empty() {
        return Err(files::nothing_to_check(&args.files));
    }
    let mut errors = 0;
    let mut warnings = 0;
    for ScenarioFile { path, .. } in &paths {
        let text = match files::read_scenario(registry, path) {
            Ok(text) => text,
            Err(error) if error.exit == Exit::Usage => {
                out.report(error);
                errors += 1;
                continue;
            }
            Err(error) => return Err(error),
        };
        let mut sources = format::library_sources(registry);
        let file = sources.add_with_trust(path.display().to_string(), text, received);
        let read = read_all_variants(&sources, file, &Overrides::default(), registry.entries());
        if args.message == MessageFormat::Human {
            for summary in &read.file_summaries {
                out.print(format_args!("{}: {summary}\n", sanitize(&path.display().to_string())));
            }
        }
        for diagnostic in read.diagnostics {
            match diagnostic.severity {
                Severity::Error => errors += 1,
                Severity::Warning => warnings += 1,
            }
            let text = match args.message {
                MessageFormat::Human => {
                    render_diagnostic(&sources, &diagnostic, diagnostic_style(out)) + "\n"
                }
                MessageFormat::Short => render_diagnostic_line(&sources, &diagnostic),
                MessageFormat::Json => render_diagnostic_json(&sources, &diagnostic),
            };
            out.print(format_args!("{text}\n"));
        }
    }
    if args.message == MessageFormat::Human {
        let count = |n: usize, word: &str| format!("{n} {word}{}", if n == 1 { "" } else { "s" });
        out.print(format_args!(
            "{}: {}, {}\n",
            count(paths.len(), "file"),
            count(errors, "error"),
            count(warnings, "warning")
        ));
    }
    if errors > 0 { Ok(Exit::Usage) } else { Ok(Exit::Success) }
}
