//! `stormglass diff`: finds where two runs diverge.

use std::path::PathBuf;

use clap::Args;
use engine::trace::{Trace, TraceEvent, first_difference};
use format::Trust;
use frontend::console::{Console, Style, sanitize};
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::shell::{program_name, shell_quote};
use kernel::id::NodeId;
use playground::LoadedRun;
use registry::Registry;

use crate::output::event::format_event;
use crate::saved::viewer::{Part, load_run};

/// Arguments of `stormglass diff`.
#[derive(Clone, Debug, Args)]
pub struct DiffArgs {
    /// A run directory, or `latest`
    pub first: String,
    /// The second run
    pub second: String,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

/// Prints the first event at which two runs differ, ignoring timing. Exits with code 1 if the runs
/// differ, even if only in their timing.
pub fn diff(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &DiffArgs,
) -> Result<Exit, Error> {
    let load = |run| {
        load_run(out, registry, received, &args.runs_dir, run, Part::Recorded, &[])
            .map(|(loaded_run, _)| loaded_run)
    };
    let mut runs = [load(&args.first)?, load(&args.second)?];
    // A run that cannot be repeated may have been recorded without its timers and writes.
    let lacks_details = |run: &LoadedRun| {
        !run.is_reproduced && !run.playback.trace.events.iter().any(|it| it.kind.is_detail())
    };
    if runs.iter().any(lacks_details) {
        for run in &mut runs {
            run.playback.trace.events.retain(|it| !it.kind.is_detail());
        }
    }
    let [first, second] = &runs;
    let traces = [&first.playback.trace, &second.playback.trace];
    let times = |trace: &Trace| Vec::from_iter(trace.events.iter().map(|it| (it.at, it.node)));
    let difference = first_difference(traces[0], traces[1]);
    let is_same = difference.is_none() && first.report.fingerprint == second.report.fingerprint;
    let mut text = format!("{}\n{}\n\n", format_title(out, first), format_title(out, second));
    text.push_str(&match difference {
        Some(pair) => format_difference(out, traces, pair, [&args.first, &args.second]),
        None if is_same => "the runs are the same\n".to_owned(),
        None if times(traces[0]) == times(traces[1]) => {
            "the runs differ, but not in their recorded events; `run --trace full` also records \
             timers and writes\n"
                .to_owned()
        }
        None => "every node has the same events in both runs; only the times differ\n".to_owned(),
    });
    out.print(text);
    Ok(if is_same { Exit::Success } else { Exit::Violated })
}

fn format_title(out: Console, loaded_run: &LoadedRun) -> String {
    let report = &loaded_run.report;
    let name = out.style(Style::Bold, sanitize(&report.title()));
    format!("{name}   seed {}   {}", report.seed, report.verdict.as_str())
}

/// Describes both runs at the point of divergence.
fn format_difference(
    out: Console,
    traces: [&Trace; 2],
    pair: [Option<&TraceEvent>; 2],
    runs: [&str; 2],
) -> String {
    let node = pair.iter().flatten().map(|event| event.node).next();
    let location = match node {
        Some(node) if node != NodeId::ALL => format!("node {}", node.0),
        _ => "a cluster-wide fault".to_owned(),
    };
    let mut text = format!("the first difference is at {location}, times in ms\n");
    for ((word, trace), event) in ["first ", "second"].into_iter().zip(traces).zip(pair) {
        text.push_str(&match event {
            Some(event) => format!("{word} {:>6} {}\n", event.id, format_event(out, trace, event)),
            None => format!("{word}        no further events\n"),
        });
    }
    for (run, event) in runs.into_iter().zip(pair) {
        // `explain` reads the recorded trace, which has no details by default.
        if let Some(event) = event.filter(|it| !it.kind.is_detail()) {
            text.push_str(&format!(
                "explain    {} explain {}#{}\n",
                program_name(),
                shell_quote(run),
                event.id
            ));
        }
    }
    text
}
