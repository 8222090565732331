//! Opens each kind of data that each release has stored, through every command that reads it.

use std::fs;

use serde_json::Value;

use super::specimens::{Project, entries, extract, files_below, releases};
use crate::prerequisites::has_python;
use crate::udp::workspace::{loopback_peers, parallel_map};

#[test]
fn specimens_of_every_release_open() {
    let releases = Vec::from_iter(releases().iter().map(|release| extract(release)));
    assert!(releases.len() >= 2);
    let mut specimens = Vec::new();
    for release in &releases {
        let kinds = entries(release.path()).into_iter();
        specimens.extend(kinds.map(|kind| (Project(release.path().join(&kind)), kind)));
    }
    parallel_map(&specimens, |(specimen, kind)| open(specimen, kind));
}

fn open(specimen: &Project, kind: &str) {
    if (kind.contains("python") || kind == "failure-upgrade") && !has_python() {
        return;
    }
    match kind {
        "scenario" => drop(specimen.run(0, "run demo.ron --all-variants")),
        "python-node" => drop(specimen.run(1, "run pn/pn.ron --variant bug")),
        "data-files" => drop(specimen.run(0, "run data.ron")),
        "snapshot" => specimen.prints(0, "run hello.ron --snapshot", "matches"),
        "key" => open_key(specimen),
        "run-directory" => open_run(specimen, &specimen.find("runs/hello/s0-")),
        "bundle" => open_bundle(specimen),
        "trace-file" => {
            assert_eq!(specimen.run(0, "-q trace trace.bin"), specimen.read("trace.txt"));
            specimen.run(0, "export trace.bin --to jsonl -o out.jsonl");
        }
        "failure-crash" | "failure-explore" => open_failure(specimen, "hello.ron"),
        "failure-interleaving" => open_failure(specimen, "rpc.ron"),
        "failure-disk" => open_failure(specimen, "disk.ron"),
        "failure-python" => open_failure(specimen, "pn/pn.ron --variant bug"),
        "failure-upgrade" => open_failure(specimen, "upgrade.ron"),
        "sweep" => open_sweep(specimen),
        "sweep-shards" => merge_sweep(specimen),
        "search-shards" => specimen.prints(0, "merge runs", "no failure in 60 runs"),
        "failed-search-shard" => merge_failed_search(specimen),
        "udp-run" => open_udp_run(specimen, "runs/eager/udp-1"),
        "udp-bundle" => open_udp_run(specimen, "udp.zip"),
        "udp-node-rust" => {
            specimen.prints(0, "udp replay node", "SAME");
            specimen.prints(0, "udp collect node", "PASS");
            specimen.run_node("raft.ron --start-time 1h", "", r#""command":"b""#);
            specimen.prints(0, "udp collect node", "PASS");
            let arguments = "raft.ron --start-time 2h --set protocol.heartbeat_every=20ms";
            let log = specimen.run_node(arguments, "", r#""command":"b""#);
            assert!(log.contains(r#""command":"a""#), "{log}");
            specimen.run(2, "udp collect node");
        }
        "udp-node-service" => replay_service_log(specimen),
        "udp-node-python" => {
            let arguments = "counter.ron --start-time 1h --set protocol.step=5";
            let output = specimen.run_node(arguments, "Get\n", "count=");
            assert!(output.contains("count=2 role=Role.LEADER"), "{output}");
        }
        _ => panic!("no test opens the specimen {kind}"),
    }
}

fn open_key(specimen: &Project) {
    let own_address = loopback_peers("demo", 1);
    let own_address = own_address.split('"').nth(3).expect("the list should have an address");
    specimen.replace("peers.ron", "127.0.0.1:41000", own_address);
    specimen.write(
        "idle.ron",
        r#"Scenario(name: "idle", nodes: 1, protocol: Raft, stop: (at: "1ms"))"#,
    );
    specimen.run(0, "udp node idle.ron --peers peers.ron --key node-0.key --id 0 --fresh");
}

/// The log also has calls that were rejected for a full table, which must stay without an effect.
fn replay_service_log(specimen: &Project) {
    let effects = |output: &str| {
        let events = output.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let executed = events.filter(|event| event["kind"] == "Executed");
        Vec::from_iter(executed.map(|event| event["value"].clone()))
    };
    specimen.write("peers.ron", &loopback_peers("demo", 1));
    let output = specimen.run(
        0,
        r#"-q udp node table.ron --peers peers.ron --id 0 -o node --json --start-time 1h
        --set nodes=1 --set workload=[] --set 'stop.at="3603s"'"#,
    );
    let original = effects(&specimen.read("server.jsonl"));
    assert!((2..10).contains(&original.len()), "{original:?}");
    assert_eq!(effects(&output), original);
}

fn open_run(specimen: &Project, run: &str) {
    // The stored text is the long form, because the run is small.
    let report = specimen.run(0, &format!("-q explain {run}"));
    let stored = specimen.read(&format!("{run}/report.txt"));
    assert!(stored.contains("n=3 k=1") && report.starts_with(&stored), "{report}\n{stored}");
    specimen.prints(0, &format!("trace {run}"), "hello");
    specimen.run(0, &format!("explain {run}#3"));
    specimen.run(0, &format!("view {run} -o run.html"));
    specimen.run(0, "view runs -o index.html");
    assert!(specimen.read("index.html").contains("eventually agreement"));
    specimen.run(0, &format!("diff {run} {run}"));
    for format in ["svg", "mermaid", "perfetto", "shiviz", "pcapng", "otlp", "jsonl", "csv"] {
        specimen.run(0, &format!("export {run} --to {format} -o out.{format}"));
    }
    specimen.run(0, &format!("export {run} --to bundle -o out.zip"));
    specimen.prints(0, "udp replay out.zip", "SAME");
    specimen.run(0, &format!("plot {run} --over-time messages -o time.svg"));
    specimen.run(1, &format!("run {run}/scenario.resolved.ron"));
    specimen.run(1, &format!("explore {run}#3"));
    specimen.prints(0, &format!("check --shrink {run}"), "minimized");
}

fn open_bundle(specimen: &Project) {
    specimen.prints(0, "udp replay hello.zip", "SAME");
    specimen.prints(1, "run hello.zip", "reproduces the bundled run");
    specimen.prints(0, "explain hello.zip", "never delivered");
    specimen.run(0, "trace hello.zip");
    specimen.run(0, "view hello.zip -o out.html");
}

/// A saved failure is whole if it still fails, both as a regression test and on its own.
fn open_failure(specimen: &Project, scenario: &str) {
    let files = files_below(&specimen.0);
    specimen.prints(1, &format!("check {scenario} -j1 --seeds 1"), "still fails");
    for (path, content) in
        files.iter().filter(|(path, _)| path.to_string_lossy().contains(".failures"))
    {
        let file = shlex::try_quote(path.to_str().expect("the path should be UTF-8"));
        let file = file.expect("the path should be quotable");
        specimen.run(1, &format!("run {file} --allow-programs"));
        assert_eq!(&fs::read(path).expect("the file should remain"), content);
    }
}

fn open_sweep(specimen: &Project) {
    let sweep = specimen.find("runs/eager/sweep-");
    let stored = files_below(&specimen.0.join(&sweep));
    specimen.run(0, &format!("plot {sweep} -o out.svg"));
    assert!(specimen.read("out.svg").contains("n(n−1)"));
    specimen.run(0, &format!("plot {sweep} -y messages_per_second -o rate.svg"));
    specimen.run(0, &format!("view {sweep} -o out.html"));
    assert!(specimen.read("out.html").contains("a passing run"));
    assert!(stored == files_below(&specimen.0.join(&sweep)), "reading has changed the sweep");
    merge_sweep(specimen);
}

fn merge_sweep(specimen: &Project) {
    let sweep = specimen.find("runs/eager/sweep-");
    let output = specimen.run(0, &format!("-q merge {sweep} --json"));
    let merged: Value = serde_json::from_str(&output).expect("the output should be JSON");
    let points = merged["results"].as_array().expect("the points should be a list");
    let costs = points.iter().map(|point| point["means"]["messages_per_request"].as_f64());
    assert_eq!(Vec::from_iter(costs.flatten()), [2.0, 6.0, 12.0]);
    assert_eq!(merged["series"][0]["costs"][0], "messages_per_request");
    assert_eq!(merged["growth"][0]["text"], "exactly n*(n-1), as in theory");
    specimen.run(0, &format!("plot {sweep} -o merged.svg"));
}

fn merge_failed_search(specimen: &Project) {
    let output = specimen.run(1, "-q merge runs --json");
    let merged: Value = serde_json::from_str(&output).expect("the output should be JSON");
    let failure = &merged["scenarios"][0]["failures"][0];
    let file = failure["minimized"]["file"].as_str().expect("the failure should be saved");
    specimen.run(1, &format!("run '{file}'"));
    let note = format!("// model version {}\n", merged["model_version"]);
    assert!(specimen.read(file).ends_with(&note));
    // Another model may have other runs, but the command must be valid.
    let command = failure["reproduce"].as_str().expect("the failure should have a command");
    let words = Vec::from_iter(command.split(' ').skip(1));
    let (output, code) = crate::common::run_combined(&specimen.0, &words);
    assert!(matches!(code, Some(0 | 1 | 3)), "{command}\n{output}");
}

fn open_udp_run(specimen: &Project, run: &str) {
    specimen.prints(0, &format!("explain {run}"), "PASS");
    specimen.prints(0, &format!("trace {run}"), "hello");
    specimen.run(0, &format!("view {run} -o out.html"));
    specimen.run(0, &format!("export {run} --to bundle -o out.zip"));
    specimen.prints(0, &format!("udp replay {run} out.zip"), "SAME");
}
