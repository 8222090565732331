//! Errors from reading and plotting sweep results.

use std::path::PathBuf;

/// An error from reading or plotting sweep results.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ResultsError {
    /// A file cannot be read.
    #[error("{}: {reason}", .path.display())]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The I/O error message.
        reason: String,
    },
    /// `sweep.json` is malformed.
    #[error("sweep.json: {0}")]
    InvalidSweepJson(String),
    /// The directory has an unsupported format version.
    #[error("unsupported results format {0} (expected format 1)")]
    UnsupportedFormat(u64),
    /// `runs.csv` is malformed.
    #[error("runs.csv: {0}")]
    InvalidCsv(String),
    /// There is no such column.
    #[error(
        "the results have no column `{requested}`{}; available columns: {}",
        .nearest.as_ref().map_or(String::new(), |name| format!(" (did you mean `{name}`?)")),
        .columns.join(", ")
    )]
    NoColumn {
        /// The requested column name.
        requested: String,
        /// The most similar column name.
        nearest: Option<String>,
        /// All available columns.
        columns: Vec<String>,
    },
    /// A cell contains text where a number is required.
    #[error("runs.csv:{line}: `{column}` is `{text}`, but an axis requires numbers")]
    NotANumber {
        /// The cell's column.
        column: String,
        /// The line number in `runs.csv`.
        line: usize,
        /// The cell's contents.
        text: String,
    },
    /// The directory contains no completed sweep.
    #[error(
        "{}: no completed sweep found (create one with `stormglass sweep`, or plot a single run with \
            `--spread` or `--latency`)",
        .0.display()
    )]
    NoSweep(PathBuf),
    /// A CDF or heat map was requested for more than one sweep.
    #[error("a distribution or heat map requires exactly one sweep")]
    MultipleSweeps,
    /// No run has values in both columns.
    #[error(
        "nothing to plot: no run has both `{x}` and `{y}` (record more metrics with `stormglass sweep --measure`)"
    )]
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
