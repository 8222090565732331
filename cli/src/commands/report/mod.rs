//! `stormglass report`: writes an HTML report for sweeps or for a directory of runs, with links to trace viewers.

mod run_index;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use scenarios::registry::Registry;
use scenarios::sweep::{RunRow, SweepPoint, example_path, group_by_point};
use viz::report::{PointLinks, RunLinks, Section, render_html};
use viz::results::{ChartSpec, Results, ResultsError};

use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;
use crate::output::write::write_file;
use crate::saved::results::{column_name, combined_chart, read_results, results_error, x_column};
use crate::saved::viewer::render_scenario;

use run_index::is_runs_directory;

/// Arguments of `stormglass report`.
#[derive(Clone, Debug, Args)]
pub struct ReportArgs {
    /// A directory of runs, or one or more sweep results (directories or `latest`). Sweeps share the same axes.
    #[arg(required = true, value_name = "RESULTS")]
    pub results: Vec<PathBuf>,
    /// Parameter on the x-axis [default: the only varied parameter, or `n`]
    #[arg(short, value_name = "COLUMN")]
    pub x: Option<String>,
    /// Metrics to plot, each in its own chart [default: messages and bytes; also steps if it was measured]
    #[arg(short = 'y', value_name = "METRIC")]
    pub metrics: Vec<String>,
    /// Plot one series per value of this column: a parameter name, `variant` or `protocol`
    #[arg(long, value_name = "COLUMN")]
    pub by: Option<String>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Output file. The report links to trace viewers, which are written to a `report.runs/` directory next to it.
    #[arg(short, long, value_name = "FILE", default_value = "report.html")]
    pub output: PathBuf,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
}

/// Directory of the linked trace viewers, shared by reports of the same runs.
const VIEWER_DIR: &str = "report.runs";

/// Runs with more events than this get no trace viewer.
const MAX_EVENTS: f64 = 50_000.0;

/// Writes a report with one chart per metric.
pub fn report(out: Console, registry: &Registry, args: &ReportArgs) -> Result<Exit, Error> {
    if let [dir] = args.results.as_slice()
        && is_runs_directory(dir)
    {
        return report_runs(out, registry, dir, args);
    }
    let loaded = read_results(out, &args.results, &args.runs);
    let loaded =
        loaded.and_then(|results| Ok((build_sections(registry, &results, args)?, results)));
    let (sections, results) = loaded.map_err(|error| results_error(registry, error))?;
    let viewer_dir = args.output.with_file_name(VIEWER_DIR);
    let dirs = args.results.iter().map(|dir| match dir.to_str() {
        Some("latest") => scenarios::storage::run_directory::latest(&args.runs),
        _ => dir.clone(),
    });
    let examples = dirs.zip(&results).map(|(dir, results)| ExampleRuns {
        registry,
        dir,
        results,
        viewer_dir: &viewer_dir,
    });
    let runs = examples
        .map(|examples| examples.write_viewers())
        .collect::<io::Result<Vec<_>>>()
        .map_err(Error::io)?;
    let names: Vec<String> = args
        .results
        .iter()
        .map(|path| path.display().to_string())
        .collect();
    let html = render_html(
        "Stormglass",
        &format!("From {}.", names.join(", ")),
        &sections,
        &runs,
    );
    write_file(out, &args.output, html.as_bytes(), args.force)?;
    Ok(Exit::Success)
}

fn report_runs(
    out: Console,
    registry: &Registry,
    dir: &Path,
    args: &ReportArgs,
) -> Result<Exit, Error> {
    if args.x.is_some() || args.by.is_some() || !args.metrics.is_empty() {
        return Err(Error::usage(
            "-x, -y and --by apply to sweeps, but this is a directory of runs",
        ));
    }
    let viewer_dir = args.output.with_file_name(VIEWER_DIR);
    let runs = run_index::index_runs(out, registry, dir, (&viewer_dir, VIEWER_DIR), MAX_EVENTS)?;
    let html = render_html("Stormglass", "", &[], &[runs]);
    write_file(out, &args.output, html.as_bytes(), args.force)?;
    Ok(Exit::Success)
}

fn build_sections(
    registry: &Registry,
    results: &[Results],
    args: &ReportArgs,
) -> Result<Vec<Section>, ResultsError> {
    let x = x_column(results, args.x.as_deref());
    let section = |metric: &str| {
        let spec = ChartSpec {
            by: args.by.as_deref(),
            fit: true,
            ..ChartSpec::new(x, metric).log()
        };
        let chart = combined_chart(results, &spec)?;
        let caption = String::new();
        Ok(Section { chart, caption })
    };
    if !args.metrics.is_empty() {
        let columns = args
            .metrics
            .iter()
            .map(|metric| column_name(registry, metric));
        return columns.map(|metric| section(&metric)).collect();
    }
    let mut sections = vec![section("messages")?];
    match section("steps") {
        // `steps` is measured only on request, so omit its chart if there is no data.
        Err(ResultsError::NoData { .. }) => (),
        steps => sections.push(steps?),
    }
    sections.push(section("bytes")?);
    Ok(sections)
}

/// The example runs of a sweep.
struct ExampleRuns<'a> {
    registry: &'a Registry,
    /// The sweep's directory.
    dir: PathBuf,
    results: &'a Results,
    /// Output directory for the trace viewers.
    viewer_dir: &'a Path,
}

impl ExampleRuns<'_> {
    /// Writes the viewers and lists them by point.
    fn write_viewers(&self) -> io::Result<RunLinks> {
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
                point_links.push(PointLinks {
                    values: cells,
                    links,
                });
            }
        }
        if has_variants {
            header.insert(0, "variant".to_owned());
        }
        let title = self.results.info.scenario.clone();
        Ok(RunLinks {
            title,
            header,
            points: point_links,
        })
    }

    /// Returns the label and target of each link.
    fn write_point_viewers(&self, point: &SweepPoint<'_>) -> io::Result<Vec<(String, String)>> {
        let mut links = Vec::new();
        for (label, row) in ["a passing run", "a failing run"]
            .into_iter()
            .zip(point.examples())
        {
            let is_short = |row: &&RunRow| {
                row.number("events")
                    .is_some_and(|events| events <= MAX_EVENTS)
            };
            let Some(id) = row.filter(is_short).map(RunRow::id) else {
                continue;
            };
            let Some(page) = render_scenario(self.registry, &example_path(&self.dir, &id)) else {
                continue;
            };
            fs::create_dir_all(self.viewer_dir)?;
            let name = format!("{id}.html");
            fs::write(self.viewer_dir.join(&name), page)?;
            links.push((label.to_owned(), format!("{VIEWER_DIR}/{name}")));
        }
        Ok(links)
    }
}
