//! Event filters for `stormglass trace` and `stormglass export`.

use clap::Args;
use engine::trace::{Trace, TraceEvent, TraceEventKind, text};
use kernel::id::NodeId;
use kernel::time::SimDuration;

use crate::args::{parse_duration, parse_integer};

/// An event filter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct EventFilter {
    /// Only these nodes: `0,2`
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = parse_integer::<u32>)]
    pub nodes: Vec<u32>,
    /// Only these kinds of events: `send,recv,output`
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = parse_kind)]
    pub kinds: Vec<&'static str>,
    /// Only events after this event number
    #[arg(long, value_name = "EVENT", value_parser = parse_integer::<u64>)]
    pub after: Option<u64>,
    /// Only events at or before this time
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub until: Option<SimDuration>,
    /// Only events at or after this time
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub from: Option<SimDuration>,
    /// Only lines that contain this text, also in the part of a value that they omit
    #[arg(long, value_name = "TEXT")]
    pub grep: Option<String>,
    /// Only the causal history of this event
    #[arg(long = "causes-of", value_name = "EVENT", value_parser = parse_integer::<u64>)]
    pub why: Option<u64>,
}

impl EventFilter {
    /// Returns whether an event passes the filter. The caller applies `--causes-of`.
    pub fn matches(&self, trace: &Trace, event: &TraceEvent) -> bool {
        let time_ns = event.at.as_nanos();
        // A cluster-wide event affects every selected node.
        let is_cluster_wide = event.node == NodeId::ALL;
        (self.nodes.is_empty() || is_cluster_wide || self.nodes.contains(&event.node.0))
            && (self.kinds.is_empty() || self.kinds.contains(&event.kind.name()))
            && self.after.is_none_or(|after| event.id > after)
            && self.from.is_none_or(|from| time_ns >= from.as_nanos())
            && self.until.is_none_or(|until| time_ns <= until.as_nanos())
            && self.grep.as_ref().is_none_or(|pattern| {
                let whole = text::whole_line(trace, event);
                whole
                    .into_iter()
                    .chain([text::line(trace, event).to_string()])
                    .any(|line| line.contains(pattern.as_str()))
            })
    }
}

/// Parses an event kind. Uppercase and spaces are accepted because traces print faults that way, as
/// in `FAULT END`.
fn parse_kind(text: &str) -> Result<&'static str, String> {
    let name = text.replace(' ', "_");
    let mut kind = TraceEventKind::NAMES.into_iter();
    kind.find(|kind| kind.eq_ignore_ascii_case(&name))
        .ok_or_else(|| format!("expected one of {}", TraceEventKind::NAMES.join(", ")))
}
