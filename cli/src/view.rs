//! `stormglass view`: a run as a page, in which one sees what happened and asks why.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use scenarios::folder;
use scenarios::format::{Overrides, Scenario, Trace as Level, read};
use scenarios::json;
use scenarios::registry::Registry;
use scenarios::run::{self, Change, Options, Playback, StatusChange, playback, splits};
use serde_json::Value;
use sim_core::trace::{fingerprint_text, first_difference};
use viz::view::{Course, Split, State, Stood, Viewed, page};

use crate::exit::Exit;
use crate::files;
use crate::out::Out;
use crate::over_time::courses;
use crate::plan::{program, quoted};
use crate::trace::{refused, whole};
use crate::write::write_file;

/// `stormglass view`
#[derive(Clone, Debug, Args)]
pub struct ViewArgs {
    /// Run folders, bundles, or `latest`; of two, the page shows where they part
    #[arg(default_value = "latest")]
    pub run: Vec<String>,
    /// Curves of these metrics over the time of the run, `throughput` or `p99(call_latency)`, beside those that its expectations name
    #[arg(long, value_name = "METRIC")]
    pub over_time: Vec<String>,
    /// Where the page goes; else into the folder of the run, as `view.html`
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Open it in a browser
    #[arg(long)]
    pub open: bool,
    /// Where run folders are
    #[arg(long, value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Replace a file that is not from Stormglass
    #[arg(long)]
    pub force: bool,
}

/// Above so many events a run is not done again: its page shows what was recorded.
const AGAIN_MAX: u64 = 1_000_000;

/// Of many pages at once only those of runs as short as this show states and promises at every event.
const CLOSE_MAX: u64 = 1_000;

/// Writes the page of a run, or of several.
pub fn view(out: Out, registry: &Registry, args: &ViewArgs) -> Exit {
    let (mut seen, mut folders) = (Vec::new(), Vec::new());
    for run in &args.run {
        let known = look(out, registry, &args.runs, run);
        let known =
            known.and_then(|(mut one, folder)| Ok((one.courses(&args.over_time)?, one, folder)));
        match known {
            Ok((courses, one, folder)) => {
                seen.push((one, courses));
                folders.push(folder);
            }
            Err((error, exit)) => {
                out.complain(format_args!("error: {error}"));
                return exit;
            }
        }
    }
    let mut viewed: Vec<Viewed<'_>> = seen
        .iter()
        .map(|(one, courses)| one.viewed(courses))
        .collect();
    if let [one, other] = viewed.as_mut_slice()
        && let Some([first, second]) = first_difference(one.trace, other.trace)
    {
        (one.parts, other.parts) = (first.map(|it| it.id), second.map(|it| it.id));
    }
    let inside = inside(&folders);
    let output = args.output.as_ref().unwrap_or(&inside);
    let exit = write_file(out, output, page(&viewed).as_bytes(), args.force);
    if args.open && exit == Exit::Held {
        return open(out, output);
    }
    exit
}

/// Where a page goes if nobody says: into the folder of its first run. That with others has a name of its own.
fn inside(folders: &[PathBuf]) -> PathBuf {
    let Some((first, others)) = folders.split_first() else {
        return PathBuf::new();
    };
    let with = others.iter().filter_map(|folder| folder.file_name());
    let with: String = with
        .map(|name| format!("-with-{}", name.to_string_lossy()))
        .collect();
    first.join(format!("view{with}.html"))
}

/// A run as it is known: what was said of it, and its events.
pub struct Seen {
    /// `result.json` of its folder.
    pub result: Value,
    /// Its events, and more if it could be done again.
    pub playback: Playback,
    /// This program does the same run.
    pub is_again: bool,
    /// What was run, if this program understands it.
    scenario: Option<Scenario>,
}

impl Seen {
    /// The figures that are asked for, and those that expectations name, over the time of the run; none if it is not done again.
    fn courses(&mut self, asked: &[String]) -> Result<Vec<Course>, (String, Exit)> {
        match &mut self.scenario {
            Some(scenario) if self.is_again => courses(scenario, asked),
            _ if asked.is_empty() => Ok(Vec::new()),
            _ => {
                let why = "this run is too long for curves, or this program does another one";
                Err((why.to_owned(), Exit::Usage))
            }
        }
    }

    fn viewed(&self, courses: &[Course]) -> Viewed<'_> {
        let Playback {
            trace,
            lights,
            states,
            ..
        } = &self.playback;
        let light = |light: &'_ StatusChange| Stood {
            event: light.event,
            sentence: light.sentence.clone(),
            status: light.status.word(),
        };
        let state = |change: &'_ Change| State {
            event: change.event,
            node: change.node,
            text: change.text.clone(),
        };
        let splits = self.scenario.as_ref().map(splits).unwrap_or_default();
        let split = |split: &'_ run::Split| Split {
            fault: split.fault,
            groups: split.groups.clone(),
            one_way: split.one_way,
        };
        Viewed {
            result: &self.result,
            trace,
            lights: lights.iter().map(light).collect(),
            states: states.iter().map(state).collect(),
            splits: splits.iter().map(split).collect(),
            courses: courses.to_vec(),
            parts: None,
        }
    }
}

/// Reads a run, and does it again where that tells more: timers, states, how the promises stood. Its folder comes with it.
pub fn look(
    out: Out,
    registry: &Registry,
    root: &Path,
    run: &str,
) -> Result<(Seen, PathBuf), (String, Exit)> {
    let (text, path) = folder::read(root, run, folder::RESULT).map_err(refused)?;
    let result: Value = serde_json::from_str(&text)
        .map_err(|error| (format!("{}: {error}", path.display()), Exit::Io))?;
    let folder = folder_of(root, &path);
    let scenario = resolved(registry, &folder.join(folder::RESOLVED));
    let again = scenario.as_ref().and_then(|it| again(it, &result));
    let is_again = again.is_some();
    if result["verdict"] == "nondeterministic" {
        out.complain(format_args!(
            "warning: this run is nondeterministic, and is shown as recorded\n{}",
            crate::screen::NONDETERMINISM_CAUSES
        ));
    }
    let mut playback = match again {
        Some(playback) => playback,
        None => Playback {
            trace: whole(out, root, run)?.1,
            fingerprint: 0,
            lights: Vec::new(),
            states: Vec::new(),
        },
    };
    playback.trace.roles = roles(scenario.as_ref());
    let seen = Seen {
        result,
        playback,
        is_again,
        scenario,
    };
    Ok((seen, folder))
}

/// The page of a run that has a folder, alone.
pub fn page_in(
    out: Out,
    registry: &Registry,
    root: &Path,
    run: &str,
) -> Result<String, (String, Exit)> {
    let (mut seen, _) = look(out, registry, root, run)?;
    let courses = seen.courses(&[])?;
    Ok(page(&[seen.viewed(&courses)]))
}

/// The page of a run that has no folder yet: of the scenario in this file, done now. None if this program cannot.
pub fn page_of(registry: &Registry, path: &Path) -> Option<String> {
    let text = files::text(registry, path).ok()?;
    let mut sources = files::graphs(registry);
    let file = sources.add(path.display().to_string(), text);
    let mut scenario = read(&sources, file, &Overrides::default(), registry.entries()).scenario?;
    scenario.trace = Level::Full;
    let mut run = run::run(&scenario, Options::default());
    let mut playback = if run.metrics.events <= CLOSE_MAX {
        playback(&scenario).filter(|playback| playback.fingerprint == run.fingerprint)?
    } else {
        Playback {
            trace: run.trace.take()?,
            fingerprint: run.fingerprint,
            lights: Vec::new(),
            states: Vec::new(),
        }
    };
    playback.trace.roles = scenario.roles();
    let again = format!("{} run {}", program(), quoted(&path.to_string_lossy()));
    let mut seen = Seen {
        result: json::run(&sources, &scenario, &run, &again),
        playback,
        is_again: true,
        scenario: Some(scenario),
    };
    let courses = seen.courses(&[]).ok()?;
    Some(page(&[seen.viewed(&courses)]))
}

/// The folder of a run in which this file is. What is the latest now will be another one soon: its own name is given.
pub fn folder_of(root: &Path, file: &Path) -> PathBuf {
    let folder = file.parent().unwrap_or(root);
    fs::read_link(folder).map_or_else(|_| folder.to_owned(), |real| root.join(real))
}

/// The run as this program does it, if that is the same run.
fn again(scenario: &Scenario, result: &Value) -> Option<Playback> {
    if result["metrics"]["events"].as_u64()? > AGAIN_MAX {
        return None;
    }
    let playback = playback(scenario)?;
    (result["fingerprint"] == fingerprint_text(playback.fingerprint)).then_some(playback)
}

/// The scenario that a run has left in its folder, if this program still understands it.
pub fn resolved(registry: &Registry, path: &Path) -> Option<Scenario> {
    let text = files::text(registry, path).ok()?;
    let mut sources = files::graphs(registry);
    let file = sources.add(path.display().to_string(), text);
    read(&sources, file, &Overrides::default(), registry.entries()).scenario
}

/// What each process of a run is, as far as its scenario is understood.
pub fn roles(scenario: Option<&Scenario>) -> Vec<String> {
    scenario.map(Scenario::roles).unwrap_or_default()
}

/// Shows a file in the browser of whoever sits here.
fn open(out: Out, page: &Path) -> Exit {
    let program = match std::env::consts::OS {
        "macos" => "open",
        "windows" => "explorer",
        _ => "xdg-open",
    };
    let mut command = Command::new(program);
    command
        .arg(page)
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    match command.status() {
        // That of Windows always fails.
        Ok(status) if status.success() || program == "explorer" => Exit::Held,
        _ => {
            out.complain(format_args!(
                "error: `{program}` could not open {}",
                page.display()
            ));
            Exit::Io
        }
    }
}
