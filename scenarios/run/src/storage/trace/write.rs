//! Trace file writer.

use std::io::{self, Write};
use std::ops::ControlFlow;

use engine::trace::{EVENTS_PER_CHUNK, Trace, TraceEvent, TraceSink};
use serde::Serialize;

use super::chunk::ChunkEncoder;
use super::{CHUNK, FOOTER, FRAMES, HEADER, MAGIC, TraceFooter, TraceHeader, VERSION};

/// A trace writer that emits one chunk at a time. It can serve as the [`TraceSink`] of a run's
/// recorder, or write a trace that is already in memory.
pub struct TraceWriter<W> {
    out: W,
    /// Reusable frame buffer.
    frame: Vec<u8>,
    encoder: ChunkEncoder,
    omitted: u64,
    /// ID of the last event written.
    last_event_id: u64,
    bytes: u64,
    /// Size in bytes at which the writer stops accepting events.
    bytes_max: u64,
    /// The I/O error that ended the trace early, if any.
    error: Option<io::Error>,
}

impl<W: Write + Send> TraceWriter<W> {
    /// Creates a writer and writes the header.
    ///
    /// # Errors
    /// Returns any error from `out`.
    pub fn new(mut out: W, header: &TraceHeader) -> io::Result<TraceWriter<W>> {
        out.write_all(format!("{MAGIC}{VERSION}\n").as_bytes())?;
        let mut writer = TraceWriter {
            out,
            frame: Vec::new(),
            encoder: ChunkEncoder::default(),
            omitted: 0,
            last_event_id: 0,
            bytes: 0,
            bytes_max: u64::MAX,
            error: None,
        };
        writer.write_value_frame(HEADER, header)?;
        Ok(writer)
    }

    /// Sets the size in bytes at which the writer stops accepting events. The file can exceed this
    /// size by the last chunk and the footer.
    pub const fn set_size_limit(&mut self, bytes: u64) {
        self.bytes_max = bytes;
    }

    /// Returns the ID of the last event written, if the size limit caused events to be omitted.
    #[must_use]
    pub const fn size_limit_reached_at(&self) -> Option<u64> {
        if self.omitted > 0 && self.bytes >= self.bytes_max {
            Some(self.last_event_id)
        } else {
            None
        }
    }

    /// Returns the ID of the last event written, if any later events were omitted.
    #[must_use]
    pub const fn truncated_at(&self) -> Option<u64> {
        match self.omitted {
            0 => None,
            _ => Some(self.last_event_id),
        }
    }

    /// Writes all events of a trace.
    pub fn write_trace(&mut self, trace: &Trace) {
        let mut written = 0;
        for events in trace.events.chunks(EVENTS_PER_CHUNK) {
            if self.write_chunk(events, &trace.strings).is_break() {
                break;
            }
            written += events.len();
        }
        self.finish(trace.unrecorded_events + (trace.events.len() - written) as u64);
    }

    /// Writes the footer and returns the underlying writer.
    ///
    /// # Errors
    /// Returns the first error from `out`. Chunks written before the error are valid.
    pub fn finish(mut self, fingerprint: u64) -> io::Result<W> {
        let last = self.last_event_id;
        let omitted = self.omitted;
        let result = match self.error.take() {
            Some(error) => Err(error),
            None => self
                .write_value_frame(FOOTER, &TraceFooter { fingerprint, unrecorded_events: omitted })
                .and_then(|()| self.out.flush()),
        };
        match result {
            Ok(()) => Ok(self.out),
            Err(error) => Err(io::Error::new(
                error.kind(),
                format!("{error} (the trace ends at event {last})"),
            )),
        }
    }

    fn write_value_frame(&mut self, kind: u8, value: &impl Serialize) -> io::Result<()> {
        FRAMES.begin(&mut self.frame);
        self.frame.push(kind);
        postcard::to_extend(value, &mut self.frame).map_err(io::Error::other)?;
        self.write_frame()
    }

    fn write_chunk_frame(&mut self, events: &[TraceEvent], strings: &[String]) -> io::Result<()> {
        FRAMES.begin(&mut self.frame);
        self.frame.push(CHUNK);
        self.encoder.encode(events, strings, &mut self.frame).map_err(io::Error::other)?;
        if self.frame.len() > FRAMES.body_max as usize && events.len() > 1 {
            let (first, second) = events.split_at(events.len() / 2);
            self.write_chunk_frame(first, strings)?;
            return self.write_chunk_frame(second, strings);
        }
        self.write_frame()
    }

    fn write_frame(&mut self) -> io::Result<()> {
        FRAMES.seal(&mut self.frame)?;
        self.bytes += self.frame.len() as u64;
        self.out.write_all(&self.frame)
    }
}

impl<W: Write + Send> TraceSink for TraceWriter<W> {
    fn write_chunk(&mut self, events: &[TraceEvent], strings: &[String]) -> ControlFlow<()> {
        if self.bytes >= self.bytes_max {
            return ControlFlow::Break(());
        }
        match self.write_chunk_frame(events, strings) {
            Ok(()) => {
                self.last_event_id = events.last().map_or(self.last_event_id, |event| event.id);
                ControlFlow::Continue(())
            }
            Err(error) => {
                self.error = Some(error);
                ControlFlow::Break(())
            }
        }
    }

    fn finish(&mut self, omitted: u64) {
        self.omitted = omitted;
    }
}
