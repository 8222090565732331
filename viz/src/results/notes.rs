//! The notes below a chart, which state the conditions of each series.

use std::collections::BTreeSet;

use engine::sim::StopReason;
use kernel::summary::pluralize;
use serde::Deserialize;

use super::columns::BACKGROUND_SENDS;
use super::layout::{Case, Named, entry, is_cut_short};
use crate::number::format_significant;

/// Returns the number of the runs whose cell in a column is counted, if there are any.
fn count(cases: &[Case<'_>], column: &str, is_counted: &dyn Fn(&str) -> bool) -> Option<String> {
    let cells = cases.iter().flat_map(|case| case.cells(column));
    let runs: usize = cases.iter().map(|case| case.rows.len()).sum();
    let count = cells.filter(|cell| is_counted(cell)).count();
    (count > 0).then(|| format!("{count} of {runs}"))
}

fn describe_runs(
    series: &Named<Vec<Case<'_>>>,
    description: &str,
    column: &str,
    is_counted: &dyn Fn(&str) -> bool,
) -> Option<String> {
    let counts = describe_each(series, |cases| count(cases, column, is_counted))?;
    Some(format!("Runs {description}: {counts}."))
}

/// Describes the runs that a panel omits. `metric` is the plotted column.
pub(super) fn omitted_runs(series: &Named<Vec<Case<'_>>>, metric: &str) -> Vec<String> {
    let cut_short = "omitted because an event limit, a memory limit or a panic cut them short";
    let notes = [
        describe_runs(series, cut_short, "stop_reason", &is_cut_short),
        describe_runs(series, "without a value, which are omitted", metric, &str::is_empty),
    ];
    notes.into_iter().flatten().collect()
}

/// Describes the verdicts of a panel and the messages that the metric counts, in order of
/// importance. `metric` is the plotted column.
pub(super) fn conditions(series: &Named<Vec<Case<'_>>>, metric: &str) -> Vec<String> {
    let is_of_requests = ["messages_per_request", "workload_sends"].contains(&metric);
    let is_count = ["sends", "messages", "bytes"].contains(&metric);
    let mut notes =
        Vec::from_iter(describe_runs(series, "that did not pass", "verdict", &|it| it != "pass"));
    let cases: Vec<&Case<'_>> = series.iter().flat_map(|(_, cases)| cases).collect();
    notes.extend(run_notes(series, metric));
    let timed_out = describe_each(series, |cases| {
        count(cases, "stop_reason", &|cell| is_count && cell.parse() == Ok(StopReason::Time))
    });
    notes.extend(timed_out.map(|text| {
        format!("Runs that reached the time limit (their counts depend on that limit): {text}.")
    }));
    let inclusion = if ["messages", "bytes"].contains(&metric) { "Includes" } else { "Excludes" };
    if is_of_requests || is_count {
        let overhead = link_overhead(&cases, is_of_requests);
        notes.extend(overhead.map(|text| format!("{inclusion} link overhead ({text}).")));
    }
    if is_of_requests {
        let rates = describe_each(series, |cases| {
            let rates = cases.iter().filter_map(|case| {
                let sum = |column| case.numbers(column).iter().sum::<f64>();
                Some(sum(BACKGROUND_SENDS) * 1e9 / sum("virtual_time_ns")).filter(|it| *it > 0.0)
            });
            range(rates, "").map(|text| format!("{text} messages per second"))
        });
        notes.extend(
            rates.map(|it| format!("Excludes background traffic, such as heartbeats ({it}).")),
        );
    }
    let requests = range(cases.iter().flat_map(|it| it.numbers("requests")), "");
    let requests = requests.filter(|it| it != "0");
    if is_count || metric == "workload_sends" {
        notes.extend(requests.map(|text| format!("Requests per run: {text}.")));
    } else if metric == "messages_per_second"
        && requests.is_some()
        && cases.iter().all(|it| it.has_cost(metric))
    {
        let note = "The cost of a request cannot be separated from the background traffic.";
        notes.push(note.to_owned());
    }
    notes
}

/// An entry in the column `notes`.
#[derive(Deserialize)]
struct RunNote {
    level: String,
    kind: String,
    text: String,
    amount: Option<[f64; 2]>,
}

/// Counts the notes of the runs in each series.
fn run_notes(series: &Named<Vec<Case<'_>>>, metric: &str) -> Vec<String> {
    let read = |cases: &[Case<'_>]| -> Vec<RunNote> {
        let cells = cases.iter().flat_map(|case| case.cells("notes")).filter(|it| !it.is_empty());
        cells.flat_map(|it| serde_json::from_str::<Vec<RunNote>>(it).unwrap_or_default()).collect()
    };
    let is_relevant = |note: &RunNote| match note.kind.as_str() {
        // The chart states the time limit itself, if the plotted metric depends on it.
        "still_active" => false,
        "omitted_operations" => {
            note.text.split(['`', ' ']).nth(1).is_some_and(|subject| metric.starts_with(subject))
        }
        "counted_until_results" => {
            metric.ends_with("_per_request")
                || metric == "workload_sends"
                || metric == "link_overhead"
        }
        _ => true,
    };
    let all = series.iter().flat_map(|(_, cases)| read(cases)).filter(is_relevant);
    let distinct = BTreeSet::from_iter(all.map(|it| (it.level != "warning", it.text)));
    let describe = |(is_detail, text): (bool, String)| {
        let counts = describe_each(series, |cases| {
            let mut notes = read(cases);
            notes.retain(|it| it.text == text);
            let runs = pluralize(cases.iter().map(|case| case.rows.len() as u64).sum(), "run");
            let amount = range(notes.iter().filter_map(|it| it.amount).flatten(), "");
            let amount = amount.map(|it| format!("{it} per run in ")).unwrap_or_default();
            (!notes.is_empty()).then(|| format!("{amount}{} of {runs}", notes.len()))
        })?;
        let text = format!("{} ({counts}).", text.replace('`', "").replace('_', " "));
        let (first, rest) = text.split_at_checked(1)?;
        Some(if is_detail { first.to_uppercase() + rest } else { format!("Warning: {text}") })
    };
    distinct.into_iter().filter_map(describe).collect()
}

/// Describes the messages that the links add, as a percentage of those of the protocol.
fn link_overhead(cases: &[&Case<'_>], is_per_request: bool) -> Option<String> {
    let percent = |case: &&Case<'_>| {
        let sum = |column| case.numbers(column).iter().sum::<f64>();
        let (added, sends) = if is_per_request {
            (sum("link_overhead"), sum("messages_per_request"))
        } else {
            (sum("messages") - sum("sends"), sum("sends"))
        };
        (sends > 0.0).then(|| 100.0 * added / sends)
    };
    let mut links: Named<()> = Vec::new();
    for case in cases {
        entry(&mut links, case.cell("links").to_owned());
    }
    let links: Vec<String> = links.into_iter().map(|(name, ())| name).collect();
    if !cases.iter().filter_map(percent).any(|it| it != 0.0) {
        return None;
    }
    let percent = range(cases.iter().filter_map(percent), "%")?;
    Some(format!("{percent} on {} links", links.join(" or ")))
}

/// Formats the smallest and the largest value, or one value if they look the same.
fn range(values: impl Iterator<Item = f64>, suffix: &str) -> Option<String> {
    let (low, high) = values.map(|it| (it, it)).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)))?;
    let [low, high] = [low, high].map(|it| format_significant(it, 3) + suffix);
    Some(if low == high { low } else { format!("{low} to {high}") })
}

/// Joins the descriptions of the series. A description lists its series unless it applies to all of
/// them.
pub(super) fn describe_each(
    series: &Named<Vec<Case<'_>>>,
    describe: impl Fn(&[Case<'_>]) -> Option<String>,
) -> Option<String> {
    let mut groups: Named<Vec<&str>> = Vec::new();
    for (name, cases) in series {
        if let Some(description) = describe(cases) {
            entry(&mut groups, description).push(name);
        }
    }
    let groups = groups.into_iter().map(|(description, names)| {
        if names.len() == series.len() {
            description
        } else {
            format!("{description} for {}", names.join(" and "))
        }
    });
    Some(groups.collect::<Vec<_>>().join("; ")).filter(|text| !text.is_empty())
}
