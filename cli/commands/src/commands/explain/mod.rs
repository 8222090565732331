//! `stormglass explain`: describes a run, an event or a name, and searches the reference for
//! anything else.

mod search;
mod terms;

use std::path::{Path, PathBuf};

use clap::Args;
use engine::trace::causes;
use format::{Code, closest_match};
use frontend::console::{Console, wrap_words};
use frontend::error::Error;
use frontend::exit::Exit;
use kernel::property::{MetricUnit, PropertyKind};
use registry::metrics::{MetricInfo, MetricKind};
use registry::{LibraryFile, Registry, marks};
use run::storage::bundle::is_bundle;
use run::storage::run_directory;

use crate::output::catalog::{describe_protocol, property_listings};
use crate::output::event::format_event;
use crate::output::reference::Reference;
use crate::saved::report::{long_report, violations_at_event};
use crate::saved::trace::{load_trace, missing_event};
use terms::explain_term;

/// Arguments of `stormglass explain`.
#[derive(Clone, Debug, Args)]
pub struct ExplainArgs {
    /// A search term (`consensus`), a run (`latest`, a directory, a bundle), an event
    /// (`latest#19`), a field (`scenario.network.loss`), an error code (`S110`), a protocol, a
    /// property or a metric
    pub query: String,
    /// Describe all settings of a protocol, and list its metrics and marks
    #[arg(short, long)]
    pub verbose: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

/// Prints the explanation of a query.
pub fn explain(out: Console, registry: &Registry, args: &ExplainArgs) -> Result<Exit, Error> {
    let query = args.query.as_str();
    let explanation = if let Some((run, event)) = query.rsplit_once('#') {
        explain_event(out, args, run, event)?
    } else if query == "latest"
        || is_bundle(Path::new(query))
        || Path::new(query).join(run_directory::RESULT).exists()
    {
        long_report(out, &args.runs_dir, query)?
    } else if let Some(code) = explain_error_code(query) {
        code.map_err(Error::usage)?
    } else {
        explain_name(registry, query, args.verbose).map_err(Error::usage)?
    };
    out.print(explanation);
    Ok(Exit::Success)
}

/// Explains an error code. Returns `None` if the query does not look like one.
fn explain_error_code(query: &str) -> Option<Result<String, String>> {
    let number = query.strip_prefix(['S', 's', 'W', 'w'])?;
    if number.is_empty() || !number.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let Ok(code) = query.parse::<Code>() else {
        let known = Code::ALL.map(|code| code.to_string()).join(", ");
        return Some(Err(format!("unknown error code {query}; known codes: {known}")));
    };
    let info = code.explanation();
    let example = |text: &str| text.lines().map(|line| format!("    {line}\n")).collect::<String>();
    Some(Ok(format!(
        "{code}: {}\n\n{}\n\nincorrect\n{}correct\n{}",
        info.title,
        wrap_words(info.text.split_whitespace(), 100),
        example(info.wrong),
        example(info.right)
    )))
}

/// Maximum number of fields with the same name that are explained in full.
const MAX_FIELDS: usize = 3;

/// Explains the fields, options, protocols, properties, metrics and marks that have exactly this
/// name.
fn look_up(
    registry: &Registry,
    reference: &Reference,
    query: &str,
    is_verbose: bool,
) -> Option<String> {
    if is_path(query) {
        return explain_field(reference, query);
    }
    let explanations: Vec<String> = [
        registry
            .entries()
            .iter()
            .find(|entry| entry.info.name.eq_ignore_ascii_case(query))
            .map(|entry| describe_protocol(entry, reference, is_verbose)),
        explain_properties(registry, query),
        explain_metric(registry, query),
        explain_mark(registry, query),
        explain_term(query),
        explain_field(reference, &format!("scenario.{query}")),
    ]
    .into_iter()
    .flatten()
    .collect();
    if !explanations.is_empty() {
        return Some(explanations.join("\n"));
    }
    // An option can be named without its path: `Crash`, `LogNormal`.
    let options = explain_options(reference, query);
    if !options.is_empty() {
        return Some(options.join("\n") + &example_scenarios(registry, reference, query));
    }
    // A field can be named by the last segment of its path, unless more than `MAX_FIELDS` fields
    // share that segment.
    let has_name = |path: &&str| path.rsplit('.').next() == Some(query);
    let fields: Vec<String> = reference
        .paths()
        .filter(has_name)
        .filter(|path| reference.is_canonical(path))
        .filter_map(|path| reference.describe_path(path))
        .collect();
    (1..=MAX_FIELDS).contains(&fields.len()).then(|| fields.join("\n"))
}

/// Explains the field with a full path. A list of assertions also gets its grammar.
fn explain_field(reference: &Reference, path: &str) -> Option<String> {
    let mut text = reference.describe_path(path)?;
    if path.ends_with("expect") {
        let code = if path.ends_with("sweep.expect") { Code::S141 } else { Code::S132 };
        let grammar = code.explanation().text;
        text.push_str(&format!("\n{}\n", wrap_words(grammar.split_whitespace(), 100)));
    }
    Some(text)
}

fn is_path(query: &str) -> bool {
    query == "scenario" || query.starts_with("scenario.")
}

/// Explains a name. Falls back to a full-text search if nothing has that name.
fn explain_name(registry: &Registry, query: &str, is_verbose: bool) -> Result<String, String> {
    let reference = Reference::new(registry);
    if let Some(text) = look_up(registry, &reference, query, is_verbose) {
        return Ok(text);
    }
    if is_path(query) {
        let suggestion = closest_match(query, reference.paths())
            .map(|suggestion| format!(" (did you mean `{suggestion}`?)"))
            .unwrap_or_default();
        return Err(format!(
            "unknown scenario field `{query}`{suggestion}; `stormglass explain scenario` lists all \
             fields"
        ));
    }
    if let Some(results) = search::search(registry, &reference, query) {
        return Ok(results);
    }
    let listings = property_listings(registry);
    let names = registry
        .entries()
        .iter()
        .map(|entry| entry.info.name)
        .chain(listings.iter().map(|property| property.info.name))
        .chain(registry.metrics().into_iter().map(|info| info.name))
        .chain(reference.paths());
    let suggestion = closest_match(query, names)
        .map(|suggestion| format!(" (did you mean `{suggestion}`?)"))
        .unwrap_or_default();
    Err(format!(
        "nothing matches `{query}`{suggestion}; try one of these:\n  a search term   consensus\n  \
         a field         scenario.network.loss\n  an error code   S110\n  a protocol      \
         EagerMulticast\n  a property      agreement, RB4\n  a metric        messages\n  a \
         run           latest\n  an event        latest#19"
    ))
}

/// Explains every option with this name. Identical options of several protocols are printed once.
fn explain_options(reference: &Reference, name: &str) -> Vec<String> {
    let mut explanations: Vec<(String, String, Vec<String>)> = Vec::new();
    for path in reference.option_paths(name) {
        let Some(text) = reference.describe_path(&path) else {
            continue;
        };
        let text_without_path = text.replacen(&path, "", 1);
        match explanations.iter_mut().find(|(_, known, _)| *known == text_without_path) {
            Some((.., others)) => others.push(path),
            None => explanations.push((text, text_without_path, Vec::new())),
        }
    }
    let explanations = explanations.into_iter().map(|(text, _, others)| {
        let names = others.iter().map(|path| {
            let relative_path =
                path.trim_start_matches("scenario.").trim_start_matches("protocol.");
            relative_path.split('.').next().unwrap_or_default()
        });
        let mut names: Vec<&str> = names.collect();
        names.dedup();
        if names.is_empty() {
            text
        } else {
            let names = names.join(", ");
            let names = wrap_words(names.split(' '), 84).replace('\n', &format!("\n{:12}", ""));
            format!("{text}\n  also in   {names}\n")
        }
    });
    explanations.collect()
}

/// Lists the built-in scenarios that use the option `name`. Returns an empty string if no scenario
/// or more than two use it.
fn example_scenarios(registry: &Registry, reference: &Reference, name: &str) -> String {
    let fields = reference.option_paths(name);
    let fields = fields.iter().filter_map(|path| path.rsplit('.').nth(1));
    let usages: Vec<String> = fields.map(|field| format!("{field}: {name}")).collect();
    let uses_option = |text: &str| usages.iter().any(|usages| text.contains(usages.as_str()));
    let files = registry.library().iter().filter(|file| uses_option(file.text));
    let names: Vec<&str> = files.filter_map(LibraryFile::scenario_name).collect();
    match names.as_slice() {
        [name_a] => format!("  see       the scenario {name_a}\n"),
        [name_a, name_b] => format!("  see       the scenarios {name_a} and {name_b}\n"),
        // A common option needs no example.
        _ => String::new(),
    }
}

/// Explains the properties with this name or label. A label of regular consensus (`C1`) or of the
/// single-writer register (`ONAR1`) falls back to the label of the stronger abstraction (`UC1`,
/// `NNAR1`).
fn explain_properties(registry: &Registry, name: &str) -> Option<String> {
    let uppercase_name = name.to_uppercase();
    let label_aliases = [("ONAR", "NNAR"), ("C", "UC")];
    let stronger_label = label_aliases.iter().find_map(|(weak, strong)| {
        let number = uppercase_name.strip_prefix(weak)?;
        number.parse::<u8>().ok().map(|number| format!("{strong}{number}"))
    });
    explain_properties_by_label(registry, name)
        .or_else(|| explain_properties_by_label(registry, &stronger_label?))
}

fn explain_properties_by_label(registry: &Registry, name: &str) -> Option<String> {
    let text: Vec<String> = property_listings(registry)
        .iter()
        .filter(|property| {
            let matches_label = |number: &&str| number.eq_ignore_ascii_case(name);
            property.info.name == name || property.labels.iter().any(matches_label)
        })
        .map(|property| {
            let info = &property.info;
            let word = property.operator();
            let (kind, within) = match info.kind {
                PropertyKind::Safety => ("safety", ""),
                PropertyKind::Liveness => ("liveness", " within 1s"),
            };
            let numbers = match property.labels.as_slice() {
                [] => String::new(),
                numbers => format!(" ({})", numbers.join(", ")),
            };
            format!(
                "{}{numbers}, {kind}\n  {}\n  assertion   \"{word} {}{within}\"\n  checked on  \
                 {}\n",
                info.name,
                info.description,
                info.name,
                property.protocols.join(", ")
            )
        })
        .collect();
    (!text.is_empty()).then(|| text.join("\n"))
}

/// Explains a mark and lists the protocols that record it.
fn explain_mark(registry: &Registry, name: &str) -> Option<String> {
    let protocol_marks = registry.entries().iter().flat_map(|entry| {
        let of = entry.info.name;
        entry.marks.iter().map(move |mark| (of, mark))
    });
    let common = marks::common().map(|mark| ("any protocol", mark));
    // Protocols can give different meanings to one name.
    let mut meanings: Vec<(&str, Vec<&str>)> = Vec::new();
    for (of, mark) in protocol_marks.chain(common).filter(|(_, mark)| mark.name == name) {
        match meanings.iter_mut().find(|(description, _)| *description == mark.description) {
            Some((_, protocols)) => protocols.push(of),
            None => meanings.push((mark.description, vec![of])),
        }
    }
    let lines = meanings
        .iter()
        .map(|(description, of)| format!("{name}, a mark of {}: {description}\n", of.join(", ")));
    let lines: String = lines.collect();
    (!lines.is_empty())
        .then(|| format!("{lines}  assertion   \"sometimes {name}\", or \"count({name}) <= 1\"\n"))
}

/// Explains each metric with this name.
fn explain_metric(registry: &Registry, name: &str) -> Option<String> {
    let metrics = registry.metrics().into_iter().filter(|info| info.name == name);
    let texts: Vec<String> = metrics.map(|info| describe_metric(&info)).collect();
    (!texts.is_empty()).then(|| texts.join("\n"))
}

fn describe_metric(info: &MetricInfo) -> String {
    let name = info.name;
    let query = info.description;
    let bound = match info.unit {
        MetricUnit::Number | MetricUnit::PerSecond => "100",
        MetricUnit::Fraction => "0.5",
        MetricUnit::Time => "100ms",
        MetricUnit::Size => "64KiB",
    };
    if info.kind == MetricKind::Gauge {
        return format!(
            "{name}, a gauge\n  {query}\n  assertion   \"max({name}) <= {bound}\", or with min or \
             mean\n"
        );
    }
    if info.kind == MetricKind::Distribution {
        return format!(
            "{name}, a distribution\n  {query}\n  assertion   \"p99({name}) <= {bound}\"\n  \
             statistics  min, mean, max, p1 .. p99, p999 (nearest-rank percentiles)\n"
        );
    }
    format!(
        "{name}, a metric\n  {query}\n  assertion   \"{name} <= {bound}\", or with another \
         comparison such as >=\n"
    )
}

/// Returns the causal history of an event, oldest first, followed by the report of any violation
/// that the event caused.
fn explain_event(
    out: Console,
    args: &ExplainArgs,
    run: &str,
    event: &str,
) -> Result<String, Error> {
    let event: u64 =
        event.parse().map_err(|_| Error::usage(format!("`{event}` is not an event number")))?;
    let (header, trace, _) = load_trace(out, &args.runs_dir, run)?;
    let history = causes::causal_chain(&trace, event);
    if history.is_empty() {
        return Err(missing_event(&trace, event));
    }
    let mut text = format!(
        "{}  seed {}  causal history of event {event}, oldest first, times in ms\n",
        header.name, header.seed
    );
    for trace_event in history {
        text.push_str(&format!(
            "{:>6} {}\n",
            trace_event.id,
            format_event(out, &trace, trace_event)
        ));
    }
    text.push_str(&violations_at_event(&args.runs_dir, run, event));
    Ok(text)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Looks up one of every `stride` names.
    fn check_explanations(stride: usize) {
        let registry = builtin::builtin_registry();
        let reference = Reference::new(registry);
        let entries = registry.entries();
        let (mut names, options): (BTreeSet<_>, BTreeSet<_>) =
            reference.descriptions().partition(|(name, _)| is_path(name));
        // A term of the language takes precedence over an option with the same name.
        let options = options.iter().filter(|(name, _)| name.starts_with(char::is_alphabetic));
        for (name, _) in options.step_by(stride) {
            assert!(look_up(registry, &reference, name, false).is_some(), "{name}");
        }
        let mut add = |name: &str, description| names.insert((name.to_owned(), description));
        for entry in entries {
            add(entry.info.name, entry.info.description);
        }
        for property in property_listings(registry) {
            for name in property.labels.iter().chain([&property.info.name]) {
                add(name, property.info.description);
            }
        }
        for metric in registry.metrics() {
            add(metric.name, metric.description);
        }
        for mark in entries.iter().flat_map(|it| it.marks).chain(marks::common()) {
            add(mark.name, mark.description);
        }
        assert!(names.len() > 1_000, "{}", names.len());
        let mut names = Vec::from_iter(names.into_iter().step_by(stride));
        // Explanations wrap their lines.
        let words = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
        names.retain(|(name, description)| {
            let text = look_up(registry, &reference, name, false).unwrap_or_default();
            description.is_empty() || !words(&text).contains(&words(description))
        });
        assert!(names.is_empty(), "{names:#?}");
        for code in Code::ALL {
            assert!(matches!(explain_error_code(&code.to_string()), Some(Ok(_))), "{code}");
        }
    }

    #[test]
    fn the_main_settings_of_a_protocol_exist_and_fit_on_a_screen() {
        let registry = builtin::builtin_registry();
        let reference = Reference::new(registry);
        for entry in registry.entries() {
            let all = reference.argument_names(&format!("scenario.protocol.{}", entry.info.name));
            assert!(entry.info.main_settings.iter().all(|it| all.contains(it)), "{all:?}");
            let text = describe_protocol(entry, &reference, false);
            assert!(text.lines().count() <= 50, "{text}");
        }
    }

    #[test]
    fn some_names_have_an_explanation() {
        check_explanations(10);
    }

    #[test]
    #[ignore = "slow: looks up thousands of names"]
    fn every_name_has_an_explanation() {
        check_explanations(1);
    }
}
