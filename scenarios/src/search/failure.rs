//! Failure signatures, which determine whether two runs fail in the same way.

use std::collections::BTreeSet;

use crate::run::{AssertionResult, Run, Verdict};

/// Words that appear in a violation message only when it lists many items. They are excluded from signatures.
const LIST_WORDS: [&str; 4] = ["and", "or", "other", "more"];

/// A violated property or assertion, with a signature of the violation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Failure {
    /// The name of the property, the text of the metric assertion, `panic` or `determinism`.
    pub property: String,
    /// Whether the failure violates a metric bound. Such a bound is set by the scenario and is not a protocol
    /// guarantee.
    pub is_metric: bool,
    /// Whether the failure is a liveness violation.
    pub(super) is_liveness: bool,
    /// The words of the violation message, excluding names and numbers, which vary between runs.
    signature: BTreeSet<String>,
}

impl Failure {
    /// Returns the unexpected violations of a run, earliest first, because an earlier violation may cause later ones.
    #[must_use]
    pub fn from_run(run: &Run) -> Vec<Failure> {
        if run.verdict == Verdict::Nondeterministic {
            return vec![Failure::new("determinism", "")];
        }
        if let Some(panicked) = &run.panicked {
            // Use the location as the signature: one assertion can print many messages, and many `unwrap` calls print
            // the same message.
            let mut failure = Failure::new("panic", &panicked.message);
            if let Some(location) = &panicked.location {
                failure.signature = BTreeSet::from([location.clone()]);
            }
            return vec![failure];
        }
        let violated =
            |result: &&AssertionResult| result.is_violation() && !result.expects_violation;
        let describe = |result: &AssertionResult| match &result.violation {
            _ if result.kind == "metric" => Failure::from_name(&result.text, true),
            Some(violation) if result.violating_event().is_some() => {
                Failure::new(&result.subject, &violation.message)
            }
            // All liveness violations of one property count as the same failure.
            Some(_) => Failure {
                is_liveness: true,
                ..Failure::new(&result.subject, "")
            },
            None => Failure::from_name(&result.text, true),
        };
        let mut violated: Vec<&AssertionResult> = run.assertions.iter().filter(violated).collect();
        violated.sort_by_key(|result| {
            result
                .violating_event()
                .map_or(u64::MAX, |violated| violated.event)
        });
        violated.into_iter().map(describe).collect()
    }

    /// Creates a failure without a signature from a property name or the text of a metric assertion.
    #[must_use]
    pub fn from_name(property: &str, is_metric: bool) -> Failure {
        Failure {
            is_metric,
            ..Failure::new(property, "")
        }
    }

    fn new(property: &str, message: &str) -> Failure {
        // Drop quoted strings and capitalized words, which are user data and protocol identifiers.
        let message = message.replace(r"\\", "").replace(r#"\""#, "");
        let unquoted: Vec<&str> = message.split('"').step_by(2).collect();
        let unquoted = unquoted.join(" ");
        let words = unquoted
            .split(|c: char| !c.is_alphabetic())
            .filter(|word| !word.starts_with(char::is_uppercase))
            .map(|word| word.trim_end_matches('s'))
            .filter(|word| !word.is_empty() && !LIST_WORDS.contains(word));
        Failure {
            property: property.to_owned(),
            is_metric: false,
            is_liveness: false,
            signature: words.map(str::to_owned).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signature_ignores_nodes_and_values() {
        let failure = |text| Failure::new("agreement", text);
        let first = failure("2 of 5 correct nodes did not deliver \"hello\": node 1, node 3");
        assert_eq!(
            first,
            failure("1 of 3 correct nodes did not deliver \"a b\": node 2")
        );
        assert_eq!(
            failure(r#"node 1 delivered "\"red" before "blue\\" twice"#),
            failure(r#"node 1 delivered "a" before "b" twice"#)
        );
        assert_ne!(first, failure("node 3 delivered \"hello\" twice"));
        assert_eq!(
            failure("was answered Absent, but it allows Is(1), Is(2) and others"),
            failure("was answered Is(1), but it allows Is(2)")
        );
    }
}
