//! Tracks the item that a violation names: the nodes that received it last, and whether they crashed.

use std::collections::BTreeSet;

use sim_core::trace::{TraceEvent, TraceEventKind};

use super::CausalHistory;
use crate::run::Reason;

/// Maximum number of receivers to report.
const RECEIVERS_MAX: usize = 2;

impl CausalHistory<'_> {
    /// Describes the last messages that mention `name` and reached another node, and later crashes of their receivers.
    pub(super) fn last_receivers(&self, name: &str) -> Vec<Reason> {
        let trace = self.index.trace;
        let known: BTreeSet<u64> = self.chain.iter().map(|step| step.id).collect();
        // Responses to the requester also mention the name. Only the nodes that received the item itself are relevant.
        let requester = self.chain.first().map(|first| first.node);
        let arrival_of = |send: &TraceEvent| match send.what {
            TraceEventKind::Send { msg, to, text }
                if Some(to) != requester
                    && !known.contains(&send.id)
                    && mentions(trace.text(text), name) =>
            {
                self.index.arrival(msg)
            }
            _ => None,
        };
        let latest = trace.records.iter().rev().skip_while(|it| it.id > self.end);
        let last = latest.filter_map(|send| Some((send, arrival_of(send)?)));
        let mut reasons = Vec::new();
        for (send, end) in last.take(RECEIVERS_MAX) {
            reasons.extend(self.describe_event(send));
            reasons.extend(self.describe_event(end));
            let mut later = self.records().map(|(record, _)| record);
            let crash = later.find(|record| {
                let has_crashed = matches!(record.what, TraceEventKind::Crash(_));
                has_crashed && record.node == end.node && record.id > end.id
            });
            reasons.extend(
                crash
                    .into_iter()
                    .flat_map(|crash| self.describe_lifecycle_event(crash)),
            );
        }
        reasons
    }
}

/// Returns whether `text` contains `name`, other than as the prefix of a longer name.
pub(super) fn mentions(text: &str, name: &str) -> bool {
    text.match_indices(name).any(|(at, _)| {
        let rest = &text[at + name.len()..];
        !rest.starts_with(|c: char| c.is_ascii_alphanumeric())
    })
}
