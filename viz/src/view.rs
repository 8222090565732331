//! The trace viewer: an interactive diagram of a run in a self-contained HTML file.
//!
//! The viewer is `assets/run.html`, built from `page/`. This module embeds each run in an inert
//! `<script>` element as a base64-encoded zlib stream. The stream contains the length of a JSON
//! document, the document, and the events as columns in typed array layout. `page/src/data.ts`
//! decodes it.

use std::collections::BTreeMap;
use std::fmt::Write;

use engine::trace::{EventFields, FaultNumber, StateDiff, StringId, Trace, TraceEventKind};
use kernel::id::NodeId;
use kernel::port_spec::RequestSpan;
use kernel::protocol::StateSummary;
use kernel::time::{Moment, SimDuration, SimTime};
use miniz_oxide::deflate::compress_to_vec_zlib;
use serde::Serialize;
use serde_json::{Value, json};

use crate::Unit;

/// A run to display in the trace viewer.
#[derive(Clone, Debug)]
pub struct ViewerRun<'a> {
    /// The contents of the run's `result.json`.
    pub result: Value,
    /// The name of each node, if the scenario names them.
    pub names: Vec<String>,
    /// The IDs of the events that concern only the links, in ascending order. May be empty.
    pub link_traffic: &'a [u64],
    /// The protocol's messages, which label the frames of the links that carry them. May be empty.
    pub frame_contents: &'a BTreeMap<StringId, String>,
    /// The run's trace.
    pub trace: &'a Trace,
    /// Assertion status changes, in event order. May be empty.
    pub status_changes: Vec<AssertionStatusChange>,
    /// Process state changes, in event order. May be empty.
    pub states: &'a [StateDiff],
    /// The first event that `states` does not cover, if they end before the run.
    pub states_end: Option<u64>,
    /// The changes of state summaries, each with its event ID, process and time, in event order.
    /// May be empty.
    pub summaries: &'a [(u64, NodeId, StateSummary, SimTime)],
    /// The spans of requests, each with its process and its end. May be empty.
    pub spans: &'a [(NodeId, Moment, RequestSpan)],
    /// The network partitions of the run.
    pub partitions: Vec<ViewerPartition>,
    /// The edges of the topology, if the animation should draw them.
    pub edges: Option<Vec<(NodeId, NodeId)>>,
    /// Metrics over time.
    pub metrics: Vec<MetricSeries>,
    /// The first event at which this run differs from the other run, if the viewer compares two
    /// runs.
    pub diverges_at: Option<u64>,
    /// The period in which the trace is complete, if it is an excerpt of a long run.
    pub window: Option<[SimTime; 2]>,
    /// The time to show first.
    pub opens_at: Option<SimTime>,
}

/// A network partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ViewerPartition {
    /// The index of the fault in the trace's fault list.
    pub fault: FaultNumber,
    /// The group of each process. `None` means that the process can reach all others. The list is
    /// empty if the partition has no groups.
    pub groups: Vec<Option<u32>>,
    /// Whether only messages from group 0 to group 1 are blocked.
    pub one_way: bool,
}

/// A change in an assertion's status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AssertionStatusChange {
    /// The event ID, or 0 for the initial status.
    pub event: u64,
    /// The source text of the assertion.
    pub assertion: String,
    /// `held`, `pending`, `violated`, `not_exercised` or `does_not_apply`.
    pub status: &'static str,
}

/// A metric's values over the course of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct MetricSeries {
    /// The metric name as used in assertions, such as `p99(call_latency)`.
    pub name: String,
    /// The unit of the values.
    pub unit: Unit,
    /// Pairs of virtual time in nanoseconds and value. The value is NaN if there were no samples.
    pub points: Vec<(f64, f64)>,
}

/// The HTML template.
const TEMPLATE: &str = include_str!("../assets/run.html");
/// The placeholder for the run data.
const RUNS_PLACEHOLDER: &str = "<!--runs-->";
/// The compression level, from 0 to 10. Higher levels save little space, and dominate the time of
/// `view`.
const COMPRESSION_LEVEL: u8 = 2;
const COLUMNS: usize = 11;
/// Returns the trace viewer's HTML for these runs. The first run is shown initially.
#[must_use]
pub fn render_html(runs: &[ViewerRun<'_>]) -> String {
    let (before, after) = TEMPLATE.split_once(RUNS_PLACEHOLDER).unwrap_or((TEMPLATE, ""));
    let mut html = before.to_owned();
    for run in runs {
        let payload = payload(run);
        // Writing to a String cannot fail.
        let _ = writeln!(
            html,
            "<script class=\"run\" type=\"application/octet-stream\">{payload}</script>"
        );
    }
    html + after
}

/// Returns a run in the form that the page decodes.
#[must_use]
pub fn payload(run: &ViewerRun<'_>) -> String {
    base64(&compress_to_vec_zlib(&encode_run(run), COMPRESSION_LEVEL))
}

/// Returns the uncompressed payload of a run.
fn encode_run(run: &ViewerRun<'_>) -> Vec<u8> {
    let mut kinds = TraceEventKind::NAMES.to_vec();
    let mut drop_reasons = Vec::new();
    let columns =
        columns(run.trace, &mut kinds, &mut drop_reasons).map(|column| pack_column(&column));
    let mut result = run.result.clone();
    if let Some(seed) = result.get_mut("seed") {
        // JavaScript numbers have only 53 bits of precision.
        *seed = Value::String(seed.to_string());
    }
    let strings = (0..).map(StringId).zip(&run.trace.strings);
    let labels = strings.map(|(id, text)| run.frame_contents.get(&id).unwrap_or(text));
    let mut metadata = json!({
        "result": result,
        "kinds": kinds,
        "drop_reasons": drop_reasons,
        "strings": Vec::from_iter(labels),
        "faults": run.trace.faults,
        "events": run.trace.events.len(),
        "widths": columns.each_ref().map(|(width, _)| *width),
        "unrecorded_events": run.trace.unrecorded_events,
        "status_changes": run.status_changes,
        "states": run.states,
        "link_traffic": run.link_traffic,
        "diverges_at": run.diverges_at,
    });
    if !run.summaries.is_empty() {
        metadata["summaries"] = run
            .summaries
            .iter()
            .map(|(event, node, summary, at)| json!([event, node, summary, at.as_nanos()]))
            .collect();
    }
    if !run.spans.is_empty() {
        metadata["spans"] = run
            .spans
            .iter()
            .map(|(node, end, span)| json!([end.event, node, span, end.at.as_nanos()]))
            .collect();
    }
    if let Some(event) = run.states_end {
        metadata["states_end"] = json!(event);
    }
    if let Some(window) = run.window {
        metadata["window"] = json!(window.map(SimTime::as_nanos));
    }
    if let Some(at) = run.opens_at {
        metadata["opens_at"] = json!(at.as_nanos());
    }
    if !run.partitions.is_empty() {
        metadata["partitions"] = json!(run.partitions);
    }
    if let Some(edges) = &run.edges {
        metadata["edges"] = json!(edges);
    }
    if !run.names.is_empty() {
        metadata["names"] = json!(run.names);
    }
    if !run.trace.roles.is_empty() {
        metadata["roles"] = json!(run.trace.roles);
    }
    if !run.metrics.is_empty() {
        metadata["metrics"] = run.metrics.iter().map(metric_json).collect();
    }
    let metadata = metadata.to_string();
    let length = u32::try_from(metadata.len()).expect("the JSON document is smaller than 4 GiB");
    let mut all = length.to_le_bytes().to_vec();
    all.extend_from_slice(metadata.as_bytes());
    all.extend(columns.into_iter().flat_map(|(_, bytes)| bytes));
    all
}

/// Converts a time series to JSON. NaN becomes null.
fn metric_json(series: &MetricSeries) -> Value {
    let unit = match &series.unit {
        Unit::None => "",
        Unit::Nanoseconds => "ns",
        Unit::Bytes => "bytes",
        Unit::Fraction => "fraction",
        Unit::Named(name) => name,
    };
    json!({ "name": series.name, "unit": unit, "points": series.points })
}

/// Converts the events to columns. Missing values are encoded as -1.
fn columns(
    trace: &Trace,
    kinds: &mut Vec<&'static str>,
    drop_reasons: &mut Vec<&'static str>,
) -> [Vec<i64>; COLUMNS] {
    let mut columns: [Vec<i64>; COLUMNS] = Default::default();
    let mut id = 0;
    let mut previous_time = 0;
    for record in &trace.events {
        let now = record.at.as_nanos();
        let cause = match record.cause {
            0 => 0,
            cause => record.id.saturating_sub(cause),
        };
        let EventFields { text, msg, peer, fault, reason, duration } = record.kind.fields();
        let row = [
            saturating_i64(record.id - id),
            saturating_i64(now.saturating_sub(previous_time)),
            saturating_i64(cause),
            optional_id(Some(record.node.0)),
            intern(record.kind.name(), kinds),
            optional_id(text.map(|text| text.0)),
            saturating_i64(msg.unwrap_or(0)),
            optional_id(peer.map(|peer| peer.0)),
            optional_id(fault.map(|fault| fault.0)),
            reason.map_or(0, |reason| intern(reason.as_str(), drop_reasons)),
            saturating_i64(duration.map_or(0, SimDuration::as_nanos)),
        ];
        for (column, number) in columns.iter_mut().zip(row) {
            column.push(number);
        }
        id = record.id;
        previous_time = now;
    }
    columns
}

fn saturating_i64(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Converts an id to a column value. Both `None` and `u32::MAX` become -1. `u32::MAX` means "all
/// nodes" as a node id, and "not caused by a scenario fault" as a fault index.
fn optional_id(number: Option<u32>) -> i64 {
    number.filter(|number| *number != u32::MAX).map_or(-1, i64::from)
}

/// Interns a string and returns its index.
fn intern(string: &'static str, strings: &mut Vec<&'static str>) -> i64 {
    let existing = strings.iter().position(|existing| *existing == string);
    let index = existing.unwrap_or_else(|| {
        strings.push(string);
        strings.len() - 1
    });
    saturating_i64(index as u64)
}

/// Encodes a column as a typed array. Returns the element size (1, 2 or 4 bytes for integers, 8 for
/// floats) and the bytes.
#[expect(
    clippy::cast_precision_loss,
    reason = "JavaScript numbers have 53 bits, enough for 100 days in nanoseconds"
)]
fn pack_column(column: &[i64]) -> (u8, Vec<u8>) {
    let fits = |width: &u8| {
        let half = 1_i64 << (8 * width - 1);
        column.iter().all(|number| (-half..half).contains(number))
    };
    let numbers = column.iter();
    match [1, 2, 4].into_iter().find(fits) {
        Some(width) => {
            let bytes = |number: &i64| number.to_le_bytes().into_iter().take(width.into());
            (width, numbers.flat_map(bytes).collect())
        }
        None => {
            let bytes = numbers.flat_map(|number| (*number as f64).to_le_bytes());
            (8, bytes.collect())
        }
    }
}

/// Encodes bytes as base64, whose alphabet cannot close an HTML element.
fn base64(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut text = String::with_capacity(bytes.len().div_ceil(3) * 4);
    for chunk in bytes.chunks(3) {
        let byte = |index: usize| u32::from(chunk.get(index).copied().unwrap_or_default());
        let bits = byte(0) << 16 | byte(1) << 8 | byte(2);
        for index in 0..4 {
            let digit = DIGITS[(bits >> (18 - 6 * index) & 63) as usize];
            text.push(if index <= chunk.len() { char::from(digit) } else { '=' });
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Test vectors from RFC 4648.
    #[test]
    fn base64_matches_rfc_4648() {
        let texts = ["", "f", "fo", "foo", "foob", "fooba", "foobar"];
        let encoded = texts.map(|text| base64(text.as_bytes()));
        let expected = ["", "Zg==", "Zm8=", "Zm9v", "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"];
        assert_eq!(encoded, expected);
    }

    #[test]
    fn columns_use_smallest_sufficient_width() {
        assert_eq!(pack_column(&[-1, 127]), (1, vec![255, 127]));
        assert_eq!(pack_column(&[-1, 128]), (2, vec![255, 255, 128, 0]));
        assert_eq!(pack_column(&[1 << 15]), (4, vec![0, 128, 0, 0]));
        assert_eq!(pack_column(&[1 << 31]), (8, 2_147_483_648_f64.to_le_bytes().to_vec()));
    }
}
