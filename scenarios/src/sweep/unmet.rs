//! Groups the violated and inconclusive assertions of a point with the runs they occurred in.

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
    /// The property name or the assertion text. If no assertion explains the outcome, this is the run verdict, such as
    /// `panicked`.
    pub subject: String,
    /// Whether the assertion was violated rather than inconclusive.
    pub is_violation: bool,
    /// The affected runs, in order. Never empty.
    pub rows: Vec<&'r RunRow>,
}

impl<'r> SweepPoint<'r> {
    /// Counts the point's runs by verdict.
    #[must_use]
    pub fn tally(&self) -> VerdictCounts {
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
    pub fn unmet(&self) -> Vec<UnmetAssertion<'r>> {
        let mut unmet: Vec<UnmetAssertion<'r>> = Vec::new();
        for row in self.rows.iter().copied() {
            for (subject, is_violation) in row.unmet() {
                let same = |known: &&mut UnmetAssertion<'r>| {
                    known.subject == subject && known.is_violation == is_violation
                };
                match unmet.iter_mut().find(same) {
                    Some(known) => known.rows.push(row),
                    None => unmet.push(UnmetAssertion {
                        subject,
                        is_violation,
                        rows: vec![row],
                    }),
                }
            }
        }
        unmet.sort_by_key(|one| !one.is_violation);
        unmet
    }
}

impl RunRow {
    /// Returns `Some(true)` if the run failed, `Some(false)` if it was inconclusive, and `None` if it passed.
    fn is_failure(&self) -> Option<bool> {
        match self.get(VERDICT).as_deref() {
            Some("pass") => None,
            verdict => Some(verdict != Some("inconclusive")),
        }
    }

    /// Returns the run's unmet assertions, each with a flag that is set for violations.
    fn unmet(&self) -> Vec<(String, bool)> {
        let Some(is_failure) = self.is_failure() else {
            return Vec::new();
        };
        let mut unmet = Vec::new();
        for (column, is_violation) in [(VIOLATED, true), (INCONCLUSIVE, false)] {
            let names = self.get(column).unwrap_or_default();
            let names = names.split(SEPARATOR).filter(|name| !name.is_empty());
            unmet.extend(names.map(|name| (name.to_owned(), is_violation)));
        }
        if unmet.is_empty() {
            let verdict = self.get(VERDICT).unwrap_or_default();
            unmet.push((verdict, is_failure));
        }
        unmet
    }
}

#[cfg(test)]
mod tests {
    use super::super::points::points;
    use super::*;

    #[test]
    fn unmet_assertions_list_their_runs() {
        let row = |seed: u32, rest: &str| {
            let line = format!(
                r#"{{"run":"{seed}","point":0,"replicate":{seed},"seed":{seed},"variant":"","protocol":"P","verdict":{rest}}}"#
            );
            RunRow::parse(&line).expect("a row")
        };
        let rows = [
            row(1, r#""pass","violated":null,"undecided":null"#),
            row(
                2,
                r#""inconclusive","violated":null,"undecided":"agreement""#,
            ),
            row(
                3,
                r#""fail","violated":"validity; messages <= 3","undecided":"agreement""#,
            ),
            row(4, r#""fail","violated":"validity","undecided":null"#),
            row(5, r#""panicked","violated":null,"undecided":null"#),
            row(6, r#""inconclusive","violated":null,"undecided":null"#),
        ];
        let all = points(&rows);
        let tally = VerdictCounts {
            passed: 1,
            failed: 3,
            inconclusive: 2,
        };
        assert_eq!(all[0].tally(), tally);
        let actual: Vec<(String, bool, Vec<String>)> = all[0]
            .unmet()
            .into_iter()
            .map(|one| {
                let runs = one.rows.iter().map(|row| row.id()).collect();
                (one.subject, one.is_violation, runs)
            })
            .collect();
        let expected = [
            ("validity", true, &["3", "4"][..]),
            ("messages <= 3", true, &["3"]),
            ("panicked", true, &["5"]),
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
