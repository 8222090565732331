//! Protocol events that can cause a violation without being in its causal history, such as an expired timeout.

use std::collections::{BTreeMap, BTreeSet};

use sim_core::trace::{TraceEvent, TraceEventKind};

use super::CausalHistory;
use super::receivers::mentions;
use crate::run::ExplanationStep;

impl CausalHistory<'_> {
    /// Returns the first relevant occurrence of each mark that the protocol declares as a warning.
    ///
    /// For a liveness violation, every warning is relevant. For a safety violation, a warning is relevant only if the
    /// step that emitted it also sent a message that contains `name`.
    pub(super) fn describe_warnings(&self, name: Option<&str>) -> Vec<ExplanationStep> {
        let index = self.index;
        let events = || self.events().map(|(event, _)| event);
        let mentions_name = |event: &&TraceEvent| match (event.kind, name) {
            (TraceEventKind::Send { text, .. }, Some(name)) => {
                mentions(index.trace.string(text), name)
            }
            _ => false,
        };
        let steps: BTreeSet<u64> = events().filter(mentions_name).map(|it| it.cause).collect();
        let is_liveness_violation = self.end == u64::MAX;
        let mut found = BTreeMap::new();
        for event in events() {
            if let TraceEventKind::Mark(mark) = event.kind
                && (is_liveness_violation || steps.contains(&event.cause))
                && let Some(mark) = index
                    .scenario
                    .protocol
                    .warning_mark(index.trace.string(mark))
            {
                found.entry(mark.description).or_insert((event, 0)).1 += 1;
            }
        }
        let describe = |(description, (first, count)): (&str, (&TraceEvent, u32))| {
            let repeats = match count {
                1 => String::new(),
                _ => format!(" ({count} times in total)"),
            };
            index.event_step(
                first,
                format!("node {}: {description}{repeats}", first.node.0),
            )
        };
        found.into_iter().map(describe).collect()
    }
}
