//! `stormglass trace`: prints a filtered trace or the causal history of one event.
//!
//! Traces of any length are streamed. Only logical clocks and causal histories need the whole trace in memory.

use std::fmt::Write;
use std::io;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use scenarios::run_directory::{OpenTrace, open_trace, read_trace, unreadable};
use scenarios::trace::{LoadedTrace, TraceError, TraceHeader};
use sim_core::trace::clocks::{LamportTimestamp, LogicalTimestamp, VectorTimestamp, timestamps};
use sim_core::trace::{Trace, TraceEvent, TraceEventKind, causes, text};

use crate::build_id::note_if_other_build;
use crate::console::{Console, Style, sanitize};
use crate::event_filter::EventFilter;
use crate::exit::Exit;

/// Arguments of `stormglass trace`.
#[derive(Clone, Debug, Args)]
pub struct TraceArgs {
    /// A run directory, a trace file, or `latest`
    #[arg(default_value = "latest")]
    pub run: String,
    #[command(flatten)]
    pub selection: EventFilter,
    /// Print event numbers
    #[arg(long)]
    pub numbers: bool,
    /// Print logical timestamps
    #[arg(long, value_name = "CLOCK")]
    pub clocks: Option<ClockKind>,
    /// Directory of the run directories
    #[arg(long = "runs", value_name = "DIR", default_value = "runs")]
    pub out: PathBuf,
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
pub fn trace(out: Console, args: &TraceArgs) -> Exit {
    let printed = if args.selection.why.is_some() || args.clocks.is_some() {
        print_loaded(out, args)
    } else {
        print_streaming(out, args)
    };
    match printed {
        Ok(()) => Exit::Success,
        Err((error, exit)) => {
            out.eprintln(format_args!("error: {error}"));
            exit
        }
    }
}

/// Reads a whole trace and returns it with its path. Warns if it is truncated.
pub fn load_trace(
    out: Console,
    root: &Path,
    run: &str,
) -> Result<(TraceHeader, Trace, PathBuf), (String, Exit)> {
    let (read, path) = read_trace(root, run).map_err(classify_io_error)?;
    note_if_other_build(out, &path);
    let LoadedTrace {
        header,
        trace,
        truncation,
    } = read;
    if let Some(truncation) = truncation {
        warn_truncated(out, &path, truncation);
    }
    Ok((header, trace, path))
}

/// Converts a read error. A missing trace is a usage error.
pub fn classify_io_error(error: io::Error) -> (String, Exit) {
    let exit = match error.kind() {
        io::ErrorKind::NotFound => Exit::Usage,
        _ => Exit::Io,
    };
    (error.to_string(), exit)
}

/// Warns that a trace is truncated.
pub fn warn_truncated(out: Console, path: &Path, truncation: TraceError) {
    out.eprintln(format_args!("warning: {}", unreadable(path, truncation)));
}

/// Streams a trace, and passes the text of the selected events to a callback. Returns whether any event matched, and
/// the number of unrecorded events.
pub fn stream_trace(
    out: Console,
    OpenTrace { mut reader, path }: OpenTrace,
    selection: &EventFilter,
    line: impl Fn(&mut String, &Trace, &TraceEvent),
    mut write: impl FnMut(&str) -> Result<(), (String, Exit)>,
) -> Result<(bool, u64), (String, Exit)> {
    let mut lines = String::new();
    let mut any = false;
    let cut_off = loop {
        let piece = match reader.chunk() {
            Ok(Some(piece)) => piece,
            Ok(None) => break None,
            Err(cut_off @ TraceError::Truncated { .. }) => break Some(cut_off),
            Err(error) => return Err(classify_io_error(unreadable(&path, error))),
        };
        lines.clear();
        let records = piece.records.iter();
        for record in records.filter(|one| selection.matches(piece, one)) {
            line(&mut lines, piece, record);
        }
        any |= !lines.is_empty();
        write(&lines)?;
    };
    if let Some(cut_off) = cut_off {
        warn_truncated(out, &path, cut_off);
    }
    let left_out = reader.footer().map_or(0, |ending| ending.left_out);
    Ok((any, left_out))
}

/// Prints a trace while reading it.
fn print_streaming(out: Console, args: &TraceArgs) -> Result<(), (String, Exit)> {
    let opened = open_trace(&args.out, &args.run).map_err(classify_io_error)?;
    note_if_other_build(out, &opened.path);
    out.print(title(opened.reader.header()));
    let (any, unrecorded) = stream_trace(
        out,
        opened,
        &args.selection,
        |lines, chunk, record| line(lines, out, args.numbers, None, chunk, record),
        |lines| {
            out.print(lines);
            Ok(())
        },
    )?;
    if !any {
        out.note("note: no event matches");
    }
    out.print(unrecorded_line(unrecorded));
    Ok(())
}

/// Prints output that needs the whole trace.
fn print_loaded(out: Console, args: &TraceArgs) -> Result<(), (String, Exit)> {
    let (header, trace, _) = load_trace(out, &args.out, &args.run)?;
    let records: Vec<&TraceEvent> = match args.selection.why {
        Some(event) => {
            let history = causes::causal_chain(&trace, event);
            if history.is_empty() {
                return Err((missing_event_message(&trace, event), Exit::Usage));
            }
            history
        }
        None => trace.records.iter().collect(),
    };
    let selected: Vec<&TraceEvent> = records
        .into_iter()
        .filter(|record| args.selection.matches(&trace, record))
        .collect();
    if selected.is_empty() {
        out.note("note: no event matches");
    }
    print_events(out, args, &header, &trace, &selected);
    Ok(())
}

/// Returns the reason why an event is not in the trace.
pub fn missing_event_message(trace: &Trace, event: u64) -> String {
    let last = trace.records.last().map_or(0, |record| record.id);
    if last == 0 {
        "this run has no trace".to_owned()
    } else if trace.left_out > 0 && event > last {
        format!(
            "event {event} was not recorded: the trace ends at event {last} (`trace: Full` records more)"
        )
    } else if event > last || event == 0 {
        format!("there is no event {event}: this run has events 1 to {last}")
    } else {
        format!("event {event} was not recorded (run with `--trace full`)")
    }
}

/// Returns the header line.
fn title(header: &TraceHeader) -> String {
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

/// Formats one event.
fn line(
    all: &mut String,
    out: Console,
    numbers: bool,
    time: Option<&str>,
    trace: &Trace,
    record: &TraceEvent,
) {
    // Writing to a String cannot fail.
    if numbers {
        let _ = write!(all, "{:>6} ", record.id);
    }
    if let Some(time) = time {
        let _ = write!(all, "{time} ");
    }
    all.push_str(&format_event(out, trace, record));
    all.push('\n');
}

/// Formats one event in the color of its kind.
pub fn format_event(out: Console, trace: &Trace, record: &TraceEvent) -> String {
    let line = text::line(trace, record).to_string();
    let line = sanitize(line.trim_end());
    let style = match record.what {
        TraceEventKind::Send { .. } => Style::Sent,
        TraceEventKind::Recv { .. } => Style::Received,
        TraceEventKind::Deliver(_) => Style::Success,
        TraceEventKind::Crash(_)
        | TraceEventKind::Recover(_)
        | TraceEventKind::Fault(_)
        | TraceEventKind::Over(_)
        | TraceEventKind::Away(_)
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
        more => format!(
            "# {more} more events were not recorded (`stormglass run --trace full` without `--twice` records all, up to `--trace-limit`)\n"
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
    let mut all = title(header);
    let numbers = args.numbers || args.selection.why.is_some();
    let times = args.clocks.map(|clocks| match clocks {
        ClockKind::Vector => times::<VectorTimestamp>(trace, selected),
        ClockKind::Lamport => times::<LamportTimestamp>(trace, selected),
    });
    let width = times.iter().flatten().map(String::len).max().unwrap_or(0);
    for (index, record) in selected.iter().enumerate() {
        let time = times
            .as_ref()
            .map(|times| format!("{:<width$}", times[index]));
        line(&mut all, out, numbers, time.as_deref(), trace, record);
    }
    if args.selection.why.is_none() {
        all.push_str(&unrecorded_line(trace.left_out));
    }
    out.print(all);
}

/// Returns the logical timestamp of each event that belongs to a process.
fn times<T: LogicalTimestamp>(trace: &Trace, selected: &[&TraceEvent]) -> Vec<String> {
    let mut all = timestamps::<T>(trace, |_| true);
    let time = |record: &&TraceEvent| {
        let (_, time) = all.find(|(one, _)| one.id == record.id)?;
        time.map(|time| time.to_string())
    };
    selected
        .iter()
        .map(time)
        .map(Option::unwrap_or_default)
        .collect()
}
