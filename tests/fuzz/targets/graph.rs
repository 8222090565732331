//! Fuzzes every file format that a scenario can reference: edge lists, CSV, DOT, GML, GraphML and
//! latency tables.

#![no_main]

use format::overlay::read_file;
use format::{Overrides, Sources, read};
use harness::{REGISTRY, render};
use kernel::time::SimDuration;
use libfuzzer_sys::fuzz_target;

/// A scenario that loads the fuzz input as a latency table. The parser for this format
/// is reachable only through a scenario.
const SCENARIO: &str =
    r#"(name: "a", nodes: 2, protocol: Raft, network: (regions: (matrix: "input")))"#;

fuzz_target!(|text: &str| {
    match read_file(text, None) {
        Ok(graph) => drop(graph.latencies(Some(SimDuration::from_millis(1)))),
        Err(error) => drop(error.to_string()),
    }

    // Reading a scenario is comparatively slow, so skip it for DOT, GML and GraphML.
    if !text.contains("graph") {
        let mut sources = Sources::new();
        let file = sources.add("fuzz.ron", SCENARIO);
        sources.add("input", text);
        let reading = read(&sources, file, &Overrides::default(), &REGISTRY);
        render(&sources, &reading.diagnostics);
    }
});
