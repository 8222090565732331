//! `stormglass compare`: sweeps several protocols with the same parameters and seeds.
//!
//! Each scenario is a separate, resumable sweep. A run's seed depends only on its grid point and repetition, so all
//! protocols get the same seeds. Differences are computed between runs with the same seed (common random numbers).

use std::collections::BTreeMap;
use std::iter::once;
use std::path::PathBuf;

use clap::Args;
use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use scenarios::registry::Registry;
use scenarios::sweep::{RunRow, SweepAssertionResult, SweepVerdict, describe_fit};
use stats::Mean;
use viz::results::{ChartSpec, Results};

use crate::args::{OverrideArgs, Seed, parse_integer, parse_positive};
use crate::commands::sweep::{CompletedSweep, SweepArgs, run_to_completion};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::chart::write_chart;
use crate::output::console::Console;
use crate::output::sweep_table::{
    exit_for_sweep, format_assertion_results, format_fit, format_interval, format_number,
};
use crate::saved::results::{column_name, results_error};

/// Arguments of `stormglass compare`.
#[derive(Clone, Debug, Args)]
pub struct CompareArgs {
    /// Scenario files to compare, one for each protocol
    #[arg(required = true, num_args = 2.., value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Vary a parameter in all scenarios: `-s n=4,8,16..=64`
    #[arg(short, long = "vary", value_name = "NAME=AXIS")]
    pub sweep: Vec<String>,
    /// Number of runs per point
    #[arg(long, value_name = "K", default_value = "10")]
    pub seeds: String,
    /// Set a parameter in all scenarios
    #[arg(short, long = "param", value_name = "NAME=VALUE")]
    pub params: Vec<String>,
    /// Base seed, shared by all scenarios
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse_integer::<u64>)]
    pub seed: u64,
    /// Parameter on the x-axis
    #[arg(short, value_name = "PARAMETER", default_value = "n")]
    pub x: String,
    /// Metric on the y-axis
    #[arg(short, value_name = "METRIC", default_value = "messages")]
    pub y: String,
    /// Use linear axes [default: logarithmic]
    #[arg(long)]
    pub linear: bool,
    /// Number of parallel jobs [default: number of CPUs]
    #[arg(short, long, value_name = "N", value_parser = parse_positive)]
    pub jobs: Option<usize>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Use a dark theme
    #[arg(long)]
    pub dark: bool,
    /// Output file, `.svg` or `.png`
    #[arg(short, long, value_name = "FILE", default_value = "compare.svg")]
    pub output: PathBuf,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
}

/// Runs the sweeps, prints the comparison and writes the chart.
pub fn compare(out: Console, registry: &Registry, args: &CompareArgs) -> Result<Exit, Error> {
    let args = &CompareArgs {
        y: column_name(registry, &args.y),
        ..args.clone()
    };

    let mut sweeps = Vec::new();
    for file in &args.files {
        out.note(format_args!("note: {}", file.display()));
        let sweep = SweepArgs {
            file: file.clone(),
            sweep: args.sweep.clone(),
            seeds: Some(args.seeds.clone()),
            measure: vec![metric_name(&args.y).to_owned()],
            overrides: OverrideArgs {
                params: args.params.clone(),
                seed: Some(Seed {
                    value: args.seed,
                    is_random: false,
                }),
                ..OverrideArgs::default()
            },
            jobs: args.jobs,
            runs_dir: args.runs.clone(),
            ..SweepArgs::default()
        };
        sweeps.push(run_to_completion(out, registry, &sweep, &args.x)?);
    }
    let scale = if args.linear {
        ChartSpec::new(&args.x, &args.y)
    } else {
        ChartSpec::new(&args.x, &args.y).log()
    };
    let spec = ChartSpec { fit: true, ..scale };
    let loaded_results = sweeps.iter().map(|sweep| Results::read(&sweep.dir));
    let results: Vec<Results> = loaded_results
        .collect::<Result<_, _>>()
        .map_err(|error| results_error(registry, error))?;
    let chart =
        viz::results::compare(&results, &spec).map_err(|error| results_error(registry, error))?;
    let names = viz::results::sweep_labels(&results);
    let protocols = sweeps.iter().zip(names);
    let protocols: Vec<ProtocolResults> = protocols
        .map(|(sweep, name)| ProtocolResults::new(sweep, name, args))
        .collect();
    out.print(format_tables(&protocols, args));
    for protocol in &protocols {
        let fit = describe_fit(
            &protocol.name,
            &column_label(&args.y),
            &args.x,
            &protocol.means(),
        );
        out.print(fit.map_or(String::new(), |fit| format_fit(&fit)));
    }
    out.print("\n");
    for (sweep, protocol) in sweeps.iter().zip(&protocols) {
        out.print(format_unmet_assertions(sweep, &protocol.name, out));
    }
    for sweep in &sweeps {
        out.print(format_args!("saved      {}\n", sweep.dir.display()));
    }
    let result = write_chart(out, &chart, args.dark, &args.output, args.force);
    let plot_exit = result.map_or_else(|error| out.report(error), |()| Exit::Success);
    let exits = sweeps
        .iter()
        .map(|sweep| exit_for_sweep(&sweep.rows, &sweep.assertions));
    Ok(exits.fold(plot_exit, Exit::worst))
}

/// Describes the runs and assertions that failed in one protocol's sweep.
fn format_unmet_assertions(sweep: &CompletedSweep, name: &str, out: Console) -> String {
    let failed = |row: &&RunRow| row.get("verdict").as_deref() != Some("pass");
    let mut text = match sweep.rows.iter().filter(failed).count() {
        0 => String::new(),
        failed => format!(
            "{name}: {failed} of {} runs did not pass\n{}",
            sweep.rows.len(),
            sweep.unmet_assertions
        ),
    };
    let unmet = sweep
        .assertions
        .iter()
        .filter(|result| result.verdict != SweepVerdict::Held);
    let unmet: Vec<SweepAssertionResult> = unmet
        .map(|result| SweepAssertionResult {
            fits: Vec::new(),
            ..result.clone()
        })
        .collect();
    if !unmet.is_empty() {
        text.push_str(&format!(
            "{name}\n{}",
            format_assertion_results(&unmet, out)
        ));
    }
    text
}

/// Returns the metric of a column: `delivery_latency` for `delivery_latency_ns_p99`.
fn metric_name(column: &str) -> &str {
    column.split("_ns").next().unwrap_or(column)
}

/// The values at one point, by seed and variant. Equal keys identify paired runs.
type PairedValues = BTreeMap<(String, String), f64>;

/// The results of one protocol.
struct ProtocolResults {
    name: String,
    points: Vec<(f64, PairedValues)>,
}

impl ProtocolResults {
    fn new(sweep: &CompletedSweep, name: String, args: &CompareArgs) -> ProtocolResults {
        let mut points: Vec<(f64, PairedValues)> = Vec::new();
        for row in &sweep.rows {
            let (Some(x), Some(y)) = (row.number(&args.x), row.number(&args.y)) else {
                continue;
            };
            let index = points.iter().position(|(point_x, _)| *point_x == x);
            let index = index.unwrap_or_else(|| {
                points.push((x, PairedValues::new()));
                points.len() - 1
            });
            points[index]
                .1
                .insert(pairing_key(row), y / unit_divisor(&args.y));
        }
        points.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        ProtocolResults { name, points }
    }

    fn means(&self) -> Vec<(f64, f64)> {
        let mean = |(x, runs): &(f64, PairedValues)| {
            let runs: Vec<f64> = runs.values().copied().collect();
            Some((*x, Mean::from_samples(&runs)?.value))
        };
        self.points.iter().filter_map(mean).collect()
    }

    fn values_at(&self, x: f64) -> Option<&PairedValues> {
        let point = self.points.iter().find(|(point_x, _)| *point_x == x);
        point.map(|(_, runs)| runs)
    }
}

/// Returns the seed and variant of a run. Runs with the same key are paired.
fn pairing_key(row: &RunRow) -> (String, String) {
    let text = |name| row.get(name).unwrap_or_default();
    (text("seed"), text("variant"))
}

/// Tabulates the means, and the paired differences from the first protocol.
fn format_tables(protocols: &[ProtocolResults], args: &CompareArgs) -> String {
    let mut xs: Vec<f64> = protocols
        .iter()
        .flat_map(|protocol| protocol.points.iter().map(|(x, _)| *x))
        .collect();
    xs.sort_by(f64::total_cmp);
    xs.dedup();
    let (baseline, others) = protocols
        .split_first()
        .expect("clap should require at least two files");
    let value = |mean: Option<Mean>| format_number(mean.map(|mean| mean.value), 1.0);
    let mut means = new_table(once(&args.x).chain(protocols.iter().map(|protocol| &protocol.name)));
    let mut differences =
        new_table(once(&args.x).chain(others.iter().map(|protocol| &protocol.name)));
    for x in xs {
        let mean = |protocol: &ProtocolResults| {
            let runs: Vec<f64> = protocol.values_at(x)?.values().copied().collect();
            Mean::from_samples(&runs)
        };
        let difference = |protocol: &ProtocolResults| {
            let (values, baseline_values) = (protocol.values_at(x)?, baseline.values_at(x)?);
            let pairs = values
                .iter()
                .filter_map(|(key, y)| Some(*y - baseline_values.get(key)?));
            Mean::from_samples(&pairs.collect::<Vec<f64>>())
        };
        let x_cell = || once(format_number(Some(x), 1.0));
        means.add_row(x_cell().chain(protocols.iter().map(|protocol| value(mean(protocol)))));
        let difference = others.iter().map(difference);
        let cells = difference
            .map(|difference| format!("{} {}", value(difference), format_interval(difference)));
        differences.add_row(x_cell().chain(cells));
    }
    let (means, differences) = (render_table(&mut means), render_table(&mut differences));
    format!(
        "{}\n\n{means}\ndifference from {} on the same seeds, with the 95% confidence interval\n\n{differences}\n",
        column_label(&args.y),
        baseline.name
    )
}

/// Returns the label of a column. Durations are shown in milliseconds.
fn column_label(column: &str) -> String {
    let (name, unit) = (column.replace("_ns", ""), unit_divisor(column));
    if unit > 1.0 {
        format!("{name} (ms)")
    } else {
        name
    }
}

fn unit_divisor(column: &str) -> f64 {
    if column.contains("_ns") { 1e6 } else { 1.0 }
}

fn new_table<'n>(header: impl Iterator<Item = &'n String>) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header);
    table
}

fn render_table(table: &mut Table) -> String {
    for column in table.column_iter_mut() {
        column.set_cell_alignment(CellAlignment::Right);
    }
    table
        .lines()
        .map(|line| format!("{}\n", line.trim_end()))
        .collect()
}
