//! `stormglass explain`: whatever a scenario or a screen names.

use std::path::{Path, PathBuf};

use clap::Args;
use scenarios::bundle::is_bundle;
use scenarios::folder;
use scenarios::format::{Code, Samples, Unit, similar};
use scenarios::library::LibraryFile;
use scenarios::marks;
use scenarios::registry::Registry;
use sim_core::kernel::property::Kind;
use sim_core::trace::causes;

use crate::exit::Exit;
use crate::fields::Reference;
use crate::list;
use crate::out::{Out, wrapped};
use crate::saved::{self, ShowArgs};
use crate::trace::{coloured, not_there, whole};

/// `stormglass explain`
#[derive(Clone, Debug, Args)]
pub struct ExplainArgs {
    /// A run (`latest`, a folder, a bundle) or an event of it (`latest#19`), a field (`scenario.network.loss`), a code (`S110`), a protocol, a
    /// property, a metric
    pub what: String,
    /// Where run folders are
    #[arg(short, long, value_name = "DIR", default_value = "runs")]
    pub out: PathBuf,
}

/// Explains whatever `args.what` names.
pub fn explain(out: Out, registry: &Registry, args: &ExplainArgs) -> Exit {
    let what = args.what.as_str();
    let explained = if let Some((run, event)) = what.rsplit_once('#') {
        event_of(out, args, run, event)
    } else if what == "latest"
        || is_bundle(Path::new(what))
        || Path::new(what).join(folder::REPORT).exists()
    {
        saved::report(out, &run_of(args, what))
    } else if let Some(code) = code(what) {
        code.map_err(|error| (error, Exit::Usage))
    } else {
        named(registry, what).map_err(|error| (error, Exit::Usage))
    };
    match explained {
        Ok(text) => {
            out.answer(text);
            Exit::Held
        }
        Err((error, exit)) => {
            out.complain(format_args!("error: {error}"));
            exit
        }
    }
}

fn run_of(args: &ExplainArgs, run: &str) -> ShowArgs {
    ShowArgs {
        run: run.to_owned(),
        out: args.out.clone(),
    }
}

/// An error code; none if `what` does not look like one.
fn code(what: &str) -> Option<Result<String, String>> {
    let number = what.strip_prefix(['S', 's', 'W', 'w'])?;
    if number.is_empty() || !number.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let Ok(code) = what.parse::<Code>() else {
        let known = Code::ALL.map(|code| code.to_string()).join(", ");
        return Some(Err(format!("there is no code {what}; codes: {known}")));
    };
    let about = code.explanation();
    let example = |text: &str| {
        text.lines()
            .map(|line| format!("    {line}\n"))
            .collect::<String>()
    };
    Some(Ok(format!(
        "{code}: {}\n\n{}\n\nwrong\n{}right\n{}",
        about.title,
        wrapped(about.text.split_whitespace(), 100),
        example(about.wrong),
        example(about.right)
    )))
}

/// The words of sentences in `expect`, and others that screens use.
const WORDS: [(&str, &str); 15] = [
    (
        "Marked",
        "`Crash(node: Marked(\"leader_elected\"), at: \"1s\")`: whoever has left this mark last when the fault strikes. \
         `stormglass list marks` names all.",
    ),
    ("First", "`node: First(3)`: the nodes 0, 1 and 2."),
    (
        "Random",
        "`node: Random(count: 2)`: two nodes, which the seed decides; `Random(fraction: 0.1)`: a tenth of all.",
    ),
    (
        "always",
        "`always no_duplication`: the property is never violated, as long as the run goes on.",
    ),
    (
        "eventually",
        "`eventually agreement within 1s`: whatever is owed is done in time. See `within`.",
    ),
    (
        "undecided",
        "What became of a sentence if the run ended before anybody could tell: something was still owed, or what the sentence is about \
         never happened. A later end (`stop: (at: ..)`) or a workload that brings it about decides it. `check` shows the first run that \
         was undecided, and the command that repeats it.",
    ),
    (
        "chaos",
        "`stormglass check FILE --chaos`: each run has other trouble, drawn from its number: crashes, restarts, partitions, pauses, \
         delays, latecomers (a few single messages), losses, clocks, disks, traitors. Never more nodes are faulty than the protocol bears. \
         `--run 7` does run 7 again. In a file, `faults: [Chaos()]` asks for the same.",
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
        "`for nodes [0, 2..=5]: always strong_accuracy` asks a property of these nodes only, and `for 90% of nodes: ..` of so many, \
         whichever they are.",
    ),
    (
        "sometimes",
        "`sometimes relay_saved_a_node`: the mark is left, or the property has something to judge; else the run shows nothing of it \
         and is inconclusive.",
    ),
    (
        "where",
        "`messages <= 20 where n == 5`: the sentence is asked only if this is true of the parameters.",
    ),
    (
        "after",
        "`success_ratio after 20s >= 0.9`: the metric of what happened from then on. Of what describes a state, as `residue` does, \
         its value at the end.",
    ),
    (
        "before",
        "`messages before 5s <= 100`: the metric of what happened until then.",
    ),
    (
        "between",
        "`messages between 5s and 10s <= 100`: the metric of what happened in that time.",
    ),
    (
        "recovery",
        "`recovery(success_ratio >= 0.9) <= 3s`: within so long after the last trouble the metric is good again, and stays so. It is \
         evaluated over windows of one tenth of that time. A window in which calls are pending and none completes is not recovered.",
    ),
];

/// More fields of one name than this are not explained all together.
const FIELDS_MAX: usize = 3;

/// A field, a protocol, a property or a metric.
fn named(registry: &Registry, what: &str) -> Result<String, String> {
    let reference = Reference::new(registry);
    let full = format!("scenario.{what}");
    let is_path = what == "scenario" || what.starts_with("scenario.");
    let field = reference.explained(if is_path { what } else { &full });
    let found: Vec<String> = [
        registry
            .entries()
            .iter()
            .find(|entry| entry.about().name == what)
            .map(|entry| list::protocol(*entry, &reference)),
        properties(registry, what),
        metric(registry, what),
        mark(registry, what),
        word(what),
        field,
    ]
    .into_iter()
    .flatten()
    .collect();
    if !found.is_empty() {
        let mut told = found.join("\n");
        if what.ends_with("expect") {
            let grammar = Code::S132.explanation().text;
            told.push_str(&format!("\n{}\n", wrapped(grammar.split_whitespace(), 100)));
        }
        return Ok(told);
    }
    // So is what can be chosen for a field: `Crash`, `LogNormal`.
    let options = options(&reference, what);
    if !options.is_empty() {
        return Ok(options.join("\n") + &seen_in(registry, &reference, what));
    }
    // `loss` is enough, if not too many fields are called so.
    let called = |path: &&str| path.rsplit('.').next() == Some(what);
    let fields: Vec<String> = reference
        .paths()
        .filter(called)
        .filter(|path| reference.is_first(path))
        .filter_map(|path| reference.explained(path))
        .collect();
    if (1..=FIELDS_MAX).contains(&fields.len()) {
        return Ok(fields.join("\n"));
    }
    if is_path {
        let near = similar(what, reference.paths())
            .map(|near| format!(" (did you mean `{near}`?)"))
            .unwrap_or_default();
        return Err(format!(
            "a scenario has no field `{what}`{near}; `stormglass explain scenario` shows all"
        ));
    }
    let promises = list::promises(registry);
    let names = registry
        .entries()
        .iter()
        .map(|entry| entry.about().name)
        .chain(promises.iter().map(|promise| promise.about.name))
        .chain(registry.metrics().into_iter().map(|about| about.name))
        .chain(reference.paths());
    let near = similar(what, names)
        .map(|near| format!(" (did you mean `{near}`?)"))
        .unwrap_or_default();
    Err(format!(
        "there is nothing called `{what}`{near}\n  a field      scenario.network.loss\n  a code       S110\n  \
         a protocol   EagerMulticast\n  a property   agreement, RB4\n  a metric     messages\n  \
         a run        latest\n  an event     latest#19"
    ))
}

/// What may be chosen under this name, wherever that is; what is the same for several protocols is told once.
fn options(reference: &Reference, name: &str) -> Vec<String> {
    let mut told: Vec<(String, String, Vec<String>)> = Vec::new();
    for path in reference.offered(name) {
        let Some(text) = reference.explained(&path) else {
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
                let names = wrapped(names.split(' '), 84).replace('\n', &format!("\n{:16}", ""));
                format!("{text}\n  the same for  {names}\n")
            }
        }
    });
    told.collect()
}

/// The scenarios of the library that choose this, if it is something that only a few do.
fn seen_in(registry: &Registry, reference: &Reference, name: &str) -> String {
    let fields = reference.offered(name);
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
        [one] => format!("  see           the scenario {one}\n"),
        [one, other] => format!("  see           the scenarios {one} and {other}\n"),
        // What more choose is nothing special.
        _ => String::new(),
    }
}

/// The properties of a name or a number. Books count the weaker consensus and register apart, whose numbers lead to the stronger.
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
    of_number(registry, name).or_else(|| of_number(registry, &stronger?))
}

fn of_number(registry: &Registry, name: &str) -> Option<String> {
    let told: Vec<String> = list::promises(registry)
        .iter()
        .filter(|promise| {
            let numbered = |number: &&str| number.eq_ignore_ascii_case(name);
            promise.about.name == name || promise.numbers.iter().any(numbered)
        })
        .map(|promise| {
            let (about, word) = (&promise.about, promise.word());
            let (kind, within) = match about.kind {
                Kind::Safety => ("safety", ""),
                Kind::Liveness => ("liveness", " within 1s"),
            };
            let numbers = match promise.numbers.as_slice() {
                [] => String::new(),
                numbers => format!(" ({})", numbers.join(", ")),
            };
            format!(
                "{}{numbers}, {kind}\n  {}\n  ask for it with   \"{word} {}{within}\"\n  of                {}\n",
                about.name,
                about.meaning,
                about.name,
                promise.of.join(", ")
            )
        })
        .collect();
    (!told.is_empty()).then(|| told.join("\n"))
}

/// A word that is no name in a scenario.
fn word(what: &str) -> Option<String> {
    let (name, text) = WORDS.iter().find(|(name, _)| *name == what)?;
    let text = wrapped(text.split_whitespace(), 96).replace('\n', "\n  ");
    let of = match *name {
        "undecided" => "a word of reports",
        "chaos" => "a flag of `check`",
        "Marked" | "First" | "Random" => "a set of nodes",
        _ => "a word of `expect`",
    };
    Some(format!("{name}, {of}\n  {text}\n"))
}

/// A mark and who leaves it.
fn mark(registry: &Registry, name: &str) -> Option<String> {
    let of_protocols = registry.entries().iter().flat_map(|entry| {
        let of = entry.about().name;
        entry.marks().iter().map(move |mark| (of, mark))
    });
    let common = marks::COMMON.iter().map(|mark| ("any protocol", mark));
    let called: Vec<_> = of_protocols
        .chain(common)
        .filter(|(_, mark)| mark.name == name)
        .collect();
    let what = called.first()?.1.what;
    let of: Vec<&str> = called.iter().map(|(of, _)| *of).collect();
    let of = of.join(", ");
    Some(format!(
        "{name}, a mark of {of}: {what}\n  ask for it with   \"sometimes {name}\"\n"
    ))
}

/// A metric.
fn metric(registry: &Registry, name: &str) -> Option<String> {
    let about = registry
        .metrics()
        .into_iter()
        .find(|about| about.name == name)?;
    let (name, what) = (about.name, about.what);
    if about.samples == Samples::Level {
        let bound = match about.unit {
            Unit::Size => "64KiB",
            _ => "100",
        };
        return Some(format!(
            "{name}, a number that rises and falls\n  {what}\n  ask for it with   \"max({name}) <= {bound}\", or with min or mean\n"
        ));
    }
    if about.samples == Samples::Many {
        return Some(format!(
            "{name}, a metric of many samples\n  {what}\n  ask for it with   \"p99({name}) <= 100ms\"\n  \
             or with           min, mean, max, p1 .. p99, p999: percentiles by nearest rank\n"
        ));
    }
    Some(format!(
        "{name}, a metric\n  {what}\n  ask for it with   \"{name} <= 100\"\n"
    ))
}

/// The causal story of one event, oldest first, and what the report says of a violation that it made.
fn event_of(
    out: Out,
    args: &ExplainArgs,
    run: &str,
    event: &str,
) -> Result<String, (String, Exit)> {
    let usage = |error| (error, Exit::Usage);
    let event: u64 = event
        .parse()
        .map_err(|_| usage(format!("`{event}` is not the number of an event")))?;
    let (header, trace, _) = whole(out, &args.out, run)?;
    let past = causes::of(&trace, event);
    if past.is_empty() {
        return Err(usage(not_there(&trace, event)));
    }
    let mut told = format!(
        "{}  seed {}  why event {event} happened, oldest first, times in ms\n",
        header.name, header.seed
    );
    for record in past {
        told.push_str(&format!(
            "{:>6} {}\n",
            record.id,
            coloured(out, &trace, record)
        ));
    }
    told.push_str(&saved::about_event(&run_of(args, run), event));
    Ok(told)
}
