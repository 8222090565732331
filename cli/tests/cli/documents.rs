//! Runs the commands in the documentation, compares their output, and checks the links between
//! documents.

use std::fs;
use std::iter::from_fn;
use std::path::{Path, PathBuf};

use trycmd::TestCases;

use crate::common::{BUILD_ID, add_library, repository_root, run_combined, temp_dir};

/// The scenarios that the README shows.
const EXAMPLES: [&str; 2] = ["examples/hello.ron", "examples/outage.ron"];

/// Reads a page, with LF line endings.
fn read_page(page: &Path) -> String {
    let text = fs::read_to_string(page).expect("the page should be readable");
    text.replace("\r\n", "\n")
}

/// Returns the documentation pages in a repository directory.
fn list_pages(directory: &str) -> Vec<PathBuf> {
    let entries =
        fs::read_dir(repository_root().join(directory)).expect("the directory should be readable");
    let files = entries.map(|entry| entry.expect("the directory entry should be readable").path());
    let mut pages: Vec<PathBuf> =
        files.filter(|file| file.extension().is_some_and(|extension| extension == "md")).collect();
    pages.sort();
    pages
}

/// Copies the README and the guide. For trycmd, each page gets a separate working directory that
/// contains only the scenario library and the [`EXAMPLES`].
fn copy_guide(directory: &Path) -> Vec<PathBuf> {
    let root = repository_root();
    fs::create_dir_all(directory.join("docs/reference"))
        .expect("creating the directory should succeed");
    let mut guide = vec![root.join("README.md")];
    guide.extend(["docs", "docs/reference"].into_iter().flat_map(list_pages));
    for page in &mut guide {
        let copy_path =
            directory.join(page.strip_prefix(&root).expect("the page should be in the repository"));
        fs::write(&copy_path, read_page(page)).expect("copying the file should succeed");
        let working_dir = copy_path.with_extension("in");
        fs::create_dir(&working_dir).expect("creating the directory should succeed");
        add_library(&working_dir);
        fs::create_dir(working_dir.join("examples"))
            .expect("creating the directory should succeed");
        for example in EXAMPLES {
            fs::copy(root.join(example), working_dir.join(example))
                .expect("the example should exist");
        }
        *page = copy_path;
    }
    guide
}

fn run_cases(pages: &[PathBuf], extra_cases: &[&str]) {
    let cases = TestCases::new();
    // Help text wraps at the terminal width.
    cases.env("COLUMNS", "100");
    cases.env("STORMGLASS_TEST_NO_PROGRESS", "1");
    cases.env(BUILD_ID.0, BUILD_ID.1);
    for page in pages {
        cases.case(page);
    }
    for pattern in extra_cases {
        cases.case(pattern);
    }
    cases.run();
}

/// Converts the output of each command in the `console` blocks of a page.
fn map_commands(page: &str, convert: fn(&str) -> String) -> String {
    let mut blocks = page.split("```console\n");
    let mut result = blocks.next().unwrap_or_default().to_owned();
    for block in blocks {
        let (code, rest) = block.split_once("```").expect("the block should end");
        result += "```console\n";
        let mut lines = code.split_inclusive('\n').peekable();
        while let Some(command) = lines.next() {
            let output = String::from_iter(from_fn(|| lines.next_if(|it| !it.starts_with("$ "))));
            result += command;
            result += &convert(&output);
        }
        result += "```";
        result += rest;
    }
    result
}

/// Returns the exit code of a command whose documented output does not state one.
fn implied_exit_code(output: &str) -> &'static str {
    if output.lines().any(|line| line.starts_with("FAIL ")) { "1" } else { "0" }
}

/// Converts an output from the notation of the guide to that of trycmd.
fn to_trycmd(output: &str) -> String {
    let stated = output.strip_prefix("(exit code ").and_then(|it| it.split_once(")\n"));
    let (code, output) = stated.unwrap_or((implied_exit_code(output), output));
    // trycmd drops the last line break of each expected output.
    let end = if !output.is_empty() && !output.ends_with("...\n") { "\n" } else { "" };
    format!("? {code}\n{}{end}", output.replace('…', "[..]"))
}

/// Reverses [`to_trycmd`].
fn from_trycmd(output: &str) -> String {
    let stated = output.strip_prefix("? ").and_then(|it| it.split_once('\n'));
    let (code, output) = stated.filter(|it| it.0.parse::<u8>().is_ok()).unwrap_or(("0", output));
    let output = if output.ends_with("\n\n") { &output[..output.len() - 1] } else { output };
    let output = output.replace("[..]", "…");
    if code == implied_exit_code(&output) {
        output
    } else {
        format!("(exit code {code})\n{output}")
    }
}

/// Runs the blocks of the README and the guide that are fenced as `fence`. With `TRYCMD=overwrite`,
/// updates their output.
fn run_guide(fence: &str, extra_cases: &[&str]) {
    let directory = temp_dir();
    let guide = copy_guide(directory.path());
    // trycmd runs only `console` blocks, so the two fences trade places.
    let swap_fences = |page: &Path| {
        let regular = "```console\n";
        let selected = format!("```{fence}\n");
        let text = read_page(page);
        let parts = text.split(&selected).map(|it| it.replace(regular, &selected));
        parts.collect::<Vec<_>>().join(regular)
    };
    for page in &guide {
        fs::write(page, map_commands(&swap_fences(page), to_trycmd))
            .expect("writing the file should succeed");
    }
    run_cases(&guide, extra_cases);
    if std::env::var_os("TRYCMD").is_some_and(|mode| mode == "overwrite") {
        for copy in &guide {
            let page = copy
                .strip_prefix(directory.path())
                .expect("the copy should be in the temporary directory");
            let text = map_commands(&read_page(copy), from_trycmd);
            fs::write(copy, text).expect("writing the file should succeed");
            fs::write(repository_root().join(page), swap_fences(copy))
                .expect("the page should be writable");
        }
    }
}

#[test]
fn documented_commands_match_their_output() {
    run_guide("console", &["tests/commands/*.md", "tests/commands/*.toml"]);
}

#[test]
#[ignore = "slow: large sweeps, and a million nodes"]
fn slow_documented_commands_match_their_output() {
    run_guide("console,ignore", &[]);
}

#[test]
fn the_fix_in_the_readme_makes_its_example_pass() {
    let [example, second] = EXAMPLES.map(|it| read_page(&repository_root().join(it)));
    let readme = read_page(&repository_root().join("README.md"));
    assert!(readme.contains(&example) && readme.contains(&second));
    let directory = temp_dir();
    let fixed = example.replace("BestEffortMulticast", "EagerMulticast");
    fs::write(directory.path().join("hello.ron"), fixed).unwrap();
    let (output, code) = run_combined(directory.path(), &["run", "hello.ron", "--strict"]);
    assert_eq!(code, Some(0), "{output}");
}

/// The tests above compare the output, so this one checks only that no name is missing.
#[test]
fn the_reference_has_every_command_and_error_code() {
    let directory = temp_dir();
    let help =
        |command: &[&str]| run_combined(directory.path(), &[command, &["--help"]].concat()).0;
    let subcommands = |command: &[&str]| -> Vec<String> {
        let text = help(command);
        let listing = text.lines().take_while(|it| !["Options:", "Arguments:"].contains(it));
        let names = listing.filter_map(|it| it.strip_prefix("  ")?.split(' ').next());
        names.filter(|it| !["", "help"].contains(it)).map(str::to_owned).collect()
    };
    let mut expected = Vec::from_iter(format::Code::ALL.map(|code| format!("explain {code}")));
    for command in subcommands(&[]) {
        let inner = subcommands(&[&command]);
        expected.extend(inner.is_empty().then(|| format!("{command} --help")));
        expected.extend(inner.iter().map(|it| format!("{command} {it} --help")));
    }
    assert!(expected.contains(&"udp run --help".to_owned()));
    let reference = String::from_iter(list_pages("docs/reference").iter().map(|it| read_page(it)));
    expected.retain(|it| !reference.contains(&format!("$ stormglass {it}\n")));
    assert!(expected.is_empty(), "{expected:#?}");
}

#[test]
fn the_guide_does_not_link_to_test_data() {
    for page in list_pages("docs") {
        assert!(!read_page(&page).contains("](../cli/tests"), "{}", page.display());
    }
}

/// Returns a page's text without its code.
fn text_without_code(page: &Path) -> String {
    let text = read_page(page);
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
    let directories = [
        "",
        "protocols",
        "extensions",
        "examples",
        "tests/bench",
        "docs",
        "docs/reference",
        "cli/tests/commands",
    ];
    let mut broken_links = Vec::new();
    let groups = ["protocols", "scenarios", "sim-core"].map(|it| repository_root().join(it));
    let crates = groups.into_iter().flat_map(|it| fs::read_dir(it).unwrap());
    let readmes = crates.map(|it| it.unwrap().path().join("README.md")).filter(|it| it.exists());
    for page in directories.into_iter().flat_map(list_pages).chain(readmes) {
        for rest in text_without_code(&page).split("](").skip(1) {
            let link = rest.split(')').next().unwrap_or_default();
            if link.contains("://") {
                continue;
            }
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            if let Some(name) = heading.strip_prefix("scenario=") {
                let is_exercise =
                    repository_root().join("extensions/playground/exercises").join(name).is_dir();
                let is_built_in = library::FILES.iter().any(|it| it.matches_name(name));
                assert!(is_exercise || is_built_in, "{link}");
                continue;
            }
            let target = match file {
                "" => page.clone(),
                file => page.with_file_name(file),
            };
            let resolves = target.exists()
                && (heading.is_empty()
                    || text_without_code(&target)
                        .lines()
                        .any(|line| line.starts_with('#') && anchor(line) == heading));
            if !resolves {
                broken_links.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken_links.is_empty(), "{broken_links:#?}");
}
