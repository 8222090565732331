//! The interface that scripts depend on: file names, the parameter `n`, JSON output, exit codes and output streams.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use serde_json::Value;
use tempfile::TempDir;

/// Runs the command in a temporary directory with the scenario library in `scenarios/`.
fn stormglass(arguments: &[&str]) -> Output {
    let folder = TempDir::new().expect("a folder");
    let command = env!("CARGO_BIN_EXE_stormglass");
    let output = Command::new(command)
        .args(arguments)
        .arg("--runs")
        .arg(folder.path())
        .current_dir(root())
        .output();
    output.expect("the command can be run")
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the output of `run --json`.
fn json(arguments: &[&str]) -> Value {
    let output = stormglass(&[&["run", "--json"], arguments].concat());
    let text = String::from_utf8(output.stdout).expect("JSON is UTF-8");
    serde_json::from_str(&text).unwrap_or_else(|error| {
        panic!(
            "{error} in {text}\n{}",
            String::from_utf8_lossy(&output.stderr)
        );
    })
}

/// The library scenarios reproduce the table of failure-free costs for any n and any seed.
#[test]
fn library_scenarios_match_the_cost_table() {
    type Cost = fn(u64) -> (u64, u64);
    let table: [(&str, &[&str], Cost); 3] = [
        ("scenarios/multicast/best-effort.ron", &[], |n| (n - 1, n)),
        ("scenarios/multicast/eager.ron", &[], |n| {
            (n * (n - 1), n * n)
        }),
        (
            "scenarios/multicast/eager.ron",
            &["--variant", "literal"],
            |n| (n * n - 1, n * (n + 1)),
        ),
    ];
    for (file, variant, cost) in table {
        for n in [3, 5, 10, 100] {
            for seed in ["1", "99"] {
                let size = format!("n={n}");
                let arguments = [&[file, "-p", &size, "--seed", seed], variant].concat();
                let document = json(&arguments);
                let run = &document["runs"][0];
                let metrics = &run["metrics"];
                let counted = (
                    metrics["messages"].as_u64(),
                    metrics["messages_with_self"].as_u64(),
                    metrics["steps"].as_u64(),
                );
                let (net, with_self) = cost(n);
                assert_eq!(
                    counted,
                    (Some(net), Some(with_self), Some(1)),
                    "{arguments:?}"
                );
                assert_eq!(run["verdict"], "pass", "{arguments:?}");
            }
        }
    }
}

/// The output is one JSON document with a schema, and each run has the fields that scripts depend on.
#[test]
fn json_contains_documented_fields() {
    let document = json(&[
        "scenarios/multicast/eager-sender-crash.ron",
        "--all-variants",
    ]);
    assert_eq!(document["schema"], "stormglass.run/1");
    let runs = document["runs"].as_array().expect("a list");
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
    assert_eq!(runs[0]["metrics"]["messages"], 18);
    let agreement = &runs[1]["properties"][0];
    assert_eq!(
        (&agreement["name"], &agreement["number"]),
        (&"agreement".into(), &"RB4".into())
    );
    assert_eq!(
        (&agreement["verdict"], &agreement["meant_to_break"]),
        (&"violated".into(), &true.into())
    );
    assert_eq!(agreement["violation"]["nodes"], serde_json::json!([3, 4]));
    let why = agreement["violation"]["why"].as_array().expect("reasons");
    let events: Vec<u64> = why
        .iter()
        .filter_map(|reason| reason["event"].as_u64())
        .collect();
    assert!(
        events.is_sorted() && events.len() >= 4,
        "in causal order: {events:?}"
    );
    let crash = why
        .iter()
        .find(|reason| reason["cause"] == "faults[0]")
        .expect("the crash is a reason");
    let file = fs::read_to_string(root().join("scenarios/multicast/eager-sender-crash.ron"))
        .expect("it is there");
    let line = usize::try_from(crash["line"].as_u64().expect("a line")).expect("small");
    assert!(
        file.lines()
            .nth(line - 1)
            .expect("in the file")
            .contains("Crash(node: 0"),
        "line {line}"
    );
}

/// The run is long enough that only the kill can stop it this early.
#[test]
#[expect(clippy::disallowed_methods, reason = "another process is waited for")]
fn killed_run_leaves_a_partial_trace() {
    let folder = TempDir::new().expect("a folder");
    let mut run = Command::new(env!("CARGO_BIN_EXE_stormglass"))
        .args(["run", "scenarios/multicast/eager.ron", "-p", "n=2000"])
        .args(["--trace", "full", "--quiet", "--runs"])
        .arg(folder.path())
        .current_dir(root())
        .spawn()
        .expect("the command can be run");
    let size = || {
        let mut runs = fs::read_dir(folder.path().join("eager")).ok()?;
        let part = runs.next()?.ok()?.path().join("trace.part");
        fs::metadata(&part).ok().map(|file| (part, file.len()))
    };
    let part = loop {
        match size() {
            Some((part, length)) if length > 300_000 => break part,
            _ => assert_eq!(run.try_wait().expect("it can be asked"), None),
        }
        std::thread::sleep(std::time::Duration::from_millis(5));
    };
    run.kill().expect("it goes on");
    run.wait().expect("it was killed");
    // An incomplete chunk is lost.
    let length = fs::metadata(&part).expect("it is there").len();
    let file = fs::OpenOptions::new().write(true).open(&part);
    let cut = file.and_then(|file| file.set_len(length - 1));
    cut.expect("it can be cut");
    let place = part.parent().expect("a folder").display().to_string();
    let output = stormglass(&["trace", &place, "--numbers", "--after", "8190"]);
    assert_eq!(output.status.code(), Some(0));
    let text = String::from_utf8_lossy(&output.stdout);
    let first = text.lines().nth(1).expect("an event");
    assert!(first.trim_start().starts_with("8191 "), "{first}");
    let last = text.lines().last().expect("an event").trim_start();
    let last = last.split(' ').next().expect("its number");
    let warning = String::from_utf8_lossy(&output.stderr);
    let cut_off =
        format!("the trace is truncated after event {last} because the run did not finish");
    assert!(
        warning.starts_with("warning: ") && warning.contains(&cut_off),
        "{warning}"
    );
    // Commands that need the whole trace also work on the partial one.
    let output = stormglass(&["trace", &place, "--why", "8191"]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}

/// Starts a long run whose run directory is under the given path.
#[cfg(unix)]
fn long_run(folder: &Path) -> Child {
    let run = Command::new(env!("CARGO_BIN_EXE_stormglass"))
        .args([
            "run",
            "scenarios/multicast/eager.ron",
            "-p",
            "n=3000",
            "--runs",
        ])
        .arg(folder)
        .current_dir(root())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    run.expect("the command can be run")
}

/// A non-interactive run must stop without a second Ctrl-C.
#[test]
#[cfg(unix)]
#[expect(clippy::disallowed_methods, reason = "another process is waited for")]
fn single_interrupt_stops_a_non_interactive_run() {
    use rustix::process::{Pid, Signal, kill_process};

    let folder = TempDir::new().expect("a folder");
    let run = long_run(folder.path());
    while !folder.path().join("eager").exists() {
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    let id = Pid::from_child(&run);
    kill_process(id, Signal::INT).expect("it goes on");
    let output = run.wait_with_output().expect("it ends");
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!((output.status.code(), &*said), (Some(130), "interrupted\n"));
    assert_eq!(output.stdout, b"");
}

/// The processes write identical output and do not interfere with each other.
#[test]
fn concurrent_identical_runs_share_a_run_directory() {
    let folder = TempDir::new().expect("a folder");
    let run = |_| {
        let run = Command::new(env!("CARGO_BIN_EXE_stormglass"))
            .args([
                "run",
                "scenarios/multicast/eager.ron",
                "-p",
                "n=30",
                "--runs",
            ])
            .arg(folder.path())
            .current_dir(root())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn();
        run.expect("the command can be run")
    };
    let runs: Vec<Child> = (0..8).map(run).collect();
    for run in runs {
        let output = run.wait_with_output().expect("it ends");
        assert_eq!(output.status.code(), Some(0), "{output:?}");
    }
    let latest = scenarios::run_directory::latest(folder.path());
    let files = fs::read_dir(&latest).expect("a folder");
    let names = files.map(|file| file.expect("a file").file_name().into_string());
    let mut names: Vec<String> = names.map(|name| name.expect("a plain name")).collect();
    names.sort();
    let whole = [
        "host.json",
        "metrics.csv",
        "report.txt",
        "result.json",
        "scenario.resolved.ron",
        "trace.bin",
    ];
    assert_eq!(names, whole);
    let index = fs::read_to_string(folder.path().join("index.jsonl")).expect("a list");
    let lines = index.lines().map(serde_json::from_str::<Value>);
    assert_eq!(lines.filter(Result::is_ok).count(), 8, "{index}");
    let trace = stormglass(&["trace", &latest.display().to_string()]);
    assert_eq!((trace.status.code(), trace.stderr), (Some(0), vec![]));
}
