//! Tests that any input yields either a scenario or diagnostics with valid locations. The parser
//! must never panic or produce huge messages.

use proptest::prelude::*;

use super::*;

/// Reads and validates `text`, then checks its diagnostics in every output format.
fn assert_robust(text: &str) {
    let fixture = Fixture::new(text);
    let result = fixture.read();
    let errors = result
        .diagnostics
        .iter()
        .filter(|diagnostic| diagnostic.severity == Severity::Error)
        .count();
    assert_eq!(result.scenario.is_none(), errors > 0, "{text:?}");
    for diagnostic in &validate(&fixture.sources, fixture.file, &fixture.overrides, &REGISTRY) {
        for (span, _) in
            diagnostic.secondary_labels.iter().chain([&(diagnostic.span, String::new())])
        {
            assert!(
                fixture.sources.text(span.source).get(span.range()).is_some(),
                "{diagnostic:?}\n{text:?}"
            );
        }
        for (range, _) in diagnostic.help.iter().flat_map(|(_, edits)| edits) {
            assert!(
                fixture.sources.text(diagnostic.span.source).get(range.clone()).is_some(),
                "{diagnostic:?}\n{text:?}"
            );
        }
        let rendered = render_diagnostic(&fixture.sources, diagnostic, DiagnosticStyle::Plain);
        assert!(rendered.len() <= 3000, "{} bytes\n{rendered}", rendered.len());
        assert!(!rendered.contains(|c: char| c.is_control() && c != '\n'), "{rendered:?}");
        let colored = render_diagnostic(&fixture.sources, diagnostic, DiagnosticStyle::Colored);
        assert!(colored.len() > rendered.len());
        assert!(render_diagnostic_line(&fixture.sources, diagnostic).len() <= 1500);
        assert!(!render_diagnostic_json(&fixture.sources, diagnostic).contains('\n'));
    }
}

#[test]
#[ignore = "slow: every byte of a file"]
fn truncations_and_bit_flips_never_panic() {
    let bytes = EAGER_SENDER_CRASH.as_bytes();
    for end in 0..bytes.len() {
        assert_robust(&EAGER_SENDER_CRASH[..end]);
    }
    for index in 0..bytes.len() {
        let mut flipped = bytes.to_vec();
        flipped[index] ^= 1 << (index % 8);
        if let Ok(text) = std::str::from_utf8(&flipped) {
            assert_robust(text);
        }
    }
}

#[test]
fn edge_case_values_never_panic() {
    assert_edge_cases_are_handled(7);
}

#[test]
#[ignore = "slow: every value in every field"]
fn no_combination_of_field_and_edge_case_panics() {
    assert_edge_cases_are_handled(1);
}

/// Tries every `stride`th value in each field.
fn assert_edge_cases_are_handled(stride: usize) {
    let values = [
        "NaN",
        "inf",
        "-inf",
        "1e400",
        "-1",
        "-0",
        "0",
        "-0.0",
        "18446744073709551615",
        "18446744073709551616",
        "99999999999999999999999999999999999999999999",
        "1_000_000_000",
        "0x10",
        "0b2",
        "5u8",
        "1.5f32",
        ".5",
        "5.",
        "+3",
        "'c'",
        "b\"x\"",
        "b'x'",
        "\"\"",
        "\"n\"",
        "\"1 / 0\"",
        "\"9e999\"",
        "()",
        "(())",
        "[]",
        "{}",
        "{1: 2}",
        "{\"n\": \"n\"}",
        "{\"a\": \"b\", \"b\": \"a\"}",
        "None",
        "Some(3)",
        "All",
        "First(9)",
        "First",
        "First()",
        "First(1, 2)",
        "Random",
        "Random()",
        "Random(count: 2, fraction: 1)",
        "Random(count: 5, except: [0])",
        "Random(count: 5)",
        "0..=3",
        "3..=0",
        "0..3",
        "..",
        "0..",
        "..=3",
        "0..=9",
        "1.5..=2",
        "r#\"x\"#",
        "r#raw",
        "\"\\u{0}\"",
        "\"\u{1b}[31m\"",
        "Crash",
        "[Crash]",
        "[Crash()]",
        "[(at: 1)]",
        "[(every: \"0s\", until: \"1s\")]",
        "[(every: Uniform(min: \"0s\", max: \"0s\"), count: 1)]",
        "Fixed",
        "Fixed()",
        "Fixed(delay: \"1s\")",
        "Uniform(min: \"5ms\", max: \"1ms\")",
        "Normal(\"1s\", \"1s\")",
        "Exponential(mean: \"0s\")",
        "Pareto(scale: \"1s\", shape: 0)",
        "(latency: Fixed(\"1s\"))",
        "(loss: 0.1, loss: 0.2)",
        "(at: 3, when: 4, events: 5, memory: 6)",
        "[\"always\", \"\", \"always always always\", \"where\", \"where where\", \"messages <= \
         where\"]",
        "{\"a b\": 1, \"min\": 2, \"x\": [1]}",
        "{\"v\": 3, \"w\": {}, \"x\": (name: \"y\"), \"../z\": ()}",
        "Multicast(\"x\")",
        "EagerMulticast(true)",
        "EagerMulticast(relay: 5)",
        "GilbertElliott",
        "GilbertElliott(to_bad: 2)",
        "GilbertElliott(0.1, 0.2)",
        "Empirical",
        "Empirical([\"1ms\", 5, \"x\"])",
        "Flooding(ttl: -1)",
        "SmallWorld(k: 99999999999)",
        "RandomRegular(degree: 4294967295)",
        "Star(center: 4294967295)",
        "File(3)",
        "PartiallySynchronous",
        "Weaker(Weaker(FairLoss))",
        "Assumed(Assumed(Reliable))",
        "[(from: 0, to: 9)]",
        "[(from: All, to: All, loss: (0.1))]",
        "(bandwidth: \"1\", queue: \"18446744073709551615TiB\")",
        "(bandwidth: \"\u{e9}bit/s\", between: [(), 3])",
        "[Partition(groups: [0, 0, [], First(0)]), Partition(groups: 3)]",
        "[Partition(groups: [All, Random(fraction: 1)], flap: 3)]",
        "[Byzantine(behavior: [Silent, Equivocate, Forge, Flood(copies: 1), 3])]",
        "[Drift(ppm: 1e99), Drift(within: -1), Drift(node: 0, ppm: \"n\")]",
        "[Skew(node: 0, by: \"-\"), Step(node: 0, by: \"+-1s\"), Skew(node: 0, by: \
         \"-18446744073709551615ns\")]",
        "[Pause(node: 0, when: Mark()), Pause(node: 0, when: AfterRecv(3, \"x\"))]",
        "[Bridge(node: All), MajorityRing, Isolate]",
    ];
    let fields = [
        "name",
        "about",
        "seed",
        "params",
        "nodes",
        "topology",
        "routing",
        "network",
        "timing",
        "protocol",
        "links",
        "workload",
        "faults",
        "expect",
        "expect_violation",
        "stop",
        "trace",
        "variants",
        "sweep",
    ];
    for (index, field) in fields.into_iter().enumerate() {
        for value in values.into_iter().skip(index % stride).step_by(stride) {
            assert_robust(&format!(
                "(name: \"a\", nodes: 5, protocol: EagerMulticast, {field}: {value})"
            ));
            assert_robust(&format!(
                "(name: \"a\", nodes: 5, protocol: PushGossip, variants: {{\"v\": ({field}: \
                 {value})}})"
            ));
        }
    }
    for value in values.into_iter().step_by(stride) {
        assert_robust(&format!(
            "(name: \"a\", nodes: {value}, protocol: PushGossip, network: (latency: {value}, loss: \
             {value}))"
        ));
        assert_robust(&format!(
            "(name: \"a\", nodes: 5, protocol: PushGossip, faults: [Crash(node: {value}, at: \
             {value})])"
        ));
        assert_robust(&format!(
            "(name: \"a\", nodes: 5, protocol: PushGossip(fanout: {value}), workload: [(at: \
             {value}, node: {value}, do: {value})])"
        ));
        for path in [
            "nodes",
            "seed",
            "network.latency.min",
            "faults.0",
            "faults",
            "params.n",
            "network",
            "workload.0.do.0",
            "",
            "...",
            "variants.v",
        ] {
            let fixture = Fixture::new(EAGER_SENDER_CRASH)
                .set(&format!("{path}={value}"))
                .param(&format!("n={value}"));
            for diagnostic in fixture.read().diagnostics {
                assert!(
                    render_diagnostic(&fixture.sources, &diagnostic, DiagnosticStyle::Plain).len()
                        <= 3000
                );
            }
        }
    }
}

#[test]
fn depth_and_length_have_limits() {
    assert_nesting_and_length_are_limited(2_000);
}

#[test]
#[ignore = "slow: files of up to 100 MB"]
fn depth_and_length_have_limits_in_large_files() {
    assert_nesting_and_length_are_limited(200_000);
}

fn assert_nesting_and_length_are_limited(size: usize) {
    for open in [
        "(", "[", "{", "a(", "Some(", "[(", "{\"a\":", "/*", "(a:", "\"", "r#", "-", "'", "#![",
        "\\",
    ] {
        assert_robust(&open.repeat(size));
        assert_robust(&format!("(name: {}", open.repeat(size)));
    }
    for (open, close) in [("(", ")"), ("[", "]"), ("a(", ")"), ("(a:", ")")] {
        for depth in 25..45 {
            assert_robust(&format!(
                "(name: \"a\", nodes: {}1{})",
                open.repeat(depth),
                close.repeat(depth)
            ));
        }
    }
    let long_word = "x".repeat(5 * size);
    assert_robust(&format!(
        "(name: \"{long_word}\", nodes: 3, protocol: {long_word}, {long_word}: 1)"
    ));
    assert_robust(&format!(
        "(name: \"a\", nodes: \"{long_word} + 1\", protocol: PushGossip, expect: [\"always \
         {long_word}\"])"
    ));
    assert_robust(&format!(
        "(name: \"a\", nodes: 5, protocol: PushGossip, faults: [{}])",
        "Krash,".repeat(size / 10)
    ));
    assert_robust(&"x".repeat(500 * size));
}

#[test]
#[ignore = "slow: files of a megabyte"]
fn files_with_many_items_parse_quickly() {
    let repeat = |fragment: &dyn Fn(usize) -> String, count: usize| {
        (0..count).map(fragment).collect::<String>()
    };
    let valid_prefix = "(name: \"a\", nodes: 5, protocol: EagerMulticast, ";
    for field in [
        repeat(&|i| format!("f{i}: 1, "), 15_000),
        repeat(&|_| "name: 1, ".to_owned(), 15_000),
        format!("params: {{{}}}", repeat(&|i| format!("\"p{i}\": \"p{} + 1\", ", i + 1), 7_500)),
        format!("params: {{{}}}", repeat(&|i| format!("\"p{i}\": \"p{} + 1\", ", i + 1), 199)),
        format!("params: {{\"a\": \"{}1\"}}", "1 + ".repeat(60_000)),
        format!("variants: {{{}}}", repeat(&|i| format!("\"v{i}\": (seed: {i}), "), 7_500)),
        format!("faults: [{}]", repeat(&|i| format!("Crash(node: {i}, at: \"1ms\"), "), 5_000)),
        format!("faults: [Crash(at: \"1ms\", node: [{}])]", "1, ".repeat(75_000)),
        format!("expect: [{}]", "\"always no_creation\", ".repeat(10_000)),
        format!("workload: [{}]", "(at: \"1ms\", node: All, do: Multicast(\"x\")), ".repeat(5_000)),
        "\n".repeat(250_000),
    ] {
        assert!(field.len() <= 1_010_000, "{}", field.len());
        assert_robust(&format!("{valid_prefix}{field})"));
    }
}

#[test]
fn byte_order_marks_and_control_characters_never_panic() {
    for text in [
        "\u{feff}",
        "\u{feff}\u{feff}(",
        "\0",
        "(\0)",
        "\r\n\r\n",
        "(name: \"a\0b\")",
        "#![enable(unwrap_newtypes)](name: 5)",
        "#![",
        "#!",
        "#",
    ] {
        assert_robust(text);
    }
    assert_robust(&EAGER_SENDER_CRASH.replace('\n', "\r"));
    assert_robust(&EAGER_SENDER_CRASH.replace(' ', "\t"));
    assert_robust(&EAGER_SENDER_CRASH.replace('e', "é"));
    assert_robust(&EAGER_SENDER_CRASH.replace('"', "\u{202e}\""));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    /// Concatenates random fragments of a valid scenario.
    #[test]
    fn random_mixtures(fragments in proptest::collection::vec((0_usize..1400, 1_usize..60), 1..12), noise in "\\PC{0,8}") {
        let text = EAGER_SENDER_CRASH;
        let mut mixture = String::from("(name: \"a\", nodes: 5, protocol: EagerMulticast, ");
        for (start, length) in fragments {
            mixture.push_str(text.get(start..(start + length).min(text.len())).unwrap_or(&noise));
        }
        assert_robust(&mixture);
    }

    /// Replaces, removes and inserts random characters in a valid scenario.
    #[test]
    fn random_mutations(edits in proptest::collection::vec((0_usize..1400, any::<char>(), 0_u8..4), 1..5)) {
        let mut chars: Vec<char> = EAGER_SENDER_CRASH.chars().collect();
        for (index, c, edit_kind) in edits {
            let index = index % chars.len();
            match edit_kind {
                0 => chars[index] = c,
                1 => { chars.remove(index); }
                2 => chars.insert(index, c),
                _ => { let c = chars[(index * 7 + 1) % chars.len()]; chars.insert(index, c); }
            }
        }
        assert_robust(&chars.into_iter().collect::<String>());
    }
}
