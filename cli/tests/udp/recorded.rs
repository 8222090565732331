//! Checks that a recorded UDP run replays byte for byte, and that changes to a recording are detected.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use sim_core::sim::Output;
use udp::recording::{Entry, ParsedRecording, RecordingWriter, read};

use crate::stage::{CommandOutput, Stage, parallel_map};

/// Library scenarios with extra arguments that cover all fault kinds, with all nodes in one process.
const FAULT_SCENARIOS: [&str; 14] = [
    "multicast/eager-lossy.ron",
    "links/logged-recovery.ron",
    "links/bursts.ron --variant bursts --set stop.at=2s",
    "links/perfect-grid.ron",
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
    "processes/silence.ron",
];

#[test]
fn runs_with_faults_replay_byte_for_byte() {
    replay(1, 1, 300);
}

#[test]
#[ignore = "heavy: fifty runs, for the release suite"]
fn fifty_runs_with_faults_replay_byte_for_byte() {
    replay(3, 2, 1_000);
}

/// Checks that a recording captures every input that affects a protocol.
fn replay(seeds: u64, apart: u64, outputs_min: u64) {
    let mut runs: Vec<(&str, u64, bool)> = Vec::new();
    for file in FAULT_SCENARIOS {
        runs.extend((1..=seeds).map(|seed| (file, seed, false)));
    }
    for file in MULTI_PROCESS_SCENARIOS {
        runs.extend((1..=apart).map(|seed| (file, seed, true)));
    }
    let came = parallel_map(&runs, |(file, seed, apart)| {
        let stage = Stage::new();
        let (file, seed) = (format!("scenarios/{file}"), seed.to_string());
        let mut words = vec!["udp", "run", "--seed", &seed];
        words.extend(file.split(' '));
        if *apart {
            words.push("--processes");
        }
        let run = stage.run(&words);
        (run, stage.run(&["replay", "latest"]))
    });
    let mut outputs = 0;
    for (what, (run, replay)) in runs.iter().zip(&came) {
        // With a different seed, a run may violate its assertions. It must still replay.
        assert!(matches!(run.code, Some(0 | 1 | 3)), "{what:?}: {run:?}");
        assert_eq!(replay.code, Some(0), "{what:?}: {replay:?}");
        assert!(replay.out.starts_with("SAME "), "{what:?}: {replay:?}");
        outputs += compared(replay);
    }
    assert!(outputs > outputs_min, "{outputs} outputs were compared");
}

/// Returns the number of outputs that a replay compared.
fn compared(replay: &CommandOutput) -> u64 {
    let words: Vec<&str> = replay.out.split_whitespace().collect();
    let at = words.iter().position(|word| *word == "outputs,");
    let number = at.and_then(|at| words[at - 1].parse().ok());
    number.unwrap_or_else(|| panic!("no number of outputs in {replay:?}"))
}

/// Executes a run and returns its only recording.
fn recorded() -> (Stage, PathBuf) {
    let stage = Stage::new();
    let run = stage.run(&["udp", "run", "scenarios/multicast/eager.ron"]);
    assert_eq!(run.code, Some(0), "{run:?}");
    let path = stage.latest("all-0.recording");
    (stage, path)
}

/// Rewrites a recording with valid lengths and checksums.
fn write(path: &Path, recorded: &ParsedRecording) {
    fs::remove_file(path).expect("it is there");
    let mut recording = RecordingWriter::create(path, recorded.header.clone()).expect("it is new");
    for entry in &recorded.entries {
        recording.write(entry).expect("there is room");
    }
    recording.flush().expect("there is room");
}

/// Returns the `wanted`-th matching output and its index among all outputs.
fn nth_output<'a, T>(
    recorded: &'a mut ParsedRecording,
    wanted: usize,
    fits: impl Fn(&'a mut Output) -> Option<T>,
) -> (usize, T) {
    let outputs = recorded.entries.iter_mut().filter_map(|entry| match entry {
        Entry::Did(outputs) => Some(outputs),
        _ => None,
    });
    let numbered = (1..).zip(outputs.flatten());
    let fitting = numbered.filter_map(|(place, output)| fits(output).map(|what| (place, what)));
    let mut fitting = fitting.skip(wanted);
    fitting.next().expect("there are as many of them")
}

/// Negative control for the previous test: a single changed byte is detected.
#[test]
fn changed_output_byte_is_detected() {
    let (stage, path) = recorded();
    let mut tape = read(&path).expect("it was just written");
    let (place, byte) = nth_output(&mut tape, 7, |output| match output {
        Output::Sent(packet) => packet.body.last_mut(),
        _ => None,
    });
    *byte ^= 1;
    write(&path, &tape);
    let replay = stage.run(&["replay", "latest"]);
    assert_eq!(replay.code, Some(6), "{replay:?}");
    let first = format!("output {place} at ");
    assert!(replay.out.contains(&first), "{first:?} in {replay:?}");
    for word in ["recorded  Sent(", "replayed  Sent(", "NONDETERMINISM"] {
        assert!(replay.out.contains(word), "{word:?} in {replay:?}");
    }
}

/// A missing output counts as a divergence.
#[test]
fn missing_output_is_detected() {
    let (stage, path) = recorded();
    let mut tape = read(&path).expect("it was just written");
    let last = tape.entries.iter_mut().rev().find_map(|entry| match entry {
        Entry::Did(outputs) => outputs.pop(),
        _ => None,
    });
    assert!(last.is_some(), "it did something");
    write(&path, &tape);
    let replay = stage.run(&["replay", "latest"]);
    assert_eq!(replay.code, Some(6), "{replay:?}");
    assert!(
        replay.out.contains("recorded  no further output"),
        "{replay:?}"
    );
}

/// An impossible input is reported instead of skipped.
#[test]
fn impossible_input_is_detected() {
    let (stage, path) = recorded();
    let mut tape = read(&path).expect("it was just written");
    let packet = tape.entries.iter_mut().find_map(|entry| match entry {
        Entry::Came(_, packet) => Some(packet),
        _ => None,
    });
    packet.expect("something came in").body.clear();
    write(&path, &tape);
    let replay = stage.run(&["replay", "latest"]);
    assert_eq!(replay.code, Some(6), "{replay:?}");
    assert!(
        replay.out.contains("replayed  rejected: the data"),
        "{replay:?}"
    );
}

/// If a process was killed while writing an entry, all earlier entries still replay.
#[test]
fn truncated_recording_replays_its_prefix() {
    let (stage, path) = recorded();
    let whole = stage.run(&["replay", "latest"]);
    let bytes = fs::read(&path).expect("it is there");
    let is_told = |cut: usize| {
        fs::write(&path, &bytes[..bytes.len() - cut]).expect("there is room");
        let replay = stage.run(&["replay", "latest"]);
        assert_eq!(replay.code, Some(0), "{cut} bytes less: {replay:?}");
        assert!(compared(&replay) <= compared(&whole));
        replay.err.contains("ends with a partial entry")
    };
    assert!(is_told(1));
    for cut in [bytes.len() / 3, bytes.len() / 2] {
        // Recordings vary, so a truncation may fall on an entry boundary. In that case, the next offset does not.
        assert!(is_told(cut) || is_told(cut + 1), "{cut} bytes less");
    }
}

/// Corruption is reported wherever it occurs in the file.
#[test]
fn corrupt_recording_is_rejected() {
    let (stage, path) = recorded();
    let bytes = fs::read(&path).expect("it is there");
    let step = (bytes.len() / 23).max(1);
    let places = (0..bytes.len()).step_by(step).chain([bytes.len() - 1]);
    for place in places {
        let mut damaged = bytes.clone();
        damaged[place] ^= 0x10;
        fs::write(&path, damaged).expect("there is room");
        let replay = stage.run(&["replay", "latest"]);
        assert_eq!(replay.code, Some(74), "byte {place}: {replay:?}");
        let said = ["the recording is corrupt", "not a recording"];
        let told = said.iter().any(|said| replay.err.contains(said));
        assert!(told, "byte {place}: {replay:?}");
        assert!(!replay.err.contains("panicked"), "{replay:?}");
    }
}

/// A directory without recordings and a file in another format are reported differently from a divergence.
#[test]
fn non_recording_input_is_rejected() {
    let stage = Stage::new();
    stage.write("letter.txt", "Dear node,");
    stage.write("empty.recording", "");
    for (word, code, said) in [
        ("letter.txt", 74, "not a recording"),
        ("empty.recording", 74, "truncated before its first entry"),
        ("scenarios", 2, "no recording of a real run"),
        ("nowhere", 2, "no such run directory or recording"),
    ] {
        let replay = stage.run(&["replay", word]);
        assert_eq!(replay.code, Some(code), "{word}: {replay:?}");
        assert!(replay.err.contains(said), "{word}: {replay:?}");
    }
}

const TELLING: &str = r#"Scenario(
    name: "telling",
    nodes: 3,
    protocol: BestEffortMulticast,
    workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
    expect: ["always no_duplication"],
)"#;

/// Returns the total number of deliveries, as reported by the property.
fn deliveries(stage: &Stage) -> String {
    let came = stage.run(&["udp", "collect", "runs/telling/udp-1", "--json"]);
    let document: Value =
        serde_json::from_str(&came.out).unwrap_or_else(|error| panic!("{error}: {came:?}"));
    let detail = &document["runs"][0]["properties"][0]["detail"];
    detail.as_str().expect("it is a text").to_owned()
}

/// The process is killed after it records the inputs of a loop iteration but before any outputs. A replay produces
/// those outputs, but the original run did not.
#[test]
fn unrecorded_outputs_of_killed_process_are_not_observed() {
    let stage = Stage::new();
    stage.write("telling.ron", TELLING);
    let run = stage.run(&["udp", "run", "telling.ron", "--processes"]);
    assert_eq!(run.code, Some(0), "{run:?}");
    assert_eq!(deliveries(&stage), "3 deliveries");
    let path = stage.path("runs/telling/udp-1/n2-0.recording");
    let mut tape = read(&path).expect("it was just written");
    let said = |entry: &Entry| match entry {
        Entry::Did(outputs) => outputs
            .iter()
            .any(|output| matches!(output, Output::Said(..))),
        _ => false,
    };
    let cut = tape.entries.iter().position(said);
    tape.entries.truncate(cut.expect("it said something"));
    write(&path, &tape);
    assert_eq!(deliveries(&stage), "2 deliveries");
}
