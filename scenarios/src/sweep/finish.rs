//! The files of a sweep whose runs are all there.

use std::fs;
use std::io;
use std::path::Path;

use serde_json::{Map, Value, json};
use stats::{Mean, percentile};

use super::judge::{Judged, judge};
use super::plan::Description;
use super::points::{Point, points};
use super::row::{FIRST, Row, THEORY, UNDECIDED, UNREACHED, VERDICT, VIOLATED, decimal};
use super::shard_file::Merged;
use super::unmet::Tally;
use crate::folder::{self, at};

/// What a finished sweep says.
#[derive(Clone, Debug)]
pub struct Finished {
    /// What became of its expectations.
    pub judged: Vec<Judged>,
    /// The document `sweep.json`.
    pub document: Value,
}

/// Judges the sweep and writes `runs.jsonl`, `runs.csv`, `points.csv` and `sweep.json` into `folder`.
///
/// # Errors
/// Those of the file system; the path is in the text.
pub fn finish(folder: &Path, merged: &Merged) -> io::Result<Finished> {
    let Merged {
        description,
        builds,
        rows,
        ..
    } = merged;
    let judged = judge(description, rows);
    let columns = columns(rows);
    let (mut lines, mut table) = (String::new(), csv(columns.iter()));
    for row in rows {
        let row = row.under(&columns);
        lines.push_str(&row.line());
        lines.push('\n');
        table.push_str(&csv(row.values()));
    }
    fs::create_dir_all(folder).map_err(|error| at(folder, &error))?;
    put(&folder.join("runs.jsonl"), &lines)?;
    put(&folder.join("runs.csv"), &table)?;
    put(&folder.join("points.csv"), &summary(rows, &columns))?;
    let expect = judged.iter().map(|one| {
        json!({ "text": one.text, "verdict": one.verdict.word(), "said": one.said, "fits": one.fits })
    });
    let expect: Vec<Value> = expect.collect();
    let mut document = serde_json::to_value(description).map_err(io::Error::other)?;
    document["expect"] = Value::from(expect);
    document["builds"] = Value::from(builds.clone());
    let mut text = serde_json::to_string_pretty(&document).map_err(io::Error::other)?;
    text.push('\n');
    put(&folder.join("sweep.json"), &text)?;
    Ok(Finished { judged, document })
}

/// The columns of all rows: those of the variants may differ in what they measure.
fn columns(rows: &[Row]) -> Vec<&str> {
    let (mut params, mut others): (Vec<&str>, Vec<&str>) = (Vec::new(), Vec::new());
    for alike in rows.chunk_by(Row::is_like) {
        let (its_params, its_others) = alike[0].sections();
        for (all, its) in [(&mut params, its_params), (&mut others, its_others)] {
            for name in its {
                if !all.contains(&name) {
                    all.push(name);
                }
            }
        }
    }
    let (theory, others): (Vec<&str>, Vec<&str>) = others
        .into_iter()
        .partition(|name| name.starts_with(THEORY));
    FIRST
        .into_iter()
        .chain(params)
        .chain(others)
        .chain(theory)
        .collect()
}

/// The columns of parameters, and those of metrics.
fn sections<'r>(columns: &[&'r str]) -> (Vec<&'r str>, Vec<&'r str>) {
    let verdict = columns.iter().position(|name| *name == VERDICT);
    let (params, measured) = columns.split_at(verdict.unwrap_or(columns.len()));
    let is_metric = |name: &&&str| {
        ![VERDICT, UNREACHED, VIOLATED, UNDECIDED].contains(*name) && !name.starts_with(THEORY)
    };
    let metrics = measured.iter().filter(is_metric).copied().collect();
    (params[FIRST.len()..].to_vec(), metrics)
}

/// What came of each point, as JSON: how its runs ended, what broke and in which of them, and the means of the metrics.
#[must_use]
pub fn results(description: &Description, rows: &[Row]) -> Value {
    let (_, metrics) = sections(&columns(rows));
    let of_point = |point: &Point<'_>| {
        let row = point.rows[0];
        let axes = description.axes.iter().map(|axis| {
            let text = row.param(&axis.name).and_then(|column| row.json(column));
            let value = text.and_then(|text| serde_json::from_str(text).ok());
            (axis.name.clone(), value.unwrap_or(Value::Null))
        });
        let means = metrics.iter().filter_map(|metric| {
            let mean = Mean::of(&point.numbers(metric))?;
            Some(((*metric).to_owned(), json!(mean.value)))
        });
        let unmet = point.unmet().into_iter().map(|one| {
            let seeds = one.rows.iter().filter_map(|row| row.json("seed"));
            let seeds: Vec<Value> = seeds.filter_map(|seed| seed.parse().ok()).collect();
            let verdict = if one.is_certain {
                "violated"
            } else {
                "undecided"
            };
            json!({ "expect": one.what, "verdict": verdict, "seeds": seeds })
        });
        let Tally {
            passed,
            failed,
            undecided,
        } = point.tally();
        json!({
            "variant": point.variant(),
            "params": Map::from_iter(axes),
            "runs": point.rows.len(),
            "passed": passed,
            "failed": failed,
            "undecided": undecided,
            "not_held": unmet.collect::<Vec<_>>(),
            "means": Map::from_iter(means),
        })
    };
    points(rows).iter().map(of_point).collect()
}

/// Statistics over the runs of each point, a line for each metric: `points.csv`.
fn summary(rows: &[Row], columns: &[&str]) -> String {
    let (params, metrics) = sections(columns);
    let first = ["point", "variant", "protocol"];
    let last = [
        "passed",
        "failed",
        "undecided",
        "metric",
        "runs",
        "mean",
        "low",
        "high",
        "deviation",
        "min",
        "p50",
        "p90",
        "p99",
        "max",
        "theory",
    ];
    let head = first.iter().chain(&params).chain(&last);
    let mut table = csv(head);
    for point in points(rows) {
        let named = first.iter().chain(&params);
        let tally = point.tally();
        let counts = [tally.passed, tally.failed, tally.undecided];
        let here: Vec<String> = named
            .map(|name| point.rows[0].get(name).unwrap_or_default())
            .chain(counts.map(|count| count.to_string()))
            .collect();
        for (metric, samples) in metrics.iter().zip(point.columns(&metrics)) {
            let Some(line) = figures(&point, metric, samples) else {
                continue;
            };
            table.push_str(&csv(here.iter().cloned().chain(line)));
        }
    }
    table
}

/// One line of `points.csv` from the metric on; `None` if no run has a number.
fn figures(point: &Point<'_>, metric: &str, mut samples: Vec<f64>) -> Option<Vec<String>> {
    let mean = Mean::of(&samples)?;
    // Once, not for each percentile.
    samples.sort_by(f64::total_cmp);
    let (low, high) = mean.interval.unzip();
    let ranks = [0, 500, 900, 990, 1000].map(|thousandths| percentile(&samples, thousandths));
    let theory = point.rows[0].number(&format!("{THEORY}{metric}"));
    let figures = [Some(mean.value), low, high, mean.deviation];
    let figures = figures.into_iter().chain(ranks).chain([theory]);
    let mut line = vec![metric.to_owned(), samples.len().to_string()];
    line.extend(figures.map(|figure| figure.map_or(String::new(), decimal)));
    Some(line)
}

/// A line of CSV (RFC 4180).
fn csv(cells: impl Iterator<Item = impl AsRef<str>>) -> String {
    let mut line = String::with_capacity(256);
    for cell in cells {
        let cell = cell.as_ref();
        match cell.contains([',', '"', '\n', '\r']) {
            true => line.extend(["\"", &cell.replace('"', "\"\""), "\""]),
            false => line.push_str(cell),
        }
        line.push(',');
    }
    line.pop();
    line.push('\n');
    line
}

fn put(path: &Path, text: &str) -> io::Result<()> {
    folder::put(path, text.as_bytes())
}
