//! `stormglass bundle`: a run as one file, for others. What they read of it here says whether it is still the same run.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use scenarios::bundle::{Versions, has_recordings, is_bundle, pack, unpack, versions_of};
use scenarios::folder;
use scenarios::folder::{Files, TraceFile};
use scenarios::format::Trace as Level;
use scenarios::format::{Overrides, read};
use scenarios::json;
use scenarios::registry::Registry;
use scenarios::run::run_into;
use scenarios::run::{Options, run};
use scenarios::trace::Header;
use serde_json::Value;
use sim_core::trace::{MODEL_VERSION, fingerprint_text};

use crate::build::build;
use crate::exit::Exit;
use crate::files;
use crate::out::Out;
use crate::plan::{program, quoted};
use crate::screen::{self, RunName, RunReport};
use crate::trace::refused;
use crate::view::{folder_of, resolved};
use crate::write::write_file;

/// `stormglass bundle`
#[derive(Clone, Debug, Args)]
pub struct BundleArgs {
    /// A run folder, or `latest`
    #[arg(default_value = "latest")]
    pub run: String,
    /// Where it goes; else here, under the name of the run
    #[arg(short, long, value_name = "FILE.zip")]
    pub output: Option<PathBuf>,
    /// Where run folders are
    #[arg(long, value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Replace a file that is not from Stormglass
    #[arg(long)]
    pub force: bool,
}

/// Writes a run with all that belongs to it into one file.
pub fn bundle(out: Out, registry: &Registry, args: &BundleArgs) -> Exit {
    match packed(registry, args) {
        Ok((path, bytes)) => write_file(out, &path, &bytes, args.force),
        Err((error, exit)) => {
            out.complain(format_args!("error: {error}"));
            exit
        }
    }
}

fn packed(registry: &Registry, args: &BundleArgs) -> Result<(PathBuf, Vec<u8>), (String, Exit)> {
    let (_, path) = folder::read(&args.runs, &args.run, folder::RESULT).map_err(refused)?;
    let folder = folder_of(&args.runs, &path);
    let output = args
        .output
        .clone()
        .unwrap_or_else(|| format!("{}.zip", own_name(&args.runs, &folder)).into());
    if output.extension().is_none_or(|ending| ending != "zip") {
        let error = format!("{}: the name of a bundle ends in `.zip`", output.display());
        return Err((error, Exit::Usage));
    }
    let path = folder.join(folder::RESOLVED);
    let Some(scenario) = resolved(registry, &path) else {
        let why = "this scenario cannot be read here (was it run by another program?)";
        return Err((format!("{}: {why}", path.display()), Exit::Usage));
    };
    let name = output.file_name().unwrap_or_default().to_string_lossy();
    let again = format!("{} run {}", program(), quoted(&name));
    let versions = Versions {
        program: env!("CARGO_PKG_VERSION").to_owned(),
        model: MODEL_VERSION,
    };
    let packed = pack(
        &folder,
        &scenario,
        &files::graphs(registry),
        &again,
        &versions,
    );
    Ok((output, packed.map_err(refused)?))
}

/// `split-lost-s1-3f05a3`, from the place of its folder.
pub fn own_name(root: &Path, folder: &Path) -> String {
    let parts = folder.strip_prefix(root).unwrap_or(folder).iter();
    let parts: Vec<_> = parts.map(|part| part.to_string_lossy()).collect();
    let last = parts.len().saturating_sub(3);
    parts[last..].join("-")
}

/// Re-executes the run in a bundle before a command presents its results. Ignores other kinds of run.
///
/// The stored report and trace are untrusted. If the fingerprints match, they are replaced with those
/// of the re-execution. Otherwise it prints a warning that they are unverified.
pub fn verify(out: Out, registry: &Registry, root: &Path, named: &str) {
    let path = Path::new(named);
    // The command itself reports a bundle that cannot be unpacked.
    let Some(Ok(folder)) = is_bundle(path).then(|| unpack(root, path)) else {
        return;
    };
    if has_recordings(&folder) {
        return out.complain(format_args!(
            "warning: the stored report and trace are unverified; `{} replay {}` checks the recordings",
            program(),
            quoted(named)
        ));
    }
    if tell(out, &folder, done_again(registry, &folder).as_deref())
        && let Err(error) = regenerate(out, registry, &folder, named)
    {
        out.complain(format_args!(
            "warning: the stored report and trace are unverified: {error}"
        ));
    }
}

/// Replaces the results in an unpacked bundle with those of a re-execution.
fn regenerate(out: Out, registry: &Registry, folder: &Path, named: &str) -> io::Result<()> {
    let path = folder.join(folder::RESOLVED);
    let mut sources = files::graphs(registry);
    let file = sources.add(path.display().to_string(), fs::read_to_string(&path)?);
    let scenario = read(&sources, file, &Overrides::default(), registry.entries()).scenario;
    let scenario = scenario.ok_or_else(|| io::Error::other("the scenario cannot be read"))?;
    let traced = !matches!(scenario.trace, Level::Off | Level::Summary);
    let header = Header::of(&scenario, screen::params(&scenario));
    let create = || TraceFile::create(folder, Path::new(""), &header);
    let mut trace = traced.then(create).transpose()?;
    let run = match &mut trace {
        Some(trace) => run_into(&scenario, Options::default(), trace.sink()),
        None => run(&scenario, Options::default()),
    };
    let again = format!("{} run {}", program(), quoted(named));
    let called = RunName {
        name: quoted(named),
        flag: String::new(),
    };
    let report = RunReport {
        sources: &sources,
        scenario: &scenario,
        run: &run,
        traced,
        again: &again,
        called: &called,
        twice: false,
        wall: None,
        time: "virtual time",
    };
    let files = Files {
        scenario: &scenario,
        id: PathBuf::new(),
        result: &json::run(&sources, &scenario, &run, &again),
        report: &report.screen(out.plain(), None),
        fingerprint: run.fingerprint,
        metrics: &run.metrics.all(),
        wall_ms: 0,
        build: build(out),
    };
    folder::write_results(folder, &files, Ok(trace))?
        .no_trace
        .map_or(Ok(()), Err)
}

/// Says whether the run in this folder, which was handed over, has the same fingerprint here; `None` if it cannot be done here. True
/// if it has. Of a real run a simulation says nothing: for that there is `replay`.
pub fn tell(out: Out, folder: &Path, here: Option<&str>) -> bool {
    if has_recordings(folder) {
        return false;
    }
    let result = fs::read_to_string(folder.join(folder::RESULT)).unwrap_or_default();
    let result: Value = serde_json::from_str(&result).unwrap_or_default();
    let there = result["fingerprint"].as_str().unwrap_or_default();
    let by = match versions_of(folder) {
        Some(Versions { program, model }) => {
            format!(" (it was made by version {program}, model version {model})")
        }
        None => String::new(),
    };
    match here {
        Some(here) if here == there => out.note(format_args!(
            "note: this program does the same run, fingerprint {here}"
        )),
        Some(here) => out.complain(format_args!(
            "warning: this program does another run, fingerprint {here} instead of {there}{by}; the stored report and trace are unverified"
        )),
        None => out.complain(format_args!(
            "warning: this program cannot do this run{by}: the stored report and trace are unverified"
        )),
    }
    here == Some(there)
}

/// The fingerprint that the run in a folder has here.
pub fn done_again(registry: &Registry, folder: &Path) -> Option<String> {
    let mut scenario = resolved(registry, &folder.join(folder::RESOLVED))?;
    scenario.trace = Level::Off;
    let options = Options {
        without_reasons: true,
        ..Options::default()
    };
    Some(fingerprint_text(run(&scenario, options).fingerprint))
}

/// Scenario files, with those of bundles in their place: these are unpacked below `root`.
pub fn scenarios_of(root: &Path, files: &[PathBuf]) -> Result<Vec<PathBuf>, (String, Exit)> {
    let scenario = |file: &PathBuf| match is_bundle(file) {
        true => Ok(unpack(root, file).map_err(refused)?.join(folder::RESOLVED)),
        false => Ok(file.clone()),
    };
    files.iter().map(scenario).collect()
}
