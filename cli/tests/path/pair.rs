//! Helpers for running two nodes that exchange 10,000 messages in each direction, and for checking the result.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;

/// Number of messages in each direction.
pub const EACH_WAY: u64 = 10_000;

/// Each link and the property that it guarantees in addition to exactly-once delivery.
pub const LINKS: [(&str, Option<&str>); 3] = [
    ("PerfectLink", None),
    ("FifoLink", Some("always fifo_delivery")),
    ("AuthenticatedLink", Some("always authenticity")),
];

/// Returns the path of the scenario file.
pub fn scenario() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/path/pair.ron")
}

/// Returns a `stormglass` command.
pub fn stormglass() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stormglass"));
    command.stdin(Stdio::null());
    command
}

/// Returns the arguments that select this link.
pub fn link((protocol, promise): (&str, Option<&str>)) -> Vec<String> {
    let mut words = vec!["--set".to_owned(), format!("protocol={protocol}")];
    if let Some(promise) = promise {
        words.extend(["--expect".to_owned(), promise.to_owned()]);
    }
    words
}

/// Returns the first run in the JSON output.
pub fn first_run(output: &Output) -> Value {
    let said = String::from_utf8_lossy(&output.stderr);
    let text = String::from_utf8_lossy(&output.stdout);
    let document: Value =
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error} in {text}\n{said}"));
    document["runs"][0].clone()
}

/// Returns the number at `path` in a JSON document.
pub fn figure(document: &Value, path: &str) -> u64 {
    let found = document.pointer(path).and_then(Value::as_u64);
    found.unwrap_or_else(|| panic!("{path} is a figure of {document}"))
}

/// Asserts that every property held and every message was delivered.
pub fn assert_exactly_once(run: &Value, what: &str) {
    let broken: Vec<String> = run["properties"]
        .as_array()
        .unwrap_or_else(|| panic!("{what}: a list of properties"))
        .iter()
        .filter(|property| property["fine"] != true)
        .map(|property| format!("{} {}", property["expect"], property["detail"]))
        .collect();
    assert_eq!(
        (run["verdict"].as_str(), broken.as_slice()),
        (Some("pass"), [].as_slice()),
        "{what}"
    );
    let asked = figure(run, "/metrics/requests");
    let delivered = figure(run, "/metrics/deliveries");
    assert_eq!((asked, delivered), (2 * EACH_WAY, 2 * EACH_WAY), "{what}");
}
