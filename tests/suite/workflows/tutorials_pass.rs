//! Every built-in scenario that the README or a tutorial uses passes a default `check`, unless it
//! shows a bug.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use builtin::builtin_registry;
use format::{Overrides, Sources, read};

use super::project::Project;
use crate::golden::files;

/// The scenario in which the guide's reader searches for a bug.
const EXERCISE: &str = "volatile-deduplication";

/// Returns the file names, and the words of the commands, in the README and the tutorials.
fn documented_words() -> BTreeSet<String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let pages = fs::read_dir(root.join("docs")).expect("the guide should exist").flatten();
    let tutorials = pages.filter(|it| it.file_name().to_string_lossy().starts_with("tutorial"));
    let mut words = BTreeSet::new();
    for path in tutorials.map(|it| it.path()).chain([root.join("README.md")]) {
        let text = fs::read_to_string(path).expect("the page should be readable");
        for line in text.lines() {
            let is_separator = |it: char| !it.is_alphanumeric() && !['-', '.'].contains(&it);
            let is_name = |it: &&str| line.contains("stormglass ") || it.ends_with(".ron");
            let names = line.split(is_separator).filter(is_name);
            words.extend(names.map(|it| it.trim_end_matches(".ron").to_owned()));
        }
    }
    words
}

/// Returns the variants of a file that expect no violation. `None` is the scenario itself.
fn correct_variants(file: &Path) -> Vec<Option<String>> {
    let mut sources = Sources::new();
    let text = fs::read_to_string(file).expect("the file should be readable");
    let source = sources.add(file.display().to_string(), text);
    let mut parse = |variant: Option<String>| {
        let variant = variant.map(|it| sources.add("variant", it));
        let overrides = Overrides { variant, ..Overrides::default() };
        read(&sources, source, &overrides, builtin_registry().entries())
    };
    let mut variants = vec![None];
    variants.extend(parse(None).variants.into_iter().map(|it| Some(it.name)));
    variants.retain(|it| {
        parse(it.clone())
            .scenario
            .expect("the scenario should be valid")
            .expect_violation
            .is_empty()
    });
    variants
}

fn correct_systems_pass(options: &[&str]) {
    let words = documented_words();
    let mut searches = 0;
    for file in files() {
        let name = file.file_stem().and_then(|it| it.to_str()).expect("the name should be text");
        if !words.contains(name) || name == EXERCISE {
            continue;
        }
        let path = file.to_str().expect("the path should be text");
        for variant in correct_variants(file) {
            let mut arguments = [&["check", path, "--output=."], options].concat();
            arguments.extend(variant.iter().flat_map(|it| ["--variant", it]));
            let (has_passed, report) = Project::new().execute(&arguments);
            assert!(has_passed, "stormglass {}\n{report}", arguments.join(" "));
            searches += 1;
        }
    }
    assert!(searches >= 30, "only {searches} searches");
}

in_both_tiers!(correct_systems_pass, &["--seeds=20"], &[]);
