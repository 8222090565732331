//! What a run broke, so that two runs can be said to fail in the same way.

use std::collections::BTreeSet;

use crate::run::{Finding, Run, Verdict};

/// Words that tell only how long a list is.
const OF_LISTS: [&str; 4] = ["and", "or", "other", "more"];

/// A broken promise, and how it was broken.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Failure {
    /// The property, the metric, or `panic`.
    pub promise: String,
    /// It is a bound on a figure, which a scenario states for itself and no protocol promises.
    pub is_figure: bool,
    /// Something did not happen in time.
    pub(super) is_owed: bool,
    /// The words in which that was told, without names and numbers, which change from run to run.
    words: BTreeSet<String>,
}

impl Failure {
    /// Every promise that a run has broken without being meant to; what was broken first comes first, as it may be the cause of the
    /// others.
    #[must_use]
    pub fn all(run: &Run) -> Vec<Failure> {
        if run.verdict == Verdict::Nondeterministic {
            return vec![Failure::new("determinism", "")];
        }
        if let Some(panicked) = &run.panicked {
            // One assertion can print many messages, and many `unwrap` calls print the same one.
            let mut failure = Failure::new("panic", &panicked.message);
            if let Some(location) = &panicked.location {
                failure.words = BTreeSet::from([location.clone()]);
            }
            return vec![failure];
        }
        let broken = |finding: &&Finding| finding.is_violation() && !finding.meant_to_break;
        let told = |finding: &Finding| match &finding.violation {
            Some(violation) if finding.broken_by().is_some() => {
                Failure::new(&finding.subject, &violation.what)
            }
            // What did not happen in time did not happen in one way only.
            Some(_) => Failure {
                is_owed: true,
                ..Failure::new(&finding.subject, "")
            },
            None => Failure::named(&finding.sentence, true),
        };
        let mut broken: Vec<&Finding> = run.findings.iter().filter(broken).collect();
        broken.sort_by_key(|finding| finding.broken_by().map_or(u64::MAX, |broken| broken.event));
        broken.into_iter().map(told).collect()
    }

    /// One of which only the promise is known, or the sentence about a figure.
    #[must_use]
    pub fn named(promise: &str, is_figure: bool) -> Failure {
        Failure {
            is_figure,
            ..Failure::new(promise, "")
        }
    }

    fn new(promise: &str, told: &str) -> Failure {
        // What a protocol or a person calls something is in quotes, or begins with a capital.
        let plain: Vec<&str> = told.split('"').step_by(2).collect();
        let plain = plain.join(" ");
        let words = plain
            .split(|c: char| !c.is_alphabetic())
            .filter(|word| !word.starts_with(char::is_uppercase))
            .map(|word| word.trim_end_matches('s'))
            .filter(|word| !word.is_empty() && !OF_LISTS.contains(word));
        Failure {
            promise: promise.to_owned(),
            is_figure: false,
            is_owed: false,
            words: words.map(str::to_owned).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_the_same_whoever_takes_part() {
        let told = |text| Failure::new("agreement", text);
        let one = told("2 of 5 correct nodes did not deliver \"hello\": node 1, node 3");
        assert_eq!(
            one,
            told("1 of 3 correct nodes did not deliver \"a b\": node 2")
        );
        assert_ne!(one, told("node 3 delivered \"hello\" twice"));
        assert_eq!(
            told("was answered Absent, but it allows Is(1), Is(2) and others"),
            told("was answered Is(1), but it allows Is(2)")
        );
    }
}
