//! `stormglass export`: converts a run to the formats of other tools, or packages it as a bundle.

mod bundle;

use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use engine::trace::{Trace, TraceEvent, TraceEventKind, causes};
use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::search_report::wrap_note;
use kernel::canonical::StableHasher;
use kernel::id::NodeId;
use registry::Registry;
use run::storage::bundle::is_bundle;
use run::storage::run_directory::{self, open_trace};
use run::storage::trace::TraceHeader;
use run::storage::{OutputFile, OutputPath};
use viz::export::{csv, dot, jsonl, mermaid, otlp, pcapng, perfetto, shiviz};
use viz::space_time::{self, SpaceTimeDiagram};

use crate::args::event_filter::EventFilter;
use crate::args::export_format::ExportFormat;
use crate::build_id::note_if_other_build;
use crate::output::chart::{PNG_SCALE, theme};
use crate::output::write::check_overwrite;
use crate::saved::directory::{
    containing_run_dir, default_file_stem, inspect_scenario, load_scenario, roles,
};
use crate::saved::report::read_failure;
use crate::saved::trace::{load_trace, missing_event, stream_trace};

/// Arguments of `stormglass export`.
#[derive(Clone, Debug, Args)]
pub struct ExportArgs {
    /// A run directory, a bundle, a trace file, or `latest`
    #[arg(default_value = "latest")]
    pub run: String,
    /// Output format
    #[arg(long, value_name = "FORMAT")]
    pub to: ExportFormat,
    #[command(flatten)]
    pub filter: EventFilter,
    /// Export all events. By default, a diagram of a failed run shows only the causes of the
    /// violation.
    #[arg(long, conflicts_with = "why")]
    pub all: bool,
    /// Use a dark theme for `svg` and `png`
    #[arg(long)]
    pub dark: bool,
    /// Output file, or `-` for standard output [default: named after the run]
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Let a bundle include files from outside the scenario's directory
    #[arg(long)]
    pub allow_outside_files: bool,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
}

/// Exports a run.
pub fn export(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ExportArgs,
) -> Result<Exit, Error> {
    match args.to {
        ExportFormat::Bundle => bundle::export_bundle(out, registry, received, args)?,
        ExportFormat::Jepsen => export_history(out, registry, received, args)?,
        // Streaming formats read the trace in chunks, so its length does not matter.
        ExportFormat::Jsonl | ExportFormat::Csv if args.filter.why.is_none() => {
            export_streaming(out, args)?
        }
        _ => export_loaded(out, registry, args)?,
    }
    Ok(Exit::Success)
}

/// Repeats the run, because its trace has only summaries of the operations.
fn export_history(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ExportArgs,
) -> Result<(), Error> {
    if args.filter != EventFilter::default() {
        return Err(Error::usage("a history contains the whole run; remove the event filters"));
    }
    let (stored, path) = run_directory::read_report(&args.runs, &args.run).map_err(Error::read)?;
    let resolved = containing_run_dir(&args.runs, &path).join(run_directory::RESOLVED);
    let (_, scenario) = load_scenario(registry, received, &resolved)?;
    frontend::plan::require_program(&scenario)?;
    let (fingerprint, lines) = run::jepsen_history(&scenario).map_err(Error::usage)?;
    if stored.report.fingerprint != engine::trace::format_fingerprint(fingerprint) {
        let cause = stored.model_change().map(|change| format!(" ({change})")).unwrap_or_default();
        return Err(Error::usage(format!(
            "the program no longer reproduces this run{cause}; run the scenario again"
        )));
    }
    let mut target = Target::open(out, args, &path)?;
    target.write(format!("; made by Stormglass\n{}\n", lines.join("\n")).as_bytes())?;
    target.finish()
}

fn export_streaming(out: Console, args: &ExportArgs) -> Result<(), Error> {
    let trace_file = open_trace(&args.runs, &args.run).map_err(Error::read)?;
    note_if_other_build(out, &trace_file.path);
    let mut target = Target::open(out, args, &trace_file.path)?;
    target.write(header_line(args.to))?;
    let (has_matches, unrecorded) = stream_trace(
        out,
        trace_file,
        &args.filter,
        |rows, chunk, trace_event| write_row(rows, args.to, chunk, trace_event),
        |rows| target.write(rows.as_bytes()),
    )?;
    note_omissions(out, has_matches, unrecorded);
    target.finish()
}

/// Size of the largest cluster whose diagram has lanes for nodes without events.
const IDLE_LANES_MAX: u32 = 16;

fn export_loaded(out: Console, registry: &Registry, args: &ExportArgs) -> Result<(), Error> {
    let (header, mut trace, path) = load_trace(out, &args.runs, &args.run)?;
    let scenario = inspect_scenario(registry, &containing_run_dir(&args.runs, &path));
    trace.roles = roles(scenario.as_ref());
    let (events, title) = candidate_events(out, args, &header, &trace)?;
    let selected: Vec<&TraceEvent> =
        events.into_iter().filter(|trace_event| args.filter.matches(&trace, trace_event)).collect();
    // A node without any event can be the point of a diagram, for example if it never receives a
    // message.
    let is_whole_run = selected.len() == trace.events.len();
    let nodes =
        scenario.map(|it| it.nodes).filter(|nodes| is_whole_run && *nodes <= IDLE_LANES_MAX);
    let bytes = render(out, args, &header, &trace, &selected, title, nodes.unwrap_or(0))?;
    let mut target = Target::open(out, args, &path)?;
    target.write(&bytes)?;
    note_omissions(out, !selected.is_empty(), trace.unrecorded_events);
    target.finish()
}

/// Returns the events to export before filtering, and a title for them. The result is either the
/// causal history of one event or the whole run.
fn candidate_events<'t>(
    out: Console,
    args: &ExportArgs,
    header: &TraceHeader,
    trace: &'t Trace,
) -> Result<(Vec<&'t TraceEvent>, String), Error> {
    let failure = read_failure(&args.runs, &args.run);
    let first_violation = (failure.as_ref().map(|failure| failure.event))
        .filter(|event| args.to.is_diagram() && !args.all && trace.get(*event).is_some());
    let Some(event) = args.filter.why.or(first_violation) else {
        return Ok((trace.events.iter().collect(), header.name.clone()));
    };
    if trace.get(event).is_none() {
        return Err(missing_event(trace, event));
    }
    if args.filter.why.is_none() {
        out.note("note: showing only the causes of the violation (--all shows the whole run)");
    }
    let failure = failure.filter(|failure| failure.event == event);
    let related = failure.iter().flat_map(|failure| failure.related.iter().copied());
    let mut history: Vec<&TraceEvent> = [event]
        .into_iter()
        .chain(related)
        .flat_map(|event| causes::causal_chain(trace, event))
        .collect();
    // A step of the explanation also shows the node's outputs, and the messages that faults
    // dropped.
    let mut cited = BTreeSet::new();
    if failure.is_some() {
        cited.extend(history.iter().map(|it| it.id));
    }
    for effect in &trace.events {
        let is_fault = effect.kind.fields().msg.and(effect.kind.fields().fault).is_some();
        match trace.get(effect.cause) {
            Some(send) if is_fault && cited.contains(&send.cause) => history.extend([send, effect]),
            Some(input)
                if matches!(effect.kind, TraceEventKind::Deliver(_))
                    && cited.contains(&input.id) =>
            {
                history.push(effect)
            }
            _ => (),
        }
    }
    history.sort_by_key(|trace_event| trace_event.id);
    history.dedup_by_key(|trace_event| trace_event.id);
    Ok((history, format!("{}: causal history of event {event}", header.name)))
}

fn render(
    out: Console,
    args: &ExportArgs,
    header: &TraceHeader,
    trace: &Trace,
    selected: &[&TraceEvent],
    title: String,
    min_lanes: u32,
) -> Result<Vec<u8>, Error> {
    let count = selected.len();
    let hint = "filter them with --causes-of, --nodes, --kinds, --from and --until, or use \
        `stormglass view`";
    let too_many_events_error = |limit: &str| {
        let error = format!("{count} events are too many for {limit}: {hint}");
        Err(Error::usage(error))
    };
    let text = match args.to {
        ExportFormat::Svg | ExportFormat::Png if count > space_time::EVENTS_MAX => {
            return too_many_events_error(&format!(
                "an image, which fits {}",
                space_time::EVENTS_MAX
            ));
        }
        ExportFormat::Svg | ExportFormat::Png => {
            let events = selected.to_vec();
            let diagram = SpaceTimeDiagram {
                title,
                trace,
                events,
                nodes: (0..min_lanes).map(NodeId).collect(),
            };
            if args.to == ExportFormat::Png {
                return Ok(diagram.png(theme(args.dark), PNG_SCALE));
            }
            diagram.svg(theme(args.dark))
        }
        ExportFormat::Mermaid => {
            let text = mermaid::render(trace, selected);
            if text.len() > mermaid::MAX_BYTES {
                return too_many_events_error("Mermaid's text limit");
            }
            text
        }
        ExportFormat::Dot => {
            note_if_too_many(out, "Graphviz takes minutes to lay out", count, dot::MAX_EVENTS);
            dot::render(trace, selected)
        }
        ExportFormat::Shiviz => {
            note_if_too_many(out, "ShiViz cannot clearly show", count, shiviz::EVENTS_MAX);
            let is_selected = |trace_event: &TraceEvent| {
                selected.binary_search_by_key(&trace_event.id, |candidate| candidate.id).is_ok()
            };
            shiviz::render(trace, is_selected)
        }
        ExportFormat::Bundle | ExportFormat::Jepsen => {
            unreachable!("this format is not rendered from events")
        }
        ExportFormat::Perfetto => perfetto::render(trace, selected),
        ExportFormat::Pcapng => {
            out.note(wrap_note(&format!("note: {}", pcapng::LIMITS)));
            return Ok(pcapng::render(trace, selected));
        }
        ExportFormat::Otlp => {
            let mut run = StableHasher::default();
            run.write_bytes(format!("{header:?}").as_bytes());
            otlp::render(trace, selected, run.finish())
        }
        ExportFormat::Jsonl | ExportFormat::Csv => {
            let mut rows = String::from_utf8_lossy(header_line(args.to)).into_owned();
            for trace_event in selected {
                write_row(&mut rows, args.to, trace, trace_event);
            }
            rows
        }
    };
    Ok(text.into_bytes())
}

fn note_if_too_many(out: Console, warning: &str, count: usize, limit: usize) {
    if count > limit {
        out.note(format_args!(
            "note: {warning} {count} events (filter them with --causes-of, --nodes, --kinds, \
             --from and --until)"
        ));
    }
}

/// Returns the header of the output.
const fn header_line(format: ExportFormat) -> &'static [u8] {
    match format {
        ExportFormat::Csv => csv::HEADER.as_bytes(),
        _ => b"",
    }
}

fn write_row(rows: &mut String, format: ExportFormat, trace: &Trace, trace_event: &TraceEvent) {
    // Writing to a String cannot fail.
    let _ = match format {
        ExportFormat::Csv => csv::write(rows, trace, trace_event),
        _ => jsonl::write(rows, trace, trace_event).map(|()| rows.push('\n')),
    };
}

/// Prints a note if no event matched or if the trace is incomplete.
fn note_omissions(out: Console, has_matches: bool, unrecorded: u64) {
    if !has_matches {
        out.note("note: no event matches");
    }
    if unrecorded > 0 {
        out.note(format_args!(
            "note: {unrecorded} more events were not recorded (use `stormglass run --trace full` \
             to record them)"
        ));
    }
}

/// The destination of an export.
enum Target {
    Stdout(Console),
    File(Console, Box<OutputFile>, OutputPath),
}

impl Target {
    /// Opens the destination. `trace` is the path of the exported trace.
    fn open(out: Console, args: &ExportArgs, trace: &Path) -> Result<Target, Error> {
        let path = OutputPath::named_or(args.output.as_deref(), default_output(args, trace));
        if path.as_os_str() == "-" {
            if out.is_terminal() && !args.to.is_text() {
                let error = "cannot write this format to a terminal; use `-o FILE`";
                return Err(Error::usage(error));
            }
            return Ok(Target::Stdout(out));
        }
        check_overwrite(&path, args.force)?;
        Ok(Target::File(out, Box::new(path.create().map_err(Error::io)?), path))
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        match self {
            Target::Stdout(out) => {
                out.write_bytes(bytes);
                Ok(())
            }
            Target::File(_, file, _) => file.write_all(bytes).map_err(Error::io),
        }
    }

    fn finish(self) -> Result<(), Error> {
        if let Target::File(out, file, path) = self {
            file.commit().map_err(Error::io)?;
            out.print(format_args!("saved      {}\n", path.display()));
        }
        Ok(())
    }
}

/// Returns the default file name, such as `split-lost-s1-3f05a3.svg`.
fn default_output(args: &ExportArgs, trace: &Path) -> PathBuf {
    let input = Path::new(&args.run);
    let name = match input.file_stem() {
        Some(stem) if input.is_file() || is_bundle(input) => stem.to_string_lossy().into_owned(),
        _ => default_file_stem(&args.runs, &containing_run_dir(&args.runs, trace)),
    };
    format!("{name}.{}", args.to.extension()).into()
}
