//! Reads the results directory of a sweep. `sweep.json` holds the configuration, and `runs.csv` has one row per run.
//!
//! ```no_run
//! use viz::results::{ChartSpec, Results};
//! let results = Results::read("runs/eager/sweep-77c0aa".as_ref())?;
//! let spec = ChartSpec { by: Some("variant"), fit: true, ..ChartSpec::new("n", "messages").log() };
//! let chart = results.chart(&spec)?;
//! # Ok::<(), viz::results::ResultsError>(())
//! ```

mod chart_spec;
mod curves;
mod error;
mod sweep_info;

pub use chart_spec::{ChartSpec, compare, sweep_labels};
pub use error::ResultsError;
pub use sweep_info::{NumericValues, Parameter, SweepInfo, Theory};

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

/// The configuration and results of a sweep.
#[derive(Clone, Debug, PartialEq)]
pub struct Results {
    /// The contents of `sweep.json`.
    pub info: SweepInfo,
    columns: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl Results {
    /// Reads the results from a directory.
    ///
    /// # Errors
    /// Fails if a file is missing or malformed.
    pub fn read(dir: &Path) -> Result<Results, ResultsError> {
        let text = |name: &str| {
            let path = dir.join(name);
            fs::read_to_string(&path).map_err(|error| match error.kind() {
                ErrorKind::NotFound => ResultsError::NoSweep(dir.to_owned()),
                _ => ResultsError::File {
                    path,
                    reason: error.to_string(),
                },
            })
        };
        Results::parse(&text("sweep.json")?, &text("runs.csv")?)
    }

    /// Parses the contents of `sweep.json` and `runs.csv`.
    ///
    /// # Errors
    /// Fails if either is malformed.
    pub fn parse(sweep: &str, runs: &str) -> Result<Results, ResultsError> {
        let info = SweepInfo::parse(sweep)?;
        let mut reader = csv::Reader::from_reader(runs.as_bytes());
        let csv_error = |error: csv::Error| ResultsError::InvalidCsv(error.to_string());
        let to_strings = |record: &csv::StringRecord| record.iter().map(str::to_owned).collect();
        let mut columns: Vec<String> = to_strings(reader.headers().map_err(csv_error)?);
        let mut rows: Vec<Vec<String>> = Vec::new();
        for record in reader.records() {
            rows.push(to_strings(&record.map_err(csv_error)?));
        }
        // Add a 0/1 column whose mean is the pass rate, as in the sweep summary table.
        if let Some(verdict) = columns.iter().position(|column| column == "verdict") {
            columns.push("passed".to_owned());
            for row in &mut rows {
                let passed = u8::from(row[verdict] == "pass");
                row.push(passed.to_string());
            }
        }
        Ok(Results {
            info,
            columns,
            rows,
        })
    }

    /// Returns the column names in file order.
    #[must_use]
    pub fn columns(&self) -> &[String] {
        &self.columns
    }

    /// Returns the number of runs.
    #[must_use]
    pub fn run_count(&self) -> usize {
        self.rows.len()
    }

    /// Returns the index of a column, or an error that lists the available columns.
    fn column(&self, name: &str) -> Result<usize, ResultsError> {
        let found = self.columns.iter().position(|column| column == name);
        found.ok_or_else(|| ResultsError::no_column(name, &self.columns))
    }

    /// Returns the number in a cell, or `None` if the cell is empty.
    fn number(&self, row: usize, column: usize) -> Result<Option<f64>, ResultsError> {
        let text = self.rows[row][column].trim();
        if text.is_empty() {
            return Ok(None);
        }
        let number = text.parse::<f64>().ok().filter(|number| number.is_finite());
        let number = number.or_else(|| self.info.numeric_value(&self.columns[column], text));
        number.map(Some).ok_or_else(|| ResultsError::NotANumber {
            column: self.columns[column].clone(),
            // The header is line 1.
            line: row + 2,
            text: text.to_owned(),
        })
    }
}
