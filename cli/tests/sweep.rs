//! Checks that a sweep that is killed with SIGKILL and resumed produces the same bytes as an uninterrupted sweep.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

const FILES: [&str; 5] = [
    "runs.jsonl",
    "runs.csv",
    "points.csv",
    "sweep.json",
    "part-1-of-1.jsonl",
];

/// Assertions for the sweep. The fitted slope at such small n differs from the asymptotic one.
const EXPECT: [&str; 2] = [
    "--set",
    "sweep.expect=[\"exponent(messages, n) in 1.9 .. 2.15\"]",
];

fn sweep(out: &Path, more: &[&str]) -> Command {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/sweeps/eager-messages.ron");
    let mut command = Command::new(env!("CARGO_BIN_EXE_stormglass"));
    command
        .arg("sweep")
        .arg(file)
        .args([
            "-s",
            "n=4,8,16..=64",
            "--seeds",
            "150",
            EXPECT[0],
            EXPECT[1],
            "--runs",
        ])
        .arg(out)
        .args(more);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    command
}

fn done(mut command: Command) -> Output {
    let output = command.output().expect("the command runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{said}");
    output
}

/// Returns the directory of the only sweep under `out`.
fn folder(out: &Path) -> Option<PathBuf> {
    let entries = fs::read_dir(out.join("eager-messages")).ok()?;
    let mut folders = entries.map(|entry| entry.expect("a folder").path());
    folders.next()
}

fn files(out: &Path) -> Vec<Vec<u8>> {
    let folder = folder(out).expect("there is a sweep");
    let read =
        |name: &&str| fs::read(folder.join(name)).unwrap_or_else(|error| panic!("{name}: {error}"));
    FILES.iter().map(read).collect()
}

/// Returns the current number of lines in the partial results file.
fn lines(out: &Path) -> usize {
    let part = folder(out).map(|folder| folder.join("part-1-of-1.jsonl"));
    let bytes = part
        .and_then(|part| fs::read(part).ok())
        .unwrap_or_default();
    bytes.iter().filter(|byte| **byte == b'\n').count()
}

#[test]
fn killed_sweep_resumes_with_identical_output() {
    let (peace, war) = (
        TempDir::new().expect("a folder"),
        TempDir::new().expect("a folder"),
    );
    done(sweep(peace.path(), &["-j1"]));
    let mut killed = 0;
    for jobs in ["-j1", "-j2", "-j3"] {
        let before = lines(war.path());
        let mut child = sweep(war.path(), &[jobs])
            .spawn()
            .expect("the command runs");
        let deadline = Instant::now() + Duration::from_secs(60);
        while lines(war.path()) < before + 100 && child.try_wait().expect("a child").is_none() {
            assert!(Instant::now() < deadline, "no run was done in a minute");
            std::thread::yield_now();
        }
        let running = child.try_wait().expect("a child").is_none();
        // On Unix this is SIGKILL.
        child.kill().expect("it is ours");
        child.wait().expect("it has ended");
        killed += usize::from(running);
    }
    assert!(killed >= 2, "it was killed at work {killed} times");
    let last = done(sweep(war.path(), &["-j2"]));
    let said = String::from_utf8_lossy(&last.stderr);
    assert!(said.contains("were reused"), "{said}");
    for ((name, a), b) in FILES.iter().zip(files(peace.path())).zip(files(war.path())) {
        assert!(a == b, "{name} differs");
    }
}

/// The shards share a directory and are merged in another one. Each shard's file is truncated to simulate a kill.
#[test]
fn merged_shards_are_identical_and_missing_runs_are_reported() {
    let (whole, parts, merged) = (
        TempDir::new().expect("a folder"),
        TempDir::new().expect("a folder"),
        TempDir::new().expect("a folder"),
    );
    let few = ["--seeds", "7"];
    let sweep = |out: &Path, more: &[&str]| {
        let file =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/sweeps/eager-messages.ron");
        let mut command = Command::new(env!("CARGO_BIN_EXE_stormglass"));
        command
            .arg("sweep")
            .arg(file)
            .args(few)
            .args(["-s", "n=4,8,16..=64"])
            .args(EXPECT)
            .arg("--runs")
            .arg(out)
            .args(more)
            .stdin(Stdio::null());
        for (name, _) in
            std::env::vars().filter(|(name, _)| name.contains("SHARD") || name.contains("TASK"))
        {
            command.env_remove(name);
        }
        command
    };
    let merge = |more: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stormglass"));
        command
            .arg("merge")
            .arg(folder(parts.path()).expect("parts"))
            .arg("--runs")
            .arg(merged.path())
            .args(more);
        command.output().expect("the command runs")
    };
    done(sweep(whole.path(), &[]));
    done(sweep(parts.path(), &["--shard", "2/3"]));
    let mut third = sweep(parts.path(), &["--shard", "auto", "--shards", "3"]);
    third.env("JOB_COMPLETION_INDEX", "2");
    done(third);
    let missing = merge(&["--missing"]);
    assert_eq!(missing.status.code(), Some(3));
    let list = merged.path().join("todo");
    fs::write(&list, &missing.stdout).expect("written");
    let listed = String::from_utf8_lossy(&missing.stdout).lines().count();
    assert_eq!(listed, 12, "every third of 35");
    assert_eq!(merge(&[]).status.code(), Some(3));

    done(sweep(
        parts.path(),
        &["--only", &list.display().to_string()],
    ));
    let output = merge(&[]);
    assert_eq!(
        output.status.code(),
        Some(0),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let (a, b) = (
        folder(whole.path()).expect("there"),
        folder(merged.path()).expect("there"),
    );
    for name in &FILES[..4] {
        assert!(
            fs::read(a.join(name)).unwrap() == fs::read(b.join(name)).unwrap(),
            "{name} differs"
        );
    }
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(
        table.contains("✔ exponent(messages, n) in 1.9 .. 2.15"),
        "{table}"
    );

    let contradiction = sweep(parts.path(), &["--shard", "2/3", "--shards", "4"])
        .output()
        .expect("runs");
    assert_eq!(contradiction.status.code(), Some(2));
    let nothing = sweep(parts.path(), &["--shard", "40/40"])
        .output()
        .expect("runs");
    assert_eq!(nothing.status.code(), Some(4));
}

#[test]
fn list_matches_table_order_and_runs_execute_individually() {
    let out = TempDir::new().expect("a folder");
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/sweeps/eager-messages.ron");
    let command = |more: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stormglass"));
        command
            .arg("sweep")
            .arg(&file)
            .args(["-s", "n=4,5", "--seeds", "3", "--runs"])
            .arg(out.path())
            .args(more);
        command.output().expect("the command runs")
    };
    let listed = command(&["--list"]);
    let listed = String::from_utf8_lossy(&listed.stdout).into_owned();
    let ids: Vec<&str> = listed
        .lines()
        .filter_map(|line| line.split(' ').next())
        .collect();
    assert_eq!(ids.len(), 6, "{listed}");
    assert!(
        listed
            .lines()
            .nth(4)
            .expect("a line")
            .contains(" n=5 replicate=1 seed="),
        "{listed}"
    );
    assert_eq!(command(&["--run", ids[4]]).status.code(), Some(0));
    assert_eq!(command(&["--run", "0"]).status.code(), Some(2));
    assert_eq!(command(&[]).status.code(), Some(0));
    let table =
        fs::read_to_string(folder(out.path()).expect("there").join("runs.csv")).expect("there");
    let rows: Vec<&str> = table
        .lines()
        .skip(1)
        .filter_map(|line| line.split(',').next())
        .collect();
    assert_eq!(rows, ids);
}

/// Results from before a protocol change are not reused after the change.
#[test]
#[cfg(target_os = "linux")] // appends to the executable, which would break its signature on macOS
fn different_build_repeats_completed_runs() {
    let (whole, parts) = (
        TempDir::new().expect("a folder"),
        TempDir::new().expect("a folder"),
    );
    let this = Path::new(env!("CARGO_BIN_EXE_stormglass"));
    let other = whole.path().join("other");
    // Copy the file in a child process. An executable cannot run while it is open for writing, and a child of a
    // concurrent test could inherit our handle.
    let copied = Command::new("sh")
        .args(["-c", "cp \"$0\" \"$1\" && echo >> \"$1\""])
        .args([this, &other])
        .status();
    assert!(copied.expect("there is a shell").success());

    let run = |program: &Path, args: &[&str]| {
        let mut command = Command::new(program);
        command.args(args).stdin(Stdio::null());
        let output = command.output().expect("the command runs");
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        (output.status.code(), said)
    };
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/sweeps/eager-messages.ron");
    let file = file.display().to_string();
    let sweep = |program: &Path, out: &Path, more: &[&str]| {
        let out = out.display().to_string();
        let axis = ["-s", "n=4,8,16..=64", "--seeds", "2"];
        let args = [&["sweep", &file, "--runs", &out], &axis[..], &EXPECT, more].concat();
        let (code, said) = run(program, &args);
        assert_eq!(code, Some(0), "{said}");
        said
    };
    let table = |out: &Path| fs::read(folder(out).expect("there").join("runs.csv")).expect("there");

    assert_eq!(sweep(this, whole.path(), &[]), "");
    let first = table(whole.path());
    let again = "note: repeating 10 runs from another build\n";
    let reused = "note: 10 of these runs were reused from earlier results\n";
    assert_eq!(sweep(&other, whole.path(), &[]), again);
    let runs = whole.path().display().to_string();
    let picture = whole.path().join("plot.svg").display().to_string();
    let plot = ["plot", "latest", "--runs", &runs, "-o", &picture];
    assert_eq!(run(&other, &plot), (Some(0), String::new()));
    let (_, said) = run(this, &plot);
    assert!(
        said.contains("latest has results of another build"),
        "{said}"
    );
    assert_eq!(sweep(&other, whole.path(), &[]), reused);
    assert_eq!(sweep(this, whole.path(), &[]), reused);
    assert!(table(whole.path()) == first, "the protocol is the same");

    assert_eq!(run(this, &["run", &file, "--runs", &runs]).0, Some(0));
    let trace = ["trace", "latest", "--runs", &runs];
    assert_eq!(run(this, &trace), (Some(0), String::new()));
    let (_, said) = run(&other, &trace);
    assert!(
        said.contains("this run was made by another build"),
        "{said}"
    );

    sweep(this, parts.path(), &["--shard", "1/2"]);
    sweep(&other, parts.path(), &["--shard", "2/2"]);
    let of_parts = folder(parts.path()).expect("parts").display().to_string();
    let merged = parts.path().display().to_string();
    let merge = ["merge", &of_parts, "--runs", &merged];
    let (code, said) = run(this, &merge);
    assert_eq!(code, Some(2), "{said}");
    for words in ["part-1-of-2.jsonl", "part-2-of-2.jsonl", "--mixed-builds"] {
        assert!(said.contains(words), "no {words} in {said}");
    }
    let (code, said) = run(this, &[&merge[..], &["--mixed-builds"]].concat());
    assert_eq!(code, Some(0), "{said}");
    assert!(table(parts.path()) == first, "runs.csv differs");
}
