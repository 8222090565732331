//! `stormglass new scenario`: generates a commented scenario that passes, or copies a built-in one.
//!
//! The workload and assertions are derived from the protocol's port. The generator runs several
//! candidate scenarios and keeps the one that exercises the most assertions.

use std::cmp::Reverse;
use std::fs;
use std::path::Path;

use engine::sim::StopReason;
use format::{FieldDoc, Overrides, Sources, TraceLevel, closest_match, read};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::shell::program_name;
use kernel::property::{PropertyKind, Quiescence};
use kernel::protocol_spec::Template;
use kernel::time::SimDuration;
use registry::{LibraryFile, LinkGuarantee, Registry, RegistryEntry};
use run::storage::{OutputPath, Unfinished};
use run::{AssertionResult, AssertionStatus, Run, RunOptions, Verdict, evaluate};

use crate::output::reference::Reference;
use crate::output::write::{already_exists, creation_error};

/// Writes `NAME.ron` with a scenario for `protocol`.
pub fn create_from_template(
    out: Console,
    registry: &Registry,
    name: &str,
    protocol: &str,
) -> Result<Exit, Error> {
    let names = || registry.entries().iter().map(|entry| entry.info.name);
    let mut entries = registry.entries().iter();
    let Some(entry) = entries.find(|entry| entry.info.name == protocol) else {
        let suggestion = closest_match(protocol, names())
            .map(|suggestion| format!(" (did you mean `{suggestion}`?)"))
            .unwrap_or_default();
        let message =
            format!("unknown protocol `{protocol}`{suggestion}; see `stormglass list protocols`");
        return Err(Error::usage(message));
    };
    let name = validate_name(name)?;
    let entry = format::with_default_settings(entry);
    let text = generate_scenario(registry, &Reference::new(registry), &entry, name);
    create_file(&format!("{name}.ron"), &text)?.keep();
    let program = program_name();
    out.print(format_args!(
        "created  {name}.ron   ({} lines, commented)\nrun      {program} run {name}.ron\n\
             help     {program} explain scenario   (all fields and their defaults)\n",
        text.lines().count()
    ));
    Ok(Exit::Success)
}

/// Copies a built-in scenario and its data files.
pub fn copy_builtin(
    out: Console,
    registry: &Registry,
    name: Option<&str>,
    source_name: &str,
) -> Result<Exit, Error> {
    let files = || registry.library().iter();
    let scenario = files().find_map(|file| {
        if !file.matches_name(source_name) {
            return None;
        }
        Some((file, file.scenario_name()?))
    });
    let Some((file, original_name)) = scenario else {
        let suggestion = closest_match(source_name, files().filter_map(LibraryFile::scenario_name))
            .map(|suggestion| format!(" (did you mean `{suggestion}`?)"))
            .unwrap_or_default();
        let message = format!(
            "unknown scenario `{source_name}`{suggestion}; see `stormglass list scenarios`"
        );
        return Err(Error::usage(message));
    };
    let name = validate_name(name.unwrap_or(original_name))?;
    let name_field = |name: &str| format!("name: \"{name}\"");
    let mut copies = vec![(
        format!("{name}.ron"),
        file.text.replacen(&name_field(original_name), &name_field(name), 1),
    )];
    for data_file in files().filter(|candidate| {
        candidate.scenario_name().is_none() && candidate.directory() == file.directory()
    }) {
        let name = data_file.path.rsplit('/').next().unwrap_or_default();
        // Skip a data file that already exists with the same content, for example from copying
        // another scenario.
        let exists =
            || fs::read_to_string(name).is_ok_and(|text| text.lines().eq(data_file.text.lines()));
        if file.text.contains(&format!("\"{name}\"")) && !exists() {
            copies.push((name.to_owned(), data_file.text.to_owned()));
        }
    }
    if let Some((path, _)) = copies.iter().find(|(path, _)| Path::new(path).exists()) {
        return Err(already_exists(path));
    }
    let created = copies.iter().map(|(path, text)| create_file(path, text));
    for (file, (path, _)) in created.collect::<Result<Vec<_>, _>>()?.into_iter().zip(&copies) {
        file.keep();
        out.print(format_args!("created  {path}\n"));
    }
    let program = program_name();
    out.print(format_args!("run      {program} run {name}.ron\n"));
    Ok(Exit::Success)
}

/// Returns `name` without the `.ron` extension. Fails unless `name` is valid both as a file name
/// and as a scenario name.
pub(super) fn validate_name(name: &str) -> Result<&str, Error> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.chars().all(is_allowed) {
        if !format::is_portable_file_name(name) {
            let message = format!("Windows does not allow `{name}` as a file name; choose another");
            return Err(Error::usage(message));
        }
        return Ok(name.strip_suffix(".ron").unwrap_or(name));
    }
    Err(Error::usage(format!(
        "`{name}` is not a valid scenario name: use letters, digits, `-`, `_` and `.`, starting \
         with a letter or a digit"
    )))
}

/// Writes a new file.
fn create_file(path: &str, text: &str) -> Result<Unfinished, Error> {
    OutputPath::named(path).write_new(text.as_bytes()).map_err(|error| creation_error(path, error))
}

/// Candidate workloads, as a schedule and its alternative node sets.
const WORKLOADS: [(&str, &[&str]); 3] = [
    ("at: \"1ms\"", &["0", "1"]),
    // If the first nodes are servers, the last node is a client.
    ("at: \"1ms\"", &["\"n-1\""]),
    ("every: \"2ms\", count: 3", &["[0, 1]", "[1, 2]"]),
];

/// Returns the candidate scenario that exercises the most assertions.
///
/// Among its node sets, it has the one that sends the most messages. Node 0 often has a role, such
/// as that of a server, whose own requests cost less than the textbook states.
fn generate_scenario(
    registry: &Registry,
    reference: &Reference,
    entry: &RegistryEntry,
    name: &str,
) -> String {
    let mut best: Option<(_, ScenarioSkeleton<'_>)> = None;
    let candidates = WORKLOADS.iter().enumerate().flat_map(|(rank, (schedule, node_sets))| {
        node_sets.iter().map(move |node| (Reverse(rank), schedule, node))
    });
    for (rank, schedule, node) in candidates {
        let mut template = ScenarioSkeleton {
            name,
            entry,
            protocol: match entry.info.template.parameters {
                "" => sample_option(reference, "scenario.protocol", entry.info.name),
                parameters => format!("{}({parameters})", entry.info.name),
            },
            workload: workload_entries(reference, entry, schedule, node),
            never_quiescent: false,
            results: Vec::new(),
        };
        let mut trial_run = template.trial_run(registry, NO_CRASH);
        if matches!(trial_run, Some(Run { stop_reason: StopReason::Time, .. })) {
            template.never_quiescent = true;
            trial_run = template.trial_run(registry, NO_CRASH);
        }
        let sends = trial_run.as_ref().map(|run| run.metrics.counters.sends);
        template.results = trial_run.map_or(Vec::new(), |run| run.assertions);
        let held_count = template
            .results
            .iter()
            .filter(|candidate| {
                candidate.status == AssertionStatus::Held && is_protocol_property(candidate)
            })
            .count();
        let score = (held_count, rank, sends);
        if best.as_ref().is_none_or(|(best_score, _)| score > *best_score) {
            best = Some((score, template));
        }
    }
    best.map_or_else(String::new, |(_, mut template)| {
        template.check_quiescence_after_crash(registry);
        template.render().replace(NO_CRASH, &template.suggest_fault(registry))
    })
}

/// Returns whether an assertion is specific to the protocol.
fn is_protocol_property(result: &AssertionResult) -> bool {
    result.subject != "quiescent"
}

/// Returns the workload of the protocol's template, or one entry for each operation of the port.
fn workload_entries(
    reference: &Reference,
    entry: &RegistryEntry,
    schedule: &str,
    node: &str,
) -> Vec<String> {
    let declared = entry.info.template.workload;
    if !declared.is_empty() {
        return declared.iter().map(ToString::to_string).collect();
    }
    let path = format!("scenario.protocol.{}.do", entry.info.name);
    let operations = reference.get(&path).map_or(&[][..], |doc| &doc.options);
    let workload_entry = |(index, operation): (usize, &String)| {
        let schedule = schedule.replace("1ms", &format!("{}ms", 1 + 500 * index));
        format!("({schedule}, node: {node}, do: {})", sample_option(reference, &path, operation))
    };
    operations.iter().enumerate().map(workload_entry).collect()
}

/// Returns an option with example arguments, such as `Multicast("hello")`.
fn sample_option(reference: &Reference, path: &str, option: &str) -> String {
    let option_path = format!("{path}.{option}");
    let required = reference.children(&option_path).filter(|doc| doc.default.is_none());
    let arguments: Vec<String> = required
        .map(|doc| {
            if doc.omits_name {
                sample_value(reference, doc)
            } else {
                format!(
                    "{}: {}",
                    doc.path.rsplit('.').next().unwrap_or_default(),
                    sample_value(reference, doc)
                )
            }
        })
        .collect();
    if arguments.is_empty() {
        option.to_owned()
    } else {
        format!("{option}({})", arguments.join(", "))
    }
}

/// Returns an example value for a field.
fn sample_value(reference: &Reference, doc: &FieldDoc) -> String {
    match (doc.kind.as_str(), doc.options.first()) {
        ("string", _) => "\"hello\"".to_owned(),
        ("duration", _) => "\"100ms\"".to_owned(),
        ("true or false", _) => "true".to_owned(),
        ("one of", Some(option)) => sample_option(reference, &doc.path, option),
        // A message to node 1 would often be one to the sender itself.
        _ => "2".to_owned(),
    }
}

/// A candidate scenario.
struct ScenarioSkeleton<'a> {
    name: &'a str,
    entry: &'a RegistryEntry,
    protocol: String,
    workload: Vec<String>,
    /// Whether the protocol never becomes quiescent.
    never_quiescent: bool,
    /// The results of the trial run.
    results: Vec<AssertionResult>,
}

impl ScenarioSkeleton<'_> {
    /// Returns assertions for the protocol's guarantees.
    fn assertions(&self) -> Vec<String> {
        let declared = self.entry.info.template.assertions;
        if !declared.is_empty() {
            return declared.iter().map(ToString::to_string).collect();
        }
        let properties = self.entry.properties.clone().into_iter();
        let has_retransmission = matches!(
            self.entry.required_links,
            LinkGuarantee::Reliable
                | LinkGuarantee::Logged
                | LinkGuarantee::Fifo
                | LinkGuarantee::Authenticated
        );
        let mut deadline = self.entry.info.template.deadline;
        // Failure detectors need several timeouts, and so do links under heavy loss.
        let waits_for_timeouts = has_retransmission || self.workload.is_empty();
        if waits_for_timeouts && deadline == Template::DEFAULT.deadline {
            deadline = Template::LONG_DEADLINE.deadline;
        }
        let guaranteed = properties.filter(|info| self.entry.guarantees(info.name));
        let assertion = |info: kernel::property::PropertyInfo| match info.kind {
            PropertyKind::Safety => format!("always {}", info.name),
            PropertyKind::Liveness => format!("eventually {} within {deadline}", info.name),
        };
        guaranteed.map(assertion).collect()
    }

    /// Decides whether to assert quiescence. A protocol that retransmits to a permanently crashed
    /// node never becomes quiescent.
    fn check_quiescence_after_crash(&mut self, registry: &Registry) {
        let is_quiescence =
            |candidate: &&mut AssertionResult| candidate.subject == Quiescence::INFO.name;
        for node in [2, 4] {
            let fault = format!("    faults: [Crash(node: {node}, at: \"2ms\")],\n");
            let mut results =
                self.trial_run(registry, &fault).map_or(Vec::new(), |it| it.assertions);
            let after_crash = results.iter_mut().find(is_quiescence);
            if let Some((new, old)) = after_crash.zip(self.results.iter_mut().find(is_quiescence)) {
                old.status = new.status;
            }
        }
    }

    /// Returns the `faults` field, with a comment that has the first suggestion whose fault fires and
    /// whose run passes or fails.
    fn suggest_fault(&self, registry: &Registry) -> String {
        let is_decisive = |(fault, _): &(&str, &str)| {
            self.trial_run(registry, &format!("    faults: [{fault}],\n")).is_some_and(|run| {
                matches!(run.verdict, Verdict::Pass | Verdict::Fail)
                    && !run.faults.iter().any(|it| it.is_vacuous())
            })
        };
        match SUGGESTED_FAULTS.into_iter().find(is_decisive) {
            Some((fault, effect)) => {
                format!(
                    "    faults: [\n        {:<40} // {effect}\n    ],\n",
                    format!("// {fault},")
                )
            }
            None => NO_CRASH.to_owned(),
        }
    }

    /// Runs the scenario with `faults`. Returns `None` if it is invalid.
    fn trial_run(&self, registry: &Registry, faults: &str) -> Option<Run> {
        let mut sources = Sources::new();
        let file = sources.add(self.name, self.render().replace(NO_CRASH, faults));
        let read_result = read(&sources, file, &Overrides::default(), registry.entries());
        if !read_result.diagnostics.is_empty() {
            return None;
        }
        let mut scenario = read_result.scenario?;
        scenario.trace = TraceLevel::Off;
        scenario.environment.stop.keep_running();
        Some(evaluate(&scenario, RunOptions::default()))
    }

    /// Renders the file. Assertions that the trial run did not exercise are commented out or
    /// omitted.
    fn render(&self) -> String {
        let mut expect = String::new();
        for assertion in self.assertions() {
            let result = self.results.iter().find(|candidate| candidate.text == assertion);
            match result.filter(|candidate| candidate.status != AssertionStatus::Held) {
                None => expect.push_str(&format!("        \"{assertion}\",\n")),
                Some(_) if assertion.contains("quiescent") => {}
                Some(result) => expect
                    .push_str(&format!("        // \"{assertion}\",   // {}\n", result.detail)),
            }
        }
        let field = |field: &str, comment: &str| format!("    {field:<44} // {comment}\n");
        let info = self.entry.info;
        let nodes = if info.shorthand.is_some() { "" } else { NODES };
        let mut text = TEMPLATE.replace("NODES", nodes).replace("NAME", self.name);
        text.extend(info.template.comment.iter().map(|line| format!("    // {line}\n")));
        if info.shorthand.is_some() {
            text.push_str(&field(
                &format!("{},", info.template.parameters),
                &format!("see `stormglass explain {}`", info.name),
            ));
        } else {
            text.push_str(&field(
                &format!("protocol: {},", self.protocol),
                "`stormglass list protocols -v` shows the parameters",
            ));
        }
        match self.workload.as_slice() {
            [] => text.push_str(CRASH),
            [workload_entry] => {
                text.push_str(&format!("    workload: [{workload_entry}],\n{NO_CRASH}"))
            }
            workload => text.push_str(&format!(
                "    workload: [\n        {},\n    ],\n{NO_CRASH}",
                workload.join(",\n        ")
            )),
        }
        text.push_str(&format!("    expect: [\n{expect}    ],\n"));
        if self.never_quiescent {
            // The properties of a failure detector must stay true after their deadlines.
            let mut end = SimDuration::from_secs(15);
            if let Ok(deadline) = self.entry.info.template.deadline.parse::<SimDuration>()
                && self.workload.is_empty()
            {
                end = end.max(deadline.saturating_add(SimDuration::from_secs(5)));
            }
            let stop = format!("stop: (at: \"{end}\"),");
            text.push_str(&field(&stop, "the protocol never becomes idle"));
        }
        text.push_str(")\n");
        text
    }
}

const TEMPLATE: &str = r#"// Describe the question that this scenario answers.
Scenario(
    name: "NAME",
    about: "A one-line summary of this scenario.",
    seed: 1,                                     // the same seed gives the same run on any machine
NODES    network: (latency: Uniform(min: "1ms", max: "5ms")),   // also: loss: 0.1
"#;

const NODES: &str = r#"    params: { "n": 5 },                          // override with -p n=7
    nodes: "n",                                  // a quoted number is an expression
"#;

const NO_CRASH: &str = "    faults: [],\n";

/// The faults that a template can suggest, each with its effect.
const SUGGESTED_FAULTS: [(&str, &str); 5] = [
    ("Crash(node: 0, when: AfterSends(2))", "crashes after its second send"),
    ("Crash(node: 0, at: \"2ms\")", "crashes, and does not restart"),
    ("Crash(node: 4, at: \"2ms\")", "crashes, and does not restart"),
    ("Crash(node: 2, at: \"2ms\")", "crashes, and does not restart"),
    ("Partition(groups: [[0, 1], [2, 3, 4]], at: \"1ms\", for: \"100ms\")", "heals after 100 ms"),
];

/// A crash for protocols without operations, such as failure detectors.
const CRASH: &str = "    faults: [Crash(node: 1, at: \"2s\")],
";

#[cfg(test)]
mod tests {
    use super::*;

    /// Every template must pass and must assert something about its protocol. With its suggested
    /// fault, it must pass or fail. Checks one of every `stride` protocols.
    fn check_templates(stride: usize) {
        let registry = builtin::builtin_registry();
        let reference = Reference::new(registry);
        let mut failures = Vec::new();
        for entry in registry.entries().iter().step_by(stride) {
            let text = generate_scenario(registry, &reference, entry, "mine");
            assert!(ron::from_str::<ron::Value>(&text).is_ok(), "not standard RON: {text}");
            let mut sources = Sources::new();
            let file = sources.add("mine.ron", text.as_str());
            let read_result = read(&sources, file, &Overrides::default(), registry.entries());
            let run =
                read_result.scenario.map(|scenario| evaluate(&scenario, RunOptions::default()));
            let passes = |run: &run::Run| {
                run.verdict == Verdict::Pass && run.assertions.iter().any(is_protocol_property)
            };
            let faulty = text.replace("// Crash(", "Crash(").replace("// Partition(", "Partition(");
            let file = sources.add("faulty.ron", faulty.as_str());
            let scenario = read(&sources, file, &Overrides::default(), registry.entries()).scenario;
            let is_decided = scenario.is_some_and(|scenario| {
                let run = evaluate(&scenario, RunOptions::default());
                !scenario.faults.is_empty() && matches!(run.verdict, Verdict::Pass | Verdict::Fail)
            });
            if !is_decided {
                failures.push(format!("the suggested fault decides nothing:\n{faulty}"));
            }
            if !run.as_ref().is_some_and(passes) || !read_result.diagnostics.is_empty() {
                failures.push(format!(
                    "{text}{:?}\n{:?}",
                    read_result.diagnostics,
                    run.map(|run| run.assertions)
                ));
            }
        }
        assert!(failures.is_empty(), "{}", failures.join("\n"));
    }

    #[test]
    fn generated_scenario_passes_for_some_protocols() {
        check_templates(8);
    }

    #[test]
    #[ignore = "slow: generates the template of every protocol"]
    fn generated_scenario_passes_for_every_protocol() {
        check_templates(1);
    }
}
