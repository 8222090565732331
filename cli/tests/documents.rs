//! Runs the commands in the documentation, compares their output, and checks the links between documents.

mod common;

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use trycmd::TestCases;

fn root() -> PathBuf {
    let above = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    dunce::canonicalize(above).expect("the repository is above the crate")
}

/// Reads a page, with LF line endings.
fn read(page: &Path) -> String {
    let text = fs::read_to_string(page).expect("a page");
    text.replace("\r\n", "\n")
}

/// Returns the documentation pages in a repository directory.
fn pages(folder: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(root().join(folder)).expect("a folder");
    let files = entries.map(|entry| entry.expect("a file").path());
    let mut pages: Vec<PathBuf> = files
        .filter(|file| file.extension().is_some_and(|extension| extension == "md"))
        .collect();
    pages.sort();
    pages
}

/// Copies the README and the guide. Each page gets a separate working directory for trycmd, which contains only the scenario library.
fn guide(folder: &Path) -> Vec<PathBuf> {
    let root = root();
    fs::create_dir(folder.join("docs")).expect("a new folder");
    let mut guide = vec![root.join("README.md")];
    guide.extend(pages("docs"));
    for page in &mut guide {
        let place = folder.join(page.strip_prefix(&root).expect("it is in the repository"));
        fs::write(&place, read(page)).expect("a copy");
        let own = place.with_extension("in");
        fs::create_dir(&own).expect("a new folder");
        common::add_library(&own);
        *page = place;
    }
    guide
}

fn run(pages: &[PathBuf], others: &[&str]) {
    let cases = TestCases::new();
    // Help text wraps at the terminal width.
    cases.env("COLUMNS", "100");
    for page in pages {
        cases.case(page);
    }
    for other in others {
        cases.case(other);
    }
    cases.run();
}

/// Runs the console blocks in the README, the guide and `commands/`.
#[test]
fn documented_commands_match_their_output() {
    let folder = TempDir::new().expect("a folder");
    let guide = guide(folder.path());
    run(&guide, &["tests/commands/*.md", "tests/commands/*.toml"]);
    if std::env::var_os("TRYCMD").is_some_and(|mode| mode == "overwrite") {
        for copy in &guide {
            let page = copy.strip_prefix(folder.path()).expect("it is a copy");
            fs::copy(copy, root().join(page)).expect("the page can be updated");
        }
    }
}

/// Runs the slow commands, which are fenced as `console,ignore`.
#[test]
#[ignore = "heavy: a million nodes, for the release suite"]
fn slow_documented_commands_match_their_output() {
    let folder = TempDir::new().expect("a folder");
    let guide = guide(folder.path());
    for page in &guide {
        let text = read(page);
        let heavy = text
            .replace("```console\n", "```text\n")
            .replace("```console,ignore\n", "```console\n");
        fs::write(page, heavy).expect("it can be written");
    }
    run(&guide, &[]);
}

/// Returns a page's text without its code.
fn prose(page: &Path) -> String {
    let text = read(page);
    text.split("\n```").step_by(2).collect()
}

/// Returns the link anchor for a heading.
fn anchor(heading: &str) -> String {
    let heading = heading.trim_start_matches('#').trim().to_lowercase();
    heading
        .chars()
        .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'))
        .map(|c| if c == ' ' { '-' } else { c })
        .collect()
}

/// Detects broken links after a file or heading is renamed.
#[test]
fn links_resolve_to_files_and_headings() {
    let folders = ["", "bench", "docs", "cli/tests/commands"];
    let mut dead = Vec::new();
    for page in folders.into_iter().flat_map(pages) {
        for rest in prose(&page).split("](").skip(1) {
            let link = rest.split(')').next().unwrap_or_default();
            if link.contains("://") {
                continue;
            }
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => page.clone(),
                file => page.with_file_name(file),
            };
            let leads = target.exists()
                && (heading.is_empty()
                    || prose(&target)
                        .lines()
                        .any(|line| line.starts_with('#') && anchor(line) == heading));
            if !leads {
                dead.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(dead.is_empty(), "{dead:#?}");
}
