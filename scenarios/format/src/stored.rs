//! Scenario files that Stormglass wrote, and their migration from the syntax of earlier releases.
//!
//! A user's own scenario is never migrated, because its author can follow the changelog.

use std::ffi::OsStr;
use std::ops::Range;
use std::path::Path;

use crate::editor::{Change, descend, edit};
use crate::read::file_value;
use crate::syntax::file::FAILURES_EXTENSION;
use crate::syntax::raw::{RawRon, ShallowValue};
use crate::syntax::source_span::Sources;

/// File name of the resolved scenario in a run directory.
pub const RESOLVED: &str = "scenario.resolved.ron";

/// The start of the last line of a saved failure. A line at the top would shift the line numbers of
/// the scenario that `check` prints.
const MODEL_NOTE: &str = "// model version ";

/// Returns the content of the file at `path` in today's syntax, if Stormglass wrote it. Any other
/// content is returned as it is.
#[must_use]
pub fn migrate_file(path: &Path, text: String) -> String {
    if is_saved_failure(&text) || has_stored_name(path) { migrate(text) } else { text }
}

/// Converts a scenario that Stormglass wrote to today's syntax. Each fault and assertion stays on
/// its line, because reports cite lines.
#[must_use]
pub fn migrate(text: String) -> String {
    let text = replace_torn_writes(&text).unwrap_or(text);
    move_chaos_to_field(&text).unwrap_or(text)
}

/// Returns whether a text starts with the header of a saved failure, which identifies a copy too.
#[must_use]
pub fn is_saved_failure(text: &str) -> bool {
    let header = text.lines().next().unwrap_or_default();
    header.starts_with("// ") && header.contains(" that violates: ")
}

fn has_stored_name(path: &Path) -> bool {
    let name = path.file_name().and_then(OsStr::to_str).unwrap_or_default();
    let directory = path.parent().unwrap_or(path);
    let stem = name.trim_end_matches(".ron");
    let is_hash = |text: &str, digits: usize| {
        text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    let is_sweep_example = is_hash(stem, 16);
    let is_test_recording = stem.starts_with("test-s")
        && stem.rsplit_once('-').is_some_and(|(_, hash)| is_hash(hash, 6));
    name == RESOLVED
        || directory.extension().is_some_and(|extension| extension == FAILURES_EXTENSION)
        || is_sweep_example
        || is_test_recording
}

/// Appends the version of the model under which a failure was found.
#[must_use]
pub fn with_model_version(text: &str, version: u32) -> String {
    format!("{text}{MODEL_NOTE}{version}\n")
}

/// Splits a saved failure into its scenario and the model version that it notes.
#[must_use]
pub fn split_model_version(text: &str) -> (&str, Option<u32>) {
    let split = || {
        let (scenario, note) = text.rsplit_once(MODEL_NOTE)?;
        Some((scenario, Some(note.lines().next()?.trim().parse().ok()?)))
    };
    split().unwrap_or((text, None))
}

/// A torn write was detected when it was read, so it had the effect of one lost write.
fn replace_torn_writes(text: &str) -> Option<String> {
    let (mut text, faults) = find_faults(text, "TornWrite")?;
    for (range, arguments) in faults.into_iter().rev() {
        text.replace_range(range, &format!("LostWrites(writes: 1, {arguments})"));
    }
    Some(text)
}

/// `Chaos(..)` was the last of the `faults`, with the settings of the field `chaos`.
fn move_chaos_to_field(text: &str) -> Option<String> {
    let (mut text, mut faults) = find_faults(text, "Chaos")?;
    let (range, settings) = faults.pop()?;
    let comma = usize::from(text[range.end..].starts_with(','));
    text.replace_range(range.start..range.end + comma, "");
    if settings.is_empty() {
        return Some(text);
    }
    edit(&text, None, &["chaos"], &Change::Set(format!("({settings})")))
}

/// The position of a fault in its file, and the text between its parentheses.
type FoundFault = (Range<usize>, String);

/// Returns the text with normalized line ends, and its faults of one kind.
fn find_faults(text: &str, kind: &str) -> Option<(String, Vec<FoundFault>)> {
    if !text.contains(kind) {
        return None;
    }
    let mut sources = Sources::new();
    let file = sources.add("", text);
    let faults = descend(file_value(&sources, file).ok()?, &["faults"])?;
    let ShallowValue::List(faults) = faults.parse_shallow() else { return None };
    let locate = |fault: RawRon<'_>| {
        let arguments = match fault.text.strip_prefix(kind)? {
            "" => "",
            rest => rest.strip_prefix('(')?.strip_suffix(')')?,
        };
        Some((fault.span.range(), arguments.to_owned()))
    };
    Some((sources.text(file).to_owned(), faults.into_iter().filter_map(locate).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_faults_are_migrated() {
        let old = "Scenario(\n    name: \"TornWrite(node: 1)\",\n    faults: [\n        \
            TornWrite(node: 1),\n        TornWrite(node: 2, at: \"1s\"),\n        \
            Chaos(only: [Disks], faulty: 1),\n    ],\n    expect: [\"Chaos()\"],\n)\n";
        let new = "Scenario(\n    name: \"TornWrite(node: 1)\",\n    faults: [\n        \
            LostWrites(writes: 1, node: 1),\n        \
            LostWrites(writes: 1, node: 2, at: \"1s\"),\n        \n    ],\n    \
            expect: [\"Chaos()\"],\n    chaos: (only: [Disks], faulty: 1),\n)\n";
        assert_eq!(migrate(old.to_owned()), new);
        assert_eq!(migrate(old.replace('\n', "\r\n")), new);
        assert_eq!(migrate(new.to_owned()), new);
    }

    #[test]
    fn scenarios_of_users_are_not_migrated() {
        let text = "Scenario(faults: [Chaos()])";
        let migrated = |path: &str| migrate_file(Path::new(path), text.to_owned()) != text;
        for path in ["chaos.ron", "examples/chaos.ron", "test-scenario.ron"] {
            assert!(!migrated(path), "{path}");
        }
        for path in [
            "runs/a/s0-2fd98a/scenario.resolved.ron",
            "a.failures/agreement.ron",
            "examples/72a7da9423ed5a9e.ron",
            "runs/a/test-s1-0f3a1c.ron",
        ] {
            assert!(migrated(path), "{path}");
        }
    }
}
