//! Groups the points of a sweep into series, chooses the cost of each, and finds its growth.

use std::collections::BTreeMap;

use engine::sim::StopReason;
use kernel::property::MetricUnit;
use registry::metrics::{MESSAGES_PER_REQUEST, MESSAGES_PER_SECOND, WORKLOAD_SENDS};
use serde::Serialize;
use serde_json::{Value, json};
use stats::{Agreement, Growth, SeededPoint};

use super::omissions::Omissions;
use super::plan::SweepDescription;
use super::points::SweepPoint;
use super::row::{RunRow, THEORY_PREFIX};

/// The points of one variant that differ only along one axis.
#[derive(Clone, Debug)]
pub struct Series<'p> {
    /// The variant and the values of the other axes, such as `gossip k=2`. May be empty.
    pub name: String,
    /// Never empty.
    pub points: Vec<&'p SweepPoint<'p>>,
}

/// The growth of one metric of a series with the number of nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GrowthSummary {
    /// The name of the series.
    pub series: String,
    /// The label of the metric.
    pub metric: String,
    /// The curve, such as `exactly n(n-1)`.
    pub text: String,
    /// The reason why the curve names no order of growth, if it names none.
    pub doubt: Option<String>,
}

/// Groups the points along the axis that sets the number of nodes, or else the first numeric one.
#[must_use]
pub fn group_by_series<'p>(
    description: &SweepDescription,
    points: &'p [SweepPoint<'p>],
) -> Vec<Series<'p>> {
    let numeric = description.axes.iter().find(|it| it.is_numeric()).map(|it| it.name.as_str());
    group_along(description, points, description.size.as_deref().or(numeric).unwrap_or_default())
}

/// Groups the points along a parameter. An axis that is zipped with it distinguishes no series.
pub(super) fn group_along<'p>(
    description: &SweepDescription,
    points: impl IntoIterator<Item = &'p SweepPoint<'p>, IntoIter: Clone>,
    parameter: &str,
) -> Vec<Series<'p>> {
    let points = points.into_iter();
    let text = |point: &SweepPoint<'_>, name: &str| Some(point.param(name)?.to_string());
    let is_independent = |axis: &&str| {
        let mut values = BTreeMap::new();
        points.clone().any(|it| {
            *values.entry(text(it, parameter)).or_insert_with(|| text(it, axis)) != text(it, axis)
        })
    };
    let others = description.axes.iter().map(|it| it.name.as_str()).filter(is_independent);
    let others = Vec::from_iter(others);
    let mut all: Vec<Series<'p>> = Vec::new();
    let mut indices = BTreeMap::new();
    for point in points.clone() {
        let variant = if description.variants.len() > 1 { point.variant() } else { String::new() };
        let values = others.iter().filter_map(|it| Some(format!(" {it}={}", text(point, it)?)));
        let name = (variant + &String::from_iter(values)).trim().to_owned();
        let index = *indices.entry(name.clone()).or_insert(all.len());
        if index == all.len() {
            all.push(Series { name, points: Vec::new() });
        }
        all[index].points.push(point);
    }
    all
}

impl Series<'_> {
    /// Returns the columns that state the cost of the protocol, starting with the main one.
    ///
    /// A mean of only the runs that have a cost per request would be biased, so one run without it
    /// decides for the whole series.
    #[must_use]
    pub fn costs(&self, description: &SweepDescription) -> &'static [&'static str] {
        let rows = || self.complete_rows();
        let loaded = || rows().filter(|it| it.json("requests") != Some("0"));
        let is_idle = |row: &RunRow| row.stop_reason() == Some(StopReason::Quiescent);
        if rows().next().is_some() && loaded().next().is_none() {
            if rows().all(is_idle) { &["sends"] } else { &[MESSAGES_PER_SECOND] }
        } else if loaded().any(|it| it.json(WORKLOAD_SENDS).is_none()) {
            &[MESSAGES_PER_SECOND]
        } else if self.has_growing_workload(description) {
            &[MESSAGES_PER_REQUEST, WORKLOAD_SENDS]
        } else {
            &[MESSAGES_PER_REQUEST]
        }
    }

    /// Returns the runs that were not cut short.
    fn complete_rows(&self) -> impl Iterator<Item = &RunRow> {
        self.points.iter().flat_map(|it| &it.rows).copied().filter(|it| !it.is_cut_short())
    }

    /// Returns whether larger clusters have more requests, which are separate operations.
    fn has_growing_workload(&self, description: &SweepDescription) -> bool {
        let Some(size) = &description.size else { return false };
        let mut counts = self.samples(size, "requests");
        counts.retain(|(_, runs)| !runs.is_empty());
        counts.sort_by(|a, b| a.0.total_cmp(&b.0));
        let totals = counts.iter().map(|(_, runs)| runs.iter().map(|it| it.1).sum::<f64>());
        let totals = Vec::from_iter(totals);
        // The proposals of one consensus instance are a single operation.
        let is_divided = |row: &RunRow| row.json(WORKLOAD_SENDS) != row.json(MESSAGES_PER_REQUEST);
        totals.is_sorted() && totals.first() < totals.last() && self.complete_rows().any(is_divided)
    }

    /// Returns the values of a column against a numeric parameter, without the runs that were cut
    /// short.
    pub(super) fn samples(&self, parameter: &str, column: &str) -> Vec<SeededPoint> {
        let sample = |point: &&SweepPoint<'_>| {
            let rows = point.rows.iter().filter(|it| !it.is_cut_short());
            let runs = rows.filter_map(|it| it.get("seed").zip(it.number(column)));
            Some((point.param(parameter)?.as_number()?, runs.collect()))
        };
        self.points.iter().filter_map(sample).collect()
    }

    /// Returns the growth of a column, unless it is a fraction or has too few values. The points
    /// that omit work do not count.
    fn growth(&self, description: &SweepDescription, name: &str) -> Option<GrowthSummary> {
        let size = description.size.as_deref()?;
        let column = description.column(name)?;
        let (divisor, unit) = match column.unit {
            MetricUnit::Fraction => return None,
            MetricUnit::Time => (1e6, "ms"),
            _ => (1.0, ""),
        };
        let mut whole = self.clone();
        whole.points.retain(|point| {
            !Omissions::of(point).affect(column) && !point.rows.iter().any(|it| it.is_cut_short())
        });
        let is_open_ended = whole.points.iter().any(|it| Omissions::of(it).is_open_ended(column));
        let mut samples = whole.samples(size, name);
        let theory = whole.confirmed_theory(description, name, &samples);
        samples.iter_mut().flat_map(|it| &mut it.1).for_each(|(_, value)| *value /= divisor);
        let growth =
            if is_open_ended { Growth::approximate(&samples) } else { Growth::of(&samples) }?;
        let (text, doubt) = match (&growth, theory) {
            (_, None) => (growth.format(size, unit), growth.doubt()),
            // Any spelling of a polynomial is the same formula.
            (Growth::Exact(..), Some((formula, Agreement::Exact)))
                if is_polynomial(formula, size) =>
            {
                (growth.format(size, unit) + ", as in theory", None)
            }
            (_, Some((formula, Agreement::Exact))) if !is_open_ended => {
                (format!("exactly {formula}, as in theory"), None)
            }
            (_, Some((formula, _))) => (format!("about {formula}, as in theory"), None),
        };
        Some(GrowthSummary { series: self.name.clone(), metric: column.label.clone(), text, doubt })
    }

    /// Returns the formula of a column's prediction, if the samples of the points confirm it.
    fn confirmed_theory<'d>(
        &self,
        description: &'d SweepDescription,
        name: &str,
        samples: &[SeededPoint],
    ) -> Option<(&'d str, Agreement)> {
        let variant = self.points.first()?.variant();
        let theory =
            description.theory.iter().find(|it| it.variant == variant && it.metric == name)?;
        let column = format!("{THEORY_PREFIX}{name}");
        let predicted: Vec<f64> =
            self.points.iter().map(|it| it.rows[0].number(&column)).collect::<Option<_>>()?;
        let agreement = Agreement::of(samples, &predicted)?;
        (!theory.formula.is_empty()).then_some((&theory.formula, agreement))
    }

    /// Returns the entry of `sweep.json`, from which charts take the costs and their marks.
    pub(super) fn to_json(&self, description: &SweepDescription) -> Value {
        let id = |point: &SweepPoint<'_>| point.rows[0].get("point").unwrap_or_default();
        let omissions = Vec::from_iter(self.points.iter().map(|it| (id(it), Omissions::of(it))));
        let mut incomplete = BTreeMap::<&str, Vec<&str>>::new();
        let mut open_ended = Vec::new();
        for column in &description.columns {
            for (point, _) in omissions.iter().filter(|(_, it)| it.affect(column)) {
                incomplete.entry(&column.name).or_default().push(point);
            }
            if omissions.iter().any(|(_, it)| it.is_open_ended(column) && !it.affect(column)) {
                open_ended.push(&column.name);
            }
        }
        json!({
            "variant": self.points[0].variant(),
            "points": Vec::from_iter(omissions.iter().map(|(point, _)| point)),
            "costs": self.costs(description),
            "incomplete": incomplete,
            "open_ended": open_ended,
        })
    }
}

/// Returns whether a formula has no function, no unit and no parameter but `size`.
fn is_polynomial(formula: &str, size: &str) -> bool {
    let mut names = formula.split(|it: char| !it.is_alphabetic() && it != '_');
    names.all(|name| name.is_empty() || name == size)
}

/// Returns the growth of each series' costs and of the requested metrics. It is empty unless the
/// sweep varies the number of nodes.
#[must_use]
pub fn growth(description: &SweepDescription, series: &[Series<'_>]) -> Vec<GrowthSummary> {
    let mut all = Vec::new();
    for series in series {
        let costs = series.costs(description);
        let requested = description.requested.iter().map(String::as_str);
        let columns = costs.iter().copied().chain(requested.filter(|it| !costs.contains(it)));
        all.extend(columns.filter_map(|it| series.growth(description, it)));
    }
    all
}
