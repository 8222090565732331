//! Helpers for running two nodes that exchange messages in each direction, and for checking the
//! result.

use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::Value;

/// Number of messages in each direction in the regular tier.
pub const FEW_MESSAGES: u64 = 500;
/// Number of messages in each direction in the slow tier.
pub const MANY_MESSAGES: u64 = 10_000;

/// Each link and the property that it guarantees in addition to exactly-once delivery.
pub const LINKS: [(&str, Option<&str>); 3] = [
    ("ReliableLink", None),
    ("FifoLink", Some("always fifo_delivery")),
    ("AuthenticatedLink", Some("always authenticity")),
];

/// Returns the path of the scenario file.
pub fn scenario_path() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/path/pair.ron")
}

/// Returns the arguments that select this link and the number of messages in each direction.
pub fn link_args((protocol, assertion): (&str, Option<&str>), count: u64) -> Vec<String> {
    let mut arguments = vec!["--set".to_owned(), format!("protocol={protocol}")];
    arguments.extend(["-p".to_owned(), format!("count={count}")]);
    if let Some(assertion) = assertion {
        arguments.extend(["--expect".to_owned(), assertion.to_owned()]);
    }
    arguments
}

/// Returns the first run in the JSON output.
pub fn first_run(output: &Output) -> Value {
    let stderr = String::from_utf8_lossy(&output.stderr);
    let text = String::from_utf8_lossy(&output.stdout);
    let document: Value =
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error} in {text}\n{stderr}"));
    document["runs"][0].clone()
}

/// Returns the number at `path` in a JSON document.
pub fn number_at(document: &Value, path: &str) -> u64 {
    let number = document.pointer(path).and_then(Value::as_u64);
    number.unwrap_or_else(|| panic!("{path} should be a number in {document}"))
}

/// Asserts that every property held and every message was delivered.
pub fn assert_exactly_once(run: &Value, count: u64, context: &str) {
    let unmet: Vec<String> = run["properties"]
        .as_array()
        .unwrap_or_else(|| panic!("{context}: `properties` should be an array"))
        .iter()
        .filter(|property| property["as_expected"] != true)
        .map(|property| format!("{} {}", property["expect"], property["detail"]))
        .collect();
    assert_eq!(
        (run["verdict"].as_str(), unmet.as_slice()),
        (Some("pass"), [].as_slice()),
        "{context}"
    );
    let requests = number_at(run, "/metrics/requests");
    let delivered = number_at(run, "/metrics/deliveries");
    assert_eq!((requests, delivered), (2 * count, 2 * count), "{context}");
}
