//! Protocol events that can cause a violation without being in its causal history, such as an expired timeout.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{TraceEvent, TraceEventKind};

use super::CausalHistory;
use super::receivers::mentions;
use crate::run::{ExplanationStep, format_instant};

impl CausalHistory<'_> {
    /// Returns the first relevant occurrence of each mark that the protocol declares as a warning.
    ///
    /// Every warning is relevant for a liveness violation, for a panic, and for a hosted protocol, whose messages need
    /// not name an operation. Otherwise, a warning is relevant only if the step that emitted it also sent a message
    /// that contains `name`.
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
        let is_each_relevant = self.end == u64::MAX
            || self.panic().is_some()
            || index.scenario.protocol.entry.is_opaque;
        let mut found: BTreeMap<&str, Vec<&TraceEvent>> = BTreeMap::new();
        for event in events() {
            if let TraceEventKind::Mark(mark) = event.kind
                && (is_each_relevant || steps.contains(&event.cause))
                && let Some(mark) = index
                    .scenario
                    .protocol
                    .entry
                    .warning_mark(index.trace.string(mark))
            {
                found.entry(mark.description).or_default().push(event);
            }
        }
        let describe = |(description, events): (&str, Vec<&TraceEvent>)| {
            let (first, count) = (events[0], events.len());
            let last = format_instant(events[count - 1].at);
            let repeats = match count {
                1 => String::new(),
                _ => format!(" ({count} times in total, last at {last})"),
            };
            index.event_step(
                first,
                format!("node {}: {description}{repeats}", first.node.0),
            )
        };
        found.into_iter().map(describe).collect()
    }
}
