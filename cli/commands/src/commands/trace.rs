//! `stormglass trace`: prints a filtered trace or the causal history of one event.
//!
//! Traces of any length are streamed. Only logical clocks and causal histories need the whole trace
//! in memory.

use std::fmt::Write;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use engine::trace::clocks::{LamportTimestamp, LogicalTimestamp, VectorTimestamp, timestamps};
use engine::trace::{Trace, TraceEvent, causes, text};
use frontend::console::{Console, sanitize};
use frontend::error::Error;
use frontend::exit::Exit;
use registry::Registry;
use run::storage::run_directory::{self, open_trace};
use run::storage::trace::TraceHeader;

use crate::args::event_filter::EventFilter;
use crate::build_id::note_if_other_build;
use crate::output::event::style_line;
use crate::saved::directory::inspect_scenario;
use crate::saved::trace::{load_trace, missing_event, stream_trace};

/// The maximum number of nodes in the legend.
const LEGEND_NODES: usize = 100;

const NO_MATCH: &str = "note: no event matches (only `run --trace full` records timers and writes)";

/// Arguments of `stormglass trace`.
#[derive(Clone, Debug, Args)]
pub struct TraceArgs {
    /// A scenario to run, a run directory, a trace file, or `latest`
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
pub fn trace(out: Console, registry: &Registry, args: &TraceArgs) -> Result<Exit, Error> {
    out.print(legend(registry, args).unwrap_or_default());
    if args.filter.why.is_some() || args.clocks.is_some() {
        print_loaded(out, args)?;
    } else {
        print_streaming(out, args)?;
    }
    Ok(Exit::Success)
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
        |lines, chunk, trace_event| write_event_line(lines, out, args, None, chunk, trace_event),
        |lines| {
            out.print(lines);
            Ok(())
        },
    )?;
    if !has_matches {
        out.note(NO_MATCH);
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
    let selected: Vec<&TraceEvent> =
        events.into_iter().filter(|trace_event| args.filter.matches(&trace, trace_event)).collect();
    if selected.is_empty() {
        out.note(NO_MATCH);
    }
    print_events(out, args, &header, &trace, &selected);
    Ok(())
}

/// Returns a line with the names of the nodes, if the run's scenario has any.
fn legend(registry: &Registry, args: &TraceArgs) -> Option<String> {
    let (_, path) = run_directory::read(&args.runs_dir, &args.run, run_directory::RESOLVED).ok()?;
    let scenario = inspect_scenario(registry, path.parent()?)?;
    let nodes = (0..scenario.nodes).take(LEGEND_NODES);
    let names = nodes.filter_map(|node| Some(format!("n{node} {}", scenario.names.name_of(node)?)));
    let names: Vec<String> = names.collect();
    (!names.is_empty()).then(|| format!("# {}\n", sanitize(&names.join(", "))))
}

/// Returns the header line.
fn header_line(header: &TraceHeader) -> String {
    let params =
        if header.params.is_empty() { String::new() } else { format!("  {}", header.params) };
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
    args: &TraceArgs,
    time: Option<&str>,
    trace: &Trace,
    trace_event: &TraceEvent,
) {
    // Writing to a String cannot fail.
    if args.numbers || args.filter.why.is_some() {
        let _ = write!(output, "{:>6} ", trace_event.id);
    }
    if let Some(time) = time {
        let _ = write!(output, "{time} ");
    }
    let mut line = text::line(trace, trace_event).to_string();
    if args.filter.grep.as_ref().is_some_and(|pattern| !line.contains(pattern.as_str())) {
        line = text::whole_line(trace, trace_event).unwrap_or(line);
    }
    output.push_str(&style_line(out, trace_event, &line));
    output.push('\n');
}

/// Returns the final line of a truncated trace.
fn unrecorded_line(unrecorded: u64) -> String {
    match unrecorded {
        0 => String::new(),
        count => format!(
            "# {count} more events were not recorded. To record up to `--trace-limit` bytes, rerun \
             with `--trace full` and omit `--check-determinism`.\n"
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
    let times = args.clocks.map(|clocks| match clocks {
        ClockKind::Vector => format_timestamps::<VectorTimestamp>(trace, selected),
        ClockKind::Lamport => format_timestamps::<LamportTimestamp>(trace, selected),
    });
    let width = times.iter().flatten().map(String::len).max().unwrap_or(0);
    for (index, trace_event) in selected.iter().enumerate() {
        let time = times.as_ref().map(|times| format!("{:<width$}", times[index]));
        write_event_line(&mut output, out, args, time.as_deref(), trace, trace_event);
    }
    if args.filter.why.is_none() {
        output.push_str(&unrecorded_line(trace.unrecorded_events));
    }
    out.print(output);
}

/// Returns the logical timestamp of each selected event, or an empty string for an event that
/// belongs to no process.
fn format_timestamps<T: LogicalTimestamp>(trace: &Trace, selected: &[&TraceEvent]) -> Vec<String> {
    let mut output = timestamps::<T>(trace, |_| true);
    let time = |trace_event: &&TraceEvent| {
        let (_, time) = output.find(|(candidate, _)| candidate.id == trace_event.id)?;
        time.map(|time| time.to_string())
    };
    selected.iter().map(time).map(Option::unwrap_or_default).collect()
}
