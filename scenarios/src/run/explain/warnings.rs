//! Protocol events that can cause a violation without being in its causal history, such as an expired timeout.

use std::collections::{BTreeMap, BTreeSet};

use sim_core::trace::{Record, What};

use super::Story;
use super::whereabouts::names;
use crate::run::Reason;

impl Story<'_> {
    /// Returns the first relevant occurrence of each mark that the protocol declares as a warning.
    ///
    /// If something never happened, every warning is relevant. Otherwise a warning is
    /// relevant only if the same step sent a message that contains `name`.
    pub(super) fn warnings(&self, name: Option<&str>) -> Vec<Reason> {
        let evidence = self.evidence;
        let records = || self.records().map(|(record, _)| record);
        let mentions_name = |record: &&Record| match (record.what, name) {
            (What::Send { text, .. }, Some(name)) => names(evidence.trace.text(text), name),
            _ => false,
        };
        let steps: BTreeSet<u64> = records().filter(mentions_name).map(|it| it.cause).collect();
        let never_happened = self.end == u64::MAX;
        let mut found = BTreeMap::new();
        for record in records() {
            if let What::Mark(mark) = record.what
                && (never_happened || steps.contains(&record.cause))
                && let Some(mark) = evidence
                    .scenario
                    .protocol
                    .warning(evidence.trace.text(mark))
            {
                found.entry(mark.what).or_insert((record, 0)).1 += 1;
            }
        }
        let reason = |(what, (first, count)): (&str, (&Record, u32))| {
            let repeats = match count {
                1 => String::new(),
                _ => format!(" ({count} times in all)"),
            };
            evidence.event(first, format!("node {}: {what}{repeats}", first.node.0))
        };
        found.into_iter().map(reason).collect()
    }
}
