//! `stormglass trace`: prints a filtered trace or the causal history of one event.
//!
//! Traces of any length are streamed. Only logical clocks and causal histories need the whole trace in memory.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use scenarios::storage::run_directory::{OpenTrace, open_trace, read_trace, trace_io_error};
use scenarios::storage::trace::{LoadedTrace, TraceError, TraceHeader};
use sim_core::trace::clocks::{LamportTimestamp, LogicalTimestamp, VectorTimestamp, timestamps};
use sim_core::trace::{Trace, TraceEvent, TraceEventKind, causes, text};

use crate::build_id::note_if_other_build;
use crate::error::Error;
use crate::event_filter::EventFilter;
use crate::exit::Exit;
use crate::output::console::{Console, Style, sanitize};

/// Arguments of `stormglass trace`.
#[derive(Clone, Debug, Args)]
pub struct TraceArgs {
    /// A run directory, a trace file, or `latest`
    #[arg(default_value = "latest")]
    pub run: String,
    #[command(flatten)]
    pub filter: EventFilter,
    /// Print event numbers
    #[arg(long)]
    pub numbers: bool,
    /// Print logical timestamps
    #[arg(long, value_name = "CLOCK")]
    pub clocks: Option<ClockKind>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

/// A logical clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ClockKind {
    /// Vector clocks, which distinguish causal order from concurrency
    Vector,
    /// Lamport clocks, which are consistent with causal order
    Lamport,
}

/// Prints a trace.
pub fn trace(out: Console, args: &TraceArgs) -> Result<Exit, Error> {
    if args.filter.why.is_some() || args.clocks.is_some() {
        print_loaded(out, args)?;
    } else {
        print_streaming(out, args)?;
    }
    Ok(Exit::Success)
}

/// Reads a whole trace and returns it with its path. Warns if it is truncated.
pub fn load_trace(
    out: Console,
    root: &Path,
    run: &str,
) -> Result<(TraceHeader, Trace, PathBuf), Error> {
    let (loaded, path) = read_trace(root, run).map_err(Error::read)?;
    note_if_other_build(out, &path);
    let LoadedTrace {
        header,
        trace,
        truncation,
    } = loaded;
    if let Some(truncation) = truncation {
        warn_truncated(out, &path, truncation);
    }
    Ok((header, trace, path))
}

/// Warns that a trace is truncated.
pub fn warn_truncated(out: Console, path: &Path, truncation: TraceError) {
    out.eprintln(format_args!(
        "warning: {}",
        trace_io_error(path, truncation)
    ));
}

/// Reads a trace in chunks. `line` formats each event that matches `selection`, and `write` receives the text of each
/// chunk. Returns whether any event matched, and the number of unrecorded events.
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

/// Prints a trace while reading it.
fn print_streaming(out: Console, args: &TraceArgs) -> Result<(), Error> {
    let trace_file = open_trace(&args.runs_dir, &args.run).map_err(Error::read)?;
    note_if_other_build(out, &trace_file.path);
    out.print(header_line(trace_file.reader.header()));
    let (has_matches, unrecorded) = stream_trace(
        out,
        trace_file,
        &args.filter,
        |lines, chunk, trace_event| {
            write_event_line(lines, out, args.numbers, None, chunk, trace_event)
        },
        |lines| {
            out.print(lines);
            Ok(())
        },
    )?;
    if !has_matches {
        out.note("note: no event matches");
    }
    out.print(unrecorded_line(unrecorded));
    Ok(())
}

/// Prints output that needs the whole trace.
fn print_loaded(out: Console, args: &TraceArgs) -> Result<(), Error> {
    let (header, trace, _) = load_trace(out, &args.runs_dir, &args.run)?;
    let events: Vec<&TraceEvent> = match args.filter.why {
        Some(event) => {
            let history = causes::causal_chain(&trace, event);
            if history.is_empty() {
                return Err(missing_event(&trace, event));
            }
            history
        }
        None => trace.events.iter().collect(),
    };
    let selected: Vec<&TraceEvent> = events
        .into_iter()
        .filter(|trace_event| args.filter.matches(&trace, trace_event))
        .collect();
    if selected.is_empty() {
        out.note("note: no event matches");
    }
    print_events(out, args, &header, &trace, &selected);
    Ok(())
}

/// Returns the error for an event that is not in the trace.
pub fn missing_event(trace: &Trace, event: u64) -> Error {
    let last = trace.events.last().map_or(0, |trace_event| trace_event.id);
    Error::usage(if last == 0 {
        "this run has no trace".to_owned()
    } else if trace.unrecorded_events > 0 && event > last {
        format!(
            "event {event} was not recorded: the trace ends at event {last} (`trace: Full` records more)"
        )
    } else if event > last || event == 0 {
        format!("there is no event {event}: this run has events 1 to {last}")
    } else {
        format!("event {event} was not recorded (run with `--trace full`)")
    })
}

/// Returns the header line.
fn header_line(header: &TraceHeader) -> String {
    let params = if header.params.is_empty() {
        String::new()
    } else {
        format!("  {}", header.params)
    };
    format!(
        "# {}  seed {}{}  times in ms\n",
        sanitize(&header.name),
        header.seed,
        sanitize(&params)
    )
}

/// Appends the line for one event to `output`.
fn write_event_line(
    output: &mut String,
    out: Console,
    show_numbers: bool,
    time: Option<&str>,
    trace: &Trace,
    trace_event: &TraceEvent,
) {
    // Writing to a String cannot fail.
    if show_numbers {
        let _ = write!(output, "{:>6} ", trace_event.id);
    }
    if let Some(time) = time {
        let _ = write!(output, "{time} ");
    }
    output.push_str(&format_event(out, trace, trace_event));
    output.push('\n');
}

/// Formats one event in the color of its kind.
pub fn format_event(out: Console, trace: &Trace, trace_event: &TraceEvent) -> String {
    let line = text::line(trace, trace_event).to_string();
    let line = sanitize(line.trim_end());
    let style = match trace_event.kind {
        TraceEventKind::Send { .. } => Style::Sent,
        TraceEventKind::Recv { .. } => Style::Received,
        TraceEventKind::Deliver(_) => Style::Success,
        TraceEventKind::Crash(_)
        | TraceEventKind::Recover(_)
        | TraceEventKind::Fault(_)
        | TraceEventKind::FaultEnd(_)
        | TraceEventKind::Absent(_)
        | TraceEventKind::Join(_)
        | TraceEventKind::Panic => Style::Failure,
        TraceEventKind::Drop { .. }
        | TraceEventKind::Duplicate { .. }
        | TraceEventKind::Corrupt { .. }
        | TraceEventKind::Hold { .. }
        | TraceEventKind::Skip(_) => Style::Warning,
        TraceEventKind::Arm(..)
        | TraceEventKind::Disarm(_)
        | TraceEventKind::Timer(_)
        | TraceEventKind::Persist(_) => Style::Dim,
        TraceEventKind::Request(_) | TraceEventKind::Mark(_) => Style::Bold,
    };
    out.style(style, line)
}

/// Returns the final line of a truncated trace.
fn unrecorded_line(unrecorded: u64) -> String {
    match unrecorded {
        0 => String::new(),
        count => format!(
            "# {count} more events were not recorded. To record up to `--trace-limit` bytes, rerun with `--trace full` and omit `--check-determinism`.\n"
        ),
    }
}

fn print_events(
    out: Console,
    args: &TraceArgs,
    header: &TraceHeader,
    trace: &Trace,
    selected: &[&TraceEvent],
) {
    let mut output = header_line(header);
    let show_numbers = args.numbers || args.filter.why.is_some();
    let times = args.clocks.map(|clocks| match clocks {
        ClockKind::Vector => format_timestamps::<VectorTimestamp>(trace, selected),
        ClockKind::Lamport => format_timestamps::<LamportTimestamp>(trace, selected),
    });
    let width = times.iter().flatten().map(String::len).max().unwrap_or(0);
    for (index, trace_event) in selected.iter().enumerate() {
        let time = times
            .as_ref()
            .map(|times| format!("{:<width$}", times[index]));
        write_event_line(
            &mut output,
            out,
            show_numbers,
            time.as_deref(),
            trace,
            trace_event,
        );
    }
    if args.filter.why.is_none() {
        output.push_str(&unrecorded_line(trace.unrecorded_events));
    }
    out.print(output);
}

/// Returns the logical timestamp of each selected event, or an empty string for an event that belongs to no process.
fn format_timestamps<T: LogicalTimestamp>(trace: &Trace, selected: &[&TraceEvent]) -> Vec<String> {
    let mut output = timestamps::<T>(trace, |_| true);
    let time = |trace_event: &&TraceEvent| {
        let (_, time) = output.find(|(candidate, _)| candidate.id == trace_event.id)?;
        time.map(|time| time.to_string())
    };
    selected
        .iter()
        .map(time)
        .map(Option::unwrap_or_default)
        .collect()
}
