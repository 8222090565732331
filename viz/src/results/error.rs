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
    /// `runs.csv` is malformed.
    #[error("runs.csv: {0}")]
    InvalidCsv(String),
    /// A name is not that of a parameter or a metric, or is not valid in its role.
    #[error(
        "the results have no `{requested}`{}; expected one of {}",
        .nearest.as_ref().map_or(String::new(), |name| format!(" (did you mean `{name}`?)")),
        .known.join(", ")
    )]
    UnknownName {
        /// The requested name.
        requested: String,
        /// The most similar valid name.
        nearest: Option<String>,
        /// All valid names.
        known: Vec<String>,
    },
    /// A metric was measured, but no run has a value for it.
    #[error("no run of {scenario} had anything to measure for `{metric}`")]
    NoValue {
        /// The name of the scenario.
        scenario: String,
        /// The metric.
        metric: String,
    },
    /// A metric was not measured.
    #[error(
        "no run of {scenario} has a value for `{metric}`; repeat the sweep with `--measure \
         '{metric}'`"
    )]
    NotMeasured {
        /// The name of the scenario.
        scenario: String,
        /// The name of the metric.
        metric: String,
    },
    /// The parameter on an axis has a value that is not a number.
    #[error(
        "`{parameter}` is `{value}`, but an axis requires numbers; select another parameter with \
         `-x`"
    )]
    NotANumber {
        /// The name of the parameter.
        parameter: String,
        /// The value.
        value: String,
    },
    /// The directory contains no completed sweep.
    #[error(
        "{}: no completed sweep found (create one with `stormglass sweep`, or plot a single run \
         with `--spread` or `--latency`)",
        .0.display()
    )]
    NoSweep(PathBuf),
    /// A statistic over seeds has one value per point.
    #[error(
        "`{0}` combines the seeds, so it has no distribution over them; omit its outer statistic"
    )]
    NoDistribution(String),
    /// There is no sweep to plot.
    #[error("nothing to plot")]
    NoRuns,
    /// The values of these parameters would need too many panels.
    #[error(
        "too many panels, one for each value of {0}; repeat the sweep with a parameter fixed by \
         `-p`"
    )]
    TooManyPanels(String),
}

impl ResultsError {
    pub(super) fn unknown<'a>(
        requested: &str,
        names: impl Iterator<Item = &'a str>,
    ) -> ResultsError {
        let mut known: Vec<String> = Vec::new();
        for name in names {
            if !known.iter().any(|it| it == name) {
                known.push(name.to_owned());
            }
        }
        let distance = |name: &&String| strsim::damerau_levenshtein(requested, name);
        let closest =
            known.iter().filter(|name| distance(name) <= requested.len() / 3).min_by_key(distance);
        // Fall back to a part of a name, such as `latency` for `call_latency`.
        let contains = |name: &&String| !requested.is_empty() && name.contains(requested);
        ResultsError::UnknownName {
            requested: requested.to_owned(),
            nearest: closest.or_else(|| known.iter().find(contains)).cloned(),
            known,
        }
    }
}
