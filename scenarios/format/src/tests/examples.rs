//! Tests that the examples in the field documentation are valid and use the option that they
//! document.

use super::*;
use crate::delay::DISTRIBUTIONS;
use crate::syntax::resolved::RonValue;

#[test]
fn every_example_is_a_valid_scenario() {
    for (path, text) in examples() {
        // One example references a graph file in `library/overlays/`.
        let fixture = Fixture::with_path("../library/overlays/test.ron", &text);
        assert_eq!(fixture.short_diagnostics(), [""; 0], "{path}\n{text}");
        let (_, option) = path.rsplit_once('.').unwrap();
        let scenario = fixture.scenario();
        let debug_text = format!("{:?} {:?}", scenario.faults, scenario.links);
        if path.starts_with("scenario.faults") {
            assert!(debug_text.contains(option), "{path}: {debug_text}");
        }
        let reparsed =
            Fixture::with_path("../library/overlays/test.ron", &scenario.resolved_text())
                .scenario();
        assert_eq!(reparsed.resolved_text(), scenario.resolved_text(), "{path}");
        assert_eq!(comparable_text(&reparsed), comparable_text(&scenario), "{path}");
    }
}

#[test]
fn every_kind_of_fault_has_an_example() {
    for (name, _) in
        fault_kinds().filter(|(name, _)| !crate::examples::SERVER_OPTIONS.contains(name))
    {
        let path = format!("scenario.faults.{name}");
        let (_, text) = examples().find(|(example_path, _)| *example_path == path).unwrap();
        let scenario = Fixture::new(&text).scenario();
        assert_eq!(scenario.faults[0].kind.name(), name);
        assert_eq!(scenario.faults[0].index, 0);
        assert!(scenario.faults[0].text.starts_with(name));
    }
}

/// A search writes faults back into a scenario. Their random draws are keyed by their text, which
/// must not change.
#[test]
fn written_faults_parse_to_the_same_faults() {
    let with_faults = |faults: &str| {
        let (_, text) = examples().find(|(path, _)| path == "scenario.faults.Crash").unwrap();
        let mut tree = Fixture::new(&text).scenario().tree();
        tree.set("faults", RonValue::Leaf(faults.to_owned()));
        tree.without_defaults().to_line()
    };
    let optional_fields = with_faults(
        r#"[Crash(node: Random(count: 2), at: Uniform("1s", "2s"), until: "3s", disk: Lost),
            Pause(node: [1, 3], at: "1s", for: "1s", every: "2s", until: "9s", resume_order: TimersFirst),
            Churn(node: First(2), session_length: "1s", downtime: "2s", crashes: 0.5, at: "1s"),
            BrownOut(node: 1, factor: 1.5), Skew(node: 0, by: "-1ms"), Drift(node: 0, within: 5),
            Byzantine(node: 0, behavior: [Equivocate(kinds: ["A"], values: ["\"", "\n"], to: 1)]),
            Chaos(only: [Pauses, Disks], except: [Disks], faulty: 1)]"#,
    );
    let delays = DISTRIBUTIONS.vocabulary.words.iter();
    let delays =
        delays.map(|word| with_faults(&format!("[Slow(node: 0, processing: {})]", word.example)));
    let documented = examples().filter(|(path, _)| path.starts_with("scenario.faults"));
    for text in documented.map(|(_, text)| text).chain(delays).chain([optional_fields]) {
        let faults = Fixture::new(&text).scenario().faults;
        let written = RonValue::List(faults.iter().map(|fault| fault.to_ron()).collect());
        let reparsed =
            Fixture::new(&with_faults(&written.without_defaults().to_line())).scenario().faults;
        assert_eq!(faults.len(), reparsed.len());
        for (fault, reparsed) in faults.iter().zip(&reparsed) {
            assert_eq!(fault.definition, reparsed.definition);
            if fault.kind.chaos().is_none() {
                assert_eq!(fault.text, reparsed.text);
            }
        }
    }
}

#[test]
fn examples_in_errors_are_valid() {
    let examples = crate::syntax::hints::FIELD_EXAMPLES.iter();
    let fields: Vec<&str> = examples.filter(|it| it.0 != "names").map(|it| it.1).collect();
    let fields = fields
        .join(", ")
        .replace("do: ..", "do: Multicast(\"x\")")
        .replace("always PROPERTY", "always no_creation")
        .replace("PROPERTY", "agreement")
        .replace("METRIC", "delivery_latency")
        .replace("nodes: 5", "nodes: \"n\"")
        .replace("max: \"5ms\"", "max: \"delay\"");
    let text = format!("Scenario(name: \"a\", protocol: EagerMulticast, {fields})");
    assert_eq!(Fixture::new(&text).short_diagnostics(), [""; 0]);
}
