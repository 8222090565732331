//! Writes a scenario file. Each type serializes itself, and this module arranges the top level.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use engine::sim::Interleaving;
use kernel::time::SimDuration;
use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

use crate::faults::chaos::ChaosSettings;
use crate::faults::{FaultSpec, NamedFault};
use crate::network::{NetworkSpec, Timing};
use crate::scenario::environment::Environment;
use crate::scenario::stop::StatedStop;
use crate::scenario::{Scenario, TraceLevel};
use crate::syntax::file::FileReference;
use crate::syntax::resolved::RonValue;
use crate::syntax::serialize::{OptionalFields, Quoted, WIDTH, to_line, to_lines, unless};
use crate::syntax::source_span::Sources;
use crate::syntax::tokens::{Token, Tokens};

/// A file that is bundled with a scenario: its path relative to the scenario's directory, and its
/// content.
pub type BundledFile = (String, Vec<u8>);

/// The settings of the protocol and its links that a file states. It omits all other defaults.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    /// Those that differ from their defaults.
    Changed,
    /// All of them, so that the file keeps its meaning if the protocol changes a default.
    All,
}

impl Scenario {
    /// Returns the scenario as a file without defaults. Reading it yields the same scenario.
    #[must_use]
    pub fn text(&self) -> String {
        self.write(&self.environment, Detail::Changed).finish()
    }

    /// Like [`Scenario::text`], with paths that are relative to `directory`, which must exist.
    #[must_use]
    pub fn text_in(&self, directory: &Path) -> String {
        self.write(&self.with_paths(|file| file.path_from(directory)), Detail::Changed).finish()
    }

    /// Like [`Scenario::text`], with all settings of the protocol and its links.
    #[must_use]
    pub fn resolved_text(&self) -> String {
        self.write(&self.environment, Detail::All).finish()
    }

    /// Like [`Scenario::resolved_text`], with paths that are relative to `directory`, which must
    /// exist.
    #[must_use]
    pub fn resolved_text_in(&self, directory: &Path) -> String {
        self.write(&self.with_paths(|file| file.path_from(directory)), Detail::All).finish()
    }

    /// Returns the resolved scenario and the files that it references, for writing to a
    /// self-contained directory. The file paths are relative to that directory.
    ///
    /// # Errors
    /// Fails if a file has changed since the scenario was read.
    pub fn resolved_with_files(&self, sources: &Sources) -> io::Result<(String, Vec<BundledFile>)> {
        let mut files = BTreeMap::new();
        let bundled = self.with_paths(|file| {
            if let Some(directory) = file.directory() {
                return directory.display().to_string();
            }
            files.insert(file.bundled_name(), file.reread(sources));
            file.bundled_name()
        });
        let files = files.into_iter().map(|(name, content)| Ok((name, content?.into_bytes())));
        Ok((self.write(&bundled, Detail::All).finish(), files.collect::<io::Result<_>>()?))
    }

    /// Returns the files on disk that the scenario has read.
    #[must_use]
    pub fn data_files(&self) -> Vec<FileReference> {
        let mut files = self.referenced_files();
        files.retain(|it| it.disk_path().is_some());
        files
    }

    /// Returns the files that the scenario has read, including the built-in ones.
    #[must_use]
    pub fn referenced_files(&self) -> Vec<FileReference> {
        let mut environment = self.environment.clone();
        let files = environment.files_mut().into_iter();
        files.filter(|it| it.directory().is_none()).map(|it| it.clone()).collect()
    }

    /// Returns a string that identifies the inputs of a run. It is the resolved scenario, with each
    /// file name replaced by a hash of the file's content, and with the hash of the protocol's code
    /// if that is loaded at run time.
    #[must_use]
    pub fn identity(&self) -> String {
        let text = self.write(&self.with_paths(FileReference::content_hash), Detail::All).finish();
        let code_hashes = self.protocol.programs().filter_map(|it| it.code_hash);
        text + &String::from_iter(code_hashes.map(|it| format!("// code {it:016x}\n")))
    }

    /// Returns the text without the name and the parameters, whose values are already substituted.
    #[must_use]
    pub fn environment_text(&self) -> String {
        let mut file = FileWriter::new();
        self.write_environment(&mut file, &self.environment, Detail::Changed);
        file.finish()
    }

    /// Returns one of the scenario's faults as a user would write it, with unquoted durations.
    pub fn fault_code(&self, fault: &FaultSpec) -> String {
        let line = to_line(&NamedFault { fault, names: &self.names });
        let strings = Tokens::new(&line).filter(|(token, _)| *token == Token::Quoted);
        let mut code = line.clone();
        for (_, range) in Vec::from_iter(strings).into_iter().rev() {
            let content = line[range.clone()].trim_matches('"');
            if content.parse::<SimDuration>().is_ok() {
                code.replace_range(range, content);
            }
        }
        code
    }

    /// Writes this scenario with `environment` in place of its own.
    pub(crate) fn write(&self, environment: &Environment, detail: Detail) -> FileWriter {
        let mut file = FileWriter::new();
        file.field("name", &self.name, 0);
        file.optional("about", unless("", &self.description));
        file.optional("params", (!self.params.is_empty()).then_some(&self.origin.params));
        self.write_environment(&mut file, environment, detail);
        file.optional("trace", unless(TraceLevel::Messages, self.stated_trace));
        file
    }

    fn write_environment(&self, file: &mut FileWriter, environment: &Environment, detail: Detail) {
        let Environment {
            seed,
            nodes,
            names,
            settings,
            network,
            timing,
            workload,
            faults,
            chaos,
            interleaving,
            expect,
            expect_violation,
            stop,
        } = environment;
        let default = self.default_stop_in(environment);
        let needs_at = self.spans.stop_at.is_some();
        let assertions = expect.iter().map(|it| match &it.condition {
            Some((condition, _)) => format!("{} where {condition}", it.text),
            None => it.text.clone(),
        });

        file.optional("seed", unless(0, *seed));
        if let Some(shorthand) = settings.shorthand {
            file.setting(shorthand, settings.protocol(), detail);
        }
        file.optional("nodes", (!environment.has_implied_size()).then_some(nodes));
        file.setting("topology", settings.field("topology"), Detail::Changed);
        file.setting("routing", settings.field("routing"), Detail::Changed);
        file.optional("names", (!names.declared.is_empty()).then_some(names));
        file.optional("network", unless(&NetworkSpec::default(), network));
        file.optional("timing", unless(&Timing::Asynchronous, timing));
        file.setting("protocol", settings.field("protocol"), detail);
        file.setting("links", settings.field("links"), detail);
        file.list("workload", workload);
        file.setting("fault_model", settings.field("fault_model"), Detail::Changed);
        file.list("faults", faults.iter().map(|fault| NamedFault { fault, names }));
        file.optional("chaos", unless(&ChaosSettings::default(), chaos));
        file.optional("interleaving", interleaving.as_ref().map(Steps));
        file.list("expect", assertions);
        file.list("expect_violation", expect_violation);
        let stated = StatedStop { stop: *stop, default, needs_at };
        file.optional("stop", (needs_at || *stop != default).then_some(stated));
    }
}

impl Environment {
    /// Returns whether a shorthand such as `services` determines the number of nodes.
    pub(crate) fn has_implied_size(&self) -> bool {
        let mut groups = self.names.groups.iter().flat_map(|(_, members)| members);
        self.settings.shorthand.is_some()
            && groups.clone().all(|(_, last)| *last < self.nodes)
            && groups.any(|(_, last)| last + 1 == self.nodes)
    }
}

/// The text of a file whose last parenthesis is still open.
pub(crate) struct FileWriter(String);

impl FileWriter {
    fn new() -> FileWriter {
        FileWriter("Scenario(\n".to_owned())
    }

    /// Adds a field. It wraps one level after another until its lines fit, up to `depth_max` levels.
    fn field(&mut self, name: &str, value: &impl Serialize, depth_max: usize) {
        let mut text = to_line(value);
        let mut width = "    : ".len() + name.len() + text.len();
        for depth in 1..=depth_max {
            if width <= WIDTH {
                break;
            }
            text = to_lines(value, depth);
            width = text.lines().map(str::len).max().unwrap_or_default();
        }
        self.0.extend(["    ", name, ": ", &text, ",\n"]);
    }

    fn optional(&mut self, name: &str, value: Option<impl Serialize>) {
        if let Some(value) = value {
            self.field(name, &value, 2);
        }
    }

    /// Adds a list unless it is empty. An item always stays on one line.
    fn list(&mut self, name: &str, items: impl IntoIterator<Item: Serialize>) {
        let items = Vec::from_iter(items);
        if !items.is_empty() {
            self.field(name, &items, 1);
        }
    }

    fn setting(&mut self, name: &str, value: Option<&RonValue>, detail: Detail) {
        match value {
            Some(value) if detail == Detail::All => self.field(name, value, 3),
            Some(value) if !value.is_default() => self.field(name, &value.without_defaults(), 3),
            _ => {}
        }
    }

    pub(crate) fn finish(self) -> String {
        self.0 + ")\n"
    }
}

/// The part of an interleaving that has a syntax.
struct Steps<'i>(&'i Interleaving);

impl Serialize for Steps<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_struct("Interleaving", 1)?;
        out.optional("after", unless(0, self.0.after))?;
        out.serialize_field("steps", &Vec::from_iter(self.0.steps.iter().map(Quoted)))?;
        out.end()
    }
}
