//! Reads and plots the results of sweeps. `sweep.json` holds the configuration, and `runs.csv` has
//! one row per run.
//!
//! **Invariant:** a plotted value combines only runs that differ in nothing but their seed. Every
//! other difference between runs becomes a position, a series or a panel.
//!
//! ```no_run
//! use viz::results::{ChartSpec, Results, charts};
//! let results = Results::read("runs/eager/sweep-77c0aa".as_ref())?;
//! let panels = charts(&[results], &ChartSpec::default())?;
//! # Ok::<(), viz::results::ResultsError>(())
//! ```

mod aggregate;
mod charts;
mod columns;
mod curves;
mod error;
mod layout;
mod marks;
mod notes;
mod point;
mod sweep_info;

pub use charts::{ChartKind, ChartSpec, Comparison, charts, comparisons};
pub use columns::PASSED;
pub use error::ResultsError;
pub use point::SampledPoint;
pub use sweep_info::{Column, NumericValues, Parameter, SeriesCosts, SweepInfo, Theory};

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;

use csv::StringRecord;

use layout::Case;

/// The configuration and results of a sweep.
#[derive(Clone, Debug, PartialEq)]
pub struct Results {
    /// The contents of `sweep.json`.
    pub info: SweepInfo,
    columns: Vec<String>,
    rows: Vec<StringRecord>,
}

impl Results {
    /// Reads the results from a directory.
    ///
    /// # Errors
    /// Fails if a file is missing or malformed.
    pub fn read(dir: &Path) -> Result<Results, ResultsError> {
        let [sweep, runs] = Results::read_files(dir)?;
        Results::parse(&sweep, &runs)
    }

    /// Returns the contents of `sweep.json` and `runs.csv`.
    ///
    /// # Errors
    /// Fails if a file is missing or unreadable.
    pub fn read_files(dir: &Path) -> Result<[String; 2], ResultsError> {
        let text = |name: &str| {
            let path = dir.join(name);
            input::read_file(&path, u64::MAX - 1).map_err(|error| match error.kind() {
                ErrorKind::NotFound => ResultsError::NoSweep(dir.to_owned()),
                _ => ResultsError::File { path, reason: error.to_string() },
            })
        };
        Ok([text("sweep.json")?, text("runs.csv")?])
    }

    /// Parses the contents of `sweep.json` and `runs.csv`.
    ///
    /// # Errors
    /// Fails if either is malformed.
    pub fn parse(sweep: &str, runs: &str) -> Result<Results, ResultsError> {
        let info = SweepInfo::parse(sweep)?;
        let mut reader = csv::Reader::from_reader(runs.as_bytes());
        let csv_error = |error: csv::Error| ResultsError::InvalidCsv(error.to_string());
        let headers = reader.headers().map_err(csv_error)?;
        let mut columns = Vec::from_iter(headers.iter().map(str::to_owned));
        let unescape =
            |row: StringRecord| StringRecord::from_iter(row.iter().map(kernel::text::from_cell));
        let rows = reader.records().map(|row| row.map(unescape));
        let mut rows: Vec<_> = rows.collect::<Result<_, _>>().map_err(csv_error)?;
        // Add a 0/1 column whose mean is the pass rate, as in the sweep summary table.
        if let Some(verdict) = columns.iter().position(|column| column == "verdict") {
            columns.push(PASSED.to_owned());
            for row in &mut rows {
                row.push_field(if &row[verdict] == "pass" { "1" } else { "0" });
            }
        }
        Ok(Results { info, columns, rows })
    }

    /// Returns whether any run has a nonzero value in the column with this header.
    #[must_use]
    pub fn has_nonzero(&self, column: &str) -> bool {
        let values = self.cases().flat_map(|case| case.numbers(column));
        values.into_iter().any(|value| value != 0.0)
    }

    /// Returns the IDs of the runs.
    #[must_use]
    pub fn run_ids(&self) -> BTreeSet<&str> {
        self.cases().flat_map(|case| case.cells("run")).collect()
    }

    /// Returns the groups of runs that differ only in their seed. The rows of such a group are
    /// consecutive.
    fn cases(&self) -> impl Iterator<Item = Case<'_>> {
        let key = ["point", "variant"].map(|name| self.position(name));
        let is_same_case = move |a: &StringRecord, b: &StringRecord| {
            key.iter().flatten().all(|column| a[*column] == b[*column])
        };
        let groups = self.rows.chunk_by(is_same_case);
        groups.map(|rows| Case { sweep: self, rows })
    }

    fn position(&self, column: &str) -> Option<usize> {
        self.columns.iter().position(|name| name == column)
    }
}
