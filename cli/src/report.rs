//! `stormglass report`: the results of sweeps as a page, from which one comes to runs that show them; or a folder of runs.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use scenarios::registry::Registry;
use scenarios::sweep::{Point, Row, example, points};
use viz::report::{Linked, Runs, Section, page};
use viz::results::{ChartSpec, Results, ResultsError};

use crate::exit::Exit;
use crate::folder_of_runs::{self, is_folder_of_runs};
use crate::out::Out;
use crate::plot::{across, column, read, refused, together};
use crate::view::page_of;
use crate::write::write_file;

/// `stormglass report`
#[derive(Clone, Debug, Args)]
pub struct ReportArgs {
    /// Folders that sweeps have written, or `latest`; several are drawn on the same axes. Or a folder of runs: `runs`
    #[arg(required = true, value_name = "RESULTS")]
    pub results: Vec<PathBuf>,
    /// What is varied; else the only parameter that was, or `n`
    #[arg(short, value_name = "COLUMN")]
    pub x: Option<String>,
    /// The metrics, a picture each; else messages, bytes, and steps if they were measured
    #[arg(short = 'y', value_name = "METRIC")]
    pub metrics: Vec<String>,
    /// What tells the lines apart: a parameter, `variant` or `protocol`
    #[arg(long, value_name = "COLUMN")]
    pub by: Option<String>,
    /// Where `latest` is
    #[arg(long, value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Where the page goes; those of single runs, to which it links, go into `report.runs` beside it
    #[arg(short, long, value_name = "FILE", default_value = "report.html")]
    pub output: PathBuf,
    /// Replace a file that is not from Stormglass
    #[arg(long)]
    pub force: bool,
}

/// The folder beside a report in which the pages of single runs are. Reports of the same runs share them.
const PAGES: &str = "report.runs";

/// Longer runs have no page here: a report would have to wait for them.
const EVENTS_MAX: f64 = 50_000.0;

/// Writes a page with a picture of each metric against what the sweeps vary.
pub fn report(out: Out, registry: &Registry, args: &ReportArgs) -> Exit {
    if let [folder] = args.results.as_slice()
        && is_folder_of_runs(folder)
    {
        return report_runs(out, registry, folder, args);
    }
    let read = read(out, &args.results, &args.runs);
    let read = read.and_then(|results| Ok((sections(registry, &results, args)?, results)));
    let (sections, results) = match read {
        Ok(read) => read,
        Err(error) => return refused(out, registry, &error),
    };
    let beside = args.output.with_file_name(PAGES);
    let folders = args.results.iter().map(|folder| match folder.to_str() {
        Some("latest") => scenarios::folder::latest(&args.runs),
        _ => folder.clone(),
    });
    let examples = folders.zip(&results).map(|(folder, results)| Examples {
        registry,
        folder,
        results,
        beside: &beside,
    });
    let runs = examples
        .map(|examples| examples.runs())
        .collect::<io::Result<Vec<_>>>();
    let runs = match runs {
        Ok(runs) => runs,
        Err(error) => {
            out.complain(format_args!("error: {error}"));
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

fn report_runs(out: Out, registry: &Registry, folder: &Path, args: &ReportArgs) -> Exit {
    if args.x.is_some() || args.by.is_some() || !args.metrics.is_empty() {
        out.complain("error: -x, -y and --by are for sweeps, and this is a folder of runs");
        return Exit::Usage;
    }
    let beside = args.output.with_file_name(PAGES);
    match folder_of_runs::runs(out, registry, folder, (&beside, PAGES), EVENTS_MAX) {
        Ok(runs) => {
            let html = page("Stormglass", "", &[], &[runs]);
            write_file(out, &args.output, html.as_bytes(), args.force)
        }
        Err((error, exit)) => {
            out.complain(format_args!("error: {error}"));
            exit
        }
    }
}

fn sections(
    registry: &Registry,
    results: &[Results],
    args: &ReportArgs,
) -> Result<Vec<Section>, ResultsError> {
    let x = across(results, args.x.as_deref());
    let section = |metric: &str| {
        let ask = ChartSpec {
            by: args.by.as_deref(),
            fit: true,
            ..ChartSpec::new(x, metric).log()
        };
        let chart = together(results, &ask)?;
        let words = String::new();
        Ok(Section { chart, words })
    };
    if !args.metrics.is_empty() {
        let asked = args.metrics.iter().map(|metric| column(registry, metric));
        return asked.map(|metric| section(&metric)).collect();
    }
    let mut sections = vec![section("messages")?];
    match section("steps") {
        // They are measured where somebody asks for them.
        Err(ResultsError::Nothing { .. }) => (),
        steps => sections.push(steps?),
    }
    sections.push(section("bytes")?);
    Ok(sections)
}

/// The runs of a sweep that show what it has found.
struct Examples<'a> {
    registry: &'a Registry,
    /// That of the sweep.
    folder: PathBuf,
    results: &'a Results,
    /// Where their pages go.
    beside: &'a Path,
}

impl Examples<'_> {
    /// Writes their pages, and lists them point by point.
    fn runs(&self) -> io::Result<Runs> {
        let rows = fs::read_to_string(self.folder.join("runs.jsonl")).unwrap_or_default();
        let rows: Vec<Row> = rows.lines().filter_map(Row::parse).collect();
        let points = points(&rows);
        let has_variants = points.iter().any(|point| !point.variant().is_empty());
        let axes = self.results.about.axes.iter().map(|axis| axis.name.clone());
        let mut head: Vec<String> = axes.collect();
        let mut linked = Vec::new();
        for point in &points {
            let values = head.iter().map(|name| match point.param(name) {
                Some(value) => value.to_string(),
                None => String::new(),
            });
            let mut cells: Vec<String> = values.collect();
            if has_variants {
                cells.insert(0, point.variant());
            }
            let links = self.links(point)?;
            if !links.is_empty() {
                linked.push(Linked {
                    values: cells,
                    links,
                });
            }
        }
        if has_variants {
            head.insert(0, "variant".to_owned());
        }
        let title = self.results.about.scenario.clone();
        Ok(Runs {
            title,
            head,
            points: linked,
        })
    }

    /// What to click, and where that leads.
    fn links(&self, point: &Point<'_>) -> io::Result<Vec<(String, String)>> {
        let mut links = Vec::new();
        for (word, row) in ["one that passed", "one that did not"]
            .into_iter()
            .zip(point.examples())
        {
            let is_short = |row: &&Row| row.number("events").is_some_and(|it| it <= EVENTS_MAX);
            let Some(id) = row.filter(is_short).map(Row::id) else {
                continue;
            };
            let Some(page) = page_of(self.registry, &example(&self.folder, &id)) else {
                continue;
            };
            fs::create_dir_all(self.beside)?;
            let name = format!("{id}.html");
            fs::write(self.beside.join(&name), page)?;
            links.push((word.to_owned(), format!("{PAGES}/{name}")));
        }
        Ok(links)
    }
}
