//! Tests that the examples in the field documentation are valid and use the option that they
//! document.

use super::*;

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
        fault_kinds().filter(|(name, _)| !crate::read::examples::SERVER_OPTIONS.contains(name))
    {
        let path = format!("scenario.faults.{name}");
        let (_, text) = examples().find(|(example_path, _)| *example_path == path).unwrap();
        let scenario = Fixture::new(&text).scenario();
        assert_eq!(scenario.faults[0].kind.name(), name);
        assert_eq!(scenario.faults[0].index, 0);
        assert!(scenario.faults[0].to_string().starts_with(name));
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
