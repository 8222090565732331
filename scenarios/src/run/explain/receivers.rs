//! Tracks the message or operation that a violation names: the nodes that received it last, and whether they crashed.

use std::collections::BTreeSet;

use engine::trace::{TraceEvent, TraceEventKind};

use super::CausalHistory;
use crate::run::ExplanationStep;

/// Maximum number of receivers to report.
const RECEIVERS_MAX: usize = 2;

impl CausalHistory<'_> {
    /// Describes the last messages that mention `name` and that reached another node. If one of their receivers crashed
    /// afterward, describes that crash too.
    pub(super) fn describe_last_receivers(&self, name: &str) -> Vec<ExplanationStep> {
        let trace = self.index.trace;
        let chain_events: BTreeSet<u64> = self.chain.iter().map(|step| step.id).collect();
        // Responses to the requester mention `name` too. Skip them, because only the nodes that received the named
        // message or operation are relevant.
        let requester = self.chain.first().map(|first| first.node);
        let arrival_of = |send: &TraceEvent| match send.kind {
            TraceEventKind::Send { msg, to, text }
                if Some(to) != requester
                    && !chain_events.contains(&send.id)
                    && mentions(trace.string(text), name) =>
            {
                self.index.arrival(msg)
            }
            _ => None,
        };
        let latest = trace.events.iter().rev().skip_while(|it| it.id > self.end);
        let last = latest.filter_map(|send| Some((send, arrival_of(send)?)));
        let mut steps = Vec::new();
        for (send, arrival) in last.take(RECEIVERS_MAX) {
            steps.extend(self.describe_event(send));
            steps.extend(self.describe_event(arrival));
            let mut later = self.events().map(|(event, _)| event);
            let crash = later.find(|event| {
                let has_crashed = matches!(event.kind, TraceEventKind::Crash(_));
                has_crashed && event.node == arrival.node && event.id > arrival.id
            });
            steps.extend(
                crash
                    .into_iter()
                    .flat_map(|crash| self.describe_lifecycle_event(crash)),
            );
        }
        steps
    }
}

/// Returns whether `text` contains `name`, other than as the prefix of a longer name.
pub(super) fn mentions(text: &str, name: &str) -> bool {
    text.match_indices(name).any(|(at, _)| {
        let rest = &text[at + name.len()..];
        !rest.starts_with(|c: char| c.is_ascii_alphanumeric())
    })
}
