//! Shrinks failures, and saves the minimized scenarios.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Mutex;
use std::time::Instant;
use std::{fs, io};

use engine::trace::MODEL_VERSION;
use format::stored;
use format::{Assertion, FAILURES_EXTENSION, Scenario, Sources, Trust};
use run::Verdict;
use run::report::{Parts, TextOptions};
use run::storage::OutputPath;
use search::Search;
use search::{
    FailedRun, Failure, KnownFailure, MinimizedScenario, ORIGINAL_EXTENSION, SavedFailure,
    ScenarioLoader, ShrinkOptions, shrink,
};

use crate::budget::shrink_deadline;
use crate::console::Console;
use crate::error::Error;
use crate::interrupt;
use crate::plan::{PlannedRun, cpu_count};
use crate::progress::Progress;
use crate::run_report::render_footer;
use crate::run_report::run_without_saving;
use crate::shell::{program_name, shell_quote};

/// Shrinks a scenario and shows the progress. After Ctrl-C, returns the best result so far.
pub fn minimize(scenario: &Scenario, failure: &Failure, out: Console) -> MinimizedScenario {
    let progress = Mutex::new(Progress::unbounded(out.is_quiet()));
    let with_progress = |message: &dyn Fn(&mut Progress)| {
        if let Ok(mut progress) = progress.lock() {
            message(&mut progress);
        }
    };
    with_progress(&|progress| progress.set_message(&format!("shrinking {}", failure.property)));
    let deadline = shrink_deadline(None, scenario);
    let options = ShrinkOptions { jobs: cpu_count(), ..ShrinkOptions::default() };
    let minimized = shrink(scenario, failure, options, &|| {
        with_progress(&Progress::increment);
        if deadline.is_some_and(|deadline| Instant::now() > deadline) {
            ControlFlow::Break(())
        } else {
            interrupt::poll()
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
/// that a different scenario from an earlier search is not overwritten. `is_same` receives the path
/// and the text of an existing file.
pub fn failure_path(
    dir: &OutputPath,
    property: &str,
    is_same: impl Fn(&OutputPath, String) -> bool,
) -> OutputPath {
    let words = failure_file_stem(property);
    let names = (1..).map(|number| match number {
        1 => format!("{words}.ron"),
        _ => format!("{words}-{number}.ron"),
    });
    let is_free = |path: &OutputPath| {
        if path.exists() {
            read_failure(path).is_ok_and(|text| is_same(path, text))
        } else {
            !original_path(path).exists()
        }
    };
    names.map(|name| dir.join(name)).find(is_free).unwrap_or_else(|| dir.clone())
}

/// Reads a saved failure in today's syntax, without its model version.
fn read_failure(path: &Path) -> io::Result<String> {
    let text = stored::migrate(crate::files::read_data(path)?);
    Ok(stored::split_model_version(&text).0.to_owned())
}

fn original_path(minimized: &OutputPath) -> OutputPath {
    minimized.with_file_name(
        minimized.with_extension(ORIGINAL_EXTENSION).file_name().unwrap_or_default(),
    )
}

/// Writes a minimized scenario and its `original` run, with the version of the model under which
/// they fail. An existing file is never rewritten, because the user may have added comments.
pub fn write_failure(
    path: &OutputPath,
    minimized: &str,
    original: Option<&str>,
    model_version: u32,
) -> io::Result<()> {
    let noted = |text| stored::with_model_version(text, model_version);
    // The minimized scenario would count as a test if it were alone.
    if let Some(original) = original
        && !original_path(path).exists()
    {
        original_path(path).write(noted(original))?;
    }
    if path.exists() { Ok(()) } else { path.write(noted(minimized)) }
}

/// Saves a run of a search in a new file, and returns its path.
pub fn save_unshrunk(dir: &OutputPath, run: u64, failed: &FailedRun) -> io::Result<OutputPath> {
    dir.create_dir()?;
    let path = failure_path(dir, &format!("run {run}"), |_, _| false);
    write_failure(&path, &failed.text_in(dir), None, MODEL_VERSION)?;
    Ok(path)
}

/// The directories in which the failures of one scenario are saved.
pub struct FailureDirs {
    /// The directory next to the scenario.
    own: OutputPath,
    /// The directory for new failures.
    pub output: OutputPath,
}

impl FailureDirs {
    /// Returns the directories of a scenario. New failures go below `output`, if it is given.
    pub fn new(planned: &PlannedRun, output: Option<&Path>) -> FailureDirs {
        FailureDirs::named(&planned.scenario.name, planned, output)
    }

    /// Like [`FailureDirs::new`], with another name than that of the scenario.
    pub fn named(name: &str, planned: &PlannedRun, output: Option<&Path>) -> FailureDirs {
        let own = failures_dir(&scenario_dir(&planned.file), name);
        let output = output.map_or(own.clone(), |it| failures_dir(&OutputPath::named(it), name));
        FailureDirs { own, output }
    }

    /// Reads the saved failures. Also returns an error for each one that is unreadable.
    pub fn read(&self) -> (Vec<SavedFailure>, Vec<Error>) {
        let mut dirs = vec![&self.own];
        if self.output.canonicalize().ok() != self.own.canonicalize().ok() {
            dirs.push(&self.output);
        }
        let mut files = Vec::new();
        for dir in dirs {
            match fs::read_dir(dir) {
                Ok(entries) => {
                    let mut paths = Vec::from_iter(entries.filter_map(|it| Some(it.ok()?.path())));
                    paths.retain(|path| path.extension().is_some_and(|it| it == "ron"));
                    // A minimized scenario with an original only explains the failure.
                    paths.retain(|path| !path.with_extension(ORIGINAL_EXTENSION).exists());
                    paths.sort();
                    files.extend(
                        paths.into_iter().map(|path| (crate::files::read_data(&path), path)),
                    );
                    // Another shard may just have replaced a run with its minimized scenario.
                    files.retain(|(text, path)| text.is_ok() || path.symlink_metadata().is_ok());
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => (),
                Err(error) => files.push((Err(error), dir.to_path_buf())),
            }
        }
        let mut saved = Vec::new();
        let mut errors = Vec::new();
        for (text, path) in files {
            errors.extend(text.as_ref().err().map(|error| Error::file(&path, error)));
            saved.push(SavedFailure { file: path.display().to_string(), text: text.ok() });
        }
        (saved, errors)
    }
}

/// A minimized scenario that has been written to a file, or should have been.
pub struct SavedScenario {
    /// The path of the minimized scenario.
    pub path: String,
    /// The labels and the paths of the saved files.
    pub files: Vec<(&'static str, String)>,
    /// The text of the minimized scenario. An existing file may also have comments.
    pub text: String,
    /// The outcome of writing the files.
    pub write_result: io::Result<()>,
    /// The sources, including the new file.
    pub sources: Sources,
    /// The scenario as it was read back, if it is valid.
    pub planned: Option<PlannedRun>,
}

/// Saves a minimized scenario in `dir`, unless an equivalent file exists.
pub fn save(
    loader: ScenarioLoader<'_>,
    dir: &OutputPath,
    minimized: &MinimizedScenario,
) -> SavedScenario {
    // The text has paths that are relative to the directory, so that must exist.
    let create_result = dir.create_dir();
    let text = minimized.text_in(dir);
    // Different runs often shrink to the same scenario, which needs only one file.
    let location = dir.join("failure.ron").display().to_string();
    let received = ScenarioLoader { trust: Trust::Received, ..loader };
    let resolve = |text| received.parse(&location, text).map(|it| it.resolved_text());
    let own = loader.parse(&location, text.clone());
    let resolved = own.as_ref().map(Scenario::resolved_text);
    let original = minimized.original_text_in(dir);
    let original = original.as_deref();
    // An incomplete fix can make an earlier original pass, so that the new one is needed.
    let has_failing_test = |path: &OutputPath| {
        let Ok(existing) = read_failure(&original_path(path)) else { return true };
        let saved = SavedFailure { file: location.clone(), text: Some(existing) };
        let current = || loader.parse(&location, original.unwrap_or(&text).to_owned());
        saved.text.as_deref() == original
            || current().is_some_and(|it| {
                let search = Search { loader, scenario: &it, chaos: None };
                KnownFailure::replay(search, &saved).status.is_failure()
            })
    };
    let file = failure_path(dir, &minimized.failure.property, |path, it| {
        (it == text || resolved.is_some() && resolve(it) == resolved) && has_failing_test(path)
    });
    let write_result =
        create_result.and_then(|()| write_failure(&file, &text, original, MODEL_VERSION));
    let content = read_failure(&file).unwrap_or_else(|_| text.clone());
    let trust = if content == text { loader.trust } else { Trust::Received };
    let path = file.display().to_string();
    let mut sources = loader.sources.clone();
    let mut planned = PlannedRun::from_text(&mut sources, &path, content, trust, loader.registry);
    if let (Some(planned), Some(own)) = (&mut planned, &own) {
        planned.scenario.inherit_permit(own);
    }
    planned.iter_mut().for_each(|planned| minimized.annotate(&mut planned.scenario));
    let mut files = vec![("minimized", path.clone())];
    files.extend(original.map(|_| ("test", original_path(&file).display().to_string())));
    SavedScenario { path, files, text, write_result, sources, planned }
}

/// Appends a minimized scenario and the report of its run to `report`, without saving the run.
/// Saves the scenario if `dir` is given, and returns the file's path.
pub fn describe_minimized(
    report: &mut String,
    loader: ScenarioLoader<'_>,
    dir: Option<&OutputPath>,
    minimized: &MinimizedScenario,
) -> Result<Option<String>, Error> {
    let mut describe = |text: &str, sources: &Sources, planned: Option<PlannedRun>| {
        *report += &format!("{text}\n");
        let options = TextOptions { parts: Parts::Evidence, ..TextOptions::default() };
        report.extend(planned.map(|it| run_without_saving(sources, &it.scenario).render(options)));
    };
    let Some(dir) = dir else {
        let ScenarioLoader { path, trust, registry, .. } = loader;
        let mut sources = loader.sources.clone();
        let mut planned =
            PlannedRun::from_text(&mut sources, path, minimized.text(), trust, registry);
        planned.iter_mut().for_each(|planned| minimized.annotate(&mut planned.scenario));
        describe(&minimized.text(), &sources, planned);
        return Ok(None);
    };
    let saved = save(loader, dir, minimized);
    describe(&saved.text, &saved.sources, saved.planned);
    saved.write_result.map_err(Error::io)?;
    *report += &format!("\n{}", render_footer(&saved.files));
    Ok(Some(saved.path))
}

/// Returns the report of a saved failure with the code of a search, unless it passes now. An
/// original run is explained by its minimized scenario, if that still fails too.
pub fn explain_saved(search: Search<'_>, path: &Path) -> Option<String> {
    let Search { loader, scenario: stated, .. } = search;
    let name = path.file_name()?.to_str()?;
    let minimized =
        name.strip_suffix(ORIGINAL_EXTENSION).map(|stem| path.with_file_name(format!("{stem}ron")));
    minimized.as_deref().into_iter().chain([path]).find_map(|path| {
        let file = path.display().to_string();
        let text = read_failure(path).ok()?;
        let mut sources = loader.sources.clone();
        let mut scenario =
            PlannedRun::from_text(&mut sources, &file, text, Trust::Received, loader.registry)?
                .scenario;
        scenario.inherit_permit(stated);
        for saved in &mut scenario.environment.expect {
            let same =
                stated.expect.iter().filter(|own| own.kind.subject() == saved.kind.subject());
            let deadline = same.filter_map(Assertion::deadline).max();
            saved.stated_deadline = deadline.filter(|own| Some(*own) < saved.deadline());
        }
        let report = run_without_saving(&sources, &scenario);
        let command = format!("{} run {}", program_name(), shell_quote(&file));
        let text =
            report.render(TextOptions::default()) + &render_footer(&[("reproduce", command)]);
        matches!(report.verdict, Verdict::Fail | Verdict::Panicked).then_some(text)
    })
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
