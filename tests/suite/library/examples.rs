//! Checks that the documented examples run and that the scenario library covers every feature of
//! the format.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use builtin::builtin_registry;
use format::{
    LinkSpec, Overrides, Scenario, Severity, Sources, describe, examples, read, render_diagnostic,
};
use run::RunOptions;

use crate::golden::run_prefixes;

/// Creates a directory with the graph file that an example refers to.
fn create_example_directory() -> PathBuf {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("examples");
    fs::create_dir_all(&directory).expect("the temporary directory should be creatable");
    let ring: String = (0..8).map(|node| format!("{node} {}\n", (node + 1) % 8)).collect();
    fs::write(directory.join("graph.txt"), ring).expect("the graph file should be writable");
    directory
}

/// Every example in `stormglass explain` runs unchanged and deterministically.
fn every_example_runs(max_events: u64) {
    let directory = create_example_directory();
    let options = RunOptions { check_determinism: true, ..RunOptions::default() };
    let mut count = 0;
    for (path, text) in examples() {
        let mut sources = Sources::new();
        let name = directory.join(format!("{path}.ron")).display().to_string();
        let file = sources.add(name, text.as_str());
        let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
        let errors =
            parsed.diagnostics.iter().filter(|diagnostic| diagnostic.severity == Severity::Error);
        let errors: Vec<String> = errors
            .map(|diagnostic| {
                render_diagnostic(&sources, diagnostic, format::DiagnosticStyle::Plain)
            })
            .collect();
        let Some(mut scenario) = parsed.scenario else {
            panic!("{path}:\n{}\n{text}", errors.join("\n"))
        };
        scenario.environment.stop.events = scenario.stop.events.min(max_events);
        let run = run::run(&scenario, options.clone());
        assert_eq!(run.panicked, None, "{path}\n{text}");
        assert_eq!(run.divergence, None, "{path}\n{text}");
        assert!(
            run.metrics.counters.requests > 0,
            "{path}: the example issued no requests\n{text}"
        );
        count += 1;
    }
    assert!(count > 70, "expected more than 70 examples, found {count}");
}

in_both_tiers!(every_example_runs, 2_000, u64::MAX);

/// Every scenario of a built-in protocol in the guide is a valid file and has assertions.
#[test]
fn guide_scenarios_parse() {
    let docs = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let mut count = 0;
    for page in fs::read_dir(docs).expect("the docs directory should be readable") {
        let page = page.expect("the directory entry should be readable").path();
        let text = fs::read_to_string(&page).unwrap_or_default();
        let text = text.replace("\r\n", "\n");
        for snippet in text.split("```ron\nScenario(").skip(1) {
            let snippet = snippet.split("```").next().unwrap_or_default();
            if ["Python(", "Servers(", "protocol: Acked"].iter().any(|it| snippet.contains(it)) {
                continue;
            }
            let mut sources = Sources::new();
            let file = sources.add("", format!("Scenario({snippet}"));
            let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
            let page = page.display();
            let scenario = parsed.scenario;
            let scenario = scenario.unwrap_or_else(|| panic!("{page}: {:?}", parsed.diagnostics));
            assert!(!scenario.expect.is_empty(), "{page}: {}", scenario.name);
            count += 1;
        }
    }
    assert!(count >= 5, "expected at least 5 scenarios in the guide, found {count}");
}

/// Returns the keywords that `scenario` uses in each field. The library must cover all options of
/// these fields.
fn keywords_by_field(scenario: &Scenario) -> [(&'static str, BTreeSet<String>); 10] {
    let keywords = |value: &dyn std::fmt::Debug| -> BTreeSet<String> {
        let text = format!("{value:?}");
        let is_separator = |c: char| !c.is_ascii_alphanumeric();
        text.split(is_separator).map(str::to_owned).collect()
    };
    let links = match scenario.links {
        LinkSpec::Assumed(_) => BTreeSet::from(["Assumed".to_owned()]),
        _ => keywords(&scenario.links_brief),
    };
    let assumed = match scenario.links {
        LinkSpec::Assumed(guarantee) => keywords(&guarantee),
        _ => BTreeSet::new(),
    };
    let faults = || keywords(&scenario.faults);
    [
        ("scenario.topology", keywords(&scenario.topology)),
        ("scenario.routing", keywords(&scenario.routing)),
        ("scenario.network.latency", keywords(&scenario.network)),
        ("scenario.network.loss", keywords(&scenario.network)),
        ("scenario.timing", keywords(&scenario.timing)),
        ("scenario.links", links),
        ("scenario.links.Assumed.guarantee", assumed),
        ("scenario.faults", faults()),
        ("scenario.faults.Byzantine.behavior", faults()),
        ("scenario.faults.Crash.when", faults()),
    ]
}

/// The library uses every kind of fault, behavior, trigger, link, topology and distribution.
#[test]
fn library_covers_every_format_feature() {
    let mut used: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    let mut fields = BTreeSet::new();
    for tested in run_prefixes() {
        let scenario = &tested.scenario;
        for (path, keywords) in keywords_by_field(scenario) {
            used.entry(path).or_default().extend(keywords);
        }
        // Opt-in features appear in the resolved text only if they are enabled.
        let resolved = &scenario.resolved_text();
        for field in ["bandwidth:", "fifo: true", "checksum: false", "both: true", "disk: Lost"] {
            if resolved.contains(field) {
                fields.insert(field);
            }
        }
        let network = &scenario.network;
        let network_features = [
            ("loss", !network.loss.is_never()),
            ("duplicate", !network.duplicate.is_never()),
            ("corrupt", !network.corrupt.is_never()),
            ("between", !network.overrides.is_empty()),
        ];
        fields.extend(
            network_features.iter().filter(|(_, is_enabled)| *is_enabled).map(|(name, _)| *name),
        );
    }
    // Only real servers have files, and the library starts no programs.
    used.entry("scenario.faults").or_default().extend(["CorruptFile".to_owned()]);
    // `Own` marks a user's attacker, and the library has only built-in protocols.
    used.entry("scenario.faults.Byzantine.behavior").or_default().extend(["Own".to_owned()]);
    let docs = describe(builtin_registry().entries());
    let mut missing = Vec::new();
    for (path, keywords) in &used {
        let field =
            docs.iter().find(|doc| doc.path == *path).expect("the field should be documented");
        // Skip numeric options: the default loss model is written as a plain number and has no
        // keyword.
        let named_options = field.options.iter().filter(|option| option.parse::<f64>().is_err());
        missing.extend(
            named_options
                .filter(|option| !keywords.contains(*option))
                .map(|option| format!("{path}: {option}")),
        );
    }
    let required = [
        "bandwidth:",
        "fifo: true",
        "checksum: false",
        "both: true",
        "disk: Lost",
        "loss",
        "duplicate",
        "corrupt",
        "between",
    ];
    missing.extend(required.into_iter().filter(|field| !fields.contains(field)).map(str::to_owned));
    assert!(
        missing.is_empty(),
        "no library scenario uses these features:\n  {}",
        missing.join("\n  ")
    );
}
