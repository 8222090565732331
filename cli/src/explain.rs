//! `stormglass explain`: describes a run, an event or a name, and searches the reference for anything else.

mod search;

use std::path::{Path, PathBuf};

use clap::Args;
use scenarios::bundle::is_bundle;
use scenarios::format::{Code, MetricKind, MetricUnit, similar};
use scenarios::library::LibraryFile;
use scenarios::marks;
use scenarios::registry::Registry;
use scenarios::run_directory;
use sim_core::kernel::property::PropertyKind;
use sim_core::trace::causes;

use crate::console::{Console, wrapped};
use crate::exit::Exit;
use crate::list;
use crate::reference::Reference;
use crate::show::{self, ShowArgs};
use crate::trace::{format_event, load_trace, missing_event_message};

/// Arguments of `stormglass explain`.
#[derive(Clone, Debug, Args)]
pub struct ExplainArgs {
    /// A search term (`consensus`), a run (`latest`, a directory, a bundle), an event (`latest#19`), a field
    /// (`scenario.network.loss`), an error code (`S110`), a protocol, a property or a metric
    pub what: String,
    /// Directory of the run directories
    #[arg(long = "runs", value_name = "DIR", default_value = "runs")]
    pub out: PathBuf,
}

/// Prints the explanation of a query.
pub fn explain(out: Console, registry: &Registry, args: &ExplainArgs) -> Exit {
    let query = args.what.as_str();
    let explained = if let Some((run, event)) = query.rsplit_once('#') {
        explain_event(out, args, run, event)
    } else if query == "latest"
        || is_bundle(Path::new(query))
        || Path::new(query).join(run_directory::REPORT).exists()
    {
        show::report(out, &show_args(args, query))
    } else if let Some(code) = code(query) {
        code.map_err(|error| (error, Exit::Usage))
    } else {
        explain_name(registry, query).map_err(|error| (error, Exit::Usage))
    };
    match explained {
        Ok(text) => {
            out.print(text);
            Exit::Success
        }
        Err((error, exit)) => {
            out.eprintln(format_args!("error: {error}"));
            exit
        }
    }
}

fn show_args(args: &ExplainArgs, run: &str) -> ShowArgs {
    ShowArgs {
        run: run.to_owned(),
        out: args.out.clone(),
    }
}

/// Explains an error code. Returns `None` if the query does not look like one.
fn code(query: &str) -> Option<Result<String, String>> {
    let number = query.strip_prefix(['S', 's', 'W', 'w'])?;
    if number.is_empty() || !number.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let Ok(code) = query.parse::<Code>() else {
        let known = Code::ALL.map(|code| code.to_string()).join(", ");
        return Some(Err(format!(
            "unknown error code {query}; known codes: {known}"
        )));
    };
    let about = code.explanation();
    let example = |text: &str| {
        text.lines()
            .map(|line| format!("    {line}\n"))
            .collect::<String>()
    };
    Some(Ok(format!(
        "{code}: {}\n\n{}\n\nincorrect\n{}correct\n{}",
        about.title,
        wrapped(about.text.split_whitespace(), 100),
        example(about.wrong),
        example(about.right)
    )))
}

/// Keywords of assertions and node sets, and terms that appear in reports.
const TERMS: [(&str, &str); 15] = [
    (
        "Marked",
        "`Crash(node: Marked(\"leader_elected\"), at: \"1s\")`: the node that most recently recorded this mark \
            when the fault fires. `stormglass list marks` lists all marks.",
    ),
    ("First", "`node: First(3)`: nodes 0, 1 and 2."),
    (
        "Random",
        "`node: Random(count: 2)`: two nodes chosen by the seed. `Random(fraction: 0.1)`: a tenth of the nodes.",
    ),
    (
        "always",
        "`always no_duplication`: the safety property is never violated during the run.",
    ),
    (
        "eventually",
        "`eventually agreement within 1s`: the liveness property is satisfied before its deadline. See `within`.",
    ),
    (
        "inconclusive",
        "The result of an assertion that the run could not decide: an obligation was still pending when the run \
            ended, or the property was never exercised. Extend the run (`stop: (at: ..)`) or the workload. `check` \
            prints the first inconclusive run and the command that reproduces it.",
    ),
    (
        "chaos",
        "`stormglass check FILE --chaos` injects random faults into each run, within the protocol's fault model: \
            crashes, restarts, partitions, pauses, delays, reordering, message loss, clock faults, disk faults and \
            Byzantine nodes. `--run 7` repeats run 7. In a file, `faults: [Chaos()]` has the same effect.",
    ),
    (
        "within",
        "`eventually agreement within 1s`: the deadline for each obligation, counted from the event that creates it, such as a \
         broadcast. A temporary fault that fires before the deadline expires restarts it from the end of that fault, and so does \
         the global stabilization time. A fault that never fires, fires later, or recurs forever extends nothing. A \
         partition fires when it blocks its first message. If an \
         obligation was pending when the last fault ended, the report shows how long it took from then.",
    ),
    (
        "for",
        "`for nodes [0, 2..=5]: always strong_accuracy` checks a property only for these nodes. `for 90% of nodes: \
            ..` requires it for any 90% of the nodes.",
    ),
    (
        "sometimes",
        "`sometimes relay_saved_a_node`: the mark is recorded, or the property is exercised, at least once. \
            Otherwise the run is inconclusive.",
    ),
    (
        "where",
        "`messages <= 20 where n == 5`: the assertion applies only if the parameters satisfy this condition.",
    ),
    (
        "after",
        "`success_ratio after 20s >= 0.9`: the metric over the part of the run after this time. For a metric that \
            describes a state, such as `residue`, its final value.",
    ),
    (
        "before",
        "`messages before 5s <= 100`: the metric over the part of the run before this time.",
    ),
    (
        "between",
        "`messages between 5s and 10s <= 100`: the metric over this interval.",
    ),
    (
        "recovery",
        "`recovery(success_ratio >= 0.9) <= 3s`: the condition holds again within this time after the last fault, \
            and keeps holding. It is evaluated over windows of one tenth of that time. A window in which calls are \
            pending and none completes is not recovered.",
    ),
];

/// Maximum number of same-named fields that are explained in full.
const MAX_FIELDS: usize = 3;

/// Explains a field, protocol, property, metric or mark, or searches for the query if it names none.
fn explain_name(registry: &Registry, query: &str) -> Result<String, String> {
    let reference = Reference::new(registry);
    let full = format!("scenario.{query}");
    let is_path = query == "scenario" || query.starts_with("scenario.");
    let field = reference.describe_path(if is_path { query } else { &full });
    let found: Vec<String> = [
        registry
            .entries()
            .iter()
            .find(|entry| entry.info().name == query)
            .map(|entry| list::protocol(*entry, &reference)),
        properties(registry, query),
        metric(registry, query),
        mark(registry, query),
        word(query),
        field,
    ]
    .into_iter()
    .flatten()
    .collect();
    if !found.is_empty() {
        let mut text = found.join("\n");
        if query.ends_with("expect") {
            let grammar = Code::S132.explanation().text;
            text.push_str(&format!("\n{}\n", wrapped(grammar.split_whitespace(), 100)));
        }
        return Ok(text);
    }
    // The name of an option is enough: `Crash`, `LogNormal`.
    let options = options(&reference, query);
    if !options.is_empty() {
        return Ok(options.join("\n") + &example_scenarios(registry, &reference, query));
    }
    // The last segment of a path is enough, unless many fields share it.
    let called = |path: &&str| path.rsplit('.').next() == Some(query);
    let fields: Vec<String> = reference
        .paths()
        .filter(called)
        .filter(|path| reference.is_first(path))
        .filter_map(|path| reference.describe_path(path))
        .collect();
    if (1..=MAX_FIELDS).contains(&fields.len()) {
        return Ok(fields.join("\n"));
    }
    if is_path {
        let near = similar(query, reference.paths())
            .map(|near| format!(" (did you mean `{near}`?)"))
            .unwrap_or_default();
        return Err(format!(
            "unknown scenario field `{query}`{near}; `stormglass explain scenario` lists all fields"
        ));
    }
    if let Some(results) = search::search(registry, &reference, query) {
        return Ok(results);
    }
    let promises = list::property_listings(registry);
    let names = registry
        .entries()
        .iter()
        .map(|entry| entry.info().name)
        .chain(promises.iter().map(|property| property.about.name))
        .chain(registry.metrics().into_iter().map(|about| about.name))
        .chain(reference.paths());
    let near = similar(query, names)
        .map(|near| format!(" (did you mean `{near}`?)"))
        .unwrap_or_default();
    Err(format!(
        "nothing matches `{query}`{near}; try one of these:\n  a search term   consensus\n  a field         scenario.network.loss\n  \
         an error code   S110\n  a protocol      EagerMulticast\n  a property      agreement, RB4\n  a metric        messages\n  \
         a run           latest\n  an event        latest#19"
    ))
}

/// Explains every option with this name. Identical options of several protocols are printed once.
fn options(reference: &Reference, name: &str) -> Vec<String> {
    let mut told: Vec<(String, String, Vec<String>)> = Vec::new();
    for path in reference.option_paths(name) {
        let Some(text) = reference.describe_path(&path) else {
            continue;
        };
        let about = text.replacen(&path, "", 1);
        match told.iter_mut().find(|(_, known, _)| *known == about) {
            Some((.., others)) => others.push(path),
            None => told.push((text, about, Vec::new())),
        }
    }
    let told = told.into_iter().map(|(text, _, others)| {
        let names = others.iter().map(|path| {
            let inside = path.strip_prefix("scenario.protocol.").unwrap_or(path);
            inside.split('.').next().unwrap_or_default()
        });
        let names: Vec<&str> = names.collect();
        match names.is_empty() {
            true => text,
            false => {
                let names = names.join(", ");
                let names = wrapped(names.split(' '), 84).replace('\n', &format!("\n{:12}", ""));
                format!("{text}\n  also in   {names}\n")
            }
        }
    });
    told.collect()
}

/// Names the library scenarios that use this option, if there are at most two.
fn example_scenarios(registry: &Registry, reference: &Reference, name: &str) -> String {
    let fields = reference.option_paths(name);
    let fields = fields.iter().filter_map(|path| path.rsplit('.').nth(1));
    let written: Vec<String> = fields.map(|field| format!("{field}: {name}")).collect();
    let has = |text: &str| {
        written
            .iter()
            .any(|written| text.contains(written.as_str()))
    };
    let files = registry.library().iter().filter(|file| has(file.text));
    let names: Vec<&str> = files.filter_map(LibraryFile::scenario).collect();
    match names.as_slice() {
        [one] => format!("  see       the scenario {one}\n"),
        [one, other] => format!("  see       the scenarios {one} and {other}\n"),
        // A common option needs no example.
        _ => String::new(),
    }
}

/// Explains the properties with this name or label. The labels of regular consensus and of the single-writer register
/// resolve to their stronger variants.
fn properties(registry: &Registry, name: &str) -> Option<String> {
    let upper = name.to_uppercase();
    let weaker = [("ONAR", "NNAR"), ("C", "UC")];
    let stronger = weaker.iter().find_map(|(weak, strong)| {
        let number = upper.strip_prefix(weak)?;
        number
            .parse::<u8>()
            .ok()
            .map(|number| format!("{strong}{number}"))
    });
    properties_by_label(registry, name).or_else(|| properties_by_label(registry, &stronger?))
}

fn properties_by_label(registry: &Registry, name: &str) -> Option<String> {
    let text: Vec<String> = list::property_listings(registry)
        .iter()
        .filter(|property| {
            let numbered = |number: &&str| number.eq_ignore_ascii_case(name);
            property.about.name == name || property.numbers.iter().any(numbered)
        })
        .map(|property| {
            let (about, word) = (&property.about, property.operator());
            let (kind, within) = match about.kind {
                PropertyKind::Safety => ("safety", ""),
                PropertyKind::Liveness => ("liveness", " within 1s"),
            };
            let numbers = match property.numbers.as_slice() {
                [] => String::new(),
                numbers => format!(" ({})", numbers.join(", ")),
            };
            format!(
                "{}{numbers}, {kind}\n  {}\n  assertion   \"{word} {}{within}\"\n  protocols   {}\n",
                about.name,
                about.description,
                about.name,
                property.protocols.join(", ")
            )
        })
        .collect();
    (!text.is_empty()).then(|| text.join("\n"))
}

/// Explains one of the [`TERMS`].
fn word(query: &str) -> Option<String> {
    let (name, text) = TERMS.iter().find(|(name, _)| *name == query)?;
    let text = wrapped(text.split_whitespace(), 96).replace('\n', "\n  ");
    let of = match *name {
        "inconclusive" => "a result in reports",
        "chaos" => "a flag of `check`",
        "Marked" | "First" | "Random" => "a set of nodes",
        _ => "a keyword of assertions",
    };
    Some(format!("{name}, {of}\n  {text}\n"))
}

/// Explains a mark and lists the protocols that record it.
fn mark(registry: &Registry, name: &str) -> Option<String> {
    let of_protocols = registry.entries().iter().flat_map(|entry| {
        let of = entry.info().name;
        entry.marks().iter().map(move |mark| (of, mark))
    });
    let common = marks::COMMON.iter().map(|mark| ("any protocol", mark));
    let called: Vec<_> = of_protocols
        .chain(common)
        .filter(|(_, mark)| mark.name == name)
        .collect();
    let query = called.first()?.1.description;
    let of: Vec<&str> = called.iter().map(|(of, _)| *of).collect();
    let of = of.join(", ");
    Some(format!(
        "{name}, a mark of {of}: {query}\n  assertion   \"sometimes {name}\"\n"
    ))
}

/// Explains a metric.
fn metric(registry: &Registry, name: &str) -> Option<String> {
    let about = registry
        .metrics()
        .into_iter()
        .find(|about| about.name == name)?;
    let (name, query) = (about.name, about.description);
    if about.kind == MetricKind::Gauge {
        let bound = match about.unit {
            MetricUnit::Size => "64KiB",
            _ => "100",
        };
        return Some(format!(
            "{name}, a gauge\n  {query}\n  assertion   \"max({name}) <= {bound}\", or with min or mean\n"
        ));
    }
    if about.kind == MetricKind::Distribution {
        return Some(format!(
            "{name}, a distribution\n  {query}\n  assertion   \"p99({name}) <= 100ms\"\n  statistics  min, mean, max, p1 .. p99, p999 (nearest-rank percentiles)\n"
        ));
    }
    Some(format!(
        "{name}, a metric\n  {query}\n  assertion   \"{name} <= 100\"\n"
    ))
}

/// Returns the causal history of an event, oldest first, followed by the report of any violation that it caused.
fn explain_event(
    out: Console,
    args: &ExplainArgs,
    run: &str,
    event: &str,
) -> Result<String, (String, Exit)> {
    let usage = |error| (error, Exit::Usage);
    let event: u64 = event
        .parse()
        .map_err(|_| usage(format!("`{event}` is not an event number")))?;
    let (header, trace, _) = load_trace(out, &args.out, run)?;
    let past = causes::causal_chain(&trace, event);
    if past.is_empty() {
        return Err(usage(missing_event_message(&trace, event)));
    }
    let mut text = format!(
        "{}  seed {}  causal history of event {event}, oldest first, times in ms\n",
        header.name, header.seed
    );
    for record in past {
        text.push_str(&format!(
            "{:>6} {}\n",
            record.id,
            format_event(out, &trace, record)
        ));
    }
    text.push_str(&show::violations_at_event(&show_args(args, run), event));
    Ok(text)
}
