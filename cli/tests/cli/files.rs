//! Scenarios that reference data files: saved runs can still find the files, and changes to the
//! files are detected.

use std::fs;

use run::storage::run_directory::latest;
use tempfile::TempDir;

use crate::common::{library_dir, run_combined, run_successfully, temp_dir};

/// A multicast scenario with 50% message loss, whose latencies are in a data file next to it.
const LOSSY: &str = r#"(
    name: "lossy", params: {"n": 4}, nodes: "n",
    network: (loss: 0.5, regions: (matrix: "lossy.csv")),
    protocol: BestEffortMulticast, links: Weaker(FairLoss),
    workload: [(every: "10ms", count: 30, node: 0, do: Multicast("hello"))],
    expect: ["eventually agreement within 1s"],
)"#;

fn lossy_scenario_dir() -> TempDir {
    let directory = temp_dir();
    let write_file = |name: &str, text: &str| fs::write(directory.path().join(name), text);
    write_file("lossy.ron", LOSSY).expect("writing the file should succeed");
    write_file("lossy.csv", "1,2\n2,1\n").expect("writing the file should succeed");
    directory
}

#[test]
fn run_with_data_files_can_be_plotted_and_minimized() {
    let directory = lossy_scenario_dir();
    let run_output = run_combined(directory.path(), &["run", "lossy.ron"]);
    assert_eq!(run_output.1, Some(1), "{}", run_output.0);
    let plot = ["plot", "latest", "--over-time", "messages", "-o", "p.svg"];
    run_successfully(directory.path(), &plot);
    run_successfully(directory.path(), &["check", "--shrink", "latest"]);
    let minimized_path = "lossy.failures/agreement.ron";
    let rerun_output = run_combined(directory.path(), &["run", minimized_path]);
    assert_eq!(rerun_output.1, Some(1), "{}", rerun_output.0);
    assert!(rerun_output.0.contains("agreement"), "{}", rerun_output.0);
}

/// The scenario library and its data files are embedded in the binary.
#[test]
fn library_run_with_data_files_can_be_plotted() {
    let directory = temp_dir();
    run_successfully(directory.path(), &["run", "roads"]);
    run_successfully(directory.path(), &["sweep", "graph-file", "--runs-dir", "sweeps"]);
    let plot = ["plot", "latest", "--over-time", "messages", "-o", "p.svg"];
    run_successfully(directory.path(), &plot);
}

#[test]
fn sweep_reruns_when_a_data_file_changes() {
    let directory = lossy_scenario_dir();
    let sweep =
        || run_combined(directory.path(), &["sweep", "lossy.ron", "-s", "n=2,4", "--seeds", "2"]);
    let rows = || {
        let contents = fs::read_to_string(latest(&directory.path().join("runs")).join("runs.csv"));
        contents.expect("the sweep should write runs.csv")
    };
    sweep();
    let before = rows();
    fs::write(directory.path().join("lossy.csv"), "1,70\n70,1\n")
        .expect("writing the file should succeed");
    sweep();
    assert_ne!(rows(), before);
}

#[test]
fn scenario_copy_is_all_or_nothing() {
    let directory = temp_dir();
    let table = directory.path().join("roads.csv");
    fs::write(&table, "mine").expect("writing the file should succeed");
    let copy = |name| run_combined(directory.path(), &["new", "scenario", name, "--copy", "roads"]);
    let (text, exit) = copy("one");
    assert_eq!(exit, Some(2), "{text}");
    assert!(text.contains("roads.csv already exists; nothing was changed"), "{text}");
    assert!(!directory.path().join("one.ron").exists());
    fs::remove_file(&table).expect("the file should be removable");
    for name in ["one", "two"] {
        let (text, exit) = copy(name);
        assert_eq!(exit, Some(0), "{text}");
    }
}

/// On Windows, `runs/latest` is not a symbolic link but a regular file that contains a path.
#[test]
fn commands_follow_a_latest_pointer_file() {
    let directory = temp_dir();
    let runs = directory.path().join("runs");
    let assert_succeeds = |command: &str| {
        let arguments: Vec<&str> = command.split(' ').collect();
        run_successfully(directory.path(), &arguments);
    };
    let cases: [(&str, &[&str]); 3] = [
        (
            "run eager",
            &["trace", "explain latest", "view", "export --to bundle", "export --to csv"],
        ),
        ("sweep eager-messages -s n=4,8 --seeds 2", &["plot latest", "view latest"]),
        ("udp run eager", &["udp replay"]),
    ];
    for (producer, consumers) in cases {
        assert_succeeds(producer);
        if let Ok(target) = fs::read_link(runs.join("latest")) {
            fs::remove_file(runs.join("latest")).expect("the link should be removable");
            let pointer = format!("stormglass run: {}\n", target.display());
            fs::write(runs.join("latest"), pointer).expect("writing the file should succeed");
        }
        consumers.iter().copied().for_each(assert_succeeds);
    }
}

#[test]
fn crlf_line_endings_give_the_same_results() {
    let results = |newline: &str| {
        let directory = temp_dir();
        let library = library_dir();
        for topic in ["links", "overlays"] {
            for entry in
                fs::read_dir(library.join(topic)).expect("the directory should be readable")
            {
                let entry = entry.expect("the directory entry should be readable");
                let Ok(text) = fs::read_to_string(entry.path()) else {
                    continue;
                };
                let text = text.replace("\r\n", "\n").replace('\n', newline);
                fs::write(directory.path().join(entry.file_name()), text)
                    .expect("writing the file should succeed");
            }
        }
        // These scenarios read data files, whose content is part of a run's id.
        let scenarios = ["roads.ron", "regions.ron", "graph-file.ron"];
        let arguments = [&["run", "--all-variants"][..], &scenarios].concat();
        let (text, code) = run_combined(directory.path(), &arguments);
        assert_eq!(code, Some(0), "{text}");
        fs::read_to_string(directory.path().join("runs/index.jsonl"))
            .expect("the index should be readable")
    };
    assert_eq!(results("\r\n"), results("\n"));
}

#[test]
fn a_name_that_windows_reserves_is_rejected_everywhere() {
    let directory = temp_dir();
    let commands: [&[&str]; 3] = [
        &["run", "eager", "--set", r#"name="aux""#],
        &["run", "eager", "--set", r#"name="draft.""#],
        &["new", "scenario", "nul", "--copy", "eager"],
    ];
    for arguments in commands {
        let (text, code) = run_combined(directory.path(), arguments);
        assert_eq!(code, Some(2), "{text}");
        assert!(text.contains("Windows does not allow"), "{text}");
    }
}
