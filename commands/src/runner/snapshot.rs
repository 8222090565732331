//! `stormglass run --snapshot`: compares the trace of a run with a file in insta's snapshot format.

use std::path::Path;
use std::{fs, io};

use format::Scenario;
use run::snapshot::{FULL_LINES, Snapshot, trace_lines};
use run::storage::OutputPath;
use similar::TextDiff;

use crate::error::Error;
use crate::output::console::{Console, Style};
use crate::plan::PlannedRun;

/// Compares a run with its stored snapshot, or stores the run if `update` is set. Returns the
/// reason if they differ.
///
/// As in insta, a run that differs is saved next to the snapshot, with the extension `.snap.new`.
pub(super) fn compare(
    out: Console,
    planned: &PlannedRun,
    update: bool,
) -> Result<Option<String>, Error> {
    let (directory, file_name) = snapshot_location(planned);
    let path = directory.join(&file_name);
    let pending_path = directory.join(format!("{file_name}.new"));
    let name = path.display();
    let snapshot = Snapshot::of(&planned.scenario);
    let actual = normalize(&snapshot.to_string());
    let stored = match fs::read_to_string(&path) {
        Ok(text) => Some(parse(&text).ok_or_else(|| {
            Error::usage(format!("{name}: not a snapshot file; move or delete it"))
        })?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(Error::file(&path, error)),
    };
    let write = |path: &OutputPath| {
        // A JSON string is also a YAML string.
        let source = serde_json::Value::from(planned.file.replace('\\', "/"));
        let text = format!("---\nsource: {source}\n---\n{actual}");
        path.write(text).map_err(Error::io)
    };
    let is_same = stored.as_ref() == Some(&actual);
    if is_same || update {
        if !is_same {
            write(&path)?;
        }
        let status = if is_same { "matches" } else { "updated" };
        out.print(format_args!("snapshot   {name} {status}\n"));
        let _ = pending_path.remove_file();
        return Ok(None);
    }
    write(&pending_path)?;
    let reason = match &stored {
        Some(_) => format!("the trace differs from {name}"),
        None => format!("there is no snapshot {name}"),
    };
    out.print(format_args!(
        "{}   {reason}; accept the new trace with `--update-snapshots`\n",
        out.style(Style::Failure, "FAIL")
    ));
    if let Some(stored) = &stored {
        print_diff(out, stored, &actual);
        print_first_difference(out, &planned.scenario, &snapshot, stored);
    }
    Ok(Some(reason))
}

/// Returns the directory `snapshots`, and `FILE.snap` or `FILE@VARIANT.snap`. The directory is next
/// to the scenario if that is a file, and in the current directory otherwise.
fn snapshot_location(planned: &PlannedRun) -> (OutputPath, String) {
    let file = Path::new(&planned.file);
    let (dir, stem) = match (file.parent(), file.file_stem()) {
        (Some(dir), Some(stem)) if file.exists() => (dir, stem.to_string_lossy()),
        _ => (Path::new(""), planned.scenario.name_and_variant().0.into()),
    };
    let variant = planned.variant.as_ref().map(|variant| format!("@{variant}"));
    let name = format!("{stem}{}.snap", variant.unwrap_or_default());
    (OutputPath::named(dir).join("snapshots"), name.replace(['/', '\\', ':'], "-"))
}

/// Returns the contents of a snapshot file without its header, or `None` if it has no header.
fn parse(text: &str) -> Option<String> {
    let text = normalize(text);
    Some(text.strip_prefix("---")?.split_once("\n---\n")?.1.to_owned())
}

/// Removes the differences that Git and editors introduce: line endings and trailing whitespace.
fn normalize(text: &str) -> String {
    text.trim_end().lines().flat_map(|line| [line.trim_end(), "\n"]).collect()
}

/// Prints the first event that differs from the stored snapshot, after the events that precede it.
fn print_first_difference(out: Console, scenario: &Scenario, snapshot: &Snapshot, stored: &str) {
    const CONTEXT: usize = 3;
    let Some(index) = snapshot.first_difference(stored) else {
        let advice = match snapshot.events() {
            0 => "the scenario records no trace; use `trace: Messages` to locate a difference",
            _ => {
                "the recorded events are equal, so the difference is in the header, a timer, a \
                 write or a truncated payload"
            }
        };
        return out.print(format_args!("{advice}\n"));
    };
    match index < snapshot.events() {
        true => out.print(format_args!("first difference at trace line {}:\n", index + 1)),
        false => out.print(format_args!("the trace ends early, after line {index}:\n")),
    }
    let start = index.saturating_sub(CONTEXT);
    for (line_index, line) in (start..).zip(trace_lines(scenario, start..index + 1)) {
        let marker = if line_index == index { '>' } else { ' ' };
        out.print(format_args!("{marker}{line}\n"));
    }
}

/// Prints a diff of the readable start of two snapshots.
fn print_diff(out: Console, stored: &str, actual: &str) {
    let start = |text: &str| -> String { text.split_inclusive('\n').take(FULL_LINES).collect() };
    let stored = start(stored);
    let actual = start(actual);
    let diff = TextDiff::from_lines(&stored, &actual)
        .unified_diff()
        .header("snapshot", "this run")
        .to_string();
    for line in diff.lines() {
        let line = match line.chars().next() {
            Some('-') => out.style(Style::Failure, line),
            Some('+') => out.style(Style::Success, line),
            _ => line.to_owned(),
        };
        out.print(format_args!("{line}\n"));
    }
}
