//! The commands and screens of the documents, run as they stand there, and the links between documents.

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

/// The pages of a folder of the repository.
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
    // Help is broken to the width of the terminal.
    cases.env("COLUMNS", "100");
    for page in pages {
        cases.case(page);
    }
    for other in others {
        cases.case(other);
    }
    cases.run();
}

/// The console blocks of the README and the guide, and those of `commands/`.
#[test]
fn documented_commands_do_what_the_documents_say() {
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

/// Those that take long are fenced as `console,ignore`.
#[test]
#[ignore = "heavy: a million nodes, for the release suite"]
fn heavy_commands_do_what_the_documents_say() {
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

/// A page without its code.
fn prose(page: &Path) -> String {
    let text = read(page);
    text.split("\n```").step_by(2).collect()
}

/// What a link calls a heading.
fn anchor(heading: &str) -> String {
    let heading = heading.trim_start_matches('#').trim().to_lowercase();
    heading
        .chars()
        .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'))
        .map(|c| if c == ' ' { '-' } else { c })
        .collect()
}

/// A file that is renamed, or a heading, leaves no dead link behind.
#[test]
fn links_lead_to_files_and_headings() {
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
