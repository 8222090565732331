//! Scenarios that reference data files: saved runs can still find the files, and changes to the files are detected.

#[path = "files/verdicts.rs"]
mod verdicts;

use std::fs;
use std::path::Path;
use std::process::Command;

use scenarios::run_directory::latest;
use tempfile::TempDir;

/// Runs the command in a directory and returns its output and exit code.
fn stormglass(folder: &Path, arguments: &[&str]) -> (String, Option<i32>) {
    let command = env!("CARGO_BIN_EXE_stormglass");
    let output = Command::new(command)
        .args(arguments)
        .current_dir(folder)
        .output()
        .expect("the command can be run");
    let text = [output.stdout, output.stderr].concat();
    (
        String::from_utf8(text).expect("it prints text"),
        output.status.code(),
    )
}

/// A multicast scenario with 50% message loss, defined by a data file next to it.
const LOSSY: &str = r#"(
    name: "lossy", params: {"n": 4}, nodes: "n",
    network: (recorded: "lossy.csv"),
    protocol: BestEffortMulticast, links: Weaker(FairLoss),
    workload: [(every: "10ms", count: 30, node: 0, do: Multicast("hello"))],
    expect: ["eventually agreement within 1s"],
)"#;

fn lossy() -> TempDir {
    let folder = TempDir::new().expect("a folder");
    let put = |name: &str, text: &str| fs::write(folder.path().join(name), text);
    put("lossy.ron", LOSSY).expect("it is written");
    put("lossy.csv", "time_s,delay_ms,loss\n0,1,0.5\n").expect("it is written");
    folder
}

#[test]
fn run_with_data_files_can_be_plotted_and_minimized() {
    let folder = lossy();
    let ran = stormglass(folder.path(), &["run", "lossy.ron"]);
    assert_eq!(ran.1, Some(1), "{}", ran.0);
    let plot = ["plot", "latest", "--over-time", "messages", "-o", "p.svg"];
    let plotted = stormglass(folder.path(), &plot);
    assert_eq!(plotted.1, Some(0), "{}", plotted.0);
    let shrunk = stormglass(folder.path(), &["shrink", "latest"]);
    assert_eq!(shrunk.1, Some(0), "{}", shrunk.0);
    let small = "lossy.failures/agreement.ron";
    let again = stormglass(folder.path(), &["run", small]);
    assert_eq!(again.1, Some(1), "{}", again.0);
    assert!(again.0.contains("agreement"), "{}", again.0);
}

/// The scenario library and its data files are embedded in the binary.
#[test]
fn library_run_with_data_files_can_be_plotted() {
    let folder = TempDir::new().expect("a folder");
    let ran = stormglass(folder.path(), &["run", "train"]);
    assert_eq!(ran.1, Some(0), "{}", ran.0);
    let plot = ["plot", "latest", "--over-time", "messages", "-o", "p.svg"];
    let plotted = stormglass(folder.path(), &plot);
    assert_eq!(plotted.1, Some(0), "{}", plotted.0);
}

#[test]
fn sweep_reruns_when_a_data_file_changes() {
    let folder = lossy();
    let sweep = || {
        stormglass(
            folder.path(),
            &["sweep", "lossy.ron", "-s", "n=2,4", "--seeds", "2"],
        )
    };
    let rows = || {
        let found = fs::read_to_string(latest(&folder.path().join("runs")).join("runs.csv"));
        found.expect("a sweep leaves its rows")
    };
    sweep();
    let before = rows();
    fs::write(folder.path().join("lossy.csv"), "time_s,delay_ms\n0,70\n").expect("it is written");
    sweep();
    assert_ne!(rows(), before);
}

#[test]
fn scenario_copy_is_all_or_nothing() {
    let folder = TempDir::new().expect("a folder");
    let table = folder.path().join("train.csv");
    fs::write(&table, "mine").expect("it is written");
    let copy = |name| stormglass(folder.path(), &["new", "scenario", name, "--copy", "train"]);
    let (text, exit) = copy("one");
    assert_eq!(exit, Some(2), "{text}");
    assert!(
        text.contains("train.csv already exists; nothing was changed"),
        "{text}"
    );
    assert!(!folder.path().join("one.ron").exists());
    fs::remove_file(&table).expect("it was there");
    for name in ["one", "two"] {
        let (text, exit) = copy(name);
        assert_eq!(exit, Some(0), "{text}");
    }
}

/// On Windows, `runs/latest` is a file that holds a path instead of a symbolic link.
#[test]
fn commands_follow_a_latest_pointer_file() {
    let folder = TempDir::new().expect("a directory");
    let runs = folder.path().join("runs");
    let succeeds = |command: &str| {
        let words: Vec<&str> = command.split(' ').collect();
        let (text, code) = stormglass(folder.path(), &words);
        assert_eq!(code, Some(0), "{command}: {text}");
    };
    let cases: [(&str, &[&str]); 3] = [
        (
            "run eager",
            &[
                "show",
                "trace",
                "explain latest",
                "view",
                "bundle",
                "export --to csv",
            ],
        ),
        (
            "sweep eager-messages -s n=4,8 --seeds 2",
            &["plot latest", "report latest"],
        ),
        ("udp run eager", &["replay"]),
    ];
    for (producer, consumers) in cases {
        succeeds(producer);
        if let Ok(target) = fs::read_link(runs.join("latest")) {
            fs::remove_file(runs.join("latest")).expect("it is a link");
            let pointer = format!("stormglass run: {}\n", target.display());
            fs::write(runs.join("latest"), pointer).expect("a file");
        }
        consumers.iter().copied().for_each(succeeds);
    }
}

#[test]
fn crlf_line_endings_give_the_same_results() {
    let results = |newline: &str| {
        let folder = TempDir::new().expect("a directory");
        let library = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
        for topic in ["links", "overlays"] {
            for entry in fs::read_dir(library.join(topic)).expect("a directory") {
                let entry = entry.expect("an entry");
                let Ok(text) = fs::read_to_string(entry.path()) else {
                    continue;
                };
                let text = text.replace("\r\n", "\n").replace('\n', newline);
                fs::write(folder.path().join(entry.file_name()), text).expect("a file");
            }
        }
        // These scenarios read data files, whose content is part of a run's id.
        let scenarios = ["train.ron", "roads.ron", "regions.ron", "graph-file.ron"];
        let words = [&["run", "--all-variants"][..], &scenarios].concat();
        let (text, code) = stormglass(folder.path(), &words);
        assert_eq!(code, Some(0), "{text}");
        fs::read_to_string(folder.path().join("runs/index.jsonl")).expect("an index")
    };
    assert_eq!(results("\r\n"), results("\n"));
}

#[test]
fn a_name_that_windows_reserves_is_rejected_everywhere() {
    let folder = TempDir::new().expect("a directory");
    let commands: [&[&str]; 3] = [
        &["run", "eager", "--set", r#"name="aux""#],
        &["run", "eager", "--set", r#"name="draft.""#],
        &["new", "scenario", "nul", "--copy", "eager"],
    ];
    for words in commands {
        let (text, code) = stormglass(folder.path(), words);
        assert_eq!(code, Some(2), "{text}");
        assert!(text.contains("Windows does not allow"), "{text}");
    }
}
