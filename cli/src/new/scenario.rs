//! `stormglass new scenario`: a commented scenario that passes, or a copy of one from the library.
//!
//! What a template asks for and expects follows from the port of its protocol. To know what a run of it shows, it is run.

use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write};
use std::path::Path;

use scenarios::format::{
    Beginning, Entry, FieldDoc, Messages, Need, Overrides, Sources, Trace, read, similar,
};
use scenarios::library::LibraryFile;
use scenarios::registry::Registry;
use scenarios::run::{Finding, Options, Status, run};
use sim_core::kernel::property::{Kind, Quiescence};
use sim_core::sim::Ended;

use crate::exit::Exit;
use crate::fields::Reference;
use crate::out::Out;

/// Writes `NAME.ron` with a scenario for `protocol`.
pub fn template(out: Out, registry: &Registry, name: &str, protocol: &str) -> Exit {
    let names = || registry.entries().iter().map(|entry| entry.about().name);
    let mut entries = registry.entries().iter();
    let Some(entry) = entries.find(|entry| entry.about().name == protocol) else {
        let near = similar(protocol, names())
            .map(|near| format!(" (did you mean `{near}`?)"))
            .unwrap_or_default();
        out.complain(format_args!("error: no protocol is called `{protocol}`{near}; `stormglass list protocols` prints all"));
        return Exit::Usage;
    };
    let Some(name) = fit(out, name) else {
        return Exit::Usage;
    };
    let text = text(registry, *entry, name);
    let exit = put(out, &format!("{name}.ron"), &text);
    if exit == Exit::Held {
        out.answer(format_args!(
            "wrote  {name}.ron   ({} lines, commented)\ntry    stormglass run {name}.ron\n\
             look   stormglass explain scenario   (all fields, with their defaults)\n",
            text.lines().count()
        ));
    }
    exit
}

/// Copies the scenario `from` of the library, with the graphs that it names.
pub fn copy(out: Out, registry: &Registry, name: Option<&str>, from: &str) -> Exit {
    let files = || registry.library().iter();
    let scenario =
        files().find_map(|file| Some((file, file.scenario()?)).filter(|_| file.is_called(from)));
    let Some((file, own)) = scenario else {
        let near = similar(from, files().filter_map(LibraryFile::scenario))
            .map(|near| format!(" (did you mean `{near}`?)"))
            .unwrap_or_default();
        out.complain(format_args!(
            "error: no scenario is called `{from}`{near}; `stormglass list scenarios` prints all"
        ));
        return Exit::Usage;
    };
    let Some(name) = fit(out, name.unwrap_or(own)) else {
        return Exit::Usage;
    };
    let named = |name: &str| format!("name: \"{name}\"");
    let mut copies = vec![(
        format!("{name}.ron"),
        file.text.replacen(&named(own), &named(name), 1),
    )];
    for graph in files().filter(|one| one.scenario().is_none() && one.folder() == file.folder()) {
        let name = graph.path.rsplit('/').next().unwrap_or_default();
        // Another copy may have brought it here.
        let is_here =
            || fs::read_to_string(name).is_ok_and(|text| text.lines().eq(graph.text.lines()));
        if file.text.contains(&format!("\"{name}\"")) && !is_here() {
            copies.push((name.to_owned(), graph.text.to_owned()));
        }
    }
    if let Some((path, _)) = copies.iter().find(|(path, _)| Path::new(path).exists()) {
        return taken(out, path);
    }
    for (path, text) in &copies {
        match put(out, path, text) {
            Exit::Held => out.answer(format_args!("wrote  {path}\n")),
            exit => return exit,
        }
    }
    out.answer(format_args!("try    stormglass run {name}.ron\n"));
    Exit::Held
}

/// The name without `.ron`, if a file and a scenario can be called so.
fn fit(out: Out, name: &str) -> Option<&str> {
    let fit = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.chars().all(fit) {
        if !scenarios::folder::is_portable_file_name(name) {
            out.complain(format_args!(
                "error: Windows does not allow `{name}` as a file name; choose another"
            ));
            return None;
        }
        return Some(name.strip_suffix(".ron").unwrap_or(name));
    }
    out.complain(format_args!(
        "error: `{name}` cannot be the name of a scenario: use letters, digits, `-`, `_` and `.`, with a letter or a \
         digit first"
    ));
    None
}

/// Says that a file is not written, as there is one.
fn taken(out: Out, path: &str) -> Exit {
    out.complain(format_args!(
        "error: {path} is there already; nothing was changed"
    ));
    Exit::Usage
}

/// Writes a new file.
fn put(out: Out, path: &str, text: &str) -> Exit {
    let file = OpenOptions::new().write(true).create_new(true).open(path);
    match file.and_then(|mut to| to.write_all(text.as_bytes())) {
        Ok(()) => Exit::Held,
        Err(error) if error.kind() == ErrorKind::AlreadyExists => taken(out, path),
        Err(error) => {
            out.complain(format_args!("error: {path}: {error}"));
            Exit::Io
        }
    }
}

/// The workloads that are tried, until one shows all that the protocol promises: when, and at which nodes.
const WORKLOADS: [(&str, &str); 5] = [
    ("at: \"1ms\"", "0"),
    ("at: \"1ms\"", "1"),
    // Where the first nodes are servers, the last one is a client.
    ("at: \"1ms\"", "4"),
    ("every: \"2ms\", count: 3", "[0, 1]"),
    ("every: \"2ms\", count: 3", "1"),
];

/// A scenario for a protocol: of those that are tried, the one that shows most.
fn text(registry: &Registry, entry: &dyn Entry, name: &str) -> String {
    let reference = Reference::new(registry);
    let mut best: Option<(usize, String)> = None;
    for (when, node) in WORKLOADS {
        let mut template = Template {
            name,
            entry,
            protocol: match entry.beginning().parameters {
                "" => built(&reference, "scenario.protocol", entry.about().name),
                parameters => format!("{}({parameters})", entry.about().name),
            },
            jobs: jobs(&reference, entry, when, node),
            endless: false,
            findings: Vec::new(),
        };
        let mut tried = template.tried(registry, NO_CRASH);
        if matches!(tried, Some((Ended::Time, _))) {
            template.endless = true;
            tried = template.tried(registry, NO_CRASH);
        }
        template.findings = tried.map_or(Vec::new(), |(_, findings)| findings);
        let held = template
            .findings
            .iter()
            .filter(|one| one.status == Status::Held && is_of_protocol(one))
            .count();
        if best.as_ref().is_none_or(|(most, _)| held > *most) {
            template.must_rest(registry);
            best = Some((held, template.text()));
        }
    }
    best.map_or_else(String::new, |(_, text)| text)
}

/// Is it about what the protocol is for, and not about what every run has?
fn is_of_protocol(finding: &Finding) -> bool {
    finding.kind != "metric" && finding.subject != "quiescent"
}

/// What clients ask for: every operation of the port once, or some more often.
fn jobs(reference: &Reference, entry: &dyn Entry, when: &str, node: &str) -> Vec<String> {
    let path = format!("scenario.protocol.{}.do", entry.about().name);
    let operations = reference.get(&path).map_or(&[][..], |doc| &doc.options);
    let job = |(place, operation): (usize, &String)| {
        let when = when.replace("1ms", &format!("{}ms", 1 + 500 * place));
        format!(
            "({when}, node: {node}, do: {})",
            built(reference, &path, operation)
        )
    };
    operations.iter().enumerate().map(job).collect()
}

/// An option with what has to be written in it: `Multicast("hello")`.
fn built(reference: &Reference, path: &str, option: &str) -> String {
    let inside = format!("{path}.{option}");
    let needed = reference.below(&inside).filter(|doc| doc.default.is_none());
    let arguments: Vec<String> = needed
        .map(|doc| match doc.positional {
            true => value(reference, doc),
            false => format!(
                "{}: {}",
                doc.path.rsplit('.').next().unwrap_or_default(),
                value(reference, doc)
            ),
        })
        .collect();
    match arguments.is_empty() {
        true => option.to_owned(),
        false => format!("{option}({})", arguments.join(", ")),
    }
}

/// Something that can be written for a field.
fn value(reference: &Reference, doc: &FieldDoc) -> String {
    match (doc.kind.as_str(), doc.options.first()) {
        ("text", _) => "\"hello\"".to_owned(),
        ("time", _) => "\"100ms\"".to_owned(),
        ("true or false", _) => "true".to_owned(),
        ("one of", Some(option)) => built(reference, &doc.path, option),
        _ => "1".to_owned(),
    }
}

/// A scenario that is about to be written.
struct Template<'a> {
    name: &'a str,
    entry: &'a dyn Entry,
    protocol: String,
    jobs: Vec<String>,
    /// It never falls quiet.
    endless: bool,
    /// What came of its expectations when it was tried.
    findings: Vec<Finding>,
}

impl Template<'_> {
    /// What the protocol promises, in sentences, and how many messages that may take if that is known.
    fn expectations(&self) -> Vec<String> {
        let properties = self.entry.properties().into_iter();
        // These links are built, and after trouble they wait longer before they send again.
        let within = match (self.entry.needs(), self.entry.beginning()) {
            (Need::Logged | Need::Fifo | Need::Authenticated, Beginning::PLAIN) => {
                Beginning::PATIENT.within
            }
            (_, beginning) => beginning.within,
        };
        let promised = properties.filter(|about| self.entry.promises(about.name));
        let sentence = |about: sim_core::kernel::property::About| match about.kind {
            Kind::Safety => format!("always {}", about.name),
            // Whoever watches others takes its time to be sure.
            Kind::Liveness if self.jobs.is_empty() => {
                format!("eventually {} within 10s", about.name)
            }
            Kind::Liveness => format!("eventually {} within {within}", about.name),
        };
        // Of other protocols nobody knows how many messages more operations take.
        let is_bounded = matches!(self.entry.about().messages, Messages::Exactly(_));
        let bound = is_bounded.then(|| "messages <= n*n".to_owned());
        promised.map(sentence).chain(bound).collect()
    }

    /// Who sends again until it is answered never rests once a node has crashed for good: then that is not expected.
    fn must_rest(&mut self, registry: &Registry) {
        let rests = |one: &&mut Finding| one.subject == Quiescence::ABOUT.name;
        let crashed = self.tried(registry, ONE_CRASH);
        let mut crashed = crashed.map_or(Vec::new(), |(_, findings)| findings);
        let after_crash = crashed.iter_mut().find(rests).map(|one| one.status);
        if let (Some(status), Some(finding)) = (after_crash, self.findings.iter_mut().find(rests)) {
            finding.status = status;
        }
    }

    /// Why the run ended with these faults, and what came of the expectations.
    fn tried(&self, registry: &Registry, faults: &str) -> Option<(Ended, Vec<Finding>)> {
        let mut sources = Sources::new();
        let file = sources.add(self.name, self.text().replace(NO_CRASH, faults));
        let reading = read(&sources, file, &Overrides::default(), registry.entries());
        let mut scenario = reading.scenario.filter(|_| reading.problems.is_empty())?;
        scenario.trace = Trace::Off;
        let run = run(&scenario, Options::default());
        Some((run.ended, run.findings))
    }

    /// The file. What the run does not show is a comment; what says nothing of the protocol is left out then.
    fn text(&self) -> String {
        let mut expect = String::new();
        for sentence in self.expectations() {
            let found = self.findings.iter().find(|one| one.sentence == sentence);
            match found.filter(|one| one.status != Status::Held) {
                None => expect.push_str(&format!("        \"{sentence}\",\n")),
                Some(_) if sentence.contains("quiescent") || sentence.starts_with("messages") => (),
                Some(found) => {
                    expect.push_str(&format!("        // \"{sentence}\",   // {}\n", found.said))
                }
            }
        }
        let field = |field: &str, comment: &str| format!("    {field:<44} // {comment}\n");
        let mut text = TEMPLATE.replace("NAME", self.name);
        text.push_str(&field(
            &format!("protocol: {},", self.protocol),
            "`stormglass list protocols -v` shows the parameters",
        ));
        if self.entry.needs() == Need::Reliable {
            let comment = "nothing is lost, nothing arrives twice, no acknowledgements";
            text.push_str(&field("links: Assumed(Reliable),", comment));
        }
        match self.jobs.as_slice() {
            [] => text.push_str(CRASH),
            [job] => text.push_str(&format!("    workload: [{job}],\n{NO_CRASH}")),
            jobs => text.push_str(&format!(
                "    workload: [\n        {},\n    ],\n{NO_CRASH}",
                jobs.join(",\n        ")
            )),
        }
        text.push_str(&format!("    expect: [\n{expect}    ],\n"));
        if self.endless {
            text.push_str(&field(
                "stop: (at: \"15s\", when: Never),",
                "it never falls quiet",
            ));
        }
        text.push_str(")\n");
        text
    }
}

const TEMPLATE: &str = r#"// What is the question? Write it here: whoever runs this file reads it first.
Scenario(
    name: "NAME",
    about: "One sentence about what this run shows.",
    seed: 1,                                     // the same seed gives the same run, everywhere
    params: { "n": 5 },                          // change one with  -p n=7
    nodes: "n",                                  // text in the place of a number is an expression
    network: (latency: Uniform("1ms", "5ms")),   // also: loss: 0.1, duplicate: 0.01
"#;

const NO_CRASH: &str = "    faults: [
        // Crash(node: 0, when: AfterSends(2)),  // dies in the middle of its send loop
    ],
";

/// While messages are on their way to it.
const ONE_CRASH: &str = "    faults: [Crash(node: 4, at: \"2ms\")],
";

/// For whom nobody asks anything, such as a failure detector.
const CRASH: &str = "    faults: [Crash(node: 1, at: \"2s\")],
";

#[cfg(all(test, feature = "shipped"))]
mod tests {
    use super::*;
    use scenarios::run::Verdict;

    /// A template that fails, or that expects nothing of its protocol, is no beginning.
    #[test]
    fn there_is_a_template_for_every_protocol_and_it_passes() {
        let registry = shipped::shipped();
        let mut wrong = Vec::new();
        for entry in registry.entries() {
            let text = text(registry, *entry, "mine");
            let mut sources = Sources::new();
            let file = sources.add("mine.ron", text.as_str());
            let reading = read(&sources, file, &Overrides::default(), registry.entries());
            let run = reading
                .scenario
                .map(|scenario| run(&scenario, Options::default()));
            let is_fine = |run: &scenarios::run::Run| {
                run.verdict == Verdict::Pass && run.findings.iter().any(is_of_protocol)
            };
            if !run.as_ref().is_some_and(is_fine) || !reading.problems.is_empty() {
                wrong.push(format!(
                    "{text}{:?}\n{:?}",
                    reading.problems,
                    run.map(|run| run.findings)
                ));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}
