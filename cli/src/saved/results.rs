//! Reads the results of sweeps and selects their columns for a chart.

use std::path::{Path, PathBuf};

use scenarios::format::MetricKind;
use scenarios::metrics::{canonical_name, split_label};
use scenarios::registry::Registry;
use viz::Chart;
use viz::results::{ChartSpec, Results, ResultsError, compare};

use crate::build_id::build_id;
use crate::error::Error;
use crate::output::console::Console;
use crate::shell::{program_name, shell_quote};

/// Reads sweep results. Results from another build are accepted with a note, so that users can compare the results from
/// before and after a code change.
pub fn read_results(
    out: Console,
    dirs: &[PathBuf],
    runs: &Path,
) -> Result<Vec<Results>, ResultsError> {
    let read_sweep = |dir: &PathBuf| {
        let results = if dir.as_os_str() == "latest" {
            Results::read(&scenarios::storage::run_directory::latest(runs))
        } else {
            Results::read(dir)
        }?;
        if results.info.builds != [build_id(out)] {
            out.note(format_args!(
                "note: {} has results of another build (repeat the `stormglass sweep` command to update them)",
                dir.display()
            ));
        }
        Ok(results)
    };
    dirs.iter().map(read_sweep).collect()
}

/// Returns the column name for a metric, such as `delivery_latency_ns_p99` for `p99(delivery_latency)`. A distribution
/// without a statistic maps to its mean.
pub fn column_name(registry: &Registry, requested: &str) -> String {
    let is_distribution = |name: &str| {
        registry
            .metrics()
            .iter()
            .any(|info| info.kind == MetricKind::Distribution && info.name == split_label(name).0)
    };
    let requested = canonical_name(requested);
    match split_label(&requested) {
        _ if is_distribution(&requested) => format!("{requested}_ns_mean"),
        (statistic, Some(name)) if is_distribution(name) => format!("{name}_ns_{statistic}"),
        ("virtual_time", None) => "virtual_time_ns".to_owned(),
        _ => requested,
    }
}

/// Returns the column for the x-axis: `requested` if it is set, or else the single parameter that all sweeps vary.
/// Falls back to `n`.
pub fn x_column<'a>(results: &'a [Results], requested: Option<&'a str>) -> &'a str {
    let mut axes = results.iter().map(Results::only_axis);
    let first = axes.next().flatten();
    let common_axis = first.filter(|first| axes.all(|other| other == Some(first)));
    requested.or(common_axis).unwrap_or("n")
}

/// Combines the results of several sweeps.
pub fn combined_chart(results: &[Results], spec: &ChartSpec) -> Result<Chart, ResultsError> {
    match results {
        [single] => single.chart(spec),
        multiple => compare(multiple, spec),
    }
}

/// Returns the error for results that cannot be plotted, with a hint if the cause is a common mistake.
pub fn results_error(registry: &Registry, error: ResultsError) -> Error {
    let program = program_name();
    match &error {
        ResultsError::File { path, .. } if path.parent().is_some_and(Path::is_file) => {
            let file = path.parent().unwrap_or(path).display();
            Error::usage(format!(
                "{file} is a file; expected the result directory of `{program} sweep {file}`"
            ))
        }
        ResultsError::File { .. } => Error::io(error),
        ResultsError::NoColumn { requested, .. } => match metric_of_column(registry, requested) {
            Some(metric) => Error::usage(format!(
                "`{metric}` was not measured in this sweep; use `{program} sweep .. --measure {}`",
                shell_quote(metric)
            )),
            None => Error::usage(error),
        },
        _ => Error::usage(error),
    }
}

/// Returns the metric that would produce `column`, so that the error can suggest `--measure`.
fn metric_of_column<'c>(registry: &Registry, column: &'c str) -> Option<&'c str> {
    let name = column.split("_ns_").next()?;
    let mut metrics = registry.metrics().into_iter();
    metrics
        .any(|info| info.name == split_label(name).0)
        .then_some(name)
}
