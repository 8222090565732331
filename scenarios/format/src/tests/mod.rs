//! Tests of the scenario format, using fake protocols.

mod codes;
mod diagnostics;
mod examples;
mod fakes;
mod files;
mod graph_files;
mod limits;
mod malformed;
mod reading;
mod sweeps;

use super::*;
use fakes::REGISTRY;

/// A scenario based on the first example in the documentation.
pub(super) const EAGER_SENDER_CRASH: &str = r#"// The sender of an eager (relaying) multicast dies half-way through its send loop.
// Question: do the survivors still agree on what was delivered?
Scenario(
    name: "eager-sender-crash",
    about: "Sender crashes after k of its n-1 sends; relaying must restore agreement.",
    seed: 42,
    params: { "n": 5, "k": 2 },
    nodes: "n",
    topology: Complete,
    network: (latency: Uniform(min: "1ms", max: "5ms")),
    protocol: EagerMulticast(relay: true),
    links: Assumed(Reliable),                  // textbook counts: nothing lost, no acks
    workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
    faults: [Crash(node: 0, when: AfterSends("k"))],
    expect: [
        "eventually agreement within 1s",      // RB4: if one correct node delivers, all do
        "always no_duplication",
        "always no_creation",
        "eventually quiescent within 1s",
        "messages <= n*(n-1)",
        "sometimes delivered_via_relay where 0 < k and k < n - 1",
    ],
    stop: (at: "5s"),
    trace: Full,
    variants: {
        // A lesson in one line: without relaying, agreement must break.
        "no-relay": (protocol: EagerMulticast(relay: false), expect_violation: ["agreement"]),
    },
)
"#;

/// A scenario file and its overrides, ready to be read.
pub(crate) struct Fixture {
    pub(super) sources: Sources,
    pub(super) file: SourceId,
    pub(super) overrides: Overrides,
}

impl Fixture {
    pub(crate) fn new(text: &str) -> Fixture {
        Fixture::with_path("test.ron", text)
    }

    pub(super) fn with_path(name: &str, text: &str) -> Fixture {
        let mut sources = Sources::new();
        let file = sources.add(name, text);
        Fixture { sources, file, overrides: Overrides::default() }
    }

    pub(super) fn variant(mut self, name: &str) -> Fixture {
        self.overrides.variant = Some(self.sources.add("--variant", name));
        self
    }

    pub(super) fn param(mut self, text: &str) -> Fixture {
        self.overrides.params.push(self.sources.add("-p", text));
        self
    }

    pub(super) fn set(mut self, text: &str) -> Fixture {
        self.overrides.sets.push(self.sources.add("--set", text));
        self
    }

    pub(super) fn without(mut self, text: &str) -> Fixture {
        let source = self.sources.add("--without", text);
        self.overrides.without.push(source);
        self
    }

    pub(super) fn expect(mut self, text: &str) -> Fixture {
        self.overrides.expects.push(self.sources.add("--expect", text));
        self
    }

    pub(super) fn read(&self) -> ReadResult {
        read(&self.sources, self.file, &self.overrides, &REGISTRY)
    }

    /// Returns the scenario. Panics with the diagnostics if it is invalid.
    pub(crate) fn scenario(&self) -> Scenario {
        let result = self.read();
        let diagnostics: Vec<_> = result
            .diagnostics
            .iter()
            .map(|diagnostic| render_diagnostic_line(&self.sources, diagnostic))
            .collect();
        result.scenario.unwrap_or_else(|| panic!("{}", diagnostics.join("\n")))
    }

    /// Returns the diagnostics for all variants, one line each.
    pub(super) fn short_diagnostics(&self) -> Vec<String> {
        let diagnostics = validate(&self.sources, self.file, &self.overrides, &REGISTRY);
        diagnostics
            .iter()
            .map(|diagnostic| render_diagnostic_line(&self.sources, diagnostic))
            .collect()
    }

    /// Returns the fully rendered diagnostics for the selected variant.
    pub(super) fn rendered_diagnostics(&self) -> String {
        let diagnostics: Vec<_> = self
            .read()
            .diagnostics
            .iter()
            .map(|diagnostic| render_diagnostic(&self.sources, diagnostic, DiagnosticStyle::Plain))
            .collect();
        diagnostics.join("\n\n")
    }
}

/// Returns the contents of a scenario without source locations, for comparisons.
pub(super) fn comparable_text(scenario: &Scenario) -> String {
    let Scenario { name, description, params, topology, routing, protocol, links, trace, .. } =
        scenario;
    let Environment { seed, nodes, network, timing, stop, workload, faults, expect, .. } =
        &scenario.environment;
    let topology = match topology {
        crate::overlay::TopologySpec::File { text, .. } => format!("File {text}"),
        other => format!("{other:?}"),
    };
    let default_channel = (&network.default_channel, network.checksum);
    let between: Vec<_> = network
        .overrides
        .iter()
        .map(|entry| (entry.index, &entry.from, &entry.to, entry.is_bidirectional, &entry.changes))
        .collect();
    let entries: Vec<_> = workload
        .iter()
        .map(|job| (&job.schedule, &job.node, &job.operation, job.size, job.stream))
        .collect();
    let faults: Vec<_> = faults.iter().map(|fault| (fault.index, &fault.definition)).collect();
    let expect: Vec<_> = expect
        .iter()
        .map(|assertion| (&assertion.text, &assertion.kind, &assertion.condition))
        .collect();
    format!(
        "{name} {description} {seed} {params:?} {nodes} {topology} {routing:?} {default_channel:?} \
         {between:?} {timing:?} {protocol:?} {links:?} {stop:?} {trace:?} {entries:?} {faults:?} \
         {expect:?}"
    )
}

/// Returns a valid scenario with `field` appended as its last field.
pub(super) fn scenario_with(field: &str) -> String {
    let protocol =
        if field.contains("fanout") || field.contains("network") && !field.contains("links") {
            "PushGossip"
        } else {
            "EagerMulticast"
        };
    format!("(\n    name: \"test\", nodes: 5, protocol: {protocol},\n    {field}\n)\n")
}
