//! Where the thing went that a violation is about: who got it last, and what became of them.

use std::collections::BTreeSet;

use sim_core::trace::{Record, What};

use super::Story;
use crate::run::Reason;

/// So many of its last receivers are told.
const RECEIVERS_MAX: usize = 2;

impl Story<'_> {
    /// The last messages with this name in them that others got, and the crashes of those who had got them.
    pub(super) fn whereabouts(&self, name: &str) -> Vec<Reason> {
        let trace = self.evidence.trace;
        let known: BTreeSet<u64> = self.chain.iter().map(|step| step.id).collect();
        // Who asked for it hears of it, too: what matters is who got the thing itself.
        let asker = self.chain.first().map(|first| first.node);
        let got = |send: &Record| match send.what {
            What::Send { msg, to, text }
                if Some(to) != asker
                    && !known.contains(&send.id)
                    && names(trace.text(text), name) =>
            {
                self.evidence.end(msg)
            }
            _ => None,
        };
        let latest = trace.records.iter().rev().skip_while(|it| it.id > self.end);
        let last = latest.filter_map(|send| Some((send, got(send)?)));
        let mut told = Vec::new();
        for (send, end) in last.take(RECEIVERS_MAX) {
            told.extend(self.happened(send));
            told.extend(self.happened(end));
            let mut later = self.records().map(|(record, _)| record);
            let crash = later.find(|record| {
                let has_crashed = matches!(record.what, What::Crash(_));
                has_crashed && record.node == end.node && record.id > end.id
            });
            told.extend(crash.into_iter().flat_map(|crash| self.life(crash)));
        }
        told
    }
}

/// Does the text have this name in it, and not only the beginning of a longer one?
pub(super) fn names(text: &str, name: &str) -> bool {
    text.match_indices(name).any(|(at, _)| {
        let rest = &text[at + name.len()..];
        !rest.starts_with(|c: char| c.is_ascii_alphanumeric())
    })
}
