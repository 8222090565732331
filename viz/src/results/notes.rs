//! The notes below a chart, which state the conditions of each series.

use std::collections::BTreeSet;

use engine::sim::StopReason;
use kernel::summary::pluralize;
use serde::Deserialize;

use super::columns::BACKGROUND_SENDS;
use super::layout::{Case, Named, entry, is_cut_short};
use crate::number::format_significant;

/// Describes the incomplete runs of a panel and the messages that the metric counts, in order of
/// importance. `metric` is the plotted column.
pub(super) fn conditions(series: &Named<Vec<Case<'_>>>, metric: &str) -> Vec<String> {
    let mut notes = Vec::new();
    let counts_messages = ["messages_per_request", "sends", "messages", "bytes"].contains(&metric);
    let count = |cases: &[Case<'_>], column: &str, is_counted: &dyn Fn(&str) -> bool| {
        let cells = cases.iter().flat_map(|case| case.cells(column));
        let runs: usize = cases.iter().map(|case| case.rows.len()).sum();
        let count = cells.filter(|cell| is_counted(cell)).count();
        (count > 0).then(|| format!("{count} of {runs}"))
    };
    let mut note_runs = |description: &str, column: &str, is_counted: &dyn Fn(&str) -> bool| {
        let counts = describe_each(series, |cases| count(cases, column, is_counted));
        notes.extend(counts.map(|text| format!("Runs {description}: {text}.")));
    };
    note_runs("that did not pass", "verdict", &|cell| cell != "pass");
    note_runs(
        "omitted because an event limit, a memory limit or a panic cut them short",
        "stop_reason",
        &is_cut_short,
    );
    let cases: Vec<&Case<'_>> = series.iter().flat_map(|(_, cases)| cases).collect();
    note_runs("without a value, which are omitted", metric, &str::is_empty);
    notes.extend(run_notes(series));
    let has_background =
        |case: &Case<'_>| case.numbers(BACKGROUND_SENDS).iter().any(|sends| *sends > 0.0);
    let is_per_request = metric == "messages_per_request";
    let timed_out = describe_each(series, |cases| {
        if counts_messages && !(is_per_request && cases.iter().any(has_background)) {
            count(cases, "stop_reason", &|cell| cell.parse() == Ok(StopReason::Time))
        } else {
            None
        }
    });
    notes.extend(timed_out.map(|text| {
        format!("Runs that reached the time limit (their counts depend on that limit): {text}.")
    }));
    let inclusion = if ["messages", "bytes"].contains(&metric) { "Includes" } else { "Excludes" };
    if counts_messages {
        notes.extend(
            link_overhead(&cases, is_per_request)
                .map(|text| format!("{inclusion} link overhead ({text}).")),
        );
    }
    let is_negative = |case: &&Case<'_>| {
        let sum = |column| case.numbers(column).iter().sum::<f64>();
        has_background(case) && sum("messages_per_request").min(sum("link_overhead")) < 0.0
    };
    if is_per_request && cases.iter().any(is_negative) {
        notes.push(
            "Costs are differences from a run without requests, so they can be negative if the \
             background traffic is random or the requests suppress it."
                .to_owned(),
        );
    }
    match metric {
        "messages_per_request" => notes.extend(
            describe_each(series, |cases| {
                cases.iter().any(has_background).then(|| "background traffic".to_owned())
            })
            .map(|text| format!("Excludes {text}, such as heartbeats.")),
        ),
        BACKGROUND_SENDS => notes.push(
            "Heartbeats and other messages that the protocol also sends without requests."
                .to_owned(),
        ),
        _ if counts_messages => {
            let requests = range(cases.iter().flat_map(|it| it.numbers("requests")), "");
            notes.extend(requests.map(|text| format!("Requests per run: {text}.")));
        }
        _ => (),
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
fn run_notes(series: &Named<Vec<Case<'_>>>) -> Vec<String> {
    let read = |cases: &[Case<'_>]| -> Vec<RunNote> {
        let cells = cases.iter().flat_map(|case| case.cells("notes")).filter(|it| !it.is_empty());
        cells.flat_map(|it| serde_json::from_str::<Vec<RunNote>>(it).unwrap_or_default()).collect()
    };
    // The chart states the time limit itself, if the plotted metric depends on it.
    let all =
        series.iter().flat_map(|(_, cases)| read(cases)).filter(|it| it.kind != "still_active");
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
        let label = if is_detail { "Note" } else { "Warning" };
        Some(format!("{label}: {} ({counts}).", text.replace('`', "")))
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
fn describe_each(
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
