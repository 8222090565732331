//! The coverage of a search that found no failure.

use std::collections::BTreeMap;

use kernel::summary::pluralize;
use search::{FaultFamily, SearchReport};

/// The number of conclusive runs below which a search is weak evidence.
pub const FEW_RUNS: u64 = 50;
/// A message kind or a mark is rare if fewer than one in this many runs reach it.
const RARITY: u64 = 100;

/// Formats the share of the runs in which each fault family fired, and the rare and unreached
/// message kinds and marks.
pub fn format_coverage(report: &SearchReport) -> String {
    let coverage = &report.coverage;
    let total = report.runs.max(1);
    let shares = FaultFamily::ALL.iter().filter_map(|(name, _)| {
        Some(match *coverage.fault_families.get(*name)? {
            runs @ 1.. if runs.saturating_mul(100) < total => format!("{name} <1%"),
            runs => format!("{name} {}%", runs.saturating_mul(100) / total),
        })
    });
    let list = |describe: &dyn Fn(&str, u64) -> Option<String>| {
        let group = |(label, counts): (&str, &BTreeMap<String, u64>)| {
            let names =
                Vec::from_iter(counts.iter().filter_map(|(name, runs)| describe(name, *runs)));
            (!names.is_empty()).then(|| {
                format!("{label}{} {}", if names.len() == 1 { "" } else { "s" }, names.join(", "))
            })
        };
        Vec::from_iter(
            [("message", &coverage.message_kinds), ("mark", &coverage.marks)]
                .into_iter()
                .filter_map(group),
        )
        .join("; ")
    };
    let lines = [
        ("faults fired", Vec::from_iter(shares).join(", ")),
        (
            "rare",
            list(&|name, runs| {
                (runs > 0 && runs.saturating_mul(RARITY) < total)
                    .then(|| format!("{name} ({})", pluralize(runs, "run")))
            }),
        ),
        ("never reached", list(&|name, runs| (runs == 0).then(|| name.to_owned()))),
    ];
    lines
        .iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(label, text)| format!("  {label}: {text}\n"))
        .collect()
}

/// Returns a caveat for the verdict if the search completed only a handful of runs, or else an
/// empty string.
pub fn few_runs(report: &SearchReport) -> String {
    match report.runs.saturating_sub(report.inconclusive_runs) {
        runs @ ..FEW_RUNS => format!(
            ", but the search completed only {}, which is weak evidence",
            pluralize(runs, "run")
        ),
        _ => String::new(),
    }
}
