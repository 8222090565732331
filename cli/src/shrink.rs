//! `stormglass shrink`: what is left of a failure that is made small.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use clap::Args;
use scenarios::folder;
use scenarios::format::{Overrides, Scenario, read};
use scenarios::registry::Registry;
use scenarios::run::{Options, Verdict, run};
use scenarios::search::{Failure, Shrunk, Surroundings, smallest};

use crate::exit::Exit;
use crate::files;
use crate::interrupt;
use crate::out::Out;
use crate::plan::{self, Planned, quoted};
use crate::progress::Progress;
use crate::run::{RunArgs, run_all};
use crate::screen::NONDETERMINISM_CAUSES;
use crate::trace::refused;

/// Where run folders go if nothing is said.
pub const RUNS: &str = "runs";

/// So many runs at most it takes to make a failure small.
const SHRINK_RUNS: u64 = 10_000;

/// `stormglass shrink`
#[derive(Clone, Debug, Args)]
pub struct ShrinkArgs {
    /// A run folder, or `latest`
    #[arg(default_value = "latest")]
    pub run: String,
    /// Where run folders are, and where what is left of the run goes; if nothing is said, `runs`, and here
    #[arg(short, long, value_name = "DIR")]
    pub out: Option<PathBuf>,
}

/// Makes a run small that failed, whether it was meant to or not.
pub fn shrink(out: Out, registry: &Registry, args: &ShrinkArgs) -> Exit {
    if args.run.ends_with(".ron") {
        let (program, file) = (plan::program(), quoted(&args.run));
        out.complain(format_args!("error: {file} is a scenario, not a run: first `{program} run {file}`, then `{program} shrink`"));
        return Exit::Usage;
    }
    interrupt::listen(false);
    let runs = args.out.as_deref().unwrap_or(Path::new(RUNS));
    let (text, path) = match folder::read(runs, &args.run, folder::RESOLVED).map_err(refused) {
        Ok(found) => found,
        Err((error, exit)) => {
            out.complain(format_args!("error: {error}"));
            return exit;
        }
    };
    let mut sources = files::graphs(registry);
    let path = path.display().to_string();
    let file = sources.add(path.as_str(), text);
    let overrides = Overrides {
        no_expect_violation: true,
        ..Overrides::default()
    };
    let Some(scenario) = read(&sources, file, &overrides, registry.entries()).scenario else {
        out.complain(format_args!(
            "error: {path}: this scenario cannot be read here (was it run by another program?)"
        ));
        return Exit::Usage;
    };
    let options = Options {
        twice: true,
        without_reasons: true,
        ..Options::default()
    };
    let done = run(&scenario, options);
    if done.verdict == Verdict::Nondeterministic {
        out.complain(format_args!(
            "error: {path}: two runs with the same seed differ, so the failure cannot be minimized\n{NONDETERMINISM_CAUSES}"
        ));
        return Exit::Nondeterminism;
    }
    let failures = Failure::all(&done);
    let Some(failure) = failures.first() else {
        let verdict = match done.verdict {
            Verdict::Pass => "every expectation held",
            _ => "nothing was broken, only left undecided",
        };
        out.complain(format_args!(
            "error: {path}: {verdict}: there is nothing to make small"
        ));
        return Exit::Nothing;
    };
    let surroundings = Surroundings {
        sources: &sources,
        path: &path,
        registry: registry.entries(),
    };
    let mut folder = beside("", &scenario.name);
    if let Some(out) = &args.out {
        folder = out.join(folder);
    }
    let what = format!("making {} small", failure.promise);
    let shrunk = smaller(surroundings, &[(scenario, failure)], 1, out, &what);
    let Some(shrunk) = shrunk else {
        return Exit::Internal;
    };
    out.note(format_args!("{} runs", shrunk.runs));
    let exit = keep(out, surroundings, &folder, &shrunk, &RunArgs::to(runs));
    match interrupt::asked() {
        true => Exit::Interrupted,
        false => exit,
    }
}

/// Makes the smallest of these scenarios, each with how it fails, with progress; Ctrl-C ends that with what has gone until then.
pub fn smaller(
    surroundings: Surroundings<'_>,
    scenarios: &[(Scenario, &Failure)],
    jobs: usize,
    out: Out,
    what: &str,
) -> Option<Shrunk> {
    let progress = Mutex::new(Progress::endless(out.is_quiet()));
    let each = |what: &dyn Fn(&mut Progress)| {
        if let Ok(mut progress) = progress.lock() {
            what(&mut progress);
        }
    };
    each(&|progress| progress.now(what));
    let shrunk = smallest(surroundings, scenarios, SHRINK_RUNS, jobs, &|| {
        each(&Progress::done);
        interrupt::progress()
    });
    each(&|progress| progress.finish());
    shrunk
}

/// The folder for the failures of a scenario: beside its file, or here if it has none.
pub fn beside(file: &str, name: &str) -> PathBuf {
    let path = Path::new(file);
    let name = name.replace('/', "-");
    let folder = PathBuf::from(format!("{name}.{}", files::FAILURES));
    match path.parent() {
        Some(parent) if path.exists() => parent.join(folder),
        _ => folder,
    }
}

/// Leaves a small failure as a file, runs it, and prints its report: it is the latest run then.
pub fn keep(
    out: Out,
    surroundings: Surroundings<'_>,
    folder: &Path,
    shrunk: &Shrunk,
    args: &RunArgs,
) -> Exit {
    let words = file_name(&shrunk.failure.promise);
    // What another search has left there stays.
    let names = (1..).map(|number| match number {
        1 => format!("{words}.ron"),
        _ => format!("{words}-{number}.ron"),
    });
    let made = fs::create_dir_all(folder).map_err(|error| folder::at(folder, &error));
    let text = shrunk.text_in(folder);
    let is_free = |path: &PathBuf| {
        !path.exists() || fs::read_to_string(path).is_ok_and(|other| other.lines().eq(text.lines()))
    };
    let mut paths = names.map(|name| folder.join(name));
    let path = paths.find(is_free).unwrap_or_else(|| folder.to_owned());
    let shown = path.display().to_string();
    out.answer(format_args!("{text}\n"));
    let written = made.and_then(|()| folder::put(&path, text.as_bytes()));
    let mut sources = surroundings.sources.clone();
    let registry = surroundings.registry;
    let mut exit = Exit::Held;
    if let Some(mut planned) = Planned::of_text(&mut sources, &shown, text, registry) {
        planned.again = Some(format!("{} run {}", plan::program(), quoted(&shown)));
        let ran = run_all(out, args, &sources, &[planned]);
        // That it fails is as it should be.
        if matches!(ran, Exit::Io | Exit::Nondeterminism) {
            exit = ran;
        }
    }
    match written {
        Ok(()) => {
            out.answer(format_args!("small  {shown}\n"));
            exit
        }
        Err(error) => {
            out.complain(format_args!("error: {error}"));
            Exit::Io
        }
    }
}

/// `p99(commit_latency) <= 200ms` as the name of a file: `p99-commit-latency-200ms`.
fn file_name(promise: &str) -> String {
    let words = promise.split(|c: char| !c.is_ascii_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    words.join("-")
}

/// An error about a file.
pub fn complain(out: Out, path: &Path, error: &io::Error) -> Exit {
    out.complain(format_args!("error: {}: {error}", path.display()));
    Exit::Io
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn promises_make_short_names_of_files() {
        assert_eq!(
            file_name("p99(commit_latency) <= 200ms"),
            "p99-commit-latency-200ms"
        );
        assert_eq!(file_name("at_most_once_effect"), "at-most-once-effect");
    }
}
