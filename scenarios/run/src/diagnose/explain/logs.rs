//! Selects the lines of a failing run's logs that a passing rerun lacks.

use std::collections::BTreeSet;

use engine::trace::{Trace, TraceEvent, TraceEventKind};

use super::rows;
use crate::explanation::LogLine;

/// The numbers of lines that are kept at the start and at the end of one step. A crash is announced
/// before a stack dump, or after a traceback.
const STEP_LINES: [usize; 2] = [3, 1];
/// The numbers of lines that are kept at the start and at the end of the run.
const RUN_LINES: [usize; 2] = [5, 5];
/// Minimum length of a hexadecimal ID without digits. Shorter words, such as `bad`, are English.
const ID_LENGTH_MIN: usize = 6;

/// Returns the first line of each kind up to `last_event`, unless `passing` has that kind too.
pub(super) fn new_lines(failing: &Trace, last_event: u64, passing: &Trace) -> Vec<LogLine> {
    let mut seen = BTreeSet::from_iter(logs(passing).map(|(_, text)| template(text)));
    let earlier = logs(failing).take_while(|(event, _)| event.id <= last_event);
    // An indented line after a new one is usually a frame of its stack trace.
    let mut follows_new_line = false;
    let new = Vec::from_iter(earlier.filter(|(_, text)| {
        let is_new = seen.insert(template(text));
        if text.starts_with(char::is_whitespace) {
            return is_new && !follows_new_line;
        }
        follows_new_line = is_new;
        is_new
    }));
    let steps = new.chunk_by(|a, b| a.0.cause == b.0.cause).flat_map(|step| {
        let lines = step.iter().map(|(event, text)| LogLine {
            at_ns: event.at.as_nanos(),
            node: rows::node(event.node),
            text: (*text).to_owned(),
            omitted_before: 0,
        });
        keep_ends(lines.collect(), STEP_LINES)
    });
    keep_ends(steps.collect(), RUN_LINES)
}

fn logs(trace: &Trace) -> impl Iterator<Item = (&TraceEvent, &str)> {
    trace.events.iter().filter_map(|event| match event.kind {
        TraceEventKind::Log(text) => Some((event, trace.string(text))),
        _ => None,
    })
}

/// Returns the words of a line, without its numbers, times and hexadecimal IDs. The status codes of
/// HTTP errors count as words.
fn template(line: &str) -> Vec<&str> {
    let is_variable = |word: &str| {
        let is_id = word.len() >= ID_LENGTH_MIN && word.bytes().all(|it| it.is_ascii_hexdigit());
        is_id || word.is_empty() || word.bytes().any(|it| it.is_ascii_digit())
    };
    let words = line.split(|it: char| !it.is_alphanumeric()).filter(|it| !is_variable(it));
    let is_status = |field: &&str| field.parse().is_ok_and(|it: u16| (400..=511).contains(&it));
    words.chain(line.split([' ', '=']).filter(is_status)).collect()
}

fn keep_ends(mut lines: Vec<LogLine>, [first, last]: [usize; 2]) -> Vec<LogLine> {
    if lines.len() > first + last {
        let omitted: usize =
            lines.drain(first..lines.len() - last).map(|it| 1 + it.omitted_before).sum();
        lines[first].omitted_before += omitted;
    }
    lines
}
