//! `stormglass view runs`: a table of saved runs, with links to their trace viewers.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use format::Trust;
use registry::Registry;
use run::storage::OutputPath;
use run::storage::run_directory::{INDEX, RESULT};
use serde_json::Value;
use viz::report::{PointLinks, RunLinks};

use crate::error::Error;
use crate::output::console::Console;
use crate::saved::viewer::render_saved_run;

/// Maximum number of rows. The latest runs are kept.
const MAX_RUNS: usize = 200;

/// Returns whether a directory contains run directories.
pub fn is_runs_directory(dir: &Path) -> bool {
    dir.join(INDEX).is_file()
}

/// Lists the runs in `root`, newest first. For each run with at most `max_events` events, writes a
/// trace viewer to `viewer_dir` and links to it under `link_prefix`.
pub fn index_runs(
    out: Console,
    registry: &Registry,
    received: Trust,
    root: &Path,
    (viewer_dir, link_prefix): (&OutputPath, &str),
    max_events: f64,
) -> Result<RunLinks, Error> {
    let index = fs::read_to_string(root.join(INDEX)).map_err(Error::read)?;
    let mut seen = BTreeSet::new();
    let mut points = Vec::new();
    for line in index.lines().rev() {
        let line: Value = serde_json::from_str(line).unwrap_or_default();
        let Some(name) = line["run"].as_str() else {
            continue;
        };
        // A repeated run is listed once, and deleted runs are skipped.
        let result = fs::read_to_string(root.join(name).join(RESULT));
        let Ok(result) = result
            .map_err(io::Error::other)
            .and_then(|text| serde_json::from_str::<Value>(&text).map_err(io::Error::other))
        else {
            continue;
        };
        if points.len() == MAX_RUNS || !seen.insert(name.to_owned()) {
            continue;
        }
        let mut links = Vec::new();
        let is_short = |events: f64| events <= max_events;
        if result["metrics"]["events"].as_f64().is_some_and(is_short) {
            let run = root.join(name).display().to_string();
            let page = render_saved_run(out, registry, received, root, &run)?;
            let file = format!("{}.html", name.replace(['/', '\\'], "-"));
            viewer_dir.join(&file).write(page).map_err(Error::io)?;
            links.push(("view".to_owned(), format!("{link_prefix}/{file}")));
        }
        let values = table_cells(&result);
        points.push(PointLinks { values, links });
    }
    let header = ["scenario", "variant", "seed", "verdict", "not as expected"];
    Ok(RunLinks {
        title: format!("the directory {}", root.display()),
        header: header.map(str::to_owned).to_vec(),
        points,
    })
}

/// Returns the table cells of a run.
fn table_cells(result: &Value) -> Vec<String> {
    let text = |name: &str| match &result[name] {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        other => other.to_string(),
    };
    let unexpected = result["properties"].as_array().into_iter().flatten();
    let unexpected = unexpected.filter(|assertion| assertion["as_expected"] == false);
    let unexpected: Vec<&str> =
        unexpected.filter_map(|assertion| assertion["expect"].as_str()).collect();
    ["scenario", "variant", "seed", "verdict"]
        .map(text)
        .into_iter()
        .chain([unexpected.join("; ")])
        .collect()
}
