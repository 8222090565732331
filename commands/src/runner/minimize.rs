//! Shrinks failures, and saves and runs the minimized scenarios.

use std::fs;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use format::{FAILURES_EXTENSION, Scenario, Trust};
use run::storage::OutputPath;
use search::{Failure, MinimizedScenario, ScenarioLoader, ShrinkOptions, shrink};

use crate::args::OverrideArgs;
use crate::error::Error;
use crate::exit::Exit;
use crate::interrupt;
use crate::output::console::Console;
use crate::output::progress::Progress;
use crate::plan::PlannedRun;
use crate::runner::{RunnerArgs, run_all, run_without_saving};
use crate::shell::{program_name, shell_quote};

/// Maximum duration of a minimization with external programs, whose runs are thousands of times
/// slower.
const PROGRAM_SHRINK_TIME: Duration = Duration::from_secs(120);

/// Shrinks a scenario and shows the progress. After Ctrl-C or at `deadline`, returns the best
/// result so far.
pub fn minimize(
    loader: ScenarioLoader<'_>,
    scenario: &Scenario,
    failure: &Failure,
    options: ShrinkOptions<'_>,
    deadline: Option<Instant>,
    out: Console,
) -> MinimizedScenario {
    let progress = Mutex::new(Progress::unbounded(out.is_quiet()));
    let with_progress = |message: &dyn Fn(&mut Progress)| {
        if let Ok(mut progress) = progress.lock() {
            message(&mut progress);
        }
    };
    with_progress(&|progress| progress.set_message(&format!("shrinking {}", failure.property)));
    let has_program = scenario.protocol.hosting.program.is_some();
    let program_deadline = has_program.then(|| Instant::now() + PROGRAM_SHRINK_TIME);
    let deadline = deadline.or(program_deadline);
    let minimized = shrink(loader, scenario, failure, options, &|| {
        with_progress(&Progress::increment);
        match deadline.is_some_and(|deadline| Instant::now() > deadline) {
            true => ControlFlow::Break(()),
            false => interrupt::poll(),
        }
    });
    with_progress(&|progress| progress.finish());
    minimized
}

/// Returns the directory for the failures of the scenario `name`, inside `parent`.
pub fn failures_dir(parent: &OutputPath, name: &str) -> OutputPath {
    parent.join(format!("{}.{}", name.replace('/', "-"), FAILURES_EXTENSION))
}

/// Returns the directory of `file` if that file exists, and the current directory otherwise.
pub fn scenario_dir(file: &str) -> OutputPath {
    let path = Path::new(file);
    let parent = if path.exists() { path.parent() } else { None };
    OutputPath::named(parent.unwrap_or(Path::new("")))
}

/// Returns the path for a minimized scenario in `dir`. Adds a number to the name if necessary, so
/// that a different scenario from an earlier search is not overwritten. `is_same` receives the text
/// of an existing file.
pub fn failure_path(
    dir: &OutputPath,
    property: &str,
    is_same: impl Fn(String) -> bool,
) -> OutputPath {
    let words = failure_file_stem(property);
    let names = (1..).map(|number| match number {
        1 => format!("{words}.ron"),
        _ => format!("{words}-{number}.ron"),
    });
    let is_free =
        |path: &OutputPath| !path.exists() || fs::read_to_string(path).is_ok_and(&is_same);
    names.map(|name| dir.join(name)).find(is_free).unwrap_or_else(|| dir.clone())
}

/// Saves a minimized scenario, runs it and prints its report. The run becomes `latest`. Also
/// returns the file's path.
pub fn save_and_run(
    out: Console,
    loader: ScenarioLoader<'_>,
    dir: &OutputPath,
    minimized: &MinimizedScenario,
    args: &RunnerArgs,
) -> Result<(Exit, String), Error> {
    // The text has paths that are relative to the directory, so that must exist.
    let create_result = dir.create_dir();
    let text = minimized.text_in(dir);
    // Different runs often shrink to the same scenario, which needs only one file.
    let location = dir.join("failure.ron").display().to_string();
    let received = ScenarioLoader { trust: Trust::Received, ..loader };
    let resolve = |text| received.parse(&location, text).map(|it| it.resolved_text());
    let own = loader.parse(&location, text.clone());
    let resolved = own.as_ref().map(Scenario::resolved_text);
    let path = failure_path(dir, &minimized.failure.property, |it| {
        it == text || resolved.is_some() && resolve(it.clone()) == resolved
    });
    let path_text = path.display().to_string();
    out.print(format_args!("{}\n", minimized.text_in(dir)));
    // An existing file is never rewritten, because the user may have added comments.
    let (write_result, text, trust) = match fs::read_to_string(&path) {
        Ok(existing) if existing == text => (Ok(()), text, loader.trust),
        Ok(existing) => (Ok(()), existing, Trust::Received),
        Err(_) => (create_result.and_then(|()| path.write(&text)), text, loader.trust),
    };
    let mut sources = loader.sources.clone();
    let registry = loader.registry;
    let mut exit = Exit::Success;
    if let Some(mut planned) =
        PlannedRun::from_text(&mut sources, &path_text, text, trust, registry)
    {
        own.iter().for_each(|it| planned.scenario.inherit_permit(it));
        planned.reproduce_command =
            Some(format!("{} run {}", program_name(), shell_quote(&path_text)));
        // The report of a saved run refers to the file, so the file must exist.
        let run_exit = match out.is_captured() || write_result.is_err() {
            true => run_without_saving(out, &sources, &planned.scenario),
            false => run_all(out, args, &OverrideArgs::default(), &sources, &[planned]),
        };
        // A minimized scenario is expected to fail, so only I/O errors and nondeterminism affect
        // the exit status.
        if matches!(run_exit, Exit::Io | Exit::Nondeterminism) {
            exit = run_exit;
        }
    }
    write_result.map_err(Error::io)?;
    out.print(format_args!("minimized  {path_text}\n"));
    Ok((exit, path_text))
}

/// Prints a minimized scenario and its report, without saving either.
pub fn print_and_run(
    out: Console,
    loader: ScenarioLoader<'_>,
    minimized: &MinimizedScenario,
) -> Exit {
    let mut sources = loader.sources.clone();
    let text = minimized.text();
    out.print(format_args!("{text}\n"));
    let planned =
        PlannedRun::from_text(&mut sources, loader.path, text, loader.trust, loader.registry);
    planned.map_or(Exit::Success, |planned| run_without_saving(out, &sources, &planned.scenario))
}

/// Converts an assertion to a file name, such as `p99-commit-latency-200ms`.
fn failure_file_stem(assertion: &str) -> String {
    let words = assertion.split(|c: char| !c.is_ascii_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    words.join("-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_name_is_derived_from_assertion() {
        assert_eq!(failure_file_stem("p99(commit_latency) <= 200ms"), "p99-commit-latency-200ms");
        assert_eq!(failure_file_stem("at_most_once_effect"), "at-most-once-effect");
    }
}
