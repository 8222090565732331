//! Selects the lines of a failing run's logs that a passing rerun lacks.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{Trace, TraceEvent, TraceEventKind};
use kernel::time::SimTime;

use super::rows;
use crate::execute::message_template;
use crate::explanation::{NodeLine, millis};

/// Maximum number of lines.
const LINES_MAX: usize = 8;
/// The parts of words with which programs report a problem, in lowercase.
const ERROR_WORDS: [&str; 13] = [
    "error", "fail", "fatal", "panic", "abort", "can't", "cannot", "unable", "invalid", "refus",
    "corrupt", "damaged", "warn",
];

/// The occurrences of one kind of line.
struct Occurrences<'a> {
    first: &'a TraceEvent,
    text: &'a str,
    last: SimTime,
    count: usize,
}

/// Returns the first line of some kinds that occur up to `last_event`, but not in `passing`. It
/// prefers errors, and the kinds that still occur at the end. The lines in `quoted` are omitted.
pub(super) fn new_lines(
    failing: &Trace,
    last_event: u64,
    passing: &Trace,
    quoted: &str,
) -> Vec<NodeLine> {
    let known = BTreeSet::from_iter(logs(passing).map(|(_, text)| message_template(text)));
    let mut kinds = BTreeMap::new();
    // An indented line after a new one is usually a frame of its stack trace.
    let mut follows_new_line = false;
    for (event, text) in logs(failing).take_while(|(event, _)| event.id <= last_event) {
        let template = message_template(text);
        let is_new = !known.contains(&template);
        let is_frame = text.starts_with(char::is_whitespace) && follows_new_line;
        follows_new_line = is_frame || is_new;
        if is_new && !is_frame && !quoted.contains(text) {
            let first = Occurrences { first: event, text, last: event.at, count: 0 };
            let kind = kinds.entry(template).or_insert(first);
            (kind.last, kind.count) = (event.at, kind.count + 1);
        }
    }
    let mut kinds = Vec::from_iter(kinds.into_values());
    let start = kinds.iter().map(|it| it.first.at).min().unwrap_or_default();
    let end = failing.get(last_event).or(failing.events.last()).map_or(start, |it| it.at);
    kinds.sort_by_key(|kind| {
        let is_recent = end.since(kind.last).saturating_mul(3) <= end.since(start);
        let lowercase = kind.text.to_lowercase();
        let is_error = ERROR_WORDS.iter().any(|it| lowercase.contains(it));
        (Reverse((u8::from(is_recent) + u8::from(is_error), is_error)), kind.first.id)
    });
    kinds.truncate(LINES_MAX);
    kinds.sort_by_key(|it| it.first.id);
    let line = |Occurrences { first, text, last, count }| NodeLine {
        at_ns: first.at.as_nanos(),
        node: rows::node(first.node),
        text: match count {
            1 => text.to_owned(),
            _ => format!("{text} (×{count}, until {})", millis(last)),
        },
    };
    kinds.into_iter().map(line).collect()
}

fn logs(trace: &Trace) -> impl Iterator<Item = (&TraceEvent, &str)> {
    trace.events.iter().filter_map(|event| match event.kind {
        TraceEventKind::Log(text) => Some((event, trace.string(text))),
        _ => None,
    })
}
