//! Export formats: each has the structure that its consumer expects, and external tools can open
//! it.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::common::{run_in, run_successfully, temp_dir, to_text};

/// Runs a library scenario and ignores its verdict.
pub fn run_cases(dir: &Path, arguments: &[&str]) {
    let output = run_in(dir, &[&["run", "--trace", "full"], arguments].concat());
    let code = output.status.code();
    assert!(matches!(code, Some(0 | 1)), "{arguments:?}: {output:?}");
}

/// Exports the latest run and returns the file's contents.
pub fn export_bytes(dir: &Path, format_name: &str, extra_args: &[&str]) -> Vec<u8> {
    let file = format!("run.{format_name}");
    let arguments = ["export", "latest", "--to", format_name, "-o", &file];
    run_successfully(dir, &[&arguments, extra_args].concat());
    fs::read(dir.join(file)).expect("the file should be readable")
}

pub fn export_text(dir: &Path, format_name: &str, extra_args: &[&str]) -> String {
    String::from_utf8(export_bytes(dir, format_name, extra_args))
        .expect("the output should be UTF-8")
}

fn each_format_contains_the_run(image_options: &[&str]) {
    let directory = temp_dir();
    let dir = directory.path();
    run_cases(dir, &["eager-sender-crash"]);
    let events: Vec<Value> = export_text(dir, "jsonl", &[])
        .lines()
        .map(|line| serde_json::from_str(line).expect("each line should be a JSON object"))
        .collect();
    let count = |kind: &str| events.iter().filter(|event| event["kind"] == kind).count();
    let sent = count("send");
    let received = count("recv");
    assert!(sent > received && received > 0);
    assert_eq!(export_text(dir, "csv", &[]).lines().count(), events.len() + 1);

    let timeline: Value = serde_json::from_str(&export_text(dir, "perfetto", &[]))
        .expect("the output should be JSON");
    let slices = timeline["traceEvents"].as_array().expect("`traceEvents` should be an array");
    let count_phase = |phase: &str| slices.iter().filter(|slice| slice["ph"] == phase).count();
    assert_eq!(
        (count_phase("X"), count_phase("s"), count_phase("f")),
        (events.len(), sent, received)
    );

    let spans: Value =
        serde_json::from_str(&export_text(dir, "otlp", &[])).expect("the output should be JSON");
    let services = spans["resourceSpans"].as_array().expect("`resourceSpans` should be an array");
    let spans = services.iter().map(|value| &value["scopeSpans"][0]["spans"]);
    let spans: usize =
        spans.map(|value| value.as_array().expect("`spans` should be an array").len()).sum();
    assert_eq!(spans, sent + count("request"));

    // Each capture block contains its length. A message appears as one packet at the sender and one
    // at the receiver.
    let packets = export_bytes(dir, "pcapng", &[]);
    let word = |index: usize| {
        u32::from_le_bytes(
            packets[index..index + 4].try_into().expect("the slice should have four bytes"),
        )
    };
    let mut offset = 0;
    let mut packet_count = 0;
    while offset < packets.len() {
        packet_count += usize::from(word(offset) == 6);
        offset +=
            usize::try_from(word(offset + 4)).expect("the block length should fit in a usize");
    }
    assert_eq!((offset, packet_count), (packets.len(), sent + received));

    let diagram = export_text(dir, "mermaid", &[]);
    assert_eq!(diagram.matches("->>").count(), received);
    let graph = export_text(dir, "dot", &[]);
    assert_eq!(graph.matches(" [label=").count(), events.len());
    let svg = export_text(dir, "svg", &[]);
    assert!(svg.starts_with("<svg") && svg.contains("Multicast"));
    assert!(export_bytes(dir, "png", image_options).starts_with(b"\x89PNG"));
    // Vector clocks count events per process, so node 0's second event has the value 2.
    let clocks = export_text(dir, "shiviz", &["--nodes", "0"]);
    assert!(clocks.contains("\nn0 {\"n0\":2}\n"), "{clocks}");
}

in_both_tiers!(each_format_contains_the_run, &["--dark", "--until", "1ms"], &["--dark"]);

#[test]
fn failure_diagram_shows_causal_history() {
    let directory = temp_dir();
    let dir = directory.path();
    run_cases(dir, &["lost-reply", "--variant", "no-key"]);
    let causal_diagram = export_text(dir, "mermaid", &[]);
    let full_diagram = export_text(dir, "mermaid", &["--all"]);
    assert!(causal_diagram.len() < full_diagram.len(), "{causal_diagram}");
    assert!(
        causal_diagram.contains("(partitioned)"),
        "the diagram should show the lost reply: {causal_diagram}"
    );
    assert_eq!(export_text(dir, "mermaid", &["--causes-of", "20"]), causal_diagram);
    // Formats for analysis tools include every event.
    let all = export_text(dir, "jsonl", &[]);
    assert!(all.lines().count() > 30);
    assert_eq!(export_text(dir, "jsonl", &["--causes-of", "5"]).lines().count(), 2);
}

#[test]
fn exports_are_named_after_the_run_and_keep_unrelated_files() {
    let directory = temp_dir();
    let dir = directory.path();
    run_cases(dir, &["eager-sender-crash", "-p", "n=3", "-p", "k=1"]);
    let formats = [
        ("svg", "svg"),
        ("png", "png"),
        ("mermaid", "mmd"),
        ("dot", "dot"),
        ("perfetto", "perfetto.json"),
        ("shiviz", "shiviz.log"),
        ("pcapng", "pcapng"),
        ("otlp", "otlp.json"),
        ("jsonl", "jsonl"),
        ("csv", "csv"),
    ];
    for (format_name, extension) in formats {
        let first_export = run_in(dir, &["export", "latest", "--to", format_name]);
        let printed = to_text(&first_export.stdout);
        let name = printed
            .trim()
            .strip_prefix("saved      ")
            .unwrap_or_else(|| panic!("{first_export:?}"));
        assert!(name.starts_with("eager-sender-crash-s42-"), "{name}");
        assert!(name.ends_with(&format!(".{extension}")), "{name}");
        // A file that Stormglass exported can be overwritten, whatever its name.
        let second_export = run_in(dir, &["export", "latest", "--to", format_name, "-o", name]);
        assert_eq!(second_export.status.code(), Some(0), "{second_export:?}");
    }
    fs::write(dir.join("notes.txt"), "made by Stormglass, I think")
        .expect("writing the file should succeed");
    let arguments = ["export", "latest", "--to", "csv", "-o", "notes.txt"];
    assert_eq!(run_in(dir, &arguments).status.code(), Some(2));
    let rendered = run_in(dir, &["export", "latest", "--to", "csv", "-o", "-"]);
    assert!(rendered.stdout.starts_with(b"id,cause,"), "{rendered:?}");
}
