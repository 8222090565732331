//! Writes the output files of a completed sweep.

use std::borrow::Cow;
use std::io::{self, Write};

use kernel::property::MetricUnit;
use kernel::text::to_cell;
use run::storage::OutputPath;
use serde_json::{Map, Value, json};
use stats::{Mean, percentile};

use super::assertions::{SweepAssertionResult, evaluate_assertions};
use super::migrate::{Layout, read_old_results};
use super::plan::SweepDescription;
use super::points::{SweepPoint, group_by_point};
use super::row::{LEADING_COLUMNS, RunRow, TEXT_COLUMNS, THEORY_PREFIX, VERDICT, format_number};
use super::series::{group_by_series, growth};
use super::shard_file::MergedSweep;
use super::unmet::VerdictCounts;

/// The results of a completed sweep.
#[derive(Clone, Debug)]
pub struct SweepResults {
    /// Results of the sweep assertions.
    pub assertions: Vec<SweepAssertionResult>,
    /// Contents of `sweep.json`.
    pub document: Value,
}

/// Evaluates the sweep assertions and writes `runs.jsonl`, `runs.csv`, `points.csv` and
/// `sweep.json` to `directory`.
///
/// # Errors
/// Returns any I/O error, with the path in its message.
pub fn write_results(directory: &OutputPath, merged: &MergedSweep) -> io::Result<SweepResults> {
    let MergedSweep { description, builds, rows, .. } = merged;
    let assertions = evaluate_assertions(description, rows);
    let columns = all_columns(rows);
    // Rows usually have the same columns, so compare the names once per group.
    let groups = rows.chunk_by(RunRow::has_same_columns);
    let projected = groups.flat_map(|group| {
        let is_complete = group[0].names().eq(columns.iter().copied());
        let columns = &columns;
        group.iter().map(move |row| {
            if is_complete { Cow::Borrowed(row) } else { Cow::Owned(row.project(columns)) }
        })
    });
    let mut file = directory.join("runs.jsonl").create()?;
    projected.clone().try_for_each(|row| writeln!(file, "{}", row.to_json_line()))?;
    file.commit()?;
    let mut file = directory.join("runs.csv").create()?;
    write_runs_csv(&mut file, &columns, projected)?;
    file.commit()?;
    write_csv(&directory.join("points.csv"), points_csv(description, rows, &columns)?)?;
    let expect = assertions.iter().map(|result| {
        json!({
            "text": result.text,
            "verdict": result.verdict.as_str(),
            "detail": result.detail,
        })
    });
    let expect: Vec<Value> = expect.collect();
    let mut document = document(description, rows)?;
    document["expect"] = Value::from(expect);
    document["notes"] = json!(RunRow::notes(rows));
    document["builds"] = Value::from(builds.clone());
    let mut text = serde_json::to_string_pretty(&document).map_err(io::Error::other)?;
    text.push('\n');
    directory.join("sweep.json").write(text)?;
    Ok(SweepResults { assertions, document })
}

/// Returns the contents of `sweep.json`, without its assertions, and of `runs.csv`.
///
/// # Errors
/// Fails if a value cannot be serialized.
pub fn format_results(description: &SweepDescription, rows: &[RunRow]) -> io::Result<[String; 2]> {
    let columns = all_columns(rows);
    let mut runs = Vec::new();
    write_runs_csv(&mut runs, &columns, rows.iter().map(|it| Cow::Owned(it.project(&columns))))?;
    let runs = String::from_utf8(runs).map_err(io::Error::other)?;
    Ok([document(description, rows)?.to_string(), runs])
}

/// Returns the stored contents of `sweep.json` and `runs.csv` in today's layout.
///
/// # Errors
/// Fails if a file is malformed, or has a format that this build cannot read.
pub fn migrate_results([sweep, runs]: [String; 2]) -> io::Result<[String; 2]> {
    let Some((description, rows, layout)) = read_old_results(&sweep, &runs)? else {
        return Ok([sweep, runs]);
    };
    if layout == Layout::SingleCost {
        return format_results(&description, &rows);
    }
    let mut stored: Value = serde_json::from_str(&sweep)?;
    stored["series"] = document(&description, &rows)?["series"].take();
    Ok([stored.to_string(), runs])
}

/// Returns the description, with the costs of each series and their growth.
fn document(description: &SweepDescription, rows: &[RunRow]) -> serde_json::Result<Value> {
    let points = group_by_point(rows);
    let series = group_by_series(description, &points);
    let mut document = serde_json::to_value(description)?;
    document["series"] = series.iter().map(|it| it.to_json(description)).collect();
    document["growth"] = json!(growth(description, &series));
    Ok(document)
}

fn write_runs_csv<'r>(
    file: impl io::Write,
    columns: &[&str],
    rows: impl Iterator<Item = Cow<'r, RunRow>>,
) -> io::Result<()> {
    let mut table = csv::Writer::from_writer(file);
    table.write_record(columns)?;
    for row in rows {
        for cell in row.values() {
            table.write_field(to_cell(&cell).as_bytes())?;
        }
        table.write_record(None::<&[u8]>)?;
    }
    table.flush()
}

/// Returns the union of the columns of all rows. Variants may measure different metrics.
fn all_columns(rows: &[RunRow]) -> Vec<&str> {
    let mut params: Vec<&str> = Vec::new();
    let mut others: Vec<&str> = Vec::new();
    for group in rows.chunk_by(RunRow::has_same_columns) {
        let (row_params, row_others) = group[0].split_columns();
        for (all, row_columns) in [(&mut params, row_params), (&mut others, row_others)] {
            for name in row_columns {
                if !all.contains(&name) {
                    all.push(name);
                }
            }
        }
    }
    let (theory, others): (Vec<&str>, Vec<&str>) =
        others.into_iter().partition(|name| name.starts_with(THEORY_PREFIX));
    LEADING_COLUMNS.into_iter().chain(params).chain(others).chain(theory).collect()
}

/// Returns the parameter columns and the metric columns.
fn split_columns<'r>(columns: &[&'r str]) -> (Vec<&'r str>, Vec<&'r str>) {
    let verdict = columns.iter().position(|name| *name == VERDICT);
    let (params, measured) = columns.split_at(verdict.unwrap_or(columns.len()));
    let is_metric =
        |name: &&&str| !TEXT_COLUMNS.contains(*name) && !name.starts_with(THEORY_PREFIX);
    let metrics = measured.iter().filter(is_metric).copied().collect();
    (params[LEADING_COLUMNS.len()..].to_vec(), metrics)
}

/// Returns a JSON summary of each point: verdict counts, unmet assertions with their seeds, and the
/// mean of each metric.
#[must_use]
pub fn point_summaries(description: &SweepDescription, rows: &[RunRow]) -> Value {
    let (_, metrics) = split_columns(&all_columns(rows));
    let summarize = |point: &SweepPoint<'_>| {
        let row = point.rows[0];
        let axes = description.axes.iter().map(|axis| {
            let text = row.param_column(&axis.name).and_then(|column| row.json(column));
            let value = text.and_then(|text| serde_json::from_str(text).ok());
            (axis.name.clone(), value.unwrap_or(Value::Null))
        });
        let means = metrics.iter().filter_map(|metric| {
            let mean = Mean::from_samples(&point.numbers(metric))?;
            Some(((*metric).to_owned(), json!(mean.value)))
        });
        let unmet = point.unmet_assertions().into_iter().map(|result| {
            let seeds = result.rows.iter().filter_map(|row| row.json("seed"));
            let seeds: Vec<Value> = seeds.filter_map(|seed| seed.parse().ok()).collect();
            let verdict = if result.is_violation { "violated" } else { "inconclusive" };
            json!({ "expect": result.subject, "verdict": verdict, "seeds": seeds })
        });
        let VerdictCounts { passed, failed, inconclusive } = point.verdict_counts();
        json!({
            "variant": point.variant(),
            "params": Map::from_iter(axes),
            "runs": point.rows.len(),
            "passed": passed,
            "failed": failed,
            "inconclusive": inconclusive,
            "unmet_assertions": unmet.collect::<Vec<_>>(),
            "notes": RunRow::notes(point.rows.iter().copied()),
            "means": Map::from_iter(means),
        })
    };
    group_by_point(rows).iter().map(summarize).collect()
}

/// Builds `points.csv`, which has one line of statistics per point and metric.
fn points_csv(
    description: &SweepDescription,
    rows: &[RunRow],
    columns: &[&str],
) -> csv::Result<csv::Writer<Vec<u8>>> {
    let (params, metrics) = split_columns(columns);
    let first = ["point", "variant", "protocol"];
    let last = [
        "passed",
        "failed",
        "inconclusive",
        "metric",
        "runs",
        "mean",
        "ci_low",
        "ci_high",
        "std_dev",
        "min",
        "p50",
        "p90",
        "p99",
        "max",
        "theory",
    ];
    let mut table = csv::Writer::from_writer(Vec::new());
    table.write_record(first.iter().chain(&params).chain(&last))?;
    for point in group_by_point(rows) {
        let key_columns = first.iter().chain(&params);
        let tally = point.verdict_counts();
        let counts = [tally.passed, tally.failed, tally.inconclusive];
        let point_cells: Vec<String> = key_columns
            .map(|name| to_cell(&point.rows[0].get(name).unwrap_or_default()).into_owned())
            .chain(counts.map(|count| count.to_string()))
            .collect();
        for (metric, samples) in metrics.iter().zip(point.columns(&metrics)) {
            let unit = description.column(metric).map(|it| it.unit);
            let Some(line) = statistics_cells(&point, metric, unit, samples) else {
                continue;
            };
            table.write_record(point_cells.iter().chain(&line))?;
        }
    }
    Ok(table)
}

/// Returns the cells of one `points.csv` line, starting at the `metric` column. Returns `None` if
/// there are no samples.
fn statistics_cells(
    point: &SweepPoint<'_>,
    metric: &str,
    unit: Option<MetricUnit>,
    mut samples: Vec<f64>,
) -> Option<Vec<String>> {
    let mean = match unit {
        Some(MetricUnit::Fraction) => Mean::of_fractions(&samples)?,
        _ => Mean::from_samples(&samples)?,
    };
    // Sort once instead of once per percentile.
    samples.sort_by(f64::total_cmp);
    let (low, high) = mean.interval.unzip();
    let ranks = [0, 500, 900, 990, 1000].map(|thousandths| percentile(&samples, thousandths));
    let theory = point.rows[0].number(&format!("{THEORY_PREFIX}{metric}"));
    let statistics = [Some(mean.value), low, high, mean.std_dev];
    let statistics = statistics.into_iter().chain(ranks).chain([theory]);
    let mut line = vec![metric.to_owned(), samples.len().to_string()];
    line.extend(statistics.map(|statistic| statistic.map_or(String::new(), format_number)));
    Some(line)
}

fn write_csv(path: &OutputPath, table: csv::Writer<Vec<u8>>) -> io::Result<()> {
    let bytes = table.into_inner().map_err(|error| error.into_error())?;
    path.write(&bytes)
}
