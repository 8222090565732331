//! Completion and hover help in incomplete scenarios.

use builtin::builtin_registry;
use format::editor::LanguageService;

#[test]
fn suggestions_depend_on_the_position() {
    let language = LanguageService::new(builtin_registry());
    for (text, offered, absent) in [
        ("Scenario(na|", "name", "loss"),
        ("(network: (loss: 0.1, |", "latency", "name"),
        ("(network: (latency: |))", "Uniform", "loss"),
        ("(network: (latency: Uniform(|", "min", "mean"),
        ("(faults: [Crash(node: 0), |", "Partition", "node"),
        ("(workload: [(do: |)], protocol: Raft)", "Append", "Multicast"),
        ("(protocol: Raft(|", "bug", "do"),
        (r#"(variants: {"a": (protocol: |"#, "Raft", "name"),
        (r#"(services: {"a": (on: {"b": [Parallel([Call(|"#, "endpoint", "steps"),
        (r#"(protocol: Raft, expect: ["always |"#, "single_leader", "no_lost_message"),
    ] {
        let (_, suggestions) = language.complete(&text.replace('|', ""), text.find('|').unwrap());
        let names: Vec<&str> = suggestions.iter().map(|it| it.name.as_str()).collect();
        assert!(names.contains(&offered) && !names.contains(&absent), "{text}: {names:?}");
    }
    for text in ["", "( // na", "(/* na", r#"(name: "na"#, "(unknown: (", "))]"] {
        assert_eq!(language.complete(text, text.len()).1, [], "{text}");
    }
    assert_eq!(language.hover("(é", 2), None);
}
