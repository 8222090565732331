//! The trace viewer: an interactive diagram of a run in a self-contained HTML file.
//!
//! The viewer is `assets/run.html`, built from `page/`. This module embeds each run in an inert `<script>` element as a
//! base64-encoded zlib stream. The stream contains the length of a JSON document, the document, and the events as
//! columns in typed array layout. `page/src/data.ts` decodes it.

use std::collections::BTreeMap;
use std::fmt::Write;

use miniz_oxide::deflate::compress_to_vec_zlib;
use serde::Serialize;
use serde_json::{Value, json};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::SimDuration;
use sim_core::trace::{EventFields, Trace, TraceEventKind};

use crate::Unit;

/// A run to display in the trace viewer.
#[derive(Clone, Debug)]
pub struct ViewerRun<'a> {
    /// The contents of the run's `result.json`.
    pub result: &'a Value,
    /// The run's trace.
    pub trace: &'a Trace,
    /// Assertion status changes, in event order. May be empty.
    pub status_changes: Vec<AssertionStatusChange>,
    /// Process state changes, in event order. May be empty.
    pub states: Vec<StateSnapshot>,
    /// The network partitions of the run.
    pub partitions: Vec<ViewerPartition>,
    /// Metrics over time.
    pub metrics: Vec<MetricSeries>,
    /// The first event at which this run diverges from the other run in the viewer.
    pub diverges_at: Option<u64>,
}

/// A network partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ViewerPartition {
    /// The index of the fault in the trace's fault list.
    pub fault: u32,
    /// The group of each process, or null for a process that can reach all others. Empty if there are no groups.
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
    pub sentence: String,
    /// `held`, `pending`, `violated` or `not_exercised`.
    pub status: &'static str,
}

/// A snapshot of a process's state after an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StateSnapshot {
    /// The event ID, or 0 for the initial state.
    pub event: u64,
    /// The process.
    pub node: NodeId,
    /// The state as human-readable, multiline text.
    pub text: String,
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
const PAGE: &str = include_str!("../assets/run.html");
/// The placeholder for the run data.
const RUNS: &str = "<!--runs-->";
/// The compression level, from 0 to 10. Higher levels gain little.
const COMPRESSION_LEVEL: u8 = 6;
const COLUMNS: usize = 11;
/// Diff limits: search at most `NEAR` lines (old and new combined) for `ALIKE` consecutive matching lines.
const NEAR: usize = 100;
const ALIKE: usize = 3;

/// Returns the trace viewer's HTML for these runs. The first run is shown initially.
#[must_use]
pub fn page(runs: &[ViewerRun<'_>]) -> String {
    let (before, behind) = PAGE.split_once(RUNS).unwrap_or((PAGE, ""));
    let mut page = before.to_owned();
    for run in runs {
        let packed = base64(&compress_to_vec_zlib(&data(run), COMPRESSION_LEVEL));
        // Writing to a String cannot fail.
        let _ = writeln!(
            page,
            "<script class=\"run\" type=\"application/octet-stream\">{packed}</script>"
        );
    }
    page + behind
}

/// Returns the uncompressed payload of a run.
fn data(run: &ViewerRun<'_>) -> Vec<u8> {
    let (mut kinds, mut fates) = (TraceEventKind::KINDS.to_vec(), Vec::new());
    let columns = columns(run.trace, &mut kinds, &mut fates).map(|column| packed(&column));
    let mut result = run.result.clone();
    if let Some(seed) = result.get_mut("seed") {
        // JavaScript numbers have only 53 bits of precision.
        *seed = Value::String(seed.to_string());
    }
    let mut about = json!({
        "result": result,
        "kinds": kinds,
        "fates": fates,
        "texts": run.trace.texts,
        "faults": run.trace.faults,
        "events": run.trace.records.len(),
        "widths": columns.each_ref().map(|(width, _)| *width),
        "left_out": run.trace.left_out,
        "lights": run.status_changes,
        "states": changes(&run.states),
        "parts": run.diverges_at,
    });
    if !run.partitions.is_empty() {
        about["splits"] = json!(run.partitions);
    }
    if !run.trace.roles.is_empty() {
        about["roles"] = json!(run.trace.roles);
    }
    if !run.metrics.is_empty() {
        about["courses"] = run.metrics.iter().map(course).collect();
    }
    let about = about.to_string();
    let length = u32::try_from(about.len()).expect("the JSON document is smaller than 4 GiB");
    let mut all = length.to_le_bytes().to_vec();
    all.extend_from_slice(about.as_bytes());
    all.extend(columns.into_iter().flat_map(|(_, bytes)| bytes));
    all
}

/// Encodes each state as a diff against the node's previous state.
fn changes(states: &[StateSnapshot]) -> Value {
    let mut known: BTreeMap<NodeId, Vec<&str>> = BTreeMap::new();
    let changed = states.iter().map(|state| {
        let now: Vec<&str> = state.text.split('\n').collect();
        let before = known.insert(state.node, now.clone()).unwrap_or_default();
        json!({ "event": state.event, "node": state.node, "steps": steps(&before, &now) })
    });
    changed.collect()
}

/// Converts a time series to JSON. NaN becomes null.
fn course(course: &MetricSeries) -> Value {
    let unit = match &course.unit {
        Unit::None => "",
        Unit::Nanoseconds => "ns",
        Unit::Bytes => "bytes",
        Unit::Fraction => "share",
        Unit::Named(name) => name,
    };
    json!({ "name": course.name, "unit": unit, "points": course.points })
}

/// Converts the events to columns. Missing values are encoded as -1.
fn columns(
    trace: &Trace,
    kinds: &mut Vec<&'static str>,
    fates: &mut Vec<&'static str>,
) -> [Vec<i64>; COLUMNS] {
    let mut columns: [Vec<i64>; COLUMNS] = Default::default();
    let (mut id, mut at) = (0, 0);
    for record in &trace.records {
        let now = record.at.as_nanos();
        let cause = match record.cause {
            0 => 0,
            cause => record.id.saturating_sub(cause),
        };
        let EventFields {
            text,
            msg,
            peer,
            fault,
            reason,
            duration,
        } = record.what.fields();
        let row = [
            saturating_i64(record.id - id),
            saturating_i64(now.saturating_sub(at)),
            saturating_i64(cause),
            optional_id(Some(record.node.0)),
            place(record.what.kind(), kinds),
            optional_id(text.map(|text| text.0)),
            saturating_i64(msg.unwrap_or(0)),
            optional_id(peer.map(|peer| peer.0)),
            optional_id(fault),
            reason.map_or(0, |reason| place(reason.as_str(), fates)),
            saturating_i64(duration.map_or(0, SimDuration::as_nanos)),
        ];
        for (column, number) in columns.iter_mut().zip(row) {
            column.push(number);
        }
        (id, at) = (record.id, now);
    }
    columns
}

fn saturating_i64(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Encodes `None` and `u32::MAX` (all nodes, or no scenario fault) as -1.
fn optional_id(number: Option<u32>) -> i64 {
    number
        .filter(|number| *number != u32::MAX)
        .map_or(-1, i64::from)
}

/// Interns a string and returns its index.
fn place(word: &'static str, words: &mut Vec<&'static str>) -> i64 {
    let known = words.iter().position(|known| *known == word);
    let place = known.unwrap_or_else(|| {
        words.push(word);
        words.len() - 1
    });
    saturating_i64(place as u64)
}

/// Encodes a column as a typed array. Returns the element size (1, 2 or 4 bytes for integers, 8 for floats) and the
/// bytes.
#[expect(
    clippy::cast_precision_loss,
    reason = "JavaScript numbers have 53 bits, enough for 100 days in nanoseconds"
)]
fn packed(column: &[i64]) -> (u8, Vec<u8>) {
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

/// Computes a line diff as steps of (lines kept, lines deleted, lines inserted). Lines after the last step are kept.
fn steps<'a>(mut old: &[&str], mut new: &'a [&'a str]) -> Vec<(usize, usize, &'a [&'a str])> {
    let mut steps = Vec::new();
    loop {
        let same = |(one, other): &(&&str, &&str)| one == other;
        let stay = old.iter().zip(new).take_while(same).count();
        (old, new) = (&old[stay..], &new[stay..]);
        if old.is_empty() && new.is_empty() {
            return steps;
        }
        let (go, come) = find_resync_point(old, new);
        steps.push((stay, go, &new[..come]));
        (old, new) = (&old[go..], &new[come..]);
    }
}

/// Returns the number of old and new lines to skip until the texts match again. Falls back to their common suffix.
fn find_resync_point(old: &[&str], new: &[&str]) -> (usize, usize) {
    for far in 1..=NEAR {
        for go in far.saturating_sub(new.len())..=far.min(old.len()) {
            let (one, other) = (&old[go..], &new[far - go..]);
            let next = one.len().min(ALIKE);
            if next > 0 && other.len() >= next && one[..next] == other[..next] {
                return (go, far - go);
            }
        }
    }
    let ends = old.iter().rev().zip(new.iter().rev());
    let last = ends.take_while(|(one, other)| one == other).count();
    (old.len() - last, new.len() - last)
}

/// Encodes bytes as base64, whose alphabet cannot close an HTML element.
fn base64(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut text = String::with_capacity(bytes.len().div_ceil(3) * 4);
    for three in bytes.chunks(3) {
        let byte = |place: usize| u32::from(three.get(place).copied().unwrap_or_default());
        let bits = byte(0) << 16 | byte(1) << 8 | byte(2);
        for place in 0..4 {
            let digit = DIGITS[(bits >> (18 - 6 * place) & 63) as usize];
            text.push(if place <= three.len() {
                char::from(digit)
            } else {
                '='
            });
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
        let coded = texts.map(|text| base64(text.as_bytes()));
        let known = [
            "", "Zg==", "Zm8=", "Zm9v", "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy",
        ];
        assert_eq!(coded, known);
    }

    #[test]
    fn diff_contains_only_changed_lines() {
        let old = ["a", "1", "b", "c", "d", "x", "y", "e", "f", "g"];
        let new = ["a", "2", "b", "c", "d", "e", "f", "g", "h"];
        let diff = steps(&old, &new);
        assert_eq!(diff, [(1, 1, &["2"][..]), (3, 2, &[]), (3, 0, &["h"])]);
        assert_eq!(steps(&[], &["a"]), [(0, 0, &["a"][..])]);
        assert_eq!(steps(&old, &old), []);
    }

    #[test]
    fn columns_use_smallest_sufficient_width() {
        assert_eq!(packed(&[-1, 127]), (1, vec![255, 127]));
        assert_eq!(packed(&[-1, 128]), (2, vec![255, 255, 128, 0]));
        assert_eq!(packed(&[1 << 15]), (4, vec![0, 128, 0, 0]));
        assert_eq!(
            packed(&[1 << 31]),
            (8, 2_147_483_648_f64.to_le_bytes().to_vec())
        );
    }
}
