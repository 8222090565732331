//! Checks that a sweep that is killed with SIGKILL and resumed produces the same bytes as an
//! uninterrupted sweep.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::common::{
    assert_success, library_path, output_of, run_successfully, stormglass, temp_dir, to_text,
};

const FILES: [&str; 5] =
    ["runs.jsonl", "runs.csv", "points.csv", "sweep.json", "part-1-of-1.jsonl"];

/// Assertions for the sweep. The fitted slope at such small n differs from the asymptotic one.
const EXPECT: [&str; 2] = ["--set", "sweep.expect=[\"exponent(messages, n) in 1.9..=2.15\"]"];

fn sweep_command(out: &Path, extra_args: &[&str]) -> Command {
    let file = library_path("sweeps/eager-messages.ron");
    let mut command = stormglass();
    command
        .arg("sweep")
        .arg(file)
        .args(["-s", "n=4,8,16..=64", "--seeds", "150", EXPECT[0], EXPECT[1], "--runs-dir"])
        .arg(out)
        .args(extra_args);
    command.stdout(Stdio::null()).stderr(Stdio::piped());
    command
}

/// Returns the directory of the only sweep under `out`.
fn sweep_dir(out: &Path) -> Option<PathBuf> {
    let entries = fs::read_dir(out.join("eager-messages")).ok()?;
    let mut directories =
        entries.map(|entry| entry.expect("the directory entry should be readable").path());
    directories.next()
}

fn read_result_files(out: &Path) -> Vec<Vec<u8>> {
    let directory = sweep_dir(out).expect("the sweep directory should exist");
    let read = |name: &&str| {
        fs::read(directory.join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    };
    FILES.iter().map(read).collect()
}

/// Returns the current number of lines in the partial results file.
fn count_result_lines(out: &Path) -> usize {
    let part = sweep_dir(out).map(|directory| directory.join("part-1-of-1.jsonl"));
    let bytes = part.and_then(|part| fs::read(part).ok()).unwrap_or_default();
    bytes.iter().filter(|byte| **byte == b'\n').count()
}

/// Starts and kills a sweep three times. Returns how many kills hit a running sweep.
fn kill_sweep_repeatedly(out: &Path) -> usize {
    let mut killed = 0;
    for jobs in ["-j1", "-j2", "-j3"] {
        let before = count_result_lines(out);
        let mut child = sweep_command(out, &[jobs]).spawn().expect("the command should start");
        let deadline = Instant::now() + Duration::from_secs(300);
        while count_result_lines(out) < before + 100
            && child.try_wait().expect("polling the process should succeed").is_none()
        {
            assert!(Instant::now() < deadline, "the sweep made too little progress");
            std::thread::yield_now();
        }
        let running = child.try_wait().expect("polling the process should succeed").is_none();
        // On Unix this is SIGKILL.
        child.kill().expect("killing the process should succeed");
        child.wait().expect("waiting for the process should succeed");
        killed += usize::from(running);
    }
    killed
}

#[test]
fn killed_sweep_resumes_with_identical_output() {
    let uninterrupted = temp_dir();
    assert_success(&mut sweep_command(uninterrupted.path(), &["-j1"]));
    // If the host stalls this thread, the sweep can finish before it is killed. Such a directory
    // tests nothing.
    let mut directories = (0..10).map(|_| temp_dir());
    let interrupted = directories.find(|it| kill_sweep_repeatedly(it.path()) >= 2);
    let interrupted = interrupted.expect("two kills should hit a running sweep");
    let last = assert_success(&mut sweep_command(interrupted.path(), &["-j2"]));
    let stderr = String::from_utf8_lossy(&last.stderr);
    assert!(stderr.contains("were reused"), "{stderr}");
    for ((name, a), b) in FILES
        .iter()
        .zip(read_result_files(uninterrupted.path()))
        .zip(read_result_files(interrupted.path()))
    {
        assert!(a == b, "{name} differs");
    }
}

/// The shards share a directory and are merged in another one. Each shard's file is truncated to
/// simulate a kill.
#[test]
fn merged_shards_are_identical_and_missing_runs_are_reported() {
    let single_process = temp_dir();
    let shards = temp_dir();
    let merged = temp_dir();
    let seed_args = ["--seeds", "7"];
    let sweep = |out: &Path, extra_args: &[&str]| {
        let file = library_path("sweeps/eager-messages.ron");
        let mut command = stormglass();
        command
            .arg("sweep")
            .arg(file)
            .args(seed_args)
            .args(["-s", "n=4,8,16..=64"])
            .args(EXPECT)
            .arg("--runs-dir")
            .arg(out)
            .args(extra_args);
        for (name, _) in
            std::env::vars().filter(|(name, _)| name.contains("SHARD") || name.contains("TASK"))
        {
            command.env_remove(name);
        }
        command
    };
    let merge = |extra_args: &[&str]| {
        let mut command = stormglass();
        command
            .arg("merge")
            .arg(sweep_dir(shards.path()).expect("the shard directory should exist"))
            .arg("--runs-dir")
            .arg(merged.path())
            .args(extra_args);
        output_of(&mut command)
    };
    assert_success(&mut sweep(single_process.path(), &[]));
    assert_success(&mut sweep(shards.path(), &["--shard", "2/3"]));
    let mut third = sweep(shards.path(), &["--shard", "auto", "--shards", "3"]);
    third.env("JOB_COMPLETION_INDEX", "2");
    assert_success(&mut third);
    let missing = merge(&["--missing"]);
    assert_eq!(missing.status.code(), Some(3));
    let list = merged.path().join("missing-runs");
    fs::write(&list, &missing.stdout).expect("writing the file should succeed");
    let listed_count = String::from_utf8_lossy(&missing.stdout).lines().count();
    assert_eq!(listed_count, 12, "shard 1 of 3 should have 12 of the 35 runs");
    assert_eq!(merge(&[]).status.code(), Some(3));

    assert_success(&mut sweep(shards.path(), &["--only", &list.display().to_string()]));
    let output = merge(&[]);
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let a = sweep_dir(single_process.path()).expect("the sweep results should exist");
    let b = sweep_dir(merged.path()).expect("the sweep results should exist");
    for name in &FILES[..4] {
        assert!(
            fs::read(a.join(name)).unwrap() == fs::read(b.join(name)).unwrap(),
            "{name} differs"
        );
    }
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(table.contains("✔ exponent(messages, n) in 1.9..=2.15"), "{table}");

    let contradiction = output_of(&mut sweep(shards.path(), &["--shard", "2/3", "--shards", "4"]));
    assert_eq!(contradiction.status.code(), Some(2));
    let empty_shard = output_of(&mut sweep(shards.path(), &["--shard", "40/40"]));
    assert_eq!(empty_shard.status.code(), Some(4));
}

#[test]
fn list_matches_table_order_and_runs_execute_individually() {
    let out = temp_dir();
    let file = library_path("sweeps/eager-messages.ron");
    let command = |extra_args: &[&str]| {
        let mut command = stormglass();
        command
            .arg("sweep")
            .arg(&file)
            .args(["-s", "n=4,5", "--seeds", "3", "--runs-dir"])
            .arg(out.path())
            .args(extra_args);
        output_of(&mut command)
    };
    let listing = command(&["--list"]);
    let listing = to_text(&listing.stdout);
    let ids: Vec<&str> = listing.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(ids.len(), 6, "{listing}");
    assert!(
        listing
            .lines()
            .nth(4)
            .expect("the list should have a fifth line")
            .contains(" n=5 replicate=1 seed="),
        "{listing}"
    );
    assert_eq!(command(&["--run", ids[4]]).status.code(), Some(0));
    assert_eq!(command(&["--run", "0"]).status.code(), Some(2));
    assert_eq!(command(&[]).status.code(), Some(0));
    let table = fs::read_to_string(
        sweep_dir(out.path()).expect("the sweep results should exist").join("runs.csv"),
    )
    .expect("the sweep results should exist");
    let rows: Vec<&str> = table.lines().skip(1).filter_map(|line| line.split(',').next()).collect();
    assert_eq!(rows, ids);
}

/// Results from before a protocol change are not reused after the change.
#[test]
#[cfg(target_os = "linux")] // appends to the executable, which would break its signature on macOS
fn different_build_repeats_completed_runs() {
    let single_process = temp_dir();
    let shards = temp_dir();
    let this_build = Path::new(crate::common::PROGRAM);
    let other_build = single_process.path().join("other");
    // Copy the file in a child process. An executable cannot run while it is open for writing, and
    // a child of a concurrent test could inherit our handle.
    let copied = Command::new("sh")
        .args(["-c", "cp \"$0\" \"$1\" && echo >> \"$1\""])
        .args([this_build, &other_build])
        .status();
    assert!(copied.expect("`sh` should start").success());

    let run = |program: &Path, args: &[&str]| {
        let mut command = Command::new(program);
        command.args(args).stdin(Stdio::null());
        let output = output_of(&mut command);
        let stderr = to_text(&output.stderr);
        (output.status.code(), stderr)
    };
    let file = library_path("sweeps/eager-messages.ron");

    let sweep = |program: &Path, out: &Path, extra_args: &[&str]| {
        let out = out.display().to_string();
        let axis = ["-s", "n=4,8,16..=64", "--seeds", "2"];
        let args = [&["sweep", &file, "--runs-dir", &out], &axis[..], &EXPECT, extra_args].concat();
        let (code, stderr) = run(program, &args);
        assert_eq!(code, Some(0), "{stderr}");
        stderr
    };
    let table = |out: &Path| {
        fs::read(sweep_dir(out).expect("the sweep results should exist").join("runs.csv"))
            .expect("the sweep results should exist")
    };

    assert_eq!(sweep(this_build, single_process.path(), &[]), "");
    let first = table(single_process.path());
    let repeat_note = "note: repeating 10 runs from another build\n";
    let reused = "note: 10 of these runs were reused from earlier results\n";
    assert_eq!(sweep(&other_build, single_process.path(), &[]), repeat_note);
    let runs = single_process.path().display().to_string();
    let chart_path = single_process.path().join("plot.svg").display().to_string();
    let plot = ["plot", "latest", "--runs-dir", &runs, "-o", &chart_path];
    assert_eq!(run(&other_build, &plot), (Some(0), String::new()));
    let (_, stderr) = run(this_build, &plot);
    assert!(stderr.contains("latest has results of another build"), "{stderr}");
    assert_eq!(sweep(&other_build, single_process.path(), &[]), reused);
    assert_eq!(sweep(this_build, single_process.path(), &[]), reused);
    assert!(
        table(single_process.path()) == first,
        "the results should match, because the protocol is unchanged"
    );

    assert_eq!(run(this_build, &["run", &file, "--runs-dir", &runs]).0, Some(0));
    let trace = ["trace", "latest", "--runs-dir", &runs];
    assert_eq!(run(this_build, &trace), (Some(0), String::new()));
    let (_, stderr) = run(&other_build, &trace);
    assert!(stderr.contains("this run was made by another build"), "{stderr}");

    sweep(this_build, shards.path(), &["--shard", "1/2"]);
    sweep(&other_build, shards.path(), &["--shard", "2/2"]);
    let shard_dir =
        sweep_dir(shards.path()).expect("the shard directory should exist").display().to_string();
    let merged = shards.path().display().to_string();
    let merge = ["merge", &shard_dir, "--runs-dir", &merged];
    let (code, stderr) = run(this_build, &merge);
    assert_eq!(code, Some(2), "{stderr}");
    for fragment in ["part-1-of-2.jsonl", "part-2-of-2.jsonl", "--mixed-builds"] {
        assert!(stderr.contains(fragment), "{fragment} is missing from {stderr}");
    }
    let (code, stderr) = run(this_build, &[&merge[..], &["--mixed-builds"]].concat());
    assert_eq!(code, Some(0), "{stderr}");
    assert!(table(shards.path()) == first, "runs.csv differs");
}

#[test]
fn table_shows_the_exact_parameter_values() {
    let directory = temp_dir();
    let scenario = r#"Scenario(name: "z", params: {"z": 0.1}, nodes: 2, network: (loss: "z"), protocol: BestEffortMulticast,
        links: Reliable, workload: [(at: "1ms", node: 0, do: Multicast("x"))], expect: ["always no_duplication"])"#;
    fs::write(directory.path().join("z.ron"), scenario).unwrap();
    let values = ["1e-30", "7e-23", "0.09090909090909091", "0.21291890726713458"];
    let axis = format!("z={}", values.join(","));
    let table =
        run_successfully(directory.path(), &["sweep", "z.ron", "-s", &axis, "--seeds", "1"]);
    let rows = table.lines().filter(|line| line.ends_with("1/1"));
    let shown: Vec<_> = rows.filter_map(|row| row.split_whitespace().next()).collect();
    assert_eq!(shown, values);
}
