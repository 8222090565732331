//! `stormglass plot --over-time`: plots metrics against virtual time, with the faults shaded.
//!
//! The run is re-executed and sampled, so the metrics need not be chosen in advance.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use engine::trace::{FaultNumber, TraceEvent, TraceEventKind, TraceSink};
use format::{Scenario, TraceLevel as Level, Trust};
use frontend::error::Error;
use frontend::plan::require_program;
use kernel::id::NodeId;
use kernel::property::MetricUnit;
use kernel::summary::pluralize;
use kernel::time::SimTime;
use playground::time_series::{parse_metrics, sample_points};
use registry::Registry;
use registry::metrics::{MetricValue, split_label};
use run::storage::run_directory;
use run::{RunOptions, fault_names};
use viz::{Axis, Chart, Point, Series, Shade, Shape, Unit};

use crate::saved::directory::load_scenario;
use crate::saved::report::check_reproduced;
use crate::saved::results::output_dir;

/// File name of the table in a run directory.
const CSV_FILE: &str = "over-time.csv";

/// Builds the chart, and writes a table of the values into each run directory.
pub fn build_chart(
    registry: &Registry,
    received: Trust,
    root: &Path,
    runs: &[String],
    requested: &[String],
) -> Result<Chart, Error> {
    let mut values = Vec::new();
    let mut shades = Vec::new();
    let mut notes = Vec::new();
    let mut warnings = Vec::new();
    let mut axis: Option<(String, Unit)> = None;
    let mut names = Vec::new();
    for run in runs {
        let (_, path) =
            run_directory::read(root, run, run_directory::RESOLVED).map_err(Error::read)?;
        let (_, mut scenario) = load_scenario(registry, received, &path)?;
        require_program(&scenario)?;
        let expressions = parse_metrics(&scenario, requested).map_err(Error::usage)?;
        scenario.measure.clone_from(&expressions);
        names.push(format!("{}, seed {}", scenario.name, scenario.seed));
        let options = RunOptions { time_series: true, ..RunOptions::default() };
        // Faults are shaded only for a single run, because the faults of several runs would
        // overlap.
        let is_single_run = runs.len() == 1;
        let mut events = FaultEvents::default();
        let outcome = if is_single_run {
            scenario.trace = Level::Full;
            run::evaluate_into(&scenario, options, &mut events)
        } else {
            scenario.trace = Level::Off;
            run::evaluate(&scenario, options)
        };
        check_reproduced(root, run, &outcome)?;
        let mut columns = Vec::new();
        for expression in &expressions {
            let text = expression.to_string();
            let (points, unit) = sample_points(&outcome.time_series, expression);
            let omitted = outcome.metrics.omitted_operations(expression.metric.name);
            if omitted > 0 {
                let operations = pluralize(omitted, "failed or unfinished operation");
                warnings.push(format!(
                    "{}: {} omits {operations}.",
                    scenario.name,
                    text.replace('_', " ")
                ));
            }
            let (label, known) = axis.get_or_insert_with(|| (text.replace('_', " "), unit.clone()));
            if *known != unit {
                let error =
                    format!("{label} and {text} have different units; plot them separately");
                return Err(Error::usage(error));
            }
            let name = match (runs.len(), requested.len()) {
                (1, 1) => String::new(),
                (1, _) => text.clone(),
                (_, 1) => scenario.name.clone(),
                _ => format!("{}, {text}", scenario.name),
            };
            let column = match expression.metric.unit {
                MetricUnit::Time => format!("{text}_ns"),
                _ => text.clone(),
            };
            columns.push((column, points.clone()));
            values.push(Series::new(&name, Shape::Curve, points));
        }
        // Ignore write errors, because the chart does not depend on the CSV file.
        let _ = output_dir(root, run, path.parent().unwrap_or(root))
            .join(CSV_FILE)
            .write(to_csv(&columns));
        if is_single_run {
            (shades, notes) = fault_intervals(&scenario, &events, outcome.metrics.virtual_time_ns);
        }
    }
    let (label, unit) = axis.unwrap_or_default();
    // Metrics that differ only in their labels share a name.
    let mut bases = requested.iter().map(|text| split_label(text).0);
    let label = match bases.next() {
        Some(base) if requested.len() > 1 && bases.all(|it| it == base) => base.replace('_', " "),
        _ => label,
    };
    let time = Axis::linear("virtual time").with_unit(Unit::Nanoseconds);
    let title = format!("{label} over time");
    let is_ratio = unit == Unit::Fraction;
    let mut y_axis = Axis::linear(&label).with_unit(unit);
    if is_ratio {
        y_axis = y_axis.with_range(0.0, 1.0);
    }
    Ok(Chart {
        shades,
        warnings,
        notes,
        subtitle: names.join("; "),
        ..Chart::from_series(&title, time, y_axis, values)
    })
}

/// Formats one row per point, with times in milliseconds.
fn to_csv(columns: &[(String, Vec<Point>)]) -> String {
    let mut rows: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    for (index, (_, points)) in columns.iter().enumerate() {
        for point in points.iter().filter(|point| point.y.is_finite()) {
            let row = rows.entry(point.x.to_bits()).or_default();
            row.resize(index, String::new());
            row.push(point.y.to_string());
        }
    }
    let names = columns.iter().map(|(name, _)| name.clone());
    let to_row = |(time, mut row): (u64, Vec<String>)| {
        row.resize(columns.len(), String::new());
        row.insert(0, (f64::from_bits(time) / 1e6).to_string());
        row
    };
    let header = ["time_ms".to_owned()].into_iter().chain(names).collect();
    viz::Table { header, rows: rows.into_iter().map(to_row).collect() }.csv()
}

/// A trace sink that keeps only the start and end events of faults.
#[derive(Default)]
struct FaultEvents(Vec<(SimTime, NodeId, TraceEventKind)>);

impl TraceSink for FaultEvents {
    fn write_chunk(&mut self, chunk: &[TraceEvent], _: &[String]) -> ControlFlow<()> {
        let events = chunk.iter().filter(|event| {
            matches!(
                event.kind,
                TraceEventKind::Fault(_)
                    | TraceEventKind::Crash(_)
                    | TraceEventKind::FaultEnd(_)
                    | TraceEventKind::Recover(_)
            )
        });
        self.0.extend(events.map(|event| (event.at, event.node, event.kind)));
        ControlFlow::Continue(())
    }

    fn finish(&mut self, _: u64) {}
}

/// Returns a shaded region for each interval in which a fault was active, and a note that names
/// each such fault. Omits faults that were active for the whole run.
fn fault_intervals(
    scenario: &Scenario,
    events: &FaultEvents,
    end: u64,
) -> (Vec<Shade>, Vec<String>) {
    let mut intervals: BTreeMap<FaultNumber, Vec<(u64, u64)>> = BTreeMap::new();
    let mut crashed_by = BTreeMap::new();
    for (time_ns, node, kind) in &events.0 {
        let time_ns = time_ns.as_nanos();
        if let TraceEventKind::Crash(fault) = *kind {
            crashed_by.insert(*node, fault);
        }
        match *kind {
            TraceEventKind::Fault(fault) | TraceEventKind::Crash(fault) => {
                let intervals = intervals.entry(fault).or_default();
                if intervals.last().is_none_or(|(_, until)| *until < time_ns) {
                    intervals.push((time_ns, end));
                }
            }
            TraceEventKind::FaultEnd(fault) | TraceEventKind::Recover(fault) => {
                // If crashes overlap, the restart names the last one, but the first one is shaded.
                let fault = match kind {
                    TraceEventKind::Recover(_) => crashed_by.remove(node).unwrap_or(fault),
                    _ => fault,
                };
                if let Some((_, until)) = intervals.entry(fault).or_default().last_mut() {
                    *until = time_ns;
                }
            }
            _ => (),
        }
    }
    let names = fault_names(scenario);
    let mut shades = Vec::new();
    let mut notes = Vec::new();
    for (fault, intervals) in intervals {
        let partial: Vec<_> =
            intervals.into_iter().filter(|interval| *interval != (0, end)).collect();
        let name = names.get(fault.index());
        if let (Some(name), false) = (name, partial.is_empty()) {
            let prefix = if notes.is_empty() { "Shaded: " } else { "" };
            notes.push(format!("{prefix}{name}."));
        }
        shades.extend(partial.into_iter().map(|(from, to)| Shade {
            from: MetricValue::Integer(from).to_f64(),
            to: MetricValue::Integer(to).to_f64(),
        }));
    }
    (shades, notes)
}
