//! Runs sweep shards under common job runners and loads sweep tables in common data frame
//! libraries.
//!
//! `STORMGLASS_PYTHON` selects a Python interpreter with `hyperqueue`, `pandas` and `polars`.
//! Default: `python3`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::common::{BUILD_ID, PROGRAM, assert_success, library_path, stormglass, temp_dir};

const FILES: [&str; 4] = ["runs.jsonl", "runs.csv", "points.csv", "sweep.json"];
const SHARDS: u32 = 5;

fn scenario_path() -> String {
    library_path("sweeps/push-gossip-reach.ron")
}

/// Returns the directory of the only sweep under `out`.
fn sweep_dir(out: &Path) -> PathBuf {
    let mut entries =
        fs::read_dir(out.join("push-gossip-reach")).expect("the sweep directory should exist");
    entries
        .next()
        .expect("there should be one sweep")
        .expect("the directory entry should be readable")
        .path()
}

/// Asserts that the merged shards are byte-identical to a single-process sweep.
fn assert_merge_matches_single_process(shards_dir: &Path) {
    let single_process = temp_dir();
    let merged = temp_dir();
    let runs_dir = single_process.path().display().to_string();
    let shard_source = sweep_dir(shards_dir).display().to_string();
    assert_success(stormglass().args([
        "sweep",
        &scenario_path(),
        "--seeds",
        "4",
        "--runs-dir",
        &runs_dir,
    ]));
    let runs_dir = merged.path().display().to_string();
    assert_success(stormglass().args(["merge", &shard_source, "--runs-dir", &runs_dir]));
    let single_process = sweep_dir(single_process.path());
    let merged = sweep_dir(merged.path());
    for name in FILES {
        let bytes =
            |directory: &Path| fs::read(directory.join(name)).expect("the file should be readable");
        assert!(bytes(&single_process) == bytes(&merged), "{name} differs");
    }
}

fn python() -> String {
    std::env::var("STORMGLASS_PYTHON").unwrap_or_else(|_| "python3".to_owned())
}

#[test]
#[ignore = "needs GNU parallel"]
fn gnu_parallel_runs_the_shards() {
    let shards_dir = temp_dir();
    let mut command = Command::new("parallel");
    command
        .args([
            "--will-cite",
            "-j2",
            PROGRAM,
            "sweep",
            &scenario_path(),
            "--seeds",
            "4",
            "--runs-dir",
        ])
        .arg(shards_dir.path())
        .args(["--shard", &format!("{{}}/{SHARDS}"), ":::"])
        .args((1..=SHARDS).map(|shard| shard.to_string()))
        .env(BUILD_ID.0, BUILD_ID.1)
        .stdin(Stdio::null());
    assert_success(&mut command);
    assert_merge_matches_single_process(shards_dir.path());
}

/// A script that submits one task per shard. Shards are numbered from 1 by HyperQueue's task ID, so
/// task 0 does nothing.
const HYPERQUEUE: &str = r#"
import sys
from hyperqueue import Job
from hyperqueue.cluster import LocalCluster, WorkerConfig
command, scenario, out, shards = sys.argv[1:]
with LocalCluster() as cluster:
    cluster.start_worker(WorkerConfig(cores=2))
    client = cluster.client()
    job = Job(max_fails=0)
    job.program(["true"])
    for _ in range(int(shards)):
        job.program([command, "sweep", scenario, "--seeds", "4", "--runs-dir", out, "--shard", "auto", "--shards", shards],
                    stdout="/dev/null", stderr="/dev/null")
    client.wait_for_jobs([client.submit(job)])
"#;

#[test]
#[ignore = "needs HyperQueue"]
fn hyperqueue_runs_the_shards() {
    let python = python();
    let working_dir = temp_dir();
    let shards_dir = temp_dir();
    let mut command = Command::new(python);
    command
        .args(["-c", HYPERQUEUE, PROGRAM, &scenario_path()])
        .arg(shards_dir.path())
        .arg(SHARDS.to_string())
        .current_dir(working_dir.path())
        .env(BUILD_ID.0, BUILD_ID.1)
        .stdin(Stdio::null());
    assert_success(&mut command);
    assert_merge_matches_single_process(shards_dir.path());
}

/// A script that independently recomputes the means in `points.csv` from `runs.csv` and
/// `runs.jsonl`.
const PANDAS: &str = r#"
import sys, pandas as pd
directory = sys.argv[1]
runs, lines, points = (pd.read_csv(directory + "/runs.csv"), pd.read_json(directory + "/runs.jsonl", lines=True, dtype={"run": str}),
                       pd.read_csv(directory + "/points.csv"))
assert len(runs) == len(lines) == 36 and list(runs.columns) == list(lines.columns)
for metric in ["messages", "delivery_ratio"]:
    reported = points[points.metric == metric].set_index("point")
    for table in [runs, lines]:
        found = table.groupby("point")[metric]
        assert ((found.mean() - reported["mean"]).abs() < 1e-9).all()
        assert ((found.std() - reported["std_dev"]).abs() < 1e-9).all()
        assert (found.count() == reported["runs"]).all()
"#;
const POLARS: &str = r#"
import sys, polars as pl
directory = sys.argv[1]
points = pl.read_csv(directory + "/points.csv", infer_schema_length=None)
for table in [pl.read_csv(directory + "/runs.csv", infer_schema_length=None), pl.read_ndjson(directory + "/runs.jsonl", infer_schema_length=None)]:
    assert table.height == 36
    for metric in ["messages", "delivery_ratio"]:
        found = table.group_by("point").agg(pl.col(metric).mean().alias("found"))
        both = found.join(points.filter(pl.col("metric") == metric), on="point")
        assert both.height == 9 and (both["found"] - both["mean"]).abs().max() < 1e-9
"#;

#[test]
#[ignore = "needs pandas and polars"]
fn tables_load_in_pandas_and_polars() {
    let python = python();
    let out = temp_dir();
    let runs_dir = out.path().display().to_string();
    assert_success(stormglass().args([
        "sweep",
        &scenario_path(),
        "--seeds",
        "4",
        "--runs-dir",
        &runs_dir,
    ]));
    for script in [PANDAS, POLARS] {
        let mut command = Command::new(&python);
        command.args(["-c", script]).arg(sweep_dir(out.path()));
        assert_success(&mut command);
    }
}
