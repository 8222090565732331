//! Checks that a recorded UDP run replays byte for byte, and that changes to a recording are
//! detected.

use std::fs;
use std::path::{Path, PathBuf};

use engine::sim::Output;
use udp::recording::{Entry, RecordingWriter};

use super::library::UntimedScenario;
use super::workspace::{CommandOutput, Recording, TestWorkspace, parallel_map, read_recording};

/// Library scenarios with extra arguments that cover all fault kinds, with all nodes in one
/// process.
const FAULT_SCENARIOS: [&str; 14] = [
    "multicast/eager-lossy.ron",
    "links/logged-recovery.ron",
    "links/burst-loss.ron --variant bursts --set stop.at=2s",
    "links/reliable-grid.ron",
    "links/corruption.ron",
    "links/forged-sender.ron",
    "partitions/one-way.ron",
    "partitions/isolate.ron",
    "partitions/bridge.ron",
    "processes/equivocation.ron",
    "processes/mutation.ron",
    "processes/slow-disk.ron",
    "processes/failing-disk.ron",
    "processes/manager-crash.ron",
];
/// Similar scenarios with one process per node.
const MULTI_PROCESS_SCENARIOS: [&str; 4] = [
    "multicast/eager-sender-crash.ron",
    "links/logged-recovery.ron",
    "processes/amnesia.ron",
    "processes/selective-silence.ron",
];

#[test]
fn runs_with_faults_replay_byte_for_byte() {
    assert_runs_replay(1, 1, 300);
}

#[test]
#[ignore = "slow: 50 runs"]
fn fifty_runs_with_faults_replay_byte_for_byte() {
    assert_runs_replay(3, 2, 1_000);
}

/// Checks that a recording captures every input that affects a protocol.
fn assert_runs_replay(seeds: u64, multi_process: u64, outputs_min: u64) {
    let mut runs: Vec<(&str, u64, bool)> = Vec::new();
    for file in FAULT_SCENARIOS {
        runs.extend((1..=seeds).map(|seed| (file, seed, false)));
    }
    for file in MULTI_PROCESS_SCENARIOS {
        runs.extend((1..=multi_process).map(|seed| (file, seed, true)));
    }
    let results = parallel_map(&runs, |(file, seed, multi_process)| {
        let workspace = TestWorkspace::new();
        let file = format!("scenarios/library/{file}");
        let seed = seed.to_string();
        let mut arguments = vec!["udp", "run", "--seed", &seed];
        arguments.extend(file.split(' '));
        if *multi_process {
            arguments.push("--processes");
        }
        let run = workspace.run(&arguments);
        (run, workspace.run(&["udp", "replay", "latest"]))
    });
    let mut outputs = 0;
    for (case, (run, replay)) in runs.iter().zip(&results) {
        // With a different seed, a run may violate its assertions. It must still replay.
        assert!(matches!(run.code, Some(0 | 1 | 3)), "{case:?}: {run:?}");
        assert_eq!(replay.code, Some(0), "{case:?}: {replay:?}");
        assert!(replay.stdout.starts_with("SAME "), "{case:?}: {replay:?}");
        outputs += compared_output_count(replay);
    }
    assert!(outputs > outputs_min, "too few outputs were compared: {outputs}");
}

/// Returns the number of outputs that a replay compared.
fn compared_output_count(replay: &CommandOutput) -> u64 {
    let arguments: Vec<&str> = replay.stdout.split_whitespace().collect();
    let position = arguments.iter().position(|word| *word == "effects,");
    let number = position.and_then(|position| arguments[position - 1].parse().ok());
    number.unwrap_or_else(|| panic!("the output count is missing from {replay:?}"))
}

/// Executes a run and returns its only recording.
fn record_run() -> (TestWorkspace, PathBuf) {
    let workspace = TestWorkspace::new();
    UntimedScenario::named("multicast/eager.ron").assert_passes(&workspace, &[]);
    let path = workspace.latest_path("all-0.recording");
    (workspace, path)
}

/// Rewrites a recording with valid lengths and checksums.
fn rewrite_recording(path: &Path, recorded: &Recording) {
    fs::remove_file(path).expect("the recording should be removable");
    let mut recording = RecordingWriter::create(path, recorded.header.clone())
        .expect("the recording should be creatable");
    for entry in &recorded.entries {
        recording.write(entry).expect("writing the file should succeed");
    }
    recording.flush().expect("writing the file should succeed");
}

/// Finds the `n`th output that `select` accepts, counting from 0. Returns its position among all
/// outputs, counting from 1, and the value from `select`.
fn nth_output<'a, T>(
    recorded: &'a mut Recording,
    n: usize,
    select: impl Fn(&'a mut Output) -> Option<T>,
) -> (usize, T) {
    let outputs = recorded.entries.iter_mut().filter_map(|entry| match entry {
        Entry::Outputs(_, outputs) => Some(outputs),
        _ => None,
    });
    let numbered = (1..).zip(outputs.flatten());
    let matching =
        numbered.filter_map(|(offset, output)| select(output).map(|selected| (offset, selected)));
    let mut matching = matching.skip(n);
    matching.next().expect("the recording should have enough matching outputs")
}

/// Negative control for the replay tests: a single changed byte is detected.
#[test]
fn changed_output_byte_is_detected() {
    let (workspace, path) = record_run();
    let mut recording = read_recording(&path).expect("the recording should be readable");
    let (offset, byte) = nth_output(&mut recording, 7, |output| match output {
        Output::Sent(packet) => packet.body.last_mut(),
        _ => None,
    });
    *byte ^= 1;
    rewrite_recording(&path, &recording);
    let replay = workspace.run(&["udp", "replay", "latest"]);
    assert_eq!(replay.code, Some(6), "{replay:?}");
    let first = format!("output {offset} at ");
    assert!(replay.stdout.contains(&first), "{first:?} in {replay:?}");
    for word in ["recorded  Sent(", "replayed  Sent(", "NONDETERMINISM"] {
        assert!(replay.stdout.contains(word), "{word:?} in {replay:?}");
    }
}

/// A missing output counts as a divergence.
#[test]
fn missing_output_is_detected() {
    let (workspace, path) = record_run();
    let mut recording = read_recording(&path).expect("the recording should be readable");
    let last = recording.entries.iter_mut().rev().find_map(|entry| match entry {
        Entry::Outputs(_, outputs) => outputs.pop(),
        _ => None,
    });
    assert!(last.is_some(), "the recording should contain an output");
    rewrite_recording(&path, &recording);
    let replay = workspace.run(&["udp", "replay", "latest"]);
    assert_eq!(replay.code, Some(6), "{replay:?}");
    assert!(replay.stdout.contains("recorded  no further output"), "{replay:?}");
}

/// An impossible input is reported instead of skipped.
#[test]
fn impossible_input_is_detected() {
    let (workspace, path) = record_run();
    let mut recording = read_recording(&path).expect("the recording should be readable");
    let packet = recording.entries.iter_mut().find_map(|entry| match entry {
        Entry::Received(_, packet) => Some(packet),
        _ => None,
    });
    packet.expect("the recording should contain a received packet").body.clear();
    rewrite_recording(&path, &recording);
    let replay = workspace.run(&["udp", "replay", "latest"]);
    assert_eq!(replay.code, Some(6), "{replay:?}");
    assert!(replay.stdout.contains("replayed  rejected: the data"), "{replay:?}");
}

/// If a process was killed while writing an entry, all earlier entries still replay.
#[test]
fn truncated_recording_replays_its_prefix() {
    let (workspace, path) = record_run();
    let full_replay = workspace.run(&["udp", "replay", "latest"]);
    let bytes = fs::read(&path).expect("the file should be readable");
    let reports_partial_entry = |cut: usize| {
        fs::write(&path, &bytes[..bytes.len() - cut]).expect("writing the file should succeed");
        let replay = workspace.run(&["udp", "replay", "latest"]);
        if !replay.stderr.contains("ends with a partial entry") {
            return false;
        }
        assert_eq!(replay.code, Some(0), "truncated by {cut} bytes: {replay:?}");
        assert!(compared_output_count(&replay) <= compared_output_count(&full_replay));
        true
    };
    assert!(reports_partial_entry(1));
    for cut in [bytes.len() / 3, bytes.len() / 2] {
        // Recordings vary, so `cut` may fall exactly on an entry boundary. In that case, `cut + 1`
        // falls inside an entry.
        assert!(
            reports_partial_entry(cut) || reports_partial_entry(cut + 1),
            "truncating by {cut} bytes should leave a partial entry"
        );
    }
}

/// Corruption is reported wherever it occurs in the file.
#[test]
fn corrupt_recording_is_rejected() {
    let (workspace, path) = record_run();
    let bytes = fs::read(&path).expect("the file should be readable");
    let step = (bytes.len() / 23).max(1);
    let offsets = (0..bytes.len()).step_by(step).chain([bytes.len() - 1]);
    for offset in offsets {
        let mut corrupted = bytes.clone();
        corrupted[offset] ^= 0x10;
        fs::write(&path, corrupted).expect("writing the file should succeed");
        let replay = workspace.run(&["udp", "replay", "latest"]);
        assert_eq!(replay.code, Some(74), "byte {offset}: {replay:?}");
        let expected = ["the recording is corrupt", "not a recording"];
        let is_reported = expected.iter().any(|expected| replay.stderr.contains(expected));
        assert!(is_reported, "byte {offset}: {replay:?}");
        assert!(!replay.stderr.contains("panicked"), "{replay:?}");
    }
}

/// A directory without recordings and a file in another format are reported differently from a
/// divergence.
#[test]
fn non_recording_input_is_rejected() {
    let workspace = TestWorkspace::new();
    workspace.write("letter.txt", "Dear node,");
    workspace.write("empty.recording", "");
    for (word, code, expected) in [
        ("letter.txt", 74, "not a recording"),
        ("empty.recording", 74, "truncated before its first entry"),
        ("scenarios", 2, "no recording of a real run"),
        ("nowhere", 2, "no such run directory or recording"),
    ] {
        let replay = workspace.run(&["udp", "replay", word]);
        assert_eq!(replay.code, Some(code), "{word}: {replay:?}");
        assert!(replay.stderr.contains(expected), "{word}: {replay:?}");
    }
}

const MULTICAST_SCENARIO: &str = r#"Scenario(
    name: "telling",
    nodes: 3,
    protocol: BestEffortMulticast,
    workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
    expect: ["always no_duplication"],
)"#;

/// Returns the total number of deliveries, as reported by the property.
fn deliveries(workspace: &TestWorkspace) -> String {
    let output = workspace.run(&["udp", "collect", "runs/telling/udp-1", "--json"]);
    let detail = &output.first_run()["properties"][0]["detail"];
    detail.as_str().expect("`detail` should be a string").to_owned()
}

/// The process is killed after it records the inputs of a loop iteration but before any outputs. A
/// replay produces those outputs, but the original run did not.
#[test]
fn unrecorded_outputs_of_killed_process_are_not_observed() {
    let workspace = TestWorkspace::new();
    workspace.write("telling.ron", MULTICAST_SCENARIO);
    let run = workspace.run(&["udp", "run", "telling.ron", "--processes"]);
    assert_eq!(run.code, Some(0), "{run:?}");
    assert_eq!(deliveries(&workspace), "3 deliveries");
    let path = workspace.path("runs/telling/udp-1/n2-0.recording");
    let mut recording = read_recording(&path).expect("the recording should be readable");
    let is_cut_point = |entry: &Entry| match entry {
        Entry::Outputs(_, outputs) => {
            outputs.iter().any(|output| matches!(output, Output::Indicated(..)))
        }
        _ => false,
    };
    let cut = recording.entries.iter().position(is_cut_point);
    recording.entries.truncate(cut.expect("the recording should contain an indication"));
    rewrite_recording(&path, &recording);
    assert_eq!(deliveries(&workspace), "2 deliveries");
}
