//! Tests that the examples in each error code's explanation are accurate.

use super::*;

#[test]
fn only_erroneous_examples_produce_their_code() {
    for code in Code::ALL {
        let Explanation { wrong, right, .. } = code.explanation();
        let codes = |field: &str, graph: &str| -> Vec<Code> {
            let mut fixture = Fixture::new(&scenario_with(field));
            fixture.sources.add("graph.txt", graph);
            fixture.read().diagnostics.iter().map(|diagnostic| diagnostic.code).collect()
        };
        assert_eq!(codes(wrong, "0 1\n1 2\n2 3\n3 4\n3 3"), [code], "{wrong}");
        assert_eq!(codes(right, "0 1\n1 2\n2 3\n3 4"), [], "{right}");
        assert_eq!(code.to_string().to_lowercase().parse(), Ok(code));
    }
    assert_eq!("S999".parse::<Code>(), Err(UnknownCode));
}
