//! The file `result.json` of a run, and its migration from earlier releases.

use std::fs::{self, File};
use std::path::Path;
use std::{fmt, io};

use engine::trace::{MODEL_VERSION, ModelChange, UnreadableFormat};
use indexmap::IndexMap;
use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value, json};

use super::files::{RESULT, TRACE, error_with_path};
use super::trace::TraceReader;
use crate::report::{RunReport, SCHEMA};

/// The report of a saved run.
#[derive(Clone, Debug)]
pub struct StoredReport {
    /// The version of the model that produced the run, if it is known.
    pub model_version: Option<u32>,
    /// The report.
    pub report: RunReport,
}

/// The fields of a JSON object. A [`Value`] would lose the order of the parameters.
type Fields = IndexMap<String, Box<RawValue>>;

impl StoredReport {
    /// Wraps the report of a run of this build.
    #[must_use]
    pub const fn new(report: RunReport) -> StoredReport {
        StoredReport { model_version: Some(MODEL_VERSION), report }
    }

    /// Reads the report in a run directory.
    ///
    /// # Errors
    /// Fails if the file is unreadable or malformed, or has a later schema. The message includes
    /// the path.
    pub fn read(directory: &Path) -> io::Result<StoredReport> {
        let (report, model_version) = read_as(directory)?;
        Ok(StoredReport { model_version, report })
    }

    /// Reads only the fingerprint and the change of the model. A repetition of the run can then
    /// replace a report that is otherwise malformed.
    ///
    /// # Errors
    /// Fails like [`StoredReport::read`].
    pub fn read_fingerprint(directory: &Path) -> io::Result<(String, Option<ModelChange>)> {
        #[derive(Deserialize)]
        struct Stored {
            fingerprint: String,
        }
        let (Stored { fingerprint }, model_version) = read_as(directory)?;
        Ok((fingerprint, ModelChange::since(model_version)))
    }

    /// Returns the change of the model since the run, if there is one.
    #[must_use]
    pub fn model_change(&self) -> Option<ModelChange> {
        ModelChange::since(self.model_version)
    }

    /// Returns the content of the file.
    #[must_use]
    pub fn to_json(&self) -> String {
        #[derive(Serialize)]
        struct Content<'r> {
            schema: &'static str,
            model_version: Option<u32>,
            #[serde(flatten)]
            report: &'r RunReport,
        }
        let content =
            Content { schema: SCHEMA, model_version: self.model_version, report: &self.report };
        serde_json::to_string_pretty(&content).expect("a report should have only string keys")
            + "\n"
    }
}

/// A stored note. In 0.2.0, `changed_steps` had its step as `text`, before the `text` of every note.
#[derive(Serialize)]
struct StoredNote(Map<String, Value>);

impl<'de> Deserialize<'de> for StoredNote {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<StoredNote, D::Error> {
        deserializer.deserialize_map(StoredNote(Map::new()))
    }
}

impl<'de> Visitor<'de> for StoredNote {
    type Value = StoredNote;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a note")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<StoredNote, A::Error> {
        while let Some((name, value)) = fields.next_entry::<String, Value>()? {
            let is_text = name == "text";
            if let Some(step) = self.0.insert(name, value)
                && is_text
            {
                self.0.insert("taken".to_owned(), step);
            }
        }
        Ok(self)
    }
}

/// Reads the migrated result in a run directory, and its model version.
fn read_as<T: DeserializeOwned>(directory: &Path) -> io::Result<(T, Option<u32>)> {
    let path = directory.join(RESULT);
    let read = || {
        let mut fields: Fields = serde_json::from_slice(&fs::read(&path)?)?;
        let model_version = match fields.get("schema") {
            Some(schema) => {
                let schema: String = serde_json::from_str(schema.get())?;
                check_schema("result", &schema, SCHEMA)?;
                let version = fields.get("model_version").map_or("null", |version| version.get());
                serde_json::from_str(version)?
            }
            None => {
                migrate_unversioned(&mut fields)?;
                model_version_of_trace(directory)
            }
        };
        if let Some(notes) = fields.get_mut("notes") {
            let migrated: Vec<StoredNote> = serde_json::from_str(notes.get())?;
            *notes = to_raw_value(&migrated)?;
        }
        Ok((serde_json::from_str(&serde_json::to_string(&fields)?)?, model_version))
    };
    read().map_err(|error: io::Error| error_with_path(&path, &error))
}

/// Compares the schema of a stored JSON document, such as `stormglass.run/1`, with the `current`
/// one. `kind` names the document in the error.
///
/// # Errors
/// Fails unless the two are equal.
pub fn check_schema(kind: &'static str, found: &str, current: &str) -> io::Result<()> {
    let split = |schema: &'_ str| {
        let (name, version) = schema.split_once('/')?;
        Some((name.to_owned(), version.parse::<u64>().ok()?))
    };
    match (split(found), split(current)) {
        _ if found == current => Ok(()),
        (Some((name, found)), Some((expected, current))) if name == expected => {
            Err(io::Error::other(UnreadableFormat { kind, found, current }))
        }
        _ => Err(io::Error::other(format!("expected the schema {current}"))),
    }
}

/// Returns whether an error means that a file has a later format, and must not be replaced.
#[must_use]
pub fn is_unreadable_format(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|cause| cause.is::<UnreadableFormat>())
}

/// Fails if a run directory has a result of a later format.
pub(super) fn check_replaceable(directory: &Path) -> io::Result<()> {
    #[derive(Deserialize)]
    struct Stored {
        schema: String,
    }
    let path = directory.join(RESULT);
    let stored = fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    match stored.map(|Stored { schema }| check_schema("result", &schema, SCHEMA)) {
        Some(Err(error)) if is_unreadable_format(&error) => Err(error_with_path(&path, &error)),
        _ => Ok(()),
    }
}

fn model_version_of_trace(directory: &Path) -> Option<u32> {
    let reader = TraceReader::new(File::open(directory.join(TRACE)).ok()?).ok()?;
    Some(reader.header().model_version)
}

/// Adds the fields that a result without a schema may lack.
fn migrate_unversioned(fields: &mut Fields) -> serde_json::Result<()> {
    for (name, raw) in fields {
        let migrate = match name.as_str() {
            "explanation" => migrate_explanation,
            "notes" => migrate_notes,
            _ => continue,
        };
        let mut value = serde_json::from_str(raw.get())?;
        migrate(&mut value);
        *raw = to_raw_value(&value)?;
    }
    Ok(())
}

fn migrate_explanation(explanation: &mut Value) {
    /// The number of steps up to which the long form was the default.
    const SMALL_RUN_STEPS: u64 = 30;
    let items = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let rows = items(&explanation["long"]["rows"]).len() as u64;
    let steps = explanation["total_steps"].as_u64().unwrap_or_default().max(rows);
    let is_black_box =
        items(&explanation["notes"]).iter().any(|note| note["kind"] == "logs_omitted");
    let mut log_lines = Vec::new();
    for line in items(&explanation["new_log_lines"]) {
        if let Some(omitted @ 1..) = line["omitted_before"].as_u64() {
            let text = format!("… {omitted} more");
            log_lines.push(json!({ "at_ns": line["at_ns"], "node": "", "text": text }));
        }
        log_lines.push(line);
    }
    let Some(explanation) = explanation.as_object_mut() else { return };
    let is_small = !is_black_box && (1..=SMALL_RUN_STEPS).contains(&steps);
    explanation.entry("is_small").or_insert(is_small.into());
    explanation.insert("new_log_lines".to_owned(), log_lines.into());
}

fn migrate_notes(notes: &mut Value) {
    let notes = notes.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut);
    for outage in notes.filter(|note| note.get("kind").is_some_and(|kind| kind == "outage")) {
        outage.entry("is_refused").or_insert(false.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::explanation::Explanation;
    use crate::report::Note;

    #[test]
    fn old_explanation_keeps_its_form_and_its_omitted_log_lines() {
        let migrate = |total_steps: u64, notes: Value| {
            let excerpt = json!({ "rows": [], "shown_steps": 0 });
            let line = json!({ "at_ns": 5, "node": "db", "text": "fatal", "omitted_before": 3 });
            let mut old = json!({
                "short": excerpt, "long": excerpt, "total_steps": total_steps, "critical_path": [],
                "new_log_lines": [line], "notes": notes,
            });
            migrate_explanation(&mut old);
            serde_json::from_value::<Explanation>(old).unwrap()
        };
        assert!(migrate(30, json!([])).is_small);
        assert!(!migrate(31, json!([])).is_small);
        let black_box = migrate(30, json!([{ "kind": "logs_omitted" }]));
        assert!(!black_box.is_small);
        let lines = black_box.new_log_lines.iter().map(|line| line.text.as_str());
        assert_eq!(Vec::from_iter(lines), ["… 3 more", "fatal"]);
    }

    #[test]
    fn old_outage_was_not_refused() {
        let mut old = json!([{
            "kind": "outage", "sender": "n0", "receiver": "n1", "is_certain": true, "from_ns": 1,
            "until_ns": 2, "messages": 9, "other_lost": 0, "other_messages": 50,
        }]);
        migrate_notes(&mut old);
        let notes: Vec<Note> = serde_json::from_value(old).unwrap();
        assert!(matches!(notes[..], [Note::Outage { is_refused: false, .. }]));
    }
}
