//! Reads the scenario in the editor, and describes it for the editor and the controls.

use std::ops::Range;

use format::editor::{Change, LanguageService, edit, source_of};
use format::{Diagnostic, Overrides, ReadResult, Scenario, Severity, SourceId, Sources, read};
use registry::RegistryEntry;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{Backend, Outcome};

/// The largest cluster that the page can draw without becoming unresponsive.
const NODES_MAX: u32 = 5_000;

const NEEDS_PERMIT: &str = "the page cannot choose a program or its settings; change `protocol` or `Upgrade` in \
    the file of `view --live`";

/// The contents of the editor.
#[derive(Clone, Deserialize)]
pub(crate) struct Document {
    /// The path to which data files are relative.
    pub path: String,
    pub text: String,
    pub variant: Option<String>,
}

impl Document {
    /// Returns a copy in which a top-level field has a new value, in both the base scenario and the
    /// selected variant.
    pub fn with(&self, field: &str, value: &str) -> Outcome<Document> {
        let set =
            |text: String, variant| edit(&text, variant, &[field], &Change::Set(value.to_owned()));
        let text = [None, self.variant.as_deref()].into_iter().try_fold(self.text.clone(), set);
        Ok(Document { text: text.ok_or("the scenario has a syntax error")?, ..self.clone() })
    }

    /// Returns a copy in which a top-level field of the selected variant has a new value.
    pub fn with_in_variant(&self, field: &str, value: &str) -> Outcome<Document> {
        let change = Change::Set(value.to_owned());
        let text = edit(&self.text, self.variant.as_deref(), &[field], &change);
        Ok(Document { text: text.ok_or("the scenario has a syntax error")?, ..self.clone() })
    }

    pub fn source_of(&self, path: &[&str]) -> Option<String> {
        source_of(&self.text, self.variant.as_deref(), path)
    }
}

impl Backend<'_> {
    pub(crate) fn sources(&self, document: &Document) -> (Sources, SourceId) {
        let mut sources = format::library_sources(self.registry);
        let files = self.opened.iter().flat_map(Scenario::data_files);
        sources.readable_files = Some(files.filter_map(|it| it.disk_path()).collect());
        sources
            .permitted_programs
            .extend(self.opened.iter().filter_map(Scenario::permitted_program));
        let file = sources.add_with_trust(&document.path, &document.text, self.trust);
        (sources, file)
    }

    pub(crate) fn read(&self, document: &Document) -> (Sources, SourceId, ReadResult) {
        let (mut sources, file) = self.sources(document);
        let overrides = Overrides {
            variant: document.variant.as_ref().map(|it| sources.add("variant", it)),
            ..Overrides::default()
        };
        let result = read(&sources, file, &overrides, self.registry.entries());
        (sources, file, result)
    }

    /// Returns the scenario if it is valid and may run.
    pub(crate) fn load(&self, document: &Document) -> Outcome<(Sources, Scenario)> {
        let (sources, _, result) = self.read(document);
        if !result.unloaded_files.is_empty() {
            return Err(NEEDS_PERMIT.to_owned());
        }
        let scenario = result.scenario.ok_or_else(|| first_error(&result.diagnostics))?;
        if scenario.protocol.forbidden_program().is_some() {
            return Err(NEEDS_PERMIT.to_owned());
        }
        if !scenario.protocol.nodes.is_reproducible() {
            return Err(format!("this program runs in real time; use `{} run`", self.command));
        }
        if scenario.nodes > NODES_MAX {
            return Err(format!(
                "the playground shows at most {NODES_MAX} nodes; use `{} run`",
                self.command
            ));
        }
        Ok((sources, scenario))
    }

    /// Returns a valid copy with another protocol, and with stronger links if it needs them.
    pub(crate) fn with_protocol(
        &self,
        document: &Document,
        scenario: &Scenario,
        protocol: &str,
    ) -> Outcome<Document> {
        let mut entries = self.registry.entries().iter();
        let entry = entries.find(|it| default_settings(it) == protocol);
        let mut changed = document.with_in_variant("protocol", protocol)?;
        if let Some(required) = entry.map(|it| it.required_links)
            && !scenario.links.guarantee().implies(required)
            && self.load(&changed).is_err()
        {
            let assumed =
                changed.with_in_variant("links", &format!("Assumed({})", required.name()))?;
            changed = if scenario.links.is_assumed() && self.load(&assumed).is_ok() {
                assumed
            } else {
                changed.with_in_variant("links", required.name())?
            };
        }
        self.load(&changed)?;
        Ok(changed)
    }

    pub(crate) fn validate(&self, document: &Document) -> Outcome {
        let (sources, file, result) = self.read(document);
        let is_forbidden = |it: &Scenario| it.protocol.forbidden_program().is_some();
        if let Some(error) = &self.file_error
            && (!result.unloaded_files.is_empty()
                || result.scenario.as_ref().is_some_and(is_forbidden))
        {
            return Err(error.clone());
        }
        let describe = |it: &Diagnostic| {
            let [from, to] = to_utf16(
                sources.text(file),
                if it.span.source == file { it.span.range() } else { 0..0 },
            );
            let help = if it.span.source == file { it.help.as_slice() } else { &[] };
            let edits = help.iter().flat_map(|(_, edits)| edits).map(|(range, insert)| {
                let [from, to] = to_utf16(sources.text(file), range.clone());
                json!({ "from": from, "to": to, "insert": insert })
            });
            json!({
                "from": from,
                "to": to,
                "edits": Value::from_iter(edits),
                "severity": if it.severity == Severity::Error { "error" } else { "warning" },
                "message": it.message(),
                "code_location": it.code_location,
            })
        };
        Ok(json!({
         "diagnostics": Value::from_iter(result.diagnostics.iter().map(describe)),
         "variants": Value::from_iter(result.variants.into_iter().map(|it| it.name)),
         "controls": result.scenario.map(|it| self.controls(document, &it)),
        }))
    }

    fn controls(&self, document: &Document, scenario: &Scenario) -> Value {
        let own = &scenario.protocol.entry;
        let program = scenario.protocol.hosting.program.as_ref();
        let is_alternative = |it: &&RegistryEntry| {
            it.operation_names().eq(own.operation_names())
                && own.properties.first().is_none_or(|first| it.property(first.name).is_some())
                && (program.is_none() || it.info.name != own.info.name)
        };
        let alternatives = self.registry.entries().iter().filter(is_alternative);
        let protocols = alternatives
            .map(|it| (default_settings(it), it.info.description))
            .filter(|(protocol, _)| self.with_protocol(document, scenario, protocol).is_ok());
        let params = scenario
            .params
            .iter()
            .map(|(name, _)| json!([name, document.source_of(&["params", name])]));
        json!({
         "interpreter": program.and_then(|it| it.interpreter.as_ref()),
         "seed": scenario.seed.to_string(),
         "params": Value::from_iter(params),
         "protocol": document.source_of(&["protocol"]),
         "protocols": Vec::from_iter(protocols),
            "are_links_assumed": scenario.links.is_assumed(),
         "operation": document.source_of(&["workload", "0", "do"]).or(own.operation_names().next().map(str::to_owned)),
        })
    }

    pub(crate) fn complete(&self, text: &str, cursor: usize) -> Value {
        let mut offsets =
            text.char_indices().flat_map(|(at, it)| std::iter::repeat_n(at, it.len_utf16()));
        let (word, suggestions) = LanguageService::new(self.registry)
            .complete(text, offsets.nth(cursor).unwrap_or(text.len()));
        let [from, to] = to_utf16(text, word);
        let options = suggestions.iter().map(|it| {
            json!({
                "label": it.name,
                "is_field": it.is_field,
                "detail": it.detail,
                "info": it.description,
            })
        });
        json!({ "from": from, "to": to, "options": Value::from_iter(options) })
    }
}

/// Returns the value of `protocol` that selects an entry.
fn default_settings(entry: &RegistryEntry) -> String {
    match entry.info.template.parameters {
        "" => entry.info.name.to_owned(),
        parameters => format!("{}({parameters})", entry.info.name),
    }
}

pub(crate) fn first_error(diagnostics: &[Diagnostic]) -> String {
    diagnostics
        .iter()
        .find(|it| it.severity == Severity::Error)
        .map(Diagnostic::message)
        .unwrap_or_default()
}

fn to_utf16(text: &str, bytes: Range<usize>) -> [usize; 2] {
    [bytes.start, bytes.end].map(|it| text.get(..it).unwrap_or(text).encode_utf16().count())
}
