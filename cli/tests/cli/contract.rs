//! The interface that scripts depend on: file names, the parameter `n`, JSON output, exit codes and
//! output streams.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use serde_json::Value;

use crate::common::{BUILD_ID, PROGRAM, output_of, repository_root, stormglass, temp_dir, to_text};

/// Runs the command in the repository root, and saves its runs in a temporary directory.
fn run_in_repository(arguments: &[&str]) -> Output {
    let directory = temp_dir();
    let mut command = stormglass();
    command.args(arguments).current_dir(repository_root());
    output_of(command.arg("--runs-dir").arg(directory.path()))
}

/// Returns the output of `run --json`.
fn run_json(arguments: &[&str]) -> Value {
    let output = run_in_repository(&[&["run", "--json"], arguments].concat());
    let text = String::from_utf8(output.stdout).expect("the output should be UTF-8");
    serde_json::from_str(&text).unwrap_or_else(|error| {
        panic!("{error} in {text}\n{}", String::from_utf8_lossy(&output.stderr));
    })
}

/// The library scenarios reproduce the table of failure-free costs for any n and any seed.
#[test]
fn library_scenarios_match_the_cost_table() {
    type Cost = fn(u64) -> (u64, u64);
    let table: [(&str, &[&str], Cost); 3] = [
        ("scenarios/library/multicast/best-effort.ron", &[], |n| (n - 1, n)),
        ("scenarios/library/multicast/eager.ron", &[], |n| (n * (n - 1), n * n)),
        ("scenarios/library/multicast/eager.ron", &["--variant", "literal"], |n| {
            (n * n - 1, n * (n + 1))
        }),
    ];
    for (file, variant, cost) in table {
        for n in [3, 5, 10, 100] {
            for seed in ["1", "99"] {
                let size = format!("n={n}");
                let arguments = [&[file, "-p", &size, "--seed", seed], variant].concat();
                let document = run_json(&arguments);
                let run = &document["runs"][0];
                let metrics = &run["metrics"];
                let actual = (
                    metrics["messages"].as_u64(),
                    metrics["messages_with_self"].as_u64(),
                    metrics["steps"].as_u64(),
                );
                let (to_others, with_self) = cost(n);
                assert_eq!(actual, (Some(to_others), Some(with_self), Some(1)), "{arguments:?}");
                assert_eq!(run["verdict"], "pass", "{arguments:?}");
            }
        }
    }
}

/// The output is one JSON document with a schema, and each run has the fields that scripts depend
/// on.
#[test]
fn json_contains_documented_fields() {
    let document =
        run_json(&["scenarios/library/multicast/eager-sender-crash.ron", "--all-variants"]);
    assert_eq!(document["schema"], "stormglass.run/1");
    let runs = document["runs"].as_array().expect("`runs` should be an array");
    assert_eq!(runs.len(), 2);
    for (run, variant) in runs.iter().zip([Value::Null, "no-relay".into()]) {
        assert_eq!(run["scenario"], "eager-sender-crash");
        assert_eq!(run["variant"], variant);
        assert_eq!(run["seed"], 42);
        assert_eq!(run["params"], serde_json::json!({ "n": 5, "k": 2 }));
        assert_eq!(run["verdict"], "pass");
        assert_eq!(run["faults"][0]["id"], "faults[0]");
        assert_eq!(run["faults"][0]["fired"], 1);
        assert_eq!(run["fingerprint"].as_str().map(str::len), Some(19));
    }
    assert_eq!(runs[0]["metrics"]["sends"], 18);
    let agreement = &runs[1]["properties"][0];
    assert_eq!((&agreement["name"], &agreement["number"]), (&"agreement".into(), &"RB4".into()));
    assert_eq!(
        (&agreement["verdict"], &agreement["expects_violation"]),
        (&"violated".into(), &true.into())
    );
    assert_eq!(agreement["violation"]["nodes"], serde_json::json!([3, 4]));
    let explanation = &runs[1]["explanation"];
    let rows = explanation["short"]["rows"].as_array().expect("`rows` should be an array");
    let events: Vec<u64> = rows.iter().filter_map(|row| row["event"].as_u64()).collect();
    assert!(
        events.is_sorted() && events.len() >= 4,
        "the events should be in causal order: {events:?}"
    );
    let notes = explanation["notes"].as_array().expect("`notes` should be an array");
    let cause = notes.iter().find(|note| note["kind"] == "necessary_faults");
    let crash = &cause.expect("the explanation should name the cause")["faults"][0];
    assert_eq!(crash["id"], "faults[0]");
    let file = fs::read_to_string(
        repository_root().join("scenarios/library/multicast/eager-sender-crash.ron"),
    )
    .expect("the scenario file should be readable");
    let line =
        usize::try_from(crash["line"].as_u64().expect("the cause should have a line number"))
            .expect("the value should fit in the target type");
    assert!(
        file.lines()
            .nth(line - 1)
            .expect("the line should be in the file")
            .contains("Crash(node: 0"),
        "line {line}"
    );
}

/// The run is so long that it cannot finish before the test kills it.
#[test]
#[expect(clippy::disallowed_methods, reason = "the test waits for another process")]
fn killed_run_leaves_a_partial_trace() {
    let directory = temp_dir();
    let mut run = stormglass()
        .args(["run", "scenarios/library/multicast/eager.ron", "-p", "n=2000"])
        .args(["--trace", "full", "--quiet", "--runs-dir"])
        .arg(directory.path())
        .current_dir(repository_root())
        .spawn()
        .expect("the command should start");
    let size = || {
        let mut runs = fs::read_dir(directory.path().join("eager")).ok()?;
        let partial_trace = runs.next()?.ok()?.path().join("trace.part");
        fs::metadata(&partial_trace).ok().map(|file| (partial_trace, file.len()))
    };
    let partial_trace = loop {
        match size() {
            Some((partial_trace, length)) if length > 300_000 => break partial_trace,
            _ => assert_eq!(run.try_wait().expect("polling the process should succeed"), None),
        }
        std::thread::sleep(std::time::Duration::from_millis(5));
    };
    run.kill().expect("the process should still be running");
    run.wait().expect("waiting for the process should succeed");
    // Truncate the file so that its last chunk is incomplete. The reader must skip that chunk.
    let length = fs::metadata(&partial_trace).expect("the partial trace should exist").len();
    let file = fs::OpenOptions::new().write(true).open(&partial_trace);
    let truncate_result = file.and_then(|file| file.set_len(length - 1));
    truncate_result.expect("truncating the trace should succeed");
    let run_dir =
        partial_trace.parent().expect("the trace should be in a directory").display().to_string();
    let output = run_in_repository(&["trace", &run_dir, "--numbers", "--after", "8190"]);
    assert_eq!(output.status.code(), Some(0));
    let text = String::from_utf8_lossy(&output.stdout);
    let first = text.lines().nth(1).expect("the trace should contain an event");
    assert!(first.trim_start().starts_with("8191 "), "{first}");
    let last = text.lines().last().expect("the trace should contain an event").trim_start();
    let last = last.split(' ').next().expect("the line should start with an event number");
    let warning = String::from_utf8_lossy(&output.stderr);
    let expected_warning =
        format!("the trace is truncated after event {last} because the run did not finish");
    assert!(warning.starts_with("warning: ") && warning.contains(&expected_warning), "{warning}");
    // Commands that need the whole trace also work on the partial one.
    let output = run_in_repository(&["trace", &run_dir, "--causes-of", "8191"]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}

/// Starts a run of `eager` with a parameter such as `n=30`. The run is saved under `directory`.
fn spawn_run(directory: &Path, parameter: &str) -> Child {
    let run = stormglass()
        .args(["run", "scenarios/library/multicast/eager.ron"])
        .args(["-p", parameter, "--runs-dir"])
        .arg(directory)
        .current_dir(repository_root())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    run.expect("the command should start")
}

/// A non-interactive run must stop without a second Ctrl-C, and report its results so far.
#[test]
#[cfg(unix)]
#[expect(clippy::disallowed_methods, reason = "the test waits for another process")]
fn single_interrupt_stops_a_non_interactive_run() {
    use rustix::process::{Pid, Signal, kill_process};

    let directory = temp_dir();
    let run = spawn_run(directory.path(), "n=3000");
    while !directory.path().join("eager").exists() {
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    let id = Pid::from_child(&run);
    kill_process(id, Signal::INT).expect("the process should still be running");
    let output = run.wait_with_output().expect("waiting for the process should succeed");
    let report = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(130));
    assert!(report.contains("was interrupted") && report.contains("INCONCLUSIVE"), "{report}");
}

/// The processes write identical output and do not interfere with each other.
#[test]
fn concurrent_identical_runs_share_a_run_directory() {
    let directory = temp_dir();
    let run = |_| spawn_run(directory.path(), "n=30");
    let runs: Vec<Child> = (0..8).map(run).collect();
    for run in runs {
        let output = run.wait_with_output().expect("waiting for the process should succeed");
        assert_eq!(output.status.code(), Some(0), "{output:?}");
    }
    let latest = run::storage::run_directory::latest(directory.path());
    let files = fs::read_dir(&latest).expect("the run directory should be readable");
    let names = files.map(|file| {
        file.expect("the directory entry should be readable").file_name().into_string()
    });
    let mut names: Vec<String> =
        names.map(|name| name.expect("the file name should be UTF-8")).collect();
    names.sort();
    let expected_files = [
        "host.json",
        "metrics.csv",
        "report.txt",
        "result.json",
        "scenario.resolved.ron",
        "trace.bin",
    ];
    assert_eq!(names, expected_files);
    let index = fs::read_to_string(directory.path().join("index.jsonl"))
        .expect("the index should be readable");
    let lines = index.lines().map(serde_json::from_str::<Value>);
    assert_eq!(lines.filter(Result::is_ok).count(), 8, "{index}");
    let trace = run_in_repository(&["trace", &latest.display().to_string()]);
    assert_eq!((trace.status.code(), trace.stderr), (Some(0), vec![]));
}

#[test]
fn renamed_binary_suggests_cargo_only_under_cargo() {
    // A hard link must be on the same file system as its target.
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let renamed = directory.path().join(format!("sg-0.1{}", std::env::consts::EXE_SUFFIX));
    fs::hard_link(PROGRAM, &renamed).unwrap();
    let mut command = Command::new(&renamed);
    command.args(["run", "eager", "--set", r#"expect=["messages == 0"]"#]);
    command.current_dir(&directory).env(BUILD_ID.0, BUILD_ID.1);

    let report = to_text(&output_of(command.env("CARGO_MANIFEST_DIR", ".")).stdout);
    assert!(report.contains(" cargo run -- view latest"), "{report}");
    let report = to_text(&output_of(command.env_remove("CARGO_MANIFEST_DIR")).stdout);
    assert!(report.contains(renamed.to_str().unwrap()), "{report}");
}

#[test]
fn a_wrong_flag_prints_a_few_lines() {
    for command in ["run", "check", "sweep", "view", "udp run"] {
        let output = output_of(stormglass().args(command.split(' ')).arg("--bogus"));
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(text.contains("--help") && text.lines().count() <= 6, "{text}");
    }
}

#[test]
fn an_unknown_protocol_in_a_protocol_crate_suggests_cargo_run() {
    let directory = temp_dir();
    let run = |arguments: &str| {
        let output =
            output_of(stormglass().args(arguments.split(' ')).current_dir(directory.path()));
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    run("new protocol relay");
    assert!(run("run relay/scenarios/relay.ron").contains("`cargo run --`"));
    let [inside, outside] =
        ["relay/scenarios/relay.ron", "s.ron"].map(|it| directory.path().join(it));
    fs::copy(inside, outside).unwrap();
    let text = run("run s.ron");
    assert!(text.contains("unknown protocol") && !text.contains("cargo run"), "{text}");
}
