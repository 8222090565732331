//! `stormglass report`: an HTML report of sweeps with links to example runs, or of a directory of runs.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use scenarios::registry::Registry;
use scenarios::sweep::{RunRow, SweepPoint, example_path, points};
use viz::report::{PointLinks, RunLinks, Section, page};
use viz::results::{ChartSpec, Results, ResultsError};

use crate::console::Console;
use crate::exit::Exit;
use crate::plot::{column, combined_chart, read, report_error, x_column};
use crate::run_index::{self, is_runs_directory};
use crate::view::render_scenario;
use crate::write::write_file;

/// Arguments of `stormglass report`.
#[derive(Clone, Debug, Args)]
pub struct ReportArgs {
    /// Sweep directories or `latest`, plotted on the same axes; or a directory of runs
    #[arg(required = true, value_name = "RESULTS")]
    pub results: Vec<PathBuf>,
    /// Parameter on the x-axis [default: the only varied parameter, or `n`]
    #[arg(short, value_name = "COLUMN")]
    pub x: Option<String>,
    /// Metrics, one chart each [default: messages, bytes, and steps if measured]
    #[arg(short = 'y', value_name = "METRIC")]
    pub metrics: Vec<String>,
    /// Plot one series per value of a parameter, `variant` or `protocol`
    #[arg(long, value_name = "COLUMN")]
    pub by: Option<String>,
    /// Directory of the run directories
    #[arg(long, value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Output file; linked trace viewers go into `report.runs` next to it
    #[arg(short, long, value_name = "FILE", default_value = "report.html")]
    pub output: PathBuf,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
}

/// Directory of the linked trace viewers, shared by reports of the same runs.
const VIEWER_DIR: &str = "report.runs";

/// Maximum number of events of a run that gets a trace viewer.
const MAX_EVENTS: f64 = 50_000.0;

/// Writes a report with one chart per metric.
pub fn report(out: Console, registry: &Registry, args: &ReportArgs) -> Exit {
    if let [dir] = args.results.as_slice()
        && is_runs_directory(dir)
    {
        return report_runs(out, registry, dir, args);
    }
    let read = read(out, &args.results, &args.runs);
    let read = read.and_then(|results| Ok((sections(registry, &results, args)?, results)));
    let (sections, results) = match read {
        Ok(read) => read,
        Err(error) => return report_error(out, registry, &error),
    };
    let viewer_dir = args.output.with_file_name(VIEWER_DIR);
    let dirs = args.results.iter().map(|dir| match dir.to_str() {
        Some("latest") => scenarios::run_directory::latest(&args.runs),
        _ => dir.clone(),
    });
    let examples = dirs.zip(&results).map(|(dir, results)| Examples {
        registry,
        dir,
        results,
        viewer_dir: &viewer_dir,
    });
    let runs = examples
        .map(|examples| examples.runs())
        .collect::<io::Result<Vec<_>>>();
    let runs = match runs {
        Ok(runs) => runs,
        Err(error) => {
            out.eprintln(format_args!("error: {error}"));
            return Exit::Io;
        }
    };
    let names: Vec<String> = args
        .results
        .iter()
        .map(|path| path.display().to_string())
        .collect();
    let html = page(
        "Stormglass",
        &format!("From {}.", names.join(", ")),
        &sections,
        &runs,
    );
    write_file(out, &args.output, html.as_bytes(), args.force)
}

fn report_runs(out: Console, registry: &Registry, dir: &Path, args: &ReportArgs) -> Exit {
    if args.x.is_some() || args.by.is_some() || !args.metrics.is_empty() {
        out.eprintln("error: -x, -y and --by apply to sweeps, but this is a directory of runs");
        return Exit::Usage;
    }
    let viewer_dir = args.output.with_file_name(VIEWER_DIR);
    match run_index::runs(out, registry, dir, (&viewer_dir, VIEWER_DIR), MAX_EVENTS) {
        Ok(runs) => {
            let html = page("Stormglass", "", &[], &[runs]);
            write_file(out, &args.output, html.as_bytes(), args.force)
        }
        Err((error, exit)) => {
            out.eprintln(format_args!("error: {error}"));
            exit
        }
    }
}

fn sections(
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
        let columns = args.metrics.iter().map(|metric| column(registry, metric));
        return columns.map(|metric| section(&metric)).collect();
    }
    let mut sections = vec![section("messages")?];
    match section("steps") {
        // These metrics are measured only on request.
        Err(ResultsError::NoData { .. }) => (),
        steps => sections.push(steps?),
    }
    sections.push(section("bytes")?);
    Ok(sections)
}

/// The example runs of a sweep.
struct Examples<'a> {
    registry: &'a Registry,
    /// The sweep's directory.
    dir: PathBuf,
    results: &'a Results,
    /// Directory for their trace viewers.
    viewer_dir: &'a Path,
}

impl Examples<'_> {
    /// Writes the viewers and lists them by point.
    fn runs(&self) -> io::Result<RunLinks> {
        let rows = fs::read_to_string(self.dir.join("runs.jsonl")).unwrap_or_default();
        let rows: Vec<RunRow> = rows.lines().filter_map(RunRow::parse).collect();
        let points = points(&rows);
        let has_variants = points.iter().any(|point| !point.variant().is_empty());
        let axes = self.results.info.axes.iter().map(|axis| axis.name.clone());
        let mut header: Vec<String> = axes.collect();
        let mut linked = Vec::new();
        for point in &points {
            let values = header.iter().map(|name| match point.param(name) {
                Some(value) => value.to_string(),
                None => String::new(),
            });
            let mut cells: Vec<String> = values.collect();
            if has_variants {
                cells.insert(0, point.variant());
            }
            let links = self.links(point)?;
            if !links.is_empty() {
                linked.push(PointLinks {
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
            points: linked,
        })
    }

    /// Returns the label and target of each link.
    fn links(&self, point: &SweepPoint<'_>) -> io::Result<Vec<(String, String)>> {
        let mut links = Vec::new();
        for (label, row) in ["a passing run", "a failing run"]
            .into_iter()
            .zip(point.examples())
        {
            let is_short = |row: &&RunRow| row.number("events").is_some_and(|it| it <= MAX_EVENTS);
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
