//! The HTML report of sweeps or of a directory of runs, with links to trace viewers.

use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use std::{fs, io};

use engine::trace::ModelChange;
use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::plan::require_program;
use registry::Registry;
use registry::metrics::LINK_OVERHEAD;
use run::storage::OutputPath;
use sweep::{RunRow, SweepPoint, example_path, group_by_point};
use viz::report::{PointLinks, RunLinks, Section, render_html};
use viz::results::Results;

use super::{ViewArgs, run_index};
use crate::args::chart::ChartArgs;
use crate::saved::directory::load_scenario;
use crate::saved::results::{read_results, results_dir};
use crate::saved::viewer::render_scenario;

/// Directory of the linked trace viewers, next to the report.
const VIEWER_DIR: &str = "view.runs";

/// Runs with more events than this get no trace viewer.
const MAX_EVENTS: f64 = 50_000.0;

/// Renders the charts of sweeps, and writes the viewers that the page at `output` links to. By
/// default, the cost is followed by the link overhead, the communication steps and the bytes, if
/// the sweeps have them.
pub fn render_sweeps(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ViewArgs,
    output: &OutputPath,
) -> Result<String, Error> {
    let sweeps = read_results(out, &args.runs, &args.run)?;
    let mut charts = ChartArgs::of_metrics(&args.y).charts(&sweeps)?;
    let is_shown = |column: &&str| match *column {
        LINK_OVERHEAD => {
            sweeps.iter().any(|it| it.has_nonzero(column))
                && sweeps.iter().all(|it| it.has_nonzero("requests"))
        }
        column => sweeps.iter().all(|it| it.has_nonzero(column)),
    };
    let y: Vec<String> =
        [LINK_OVERHEAD, "steps", "bytes"].into_iter().filter(is_shown).map(str::to_owned).collect();
    if args.y.is_empty() && !y.is_empty() {
        charts.extend(ChartArgs::of_metrics(&y).charts(&sweeps)?);
    }
    let sections = charts.into_iter().map(|chart| {
        let caption = chart.omitted_notes().join(" ");
        Section { chart, caption }
    });
    let viewer_dir = output.with_file_name(VIEWER_DIR);
    let examples = args.run.iter().zip(&sweeps).map(|(name, results)| ExampleRuns {
        out,
        consent_note: OnceCell::new(),
        registry,
        received,
        dir: results_dir(&args.runs, name),
        results,
        viewer_dir: &viewer_dir,
    });
    let runs: io::Result<Vec<RunLinks>> = examples.map(|it| it.write_viewers()).collect();
    let introduction = format!("From {}.", args.run.join(", "));
    Ok(render_html(
        "Stormglass",
        &introduction,
        &Vec::from_iter(sections),
        &runs.map_err(Error::io)?,
    ))
}

/// Renders the table of the runs in `dir`, and writes the viewers that the page at `output` links
/// to.
pub fn render_runs(
    out: Console,
    registry: &Registry,
    received: Trust,
    dir: &Path,
    output: &OutputPath,
) -> Result<String, Error> {
    let viewer_dir = output.with_file_name(VIEWER_DIR);
    let runs =
        run_index::index_runs(out, registry, received, dir, (&viewer_dir, VIEWER_DIR), MAX_EVENTS)?;
    Ok(render_html("Stormglass", "", &[], &[runs]))
}

/// The example runs of a sweep.
struct ExampleRuns<'a> {
    out: Console,
    /// Set after the note about a program that cannot start, so that it is printed once.
    consent_note: OnceCell<()>,
    registry: &'a Registry,
    received: Trust,
    /// The sweep's directory.
    dir: PathBuf,
    results: &'a Results,
    /// Output directory for the trace viewers.
    viewer_dir: &'a OutputPath,
}

impl ExampleRuns<'_> {
    /// Writes the viewers and lists them by point.
    fn write_viewers(&self) -> io::Result<RunLinks> {
        if let Some(change) = ModelChange::since(Some(self.results.info.model_version)) {
            self.out.note(format_args!("note: {change}, so the example runs may differ"));
        }
        let rows = fs::read_to_string(self.dir.join("runs.jsonl")).unwrap_or_default();
        let rows: Vec<RunRow> = rows.lines().filter_map(RunRow::parse).collect();
        let points = group_by_point(&rows);
        let has_variants = points.iter().any(|point| !point.variant().is_empty());
        let axes = self.results.info.axes.iter().map(|axis| axis.name.clone());
        let mut header: Vec<String> = axes.collect();
        let mut point_links = Vec::new();
        for point in &points {
            let values = header.iter().map(|name| match point.param(name) {
                Some(value) => value.to_string(),
                None => String::new(),
            });
            let mut cells: Vec<String> = values.collect();
            if has_variants {
                cells.insert(0, point.variant());
            }
            let links = self.write_point_viewers(point)?;
            if !links.is_empty() {
                point_links.push(PointLinks { values: cells, links });
            }
        }
        if has_variants {
            header.insert(0, "variant".to_owned());
        }
        let title = self.results.info.scenario.clone();
        Ok(RunLinks { title, header, points: point_links })
    }

    /// Returns the label and target of each link.
    fn write_point_viewers(&self, point: &SweepPoint<'_>) -> io::Result<Vec<(String, String)>> {
        let mut links = Vec::new();
        for (label, row) in ["a passing run", "a failing run"].into_iter().zip(point.examples()) {
            let is_short =
                |row: &&RunRow| row.number("events").is_some_and(|events| events <= MAX_EVENTS);
            let Some(id) = row.filter(is_short).map(RunRow::id) else {
                continue;
            };
            let path = example_path(&self.dir, &id);
            let Ok((sources, scenario)) = load_scenario(self.registry, self.received, &path) else {
                continue;
            };
            if let Err(error) = require_program(&scenario) {
                self.consent_note.get_or_init(|| {
                    self.out.note(format_args!(
                        "note: the example runs have no viewers: {}",
                        error.reason()
                    ))
                });
                continue;
            }
            let Some(page) = render_scenario(&sources, scenario, &path) else {
                continue;
            };
            let name = format!("{id}.html");
            self.viewer_dir.join(&name).write(page)?;
            links.push((label.to_owned(), format!("{VIEWER_DIR}/{name}")));
        }
        Ok(links)
    }
}
