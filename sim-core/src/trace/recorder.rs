//! Records the events of a run in memory or streams them to a sink.

use std::fmt::Display;
use std::ops::ControlFlow;

use super::interner::Interner;
use super::{TextId, Trace, TraceEvent};

/// The maximum number of events passed to a sink in one call.
pub const EVENTS_PER_CHUNK: usize = 4_096;
/// The size at which a streaming recorder clears its string table.
const TEXTS_MAX: usize = 1 << 16;

/// A consumer that receives events during a run, so that a trace of any length needs only bounded memory.
pub trait TraceSink {
    /// Receives the next chunk of events.
    ///
    /// `texts` contains the strings that the events refer to, and possibly others. A [`TextId`] is valid only within
    /// this call. Return `Break` to reject the chunk and stop the recording.
    fn write_chunk(&mut self, records: &[TraceEvent], texts: &[String]) -> ControlFlow<()>;

    /// Ends the trace. `omitted` is the number of events that were not recorded, including those that the sink
    /// rejected.
    fn finish(&mut self, omitted: u64);
}

/// A recorder for the events of a run. Recording never affects the run.
#[derive(Default)]
pub struct Recorder<'s> {
    /// All recorded events or, when streaming, the events not yet passed to the sink.
    records: Vec<TraceEvent>,
    texts: Interner,
    faults: Vec<String>,
    details: bool,
    /// The number of events that can still be recorded.
    remaining: usize,
    omitted: u64,
    destination: Destination<'s>,
}

/// The destination of recorded events.
#[derive(Default)]
enum Destination<'s> {
    #[default]
    Memory,
    TraceSink(&'s mut dyn TraceSink),
}

impl<'s> Recorder<'s> {
    /// Creates a recorder that keeps the first `limit` events. Timer and stable storage events are included only if
    /// `details` is true.
    #[must_use]
    pub fn new(details: bool, limit: usize) -> Recorder<'s> {
        Recorder {
            details,
            remaining: limit,
            ..Recorder::default()
        }
    }

    /// Sets the fault descriptions, by fault index.
    #[must_use]
    pub fn with_faults(mut self, faults: Vec<String>) -> Recorder<'s> {
        self.faults = faults;
        self
    }

    /// Streams events to `sink` instead of keeping them. Memory use is then bounded regardless of the limit.
    #[must_use]
    pub fn into_sink(mut self, sink: &'s mut dyn TraceSink) -> Recorder<'s> {
        self.destination = Destination::TraceSink(sink);
        self
    }

    /// Records one event.
    #[inline]
    pub fn record(&mut self, record: TraceEvent) {
        if record.what.is_detail() && !self.details {
            return;
        }
        if self.remaining == 0 {
            self.omitted += 1;
            return;
        }
        self.remaining -= 1;
        self.records.push(record);
        if self.records.len() >= EVENTS_PER_CHUNK {
            self.flush();
        }
    }

    /// Interns the summary of `value`, truncated to 60 characters. The returned ID is valid until the next call.
    ///
    /// # Panics
    /// Panics if the table already holds 2³² distinct summaries.
    pub fn summary(&mut self, value: &(impl Display + ?Sized)) -> TextId {
        if self.remaining == 0 {
            // The limit is reached, so the event will not be recorded.
            return TextId(0);
        }
        if self.texts.len() >= TEXTS_MAX && !matches!(self.destination, Destination::Memory) {
            self.flush();
            self.texts.clear();
        }
        self.texts.intern(value)
    }

    /// Ends the recording. Returns the trace, or `None` if the events were streamed to a sink.
    #[must_use]
    pub fn finish(mut self) -> Option<Trace> {
        self.flush();
        match self.destination {
            Destination::Memory => Some(Trace {
                records: self.records,
                texts: self.texts.into_inner(),
                faults: self.faults,
                roles: Vec::new(),
                left_out: self.omitted,
            }),
            Destination::TraceSink(sink) => {
                sink.finish(self.omitted);
                None
            }
        }
    }

    /// Passes the buffered events to the sink, if there is one.
    fn flush(&mut self) {
        let Destination::TraceSink(sink) = &mut self.destination else {
            return;
        };
        if !self.records.is_empty() && sink.write_chunk(&self.records, self.texts.all()).is_break()
        {
            self.omitted += self.records.len() as u64;
            self.remaining = 0;
        }
        self.records.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::id::NodeId;
    use crate::kernel::time::{SimDuration, SimTime};
    use crate::trace::TraceEventKind;

    /// A sink that collects mark names and accepts a limited number of chunks.
    #[derive(Default)]
    struct MarkSink {
        marks: Vec<String>,
        chunks: usize,
        max_chunks: usize,
        omitted: Option<u64>,
    }

    impl TraceSink for MarkSink {
        fn write_chunk(&mut self, records: &[TraceEvent], texts: &[String]) -> ControlFlow<()> {
            if self.chunks == self.max_chunks {
                return ControlFlow::Break(());
            }
            assert!(records.len() <= EVENTS_PER_CHUNK && texts.len() <= TEXTS_MAX);
            self.chunks += 1;
            for record in records {
                if let TraceEventKind::Mark(text) = record.what {
                    self.marks.push(texts[text.0 as usize].clone());
                }
            }
            ControlFlow::Continue(())
        }

        fn finish(&mut self, omitted: u64) {
            self.omitted = Some(omitted);
        }
    }

    fn mark(recorder: &mut Recorder<'_>, id: u64) {
        let text = recorder.summary(&format_args!("mark {id}"));
        recorder.record(record(id, TraceEventKind::Mark(text)));
    }

    fn record(id: u64, kind: TraceEventKind) -> TraceEvent {
        TraceEvent {
            id,
            cause: 0,
            at: SimTime::from_nanos(id),
            node: NodeId(0),
            what: kind,
        }
    }

    /// The string table is cleared twice, and every event still resolves to the right string.
    #[test]
    fn text_ids_stay_valid_when_the_table_is_cleared() {
        let mut sink = MarkSink {
            max_chunks: usize::MAX,
            ..MarkSink::default()
        };
        let mut recorder = Recorder::new(false, usize::MAX).into_sink(&mut sink);
        let last = 3 * TEXTS_MAX as u64;
        (1..=last).for_each(|id| mark(&mut recorder, id));
        assert!(recorder.finish().is_none());
        let all = (1..=last).map(|id| format!("mark {id}"));
        assert!(sink.marks.iter().cloned().eq(all));
        assert_eq!(sink.omitted, Some(0));
    }

    #[test]
    fn recording_stops_when_the_sink_breaks() {
        let mut sink = MarkSink {
            max_chunks: 1,
            ..MarkSink::default()
        };
        let mut recorder = Recorder::new(false, usize::MAX).into_sink(&mut sink);
        (1..=10 * EVENTS_PER_CHUNK as u64).for_each(|id| mark(&mut recorder, id));
        assert!(recorder.records.is_empty());
        assert!(recorder.finish().is_none());
        let rest = 9 * EVENTS_PER_CHUNK as u64;
        assert_eq!(
            (sink.marks.len(), sink.omitted),
            (EVENTS_PER_CHUNK, Some(rest))
        );
    }

    /// Omitted events do not add strings to the table.
    #[test]
    fn keeps_the_first_events_and_counts_the_rest() {
        let mut recorder = Recorder::new(false, 2);
        (1..=5).for_each(|id| mark(&mut recorder, id));
        let text = recorder.summary(&"a timer");
        recorder.record(record(6, TraceEventKind::Arm(text, SimDuration::ZERO)));
        let trace = recorder
            .finish()
            .expect("a recorder without a sink returns its trace");
        assert_eq!((trace.records.len(), trace.left_out), (2, 3));
        assert_eq!(trace.texts, ["mark 1", "mark 2"]);
    }
}
