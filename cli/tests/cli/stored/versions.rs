//! Data of a later format is refused, and a change of the model explains a mismatch.

use std::fs;

use engine::trace::MODEL_VERSION;

use super::specimens::{Project, extract, files_below};
use crate::common::temp_dir;
use crate::prerequisites::has_python;

#[test]
fn later_formats_are_refused_and_left_unchanged() {
    let release = extract("8ed3540d");
    let check = |kind: &str, file: &str, [old, new]: [&str; 2], current: u32, lines: &[&str]| {
        let specimen = Project(release.path().join(kind));
        let (directory, name) = file.rsplit_once('/').expect("the path should have a directory");
        let directory = specimen.find(directory);
        specimen.replace(&format!("{directory}/{name}"), old, new);
        let stored = files_below(&specimen.0);
        for line in lines {
            let line = line.replace("DIR", &directory);
            let words = Vec::from_iter(line.split(' '));
            let (output, code) = crate::common::run_combined(&specimen.0, &words);
            let versions = format!("format version 37, but this build has version {current}");
            assert!(matches!(code, Some(2 | 74)) && output.contains(&versions), "{line}\n{output}");
            assert!(stored == files_below(&specimen.0), "{line} has changed a file");
        }
    };
    let commands = ["explain DIR", "view DIR", "export DIR --to bundle"];
    let schema = ["{", r#"{"schema": "stormglass.run/37","#];
    check("run-directory", "runs/hello/s0-/result.json", schema, 1, &commands);
    check("run-directory", "runs/hello/s0-/trace.bin", ["trace/3", "trace/37"], 3, &["trace DIR"]);
    let format = [r#""format": 2"#, r#""format": 37"#];
    check("sweep", "runs/eager/sweep-/sweep.json", format, 2, &["plot DIR", "view DIR"]);
    let format = [r#""format":2"#, r#""format":37"#];
    check("sweep", "runs/eager/sweep-/part-1-of-1.jsonl", format, 2, &["merge DIR"]);
    let schema = ["check/1", "check/37"];
    check("search-shards", "runs/check-/check-2-of-2.json", schema, 1, &["merge DIR"]);
    let commands = ["udp replay DIR", "udp collect DIR"];
    check("udp-node-rust", "./node/n0-0.recording", ["recording/4", "recording/37"], 5, &commands);
}

#[test]
fn a_repetition_does_not_replace_a_later_format() {
    let release = extract("8ed3540d");
    let project = Project(release.path().join("run-directory"));
    for (line, directory, name, schema) in [
        ("run hello.ron", "new/hello/s0-", "result.json", "run/"),
        ("check hello.ron --seeds 2 --shard 1/2", "new/check-", "check-1-of-2.json", "check/"),
    ] {
        let line = format!("{line} --set protocol=EagerMulticast --runs-dir new");
        project.run(0, &line);
        let file = format!("{}/{name}", project.find(directory));
        project.replace(&file, &format!("stormglass.{schema}1"), &format!("stormglass.{schema}37"));
        let stored = project.read(&file);
        project.prints(74, &line, "format version 37");
        assert_eq!(project.read(&file), stored);
    }
}

#[test]
fn mismatches_name_a_change_of_the_model() {
    let release = extract("b44f8624");
    let specimen = |kind: &str| Project(release.path().join(kind));
    let unstated = format!("model has changed from version 14 or earlier to {MODEL_VERSION}");
    let stated = format!("model has changed from version 13 to {MODEL_VERSION}");
    specimen("snapshot").prints(1, "run hello.ron --snapshot -p n=4", &unstated);
    let fixed = "check hello.ron --set protocol=EagerMulticast --seeds 1";
    // The saved run has a trigger on a message that this protocol lacks.
    specimen("failure-crash").prints(3, fixed, &unstated);
    specimen("search-shards").prints(0, "merge runs", &stated);

    let sweep = specimen("sweep");
    let directory = sweep.find("runs/eager/sweep-");
    sweep.prints(2, &format!("plot {directory} -y delivery_latency"), &stated);

    let run = specimen("run-directory");
    let directory = run.find("runs/hello/s0-");
    run.replace(&format!("{directory}/scenario.resolved.ron"), "1ms", "2ms");
    run.prints(2, &format!("plot {directory} --over-time messages"), &stated);
    run.run(0, &format!("export {directory} --to bundle -o out.zip"));
    run.prints(6, "udp replay out.zip", &stated);
    run.prints(0, "explain out.zip", "never delivered");

    // An enum on the disk carries its value since version 14.
    if has_python() {
        specimen("udp-node-python").prints(6, "udp replay node --allow-programs", &stated);
    }
}

#[test]
fn new_snapshots_and_failures_note_the_model_without_comparing_it() {
    let release = extract("8ed3540d");
    let project = Project(release.path().join("run-directory"));
    let note = format!("model version {MODEL_VERSION}");
    let change = format!("model has changed from version 7 to {MODEL_VERSION}");
    project.run(1, "check hello.ron -j1 --seeds 1");
    let passing = "hello.ron --set protocol=EagerMulticast";
    project.run(0, &format!("run {passing} --update-snapshots"));
    let mismatch = format!("run {passing} --snapshot --seed 7");
    let fixed = format!("check {passing} --seeds 1");
    assert!(!(project.run(1, &mismatch) + &project.run(0, &fixed)).contains("model"));

    project.replace("snapshots/hello.snap", &note, "model version 7");
    for file in super::specimens::entries(&project.0.join("hello.failures")) {
        project.replace(&format!("hello.failures/{file}"), &note, "model version 7");
    }
    project.run(0, &format!("run {passing} --snapshot"));
    assert!(!project.run(1, "check hello.ron --seeds 1").contains("model has changed"));
    project.prints(1, &mismatch, &change);
    project.prints(0, &fixed, &change);
}

#[test]
fn shards_of_different_models_are_never_merged() {
    let releases = [extract("b44f8624"), extract("8ed3540d")];
    let project = Project(releases[0].path().to_owned());
    for kind in ["sweep-shards", "search-shards"] {
        let other = releases[1].path().join(kind);
        let line = format!("merge --mixed-builds {kind} '{}'", other.display());
        project.prints(2, &line, "model versions 13 and 14");
    }
}

#[test]
fn recordings_and_sweeps_survive_renaming_their_project() {
    let directory = temp_dir();
    let release = extract("8ed3540d");
    let before = Project(directory.path().join("before"));
    crate::common::copy_dir(&release.path().join("data-files"), &before.0.join("scenarios"));
    before.run(0, "udp run scenarios/data.ron");
    before.run(0, "udp collect runs/data/udp-1");
    before.run(0, "sweep scenarios/data.ron --seeds 2");
    let after = Project(directory.path().join("after"));
    fs::rename(&before.0, &after.0).expect("the directory should be renamed");
    after.run(0, &format!("plot {} -y delivery_latency -x seed", after.find("runs/data/sweep-")));
    after.prints(0, "udp replay runs/data/udp-1 runs/data/udp-2", "SAME");
    after.run(0, "export runs/data/udp-1 --to bundle -o out.zip");
    fs::remove_file(after.0.join("scenarios/rtt.csv")).expect("the file should exist");
    after.prints(74, "udp replay runs/data/udp-1", "rtt.csv");
    after.prints(0, "udp replay out.zip", "SAME");
}
