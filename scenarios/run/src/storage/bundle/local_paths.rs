//! Removes the paths of this machine from a bundle. Its recipient has others, and these can reveal the
//! names of people and projects.

use std::io;
use std::path::{Path, PathBuf};

use engine::trace::TraceSink;
use format::Scenario;
use serde_json::Value;

use crate::storage::trace::{TraceReader, TraceWriter};

/// The directories that the programs of a scenario can mention.
pub(super) struct LocalPaths {
    /// The directories of the programs, in each spelling.
    programs: Vec<PathBuf>,
    /// The home directory, which has their interpreters and packages.
    home: Option<PathBuf>,
}

impl LocalPaths {
    pub(super) fn of(scenario: &Scenario, home: Option<PathBuf>) -> LocalPaths {
        let mut programs = Vec::new();
        for program in scenario.protocol.programs() {
            let directory = Path::new(".").join(&program.directory);
            programs.extend(dunce::canonicalize(&directory));
            programs.extend(std::path::absolute(&directory));
        }
        let home = home.filter(|_| !programs.is_empty());
        LocalPaths { programs, home }
    }

    /// Makes the strings that start with a program's directory relative. Any other change could
    /// change the run.
    pub(super) fn remove_from_scenario(&self, mut text: String) -> String {
        for directory in &self.programs {
            text = replace_path(&text, &format!("\"{}", escaped(directory)), "\".");
        }
        text
    }

    /// Shortens the paths in a text that is only displayed, such as a traceback.
    fn remove_from_text(&self, text: &mut String) {
        let programs = self.programs.iter().map(|directory| (directory, "."));
        for (directory, short) in programs.chain(self.home.iter().map(|home| (home, "~"))) {
            for spelling in [directory.to_string_lossy().into_owned(), escaped(directory)] {
                *text = replace_path(text, &spelling, short);
            }
        }
    }

    pub(super) fn remove_from_json(&self, value: &mut Value) {
        match value {
            Value::String(text) => self.remove_from_text(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.remove_from_json(item)),
            Value::Object(fields) => {
                fields.values_mut().for_each(|field| self.remove_from_json(field))
            }
            _ => (),
        }
    }

    /// Shortens the paths in the logs of a trace file. The fingerprint does not cover their text.
    pub(super) fn remove_from_trace(&self, file: Vec<u8>) -> io::Result<Vec<u8>> {
        if self.programs.is_empty() {
            return Ok(file);
        }
        let mut reader = TraceReader::new(&file[..]).map_err(io::Error::other)?;
        let mut header = reader.header().clone();
        self.remove_from_text(&mut header.params);
        let mut writer = TraceWriter::new(Vec::new(), &header)?;
        while let Some(chunk) = reader.chunk().map_err(io::Error::other)? {
            let mut strings = chunk.strings.clone();
            strings.iter_mut().for_each(|text| self.remove_from_text(text));
            // Only a size limit or an error makes it break, and `finish` reports the error.
            _ = writer.write_chunk(&chunk.events, &strings);
        }
        let footer = reader.footer().expect("a whole trace should have a footer");
        TraceSink::finish(&mut writer, footer.unrecorded_events);
        writer.finish(footer.fingerprint)
    }
}

/// Returns a path as it appears within the quotes of a string literal.
fn escaped(path: &Path) -> String {
    path.to_string_lossy().replace('\\', r"\\").replace('"', "\\\"")
}

/// Replaces each occurrence of `path` that neither continues a name nor is continued by one.
fn replace_path(text: &str, path: &str, replacement: &str) -> String {
    let is_in_name = |character: char| character.is_alphanumeric() || "_-".contains(character);
    let mut result = String::new();
    let mut copied = 0;
    for (start, _) in text.match_indices(path) {
        let end = start + path.len();
        let is_whole = !text[..start].ends_with(is_in_name) && !text[end..].starts_with(is_in_name);
        // The root directory is in every path, and reveals nothing.
        if is_whole && !path.ends_with(['/', '\\']) {
            result.extend([&text[copied..start], replacement]);
            copied = end;
        }
    }
    result + &text[copied..]
}
