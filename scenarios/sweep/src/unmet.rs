//! Lists the violated and inconclusive assertions of a point, each with the affected runs.

use super::points::SweepPoint;
use super::row::{INCONCLUSIVE, RunRow, SEPARATOR, VERDICT, VIOLATED};

/// Verdict counts for the runs of a point.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VerdictCounts {
    /// Number of runs that passed.
    pub passed: usize,
    /// Number of runs with a violation or a protocol panic.
    pub failed: usize,
    /// Number of inconclusive runs.
    pub inconclusive: usize,
}

/// An assertion that was violated or inconclusive in some runs of a point.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmetAssertion<'r> {
    /// The property name or the assertion text. If no assertion explains the outcome, this is the
    /// outcome of the run, such as `nondeterministic`.
    pub subject: String,
    /// Whether the assertion was violated rather than inconclusive.
    pub is_violation: bool,
    /// The affected runs, in order. Never empty.
    pub rows: Vec<&'r RunRow>,
}

impl<'r> SweepPoint<'r> {
    /// Counts the point's runs by verdict.
    #[must_use]
    pub fn verdict_counts(&self) -> VerdictCounts {
        let mut tally = VerdictCounts::default();
        for row in &self.rows {
            match row.is_failure() {
                None => tally.passed += 1,
                Some(true) => tally.failed += 1,
                Some(false) => tally.inconclusive += 1,
            }
        }
        tally
    }

    /// Returns the unmet assertions, violations first.
    #[must_use]
    pub fn unmet_assertions(&self) -> Vec<UnmetAssertion<'r>> {
        let mut unmet_assertions: Vec<UnmetAssertion<'r>> = Vec::new();
        for row in self.rows.iter().copied() {
            for (subject, is_violation) in row.unmet_assertions() {
                let is_same = |known: &&mut UnmetAssertion<'r>| {
                    known.subject == subject && known.is_violation == is_violation
                };
                match unmet_assertions.iter_mut().find(is_same) {
                    Some(known) => known.rows.push(row),
                    None => unmet_assertions.push(UnmetAssertion {
                        subject,
                        is_violation,
                        rows: vec![row],
                    }),
                }
            }
        }
        unmet_assertions.sort_by_key(|assertion| !assertion.is_violation);
        unmet_assertions
    }
}

impl RunRow {
    /// Returns `Some(true)` if the run failed, `Some(false)` if it was inconclusive, and `None` if
    /// it passed.
    fn is_failure(&self) -> Option<bool> {
        match self.get(VERDICT).as_deref() {
            Some("pass") => None,
            verdict => Some(verdict != Some("inconclusive")),
        }
    }

    /// Returns the run's unmet assertions. The flag of each one is `true` if it was violated and
    /// `false` if it was inconclusive.
    fn unmet_assertions(&self) -> Vec<(String, bool)> {
        let Some(is_failure) = self.is_failure() else {
            return Vec::new();
        };
        let mut unmet_assertions = Vec::new();
        for (column, is_violation) in [(VIOLATED, true), (INCONCLUSIVE, false)] {
            let names = self.get(column).unwrap_or_default();
            let names = names.split(SEPARATOR).filter(|name| !name.is_empty());
            unmet_assertions.extend(names.map(|name| (name.to_owned(), is_violation)));
        }
        if unmet_assertions.is_empty() {
            let verdict = self.get(VERDICT).unwrap_or_default();
            let is_error = verdict == run::Verdict::Panicked.as_str();
            let subject = if is_error { "a handler failed".to_owned() } else { verdict };
            unmet_assertions.push((subject, is_failure));
        }
        unmet_assertions
    }
}

#[cfg(test)]
mod tests {
    use super::super::points::group_by_point;
    use super::*;

    #[test]
    fn unmet_assertions_list_their_runs() {
        let row = |seed: u32, rest: &str| {
            let line = format!(
                r#"{{"run":"{seed}","point":0,"replicate":{seed},"seed":{seed},"variant":"","protocol":"P","verdict":{rest}}}"#
            );
            RunRow::parse(&line).expect("the test row should parse")
        };
        let rows = [
            row(1, r#""pass","violated":null,"inconclusive":null"#),
            row(2, r#""inconclusive","violated":null,"inconclusive":"agreement""#),
            row(3, r#""fail","violated":"validity; messages <= 3","inconclusive":"agreement""#),
            row(4, r#""fail","violated":"validity","inconclusive":null"#),
            row(5, r#""panicked","violated":null,"inconclusive":null"#),
            row(6, r#""inconclusive","violated":null,"inconclusive":null"#),
        ];
        let all = group_by_point(&rows);
        let tally = VerdictCounts { passed: 1, failed: 3, inconclusive: 2 };
        assert_eq!(all[0].verdict_counts(), tally);
        let actual: Vec<(String, bool, Vec<String>)> = all[0]
            .unmet_assertions()
            .into_iter()
            .map(|assertion| {
                let runs = assertion.rows.iter().map(|row| row.id()).collect();
                (assertion.subject, assertion.is_violation, runs)
            })
            .collect();
        let expected = [
            ("validity", true, &["3", "4"][..]),
            ("messages <= 3", true, &["3"]),
            ("a handler failed", true, &["5"]),
            ("agreement", false, &["2", "3"]),
            ("inconclusive", false, &["6"]),
        ];
        let expected = expected.map(|(subject, is_violation, runs)| {
            let runs = runs.iter().map(|run| (*run).to_owned()).collect();
            (subject.to_owned(), is_violation, runs)
        });
        assert_eq!(actual, expected);
    }
}
