//! `stormglass run --snapshot`: compares the trace of a run with a file in insta's snapshot format.

use std::io;
use std::path::Path;

use engine::trace::{MODEL_VERSION, ModelChange};
use format::Scenario;
use frontend::error::Error;
use frontend::files::read_data;
use frontend::plan::PlannedRun;
use run::report::{RunReport, SnapshotMismatch};
use run::snapshot::{END_OF_TRACE, Snapshot, stored_line};
use run::storage::OutputPath;

/// The start of the line of the header that notes the model version. insta keeps this field.
const MODEL_NOTE: &str = "description: model version ";

/// Compares a run with its stored snapshot, or stores the run if `update` is set. Returns the
/// status of the file, unless they differ, in which case the `report` fails.
///
/// As in insta, a run that differs is saved next to the snapshot, with the extension `.snap.new`.
pub(super) fn compare(
    planned: &PlannedRun,
    update: bool,
    report: &mut RunReport,
) -> Result<Option<String>, Error> {
    let (directory, file_name) = snapshot_location(planned);
    let path = directory.join(&file_name);
    let pending_path = directory.join(format!("{file_name}.new"));
    let name = path.display();
    let stored = match read_data(&path) {
        Ok(text) => Some(StoredSnapshot::parse(&text).ok_or_else(|| {
            Error::usage(format!("{name}: not a snapshot file; move or delete it"))
        })?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(Error::file(&path, error)),
    };
    let scenario = &planned.scenario;
    let snapshot = match &stored {
        Some(stored) if !update => Snapshot::comparable_with(scenario, &stored.contents),
        _ => Snapshot::of(scenario),
    };
    let actual = normalize(&snapshot.to_string());
    let write = |path: &OutputPath| {
        // A JSON string is also a YAML string.
        let source = serde_json::Value::from(planned.file.replace('\\', "/"));
        let text = format!("---\nsource: {source}\n{MODEL_NOTE}{MODEL_VERSION}\n---\n{actual}");
        path.write(text).map_err(Error::io)
    };
    let is_same = stored.as_ref().is_some_and(|stored| stored.contents == actual);
    if is_same || update {
        if !is_same {
            write(&path)?;
        }
        let status = if is_same { "matches" } else { "updated" };
        let _ = pending_path.remove_file();
        return Ok(Some(format!("{name} {status}")));
    }
    write(&pending_path)?;
    let (summary, reason) = match &stored {
        Some(_) => ("snapshot mismatch", format!("the trace differs from {name}")),
        None => ("snapshot missing", format!("there is no snapshot {name}")),
    };
    let mut excerpt = Vec::new();
    if let Some(stored) = stored {
        let change = ModelChange::since(stored.model_version);
        excerpt.extend(change.map(|change| format!("{change}, which may be the cause")));
        excerpt.extend(first_difference(scenario, &snapshot, &stored.contents));
    }
    report.reject(summary, SnapshotMismatch { reason, excerpt });
    report.reproduce += " --snapshot";
    Ok(None)
}

/// The place from which a scenario was read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin<'a> {
    Stdin,
    BuiltIn,
    /// A file with this extension.
    File(&'a str),
}

impl<'a> Origin<'a> {
    /// Returns the origin of the scenario `source`, whose snapshots are below `dir`.
    fn of(source: &'a str, dir: &Path) -> Origin<'a> {
        let path = Path::new(source);
        let absolute_dir = std::path::absolute(dir.join(".")).unwrap_or_default();
        match path.parent() {
            _ if source == "-" => Origin::Stdin,
            // A copy of the library has its snapshots next to each file.
            Some(parent)
                if path.starts_with("scenarios/library") && !absolute_dir.ends_with(parent) =>
            {
                Origin::BuiltIn
            }
            _ => Origin::File(path.extension().and_then(|it| it.to_str()).unwrap_or("file")),
        }
    }

    const fn name(self) -> &'a str {
        match self {
            Origin::Stdin => "stdin",
            Origin::BuiltIn => "built-in",
            Origin::File(extension) => extension,
        }
    }
}

/// Returns the directory `snapshots`, and `FILE.snap` or `FILE@VARIANT.snap`. The directory is next
/// to the scenario if that is a file, and in the current directory otherwise.
///
/// If that name belongs to another scenario, the origin follows `FILE`. It belongs to the scenario
/// whose snapshot has it, or else to `FILE.ron`.
fn snapshot_location(planned: &PlannedRun) -> (OutputPath, String) {
    let file = Path::new(&planned.file);
    let (dir, stem) = match (file.parent(), file.file_stem()) {
        (Some(dir), Some(stem)) if file.exists() => (dir, stem.to_string_lossy()),
        _ => (Path::new(""), planned.scenario.name_and_variant().0.into()),
    };
    let directory = OutputPath::named(dir).join("snapshots");
    let variant = planned.variant.as_ref().map(|it| format!("@{it}")).unwrap_or_default();
    let origin = Origin::of(&planned.file, dir);
    let [plain, qualified] = [String::new(), format!(".{}", origin.name())]
        .map(|suffix| format!("{stem}{suffix}{variant}.snap").replace(['/', '\\', ':'], "-"));
    let stored = read_data(&directory.join(&plain)).ok();
    let is_taken = match stored.and_then(|it| StoredSnapshot::parse(&it)?.source) {
        Some(source) => Origin::of(&source, dir) != origin,
        None => origin != Origin::File("ron") && dir.join(format!("{stem}.ron")).exists(),
    };
    let name = if is_taken || directory.join(&qualified).exists() { qualified } else { plain };
    (directory, name)
}

/// A snapshot file.
struct StoredSnapshot {
    /// The scenario that the header names.
    source: Option<String>,
    /// The version that the header notes.
    model_version: Option<u32>,
    /// The text after the header, which alone is compared.
    contents: String,
}

impl StoredSnapshot {
    /// Returns `None` if the text has no header.
    fn parse(text: &str) -> Option<StoredSnapshot> {
        let text = normalize(text);
        let (header, contents) = text.strip_prefix("---")?.split_once("\n---\n")?;
        let model_version = header.lines().find_map(|it| it.strip_prefix(MODEL_NOTE)?.parse().ok());
        let source =
            header.lines().find_map(|it| serde_json::from_str(it.strip_prefix("source: ")?).ok());
        Some(StoredSnapshot { source, model_version, contents: contents.to_owned() })
    }
}

/// Removes the differences that Git and editors introduce: line endings and trailing whitespace.
fn normalize(text: &str) -> String {
    text.trim_end().lines().flat_map(|line| [line.trim_end(), "\n"]).collect()
}

/// Returns the old and the new line of the first difference, after the events that precede it.
fn first_difference(scenario: &Scenario, snapshot: &Snapshot, stored: &str) -> Vec<String> {
    const CONTEXT: usize = 3;
    let Some(index) = snapshot.first_difference(stored) else {
        let advice = if snapshot.events() == 0 {
            "the snapshot has no trace; store it with `trace: Messages` to locate a difference"
        } else if snapshot.has_all_events() {
            "the stored events are equal; a later event differs, or a part of a value that its text omits"
        } else {
            "the stored events are equal, but this snapshot is too old to have writes and timers"
        };
        let actual = snapshot.to_string();
        let header = stored.lines().zip(actual.lines()).find(|(old, new)| old != new);
        let mut lines = vec![advice.to_owned()];
        if let Some((old, new)) = header {
            lines.extend([format!("old {old}"), format!("new {new}")]);
        }
        return lines;
    };
    let end = snapshot.events().min(index + 1);
    let mut context = snapshot.trace_lines(scenario, index.saturating_sub(CONTEXT)..end);
    let new = if index < snapshot.events() { context.pop() } else { None };
    let mut lines = vec![format!("first difference at trace line {}:", index + 1)];
    lines.extend(context.iter().map(|line| format!("    {line}")));
    lines.push(format!("old {}", stored_line(stored, index)));
    lines.push(format!("new {}", new.as_deref().unwrap_or(END_OF_TRACE)));
    lines
}
