//! The marks of the points that would flatter a design, and the warnings that explain them.

use std::collections::BTreeSet;

use super::columns::Quantity;
use super::layout::{Case, Named, is_cut_short};
use super::notes::describe_each;

/// The reason why a value is less than it seems.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    OmittedWork,
    OmittedRuns,
    FewSeeds,
}

fn marks(case: Case<'_>, metric: &Quantity) -> Vec<Mark> {
    if metric.is_parameter {
        return Vec::new();
    }
    let count = case.numbers(&metric.column).len();
    let all = [
        (Mark::OmittedWork, case.is_incomplete(&metric.column)),
        (Mark::OmittedRuns, case.cells("stop_reason").any(is_cut_short)),
        (Mark::FewSeeds, count < metric.aggregate.seeds_min()),
    ];
    // A case without values has no point.
    all.into_iter().filter(|(_, applies)| *applies && count > 0).map(|(mark, _)| mark).collect()
}

/// Returns whether the point of a case is marked in a chart of these metrics.
pub(super) fn is_marked(case: Case<'_>, metrics: &[&Quantity]) -> bool {
    metrics.iter().any(|it| !marks(case, it).is_empty())
}

/// Explains the marks of a panel. `subject` names the marked values, such as `Hollow points`.
pub(super) fn warnings(
    series: &Named<Vec<Case<'_>>>,
    metrics: &[&Quantity],
    subject: &str,
) -> Vec<String> {
    let mut warnings = Vec::new();
    for metric in metrics {
        let cases = series.iter().flat_map(|(_, cases)| cases);
        for mark in BTreeSet::from_iter(cases.flat_map(|it| marks(*it, metric))) {
            let reason = match mark {
                Mark::OmittedWork => "omit failed or unfinished work".to_owned(),
                Mark::OmittedRuns => "omit runs that were cut short".to_owned(),
                Mark::FewSeeds => format!(
                    "have fewer than the {} seeds that their percentile needs",
                    metric.aggregate.seeds_min()
                ),
            };
            let counts = describe_each(series, |cases| {
                let count = cases.iter().filter(|it| marks(**it, metric).contains(&mark)).count();
                match count {
                    0 => None,
                    _ if count == cases.len() => Some("all values".to_owned()),
                    _ => Some(format!("{count} of {} values", cases.len())),
                }
            });
            warnings.extend(counts.map(|counts| format!("{subject} {reason} ({counts}).")));
        }
    }
    warnings
}
