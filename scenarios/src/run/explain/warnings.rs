//! Protocol events that can cause a violation without being in its causal history, such as an expired timeout.

use std::collections::{BTreeMap, BTreeSet};

use sim_core::trace::{TraceEvent, TraceEventKind};

use super::CausalHistory;
use super::receivers::mentions;
use crate::run::Reason;

impl CausalHistory<'_> {
    /// Returns the first relevant occurrence of each mark that the protocol declares as a warning.
    ///
    /// For a liveness violation, every warning is relevant. Otherwise a warning is relevant only if the same step sent
    /// a message that contains `name`.
    pub(super) fn warnings(&self, name: Option<&str>) -> Vec<Reason> {
        let index = self.index;
        let records = || self.records().map(|(record, _)| record);
        let mentions_name = |record: &&TraceEvent| match (record.what, name) {
            (TraceEventKind::Send { text, .. }, Some(name)) => {
                mentions(index.trace.text(text), name)
            }
            _ => false,
        };
        let steps: BTreeSet<u64> = records().filter(mentions_name).map(|it| it.cause).collect();
        let never_happened = self.end == u64::MAX;
        let mut found = BTreeMap::new();
        for record in records() {
            if let TraceEventKind::Mark(mark) = record.what
                && (never_happened || steps.contains(&record.cause))
                && let Some(mark) = index.scenario.protocol.warning(index.trace.text(mark))
            {
                found.entry(mark.description).or_insert((record, 0)).1 += 1;
            }
        }
        let reason = |(description, (first, count)): (&str, (&TraceEvent, u32))| {
            let repeats = match count {
                1 => String::new(),
                _ => format!(" ({count} times in total)"),
            };
            index.event_reason(
                first,
                format!("node {}: {description}{repeats}", first.node.0),
            )
        };
        found.into_iter().map(reason).collect()
    }
}
