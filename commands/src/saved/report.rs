//! Reads the report and the violations of a saved run.

use std::fmt::Write;
use std::path::Path;

use scenarios::storage::run_directory;
use serde_json::Value;

use crate::build_id::note_if_other_build;
use crate::error::Error;
use crate::output::console::Console;
use crate::shell::shell_quote;

/// Returns the full report of a run.
pub fn read_report(out: Console, root: &Path, run: &str) -> Result<String, Error> {
    let (report, path) =
        run_directory::read(root, run, run_directory::REPORT).map_err(Error::read)?;
    note_if_other_build(out, &path);
    // The saved report refers to the run as `latest`, which may now be another run. Substitute the name that the user
    // gave.
    let command = format!("explain {}#", shell_quote(run));
    Ok(report.replace("explain latest#", &command))
}

/// Returns the sections of the report that describe violations caused by `event`.
pub fn violations_at_event(root: &Path, run: &str, event: u64) -> String {
    let read = |name| run_directory::read(root, run, name).map(|(text, _)| text);
    let (Ok(report), Ok(result)) = (read(run_directory::REPORT), read(run_directory::RESULT))
    else {
        return String::new();
    };
    let result: Value = serde_json::from_str(&result).unwrap_or_default();
    let assertions = result["properties"].as_array().into_iter().flatten();
    let parts = split_sections(&report)
        .into_iter()
        .filter(|section| is_assertion_line(section[0]));
    let mut text = String::new();
    for (assertion, section) in assertions.zip(parts) {
        let detail = assertion["detail"].as_str().unwrap_or_default();
        let mentions_event = detail.ends_with(&format!("(event {event})"));
        if assertion["violation"]["since_event"] == event
            || assertion["violation"].is_object() && mentions_event
        {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "\n{}", section.join("\n"));
        }
    }
    text
}

/// A violation in a saved run.
pub struct ViolationEvents {
    /// The event that caused the violation or triggered the unmet obligation.
    pub event: u64,
    /// The events that the explanation of the violation cites.
    pub related: Vec<u64>,
}

/// Returns the violations that are tied to an event. The list is empty if `run` is a trace file without a run
/// directory.
pub fn read_violations(root: &Path, run: &str) -> Vec<ViolationEvents> {
    let read = run_directory::read(root, run, run_directory::RESULT).map(|(text, _)| text);
    let result: Value = serde_json::from_str(&read.unwrap_or_default()).unwrap_or_default();
    let assertions = result["properties"].as_array().into_iter().flatten();
    let violation_events = |assertion: &Value| {
        let violation = &assertion["violation"];
        let event = violation["since_event"].as_u64()?;
        let reasons = violation["explanation"].as_array().into_iter().flatten();
        let related = reasons.filter_map(|reason| reason["event"].as_u64());
        let related = related.collect();
        Some(ViolationEvents { event, related })
    };
    assertions.filter_map(violation_events).collect()
}

/// Splits a report into sections. An assertion's result and its indented explanation form one section, and every other
/// line is a section by itself.
fn split_sections(report: &str) -> Vec<Vec<&str>> {
    let mut parts: Vec<Vec<&str>> = Vec::new();
    for line in report.lines() {
        match parts.last_mut() {
            Some(section) if is_assertion_line(section[0]) && line.starts_with("        ") => {
                section.push(line)
            }
            _ => parts.push(vec![line]),
        }
    }
    parts
}

/// Returns whether this line starts the result of an assertion.
fn is_assertion_line(line: &str) -> bool {
    ["  ✔ ", "  ✘ ", "  ? "]
        .iter()
        .any(|sign| line.starts_with(sign))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn explanation_lines_stay_with_their_assertion() {
        let report = "name\n\n  ✘ a   violated\n        node 1\n        why  x\n  ✔ b\n\nFAIL\n            real\n";
        let lengths: Vec<_> = split_sections(report).iter().map(Vec::len).collect();
        assert_eq!(lengths, [1, 1, 3, 1, 1, 1, 1]);
    }
}
