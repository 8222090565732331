//! Every scenario that Stormglass ships or writes is standard RON, according to the `ron` crate.

use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use builtin::builtin_registry;
use format::{Overrides, Sources, read};
use run::{RunOptions, evaluate};
use search::{Failure, ShrinkOptions, shrink};

use crate::golden::all_files;
use crate::imports::root;

/// Directories with outputs, or with inputs that test the syntax errors.
const SKIPPED: [&str; 6] = [".git", "target", "runs", "node_modules", "errors.in", "validate.in"];

fn is_standard(text: &str) -> bool {
    ron::from_str::<ron::Value>(text).is_ok()
}

/// Returns the files with this extension below a directory, with their contents.
fn files(directory: &Path, extension: &str) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).expect("the directory should exist") {
        let path = entry.expect("the entry should be readable").path();
        if path.is_dir() && !SKIPPED.iter().any(|it| path.ends_with(it)) {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|it| it == extension) {
            let text = fs::read_to_string(&path).expect("the file should be readable");
            found.push((path, text));
        }
    }
    found
}

#[test]
fn every_shipped_file_is_standard() {
    // The root itself is where users try out their own scenarios.
    for directory in ["cli", "examples", "extensions", "protocols", "scenarios", "tests"] {
        let found = files(&root().join(directory), "ron");
        assert!(!found.is_empty(), "{directory}");
        for (path, text) in found {
            assert!(is_standard(&text), "{}", path.display());
        }
    }
}

/// An excerpt consists of the fields of a struct, the items of a list or the entries of a map.
#[test]
fn every_excerpt_in_the_documentation_is_standard() {
    let mut count = 0;
    for (path, page) in files(&root(), "md") {
        for block in page.split("```").filter_map(|it| it.strip_prefix("ron")) {
            let candidates = [format!("({block})"), format!("[{block}]"), format!("{{{block}}}")];
            assert!(candidates.iter().any(|it| is_standard(it)), "{}: {block}", path.display());
            count += 1;
        }
    }
    assert!(count > 0, "the documentation should have excerpts");
}

/// Removes the quotes from all durations and sizes that are values, and the name from the first
/// argument of each crash.
fn with_shorthands(text: &str) -> String {
    let mut result = text.replace("Crash(node: ", "Crash(");
    for word in text.split('"') {
        let unit = word.trim_start_matches(|it: char| it.is_ascii_digit());
        if unit != word && ["us", "ms", "s", "min", "B", "KiB"].contains(&unit) {
            for next in [',', ')', ']', ' '] {
                result = result.replace(&format!("\"{word}\"{next}"), &format!("{word}{next}"));
            }
        }
    }
    result
}

fn no_shorthand_reaches_a_resolved_or_minimized_scenario(stride: usize) {
    let registry = builtin_registry().entries();
    let mut extended = 0;
    let mut minimized = 0;
    for path in all_files().into_iter().step_by(stride) {
        let text =
            with_shorthands(&fs::read_to_string(&path).expect("the file should be readable"));
        extended += usize::from(!is_standard(&text));
        let path = path.display().to_string();
        let mut sources = Sources::new();
        let file = sources.add(&path, text);
        let overrides = Overrides { no_expect_violation: true, ..Overrides::default() };
        let result = read(&sources, file, &overrides, registry);
        let mut scenario =
            result.scenario.unwrap_or_else(|| panic!("{path}: {:?}", result.diagnostics));
        assert!(is_standard(&scenario.resolved_text()), "{}", scenario.resolved_text());

        if scenario.nodes > 5 {
            continue;
        }
        scenario.environment.stop.events = 200;
        if let Some(failure) =
            Failure::from_run(&evaluate(&scenario, RunOptions::default())).first()
        {
            let options = ShrinkOptions { runs_max: 30, ..ShrinkOptions::default() };
            let text = shrink(&scenario, failure, options, &|| ControlFlow::Continue(())).text();
            assert!(is_standard(&text), "{text}");
            minimized += 1;
        }
    }
    assert!(extended > 250 / stride && minimized > 0, "{extended}, {minimized}");
}

in_both_tiers!(no_shorthand_reaches_a_resolved_or_minimized_scenario, 4, 1);
