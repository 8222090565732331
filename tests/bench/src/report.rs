//! Renders the results as tables, JSON and a chart.

use std::fmt::Write as _;

use serde::Serialize;
use viz::{Axis, Chart, HeatMap, Theme};

use crate::measure::Sample;
use crate::subject::Subject;
use crate::workload::{Load, Workload};

/// All samples of one subject on one workload, in round order.
#[derive(Serialize)]
pub struct Cell {
    pub workload: &'static str,
    #[serde(skip)]
    description: &'static str,
    pub load: Load,
    pub subject: Subject,
    pub samples: Vec<Sample>,
}

#[derive(Default)]
pub struct Results {
    cells: Vec<Cell>,
}

impl Cell {
    /// Returns the CPU nanoseconds per delivery for each round.
    pub fn ns(&self) -> Vec<f64> {
        let ns = |sample: &Sample| sample.run_ns as f64 / sample.deliveries.max(1) as f64;
        self.samples.iter().map(ns).collect()
    }

    /// Returns the median CPU time in seconds, excluding setup.
    pub fn seconds(&self) -> f64 {
        median(self.samples.iter().map(|s| s.run_ns as f64 / 1e9).collect())
    }

    pub fn peak(&self) -> f64 {
        median(self.samples.iter().map(|s| s.bytes_peak as f64).collect())
    }

    /// Returns the resident bytes per node after setup, or `None` if there are too few nodes for a
    /// reliable value.
    pub fn bytes_per_node(&self) -> Option<f64> {
        let nodes = f64::from(self.load.nodes());
        let growth = |s: &Sample| s.bytes_ready.saturating_sub(s.bytes_start) as f64 / nodes;
        (nodes >= 1e5).then(|| median(self.samples.iter().map(growth).collect()))
    }

    /// Returns the memory per in-flight message in bytes: the growth after setup, divided by
    /// `pending_max`. Returns `None` if there are too few messages for a reliable value.
    pub fn bytes_in_flight(&self, pending_max: u64) -> Option<f64> {
        let growth =
            |s: &Sample| s.bytes_peak.saturating_sub(s.bytes_ready) as f64 / pending_max as f64;
        (pending_max >= 50_000).then(|| median(self.samples.iter().map(growth).collect()))
    }

    /// Adds a sample. Panics if its fingerprint or delivery count differs from the first sample's.
    fn push(&mut self, sample: Sample) {
        let first = &self.samples[0];
        assert_eq!(
            (sample.fingerprint, sample.deliveries),
            (first.fingerprint, first.deliveries),
            "{} on {} is not deterministic",
            self.subject.name(),
            self.workload
        );
        self.samples.push(sample);
    }
}

impl Results {
    pub fn add(&mut self, workload: &Workload, load: Load, subject: Subject, sample: Sample) {
        let matches = |cell: &&mut Cell| cell.workload == workload.name && cell.subject == subject;
        match self.cells.iter_mut().find(matches) {
            Some(cell) => cell.push(sample),
            None => self.cells.push(Cell {
                workload: workload.name,
                description: workload.description,
                load,
                subject,
                samples: vec![sample],
            }),
        }
    }

    pub fn cell(&self, workload: &str, subject: Subject) -> Option<&Cell> {
        let matches = |cell: &&Cell| cell.workload == workload && cell.subject == subject;
        self.cells.iter().find(matches)
    }

    /// Returns the results of the faster baseline loop.
    pub fn bare(&self, workload: &str) -> Option<&Cell> {
        let bare = Subject::BARE.iter().filter_map(|bare| self.cell(workload, *bare));
        bare.min_by(|a, b| median(a.ns()).total_cmp(&median(b.ns())))
    }

    /// Returns the peak number of messages in flight. If the subject of `cell` does not report this
    /// number, returns the largest one that another subject reported for the same workload.
    pub fn pending_max(&self, cell: &Cell) -> u64 {
        let of = |cell: &Cell| cell.samples.iter().map(|s| s.pending_max).max();
        let own = of(cell).filter(|own| *own > 0);
        let others = self.cells.iter().filter(|c| c.workload == cell.workload);
        own.or_else(|| others.filter_map(of).max()).unwrap_or(0)
    }

    pub fn tables(&self) -> String {
        let mut text = String::new();
        let mut last = "";
        for cell in &self.cells {
            if cell.workload == last {
                continue;
            }
            last = cell.workload;
            let _ = write!(
                text,
                "\n\
                 {}: {}\n\n\
                 | {:<11} | deliveries | CPU ns/delivery | min | x bare | peak MiB | B/node | B/in \
                 flight |  setup s |\n\
                 |-------------|-----------:|----------------:|----:|-------:|---------:|-------:|------------:|---------:|\n",
                cell.workload, cell.description, "subject"
            );
            let bare = self.bare(cell.workload);
            let mut rates = Vec::new();
            let same = self.cells.iter().filter(|c| c.workload == last);
            for cell in same {
                self.row(&mut text, cell, bare);
                if let Load::Log { commands, .. } = cell.load {
                    let per_second = f64::from(commands) / cell.seconds();
                    rates.push(format!("{} {per_second:.0}", cell.subject.name()));
                }
            }
            if !rates.is_empty() {
                let _ = writeln!(text, "\nCommands per CPU second: {}", rates.join(", "));
            }
        }
        text
    }

    fn row(&self, text: &mut String, cell: &Cell, bare: Option<&Cell>) {
        let ns = cell.ns();
        let min = ns.iter().copied().fold(f64::INFINITY, f64::min);
        let times = bare.map_or("–".into(), |bare| format!("{:.2}", ratio(cell, bare)));
        let or_dash = |bytes: Option<f64>| bytes.map_or("–".into(), |b| format!("{b:.0}"));
        let setup = median(cell.samples.iter().map(|s| s.setup_ns as f64 / 1e9).collect());
        let _ = writeln!(
            text,
            "| {:<11} | {:>10} | {:>15.1} | {:>3.0} | {:>6} | {:>8.1} | {:>6} | {:>11} | {:>8.2} |",
            cell.subject.name(),
            cell.samples[0].deliveries,
            median(ns),
            min,
            times,
            cell.peak() / MIB,
            or_dash(cell.bytes_per_node()),
            or_dash(cell.bytes_in_flight(self.pending_max(cell))),
            setup
        );
    }

    pub fn json(&self) -> serde_json::Result<String> {
        serde_json::to_string_pretty(&self.cells)
    }

    /// Renders a heat map of the medians, with one row per workload and one column per subject.
    pub fn svg(&self) -> String {
        let workloads: Vec<&Cell> =
            self.cells.chunk_by(|a, b| a.workload == b.workload).map(|it| &it[0]).rev().collect();
        let is_measured = |subject: &&Subject| self.cells.iter().any(|it| it.subject == **subject);
        let subjects: Vec<&Subject> = Subject::ALL.iter().filter(is_measured).collect();
        let row = |first: &&Cell| {
            let cells = subjects.iter().map(|subject| self.cell(first.workload, **subject));
            cells.map(|cell| Some(median(cell?.ns()).round())).collect()
        };
        let heat_map = HeatMap {
            marked: Vec::new(),
            columns: subjects.iter().map(|it| it.name().to_owned()).collect(),
            rows: workloads
                .iter()
                .map(|it| format!("{}: {}", it.workload, it.description))
                .collect(),
            values: workloads.iter().map(row).collect(),
            value: Axis::log("nanoseconds"),
        };
        let x = Axis::linear("simulator");
        let y = Axis::linear("workload");
        let mut chart = Chart::from_heat_map("CPU time per delivered message", x, y, heat_map);
        chart.subtitle = "Median of interleaved runs, in nanoseconds. Lower is better.".into();
        chart.notes = vec![
            "A dash marks a workload that is too large for a simulator, or is not implemented for \
             it."
            .into(),
        ];
        chart.size = (1120, 520);
        chart.svg(Theme::Light)
    }
}

pub const MIB: f64 = 1_048_576.0;

/// Returns the median, over all rounds, of the time of `cell` divided by the time of `other`.
pub fn ratio(cell: &Cell, other: &Cell) -> f64 {
    let pairs = cell.ns().into_iter().zip(other.ns());
    median(pairs.map(|(one, other)| one / other).collect())
}

/// Returns the median. For an even count, returns the lower median, so that the result is a
/// measured value.
pub fn median(mut numbers: Vec<f64>) -> f64 {
    numbers.sort_by(f64::total_cmp);
    numbers.get(numbers.len().saturating_sub(1) / 2).copied().unwrap_or(f64::NAN)
}
