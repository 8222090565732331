//! The options that select the chart of a sweep. `sweep` and `view` take only the metric.

use std::convert::Infallible;

use clap::Args;
use format::{AggregateSyntax, MetricSyntax};
use frontend::error::Error;
use viz::results::{ChartKind, ChartSpec, PASSED, Results, charts};
use viz::{Chart, Scale};

use crate::errors::results_error;

/// Options for the chart of a sweep.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct ChartArgs {
    /// Parameter or metric on the x-axis [default: `n`, or the first parameter that varies]
    #[arg(short, value_name = "NAME", value_parser = parse_quantity)]
    pub x: Option<String>,
    /// Metric on the y-axis, or a statistic of it over the seeds, such as
    /// `p99(max(delivery_latency))`. Repeat it for several charts. [default: the protocol's cost]
    #[arg(short, value_name = "METRIC", value_parser = parse_metric)]
    pub y: Vec<String>,
    /// Draw one series per value of this parameter or of `variant`, and one panel per value of the
    /// others
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
    /// Use logarithmic axes [default for an axis whose values span a factor of ten, and for `n` if
    /// the y-axis is logarithmic]
    #[arg(long, group = "scales")]
    pub log: bool,
    /// Use a logarithmic x-axis and a linear y-axis
    #[arg(long, group = "scales")]
    pub log_x: bool,
    /// Use a linear x-axis and a logarithmic y-axis
    #[arg(long, group = "scales")]
    pub log_y: bool,
    /// Use linear axes
    #[arg(long, group = "scales")]
    pub linear: bool,
    /// Plot the cumulative distribution of the metric over seeds
    #[arg(long, conflicts_with_all = ["heat", "x"])]
    pub cdf: bool,
    /// Plot a heat map with this parameter on the y-axis
    #[arg(long, value_name = "NAME", conflicts_with_all = ["by", "log_x"])]
    pub heat: Option<String>,
}

/// Returns the canonical spelling of a metric, which is the label of its column, or of a statistic
/// of it over seeds.
pub fn parse_metric(text: &str) -> Result<String, String> {
    match (MetricSyntax::parse(text), AggregateSyntax::parse(text)) {
        (Ok(metric), _) => Ok(metric.to_string()),
        (Err(_), Some(it)) => Ok(format!("{}({})", it.statistic, it.metric)),
        (Err((_, label)), None) => Err(label),
    }
}

/// Like [`parse_metric`], but also accepts the path of a field.
fn parse_quantity(text: &str) -> Result<String, Infallible> {
    Ok(parse_metric(text).unwrap_or_else(|_| text.to_owned()))
}

impl ChartArgs {
    /// Returns the default options for these metrics.
    pub fn of_metrics(y: &[String]) -> ChartArgs {
        ChartArgs { y: y.to_vec(), ..ChartArgs::default() }
    }

    /// Returns the metrics of a run that the charts show. `is_parameter` decides whether the name
    /// on the x-axis is that of a parameter.
    pub fn metrics(&self, is_parameter: impl Fn(&str) -> bool) -> Vec<&String> {
        let x = self.x.iter().filter(|name| !is_parameter(name));
        x.chain(&self.y).filter(|name| *name != PASSED).collect()
    }

    /// Returns the specification of the chart for each metric.
    pub fn specs(&self) -> Vec<ChartSpec<'_>> {
        let scales = [self.log || self.log_x, self.log || self.log_y];
        let spec = ChartSpec {
            kind: match &self.heat {
                Some(parameter) => ChartKind::HeatMap(parameter),
                None if self.cdf => ChartKind::Cdf,
                None => ChartKind::Means,
            },
            x: self.x.as_deref(),
            y: None,
            by: self.by.as_deref(),
            scales: (self.linear || scales.contains(&true))
                .then(|| scales.map(|is_log| if is_log { Scale::Log } else { Scale::Linear })),
        };
        match self.y.as_slice() {
            [] => vec![spec],
            metrics => metrics.iter().map(|y| ChartSpec { y: Some(y), ..spec }).collect(),
        }
    }

    /// Returns the panels of all charts.
    pub fn charts(&self, sweeps: &[Results]) -> Result<Vec<Chart>, Error> {
        let mut panels = Vec::new();
        for spec in self.specs() {
            panels.extend(charts(sweeps, &spec).map_err(results_error)?);
        }
        Ok(panels)
    }
}
