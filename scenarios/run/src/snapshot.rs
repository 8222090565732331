//! Snapshots: the text of a run that a test compares with a stored copy.
//!
//! A snapshot has two header lines, followed by the trace. Messages are numbered per channel, so an
//! added or removed message does not change the lines of other channels. Faults are named by kind
//! instead of by index. After the first [`FULL_LINES`] events, each event is reduced to a checksum
//! of two characters, which is enough to locate the first difference in a trace of any length.
//!
//! If the run is still active at its default end, the checksums end at the last request, fault or
//! output. The header still covers the whole run.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, Range};

use engine::sim::StopReason;
use engine::trace::{Trace, TraceEvent, TraceEventKind, TraceSink, format_fingerprint, text};
use format::{Scenario, TraceLevel};
use kernel::id::NodeId;
use kernel::spelling::Spelling;
use kernel::summary::summary;

use crate::settle::{can_end_early, is_activity};
use crate::{Run, RunOptions, evaluate_into, stable_fault_names};

/// Number of events that a snapshot contains as text.
pub const FULL_LINES: usize = 300;
/// The placeholder for a line after the end of a trace.
pub const END_OF_TRACE: &str = "(the trace ends here)";
const HEADER_LINES: usize = 2;
const CHECKSUMS_PER_LINE: usize = 40;
/// The digits of a checksum. Two digits hold 12 bits.
const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// The text in the header that marks [`Format::AllEvents`].
const ALL_EVENTS: &str = "  all events";
/// The text in the header of [`Format::Traced`] if the events of an idle end are omitted.
const ENDS_EARLY: &str = "  (the trace ends at the last request, fault or output)";

/// The events that a stored snapshot lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    /// None. The scenario records no trace.
    HeaderOnly,
    /// Those of the scenario's `trace`, as releases up to model version 14 stored them.
    Traced,
    /// All events, with a checksum of each value that is cut.
    AllEvents,
}

impl Format {
    fn of(stored: &str) -> Format {
        let remarks = stored.lines().nth(HEADER_LINES - 1).unwrap_or_default();
        if remarks.contains(ALL_EVENTS) {
            Format::AllEvents
        } else if remarks.contains(ENDS_EARLY) || stored.lines().nth(HEADER_LINES).is_some() {
            Format::Traced
        } else {
            Format::HeaderOnly
        }
    }
}

/// The snapshot of a run. Its `Display` implementation prints the text to store.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
#[display("{text}")]
pub struct Snapshot {
    text: String,
    events: usize,
    format: Format,
}

impl Snapshot {
    /// Runs a scenario and returns its snapshot. If the scenario records no trace, the snapshot has
    /// only the header.
    #[must_use]
    pub fn of(scenario: &Scenario) -> Snapshot {
        let is_traced = scenario.trace >= TraceLevel::Messages;
        Snapshot::in_format(
            scenario,
            if is_traced { Format::AllEvents } else { Format::HeaderOnly },
        )
    }

    /// Like [`Snapshot::of`], in the format of the snapshot `stored`, whatever the scenario records.
    #[must_use]
    pub fn comparable_with(scenario: &Scenario, stored: &str) -> Snapshot {
        Snapshot::in_format(scenario, Format::of(stored))
    }

    fn in_format(scenario: &Scenario, format: Format) -> Snapshot {
        let mut lines = Vec::new();
        // The checksum covers all earlier lines too. If two lines collide, the next line still
        // reveals the difference.
        let mut checksum = crc32fast::Hasher::new();
        let mut digits = Vec::new();
        let mut row_times = Vec::new();
        let mut events = 0;
        let mut active_events = 0;
        let run = for_each_line(scenario, format, |event, line| {
            checksum.update(line.as_bytes());
            if events < FULL_LINES {
                lines.push(format!("{line}\n"));
            } else {
                if digits.len() % CHECKSUMS_PER_LINE == 0 {
                    row_times.push(event.at);
                }
                let bits = checksum.clone().finalize() as usize;
                digits.push([bits, bits >> 6].map(|bits| DIGITS[bits % 64]));
            }
            events += 1;
            if is_activity(&event.kind) {
                active_events = events;
            }
        });
        let (mut remark, kept_events) = match format {
            Format::HeaderOnly | Format::Traced => (String::new(), active_events),
            Format::AllEvents => (ALL_EVENTS.to_owned(), active_events.max(FULL_LINES)),
        };
        if run.stop_reason == StopReason::Time && can_end_early(scenario) && kept_events < events {
            remark += match format {
                Format::HeaderOnly | Format::Traced => ENDS_EARLY,
                Format::AllEvents => ", until after the last request, fault or output",
            };
            events = kept_events;
            lines.truncate(events);
            digits.truncate(events - lines.len());
        }
        let mut body = lines.concat();
        for (row, (digits, at)) in digits.chunks(CHECKSUMS_PER_LINE).zip(row_times).enumerate() {
            let checksums = String::from_utf8_lossy(digits.as_flattened());
            let first = FULL_LINES + row * CHECKSUMS_PER_LINE + 1;
            let width = 2 * CHECKSUMS_PER_LINE;
            body += &format!("{checksums:width$}  from trace line {first} at {at}\n");
        }
        let counters = &run.metrics.counters;
        let text = format!(
            "{}  seed {}  {} events  {} messages ({} with self)  {} outputs\n\
             fingerprint {}{remark}\n\
             {body}",
            scenario.name,
            scenario.seed,
            run.metrics.events,
            counters.messages,
            counters.messages_with_self,
            counters.indications,
            format_fingerprint(run.fingerprint),
        );
        Snapshot { text, events, format }
    }

    /// Returns the number of trace lines that the snapshot covers.
    #[must_use]
    pub const fn events(&self) -> usize {
        self.events
    }

    /// Runs the scenario of this snapshot again, and returns the trace lines whose indexes are in
    /// `range`.
    #[must_use]
    pub fn trace_lines(&self, scenario: &Scenario, range: Range<usize>) -> Vec<String> {
        let mut lines = Vec::new();
        let mut index = 0;
        for_each_line(scenario, self.format, |_, line| {
            lines.extend(range.contains(&index).then(|| line.to_owned()));
            index += 1;
        });
        lines
    }

    /// Returns whether the snapshot lists every kind of event.
    #[must_use]
    pub fn has_all_events(&self) -> bool {
        self.format == Format::AllEvents
    }

    /// Returns the index of the first trace line that differs from the snapshot `stored`, or `None`
    /// if the traces are equal. The index is [`Snapshot::events`] if this trace ends before the
    /// stored one.
    #[must_use]
    pub fn first_difference(&self, stored: &str) -> Option<usize> {
        let mut ours = self.text.lines().skip(HEADER_LINES);
        let mut theirs = stored.lines().skip(HEADER_LINES);
        let pairs = std::iter::from_fn(|| Some((ours.next(), theirs.next())));
        let (index, (ours, theirs)) = pairs
            .take_while(|pair| *pair != (None, None))
            .enumerate()
            .find(|(_, (ours, theirs))| ours != theirs)?;
        let Some(row) = index.checked_sub(FULL_LINES) else {
            return Some(index);
        };
        let ours = ours.unwrap_or_default();
        let theirs = theirs.unwrap_or_default();
        let equal = ours.bytes().zip(theirs.bytes());
        let equal = equal.take_while(|(ours, theirs)| ours == theirs).count();
        // If only the label differs, then the time of the row's first event differs.
        let offset = Some(equal / 2).filter(|offset| *offset < CHECKSUMS_PER_LINE);
        Some(FULL_LINES + row * CHECKSUMS_PER_LINE + offset.unwrap_or(0))
    }
}

/// Returns a trace line of the snapshot `stored`, or a placeholder if it lacks the text.
#[must_use]
pub fn stored_line(stored: &str, index: usize) -> &str {
    let mut lines = stored.lines().skip(HEADER_LINES);
    let Some(offset) = index.checked_sub(FULL_LINES) else {
        return lines.nth(index).unwrap_or(END_OF_TRACE);
    };
    let row = lines.nth(FULL_LINES + offset / CHECKSUMS_PER_LINE).unwrap_or_default();
    match row.as_bytes().get(2 * (offset % CHECKSUMS_PER_LINE)) {
        None | Some(b' ') => END_OF_TRACE,
        Some(_) => "(the snapshot has only a checksum of this line)",
    }
}

/// Runs a scenario, and passes each trace event and its text to `visit`.
fn for_each_line(
    scenario: &Scenario,
    format: Format,
    mut visit: impl FnMut(&TraceEvent, &str) + Send,
) -> Run {
    let mut sink = LineSink {
        chunk: Trace { faults: stable_fault_names(scenario), ..Trace::default() },
        format,
        sent: BTreeMap::new(),
        messages: Vec::new(),
        visit: &mut visit,
    };
    let has_all = format == Format::AllEvents;
    let options = RunOptions {
        no_recording_limit: true,
        record_all: has_all,
        record_types: has_all,
        spelling: Spelling::Stored,
        ..RunOptions::default()
    };
    let mut scenario = scenario.clone();
    scenario.environment.stop.keep_running();
    scenario.trace = match format {
        Format::HeaderOnly => TraceLevel::Off,
        Format::Traced | Format::AllEvents => scenario.trace.max(TraceLevel::Messages),
    };
    evaluate_into(&scenario, options, &mut sink)
}

/// Cuts a long value. A checksum reveals a change in the part that is cut.
fn shorten(value: &mut String) {
    let short = summary(value);
    if short != *value {
        *value = format!("{short}[{:04x}]", crc32fast::hash(value.as_bytes()) & 0xffff);
    }
}

struct LineSink<'a> {
    /// The faults of the run and the strings of the current chunk.
    chunk: Trace,
    format: Format,
    /// Number of messages sent so far, by sender and receiver.
    sent: BTreeMap<(NodeId, NodeId), u32>,
    /// The sender of each message and its number on its channel, indexed by its number in the run.
    messages: Vec<(NodeId, u32)>,
    visit: &'a mut (dyn FnMut(&TraceEvent, &str) + Send),
}

impl LineSink<'_> {
    /// Gives the event's message its number on its channel. Returns the sender of the message, if
    /// there is one.
    fn renumber(&mut self, event: &mut TraceEvent) -> Option<NodeId> {
        let index = usize::try_from(*event.kind.msg_mut()?).ok()?;
        if let TraceEventKind::Send { to, .. } = event.kind {
            let sent = self.sent.entry((event.node, to)).or_default();
            *sent += 1;
            // Sends are recorded in the order of their numbers, so this appends an entry.
            self.messages.resize(index + 1, (event.node, *sent));
        }
        let (sender, number) = *self.messages.get(index)?;
        *event.kind.msg_mut()? = number.into();
        Some(sender)
    }
}

impl TraceSink for LineSink<'_> {
    fn write_chunk(&mut self, events: &[TraceEvent], strings: &[String]) -> ControlFlow<()> {
        strings.clone_into(&mut self.chunk.strings);
        if self.format == Format::AllEvents {
            let values = events.iter().filter(|it| !matches!(it.kind, TraceEventKind::Log(_)));
            for id in BTreeSet::from_iter(values.filter_map(|it| it.kind.fields().text)) {
                shorten(&mut self.chunk.strings[id.0 as usize]);
            }
        }
        for mut event in events.iter().copied() {
            let sender = self.renumber(&mut event);
            let line = text::line_with_sender(&self.chunk, &event, sender).to_string();
            (self.visit)(&event, line.trim_end());
        }
        ControlFlow::Continue(())
    }

    fn finish(&mut self, _: u64) {}
}
