//! Errors from reading and plotting sweep results.

use std::error::Error;
use std::fmt;
use std::path::PathBuf;

/// An error from reading or plotting sweep results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResultsError {
    /// A file cannot be read.
    File {
        /// The path of the file.
        path: PathBuf,
        /// The I/O error message.
        reason: String,
    },
    /// `sweep.json` is malformed.
    InvalidSweepJson(String),
    /// The directory has an unsupported format version.
    UnsupportedFormat(u64),
    /// `runs.csv` is malformed.
    InvalidCsv(String),
    /// There is no such column.
    NoColumn {
        /// The requested column name.
        requested: String,
        /// The most similar column name.
        nearest: Option<String>,
        /// All available columns.
        columns: Vec<String>,
    },
    /// A cell contains text where a number is required.
    NotANumber {
        /// The cell's column.
        column: String,
        /// The line number in `runs.csv`.
        line: usize,
        /// The cell's contents.
        text: String,
    },
    /// The directory contains no completed sweep.
    NoSweep(PathBuf),
    /// A CDF or heat map was requested for more than one sweep.
    MultipleSweeps,
    /// No run has values in both columns.
    NoData {
        /// The column of the horizontal axis.
        x: String,
        /// The column of the vertical axis.
        y: String,
    },
}

impl ResultsError {
    pub(super) fn no_column(requested: &str, columns: &[String]) -> ResultsError {
        let distance = |column: &&String| strsim::damerau_levenshtein(requested, column);
        // Fall back to a prefix match, such as `latency` for `latency_ns_p99`.
        let has_prefix = |column: &&String| !requested.is_empty() && column.starts_with(requested);
        let closest = columns
            .iter()
            .filter(|column| distance(column) <= 2)
            .min_by_key(distance);
        let nearest = closest.or_else(|| columns.iter().find(has_prefix)).cloned();
        ResultsError::NoColumn {
            requested: requested.to_owned(),
            nearest,
            columns: columns.to_vec(),
        }
    }
}

impl fmt::Display for ResultsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ResultsError::File { path, reason } => write!(f, "{}: {reason}", path.display()),
            ResultsError::InvalidSweepJson(reason) => write!(f, "sweep.json: {reason}"),
            ResultsError::UnsupportedFormat(found) => {
                write!(f, "unsupported results format {found} (expected format 1)")
            }
            ResultsError::InvalidCsv(reason) => write!(f, "runs.csv: {reason}"),
            ResultsError::NoColumn {
                requested,
                nearest,
                columns,
            } => {
                write!(f, "the results have no column `{requested}`")?;
                if let Some(nearest) = nearest {
                    write!(f, " (did you mean `{nearest}`?)")?;
                }
                write!(f, "; available columns: {}", columns.join(", "))
            }
            ResultsError::NotANumber { column, line, text } => {
                write!(
                    f,
                    "runs.csv:{line}: `{column}` is `{text}`, but an axis requires numbers"
                )
            }
            ResultsError::NoSweep(directory) => write!(
                f,
                "{}: no completed sweep found (create one with `stormglass sweep`, or plot a single run with \
                    `--spread` or `--latency`)",
                directory.display()
            ),
            ResultsError::MultipleSweeps => {
                f.write_str("a distribution or heat map requires exactly one sweep")
            }
            ResultsError::NoData { x, y } => {
                write!(
                    f,
                    "nothing to plot: no run has both `{x}` and `{y}` (record more metrics with `stormglass sweep --measure`)"
                )
            }
        }
    }
}

impl Error for ResultsError {}
