//! Divides the runs of sweeps into panels and series.

use std::collections::{BTreeMap, BTreeSet};

use super::columns::{Quantity, parameter_words};
use super::{Results, ResultsError, SeriesCosts};
use crate::theme::SERIES_COLORS;
use engine::sim::StopReason;

/// The dimension that distinguishes scenarios and their variants.
const VARIANT: &str = "variant";

/// Maximum number of panels in a figure.
const PANELS_MAX: usize = 24;

/// The runs of one variant at one point of a sweep. They differ only in their seed.
#[derive(Clone, Copy)]
pub(super) struct Case<'a> {
    pub(super) sweep: &'a Results,
    /// Never empty.
    pub(super) rows: &'a [csv::StringRecord],
}

impl<'a> Case<'a> {
    /// Returns the cell of each run. There are no cells if the column is missing.
    pub(super) fn cells(self, column: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let column = self.sweep.position(column);
        self.rows.iter().filter_map(move |row| row.get(column?))
    }

    /// Returns a cell that is the same in all runs, or an empty string if the column is missing.
    pub(super) fn cell(self, column: &str) -> &'a str {
        self.cells(column).next().unwrap_or_default()
    }

    /// Returns the cells of the runs that were not cut short. The metrics of the other runs are
    /// only partial.
    fn complete_cells(self, column: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let mut reasons = self.cells("stop_reason");
        self.cells(column).filter(move |_| !reasons.next().is_some_and(is_cut_short))
    }

    /// Returns the numbers in a column, skipping the runs that have none or were cut short.
    pub(super) fn numbers(self, column: &str) -> Vec<f64> {
        self.complete_cells(column).filter_map(number).collect()
    }

    /// Returns the same numbers as [`Case::numbers`], by seed.
    pub(super) fn numbers_by_seed(self, column: &str) -> Vec<(String, f64)> {
        let cells = self.complete_cells("seed").zip(self.complete_cells(column));
        cells.filter_map(|(seed, cell)| Some((seed.to_owned(), number(cell)?))).collect()
    }

    fn series(self) -> Option<&'a SeriesCosts> {
        let (variant, point) = (self.cell(VARIANT), self.cell("point"));
        self.sweep.info.series.iter().find(|it| it.variant == variant && it.points.contains(point))
    }

    /// Returns whether the sweep states the cost of this case in the column.
    pub(super) fn has_cost(self, column: &str) -> bool {
        self.series().is_some_and(|series| series.costs.iter().any(|it| it == column))
    }

    /// Returns whether the value of some run omits failed or unfinished work.
    pub(super) fn is_incomplete(self, column: &str) -> bool {
        let points = self.series().and_then(|it| it.incomplete.get(column));
        points.is_some_and(|it| it.contains(self.cell("point")))
    }

    /// Returns whether the values of a column depend on `stop.at`.
    pub(super) fn is_open_ended(self, column: &str) -> bool {
        self.series().is_some_and(|it| it.open_ended.contains(column))
    }

    /// Returns the value of a parameter as it appears in `runs.csv`.
    pub(super) fn parameter(self, name: &str) -> &'a str {
        self.sweep.parameter(name).map_or("", |it| self.cell(&it.column))
    }

    /// Returns the value of a parameter in its base unit.
    pub(super) fn numeric_parameter(self, parameter: &Quantity) -> Result<f64, ResultsError> {
        let text = self.parameter(&parameter.label);
        let with_unit = || self.sweep.info.numeric_value(&parameter.label, text);
        number(text).or_else(with_unit).ok_or_else(|| ResultsError::NotANumber {
            parameter: parameter.label.clone(),
            value: text.to_owned(),
        })
    }
}

/// Returns whether a run with this stop reason ended at an event limit, a memory limit or a panic.
pub(super) fn is_cut_short(cell: &str) -> bool {
    cell.parse().is_ok_and(StopReason::is_cut_short)
}

pub(super) fn number(cell: &str) -> Option<f64> {
    cell.parse().ok().filter(|number: &f64| number.is_finite())
}

/// Values with names, in the order of their first appearance.
pub(super) type Named<T> = Vec<(String, T)>;

/// The cases of each series of each panel.
pub(super) struct Layout<'a> {
    pub(super) panels: Named<Named<Vec<Case<'a>>>>,
    /// The parameters that have no series or panel, because the position within a series determines
    /// them.
    pub(super) dependent: Vec<&'a str>,
}

/// The dimension that the series of a panel differ in. All other dimensions become panels.
#[derive(Clone, Copy)]
pub(super) enum SeriesBy<'a> {
    /// All dimensions if each series then has its own color, and otherwise the first one.
    Automatic,
    Dimension(&'a str),
    /// None, so that each panel has one series.
    Nothing,
}

/// Divides the cases so that those of one series differ in the `position` parameters, and in
/// nothing that is independent of them.
pub(super) fn layout<'a>(
    sweeps: &'a [Results],
    position: &[&str],
    by: SeriesBy<'_>,
) -> Result<Layout<'a>, ResultsError> {
    let cases = named_cases(sweeps);
    let axes = sweeps.iter().flat_map(|sweep| &sweep.info.axes);
    let mut dimensions = vec![VARIANT];
    for axis in axes {
        if !dimensions.contains(&axis.name.as_str()) {
            dimensions.push(&axis.name);
        }
    }
    let by = match by {
        SeriesBy::Dimension(name) if !dimensions.contains(&name) => {
            return Err(ResultsError::unknown(name, dimensions.iter().copied()));
        }
        by => by,
    };
    // Whether two cases of one variant agree in the `fixed` parameters and differ in `parameter`.
    let varies = |parameter: &str, fixed: &[&str]| {
        let mut values = BTreeMap::new();
        cases.iter().any(|(variant, case)| {
            let key: Vec<&str> = fixed.iter().map(|it| case.parameter(it)).collect();
            let value = case.parameter(parameter);
            *values.entry((variant, key)).or_insert(value) != value
        })
    };
    let has_variants = cases.iter().any(|(variant, _)| *variant != cases[0].0);
    let mut dependent = Vec::new();
    dimensions.retain(|name| {
        if *name == VARIANT {
            return has_variants;
        }
        let is_independent = varies(name, position);
        if !is_independent && !position.contains(name) && varies(name, &[]) {
            dependent.push(*name);
        }
        is_independent
    });
    let label = |(variant, case): &(String, Case<'_>), dimensions: &[&str]| {
        let values = dimensions.iter().filter_map(|name| match (*name, case.parameter(name)) {
            (VARIANT, _) => Some(variant.clone()),
            (_, "") => None,
            (name, value) => Some(format!("{} = {value}", parameter_words(name))),
        });
        values.collect::<Vec<_>>().join(", ")
    };
    let combinations: BTreeSet<String> = cases.iter().map(|it| label(it, &dimensions)).collect();
    let (of_series, of_panels): (Vec<&str>, Vec<&str>) =
        dimensions.iter().partition(|name| match by {
            SeriesBy::Automatic => combinations.len() <= SERIES_COLORS || **name == dimensions[0],
            SeriesBy::Dimension(by) => **name == by,
            SeriesBy::Nothing => false,
        });
    let mut panels: Named<Named<Vec<Case<'a>>>> = Vec::new();
    for case in &cases {
        let panel = entry(&mut panels, label(case, &of_panels));
        entry(panel, label(case, &of_series)).push(case.1);
        if panels.len() > PANELS_MAX {
            return Err(ResultsError::TooManyPanels(of_panels.join(", ")));
        }
    }
    let panels = panels.into_iter().flat_map(split_panel).collect();
    Ok(Layout { panels, dependent })
}

/// Splits a panel that has more series than there are colors.
fn split_panel<T: Clone>((name, series): (String, Vec<T>)) -> Named<Vec<T>> {
    let count = series.len().div_ceil(SERIES_COLORS);
    if count <= 1 {
        return vec![(name, series)];
    }
    let parts = series.chunks(series.len().div_ceil(count)).zip(1..);
    let prefix = if name.is_empty() { name } else { name + ", " };
    let name_of = |part: usize| format!("{prefix}part {part} of {count}");
    parts.map(|(series, part)| (name_of(part), series.to_vec())).collect()
}

/// Returns the value with this name, appending it if it is missing.
pub(super) fn entry<T: Default>(all: &mut Named<T>, name: String) -> &mut T {
    let index = all.iter().position(|(other, _)| *other == name);
    let index = index.unwrap_or_else(|| {
        all.push((name, T::default()));
        all.len() - 1
    });
    &mut all[index].1
}

/// Returns every case with a name that identifies its sweep and variant.
///
/// The names are those of the protocols if they are distinct. Otherwise they are those of the
/// variants or the scenarios, with a number if that is necessary.
fn named_cases(sweeps: &[Results]) -> Named<Case<'_>> {
    let cases = sweeps
        .iter()
        .enumerate()
        .flat_map(|(index, sweep)| sweep.cases().map(move |case| (index, case)));
    let cases: Vec<(usize, Case<'_>)> = cases.collect();
    let scenario = |case: Case<'_>| match case.cell(VARIANT) {
        "" => case.sweep.info.scenario.clone(),
        variant if sweeps.len() == 1 => variant.to_owned(),
        variant => format!("{}/{variant}", case.sweep.info.scenario),
    };
    let protocol = |case: Case<'_>| case.sweep.info.protocol(case.cell(VARIANT)).to_owned();
    let is_distinct = |name: &dyn Fn(Case<'_>) -> String| {
        let mut owners = BTreeMap::new();
        cases.iter().all(|(index, case)| {
            let name = name(*case);
            let owner = (index, case.cell(VARIANT));
            !name.is_empty() && *owners.entry(name).or_insert(owner) == owner
        })
    };
    let by_protocol = is_distinct(&protocol);
    let by_scenario = is_distinct(&scenario);
    let name = |index: usize, case: Case<'_>| match (by_protocol, by_scenario) {
        (true, _) => protocol(case),
        (_, true) => scenario(case),
        _ => format!("{}/{} ({})", case.sweep.info.scenario, case.cell(VARIANT), index + 1)
            .replace("/ ", " "),
    };
    cases.iter().map(|(index, case)| (name(*index, *case), *case)).collect()
}
