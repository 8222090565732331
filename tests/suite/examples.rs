//! Tests the documented scenario examples, and that the library covers every feature of the format.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use scenarios::format::{
    LinkSpec, Overrides, Scenario, Severity, Sources, describe, examples, human, read,
};
use scenarios::run::RunOptions;
use shipped::shipped;

use crate::golden::library_runs;

/// Creates a directory with the graph file that an example refers to.
fn folder_with_a_graph() -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("examples");
    fs::create_dir_all(&folder).expect("a folder of tests can be made");
    let ring: String = (0..8)
        .map(|node| format!("{node} {}\n", (node + 1) % 8))
        .collect();
    fs::write(folder.join("graph.txt"), ring).expect("it can be written");
    folder
}

/// Every example in `stormglass explain` runs unchanged and deterministically.
#[test]
fn every_example_runs() {
    let folder = folder_with_a_graph();
    let twice = RunOptions {
        check_determinism: true,
        ..RunOptions::default()
    };
    let mut count = 0;
    for (path, text) in examples() {
        let mut sources = Sources::new();
        let name = folder.join(format!("{path}.ron")).display().to_string();
        let file = sources.add(name, text.as_str());
        let reading = read(&sources, file, &Overrides::default(), shipped().entries());
        let errors = reading
            .diagnostics
            .iter()
            .filter(|problem| problem.severity == Severity::Error);
        let errors: Vec<String> = errors
            .map(|problem| human(&sources, problem, scenarios::format::Look::Plain))
            .collect();
        let Some(scenario) = reading.scenario else {
            panic!("{path}:\n{}\n{text}", errors.join("\n"))
        };
        let run = scenarios::run::run(&scenario, twice.clone());
        assert_eq!(run.panicked, None, "{path}\n{text}");
        assert_eq!(run.divergence, None, "{path}\n{text}");
        assert!(
            run.metrics.counters.requests > 0,
            "{path}: somebody is asked\n{text}"
        );
        count += 1;
    }
    assert!(count > 70, "{count} examples");
}

/// Every scenario in the guide is a valid file and has assertions.
#[test]
fn guide_scenarios_parse() {
    let docs = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../docs");
    let mut count = 0;
    for page in fs::read_dir(docs).expect("the guide") {
        let page = page.expect("a page").path();
        let text = fs::read_to_string(&page).unwrap_or_default();
        let text = text.replace("\r\n", "\n");
        for shown in text.split("```rust\nScenario(").skip(1) {
            let shown = shown.split("```").next().unwrap_or_default();
            let mut sources = Sources::new();
            let file = sources.add("", format!("Scenario({shown}"));
            let reading = read(&sources, file, &Overrides::default(), shipped().entries());
            let page = page.display();
            let scenario = reading.scenario;
            let scenario = scenario.unwrap_or_else(|| panic!("{page}: {:?}", reading.diagnostics));
            assert!(!scenario.expect.is_empty(), "{page}: {}", scenario.name);
            count += 1;
        }
    }
    assert!(count >= 5, "{count} scenarios");
}

/// Fields whose options the library must cover, each with the keywords that a scenario uses for it.
fn vocabulary(scenario: &Scenario) -> [(&'static str, BTreeSet<String>); 10] {
    let words = |value: &dyn std::fmt::Debug| -> BTreeSet<String> {
        let text = format!("{value:?}");
        let word = |c: char| !c.is_ascii_alphanumeric();
        text.split(word).map(str::to_owned).collect()
    };
    let links = match scenario.links {
        LinkSpec::Built(layer) => vec![layer.guarantee().name()],
        LinkSpec::Weaker(layer) => vec!["Weaker", layer.guarantee().name()],
        LinkSpec::Assumed(_) => vec!["Assumed"],
    };
    let links = links.into_iter().map(str::to_owned).collect();
    let assumed = match scenario.links {
        LinkSpec::Assumed(guarantee) => words(&guarantee),
        _ => BTreeSet::new(),
    };
    let faults = || words(&scenario.faults);
    [
        ("scenario.topology", words(&scenario.topology)),
        ("scenario.routing", words(&scenario.routing)),
        ("scenario.network.latency", words(&scenario.network)),
        ("scenario.network.loss", words(&scenario.network)),
        ("scenario.timing", words(&scenario.timing)),
        ("scenario.links", links),
        ("scenario.links.Assumed.guarantee", assumed),
        ("scenario.faults", faults()),
        ("scenario.faults.Byzantine.behaviour", faults()),
        ("scenario.faults.Crash.when", faults()),
    ]
}

/// The library uses every kind of fault, behavior, trigger, link, topology and distribution.
#[test]
fn library_covers_every_format_feature() {
    let mut shown: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    let mut fields = BTreeSet::new();
    for tested in library_runs() {
        let scenario = tested.scenario();
        for (path, words) in vocabulary(scenario) {
            shown.entry(path).or_default().extend(words);
        }
        // Opt-in features appear in the resolved text only if they are enabled.
        let resolved = &scenario.resolved();
        for field in [
            "bandwidth:",
            "fifo: true",
            "checksum: false",
            "flap:",
            "both: true",
            "disk: Lost",
        ] {
            if resolved.contains(field) {
                fields.insert(field);
            }
        }
        let network = &scenario.network;
        let some = [
            ("loss", !network.loss.is_never()),
            ("duplicate", !network.duplicate.is_never()),
            ("corrupt", !network.corrupt.is_never()),
            ("between", !network.between.is_empty()),
        ];
        fields.extend(some.iter().filter(|(_, is)| *is).map(|(name, _)| *name));
    }
    let docs = describe(shipped().entries());
    let mut missing = Vec::new();
    for (path, words) in &shown {
        let field = docs.iter().find(|doc| doc.path == *path).expect("a field");
        // The default loss model is a plain number.
        let named = field
            .options
            .iter()
            .filter(|option| option.parse::<f64>().is_err());
        missing.extend(
            named
                .filter(|option| !words.contains(*option))
                .map(|option| format!("{path}: {option}")),
        );
    }
    let wanted = [
        "bandwidth:",
        "fifo: true",
        "checksum: false",
        "flap:",
        "both: true",
        "disk: Lost",
        "loss",
        "duplicate",
        "corrupt",
        "between",
    ];
    missing.extend(
        wanted
            .into_iter()
            .filter(|field| !fields.contains(field))
            .map(str::to_owned),
    );
    assert!(
        missing.is_empty(),
        "no shipped scenario shows:\n  {}",
        missing.join("\n  ")
    );
}
