//! Reads the lines that the [Antithesis
//! SDKs](https://antithesis.com/docs/using_antithesis/sdk/fallback/) write for assertions.

use serde::Deserialize;
use serde_json::Value;

use crate::maelstrom::{Assertion, AssertionKind, AssertionStatus};
use crate::output::quote;

const KEY: &str = "\"antithesis_assert\"";

#[derive(Deserialize)]
struct Line {
    antithesis_assert: Record,
}

#[derive(Deserialize)]
struct Record {
    assert_type: Type,
    /// Whether the assertion was evaluated. Otherwise the line only declares it.
    hit: bool,
    /// Whether a test should evaluate the assertion.
    must_hit: bool,
    condition: bool,
    message: String,
    #[serde(default)]
    location: Value,
    #[serde(default)]
    details: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Type {
    Always,
    Sometimes,
    Reachability,
}

/// Returns the assertion in a line, if it has one that matters. Fails if it is malformed.
pub fn parse(line: &str) -> Result<Option<Assertion>, serde_json::Error> {
    let Some(start) = line.find(KEY).and_then(|it| line[..it].rfind('{')) else { return Ok(None) };
    // The record can follow an unfinished line of another writer. Other text may only mention the
    // key.
    let record = match Line::deserialize(&mut serde_json::Deserializer::from_str(&line[start..])) {
        Err(_) if start > 0 => return Ok(None),
        result => result?.antithesis_assert,
    };
    let Record { assert_type, hit, must_hit, condition, message, location, details } = record;
    let kind = match assert_type {
        Type::Always => AssertionKind::Always,
        Type::Sometimes => AssertionKind::Sometimes,
        Type::Reachability if must_hit => AssertionKind::Reachable,
        Type::Reachability => AssertionKind::Unreachable,
    };
    let status = match (kind, condition) {
        _ if !hit && !must_hit => return Ok(None),
        _ if !hit => AssertionStatus::Declared,
        (AssertionKind::Unreachable, _) | (AssertionKind::Always, false) => {
            AssertionStatus::Violated
        }
        (AssertionKind::Sometimes, false) => AssertionStatus::Pending,
        _ => AssertionStatus::Held,
    };
    let place =
        location["file"].as_str().map(|file| format!(" at {file}:{}", location["begin_line"]));
    let values = (!details.is_null() && details.as_object().is_none_or(|it| !it.is_empty()))
        .then(|| format!(" with {details}"));
    Ok(Some(Assertion {
        kind,
        message: quote(&message),
        status,
        details: quote(&String::from_iter(place.into_iter().chain(values))),
    }))
}
