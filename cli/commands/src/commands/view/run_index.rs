//! `stormglass view runs`: a table of saved runs, with links to their trace viewers.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::Path;

use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use registry::Registry;
use run::report::RunReport;
use run::storage::OutputPath;
use run::storage::StoredReport;
use run::storage::run_directory::INDEX;
use serde_json::Value;
use viz::report::{PointLinks, RunLinks};

use crate::saved::viewer::render_saved_run;

/// Maximum number of rows. The latest runs are kept.
const MAX_RUNS: usize = 200;

/// Returns whether a directory contains run directories.
pub fn is_runs_directory(dir: &Path) -> bool {
    dir.join(INDEX).is_file()
        || !dir.join("result.json").exists() && dir.join("..").join(INDEX).is_file()
}

/// Returns the index that lists the runs in `dir`, and the start of their names in it. The runs of
/// one scenario are in the index of its parent.
fn read_index(dir: &Path) -> io::Result<(String, String)> {
    if dir.join(INDEX).is_file() {
        return Ok((fs::read_to_string(dir.join(INDEX))?, String::new()));
    }
    let scenario = fs::canonicalize(dir)?;
    let prefix = format!("{}/", scenario.file_name().unwrap_or_default().display());
    Ok((fs::read_to_string(scenario.with_file_name(INDEX))?, prefix))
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
    let (index, prefix) = read_index(root).map_err(Error::read)?;
    let mut seen = BTreeSet::new();
    let mut points = Vec::new();
    for line in index.lines().rev() {
        let line: Value = serde_json::from_str(line).unwrap_or_default();
        let Some(name) = line["run"].as_str().and_then(|name| name.strip_prefix(&prefix)) else {
            continue;
        };
        // A repeated run is listed once, and deleted runs are skipped.
        if points.len() == MAX_RUNS || !seen.insert(name.to_owned()) {
            continue;
        }
        let report = match StoredReport::read(&root.join(name)) {
            Ok(stored) => stored.report,
            Err(error) => {
                if error.kind() != io::ErrorKind::NotFound {
                    out.eprintln(format_args!("warning: {error}"));
                }
                continue;
            }
        };
        let mut links = Vec::new();
        if report.metrics.events as f64 <= max_events {
            let run = root.join(name).display().to_string();
            let page = render_saved_run(out, registry, received, root, &run)?;
            let file = format!("{}.html", name.replace(['/', '\\'], "-"));
            let path = viewer_dir.join(&file);
            // The page of a UDP run has decrypted payloads.
            let path = if report.udp.is_some() { path.private() } else { path };
            path.write(page).map_err(Error::io)?;
            links.push(("view".to_owned(), format!("{link_prefix}/{file}")));
        }
        let values = table_cells(&report);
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
fn table_cells(report: &RunReport) -> Vec<String> {
    let unexpected = report.assertions.iter().filter(|it| !it.as_expected);
    vec![
        report.scenario.clone(),
        report.variant.clone().unwrap_or_default(),
        report.seed.to_string(),
        report.verdict.as_str().to_owned(),
        Vec::from_iter(unexpected.map(|it| it.expect.as_str())).join("; "),
    ]
}
