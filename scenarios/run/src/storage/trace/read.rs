//! Trace file reader.

use std::collections::BTreeMap;
use std::io::Read;

use engine::trace::frame::FrameRead;
use engine::trace::{StringId, Trace, UnreadableFormat};

use super::{
    CHUNK, FOOTER, FRAMES, HEADER, LOADED_EVENTS_MAX, MAGIC, TraceError, TraceFooter, TraceHeader,
    VERSION, chunk,
};

/// A streaming trace reader that holds one chunk in memory at a time. It does not panic on any
/// input.
pub struct TraceReader<R> {
    input: R,
    header: TraceHeader,
    /// Buffer for the body of the current frame.
    body: Vec<u8>,
    chunk: Trace,
    /// Byte offset of the next frame.
    offset: u64,
    chunks: u64,
    /// ID of the last event read.
    last_event_id: u64,
    footer: Option<TraceFooter>,
}

/// A trace loaded into memory.
#[derive(Debug)]
pub struct LoadedTrace {
    /// Run metadata.
    pub header: TraceHeader,
    /// All events that were read.
    pub trace: Trace,
    /// The truncation error, if the file is incomplete.
    pub truncation: Option<TraceError>,
}

impl<R: Read> TraceReader<R> {
    /// Creates a reader and reads the header.
    ///
    /// # Errors
    /// Fails if the input does not start with a valid header of the supported version.
    pub fn new(mut input: R) -> Result<TraceReader<R>, TraceError> {
        let offset = read_version(&mut input)?;
        let header = TraceHeader {
            model_version: 0,
            name: String::new(),
            seed: 0,
            params: String::new(),
            faults: Vec::new(),
        };
        let mut reader = TraceReader {
            input,
            header,
            body: Vec::new(),
            chunk: Trace::default(),
            offset,
            chunks: 0,
            last_event_id: 0,
            footer: None,
        };
        let Some(length) = reader.read_frame()? else {
            return Err(reader.truncation_error());
        };
        let header = match reader.body.split_first() {
            Some((&HEADER, bytes)) => postcard::take_from_bytes(bytes).ok(),
            _ => None,
        };
        let Some((header, [])) = header else {
            return Err(reader.corruption_error("invalid header"));
        };
        reader.header = header;
        reader.chunk.faults.clone_from(&reader.header.faults);
        reader.offset += length;
        Ok(reader)
    }

    /// Returns the run metadata.
    pub const fn header(&self) -> &TraceHeader {
        &self.header
    }

    /// Returns the footer, which is available once [`TraceReader::chunk`] has returned `None`.
    pub const fn footer(&self) -> Option<TraceFooter> {
        self.footer
    }

    /// Reads the next chunk of events with its string table, or returns `None` at the end of the
    /// trace. Fault numbers are the same in all chunks, but string IDs are local to each chunk.
    ///
    /// # Errors
    /// Returns [`TraceError::Truncated`] if the file is truncated, and other errors if it is
    /// corrupted or unreadable. Do not read further after an error.
    pub fn chunk(&mut self) -> Result<Option<&Trace>, TraceError> {
        if self.footer.is_some() {
            return Ok(None);
        }
        let Some(length) = self.read_frame()? else {
            return Err(self.truncation_error());
        };
        match self.body.split_first() {
            Some((&CHUNK, bytes)) => {
                let read = chunk::decode(bytes, self.last_event_id, &mut self.chunk);
                read.map_err(|reason| self.corruption_error(reason))?;
                self.chunk.summarize_values();
                self.offset += length;
                self.chunks += 1;
                self.last_event_id =
                    self.chunk.events.last().map_or(self.last_event_id, |event| event.id);
                Ok(Some(&self.chunk))
            }
            Some((&FOOTER, bytes)) => {
                let Ok((footer, [])) = postcard::take_from_bytes(bytes) else {
                    return Err(self.corruption_error("invalid footer"));
                };
                self.offset += length;
                let mut trailing = Vec::new();
                if self.input.by_ref().take(1).read_to_end(&mut trailing)? > 0 {
                    return Err(self.corruption_error("trailing data after the footer"));
                }
                self.footer = Some(footer);
                Ok(None)
            }
            _ => Err(self.corruption_error("unknown frame type")),
        }
    }

    /// Loads the whole trace into memory. For a truncated file, returns the complete chunks.
    ///
    /// # Errors
    /// Fails if the file is corrupted or has more than [`LOADED_EVENTS_MAX`] events.
    pub fn read_all(mut self) -> Result<LoadedTrace, TraceError> {
        let mut trace = Trace { faults: self.header.faults.clone(), ..Trace::default() };
        let mut known: BTreeMap<String, StringId> = BTreeMap::new();
        let truncation = loop {
            let chunk = match self.chunk() {
                Ok(Some(chunk)) => chunk,
                Ok(None) => break None,
                Err(truncation @ TraceError::Truncated { .. }) => break Some(truncation),
                Err(error) => return Err(error),
            };
            if trace.events.len() + chunk.events.len() > LOADED_EVENTS_MAX {
                return Err(TraceError::TooLong);
            }
            let intern = |(id, text): (u32, &String)| {
                let whole = chunk.whole_values.get(&StringId(id));
                *known.entry(whole.unwrap_or(text).clone()).or_insert_with(|| {
                    // There is at most one string per event, so the index fits.
                    let id = StringId(u32::try_from(trace.strings.len()).unwrap_or(u32::MAX));
                    trace.strings.push(text.clone());
                    trace.whole_values.extend(whole.map(|whole| (id, whole.clone())));
                    id
                })
            };
            let string_ids: Vec<StringId> = (0..).zip(&chunk.strings).map(intern).collect();
            trace.events.extend(chunk.events.iter().map(|event| {
                let mut event = *event;
                if let Some(text) = event.kind.string_id_mut() {
                    *text = string_ids[text.0 as usize];
                }
                event
            }));
        };
        trace.unrecorded_events = self.footer.map_or(0, |footer| footer.unrecorded_events);
        Ok(LoadedTrace { header: self.header, trace, truncation })
    }

    /// Reads the next frame and returns its length, or `None` if the frame is incomplete.
    fn read_frame(&mut self) -> Result<Option<u64>, TraceError> {
        match FRAMES.read(&mut self.input, &mut self.body)? {
            FrameRead::Complete(length) => Ok(Some(length)),
            FrameRead::Eof | FrameRead::Truncated => Ok(None),
            FrameRead::Corrupted(reason) => Err(self.corruption_error(reason)),
        }
    }

    const fn truncation_error(&self) -> TraceError {
        TraceError::Truncated {
            offset: self.offset,
            chunks: self.chunks,
            event: self.last_event_id,
        }
    }

    const fn corruption_error(&self, reason: &'static str) -> TraceError {
        TraceError::Corrupted { offset: self.offset, chunks: self.chunks, reason }
    }
}

/// Reads and validates the version line, and returns its length in bytes.
fn read_version(input: &mut impl Read) -> Result<u64, TraceError> {
    let expected = format!("{MAGIC}{VERSION}\n");
    let mut found = Vec::new();
    input.take(expected.len() as u64).read_to_end(&mut found)?;
    if found == expected.as_bytes() {
        return Ok(found.len() as u64);
    }
    if expected.as_bytes().starts_with(&found) {
        return Err(TraceError::Truncated { offset: 0, chunks: 0, event: 0 });
    }
    // Another version can have more digits.
    input.take(8).read_to_end(&mut found)?;
    let other_version = UnreadableFormat::of_marker("trace", &found, MAGIC, VERSION);
    Err(other_version.map_or(TraceError::NotATrace, TraceError::Version))
}
