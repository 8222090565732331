//! Generated tests for the rules that reject ambiguous graph files.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::overlay::read_file;

/// Returns a path graph in every format. Edge `i` has `values[i]`, if any, in the attribute `name`.
fn in_every_format(name: &str, values: &[Option<&str>]) -> [String; 5] {
    let edges = |edge: &dyn Fn(usize, usize, String) -> String, before: &str, after: &str| {
        let attribute = |value: &str| format!("{before}{value}{after}");
        let values = values.iter().map(|value| value.map(attribute).unwrap_or_default());
        values.enumerate().map(|(a, value)| edge(a, a + 1, value) + "\n").collect::<String>()
    };
    let table = edges(&|a, b, it| format!("{a},{b},{it},x"), "", "");
    let networkx = edges(&|a, b, it| format!("{a} {b} {{{it}}}"), &format!("'{name}': '"), "'");
    let dot = edges(&|a, b, it| format!("{a} -- {b} [{it}];"), &format!("{name}=\""), "\"");
    let gml_edge = |a, b, it| format!("edge [ source {a} target {b} {it} ]");
    let gml = edges(&gml_edge, &format!("{name} \""), "\"");
    let xml_edge =
        |a, b, it| format!("<node id='{b}'/><edge source='{a}' target='{b}'>{it}</edge>");
    let xml = edges(&xml_edge, "<data key='k'>", "</data>");
    [
        format!("from,to,{name},color\n{table}"),
        networkx,
        format!("graph {{ {dot} }}"),
        format!("graph [ {gml} ]"),
        format!(
            "<graphml><key id='k' attr.name='{name}'/><graph><node id='0'/>{xml}</graph></graphml>"
        ),
    ]
}

/// Returns the errors of a scenario that loads `graph` with a `per_weight`.
fn errors(graph: &str) -> Vec<String> {
    let mut fixture = Fixture::new(
        r#"(name: "s", topology: File("graph", "5us"), routing: Flooding, protocol: EagerMulticast)"#,
    );
    fixture.sources.add("graph", graph);
    let mut diagnostics = fixture.short_diagnostics();
    diagnostics.retain(|it| it.contains("error["));
    diagnostics
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn per_weight_requires_a_weight_without_a_unit(
        name in select(&["distance", "weight", "latency_ms", "dist"][..]),
        values in vec(select(&[None, Some("200"), Some("3ms")][..]), 1..4),
    ) {
        let is_used = ["distance", "weight"].contains(&name) && values.contains(&Some("200"));
        for graph in in_every_format(name, &values) {
            let errors = errors(&graph);
            // In a table, an omitted weight is an empty cell, which is an error of its own.
            if graph.starts_with("from,") && values.contains(&None) {
                prop_assert_eq!(errors.len(), 1, "{}", graph);
                continue;
            }
            prop_assert_eq!(errors.len(), usize::from(!is_used), "{}: {:?}", graph, errors);
            prop_assert!(errors.iter().all(|it| it.contains("`per_weight` has no effect")));
        }
    }

    #[test]
    fn first_ragged_row_is_reported(
        separator in select(&[" ", "\t", ",", ";"][..]),
        has_header: bool,
        widths in vec(2..=3_usize, 1..6),
    ) {
        let mut text = String::new();
        for (index, width) in widths.iter().enumerate() {
            let mut cells = [index, index + 1, 200].map(|it| it.to_string());
            if has_header && index == 0 {
                cells = ["from", "to", "km"].map(str::to_owned);
            }
            // A comment and a node declaration follow each row, and are never ragged.
            text += &format!("{} # comment\n{index}\n", cells[..*width].join(separator));
        }
        let result = read_file(&text, None).map_err(|error| error.to_string());
        match widths.iter().position(|width| *width != widths[0]) {
            None => prop_assert!(result.is_ok(), "{}: {:?}", text, result),
            Some(index) => {
                let prefix = format!("line {}: this row has ", 2 * index + 1);
                prop_assert!(result.is_err_and(|it| it.starts_with(&prefix)), "{}", text);
            }
        }
    }
}

#[test]
fn unsupported_formats_are_rejected_with_a_fix() {
    let topohub = "graph [ node [ id 0 ] node [ id 1 ] edge [ source 0 target 1 dist 200 ] ]";
    let inet = "2 1\n0\t500\t700\n1\t300\t900\n0\t1\t200\n";
    let rocketfuel = "North,+AA1 South,+BB2 200";
    for (graph, expected) in [
        (topohub, "attribute named `weight`"),
        (inet, "line 1: `2 1` could be a header or a title"),
        (rocketfuel, "quote names that contain it"),
    ] {
        let errors = errors(graph);
        assert!(matches!(&errors[..], [error] if error.contains(expected)), "{errors:?}");
    }
    assert_eq!(errors(r#""North,+AA1" "South,+BB2" 200"#), [""; 0]);
}
