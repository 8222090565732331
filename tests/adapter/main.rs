//! Tests of hosted state machines, `async` protocols, the interposer and `Check`.

mod check;
mod entropy;
mod hosting;
mod paxos;

use std::path::Path;

use engine::trace::text;
use format::{DiagnosticStyle, Overrides, Scenario, Sources, read, render_diagnostic};
use registry::LinkRequirement;
use run::{Run, RunOptions, run};
use stormglass::prelude::*;

/// A protocol that a registry accepts.
trait Runnable: ProtocolSpec<Port: PortSpec, Links: LinkRequirement> {}

impl<P: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>> Runnable for P {}

/// Parses a scenario with the given fields, or returns its diagnostics.
fn parse<P: Runnable>(fields: &str) -> Result<Scenario, String> {
    let mut sources = Sources::new();
    let file = sources.add("test.ron", format!(r#"Scenario(name: "test", {fields})"#));
    let registry = Registry::new().with::<P>();
    let result = read(&sources, file, &Overrides::default(), registry.entries());
    let render = |diagnostic| render_diagnostic(&sources, diagnostic, DiagnosticStyle::Plain);
    result.scenario.ok_or_else(|| result.diagnostics.iter().map(render).collect())
}

/// Runs a scenario with a full trace.
fn simulate<P: Runnable>(fields: &str) -> Run {
    let scenario = parse::<P>(fields).unwrap_or_else(|errors| panic!("{errors}"));
    let options = RunOptions { record_all: true, ..RunOptions::default() };
    run(&scenario, options)
}

/// Returns the trace lines that contain `pattern`, with single spaces between their words.
fn lines(run: &Run, pattern: &str) -> Vec<String> {
    let trace = text::render(run.trace.as_ref().expect("the run should have a trace"));
    let lines = trace.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    lines.filter(|line| line.contains(pattern)).collect()
}

/// Every `rust` block in this guide page is an excerpt of code that is compiled.
#[test]
fn guide_matches_the_source() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let read = |file: &str| std::fs::read_to_string(root.join(file)).unwrap().replace("\r\n", "\n");
    let sources =
        ["examples/foca/src/lib.rs", "examples/foca/src/main.rs", "tests/adapter/paxos.rs"];
    let sources = sources.map(read).concat();
    let page = read("docs/existing-code.md");
    let blocks: Vec<&str> = page.split("```rust\n").skip(1).collect();
    assert!(blocks.len() > 1);
    for block in blocks {
        let (code, _) = block.split_once("```").unwrap();
        assert!(sources.contains(code), "the source does not contain:\n{code}");
    }
}
