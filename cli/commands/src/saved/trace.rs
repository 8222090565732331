//! Reads the trace of a saved run, either whole or in chunks.

use std::path::{Path, PathBuf};

use engine::trace::{Trace, TraceEvent};
use frontend::console::Console;
use frontend::error::Error;
use run::storage::run_directory::{OpenTrace, read_trace, trace_io_error};
use run::storage::trace::{LoadedTrace, TraceError, TraceHeader};

use crate::args::event_filter::EventFilter;
use crate::build_id::note_if_other_build;

/// Reads a whole trace and returns it with its path. Warns if it is truncated.
pub fn load_trace(
    out: Console,
    root: &Path,
    run: &str,
) -> Result<(TraceHeader, Trace, PathBuf), Error> {
    let (loaded, path) = read_trace(root, run).map_err(Error::read)?;
    note_if_other_build(out, &path);
    let LoadedTrace { header, trace, truncation } = loaded;
    if let Some(truncation) = truncation {
        warn_truncated(out, &path, truncation);
    }
    Ok((header, trace, path))
}

/// Warns that a trace is truncated.
pub fn warn_truncated(out: Console, path: &Path, truncation: TraceError) {
    out.eprintln(format_args!("warning: {}", trace_io_error(path, truncation)));
}

/// Reads a trace in chunks. `line` formats each event that matches `selection`, and `write`
/// receives the text of each chunk. Returns whether any event matched, and the number of unrecorded
/// events.
pub fn stream_trace(
    out: Console,
    OpenTrace { mut reader, path }: OpenTrace,
    selection: &EventFilter,
    line: impl Fn(&mut String, &Trace, &TraceEvent),
    mut write: impl FnMut(&str) -> Result<(), Error>,
) -> Result<(bool, u64), Error> {
    let mut lines = String::new();
    let mut any = false;
    let cut_off = loop {
        let piece = match reader.chunk() {
            Ok(Some(piece)) => piece,
            Ok(None) => break None,
            Err(cut_off @ TraceError::Truncated { .. }) => break Some(cut_off),
            Err(error) => return Err(Error::read(trace_io_error(&path, error))),
        };
        lines.clear();
        let records = piece.events.iter();
        for record in records.filter(|one| selection.matches(piece, one)) {
            line(&mut lines, piece, record);
        }
        any |= !lines.is_empty();
        write(&lines)?;
    };
    if let Some(cut_off) = cut_off {
        warn_truncated(out, &path, cut_off);
    }
    let left_out = reader.footer().map_or(0, |ending| ending.unrecorded_events);
    Ok((any, left_out))
}

/// Returns the error for an event that is not in the trace.
pub fn missing_event(trace: &Trace, event: u64) -> Error {
    let last = trace.events.last().map_or(0, |trace_event| trace_event.id);
    Error::usage(if last == 0 {
        "this run has no trace".to_owned()
    } else if trace.unrecorded_events > 0 && event > last {
        format!(
            "event {event} was not recorded: the trace ends at event {last} (`trace: Full` records \
             more)"
        )
    } else if event > last || event == 0 {
        format!("there is no event {event}: this run has events 1 to {last}")
    } else {
        format!("event {event} was not recorded (run with `--trace full`)")
    })
}
