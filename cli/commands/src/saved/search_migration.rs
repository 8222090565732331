//! Reads the shard files of `check`, and migrates those of earlier releases.

use std::io;

use run::storage::check_schema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::search::{SCHEMA, SearchResults};

impl SearchResults {
    /// Parses the results that any release has saved.
    ///
    /// # Errors
    /// Returns [`io::ErrorKind::Other`] for a schema that this build cannot read, and another kind
    /// if the text is malformed.
    pub fn parse(bytes: &[u8]) -> io::Result<SearchResults> {
        let mut parser = serde_json::Deserializer::from_slice(bytes);
        let mut document: Map<String, Value> = Map::deserialize(&mut parser)?;
        let schema = document.get("schema").and_then(Value::as_str);
        check_schema("shard", schema.unwrap_or_default(), SCHEMA)?;
        if !document.contains_key("model_version") {
            let mut model_version = 14;
            let scenarios = document.get_mut("scenarios").and_then(Value::as_array_mut);
            for scenario in scenarios.into_iter().flatten().filter_map(Value::as_object_mut) {
                if let Some(unchecked) = scenario.remove("unchecked_assertions") {
                    migrate_from_model_13(scenario, &unchecked);
                    model_version = 13;
                }
            }
            document.insert("model_version".to_owned(), model_version.into());
        }
        Ok(serde_json::from_value(document.into())?)
    }
}

/// Such a search never stopped a run early, and had random faults in all of its runs or in none.
/// With them, it did not check the `unchecked` assertions.
fn migrate_from_model_13(scenario: &mut Map<String, Value>, unchecked: &Value) {
    let has_faults = scenario.get("varied").is_some_and(|varied| varied != "seed");
    let fault_free_runs = if has_faults { Some(json!(0)) } else { scenario.get("runs").cloned() };
    let unchecked = unchecked.as_array().into_iter().flatten();
    let assertions = unchecked.map(|name| json!({ "name": name, "is_decided": false }));
    for (name, value) in [
        ("assertions", assertions.collect()),
        ("fault_free_assertions", json!([])),
        ("fault_free_runs", json!(fault_free_runs)),
        ("keeps_going", json!(true)),
        ("settled_runs", json!(0)),
        ("unexercised_runs_with_crash", json!(0)),
        // The suggested command has the options of that release.
        ("next", Value::Null),
    ] {
        scenario.insert(name.to_owned(), value);
    }
    let arguments = scenario.get_mut("arguments").and_then(|it| it.get_mut("faults"));
    if let Some(Value::Array(arguments)) = arguments {
        migrate_chaos_option(arguments);
    }
}

/// `--chaos` without families, or with `all`, selected the faults that are now the default.
fn migrate_chaos_option(arguments: &mut Vec<Value>) {
    let Some(position) = arguments.iter().position(|argument| argument == "--chaos") else {
        return;
    };
    match arguments.get(position + 1).and_then(Value::as_str) {
        Some("all") => drop(arguments.drain(position..position + 2)),
        Some(families) if !families.starts_with('-') => (),
        _ => drop(arguments.remove(position)),
    }
}
